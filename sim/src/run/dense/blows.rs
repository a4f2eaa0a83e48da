//! Injects the faults of a run of bytes when a partition reaches their stage.

use super::{Run, SEC};
use crate::checks::copies::is_declared_verified;
use crate::checks::diff::changes;
use crate::nodes::Write;
use crate::run::setup::incidents::{Blow, Stage, TARGET, Victims};
use crate::tally;
use cfs_master::ids::PartitionId;
use cfs_master::model::{Move, Phase};
use cfs_master::state::State;
use std::time::Duration;

/// Extents that were written just before it have CRCs afterwards.
const LONG_OUTAGE: Duration = Duration::from_secs(700);

fn stage(mv: &Move) -> Stage {
    match mv.phase {
        Phase::Waiting | Phase::Joining | Phase::Retracting => Stage::Queued,
        Phase::Creating => Stage::Joined,
        Phase::Priming => Stage::Created,
        Phase::Repairing => Stage::Primed,
        Phase::Verifying if is_declared_verified(mv) => Stage::Proven,
        Phase::Verifying => Stage::Copied,
        Phase::Electing | Phase::Leaving => Stage::Leaving,
        Phase::Deleting => Stage::Ended,
    }
}

impl Run {
    pub(super) async fn strike_moves(&mut self, last: &State) {
        let state = self.state.clone();
        for ((_, id), old, new) in Vec::from_iter(changes(&last.moves, &state.moves)) {
            tally::count(tally::MOVE_STEPS);
            if self.overwrites {
                self.write(*id, Write::Overwrite);
            }
            let target = new.or(old).map_or("", |it| &it.to.addr);
            self.strike(*id, new.map_or(Stage::Ended, |it| stage(it)), target).await;
        }
    }

    pub(super) async fn strike(&mut self, id: PartitionId, stage: Stage, target: &str) {
        while let Some(at) = self.armed.iter().position(|it| (it.0, it.1.stage) == (id, stage)) {
            let (_, incident) = self.armed.remove(at);
            let mut old = self.hosts(id);
            old.retain(|it| it != target);
            let replicas = [1, 2, 4].into_iter().zip(old).chain([(TARGET, target.to_owned())]);
            let chosen = |set: Victims| {
                let chosen =
                    replicas.clone().filter(|(bit, addr)| set & bit != 0 && !addr.is_empty());
                Vec::from_iter(chosen.map(|(_, addr)| addr))
            };
            let victims = match incident.blow {
                Blow::Harm(_, set) | Blow::Power(_, set) | Blow::Outage(set) => chosen(set),
                _ => chosen(TARGET - 1),
            };
            if victims.is_empty() {
                continue;
            }
            // A fault of a machine hits all partitions at once.
            if !matches!(incident.blow, Blow::Harm(..) | Blow::OpenFile) {
                self.armed.retain(|it| it.1 != incident);
            }
            self.rig.note(format!("fault: partition {id} {incident:?} {victims:?}"));
            tally::count("fault/FS2/bytes");
            self.inject(id, incident.blow, victims).await;
        }
    }

    async fn inject(&mut self, id: PartitionId, blow: Blow, victims: Vec<String>) {
        match blow {
            Blow::Harm(harm, _) => {
                self.rig.fleet.harm(&victims[0], id.0, harm, self.stream.next_u64())
            }
            Blow::Power(lost, _) => {
                self.ids().into_iter().for_each(|id| self.write(id, Write::Overwrite));
                let lasts = if self.stream.chance(150) { LONG_OUTAGE } else { SEC };
                victims.iter().for_each(|it| self.rig.stop(it, Some(lost), lasts));
                self.note_shared_losses();
            }
            Blow::Outage(_) => self.rig.stop(
                &victims[0],
                None,
                *self.stream.pick(&[80 * SEC, 80 * SEC, LONG_OUTAGE]),
            ),
            Blow::OpenFile => {
                let known = (victims.len() - 1).max(1);
                self.open_files.entry(id).or_insert(victims[..known].to_vec());
            }
            Blow::HalfDeletion => {
                self.rig.stop(&victims[victims.len() - 1], None, SEC);
                self.rig.fleet.delete_small_file(id.0, &victims);
            }
            Blow::Failover => self.rig.fail_over().await,
        }
    }
}
