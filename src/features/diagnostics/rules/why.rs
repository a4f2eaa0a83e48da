//! Explains the state of a partition, a volume, a node or a move.

use super::age;
use super::health::Outages;
use crate::model::{
    DataNode, DataPartition, Ending, MetaNode, MetaPartition, Move, PartitionKey, PartitionKind,
    PartitionStatus, PastMove, Phase, Pool, Volume,
};
use crate::plan::autopilot::repair_room;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::broken::{fault_of, faults_on};
use crate::plan::cluster::capability::{MOVES, may_copy};
use crate::plan::cluster::liveness::Liveness;
use crate::plan::cluster::partition::{Partition, life, lost_its_leader};
use crate::plan::cluster::records::last_of_volume;
use crate::plan::cluster::replica_life::Life;
use crate::plan::integrity::copies::{describe, is_condemned};
use crate::plan::placement::eligibility::{NewReplica, Site};
use crate::plan::placement::{Policy, Selectors, choose_for};
use crate::plan::volumes::findings::Assessment;
use crate::plan::volumes::steering::Detour;
use crate::plan::volumes::volume::{Facts, has_never_had_leader};
use crate::plan::volumes::{data_partition, meta_partition};
use crate::plan::waits::Reason;
use crate::view::autopilot::slow_text;
use crate::view::units::size;
use crate::wire::reply::printable;
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;

const FINDINGS_MAX: usize = 10;
/// What data nodes say by the bits of a read-only replica, and what the master adds.
const DATA_REASONS: &[&str] = &[
    "it is full",
    "it has reached the extent limit",
    "its node cannot read its latest extent ID",
    "its disk is not writable",
    "it is missing",
    "its node is set read-only",
    "the partition is set read-only",
];
/// The same for meta nodes.
const META_REASONS: &[&str] =
    &["it has run out of inodes", "its node is out of memory", "its node is set read-only"];

/// The state of something, and the reasons.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Answer {
    pub about: String,
    pub state: String,
    pub because: Vec<String>,
}

impl Answer {
    /// The same about a volume with these partitions in the wrong zones.
    pub(crate) fn with_misplaced(mut self, misplaced: &[PartitionKey]) -> Self {
        const NAMED_MAX: usize = 50;
        let line = |(of, id): &PartitionKey| {
            format!("{} partition {id} is in the wrong zones or in too few zones", of.word())
        };
        self.because.extend(misplaced.iter().take(NAMED_MAX).map(line));
        self
    }
}

/// What the leader knows of the wait of a move, besides its record.
pub type WaitsFor<'a> = &'a dyn Fn(&Move) -> String;

/// About a data partition.
pub fn data_partition(cluster: &Cluster<'_>, dp: &DataPartition, waits: WaitsFor<'_>) -> Answer {
    let facts = match cluster.state.volumes.get(&dp.vol_id) {
        Some(volume) => Facts::of(cluster, volume),
        None => Facts::default(),
    };
    let seen = data_partition::assess(cluster, dp, &facts);
    let mut because = replicas(cluster, dp, &seen, DATA_REASONS);
    for host in dp.hosts.iter() {
        let (node, disk) =
            (cluster.state.data_node_by_addr(host), dp.disk_on(host).unwrap_or_default());
        let fault = node.and_then(|it| fault_of(it, cluster.data_node(host), disk));
        because.extend(fault.map(|it| format!("replica on {host}: its disk {disk} is {it}")));
        let is_damaged = is_condemned(cluster.state, (PartitionKind::Data, dp.partition_id), host);
        because.extend(is_damaged.then(|| format!("replica on {host}: it is damaged")));
    }
    let findings =
        cluster.state.damage.get(&dp.partition_id).into_iter().flat_map(|it| &it.findings);
    because.extend(findings.take(FINDINGS_MAX).map(describe));
    if cluster
        .state
        .volumes
        .get(&dp.vol_id)
        .is_some_and(|it| Detour::of(cluster, it, &facts).bypasses(dp))
    {
        let slow = cluster.reports.slow().under(dp).map(|it| format!("{it} is slow"));
        because.push(format!(
            "clients are told to write elsewhere, because {}",
            slow.as_deref().unwrap_or("a restart or move is planned")
        ));
    }
    let is_full = facts.is_full(cluster.pool_of(dp).media());
    let reported = cluster.reports.data_partition(dp.partition_id);
    let is_settling = (dp.is_recover || reported.is_some_and(|it| it.is_repairing()))
        && !cluster.state.moves.contains_key(&(PartitionKind::Data, dp.partition_id));
    because.extend(is_settling.then(|| Reason::AppendsPaused.to_string()));
    let reasons = [
        (dp.is_discard, "it is discarded"),
        (facts.forbidden, "its volume is forbidden"),
        (is_full, "its volume is read-only because it is full"),
    ];
    because.extend(reasons.iter().filter(|(holds, _)| *holds).map(|(_, why)| (*why).to_owned()));
    answer(cluster, dp, &dp.vol_name, &seen, because, waits)
}

