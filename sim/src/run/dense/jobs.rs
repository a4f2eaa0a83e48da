//! What the operator of a run of bytes asks for. A job may be refused or fail; it must do no harm, and end.

use super::rig::OWNER;
use super::{Judged, Run};
use crate::checks::Invariant;
use crate::checks::Violation;
use crate::nodes::Write;
use crate::run::setup::incidents::{Incident, Job, Stage};
use cfs_master::api::auth_key;
use cfs_master::model::{Ending, Move, PartitionKind, Phase};
use std::time::Duration;

/// Seconds. Three attempts of a copy that waits for its CRCs fit into it.
const ENDS_WITHIN: u32 = 5_400;

impl Run {
    pub(super) async fn perform(&mut self, job: Job, incidents: &[Incident]) -> Judged {
        // The nodes report their replicas and leaders.
        self.pass(7).await?;
        self.rig.note(format!("job: {job:?}"));
        let each = |id| incidents.iter().map(move |it| (id, *it));
        self.armed = self.ids().into_iter().flat_map(each).collect();
        for id in self.ids().into_iter().rev() {
            self.strike(id, Stage::Before, "").await;
        }
        if !self.rig.down.is_empty() {
            self.pass(20).await?;
        }
        let was_calm = incidents.is_empty() && self.is_calm();
        let moves = self.state.past_moves.len();
        match job {
            Job::Heal | Job::Approve | Job::Recover => self.lose_a_node(job).await?,
            Job::Scrub | Job::Repair => self.scrub(job == Job::Repair).await?,
            Job::Restore => self.undo_removals().await?,
            _ => self.change_replicas(job).await?,
        }
        self.moves_end().await?;
        let failed = self
            .state
            .past_moves
            .values()
            .skip(moves)
            .find(|it| it.ending == Ending::Failed && it.last.duty.is_none());
        match failed
            .filter(|_| was_calm && matches!(job, Job::MoveFirst | Job::MoveLast | Job::Delete))
        {
            Some(past) => Err(Violation::late(
                Invariant::T4,
                format!("a move fails without a fault: {}", past.last.error),
            )),
            None => Ok(()),
        }
    }

    fn is_calm(&self) -> bool {
        self.open_files.is_empty()
            && self.state.damage.is_empty()
            && self.state.leftovers.is_empty()
            && self.state.moves.is_empty()
            && !self.has_damage()
    }

    async fn change_replicas(&mut self, job: Job) -> Judged {
        for dp in self.state.data_partitions.values() {
            let (id, first, last) = (dp.partition_id, &dp.hosts[0], &dp.hosts[dp.hosts.len() - 1]);
            let update = |count: u8| {
                format!(
                    "/vol/update?name={}&authKey={}&replicaNum={}",
                    dp.vol_name,
                    auth_key(OWNER),
                    count.clamp(1, 3)
                )
            };
            self.rig.order(match job {
                Job::MoveFirst => format!("/dataPartition/decommission?id={id}&addr={first}"),
                Job::MoveLast => format!("/dataPartition/decommission?id={id}&addr={last}"),
                Job::Raise => update(dp.replica_num + 1),
                Job::Lower => update(dp.replica_num - 1),
                _ => format!(
                    "/dataReplica/delete?id={id}&addr={}",
                    self.stream.pick(&dp.hosts.to_vec())
                ),
            });
        }
        self.a_move_begins(if matches!(job, Job::Raise | Job::Lower) { 100 } else { 2 }).await
    }

    async fn undo_removals(&mut self) -> Judged {
        let mut removed = Vec::new();
        for id in self.ids() {
            let host = self.stream.pick(&self.hosts(id).clone()).clone();
            self.rig.order(format!("/dataReplica/delete?id={id}&addr={host}&force=true"));
            removed.push((id, host));
        }
        self.a_move_begins(2).await?;
        self.moves_end().await?;
        for id in self.ids() {
            for _ in 0..self.stream.below(15) {
                let write = *self.stream.pick(&[Write::Overwrite, Write::Overwrite, Write::Append]);
                self.write(id, write);
            }
        }
        // The longer time lets the nodes truncate their raft logs.
        let secs = *self.stream.pick(&[20, 700]);
        self.pass(secs).await?;
        for (id, host) in removed {
            self.rig.order(format!("/dataPartition/recoverBackupDataReplica?id={id}&addr={host}"));
        }
        self.pass(10).await
    }

    /// Waits so many seconds at most.
    async fn a_move_begins(&mut self, secs: u32) -> Judged {
        let ended = self.state.past_moves.len();
        for _ in 0..secs / 2 {
            self.pass(2).await?;
            if !self.state.moves.is_empty() || self.state.past_moves.len() > ended {
                break;
            }
        }
        Ok(())
    }

    /// The node returns when nothing moves any more.
    async fn lose_a_node(&mut self, job: Job) -> Judged {
        if !self.open_files.is_empty() {
            self.pass(200).await?;
        }
        let id = *self.stream.pick(&self.ids());
        let lost = self.hosts(id).remove(0);
        self.rig.stop(&lost, None, Duration::MAX);
        self.pass(30).await?;
        if job == Job::Recover {
            for _ in 0..3 {
                self.rig.order(format!("/recover?addr={lost}&yes=true&format=json"));
                self.pass(8).await?;
            }
        } else {
            self.rig.order(
                "/autopilot/set?duty=heal&mode=on&healPairs=true&wait=1m&format=json".into(),
            );
            if job == Job::Approve {
                self.rig.order(format!("/autopilot/approve?node={lost}&format=json"));
            }
            self.a_move_begins(120).await?;
        }
        let is_over = |it: &Self| {
            it.state
                .moves
                .values()
                .all(|mv| it.is_parked(mv) || it.hosts(mv.partition).contains(&lost))
        };
        self.pass(10).await?;
        self.until(ENDS_WITHIN, "the replicas are rebuilt", is_over).await?;
        self.rig.down.insert(lost, Duration::ZERO);
        Ok(())
    }

    pub(super) async fn scrub(&mut self, repair: bool) -> Judged {
        self.rig.order(format!("/scrub/start?deep=true&repair={repair}&format=json"));
        self.pass(2).await?;
        let has_ended =
            |it: &Self| it.state.scrub.iter().flat_map(|it| &it.runs).all(|it| it.ended.is_some());
        self.until(300, "the scrub ends", has_ended).await?;
        self.pass(2).await
    }

    /// The move is queued, and either its partition has findings or it has failed twice.
    fn is_parked(&self, mv: &Move) -> bool {
        let waited = self.rig.wall() / 1_000_000_000 - mv.since;
        let is_held = self.state.damage.contains_key(&mv.partition) && waited > 310;
        (mv.kind, mv.phase) == (PartitionKind::Data, Phase::Waiting) && (is_held || mv.failures > 1)
    }

    pub(super) async fn moves_end(&mut self) -> Judged {
        let rests = |it: &Self| {
            it.rig.down.is_empty() && it.state.moves.values().all(|mv| it.is_parked(mv))
        };
        self.until(ENDS_WITHIN, "all moves end", rests).await
    }
}
