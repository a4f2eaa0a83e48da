//! The new data replica of a move, and the requests that only it gets.

use super::extents::{bytes_up_to, extents};
use crate::go;
use crate::marks::Branch;
use crate::master::Master;
use crate::master::moves::tracker::Attempt;
use crate::master::nodes::fresh::report_now;
use crate::master::replicas::cleanup::still_leads;
use crate::master::replicas::replica::{Replicas, on};
use crate::model::{Move, PartitionKind};
use crate::mutants::mutant;
use crate::nodes::CallError;
use crate::plan::cluster::capability::Capability;
use crate::plan::cluster::reports::sum;
use crate::plan::integrity::compare::wanted;
use crate::plan::integrity::copies::{is_condemned, is_stale};
use crate::plan::waits::Reason;
use crate::wire::node_error::NodeError;
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use crate::wire::reply::{ApiError, Lack, errors};
use crate::wire::request::{Extent, RecoverDataReplicaMetaRequest, StopDataPartitionRepairRequest};
use crate::wire::task::Subject;
use bytes::Bytes;
use futures::future::try_join_all;
use serde::Serialize;

/// No tiny extent reaches this offset.
const BEYOND_ANY_END: i64 = 1 << 42;

#[derive(Clone, Copy)]
pub(crate) struct Target<'a> {
    pub master: &'a Master,
    pub mv: &'a Move,
    /// The old hosts that are up.
    pub from: &'a [String],
}

