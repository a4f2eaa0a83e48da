//! Requests to the data replicas of one partition that tell how far they are, and let them catch up.

use crate::env::Mono;
use crate::ids::{NodeId, PartitionId};
use crate::master::Master;
use crate::master::moves::ask::Hosts;
use crate::master::moves::filling::extents::{Listing, NORMAL, list};
use crate::master::moves::members::ask_each;
use crate::master::moves::repairing::setting_flag;
use crate::model::DataPartition;
use crate::nodes::CallError;
use crate::plan::integrity::copies::{
    gained_replica_at, gains_replica, hides_replica, renewal_secs,
};
use crate::plan::moves::Answer;
use crate::plan::volumes::fence::hides_replica_behind_fence;
use crate::wire::opcode::Opcode;
use crate::wire::packet::{FLAG_PROTO_VERSION, Packet};
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;
use crate::wire::request::{RecoverDataReplicaMetaRequest, RemoveDataPartitionRaftMemberRequest};
use crate::wire::task::Subject;
use bytes::Bytes;
use futures::FutureExt;
use futures::future::try_join_all;
use std::collections::BTreeMap;
use std::time::Duration;

/// When this leader last saw each data partition have a host that clients do not know.
#[derive(Default)]
pub(crate) struct Gains {
    added: BTreeMap<PartitionId, Mono>,
    hidden: BTreeMap<PartitionId, Mono>,
}

impl Gains {
    /// The partitions that have had a hidden replica lately.
    pub fn hidden_within(&mut self, time: Duration, now: Mono) -> Vec<PartitionId> {
        self.hidden.retain(|_, seen| now.since(*seen) <= time);
        self.hidden.keys().copied().collect()
    }
}

/// The first pause between two looks at applied indexes. It doubles up to the second one.
const LOOK_AGAIN: [Duration; 2] = [Duration::from_millis(20), Duration::from_millis(500)];
/// A replica that applies nothing for this long does not get further by itself.
pub(crate) const STALLED_AFTER: Duration = Duration::from_secs(3);
/// Markers after which a replica that applies none of them is given up.
const MARKERS_MAX: u32 = 4;

/// The replicas of a data partition.
#[derive(Clone, Copy)]
pub struct Replicas<'a> {
    pub master: &'a Master,
    pub id: PartitionId,
}

/// A raft member that does not exist. Its number survives the nodes' floating-point JSON.
fn nobody() -> Peer {
    Peer { id: NodeId((1 << 53) - 1), addr: "marker".into(), ..Peer::default() }
}

/// A failure, with the node that it happened on.
pub fn on(host: &str) -> impl Fn(CallError) -> ApiError + '_ {
    move |why| ApiError::internal(format!("{host}: {why}"))
}

