//! How long clients may have a wrong idea of the target of a move.

use crate::cluster::Cluster;
use crate::integrity::copies::{ended_within, renewal_secs};
use crate::model::{Displaced, Move, PastMove};
use crate::moves::movable::left_at;
use crate::mutants::mutant;
use crate::volumes::writes::new_for_secs;

/// How much longer clients may list the move's target as a host. One that reads from a partition which its view
/// lacks asks for all hosts, as data nodes do.
pub fn known_for_secs(cluster: &Cluster<'_>, mv: &Move) -> u64 {
    let dp = cluster.state.data_partitions.get(&mv.partition);
    let is_asked_for = |_: &_| !mutant!("all clients have a new partition in their view");
    let as_new = dp.filter(is_asked_for).map_or(0, |it| new_for_secs(cluster, it));
    as_new.max(known_as_earlier_host_secs(cluster, mv))
}

fn known_as_earlier_host_secs(cluster: &Cluster<'_>, mv: &Move) -> u64 {
    let (renewal, wall_secs) = (renewal_secs(cluster.reports, cluster.now), cluster.wall_secs);
    let was_host = |past: &&PastMove| {
        let (last, to) = (&past.last, &mv.to.addr);
        past.partition == mv.partition && last.from == *to
    };
    let left = ended_within(cluster.state, renewal, wall_secs).filter(was_host).map(|it| it.ended);
    // The old replica of an adopted move may have left before its first step.
    let left_by = |mv: &Move| left_at(mv).unwrap_or(mv.asked);
    // A restart without priming must not wait again, but it can be the first attempt on that node.
    let own = if mv.transfer.skips_priming { left_by(mv) } else { mv.since };
    let displaced = Displaced::chain(mv).filter(|it| it.mv.from == mv.to.addr);
    let left = left
        .chain((mv.from == mv.to.addr).then_some(own))
        .chain(displaced.map(|it| left_by(&it.mv)))
        .max();
    let passed = left.map_or(u64::MAX, |at| at.abs_diff(wall_secs));
    renewal.unsigned_abs().saturating_sub(passed)
        * u64::from(!mutant!("a replica returns to its node at once"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::StepTaken;
    use crate::world::World;

    #[test]
    fn a_restarted_move_waits_before_it_fills_its_old_node() {
        let world = World::new();
        let mut mv = Move { from: "old".into(), since: world.wall(), ..Move::default() };
        (mv.to.addr, mv.transfer.skips_priming) = (mv.from.clone(), true);
        for (secs_ago, is_known) in [(5, true), (600, false)] {
            let (step, at) = ("old has left".to_owned(), world.wall() - secs_ago);
            mv.steps = vec![StepTaken { step, at, error: String::new() }];
            assert_eq!(known_for_secs(&world.view(), &mv) > 0, is_known, "{secs_ago} s");
        }
    }

    #[test]
    fn a_move_waits_before_it_fills_the_node_that_a_displaced_one_has_left() {
        let (world, mut mv) = (World::new(), Move::default());
        mv.to.addr = "old".into();
        for (secs_ago, is_known) in [(5, true), (600, false)] {
            let (step, at) = ("old has left".to_owned(), world.wall() - secs_ago);
            let steps = vec![StepTaken { step, at, error: String::new() }];
            let queued = Move { number: 1, from: "old".into(), steps, ..Move::default() };
            mv.displaced = Some(Box::new(Displaced { mv: queued, ..Displaced::default() }));
            assert_eq!(known_for_secs(&world.view(), &mv) > 0, is_known, "{secs_ago} s");
        }
    }

    #[test]
    fn a_displaced_move_that_was_adopted_counts_from_its_adoption() {
        let (world, mut mv) = (World::new(), Move::default());
        mv.to.addr = "old".into();
        for (secs_ago, is_known) in [(5, true), (600, false)] {
            let asked = world.wall() - secs_ago;
            let adopted = Move { number: 1, from: "old".into(), asked, ..Move::default() };
            mv.displaced = Some(Box::new(Displaced { mv: adopted, ..Displaced::default() }));
            assert_eq!(known_for_secs(&world.view(), &mv) > 0, is_known, "{secs_ago} s");
        }
    }
}
