//! What the replicas of a partition reported, be it a data partition or a meta partition.

use super::peers::LocalPeers;
use super::repeats::Link;
use crate::cluster::partition::Partition;
use crate::model::{InternedList, PartitionStatus};
use crate::wire::peer::Peer;
use std::sync::Arc;
use std::time::Duration;

/// Reports about one partition.
#[derive(Clone, Debug, Default)]
pub struct PartitionReports<P: Partition> {
    /// One per host that reported it or was told to create it, in order of appearance.
    pub replicas: Vec<Replica<P::Contents>>,
    /// When a replica last led that does no more.
    led_at: Option<Duration>,
    /// When it was created, if under this leader and if no leader has reported since.
    pub created_at: Option<Duration>,
    /// Status and leader at the last check.
    pub checked: Option<(PartitionStatus, Option<Arc<str>>)>,
    /// Hosts that were found silent, with when, unix seconds.
    pub missing: Vec<(Arc<str>, i64)>,
    /// What only partitions of this kind have.
    pub more: P::More,
}

/// Reports about one replica, as reported.
#[derive(Clone, Debug)]
pub struct Replica<C> {
    /// The node.
    pub addr: Arc<str>,
    /// When it was last read what the node says of it, or when it was created.
    pub(super) read_at: Duration,
    /// The node goes on saying the same.
    pub(super) link: Option<Link>,
    /// Created under this leader and not reported since.
    pub assumed: bool,
    pub status: PartitionStatus,
    pub is_leader: bool,
    pub forbids_proto_0: bool,
    /// Bit set as reported.
    pub read_only_reasons: u32,
    pub local_peers: LocalPeers,
    pub contents: C,
}

impl<C> Replica<C> {
    /// A replica that was just made on `addr`.
    pub(super) fn created(addr: Arc<str>, contents: C, now: Duration) -> Self {
        Self {
            addr,
            read_at: now,
            link: None,
            assumed: true,
            status: PartitionStatus::READ_WRITE,
            is_leader: false,
            forbids_proto_0: false,
            read_only_reasons: 0,
            local_peers: LocalPeers::default(),
            contents,
        }
    }

    /// When it was last reported, or created.
    pub fn heard_at(&self) -> Duration {
        self.link.as_ref().map_or(self.read_at, |link| link.at())
    }

    /// The next report is read, whatever it says.
    pub(super) fn unlink(&mut self) {
        self.read_at = self.heard_at();
        self.link.take().into_iter().for_each(Link::cut);
    }

    /// It has reported this status and these members. `recorded`: the members of the record.
    pub(super) fn hear(
        &mut self,
        status: i64,
        local: &[Peer],
        recorded: &InternedList<Peer>,
        now: Duration,
    ) {
        if !self.local_peers.is(local, recorded) {
            self.local_peers = LocalPeers::new(local.to_vec(), recorded);
        }
        (self.read_at, self.link) = (now, None);
        self.assumed = false;
        self.status =
            PartitionStatus(i8::try_from(status).unwrap_or(PartitionStatus::UNAVAILABLE.0));
    }
}

impl<P: Partition> PartitionReports<P> {
    pub fn replica(&self, addr: &str) -> Option<&Replica<P::Contents>> {
        self.replicas.iter().find(|r| *r.addr == *addr)
    }

    /// The replica on `addr`, to change it. What its node says next counts again.
    pub fn replica_mut(&mut self, addr: &str) -> Option<&mut Replica<P::Contents>> {
        let replica = self.replicas.iter_mut().find(|r| *r.addr == *addr)?;
        replica.unlink();
        Some(replica)
    }

    /// One more replica, and no room for further ones: there are millions of these lists.
    pub(super) fn add(&mut self, replica: Replica<P::Contents>) {
        self.replicas.reserve_exact(1);
        self.replicas.push(replica);
    }

    /// When a replica was last known to lead.
    pub fn leader_at(&self) -> Option<Duration> {
        let leaders = self.replicas.iter().filter(|replica| replica.is_leader);
        leaders.map(Replica::heard_at).max().max(self.led_at)
    }

    /// The replica on `addr` was deleted.
    pub fn remove_replica(&mut self, addr: &str) {
        self.led_at = self.leader_at();
        self.replica_mut(addr);
        self.replicas.retain(|r| *r.addr != *addr);
        self.missing.retain(|(host, _)| **host != *addr);
    }

    /// The replica on `addr`, which is reported now; a new one if it is missing.
    pub(super) fn heard(
        &mut self,
        addr: &Arc<str>,
        leads: bool,
        contents: P::Contents,
        now: Duration,
    ) -> &mut Replica<P::Contents> {
        self.missing.retain(|(host, _)| host != addr);
        self.led_at = self.leader_at();
        if leads {
            self.created_at = None;
        }
        let known = self.replicas.iter().position(|r| r.addr == *addr);
        let at = known.unwrap_or_else(|| {
            self.add(Replica::created(addr.clone(), contents, now));
            self.replicas.len() - 1
        });
        &mut self.replicas[at]
    }
}
