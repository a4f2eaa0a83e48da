//! The leader's requests to nodes, with the faults that are planned for them. A request that has left is
//! executed even if its leader dies.

use super::Scene;
use crate::nodes::{Call, Damage, Kind, Mishap, Part};
use cfs_master::limits::NODE_REPLY_TIMEOUT;
use cfs_master::master::moves::members::{self, Group};
use cfs_master::model::{Evidence, Move, PartitionKey, PartitionKind};
use cfs_master::plan::moves::{Answer, Ask, Reached};
use cfs_master::wire::opcode::Opcode;
use cfs_master::wire::peer::Peer;
use cfs_master::wire::reply::ApiError;
use futures::future::join_all;
use std::time::Duration;
use tokio::sync::oneshot;

const LATENCY: Duration = Duration::from_millis(2);
const PRIMING_TAKES: Duration = Duration::from_secs(6);
const COPIED_A_SECOND: u64 = 400 << 20;
/// One priming in so many finds raft running, and one copy in so many loses an overwrite.
const GOES_WRONG_ONE_IN: u64 = 25;
/// An extent that every partition has.
const EXTENT: u64 = 1_025;

fn no(why: impl Into<String>) -> Answer {
    Answer::No(ApiError::internal(why.into()))
}

fn unknown() -> Answer {
    Answer::Unknown(ApiError::internal("no answer"))
}

/// The hosts of a partition. `of`: the move on whose behalf they are asked.
pub(super) struct Hosts<'a> {
    pub scene: &'a Scene,
    pub key: PartitionKey,
    pub of: Option<&'a Move>,
}

impl Group for Hosts<'_> {
    fn now(&self) -> Duration {
        self.scene.world.now()
    }

    async fn sleep(&self, time: Duration) {
        self.scene.world.sleep(time).await;
    }

    fn doubt(&self) {
        self.of.into_iter().for_each(|mv| self.scene.decide(|it| it.doubt(mv)));
    }

    async fn add(&self, host: &str, peer: &Peer) -> Answer {
        self.scene.send(host, self.key, Call::AddMember(peer.clone())).await
    }

    async fn remove(&self, host: &str, peer: &Peer, force: bool) -> Answer {
        self.scene.send(host, self.key, Call::RemoveMember { peer: peer.clone(), force }).await
    }
}

impl Scene {
    /// Sends the request of a step, and waits for its outcome.
    pub(super) async fn ask(&self, mv: &Move, ask: &Ask) -> Answer {
        let (key, to) = ((mv.kind, mv.partition), mv.to.addr.as_str());
        let hosts = Hosts { scene: self, key, of: Some(mv) };
        match ask {
            Ask::AddMember { via, peer } => members::add(&hosts, via, peer).await,
            Ask::RemoveMember { via, peer, force } => {
                members::remove(&hosts, via, peer, *force).await
            }
            Ask::Forget { via, peer } => members::forget(&hosts, via, peer).await,
            Ask::Create { on } => {
                self.send(
                    on,
                    key,
                    Call::Create {
                        part: Part { disk: mv.to_disk.clone(), ..self.new_replica(key) },
                        is_new: true,
                    },
                )
                .await
            }
            Ask::Find { on } => self.send(on, key, Call::Find).await,
            Ask::Lead { on } => self.send(on, key, Call::Lead).await,
            Ask::Delete { on, lead, .. } => {
                let answer = self.send(on, key, Call::Delete).await;
                join_all(lead.iter().map(|first| self.send(first, key, Call::Lead))).await;
                answer
            }
            Ask::Prime { .. } => {
                self.world.sleep(PRIMING_TAKES).await;
                let raft_runs = !mv.transfer.skips_priming && self.draw(GOES_WRONG_ONE_IN) == 0;
                let reached = if raft_runs { Reached::RaftRuns } else { Reached::Primed(None) };
                self.send_all(key, &[(to, Call::Find)]).await.map(|()| reached).into()
            }
            Ask::Copy { from } => self.copy(mv, &from[0]).await.into(),
            Ask::Verify { from } => self.verify(mv, &from[0]).await.into(),
            Ask::Restore { .. } => {
                unreachable!("no such move is requested")
            }
        }
    }

    fn new_replica(&self, (kind, id): PartitionKey) -> Part {
        let state = self.state();
        match kind {
            PartitionKind::Data => {
                let dp = &state.data_partitions[&id];
                let (vol, total) =
                    (dp.vol_name.to_string(), state.volumes[&dp.vol_id].data_partition_size);
                Part {
                    vol,
                    total,
                    peers: dp.peers.to_vec(),
                    hosts: dp.hosts.to_vec(),
                    ..Part::default()
                }
            }
            PartitionKind::Meta => {
                let mp = &state.meta_partitions[&id];
                Part {
                    vol: mp.vol_name.clone(),
                    peers: mp.peers.to_vec(),
                    start: mp.start,
                    end: mp.end,
                    ..Part::default()
                }
            }
        }
    }

    async fn copy(&self, mv: &Move, from: &str) -> Result<Reached, ApiError> {
        let (key, to, (bytes, _)) =
            ((mv.kind, mv.partition), mv.to.addr.as_str(), self.fleet.usage(mv.partition.0));
        self.world.sleep(Duration::from_millis(bytes * 1_000 / COPIED_A_SECOND)).await;
        self.send_all(key, &[(to, Call::Copy { from: from.to_owned() })]).await?;
        Ok(Reached::Copied { bytes, baseline: None })
    }