/// About a meta partition.
pub fn meta_partition(cluster: &Cluster<'_>, mp: &MetaPartition, waits: WaitsFor<'_>) -> Answer {
    let seen = meta_partition::assess_one(cluster, mp);
    let mut because = replicas(cluster, mp, &seen, META_REASONS);
    if cluster.state.volumes.get(&mp.vol_id).is_some_and(|volume| volume.forbidden) {
        because.push("its volume is forbidden".into());
    }
    answer(cluster, mp, &mp.vol_name, &seen, because, waits)
}

fn answer<P: Partition>(
    cluster: &Cluster<'_>,
    partition: &P,
    volume: &str,
    seen: &Assessment,
    mut because: Vec<String>,
    waits: WaitsFor<'_>,
) -> Answer {
    let (hosts, wanted) = (partition.hosts().len(), usize::from(partition.replica_num()));
    if hosts != wanted {
        because.push(format!("it has {hosts} replicas instead of {wanted}"));
    }
    because.extend(may_copy(cluster, partition, "").err().map(|why| why.to_string()));
    if seen.leader.is_none() && seen.live > 0 {
        because.push("no replica reports being the raft leader".into());
    }
    if let Some(mv) = cluster.state.moves.get(&(P::KIND, partition.id())) {
        because.push(format!("move {} is in progress: {}", mv.number, of_move(mv, waits)));
        because.extend(mv.duty.map(|duty| format!("autopilot ({}): {}", duty.text(), mv.why)));
    }
    let state = match seen.status {
        PartitionStatus::READ_WRITE => "is writable",
        PartitionStatus::READ_ONLY => "is read-only",
        PartitionStatus::RECOVERING => "is being repaired",
        _ => "is unavailable",
    };
    let leader = seen.leader.as_deref().map(|leader| format!(", leader {leader}"));
    Answer {
        about: format!("{} partition {} of volume {volume}", P::KIND.word(), partition.id()),
        state: format!("{state}{}", leader.unwrap_or_default()),
        because,
    }
}

/// What keeps each replica from taking writes.
fn replicas<P: Partition>(
    cluster: &Cluster<'_>,
    partition: &P,
    seen: &Assessment,
    reasons: &[&str],
) -> Vec<String> {
    let mut why = Vec::new();
    for host in partition.hosts() {
        let reported = partition.replica(cluster.reports, host);
        let (heard, liveness) = cluster.reports.heard(P::KIND, host, cluster.now);
        let mut say = |text: String| why.push(format!("replica on {host}: {text}"));
        match (life(cluster, partition, host), reported) {
            (Life::Unknown, _) => {
                say("its node has not reported to the new master leader yet".into())
            }
            (Life::Dead, _) if liveness == Liveness::Inactive => match heard {
                Some(at) => {
                    say(format!("its node has been unreachable for {}", for_so_long(cluster, at)))
                }
                None => say("its node is unreachable".into()),
            },
            (Life::Dead, Some(replica)) if replica.status == PartitionStatus::UNAVAILABLE => {
                let is_leaderless = P::KIND == PartitionKind::Meta && seen.leader.is_none();
                say(if is_leaderless {
                    "it has no raft leader"
                } else {
                    "its node reports it unavailable"
                }
                .into())
            }
            (Life::Dead, _) => {
                let stuck = cluster.reports.probed.stuck(partition.key(), host);
                say(stuck.map_or("its node does not report it", |it| it.sign.text()).into())
            }
            (Life::Live, _) => {
                let Some(state) = seen.replicas.iter().find(|r| *r.addr == **host) else {
                    continue;
                };
                let bits = state.read_only_reasons;
                let told = reasons.iter().enumerate().filter(|(bit, _)| bits >> bit & 1 == 1);
                told.for_each(|(_, reason)| say((*reason).to_owned()));
                match state.status {
                    PartitionStatus::READ_ONLY if bits == 0 => {
                        say("its node reports it read-only".into())
                    }
                    PartitionStatus::RECOVERING => say("it is being repaired".into()),
                    _ => {}
                }
            }
        }
    }
    let failure = cluster.reports.probed.failure(partition.key());
    why.extend(failure.map(|it| format!("a probe's write fails: {}", printable(&it.why))));
    why
}

