//! What data partitions and meta partitions have in common: replicas on hosts, one of which leads.
//!
//! A replica that has not reported to a new leader yet counts as its record says.

use crate::cluster::Cluster;
use crate::cluster::replica_life::Life;
use crate::cluster::reports::{
    DataContents, DataTimes, MetaContents, MetaUsage, PartitionReports, Replica, Reports,
};
use crate::ids::PartitionId;
use crate::limits::{NODE_LOADS_WITHIN, NODE_REPLY_TIMEOUT};
use crate::model::{
    DataPartition, InternedList, Members, MetaPartition, PartitionKey, PartitionKind,
    PartitionStatus,
};
use crate::mutants::mutant;
use crate::quorum::Quorum;
use crate::wire::peer::Peer;
use std::sync::Arc;
use std::time::Duration;

/// The record of a data partition or a meta partition.
pub trait Partition: Sized + 'static {
    const KIND: PartitionKind;
    /// What a replica reports of what it holds.
    type Contents: 'static;
    /// What else is kept in memory about such a partition.
    type More;

    fn id(&self) -> PartitionId;
    fn replica_num(&self) -> u8;
    fn hosts(&self) -> &InternedList<String>;
    fn peers(&self) -> &InternedList<Peer>;
    /// Hosts and peers, to change them.
    fn members_mut(&mut self) -> (&mut InternedList<String>, &mut InternedList<Peer>);
    fn reported<'a>(&self, reports: &'a Reports) -> Option<&'a PartitionReports<Self>>;
    fn reported_mut<'a>(&self, reports: &'a mut Reports) -> &'a mut PartitionReports<Self>;

    fn key(&self) -> PartitionKey {
        (Self::KIND, self.id())
    }

    fn members(&self) -> Members<'_> {
        Members::new(self.hosts(), self.peers())
    }

    /// What the replica on this node reported.
    fn replica<'a>(&self, all: &'a Reports, addr: &str) -> Option<&'a Replica<Self::Contents>> {
        self.reported(all)?.replica(addr)
    }

    /// What the replicas on its hosts reported. The report of one that has left is forgotten a moment
    /// after the record has changed.
    fn on_hosts<'a>(&self, all: &'a Reports) -> impl Iterator<Item = &'a Replica<Self::Contents>> {
        let replicas = self.reported(all).map_or(&[][..], |reported| &reported.replicas);
        replicas.iter().filter(|replica| self.has_host(&replica.addr))
    }

    /// A replica lies on this node.
    fn has_host(&self, addr: &str) -> bool {
        self.hosts().iter().any(|host| host == addr)
    }

    /// The node becomes a host.
    fn add_host(&mut self, peer: &Peer) {
        if !self.has_host(&peer.addr) {
            let (hosts, peers) = self.members_mut();
            hosts.push(peer.addr.clone());
            if mutant!("a new replica is the first host") {
                hosts.edit(|hosts| hosts.rotate_right(1));
            }
            peers.retain(|old| old.addr != peer.addr);
            peers.push(peer.clone());
        }
    }

    /// The node is no longer a host.
    fn remove_host(&mut self, addr: &str) {
        let (hosts, peers) = self.members_mut();
        hosts.retain(|host| host != addr);
        peers.retain(|peer| peer.addr != addr);
    }
}

/// Both records have these fields by the same names.
macro_rules! partition {
    ($Record:ident, $kind:ident, $Contents:ident, $More:ident, $get:ident, $get_mut:ident) => {
        impl Partition for $Record {
            const KIND: PartitionKind = PartitionKind::$kind;
            type Contents = $Contents;
            type More = $More;

            fn id(&self) -> PartitionId {
                self.partition_id
            }

            fn replica_num(&self) -> u8 {
                self.replica_num
            }

            fn hosts(&self) -> &InternedList<String> {
                &self.hosts
            }

            fn peers(&self) -> &InternedList<Peer> {
                &self.peers
            }

            fn members_mut(&mut self) -> (&mut InternedList<String>, &mut InternedList<Peer>) {
                (&mut self.hosts, &mut self.peers)
            }

            fn reported<'a>(&self, reports: &'a Reports) -> Option<&'a PartitionReports<Self>> {
                reports.$get(self.partition_id)
            }

            fn reported_mut<'a>(&self, reports: &'a mut Reports) -> &'a mut PartitionReports<Self> {
                reports.$get_mut(self.partition_id)
            }
        }
    };
}

partition!(DataPartition, Data, DataContents, DataTimes, data_partition, data_partition_mut);
partition!(MetaPartition, Meta, MetaContents, MetaUsage, meta_partition, meta_partition_mut);

