//! Compares the replicas of a meta partition before one of them leads, is copied or leaves, and records which
//! deviate (`plan::integrity::meta_agreement`).
//!
//! A new replica is a copy of the raft leader. So a deviating replica spreads only while it leads.

use crate::ids::{PartitionId, Term};
use crate::master::Master;
use crate::master::access::caller::own_work;
use crate::master::replicas::leaders::ask_to_lead;
use crate::master::replicas::loading::load_meta_replica;
use crate::model::{Divergence, MetaPartition, PartitionKey, PartitionKind};
use crate::mutants::mutant;
use crate::plan::cluster::partition::{Partition, leader, live_hosts};
use crate::plan::cluster::stuck::Sign;
use crate::plan::integrity::copies::{is_complete, unverified};
use crate::plan::integrity::meta_agreement::{Groups, Sample, Samples, Verdict, agree};
use crate::plan::integrity::power_loss;
use crate::wire::reply::{ApiError, errors};
use crate::wire::report::MetaPartitionLoadResponse as Loaded;
use futures::future::join_all;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How often the leader looks at the partitions that are known or suspected to differ.
pub(crate) const DIVERGENCE_INTERVAL: Duration = Duration::from_secs(10);
const LOOKS_MAX: usize = 24;
const BETWEEN_LOOKS: Duration = Duration::from_millis(100);
/// A node that needs longer for its counts is left out.
const RESPONDS_WITHIN: Duration = Duration::from_secs(5);

/// The result of comparing the live replicas.
pub(crate) struct Comparison {
    /// Its record afterwards.
    pub partition: Arc<MetaPartition>,
    /// Of the replicas that have responded and follow the log, without a new one.
    samples: Samples,
    /// Of the new replica of a move.
    of_copy: Vec<Sample>,
    /// A replica that is receiving a raft snapshot.
    pub receiving: Option<String>,
}

impl Comparison {
    pub fn includes(&self, host: &str) -> bool {
        self.samples.contains_key(host)
    }

    /// Whether the new replica agrees with a right one. `None`: it is too early to tell.
    pub fn has_right_copy(&self) -> Option<bool> {
        let mp = &self.partition;
        let mut right = self.samples.iter().filter(|(host, _)| !mp.deviates(host));
        match right.next().filter(|_| !mp.is_disputed()) {
            Some((_, samples)) => agree(&self.of_copy, samples),
            None => Some(false),
        }
    }
}

/// Compares the replicas that are up, and records a divergence or its end. `copy`: a new replica to sample too.
///
/// # Errors
/// The partition is gone, or too busy for a verdict, or nothing could be committed.
pub(crate) async fn compare(
    master: &Master,
    id: PartitionId,
    copy: Option<&str>,
) -> Result<Comparison, ApiError> {
    let moment = master.moment();
    let mp = moment.state.meta_partitions.get(&id).ok_or(errors::META_PARTITION_NOT_EXISTS)?;
    let new = unverified(&moment.state, (PartitionKind::Meta, id));
    let probed = master.live().reports.probed.clone();
    let is_up = |host: &str| {
        !master.live().is_inactive(PartitionKind::Meta, host, master.env.now())
            && probed.suspect(mp.key(), host).is_none()
    };
    let old = mp.hosts.iter().map(String::as_str).filter(|it| Some(*it) != new && is_up(it));
    let mut hosts = Vec::from_iter(old.chain(copy));
    let mut all = Samples::new();
    let mut receiving = None;
    for look in 1..=LOOKS_MAX {
        let by = master.env.now() + RESPONDS_WITHIN;
        let loads = hosts.iter().map(|it| master.env.until(by, load_meta_replica(master, id, it)));
        let loaded = Vec::from_iter(join_all(loads).await.into_iter().flatten().flatten());
        let restores = |it: &&Loaded| it.raft_status().is_some_and(|it| it.restoring_snapshot);
        receiving = receiving.or(loaded.iter().find(restores).map(|it| it.addr.clone()));
        let readable = Vec::from_iter(loaded.iter().filter(|it| !it.is_storing_snapshot()));
        hosts.retain(|host| readable.iter().any(|it| it.addr == *host));
        all.retain(|host, _| hosts.contains(&host.as_str()));
        for it in readable {
            all.entry(it.addr.clone()).or_default().push(it.into());
        }
        let mut samples = all.clone();
        let of_copy = copy.and_then(|it| samples.remove(it)).unwrap_or_default();
        if look == LOOKS_MAX {
            // A replica that is still behind the first look does not follow the log.
            let first = samples.values().map(|it| it[0].index).max();
            samples.retain(|_, it| it.last().map(|it| it.index) >= first);
        }
        let is_copy_open = !of_copy.is_empty()
            && look < LOOKS_MAX
            && samples.values().any(|it| agree(&of_copy, it).is_none());
        if let Some(groups) = Groups::of(&samples).filter(|_| !is_copy_open) {
            let partition = record(master, mp, &samples, verdict(master, mp, &groups)).await?;
            return Ok(Comparison { partition, samples, of_copy, receiving });
        }
        master.env.sleep(BETWEEN_LOOKS).await;
    }
    Err(ApiError::internal(format!("meta partition {id} is too busy to compare its replicas")))
}