fn for_so_long(cluster: &Cluster<'_>, since: Duration) -> String {
    age(cluster.now.saturating_sub(since).as_secs())
}

fn of_move(mv: &Move, waits: WaitsFor<'_>) -> String {
    let phase = match mv.phase {
        Phase::Waiting => "queued".to_owned(),
        Phase::Leaving => format!("{} is leaving the raft group", mv.from),
        Phase::Joining => format!("{} is joining the raft group", mv.to.addr),
        Phase::Creating => format!("{} is creating its replica", mv.to.addr),
        Phase::Repairing => format!("{} is copying the data", mv.to.addr),
        Phase::Priming => format!("{} is initializing its raft log position", mv.to.addr),
        Phase::Verifying => format!("{} is being verified", mv.to.addr),
        Phase::Electing => "the raft group is electing a new leader".to_owned(),
        Phase::Retracting => format!("the addition of {} is being rolled back", mv.to.addr),
        Phase::Deleting => format!("{} is deleting its replica", mv.from),
    };
    let waits = waits(mv);
    let rest = [
        (!waits.is_empty()).then(|| format!("waiting: {waits}")),
        (!mv.error.is_empty()).then(|| match waits.contains(&mv.error) {
            true => format!("{} attempts failed", mv.failures),
            false => format!("{} attempts failed, last error: {}", mv.failures, mv.error),
        }),
    ];
    rest.into_iter().flatten().fold(phase, |text, more| format!("{text}; {more}"))
}

/// About a move in progress.
pub fn a_move(cluster: &Cluster<'_>, mv: &Move, waits: WaitsFor<'_>) -> Answer {
    let secs = u64::try_from(cluster.wall_secs.saturating_sub(mv.since)).unwrap_or_default();
    Answer {
        about: format!("move {} of {} partition {}", mv.number, mv.kind.word(), mv.partition),
        state: format!("{} in this phase: {}", age(secs), of_move(mv, waits)),
        because: history(mv),
    }
}

/// About a move that has ended.
pub(crate) fn past_move(cluster: &Cluster<'_>, past: &PastMove) -> Answer {
    let (mv, secs) = (&past.last, cluster.wall_secs.saturating_sub(past.ended).max(0));
    let ending = match past.ending {
        Ending::Done => "finished",
        Ending::Failed => "failed",
        Ending::Cancelled => "was cancelled",
        Ending::PartitionGone => "ended with the deletion of its partition",
    };
    let error = (!mv.error.is_empty()).then(|| format!("last error: {}", mv.error));
    Answer {
        about: format!("move {} of {} partition {}", past.number, past.kind.word(), past.partition),
        state: format!("{ending} {} ago", age(secs.unsigned_abs())),
        because: history(mv).into_iter().chain(error).collect(),
    }
}

/// Who requested it, and the last failure of each target that it has tried.
fn history(mv: &Move) -> Vec<String> {
    let attempts = mv.attempts.iter().filter(|it| !it.to.is_empty());
    let failures = BTreeMap::from_iter(attempts.map(|it| (&it.to, &it.error)));
    let failures = failures.iter().map(|(to, error)| format!("an attempt on {to} failed: {error}"));
    [format!("requested by {}: {}", mv.actor, mv.why)].into_iter().chain(failures).collect()
}