    /// By the truth, once the new replica follows its raft group.
    async fn verify(&self, mv: &Move, from: &str) -> Result<Reached, ApiError> {
        let (key, to, id) = ((mv.kind, mv.partition), mv.to.addr.as_str(), mv.partition.0);
        let verified = Reached::Verified { evidence: Evidence::Bytes, bytes_read: 0 };
        if to.is_empty() {
            return self.send_all(key, &[(from, Call::Find)]).await.map(|()| verified);
        }
        if mv.kind == PartitionKind::Meta {
            self.send_all(key, &[(from, Call::Find), (to, Call::Find)]).await?;
            return self
                .fleet
                .lost_write(Kind::Meta, to, id)
                .map_or(Ok(verified), |it| Err(ApiError::internal(it)));
        }
        self.send_all(key, &[(from, Call::Marker), (to, Call::Marker)]).await?;
        if !self.fleet.follows(to, id) {
            return Err(ApiError::internal("the new replica is behind the raft log"));
        }
        if self.draw(GOES_WRONG_ONE_IN) == 0 {
            self.fleet.damage(to, id, EXTENT, Damage::Stale(0));
        }
        Ok(self
            .fleet
            .lost_write(Kind::Data, to, id)
            .map_or(verified, |it| Reached::Flawed(ApiError::internal(it))))
    }

    async fn send_all(&self, key: PartitionKey, calls: &[(&str, Call)]) -> Result<(), ApiError> {
        for (host, call) in calls {
            if let Answer::No(why) | Answer::Unknown(why) = self.send(host, key, call.clone()).await
            {
                return Err(why);
            }
        }
        Ok(())
    }

    /// Sends one request, and waits for its answer.
    pub(super) async fn send(
        &self,
        host: &str,
        key @ (kind, id): PartitionKey,
        call: Call,
    ) -> Answer {
        let gives_up_at = self.world.now() + NODE_REPLY_TIMEOUT;
        if !self.fleet.is_reachable(host) {
            let is_down = self.fleet.down_for(host).is_some();
            self.world.sleep(if is_down { LATENCY } else { NODE_REPLY_TIMEOUT }).await;
            return if is_down { no("connection refused") } else { unknown() };
        }
        let mishap =
            opcode(kind, &call).and_then(|opcode| self.fleet.take_mishap(host, opcode.0, id.0));
        let (executes_after, answers_after) = match mishap {
            Some(Mishap::DoLate(time)) => (time, LATENCY),
            Some(Mishap::AnswerLate(time)) => (LATENCY, time),
            _ => (LATENCY, LATENCY),
        };
        let about = match &call {
            Call::AddMember(peer) | Call::RemoveMember { peer, .. } => Some(peer.addr.as_str()),
            Call::Create { .. } | Call::Delete => Some(host),
            _ => None,
        };
        if let Some(addr) = about {
            self.store().in_flight.sent(key, addr, self.world.now() + executes_after);
        }
        let (reply, replied) = oneshot::channel();
        let (scene, host) = (self.clone(), host.to_owned());
        self.world.call(self.world.now() + executes_after, move || {
            // The leader may be gone.
            let _ = reply.send(scene.arrive(&host, key, &call, mishap));
        });
        let answered = async {
            let answer = replied.await.unwrap_or_else(|_| unknown());
            self.world.sleep(answers_after).await;
            answer
        };
        tokio::select! {
            biased;
            answer = answered => answer,
            () = self.world.sleep_until(gives_up_at) => unknown(),
        }
    }

    /// A request arrives at its node.
    fn arrive(
        &self,
        host: &str,
        (kind, id): PartitionKey,
        call: &Call,
        mishap: Option<Mishap>,
    ) -> Answer {
        let execute = |is_late| self.fleet.call(host, id.0, call, (self.wall(), is_late));
        let result = match mishap {
            _ if self.fleet.down_for(host).is_some() => return unknown(),
            Some(Mishap::LoseRequest) => return unknown(),
            Some(Mishap::Refuse) => Err("injected failure".to_owned()),
            _ => execute(matches!(mishap, Some(Mishap::DoLate(_)))),
        };
        let what = match call {
            Call::AddMember(peer) => format!("add {}", peer.addr),
            Call::RemoveMember { peer, force } => format!("remove {}, force: {force}", peer.addr),
            Call::Create { .. } => "create".to_owned(),
            Call::Delete | Call::Lead | Call::Copy { .. } => format!("{call:?}"),
            Call::Find | Call::Marker => return result.map_or_else(no, Answer::Done),
        };
        self.note(format!(
            "{kind:?} partition {id}: {host} is asked to {what}: {result:?}, mishap: {mishap:?}"
        ));
        match mishap {
            Some(Mishap::Twice) if !matches!(call, Call::Create { .. }) => drop(execute(true)),
            Some(Mishap::Crash) => self.start_node(host),
            _ => {}
        }
        match mishap {
            Some(Mishap::LoseReply | Mishap::Crash) => unknown(),
            _ => result.map_or_else(no, Answer::Done),
        }
    }
}

/// The opcode under which faults of a request are planned.
fn opcode(kind: PartitionKind, call: &Call) -> Option<Opcode> {
    let [data, meta] = match call {
        Call::AddMember(_) => {
            [Opcode::ADD_DATA_PARTITION_RAFT_MEMBER, Opcode::ADD_META_PARTITION_RAFT_MEMBER]
        }
        Call::RemoveMember { .. } => {
            [Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER, Opcode::REMOVE_META_PARTITION_RAFT_MEMBER]
        }
        Call::Create { .. } => [Opcode::CREATE_DATA_PARTITION, Opcode::CREATE_META_PARTITION],
        Call::Delete => [Opcode::DELETE_DATA_PARTITION, Opcode::DELETE_META_PARTITION],
        _ => return None,
    };
    Some(if kind == PartitionKind::Data { data } else { meta })
}