/// After a power cut, a follower may apply entries again that its snapshot already has. Clients have seen only what
/// the leader has, and have built on that.
fn verdict(master: &Master, mp: &MetaPartition, groups: &Groups) -> Verdict {
    let (moment, known) = (master.moment(), mp.divergence.as_deref());
    let deviating = || {
        let loss = power_loss::recent(&moment.state, moment.wall_secs)?;
        let since = known.map_or(moment.wall_secs, |it| it.since);
        match known.filter(|it| !it.deviating.is_empty()) {
            _ if !loss.meta_partitions.contains(&mp.partition_id.0) => None,
            Some(it) => Some(it.deviating.clone()),
            None if !power_loss::is_close_to(loss, since) => None,
            None => groups.apart_from(&leader(&moment.view(&master.reports()), mp)?),
        }
    };
    match groups.verdict() {
        Verdict::Disputed => deviating().map_or(Verdict::Disputed, Verdict::Deviate),
        verdict => verdict,
    }
}

/// Stores a verdict about the replicas in `samples`. What is known of the others stands.
async fn record(
    master: &Master,
    mp: &Arc<MetaPartition>,
    samples: &Samples,
    verdict: Verdict,
) -> Result<Arc<MetaPartition>, ApiError> {
    let known = mp.divergence.as_deref();
    let has_forked = |host: &str| {
        master.live().reports.probed.stuck(mp.key(), host).is_some_and(|it| it.sign == Sign::Forked)
    };
    let saw_all = mp.hosts.iter().all(|it| samples.contains_key(it) || has_forked(it));
    let deviating = match verdict {
        Verdict::Agree if saw_all && known.is_some_and(|it| !it.has_equal_counts) => {
            return store(master, mp, None).await;
        }
        Verdict::Agree => return Ok(mp.clone()),
        // A part of the replicas cannot overrule what all of them have shown.
        _ if known.is_some() && !saw_all => return Ok(mp.clone()),
        // The one that is down may side with the smaller one, if the other has missed deletions.
        Verdict::Deviate(hosts) if !saw_all && hosts.len() * 2 >= samples.len() => Vec::new(),
        Verdict::Deviate(hosts) => hosts,
        Verdict::Disputed => Vec::new(),
    };
    let each = samples.iter().filter_map(|(host, samples)| {
        let [inodes, dentries] = samples.last()?.counts;
        Some(format!("{host} has {inodes} inodes and {dentries} dentries"))
    });
    let text = Vec::from_iter(each).join("; ");
    store(master, mp, Some(Divergence { deviating, text, ..Divergence::default() })).await
}

/// Records that the replicas of `mp` differ, or no longer do. Returns its record afterwards.
///
/// # Errors
/// Its hosts have changed meanwhile, or nothing could be committed.
pub(crate) async fn store(
    master: &Master,
    mp: &Arc<MetaPartition>,
    found: Option<Divergence>,
) -> Result<Arc<MetaPartition>, ApiError> {
    let known = mp.divergence.as_deref();
    if known.map(|it| &it.deviating) == found.as_ref().map(|it| &it.deviating) {
        return Ok(mp.clone());
    }
    let since = known.map_or(master.env.wall().secs(), |it| it.since);
    let divergence = found.map(|it| Box::new(Divergence { since, ..it }));
    let stored = master.commit("meta replicas compared", |_, txn| {
        let now = txn.meta_partition(mp.partition_id).filter(|it| it.hosts == mp.hosts);
        let now =
            now.ok_or_else(|| ApiError::internal("its hosts changed during the comparison"))?;
        let next = MetaPartition { divergence: divergence.clone(), ..MetaPartition::clone(&now) };
        txn.put(next.clone());
        Ok(Arc::new(next))
    });
    own_work(stored).await
}