/// About a volume: how many of its partitions take writes, and whether it could get another one.
pub fn volume(cluster: &Cluster<'_>, volume: &Volume) -> Answer {
    let (state, facts) = (cluster.state, Facts::of(cluster, volume));
    let writable = |status: PartitionStatus| usize::from(status == PartitionStatus::READ_WRITE);
    let (mut data, mut data_writable) = (0, 0);
    let mut unreachable: BTreeMap<&str, usize> = BTreeMap::new();
    for dp in state.data_partitions_of_volume(volume.id) {
        let status = data_partition::assess(cluster, dp, &facts).status;
        data += 1;
        data_writable += writable(status);
        let hosts = dp.hosts.iter().filter(|_| status != PartitionStatus::READ_WRITE);
        for host in hosts.filter(|it| cluster.heard_data_node(it).1 == Liveness::Inactive) {
            *unreachable.entry(host).or_default() += 1;
        }
    }
    let last = last_of_volume(state, volume.id).map(|last| last.partition_id);
    let (mut meta, mut meta_writable) = (0, 0);
    for mp in state.meta_partitions_of_volume(volume.id) {
        let is_last = last == Some(mp.partition_id);
        meta += 1;
        meta_writable +=
            writable(meta_partition::assess(cluster, mp, volume.forbidden, is_last).status);
    }
    let reasons = [
        (volume.is_deleted(), "it is deleted"),
        (volume.forbidden, "it is forbidden"),
        (facts.full, "it is read-only because it is full"),
        (state.volume_intents.contains_key(&volume.id), "it is being created"),
    ];
    let mut because: Vec<String> =
        reasons.iter().filter(|(holds, _)| *holds).map(|(_, why)| (*why).to_owned()).collect();
    because.extend(unreachable.into_iter().map(|(host, count)| {
        format!(
            "{host} is unreachable, and hosts {count} of the data partitions that are not writable"
        )
    }));
    let stuck = state
        .data_partitions_of_volume(volume.id)
        .filter(|dp| has_never_had_leader(cluster, dp) && lost_its_leader(cluster, &***dp));
    because.extend(Some(stuck.count()).filter(|it| *it > 0).map(|count| {
        format!(
            "{count} new data partitions have never had a leader, so no more are created: check the raft ports of the data nodes"
        )
    }));
    let legacy = cluster.rules.legacy_media_type;
    let classes = volume.effective_allowed_storage_class(legacy);
    let media = classes.into_iter().filter(|class| class.is_replica()).map(|c| c.media_type());
    let policies = media.map(|media| ("data", Policy::of(cluster, volume, Pool::Data(media))));
    for (what, policy) in policies.chain([("meta", Policy::of(cluster, volume, Pool::Meta))]) {
        let mut selectors = Selectors::default();
        if let Err(why) = choose_for(cluster, &mut selectors, (&policy, Some(volume)), &mut || 0) {
            because.push(format!("no new {what} partition can be placed: {}", why.text()));
        }
    }
    Answer {
        about: format!("volume {}", volume.name),
        state: format!(
            "{data_writable} of {data} data partitions and {meta_writable} of {meta} meta partitions are writable"
        ),
        because,
    }
}

/// About a data node: whether it takes new partitions.
pub fn data_node(cluster: &Cluster<'_>, node: &DataNode) -> Answer {
    let held = cluster.state.data_partition_count_on(&node.addr);
    let mut answer = about_node(cluster, &Site::data(cluster, node), held);
    answer.because.extend(
        faults_on(cluster, node).iter().map(|(path, fault)| format!("disk {path} is {fault}")),
    );
    let reserved = Some(cluster.data_node(&node.addr).reserved_bytes()).filter(|it| *it > 0);
    answer
        .because
        .extend(reserved.map(|it| format!("{} are reserved for incoming replicas", size(it))));
    answer
}

/// About a meta node.
pub fn meta_node(cluster: &Cluster<'_>, node: &MetaNode) -> Answer {
    about_node(
        cluster,
        &Site::meta(cluster, node),
        cluster.state.meta_partition_count_on(&node.addr),
    )
}

fn about_node(cluster: &Cluster<'_>, node: &Site<'_>, held: usize) -> Answer {
    let (of, addr, any) = (node.kind, node.addr, NewReplica::default());
    let takes = any.on(cluster, node).check().is_ok();
    let (heard, liveness) = cluster.reports.heard(of, addr, cluster.now);
    let state = match (liveness, heard) {
        (Liveness::Active, _) if takes => "accepts new partitions".to_owned(),
        (Liveness::Active, _) => "does not accept new partitions".to_owned(),
        (Liveness::Unknown, _) => "has not reported to the new master leader yet".to_owned(),
        (Liveness::Inactive, Some(at)) => {
            format!("has been unreachable for {}", for_so_long(cluster, at))
        }
        (Liveness::Inactive, None) => "is unreachable".to_owned(),
    };
    let kind = of.word();
    let unrepaired = (
        liveness == Liveness::Inactive
            && held > 0
            && !cluster.state.moves.values().any(|mv| mv.from == addr),
        format!("to rebuild its replicas now and remove it: cfs-master ctl node drain {addr}"),
    );
    let healed = (
        liveness == Liveness::Inactive && held == 0,
        format!("it holds no replicas; to remove it: cfs-master ctl node drain {addr}"),
    );
    let mut because = any.on(cluster, node).objections();
    if takes && liveness.is_active() && repair_room(cluster, node) == 0 {
        because.push("it is too full to take replicas from healing and drains".into());
    }
    because.extend(MOVES.require(cluster.reports, [addr]).err().map(|why| why.to_string()));
    because.extend(
        cluster.reports.slow().current().filter(|it| it.device.node == addr).map(slow_text),
    );
    because.extend([unrepaired, healed].into_iter().filter(|it| it.0).map(|it| it.1));
    Answer { about: format!("{kind} node {addr} with {held} partitions"), state, because }
}