impl Replicas<'_> {
    /// The index of the last overwrite or change of members that a replica has applied. A snapshot
    /// does not raise it.
    pub async fn applied(&self, host: &str) -> Result<u64, ApiError> {
        let request = Packet::request(Opcode::GET_APPLIED_ID, 0, self.id, Bytes::new());
        let reply = self.master.call_plain(host, request).await.map_err(on(host))?;
        let index = reply.first_chunk().map(|bytes| u64::from_be_bytes(*bytes));
        index.ok_or_else(|| ApiError::internal(format!("{host} did not return an applied index")))
    }

    pub(crate) async fn listings(&self, hosts: &[String]) -> Result<Vec<Listing>, ApiError> {
        let of = |host| async move { list(self.master, host, self.id).await.map_err(on(host)) };
        try_join_all(hosts.iter().map(|host| of(host.as_str()))).await
    }

    /// Each of `hosts` has every extent of `other`, at least as long.
    pub(crate) async fn have_all_of(&self, hosts: &[String], other: &str) -> bool {
        // Appends that come in between must count for `hosts`.
        let Ok(wanted) = list(self.master, other, self.id).await else { return false };
        let has_all =
            |it: &Listing| wanted.extents.keys().all(|id| it.bytes(*id) >= wanted.bytes(*id));
        wanted.is_complete
            && !hosts.is_empty()
            && self.listings(hosts).await.is_ok_and(|all| all.iter().all(has_all))
    }

    /// An overwrite of no bytes in no extent changes only the applied index. All hosts but the raft leader refuse it.
    /// A node without [`DIRECTED_START`](crate::plan::cluster::capability::DIRECTED_START) treats it as a write, and stops
    /// its raft if that fails.
    pub(crate) async fn overwrite_nothing(&self, host: &str) -> Result<(), CallError> {
        let mut request = Packet::request(Opcode::RANDOM_WRITE, 0, self.id, Bytes::new());
        // A cluster can forbid writes without this flag.
        request.header.extent_type = NORMAL | FLAG_PROTO_VERSION;
        self.master.call_plain(host, request).await.map(drop)
    }

    /// Reloads the replica on `host` with those members of the record that `counts` selects.
    pub(crate) async fn reset_members(
        &self,
        host: &str,
        dp: &DataPartition,
        counts: impl Fn(&str) -> bool,
    ) -> Result<(), ApiError> {
        let request = RecoverDataReplicaMetaRequest {
            partition_id: self.id,
            peers: Vec::from_iter(dp.peers.iter().filter(|it| counts(&it.addr)).cloned()).into(),
            hosts: Vec::from_iter(dp.hosts.iter().filter(|it| counts(it)).cloned()).into(),
        };
        let (opcode, subject) =
            (Opcode::RECOVER_DATA_REPLICA_META, Subject::DataPartition(self.id));
        let told = self.master.call(host, opcode, subject, request).await;
        told.map(drop).map_err(|why| ApiError::internal(why.to_string()))
    }

    /// The lowest and the highest applied index.
    pub(crate) async fn applied_range(&self, hosts: &[String]) -> Result<(u64, u64), ApiError> {
        let all = try_join_all(hosts.iter().map(|host| self.applied(host))).await?;
        Ok((all.iter().copied().min().unwrap_or(0), all.iter().copied().max().unwrap_or(0)))
    }

    /// Waits until all have applied this index. False: one has stopped before it.
    pub async fn reach(&self, hosts: &[String], index: u64) -> Result<bool, ApiError> {
        let env = &self.master.env;
        let (mut last, mut risen_at, mut pause) = (0, env.now(), LOOK_AGAIN[0]);
        loop {
            let (lowest, _) = self.applied_range(hosts).await?;
            if lowest >= index {
                return Ok(true);
            } else if lowest > last {
                (last, risen_at) = (lowest, env.now());
            } else if env.now().since(risen_at) > STALLED_AFTER {
                return Ok(false);
            }
            env.sleep(pause).await;
            pause = LOOK_AGAIN[1].min(pause * 2);
        }
    }

    /// Waits until each has applied what any of them has now. One that has only a snapshot shows that
    /// by the next entry, so it may take a marker.
    pub(crate) async fn catch_up(&self, hosts: &[String]) -> Result<(), ApiError> {
        let (lowest, highest) = self.applied_range(hosts).await?;
        if lowest < highest && !self.reach(hosts, highest).await? {
            self.pass_markers(hosts).await?;
        }
        Ok(())
    }

    /// Proves that all run raft and have caught up: sends markers through the log until each has
    /// applied one. Returns how many were committed for certain.
    pub(crate) async fn pass_markers(&self, hosts: &[String]) -> Result<u64, ApiError> {
        let mut committed = 0;
        let mut why = ApiError::internal(format!(
            "some replicas on {} are behind the raft log",
            hosts.join(", ")
        ));
        // A marker is a write.
        if self.master.mirror.get().is_some() {
            return Err(why);
        }
        for _ in 0..MARKERS_MAX {
            match ask_each(&Hosts::of_data(self.master, self.id), hosts, |host| {
                self.remove_nobody(host, false)
            })
            .await
            {
                Answer::No(failure) | Answer::Unknown(failure) => {
                    why = failure;
                    self.master.env.sleep(STALLED_AFTER).await;
                }
                _ => {
                    committed += 1;
                    let (_, highest) = self.applied_range(hosts).await?;
                    if self.reach(hosts, highest).await? {
                        return Ok(committed);
                    }
                }
            }
        }
        Err(why)
    }

    /// Removes a member that does not exist. Through raft that is a marker: an entry that raises the
    /// applied index of every member by one, and only sets the repairing flag. By force it turns the
    /// new replica on `host` into an ordinary one.
    pub(crate) async fn remove_nobody(&self, host: &str, force: bool) -> Answer {
        let Self { master, id } = *self;
        let repairing_status = self.refuse_appends();
        let request = RemoveDataPartitionRaftMemberRequest {
            partition_id: id,
            remove_peer: nobody(),
            repairing_status,
            force,
            auto_remove: true,
        };
        let (opcode, subject) =
            (Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER, Subject::DataPartition(id));
        setting_flag(
            master,
            id,
            repairing_status,
            master.call(host, opcode, subject, request).map(Answer::from),
        )
        .await
    }

    /// What their repairing flag has to be now: set while a replica is added, or hidden without a fence, and until all
    /// clients know it. Every change of members sets the flag. A wall clock that jumps must neither cut that
    /// time short nor stretch it for long.
    pub(crate) fn refuse_appends(&self) -> bool {
        let (Self { master, id }, state) = (*self, self.master.state());
        let now = master.env.now();
        let renewal = renewal_secs(&master.live().reports, now.0);
        let renewal = Duration::from_secs(renewal.unsigned_abs());
        let dp = state.data_partitions.get(&id);
        if dp.is_some_and(|dp| hides_replica(&state, dp) && !hides_replica_behind_fence(&state, dp))
        {
            master.live().gains.hidden.insert(id, now);
        }
        if gains_replica(&state, id) {
            let gaining = &mut master.live().gains.added;
            gaining.retain(|_, seen| now.since(*seen) <= renewal);
            gaining.insert(id, now);
            return true;
        }
        if master.live().gains.hidden.get(&id).is_some_and(|seen| now.since(*seen) <= renewal) {
            return true;
        }
        let live = master.live();
        let is_flagged = live.reports.data_partition(id).is_some_and(|it| it.is_repairing());
        let Some(gained_at) = gained_replica_at(&state, id) else {
            // An earlier leader may have hidden a replica until just now.
            return is_flagged
                && live.reports.age(now.0) <= renewal
                && !live.gains.added.contains_key(&id);
        };
        let may_be_flagged = live.reports.presumes(now.0) || is_flagged;
        gained_at.abs_diff(master.env.wall().secs()) <= renewal.as_secs()
            || live.gains.added.get(&id).is_some_and(|seen| now.since(*seen) <= renewal)
            || (may_be_flagged && live.reports.age(now.0) <= renewal)
    }
}
