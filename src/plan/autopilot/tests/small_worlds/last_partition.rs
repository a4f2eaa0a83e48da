//! A duty that can wait never moves the last partition that a volume's clients can write to.

use super::*;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Other {
    ReadOnly,
    /// Clients do not know it yet.
    New,
    Writable,
}

/// Two partitions, and the duty wants to move the first.
fn wanting_a_move(duty: Duty) -> Lab {
    let mut lab = Lab::with(5, 2, duty);
    lab.place(2, &[3, 4, 5].map(node));
    match duty {
        Duty::Space => lab.fill(&[[480, 0]]),
        Duty::Balance => lab.fill(&[[300, 300]]),
        _ => lab.world.rack("aabcd", 2),
    }
    lab
}

#[test]
fn a_writable_partition_moves_exactly_if_clients_can_use_another() {
    for_all(|choose| {
        let duty = choose.one([Duty::Space, Duty::Placement, Duty::Balance]);
        let is_writable = choose.flag();
        let other = choose.one([Other::ReadOnly, Other::New, Other::Writable]);
        let case = format!("{duty:?}, writable {is_writable}, the other is {other:?}");
        let mut lab = wanting_a_move(duty);
        lab.world.pass(600);
        if !is_writable {
            lab.close(1);
        }
        match other {
            Other::ReadOnly => lab.close(2),
            Other::New => {
                lab.world.reports.assume_data_partition_created(PartitionId(2), &[], lab.world.now)
            }
            Other::Writable => {}
        }
        assert_eq!(!lab.run(1).is_empty(), !is_writable || other == Other::Writable, "{case}");

        let is_stuck = is_writable && other == Other::ReadOnly;
        let need = lab.pilot.need_of((PartitionKind::Data, PartitionId(1)));
        let asks_operator = need.and_then(|it| it.1).is_some_and(Obstacle::needs_operator);
        assert_eq!(asks_operator, is_stuck && duty == Duty::Placement, "{case}");
        assert_eq!(lab.run(2).is_empty(), is_stuck, "later: {case}");
    });
}
