//! Stores findings, and keeps them true.

pub use super::condemned::act;
use super::examine::{Absence, Examiner, is_same_page, lacking};
use crate::ids::PartitionId;
use crate::limits;
use crate::marks::Branch;
use crate::master::Master;
use crate::master::live::Live;
use crate::master::moves::repairing::protect_hidden;
use crate::master::moves::replica_meta::changes_members;
use crate::master::replicas::replica::Replicas;
use crate::model::{Damage, DataPartition, Finding, FindingKind, Key, Unlisted};
use crate::mutants::mutant;
use crate::plan::integrity::scrub::FINDINGS_MAX;
use crate::plan::volumes::fence;
use crate::wire::reply::ApiError;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Findings are confirmed this often: an overwrite, a deletion or the nodes' repair may end them.
const CONFIRM_EVERY: Duration = Duration::from_secs(60);
/// By then meta nodes have retried a deletion many times, and nodes have evened out a failed append.
const ABSENCES_END_WITHIN: Duration = Duration::from_hours(1);
/// Partitions with absences that a leader keeps in mind.
const SUSPECTS_MAX: usize = 4_096;

/// The hosts and stored CRCs by which each uncertain finding of a partition was last judged.
pub(crate) type Judged = BTreeMap<u64, Vec<(String, u32)>>;

/// Keeps as many as have room: first one of each sort, because those decide what may be removed. Returns the others.
fn limit(findings: &mut Vec<Finding>) -> Vec<Finding> {
    let (mut sorts, order) = (BTreeSet::new(), |it: &Finding| (!it.certain, it.extent));
    findings.sort_by_key(order);
    let (first, mut rest): (Vec<_>, Vec<_>) = findings.drain(..).partition(|it| {
        sorts.insert((it.certain, it.kind == FindingKind::Missing, it.nodes.clone()))
    });
    let room = limits::findings_listed().saturating_sub(first.len());
    findings.extend(first.into_iter().chain(rest.drain(..room.min(rest.len()))));
    findings.sort_by_key(order);
    rest
}

/// Replaces the findings for which `is_outdated` holds. `repair`: the condemned replicas are to be
/// replaced. None of them stays the first host.
pub(super) async fn record(
    master: &Master,
    examined: &DataPartition,
    found: &[Finding],
    is_outdated: impl Fn(&Finding) -> bool + Send + Sync,
    repair: bool,
) -> Result<(), ApiError> {
    store(master, examined, found, &is_outdated, By::Scrub { repair }).await
}

/// Adds what the partition's move has found.
pub(super) async fn record_during_move(
    master: &Master,
    examined: &DataPartition,
    found: &[Finding],
) -> Result<(), ApiError> {
    store(master, examined, found, &|_| false, By::Move).await
}

#[derive(Clone, Copy, PartialEq)]
enum By<'a> {
    Scrub { repair: bool },
    Confirmation { unlisted_read: &'a [u64] },
    Move,
}

