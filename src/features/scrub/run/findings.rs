//! Stores findings, keeps them true, and acts on those that are certain.

use super::comparable;
use super::examine::Examiner;
use crate::features::scrub::rules::FINDINGS_MAX;
use crate::ids::{PartitionId, Term};
use crate::master::cleanup::still_leads;
use crate::master::leaders::ask_to_lead;
use crate::master::moves::decommission::{mark_in, Marked};
use crate::master::replica::Replicas;
use crate::master::Master;
use crate::model::{
    Damage, DataPartition, DecommissionType, Finding, FindingKind, Key, PartitionKind, Phase,
};
use crate::plan::copies::is_complete;
use crate::plan::moves::mark::DecommissionRequest;
use crate::plan::partition::{leader, live_hosts};
use crate::wire::reply::ApiError;
use std::time::Duration;

/// Findings are confirmed this often: an overwrite, a deletion or the nodes' repair may end them.
const CONFIRM_EVERY: Duration = Duration::from_secs(60);
/// Nodes have evened out the length of an extent by then.
const EVENED_OUT_WITHIN: Duration = Duration::from_secs(300);
/// Partitions with short extents that a leader keeps in mind.
const SHORT_MAX: usize = 4_096;
/// A repair goes before the decommissions that operators ask for.
const REPAIR_WEIGHT: i64 = 6;

/// Replaces the findings for which `is_outdated` holds. `repair`: the condemned replicas are to be
/// replaced. None of them stays the first host.
pub(super) async fn record(
    master: &Master,
    examined: &DataPartition,
    found: Vec<Finding>,
    is_outdated: impl Fn(&Finding) -> bool + Send + Sync,
    repair: bool,
) -> Result<(), ApiError> {
    let (id, wall) = (examined.partition_id, master.env.wall().secs());
    if found.is_empty() && !master.state().damage.contains_key(&id) {
        return Ok(());
    }
    let key = Key::Damage(id).to_string();
    let committed = master.commit("scrub", |state, txn| {
        let is_moving = state
            .moves
            .get(&(PartitionKind::Data, id))
            .is_some_and(|mv| mv.phase != Phase::Waiting);
        let dp = txn.data_partition(id).filter(|dp| dp.peers == examined.peers && !is_moving);
        let dp = dp.ok_or_else(|| ApiError::internal("its hosts changed during the scrub"))?;
        let before = txn.read::<Damage>(&key);
        let new = || Damage { partition: id, since: wall, ..Damage::default() };
        let mut damage = before.as_deref().cloned().unwrap_or_else(new);
        let is_found_again =
            |old: &Finding| found.iter().any(|it| (it.extent, it.kind) == (old.extent, old.kind));
        damage.findings.retain(|old| !is_outdated(old) && !is_found_again(old));
        damage.findings.extend(found.iter().cloned());
        damage.findings.sort_by_key(|it| (!it.certain, it.extent));
        damage.findings.truncate(FINDINGS_MAX);
        let is_wanted =
            |host: &&String| damage.condemns(host) && (repair || damage.repairs.contains(host));
        damage.repairs = dp.hosts.iter().filter(is_wanted).cloned().collect();
        if before.as_deref() == Some(&damage) {
            return Ok(());
        }
        let mut reordered = DataPartition::clone(&dp);
        if let Some(good) = dp.hosts.iter().find(|host| !damage.condemns(host)) {
            reordered.hosts.edit(|hosts| hosts.sort_by_key(|host| host != good));
        }
        // Also unchanged: its checks then count its copies again.
        txn.put(reordered);
        match damage.findings.is_empty() {
            true => txn.delete::<Damage>(&key),
            false => txn.put(damage),
        }
        Ok(())
    });
    committed.await?;
    for Finding { extent, offset, kind, nodes, certain } in &found {
        tracing::warn!(
            partition = id.0,
            extent,
            offset,
            ?kind,
            ?nodes,
            certain,
            "replicas of a data partition differ"
        );
    }
    // New findings do not postpone the next look at older ones.
    master.live().features.scrub.confirmed.entry(id).or_insert(master.env.now().0);
    Ok(())
}

/// Notes extents of which a replica has too little, to report them if that lasts.
pub(super) fn suspect_short(master: &Master, id: PartitionId, extents: Vec<(u64, u64)>) {
    let short = &mut master.live().features.scrub.short;
    if !extents.is_empty() && short.len() < SHORT_MAX {
        short.entry(id).or_insert((master.env.now().0, extents));
    }
}

/// Looks again at one partition with short extents, and at one with findings, if their time has come.
pub(super) async fn confirm_due(master: &Master) {
    let (state, now) = (master.state(), master.env.now().0);
    let (short, known) = {
        let memory = &mut master.live().features.scrub;
        memory.confirmed.retain(|id, _| state.damage.contains_key(id));
        let is_due = |id: &&PartitionId| {
            memory.confirmed.get(id).is_none_or(|at| now >= *at + CONFIRM_EVERY)
        };
        let known =
            state.damage.keys().filter(is_due).min_by_key(|id| memory.confirmed.get(id)).copied();
        memory.confirmed.extend(known.map(|id| (id, now)));
        let short = memory
            .short
            .iter()
            .find(|(_, (since, _))| now >= *since + EVENED_OUT_WITHIN)
            .map(|(id, _)| *id);
        (short.and_then(|id| memory.short.remove_entry(&id)), known)
    };
    let due = short
        .map(|(id, (_, extents))| (id, extents))
        .into_iter()
        .chain(known.map(|id| (id, Vec::new())));
    for (id, short) in due {
        try_to_confirm(master, id, short).await;
    }
}