impl<'a> Target<'a> {
    pub fn addr(&self) -> &'a str {
        &self.mv.to.addr
    }

    pub fn replicas(&self) -> Replicas<'a> {
        Replicas { master: self.master, id: self.mv.partition }
    }

    pub async fn applied(&self) -> Result<u64, ApiError> {
        self.replicas().applied(self.addr()).await
    }

    /// When its node's process started, as last reported.
    pub fn started(&self) -> i64 {
        self.master.live().reports.data_node(self.addr()).map_or(0, |node| node.start_time)
    }

    /// Its node is too old for this.
    pub(super) fn lacks(&self, capability: Capability) -> bool {
        capability.is_missing(&self.master.live().reports, self.addr())
    }

    /// Fetches a report of its node. The last one can be older than a restart or a reload.
    pub(super) async fn report_now(&self) -> Result<(), ApiError> {
        let node = (PartitionKind::Data, self.addr().to_owned());
        match report_now(self.master, [node].into()).await.pop_first() {
            Some(((_, addr), why)) => {
                Err(ApiError::internal(format!("{addr} does not report: {why}")))
            }
            None => Ok(()),
        }
    }

    /// All old hosts are up.
    pub(crate) fn has_all_hosts(&self) -> bool {
        let state = self.master.state();
        state
            .data_partitions
            .get(&self.mv.partition)
            .is_some_and(|dp| dp.hosts.len() == self.from.len() + 1)
    }

    /// Tells operators how far the step is, and the plan that it is not stuck.
    pub(crate) fn note_progress(&self, how_far: Reason) {
        self.master.live().moves.progressed(self.mv, how_far);
    }

    /// Tells operators what the step waits for.
    pub fn note_wait(&self, reason: Reason) {
        self.master.live().moves.progress(self.mv).wait = Some(reason);
    }

    pub fn remember<T>(&self, change: impl FnOnce(&mut Attempt) -> T) -> T {
        change(&mut self.master.live().moves.progress(self.mv).attempt)
    }

    /// Precedes every request that changes the replica. A leader that was paused in mid-step would
    /// stop, lock or overwrite one that its successor has verified.
    pub async fn confirm_leadership(&self) -> Result<(), ApiError> {
        let term = self.master.ready_term().ok_or(errors::NO_LEADER)?;
        still_leads(self.master, term).await.then_some(()).ok_or(errors::NO_LEADER)
    }

    async fn call(&self, opcode: Opcode, request: impl Serialize) -> Result<(), ApiError> {
        self.confirm_leadership().await?;
        let subject = Subject::DataPartition(self.mv.partition);
        self.master
            .call(self.addr(), opcode, subject, request)
            .await
            .map(drop)
            .map_err(on(self.addr()))
    }

    /// Sends a packet without a task.
    pub async fn send(
        &self,
        opcode: Opcode,
        extent: u64,
        body: &impl Serialize,
    ) -> Result<(), ApiError> {
        self.send_to(self.addr(), opcode, extent, body).await
    }

    /// The same for any replica of the partition.
    pub async fn send_to(
        &self,
        host: &str,
        opcode: Opcode,
        extent: u64,
        body: &impl Serialize,
    ) -> Result<(), ApiError> {
        self.confirm_leadership().await?;
        let body = go::json::to_vec(body).expect("numbers and texts");
        let mut request = Packet::request(opcode, 0, self.mv.partition, body.into());
        request.header.extent_id = extent;
        self.master.call_plain(host, request).await.map(drop).map_err(on(host))
    }

    /// While a new replica is paused it copies nothing, whoever tells it to.
    pub async fn pause(&self, stop: bool) -> Result<(), ApiError> {
        let request = StopDataPartitionRepairRequest { partition_id: self.mv.partition, stop };
        self.call(Opcode::STOP_DATA_PARTITION_REPAIR, request).await
    }

    /// Has the node close and open the replica. That ends copies in flight and drops locks. A new
    /// replica then waits with raft stopped, for five seconds only if it is told to be `first` host.
    /// An ordinary one starts raft at once.
    pub async fn reload(&self, first: bool) -> Result<(), ApiError> {
        Branch::ReplicaReloads.reach();
        // A node panics if a reload meets an I/O error, and its next report would come too late.
        let has_failed =
            self.read_error().await.is_some_and(|it| NodeError::InputOutput.is_in(&it));
        if has_failed && !mutant!("a replica on a failed disk is reloaded") {
            let why = format!("the disk on {} has I/O errors", self.addr());
            return Err(ApiError::internal(why).for_lack_of(Lack::WorkingDisk));
        }
        let state = self.master.state();
        let dp = state
            .data_partitions
            .get(&self.mv.partition)
            .ok_or(errors::DATA_PARTITION_NOT_EXISTS)?;
        let mut hosts = dp.hosts.to_vec();
        hosts.sort_by_key(|host| (host == self.addr()) != first);
        let (partition_id, peers) = (dp.partition_id, dp.peers.to_vec().into());
        let request = RecoverDataReplicaMetaRequest { partition_id, peers, hosts: hosts.into() };
        self.call(Opcode::RECOVER_DATA_REPLICA_META, request).await
    }

    /// How the node refuses a read beyond the end of a file.
    pub async fn read_error(&self) -> Option<String> {
        match self.peek(*Extent::SHARED.start(), BEYOND_ANY_END).await {
            Err(CallError::Refused { message, .. }) => Some(message),
            _ => None,
        }
    }

    /// Reads one byte of a tiny extent as a client does: this refuses a read beyond the end of the file.
    pub async fn peek(&self, extent: u64, offset: i64) -> Result<Bytes, CallError> {
        let mut request =
            Packet::request(Opcode::STREAM_FOLLOWER_READ, 0, self.mv.partition, Bytes::new());
        (request.header.extent_id, request.header.extent_offset, request.header.size) =
            (extent, offset, 1);
        self.master.call_plain(self.addr(), request).await
    }

    /// The extents of each old host that is up. Those that are damaged come last. Before them come
    /// the stale ones, and before those the ones that may have lost overwrites in a restart.
    pub async fn lists(&self) -> Result<Vec<Vec<Extent>>, ApiError> {
        let Self { master, mv, from } = *self;
        let list = |host: &'a String| async move {
            extents(master, host, mv.partition).await.map_err(on(host))
        };
        let (state, mut from) = (master.state(), Vec::from_iter(from));
        let (overdue, key) = (&state.scrubber().overdue, (mv.kind, mv.partition));
        from.sort_by_key(|host| {
            (
                is_condemned(&state, key, host),
                self.is_stale(host),
                overdue.has_restarted(mv.partition, host),
            )
        });
        try_join_all(from.into_iter().map(list)).await
    }

    fn is_stale(&self, host: &str) -> bool {
        let state = self.master.state();
        state.data_partitions.get(&self.mv.partition).is_some_and(|dp| is_stale(&state, dp, host))
    }

    /// The extents that it has to hold, in the order of their numbers, each with its source.
    pub async fn wanted(&self) -> Result<Vec<Extent>, ApiError> {
        self.wanted_of(&self.lists().await?)
    }

    /// The same by these lists. A damaged extent is copied only if no host can have a better one.
    pub(crate) fn wanted_of(&self, lists: &[Vec<Extent>]) -> Result<Vec<Extent>, ApiError> {
        let Self { master, mv, .. } = *self;
        let damage = master.state().damage.get(&mv.partition).cloned();
        let findings =
            |id: u64| damage.iter().flat_map(|it| &it.findings).filter(move |it| it.extent == id);
        let is_bad = |extent: &Extent| {
            findings(extent.id).any(|it| it.certain && it.nodes.contains(&extent.source))
        };
        // Where nobody knows which version is right, the new replica takes over that of the old one.
        let is_passed_over = |extent: &Extent| {
            let is_better = |it: &Extent| {
                it.id == extent.id
                    && it.source == mv.from
                    && it.bytes() >= extent.bytes()
                    && !is_bad(it)
            };
            extent.source != mv.from
                && findings(extent.id).any(|it| !it.certain)
                && lists.iter().flatten().any(is_better)
        };
        // A condemned or stale replica can have more damage than the findings name.
        let is_doubted = self.is_stale(&mv.from)
            || damage.as_ref().is_some_and(|damage| damage.condemns(&mv.from));
        let wanted = wanted(lists, if is_doubted { "" } else { &mv.from }, |it| {
            is_bad(it) || is_passed_over(it)
        });
        match wanted.iter().find(|extent| is_bad(extent) && !self.has_all_hosts()) {
            Some(Extent { id, source, .. }) => Err(ApiError::internal(format!(
                "extent {id} is damaged on {source}, and no other live replica has it"
            ))),
            None => Ok(wanted),
        }
    }

    /// Bytes that it has of the extents numbered from `first` to `last`.
    pub async fn bytes(&self, first: u64, last: u64) -> Result<u64, ApiError> {
        let up_to = |number| bytes_up_to(self.master, self.addr(), self.mv.partition, number);
        let (before, all) = (up_to(first - 1).await, up_to(last).await);
        Ok(all.map_err(on(self.addr()))?.saturating_sub(before.map_err(on(self.addr()))?))
    }

    /// Those of these extents that it has not in full, each with the bytes that it has. A node does
    /// not list what it has just copied, but sums it up.
    pub async fn lacking(&self, wanted: &[Extent]) -> Result<Vec<(Extent, u64)>, ApiError> {
        let (mut lacking, mut ranges) = (Vec::new(), vec![wanted]);
        while let Some(range) = ranges.pop() {
            let Some((first, last)) = range.first().zip(range.last()) else { continue };
            let (has, needs) =
                (self.bytes(first.id, last.id).await?, sum(range.iter().map(Extent::bytes)));
            match range {
                _ if has == needs => {}
                [one] => lacking.extend((has < needs).then(|| (one.clone(), has))),
                _ if has == 0 => lacking.extend(range.iter().map(|extent| (extent.clone(), 0))),
                _ => ranges.extend([&range[range.len() / 2..], &range[..range.len() / 2]]),
            }
        }
        Ok(lacking)
    }
}