/// Whether the replica on `addr` lives. A [stuck](crate::cluster::stuck) one does not.
pub fn life<P: Partition>(cluster: &Cluster<'_>, partition: &P, addr: &str) -> Life {
    match is_stuck(cluster, partition, addr) {
        true => Life::Dead,
        false => reported_life(cluster, partition, addr),
    }
}

pub fn is_stuck<P: Partition>(cluster: &Cluster<'_>, partition: &P, addr: &str) -> bool {
    let probed = &cluster.reports.probed;
    !probed.is_empty() && probed.stuck(partition.key(), addr).is_some()
}

/// Whether it lives by its node's word, which is enough for appends.
pub fn reported_life<P: Partition>(cluster: &Cluster<'_>, partition: &P, addr: &str) -> Life {
    life_of::<P>(cluster, partition.replica(cluster.reports, addr), addr)
}

/// The same for a replica as it was reported.
pub(crate) fn life_of<P: Partition>(
    cluster: &Cluster<'_>,
    replica: Option<&Replica<P::Contents>>,
    addr: &str,
) -> Life {
    let Cluster { reports, rules, now, .. } = *cluster;
    let (heard, liveness) = reports.heard(P::KIND, addr, now);
    // Its node has been heard since, and did not report it any more.
    let is_gone = |replica: &Replica<P::Contents>| {
        // A report that lacks a new replica may have been under way when it was made.
        let grace = if replica.assumed { NODE_REPLY_TIMEOUT } else { Duration::ZERO };
        heard > Some(replica.heard_at() + grace)
            && !mutant!("a replica that its node reports no more counts as live")
    };
    let timeout = match P::KIND {
        PartitionKind::Data => rules.data_replica_timeout,
        PartitionKind::Meta => rules.meta_replica_timeout,
    };
    let report = replica.map(|r| {
        let is_available = r.status != PartitionStatus::UNAVAILABLE && !is_gone(r);
        let silence = reports.lag.clock(now).saturating_sub(r.heard_at());
        let is_excused = silence > timeout && reports.lag.excuses(addr, now);
        (if is_excused { timeout } else { silence }, is_available)
    });
    Life::of(report, liveness, timeout)
}

/// The node is up, and its last report has a replica of the partition, in whatever state.
pub fn is_reported<P: Partition>(cluster: &Cluster<'_>, partition: &P, addr: &str) -> bool {
    let (heard, liveness) = cluster.reports.heard(P::KIND, addr, cluster.now);
    let replica = partition.replica(cluster.reports, addr).filter(|it| !it.assumed);
    liveness.is_active() && replica.is_some_and(|it| Some(it.heard_at()) >= heard)
}

/// The replica is reported and not stuck, so it would take part in raft if its group had a quorum.
pub fn runs_raft<P: Partition>(cluster: &Cluster<'_>, partition: &P, addr: &str) -> bool {
    is_reported(cluster, partition, addr) && !is_stuck(cluster, partition, addr)
}

/// The node is up and reports, but no replica of the partition.
pub fn is_lost<P: Partition>(cluster: &Cluster<'_>, partition: &P, addr: &str) -> bool {
    cluster.reports.liveness(P::KIND, addr, cluster.now).is_active()
        && life(cluster, partition, addr) == Life::Dead
        && !is_reported(cluster, partition, addr)
}