fn differs(mp: &MetaPartition, which: &str) -> ApiError {
    let how = mp.divergence.as_ref().map(|it| it.text.clone()).unwrap_or_default();
    let text = format!("the replicas of meta partition {} differ, and {which}", mp.partition_id);
    ApiError::internal(text).more(how)
}

/// The replicas differ, and nobody knows which are right.
pub(crate) fn disputed(mp: &MetaPartition) -> ApiError {
    differs(mp, "it is unclear which are correct")
}

/// A v3.6.0 replica empties itself when a snapshot begins. If another leader breaks that off, it stays so.
pub(crate) fn receives_snapshot(host: &str) -> ApiError {
    ApiError::internal(format!("{host} is receiving a raft snapshot: retry when it has caught up"))
}

/// Whether the replica on `addr` may be made the leader of a partition. Only meta replicas are compared.
///
/// # Errors
/// It may be wrong, or a change of the leader could harm another one.
pub(crate) async fn check_heir(
    master: &Master,
    (kind, id): PartitionKey,
    addr: &str,
) -> Result<(), ApiError> {
    if kind == PartitionKind::Data || mutant!("any meta replica is right") {
        return Ok(());
    }
    let Comparison { partition: mp, receiving, .. } = compare(master, id, None).await?;
    match receiving {
        _ if mp.is_disputed() => Err(disputed(&mp)),
        _ if mp.deviates(addr) => Err(differs(&mp, &format!("{addr} is wrong"))),
        Some(host) if !mutant!("a transfer interrupts a snapshot") => Err(receives_snapshot(&host)),
        _ => Ok(()),
    }
}

/// Whether the leader of a partition may be copied. Only meta replicas are compared.
///
/// # Errors
/// It may be wrong.
pub(crate) async fn check_source(
    master: &Master,
    (kind, id): PartitionKey,
) -> Result<(), ApiError> {
    if kind == PartitionKind::Data || mutant!("any meta replica is right") {
        return Ok(());
    }
    let mp = compare(master, id, None).await?.partition;
    match depose(master, &mp).await {
        _ if mp.is_disputed() => Err(disputed(&mp)),
        Some(leader) => Err(differs(&mp, &format!("their leader {leader} is wrong: retry"))),
        None => Ok(()),
    }
}

/// If a deviating replica leads, asks a right one to take over. Returns the deviating one.
async fn depose(master: &Master, mp: &MetaPartition) -> Option<Arc<str>> {
    let (moment, reports) = (master.moment(), master.reports());
    let cluster = moment.view(&reports);
    let key = (PartitionKind::Meta, mp.partition_id);
    let leader = leader(&cluster, mp).filter(|it| mp.deviates(it))?;
    let heir = live_hosts(&cluster, mp).into_iter().find(|it| is_complete(&moment.state, key, it));
    if let Some(heir) = heir {
        ask_to_lead(master, key, heir).await;
    }
    Some(leader)
}

/// Compares the partitions whose replicas are known or suspected to differ, and keeps clients off wrong ones.
pub(crate) async fn divergence_round(master: &Master, term: Term) {
    let mut ids: BTreeSet<PartitionId> = master.live().loads.take_suspects();
    let state = master.state();
    let known = state.meta_partitions.values().filter(|it| it.divergence.is_some());
    ids.extend(known.map(|it| it.partition_id));
    for id in ids {
        if master.ready_term() != Some(term) || mutant!("any meta replica is right") {
            return;
        }
        match compare(master, id, None).await {
            Ok(compared) => drop(depose(master, &compared.partition).await),
            Err(why) => tracing::info!(partition = id.0, %why, "meta replicas not compared"),
        }
    }
}