async fn store(
    master: &Master,
    examined: &DataPartition,
    found: &[Finding],
    is_outdated: &(dyn Fn(&Finding) -> bool + Sync),
    by: By<'_>,
) -> Result<(), ApiError> {
    let repair = by == By::Scrub { repair: true };
    let (id, wall) = (examined.partition_id, master.env.wall().secs());
    if found.is_empty() && !master.state().damage.contains_key(&id) {
        return Ok(());
    }
    if !found.is_empty() {
        Branch::DamageFound.reach();
    }
    let key = Key::Damage(id).to_string();
    let needs_fence = fence::is_needed_to_hide(&master.moment().view(&master.reports()), examined);
    let committed = master.commit("scrub", |state, txn| {
        let is_moving = by != By::Move && changes_members(state, id);
        let dp = txn.data_partition(id).filter(|dp| dp.peers == examined.peers && !is_moving);
        let dp = dp.ok_or_else(|| ApiError::internal("its hosts changed during the scrub"))?;
        let before = txn.read::<Damage>(&key);
        let new = || Damage { partition: id, since: wall, is_proven: true, ..Damage::default() };
        let mut damage = before.as_deref().cloned().unwrap_or_else(new);
        if needs_fence {
            damage.fence.is_on = true;
        }
        // A proof is not undone by a later look that has less evidence.
        let is_replaced = |old: &Finding| {
            found.iter().filter(|it| (it.extent, it.kind) == (old.extent, old.kind)).any(|it| {
                (it.certain == old.certain && it.nodes == old.nodes)
                    || (is_same_page(it, old) && (it.certain || !old.certain))
            })
        };
        let mut unlisted = damage.unlisted.clone();
        if let By::Confirmation { unlisted_read } = by {
            unlisted.forget(unlisted_read);
        }
        damage.findings.retain(|old| !is_replaced(old));
        let ended = Vec::from_iter(damage.findings.extract_if(.., |old| is_outdated(old)));
        damage.findings.extend(found.iter().cloned());
        for old in ended {
            if unlisted.needs(&old, &damage) {
                damage.findings.push(old);
            }
        }
        limit(&mut damage.findings).iter().for_each(|it| unlisted.add(it));
        if !mutant!("findings without room are forgotten") {
            damage.unlisted = unlisted;
        }
        let is_wanted =
            |host: &&String| damage.condemns(host) && (repair || damage.repairs.contains(host));
        damage.repairs = dp.hosts.iter().filter(is_wanted).cloned().collect();
        if before.as_deref() == Some(&damage) {
            return Ok(());
        }
        let mut reordered = DataPartition::clone(&dp);
        if let Some(good) =
            dp.hosts.iter().find(|host| examined.has_host(host) && !damage.condemns(host))
        {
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
    for Finding { extent, offset, kind, nodes, certain, .. } in found {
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
    if found.iter().any(|it| it.certain) {
        protect_hidden(master, id).await;
    }
    // New findings do not postpone the next look at older ones.
    master.live().scrub.confirmed.entry(id).or_insert(master.env.now().0);
    Ok(())
}

/// Notes absences, to report them if they last.
pub(super) fn suspect(master: &Master, id: PartitionId, mut absences: Vec<Absence>) {
    absences.truncate(FINDINGS_MAX);
    let short = &mut master.live().scrub.short;
    if !absences.is_empty() && short.len() < SUSPECTS_MAX {
        short.entry(id).or_insert((master.env.now().0, absences));
    }
}

/// Looks again at one partition with absences, and at one with findings, if their time has come.
pub(super) async fn confirm_due(master: &Master) {
    let (state, now) = (master.state(), master.env.now().0);
    let (short, known) = {
        let Live { scrub: memory, scrubber, .. } = &mut *master.live();
        scrubber.judged.retain(|id, _| state.damage.contains_key(id));
        memory.confirmed.retain(|id, _| state.damage.contains_key(id));
        let is_due = |id: &&PartitionId| {
            memory.confirmed.get(id).is_none_or(|at| now >= *at + CONFIRM_EVERY)
        };
        let known =
            state.damage.keys().filter(is_due).min_by_key(|id| memory.confirmed.get(id)).copied();
        let short = memory
            .short
            .iter()
            .find(|(_, (since, _))| now >= *since + ABSENCES_END_WITHIN)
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

/// Drops the partition's findings that no longer hold, and reports the `absences` that still do.
pub(super) async fn try_to_confirm(master: &Master, id: PartitionId, absences: Vec<Absence>) {
    master.live().scrub.confirmed.insert(id, master.env.now().0);
    if let Err(why) = confirm(master, id, absences).await {
        tracing::debug!(partition = id.0, %why, "could not confirm scrub findings: will retry");
    }
}

async fn confirm(
    master: &Master,
    id: PartitionId,
    mut absences: Vec<Absence>,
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
    // Deletions cannot finish meanwhile.
    let is_fenced = state.data_partitions.get(&id).is_some_and(|dp| fence::is_fenced(&state, dp));
    if is_fenced || (Replicas { master, id }).refuse_appends() {
        suspect(master, id, std::mem::take(&mut absences));
    }
    let mut examiner = Examiner::of(master, id)?;
    let lists = examiner.lists().await?;
    let known = state.damage.get(&id).map_or(&[][..], |damage| &damage.findings);
    let before = master.live().scrubber.judged.get(&id).cloned().unwrap_or_default();
    let (mut ended, mut to_read) = (Vec::new(), BTreeMap::new());
    let (mut judged, mut to_judge) = (Judged::new(), Vec::new());
    for finding @ Finding { extent, offset, kind, nodes, certain, .. } in known {
        let Some(listed) = lists.get(extent) else {
            ended.extend(examiner.has_listed_all().then_some(finding));
            continue;
        };
        let (is_absence, most) = (*kind == FindingKind::Missing, listed.expected(1));
        let shorter = examiner.shorter(listed, if *certain { most } else { offset + 1 });
        if is_absence && most > *offset && nodes.iter().all(|it| shorter.contains(it)) {
            if !certain && shorter.len() * 2 > examiner.dp.hosts.len() {
                ended.push(finding);
            }
            continue;
        }
        match examiner.page(listed, *extent, *offset).await? {
            Some(page) if is_absence && lacking(&page) == nodes => {}
            Some(page) if !is_absence && lacking(&page).is_empty() => {
                // Reading an extent clears its CRCs for a while.
                let crcs: Vec<_> = listed.0.iter().map(|it| (it.source.clone(), it.crc)).collect();
                to_judge.extend(
                    (!certain && before.get(extent) != Some(&crcs)).then_some((listed, page)),
                );
                judged.insert(*extent, crcs);
            }
            _ => {
                ended.push(finding);
                // Another page of it may still differ.
                to_read.insert(*extent, listed);
            }
        }
    }
    let unlisted: Unlisted =
        state.damage.get(&id).map(|it| it.unlisted.clone()).unwrap_or_default();
    let behind = ended.iter().filter(|_| examiner.has_listed_all());
    let unlisted_read =
        &Vec::from_iter(behind.flat_map(|it| unlisted.behind(it)).take(FINDINGS_MAX));
    to_read.extend(unlisted_read.iter().filter_map(|it| Some((*it, lists.get(it)?))));
    let mut seen = examiner.read(&to_read).await?;
    suspect(master, id, seen.absences);
    seen.findings.extend(examiner.blame(to_judge).await?);
    for absence in absences {
        if let Some(listed) = lists.get(&absence.0) {
            seen.findings.extend(examiner.still_absent(listed, absence).await?);
        }
    }
    let (has_ended, by) =
        (|old: &Finding| ended.contains(&old), By::Confirmation { unlisted_read });
    store(master, &examiner.dp, &seen.findings, &has_ended, by).await?;
    if examiner.catching_up.is_empty() {
        master.live().scrubber.judged.insert(id, judged);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_certain_findings_do_not_displace_an_uncertain_one() {
        let finding = |extent, certain| Finding {
            extent,
            certain,
            nodes: vec!["a".into()],
            ..Finding::default()
        };
        let mut all: Vec<_> = (0..40).map(|extent| finding(extent, extent < 39)).collect();
        assert!(limit(&mut all).iter().map(|it| it.extent).eq(15..39));
        assert_eq!((all.len(), all.last()), (16, Some(&finding(39, false))));
    }
}