/// About a flash node or an lc node.
pub(crate) fn other_node(cluster: &Cluster<'_>, addr: &str, outages: &Outages) -> Option<Answer> {
    let Some(node) = cluster.state.flash_node_by_addr(addr) else {
        let because = vec!["an lc node that is unreachable for 18 s is removed".to_owned()];
        let answer =
            Answer { about: format!("lc node {addr}"), state: "is active".into(), because };
        return cluster.state.lc_nodes.contains_key(addr).then_some(answer);
    };
    let state = match node.flash_group_id {
        _ if !node.is_enable => "is disabled".to_owned(),
        _ if outages.flash_nodes.contains(&node.addr) => "is unreachable".to_owned(),
        0 => "is not in a flash group".to_owned(),
        group => format!("serves in flash group {group}"),
    };
    let is_unserved = outages.flash_groups.contains(&node.flash_group_id);
    let because =
        is_unserved.then(|| format!("no node serves its flash group {}", node.flash_group_id));
    Some(Answer {
        about: format!("flash node {addr}"),
        state,
        because: because.into_iter().collect(),
    })
}

/// The move with this number.
pub fn move_numbered<'a>(cluster: &Cluster<'a>, number: u64) -> Option<&'a Move> {
    cluster.state.moves.values().find(|mv| mv.number == number).map(|mv| &**mv)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::world::{World, data_addr, data_heartbeat, data_report};

    fn nothing(_: &Move) -> String {
        String::new()
    }

    #[test]
    fn a_read_only_partition_names_its_reasons() {
        let mut world = World::one_zone(3);
        let volume = world.volume(1);
        let partition = world.data_partition(&volume, 7);
        world.hear_data_partitions(&[&partition]);
        let ask = |world: &World| data_partition(&world.view(), &partition, &nothing);
        let well = ask(&world);
        assert_eq!(well.about, "data partition 7 of volume vol1");
        assert_eq!(well.state, "is writable, leader 10.1.1.1:17310");
        assert_eq!(well.because, [""; 0]);

        let mut report = data_report(&partition, false);
        (report.partition_status, report.read_only_reasons) = (1, 0b1001);
        world.hear_data(&data_addr(1, 2), data_heartbeat(1000, 0, &[report]));
        assert_eq!(
            ask(&world).because,
            [
                "replica on 10.1.1.2:17310: it is full",
                "replica on 10.1.1.2:17310: its disk is not writable"
            ]
        );
        world.pass(40);
        world.hear_all_but("10.1.1.3:17310");
        let answer = ask(&world);
        assert_eq!(answer.state, "is unavailable");
        assert_eq!(
            answer.because,
            [
                "replica on 10.1.1.1:17310: its node does not report it",
                "replica on 10.1.1.2:17310: its node does not report it",
                "replica on 10.1.1.3:17310: its node has been unreachable for 40 s",
            ]
        );
    }

    #[test]
    fn a_volume_names_the_unreachable_hosts_that_stop_its_writes() {
        let mut world = World::one_zone(4);
        let record = world.volume(1);
        world.data_partition(&record, 7);
        world.pass(40);
        world.hear_all_but("10.1.1.3:17310");
        assert_eq!(
            volume(&world.view(), &record).because,
            [
                "10.1.1.3:17310 is unreachable, and hosts 1 of the data partitions that are not writable"
            ]
        );
    }

    #[test]
    fn a_volume_says_why_it_cannot_grow() {
        let mut world = World::one_zone(3);
        let record = world.volume(1);
        let ask = |world: &World| volume(&world.view(), &record);
        assert_eq!(ask(&world).because, [""; 0]);
        world.pass(20);
        world.hear_all_but(&data_addr(1, 2));
        let because = ask(&world).because;
        assert_eq!(because.len(), 1);
        assert!(because[0].contains("2 of 3 data nodes"), "{because:?}");
    }

    #[test]
    fn a_node_says_why_it_takes_nothing() {
        let mut world = World::one_zone(3);
        let ask = |world: &World| {
            let node = world.state.data_node_by_addr(&data_addr(1, 1)).expect("it is there");
            data_node(&world.view(), node)
        };
        assert_eq!(ask(&world).state, "accepts new partitions");
        world.hear_data(&data_addr(1, 1), data_heartbeat(1000, 930, &[]));
        assert_eq!(
            ask(&world).because,
            ["it is too full to take replicas from healing and drains"]
        );
        world.hear_data(&data_addr(1, 1), data_heartbeat(1000, 995, &[]));
        let full = ask(&world);
        assert_eq!(full.state, "does not accept new partitions");
        assert_eq!(full.because, ["only 5 GiB free, and 10 GiB are reserved"]);
    }
}