/// The node has started so recently that it may not have loaded all its replicas.
pub fn may_be_loading(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> bool {
    let start = cluster.reports.newcomers.starts.get(&(kind, addr.to_owned()));
    // A new leader has not seen the start. Only a data node reports it.
    let reported = cluster.reports.data_node(addr).filter(|_| kind == PartitionKind::Data);
    let is_recent = |secs: i64| secs.abs_diff(cluster.wall_secs) < NODE_LOADS_WITHIN.as_secs();
    match start {
        Some(it) => cluster.now < it.at + NODE_LOADS_WITHIN,
        None => {
            cluster.reports.age(cluster.now) < NODE_LOADS_WITHIN
                && reported.is_some_and(|it| is_recent(it.start_time))
        }
    }
}

/// The first host whose replica is not live. A scrub skips its partition.
pub fn host_down<'a>(cluster: &Cluster<'_>, dp: &'a DataPartition) -> Option<&'a str> {
    lives(cluster, dp).find(|(_, life)| *life != Life::Live).map(|(host, _)| host)
}

/// The hosts in the order of the record, and whether their replicas live.
pub fn lives<'a, 'c, P: Partition>(
    cluster: &Cluster<'c>,
    partition: &'a P,
) -> impl Iterator<Item = (&'a str, Life)> + use<'a, 'c, P> {
    let cluster = *cluster;
    let reported = partition.reported(cluster.reports);
    partition.hosts().iter().map(move |host| {
        if is_stuck(&cluster, partition, host) {
            return (host.as_str(), Life::Dead);
        }
        let replica = reported.and_then(|reported| reported.replica(host));
        (host.as_str(), life_of::<P>(&cluster, replica, host))
    })
}

/// Hosts whose replicas are known to live, in the order of the record.
pub fn live_hosts<'a, P: Partition>(cluster: &Cluster<'_>, partition: &'a P) -> Vec<&'a str> {
    let live = lives(cluster, partition).filter(|(_, life)| *life == Life::Live);
    live.map(|(host, _)| host).collect()
}

/// How far apart the replicas on these hosts are in a number that they reported.
pub fn spread<P: Partition>(
    cluster: &Cluster<'_>,
    partition: &P,
    hosts: &[&str],
    of: impl Fn(&P::Contents) -> u64,
) -> u64 {
    let replicas = hosts.iter().filter_map(|host| partition.replica(cluster.reports, host));
    let told: Vec<u64> = replicas.map(|replica| of(&replica.contents)).collect();
    told.iter().max().unwrap_or(&0) - told.iter().min().unwrap_or(&0)
}

/// A new leader has no heartbeat from some host yet, which does not mean that it is down.
pub fn has_unheard_hosts<P: Partition>(cluster: &Cluster<'_>, partition: &P) -> bool {
    cluster.reports.may_await_nodes(cluster.now)
        && lives(cluster, partition).any(|(_, life)| life == Life::Unknown)
}

/// The raft group, with the replicas that are known to live.
pub fn live_quorum<P: Partition>(cluster: &Cluster<'_>, partition: &P) -> Quorum {
    partition.members().quorum(|host| life(cluster, partition, host) == Life::Live)
}

fn lives_on<P: Partition>(cluster: &Cluster<'_>, replica: &Replica<P::Contents>) -> bool {
    life_of::<P>(cluster, Some(replica), &replica.addr) == Life::Live
}

/// The node of the leader, when it is known and lives.
pub fn leader<P: Partition>(cluster: &Cluster<'_>, partition: &P) -> Option<Arc<str>> {
    // Only for these it has to be found out whether they live.
    let mut leaders = partition.reported(cluster.reports)?.replicas.iter().filter(|r| r.is_leader);
    leaders
        .find(|r| partition.has_host(&r.addr) && lives_on::<P>(cluster, r))
        .map(|r| r.addr.clone())
}

/// The raft members that the replica on `host` reported; `None`: none, or the record has changed.
pub fn members<'a, P: Partition>(
    reports: &'a Reports,
    partition: &'a P,
    host: &str,
) -> Option<&'a InternedList<Peer>> {
    partition.replica(reports, host)?.local_peers.list(partition.peers())
}

/// Does the replica on `host` count `addr` among the raft members? `None`: no such report after `since`.
pub fn counts_since<P: Partition>(
    reports: &Reports,
    partition: &P,
    host: &str,
    addr: &str,
    since: Duration,
) -> Option<bool> {
    let replica = partition.replica(reports, host).filter(|it| it.heard_at() > since)?;
    Some(replica.local_peers.list(partition.peers())?.iter().any(|peer| peer.addr == addr))
}

/// No replica has been leader for `dpNoLeaderReportIntervalSec` or `mpNoLeaderReportIntervalSec`.
pub fn lost_its_leader<P: Partition>(cluster: &Cluster<'_>, partition: &P) -> bool {
    let Cluster { reports, rules, now, .. } = *cluster;
    let reported = partition.reported(reports);
    let all_asked = reports.since() + reports.last_asked();
    let last = reported.and_then(|p| p.leader_at().or(p.created_at)).unwrap_or(all_asked);
    let after = match P::KIND {
        PartitionKind::Data => rules.data_leader_lost_after,
        PartitionKind::Meta => rules.meta_leader_lost_after,
    };
    leader(cluster, partition).is_none()
        && now.saturating_sub(last) > after
        && !has_unheard_hosts(cluster, partition)
}

/// All live replicas report that they refuse writes of clients with protocol version 0.
pub fn forbids_proto_0<P: Partition>(cluster: &Cluster<'_>, partition: &P) -> bool {
    let replicas = partition.on_hosts(cluster.reports);
    let mut live = replicas.filter(|r| lives_on::<P>(cluster, r)).peekable();
    live.peek().is_some() && live.all(|r| r.forbids_proto_0)
}
