//! A duty that can wait never moves the last partition that a volume's clients can write to.

use super::*;
use crate::model::PendingMove;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Other {
    ReadOnly,
    OnReadOnlyNode,
    /// Clients do not know it yet.
    New,
    Writable,
}

/// Two partitions, and the duty wants to move the first.
fn wanting_a_move(duty: Duty) -> Lab {
    let mut lab = Lab::with(6, 2, duty);
    lab.place(2, &[4, 5, 6].map(node));
    match duty {
        Duty::Space => lab.fill(&[[480, 0]]),
        Duty::Balance => lab.fill(&[[300, 300]]),
        _ => lab.world.rack("aabcde", 2),
    }
    lab
}

#[test]
fn a_writable_partition_moves_exactly_if_clients_can_use_another() {
    for_all(|choose| {
        let duty = choose.one([Duty::Space, Duty::Placement, Duty::Balance]);
        let is_writable = choose.flag();
        let other =
            choose.one([Other::ReadOnly, Other::OnReadOnlyNode, Other::New, Other::Writable]);
        let case = format!("{duty:?}, writable {is_writable}, the other is {other:?}");
        let mut lab = wanting_a_move(duty);
        lab.world.pass(600);
        if !is_writable {
            lab.close(1);
        }
        match other {
            Other::ReadOnly => lab.close(2),
            Other::OnReadOnlyNode => lab.world.edit_data_node(&node(6), |it| it.rd_only = true),
            Other::New => {
                lab.world.reports.assume_data_partition_created(PartitionId(2), &[], lab.world.now)
            }
            Other::Writable => {}
        }
        assert_eq!(!lab.run(1).is_empty(), !is_writable || other == Other::Writable, "{case}");

        let is_stuck = is_writable && matches!(other, Other::ReadOnly | Other::OnReadOnlyNode);
        let need = lab.pilot.need_of((PartitionKind::Data, PartitionId(1)));
        let asks_operator = need.and_then(|it| it.1).is_some_and(Obstacle::needs_operator);
        assert_eq!(asks_operator, is_stuck && duty == Duty::Placement, "{case}");
        assert_eq!(lab.run(2).is_empty(), is_stuck, "later: {case}");
    });
}

#[test]
fn a_pending_move_is_dropped_once_its_partition_is_the_only_writable_one() {
    for_all(|choose| {
        let mut lab = Lab::with(6, 2, Duty::Balance);
        let is_only = choose.flag();
        if is_only {
            lab.close(2);
        }
        let (duty, partition) = (Duty::Balance, PartitionId(1));
        let pending = PendingMove { duty, partition, from: node(1), to: node(4) };
        lab.set(|it| it.pending.push(pending));
        assert_eq!(lab.run(1).is_empty(), is_only);
        assert_eq!(record_of(&lab.world.state).pending, []);
    });
}