/// Drops the partition's findings that no longer hold, and reports those of `uneven` that still lack bytes.
pub(super) async fn try_to_confirm(master: &Master, id: PartitionId, uneven: Vec<(u64, u64)>) {
    if let Err(why) = confirm(master, id, uneven).await {
        tracing::debug!(partition = id.0, %why, "could not confirm scrub findings: will retry");
    }
}

async fn confirm(
    master: &Master,
    id: PartitionId,
    mut uneven: Vec<(u64, u64)>,
) -> Result<(), ApiError> {
    let state = master.state();
    if state.data_partitions.get(&id).is_none_or(|dp| dp.is_discard) {
        let key = Key::Damage(id).to_string();
        return master
            .commit("scrub", |_, txn| {
                if let Some(damage) = txn.read::<Damage>(&key) {
                    txn.remove(&*damage);
                }
                Ok(())
            })
            .await;
    }
    let dp = comparable(master, id)?;
    let examiner = Examiner { replicas: Replicas { master, id }, dp: &dp };
    let lists = examiner.lists().await?;
    let known = state.damage.get(&id).map_or(&[][..], |damage| &damage.findings);
    let (mut changed, mut to_read) = (Vec::new(), Vec::new());
    for finding @ Finding { extent, offset, kind, .. } in known {
        let Some(listed) = lists.get(extent) else {
            changed.push(finding);
            continue;
        };
        let end = listed.common().ranges().map(|range| range.end).find(|end| end > offset);
        let page = match end {
            Some(end) => examiner.page(&listed.hosts(), *extent, *offset, end, &mut 0).await?,
            None => None,
        };
        if page.is_none_or(|page| page.kind != *kind) {
            changed.push(finding);
            let lacks = examiner
                .uneven([(extent, listed)].into_iter())
                .pop()
                .filter(|_| *kind == FindingKind::Missing);
            // Another page of it may still differ.
            to_read.extend(lacks.is_none().then_some((*extent, listed)));
            uneven.extend(lacks);
        }
    }
    let mut found = examiner.read(&to_read, &mut 0).await?;
    found.extend(examiner.still_missing(&uneven).await?);
    record(master, &dp, found, |old| changed.contains(&old), false).await
}

/// Takes the lead from condemned replicas, and starts the repairs that operators have asked for.
pub async fn act(master: &Master, term: Term) {
    let moment = master.moment();
    for (id, damage) in &moment.state.damage {
        let (key, Some(dp)) = ((PartitionKind::Data, *id), moment.state.data_partitions.get(id))
        else {
            continue;
        };
        let heir = {
            let live = master.live();
            let cluster = moment.view(&live.reports);
            let leads = leader(&cluster, &**dp).is_some_and(|leader| damage.condemns(&leader));
            live_hosts(&cluster, &**dp)
                .into_iter()
                .find(|host| leads && is_complete(&moment.state, key, host))
        };
        if let Some(heir) = heir {
            if still_leads(master, term).await {
                ask_to_lead(master, key, heir).await;
            }
        }
        if !damage.repairs.is_empty() && !moment.state.moves.contains_key(&key) {
            match replace_one(master, *id, term).await {
                Ok(()) => master.moves.wake(),
                Err(why) => {
                    tracing::info!(partition = id.0, %why, "could not start repairing a damaged replica: will retry")
                }
            }
        }
    }
}

async fn replace_one(master: &Master, id: PartitionId, term: Term) -> Result<(), ApiError> {
    let wall = master.env.wall().secs();
    let started = master.commit("scrub repair", |state, txn| {
        let damage = txn.read::<Damage>(&Key::Damage(id).to_string());
        let Some(mut damage) = damage.as_deref().cloned().filter(|it| !it.repairs.is_empty()) else { return Ok(()) };
        let request = DecommissionRequest {
            from: damage.repairs.remove(0),
            weight: REPAIR_WEIGHT,
            kind: DecommissionType::MANUAL,
            term: wall.max(0).unsigned_abs(),
            condition: format!("scrubRepair_dp({id})"),
            verifies_bytes: true,
            actor: "scrub repair".into(),
            ..DecommissionRequest::default()
        };
        match mark_in(master, state, txn, id, &request, term) {
            Marked::Performing { why, .. } => return Err(why),
            Marked::Refused(why) => tracing::warn!(partition = id.0, node = request.from, %why, "damaged replica cannot be replaced"),
            Marked::Queued(_) | Marked::Resumed { .. } => {}
        }
        txn.put(damage);
        Ok(())
    });
    started.await
}
