//! The precedence of moves, against the manual's order and a plain queue.

use super::node;
use crate::model::{Displaced, Duty, Move, PartitionKind, Phase};
use crate::moves::precedence;
use crate::moves::precedence::{Rank, yields};
use crate::world::World;
use crate::world::choices::for_all;

/// With their places in "Order of precedence" of the autopilot's page.
const ACTORS: [(u8, &str, Option<Duty>); 8] = [
    (1, "/recover", None),
    (2, "autopilot", Some(Duty::Heal)),
    (2, "scrub repair", None),
    (3, "/dataPartition/decommission", None),
    (4, "autopilot", Some(Duty::Replicas)),
    (4, "autopilot", Some(Duty::Space)),
    (4, "autopilot", Some(Duty::Placement)),
    (4, "autopilot", Some(Duty::Balance)),
];

#[test]
fn only_a_queued_move_makes_way_and_only_for_a_higher_rank() {
    let (world, _, dp) = World::with_data_partition(3);
    for_all(|choose| {
        let ((place, actor, duty), new) = (choose.one(ACTORS), choose.one(ACTORS));
        let mv = Move {
            kind: PartitionKind::Data,
            partition: dp.partition_id,
            actor: actor.to_owned().into(),
            duty,
            from: node(choose.one(0..2)),
            failures: choose.one(0..2),
            phase: choose.one([Phase::Waiting, Phase::Joining, Phase::Verifying, Phase::Leaving]),
            ..Move::default()
        };
        let makes_way =
            yields(&world.state, &mv, Rank::of(&new.1.to_owned().into(), new.2), &node(0));
        let is_outranked = mv.phase == Phase::Waiting && new.0 < place;
        let does_the_same = mv.from == node(0) && mv.failures == 0;
        assert!(is_outranked || !makes_way, "{new:?} displaces {mv:?}");
        assert!(!is_outranked || makes_way || does_the_same, "{new:?} waits for {mv:?}");
    });
}

#[test]
fn displaced_moves_keep_their_order_through_any_cancellations() {
    let (_, _, mut dp) = World::with_data_partition(3);
    for_all(|choose| {
        let (mut first, mut queue) = (Move { number: 1, ..Move::default() }, Vec::new());
        for number in 2..=6 {
            if choose.flag() {
                queue.insert(0, first.number);
                let displaced = precedence::displace(&mut dp, &first);
                first = Move { number, ..Move::default() };
                first.displaced = Some(Box::new(displaced));
            } else {
                let cancelled = choose.one(1..number);
                let expected =
                    queue.iter().position(|it| *it == cancelled).map(|at| queue.remove(at));
                assert_eq!(Displaced::remove(&mut first, cancelled).map(|it| it.number), expected);
            }
        }
        let behind =
            std::iter::successors(Displaced::behind(&first), |it| Displaced::behind(&it.mv));
        assert_eq!(Vec::from_iter(behind.map(|it| it.mv.number)), queue);
    });
}
