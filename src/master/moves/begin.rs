//! Starts waiting decommissions. They share limits, so all are decided and committed together,
//! those with the highest weight first.

use super::{MoveView, Next};
use crate::env::Purpose;
use crate::ids::Term;
use crate::limits;
use crate::master::moves::changes::change_together;
use crate::master::Master;
use crate::model::{Move, PartitionKind};
use crate::plan::moves::meta::target;
use crate::plan::moves::queue::{self, Loads, Start};
use crate::plan::moves::{MoveChange, Wait};
use crate::wire::peer::Peer;
use std::sync::Arc;

/// Starts the decommissions that may start.
pub(crate) async fn begin_moves(master: &Master, term: Term) {
    let changes = decide_beginnings(master, term);
    if changes.is_empty() {
        let until = master.env.now().0 + limits::MOVES_LOOK_INTERVAL;
        master.live().moves.full_until = Some(until);
        return;
    }
    for batch in changes.chunks(limits::records_per_commit_max()) {
        if let Err(why) = change_together(master, batch, term).await {
            tracing::info!(%why, "failed to commit the start of queued decommissions: will retry");
            return master.env.sleep(limits::MOVES_REST).await;
        }
    }
    master.moves.tell();
}

fn decide_beginnings(master: &Master, term: Term) -> Vec<(Arc<Move>, MoveChange)> {
    let moment = master.moment();
    let state = &moment.state;
    let mut live = master.live();
    let live = &mut *live;
    let mut waiting: Vec<&Arc<Move>> = Vec::new();
    for mv in state.moves.values() {
        let memory = live.moves.progress(mv).memory.clone();
        if (MoveView { cluster: moment.view(&live.reports), mv, memory: &memory, term }).next()
            == Next::Begin
        {
            waiting.push(mv);
        }
    }
    waiting.sort_by_key(|mv| (std::cmp::Reverse(mv.weight), mv.number));
    let mut loads = Loads::of(state);
    let mut changes = Vec::new();
    let mut random = || master.env.entropy.next_u64(Purpose::Placement);
    for mv in waiting {
        if mv.kind == PartitionKind::Meta {
            let Some(mp) = state.meta_partitions.get(&mv.partition) else { continue };
            let given = mv.to_given.then_some(mv.to.addr.as_str());
            let to = target::choose(
                &moment.view(&live.reports),
                &mut live.selectors,
                mp,
                (&mv.from, given),
                &mut random,
            );
            let to = to.and_then(|to| {
                target::fits(&moment.view(&live.reports), mp, &mv.from, &to.addr).map(|()| to)
            });
            let change = match to {
                Ok(to) => {
                    MoveChange::Begin { to, repaired_from: Default::default(), old_first: false }
                }
                Err(why) => MoveChange::Later { why },
            };
            changes.push((mv.clone(), change));
            continue;
        }
        let Some(dp) = state.data_partitions.get(&mv.partition) else { continue };
        match queue::start(
            &moment.view(&live.reports),
            &mut live.selectors,
            &mut loads,
            dp,
            mv,
            &mut random,
        ) {
            Start::Wait(why) => live.moves.progress(mv).wait = Some(Wait { why, until: None }),
            Start::Change(change) => {
                if let Some(to) = newcomer(&change) {
                    let used = live.reports.data_partition(mv.partition).map_or(0, |p| p.used());
                    live.reports.reserve(&to.addr, used, moment.now);
                }
                changes.push((mv.clone(), change));
            }
        }
    }
    changes
}

/// The node that takes a replica, if there is one.
fn newcomer(change: &MoveChange) -> Option<&Peer> {
    match change {
        MoveChange::Begin { to, .. } => Some(to).filter(|to| !to.addr.is_empty()),
        _ => None,
    }
}
