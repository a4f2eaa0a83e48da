//! `space` and `balance` on every small distribution of bytes, against the manual's thresholds.

use super::*;
use crate::model::Ending;

/// The fills of the lab's disks, percent.
struct Fills(BTreeMap<String, [f64; 2]>);

impl Fills {
    fn of(lab: &Lab) -> Self {
        let percent = |gib| gib as f64 / 5.0;
        Self(lab.used.iter().map(|(addr, gib)| (addr.clone(), gib.map(percent))).collect())
    }

    fn node(&self, addr: &str) -> f64 {
        self.0[addr].iter().sum::<f64>() / 2.0
    }

    fn nodes(&self) -> impl Iterator<Item = f64> + '_ {
        self.0.keys().map(|it| self.node(it))
    }

    fn disks(&self) -> impl Iterator<Item = f64> + '_ {
        self.0.values().flatten().copied()
    }

    /// The disk that the replica leaves, and the one that it comes to.
    fn of_move(&self, mv: &Proposal) -> (f64, f64) {
        (self.0[&mv.from][0], self.0[&mv.to][usize::from(mv.to_disk == "/disk2")])
    }
}

/// The first moves of a duty, for each way to fill the disks of a host and of the spare node.
fn for_all_fills(duty: Duty, gib: &[u64], check: impl Fn(&Lab, &[Proposal])) {
    let mut lab = Lab::with(4, 2, duty);
    let start = lab.world.clone();
    for_all(|choose| {
        lab.world = start.clone();
        lab.pilot = Pilot::default();
        let used = choose.list(4, gib);
        lab.fill(&[[used[0], used[1]], [200; 2], [200; 2], [used[2], used[3]]]);
        let moves = lab.run(1);
        check(&lab, &moves);
    });
}

#[test]
fn balance_works_exactly_beyond_its_thresholds_and_moves_downhill() {
    for_all_fills(Duty::Balance, &[163, 191, 200, 208, 239], |lab, moves| {
        let (fills, case) = (Fills::of(lab), format!("{:?}: {moves:?}", lab.used));
        let mean = fills.nodes().sum::<f64>() / 4.0;
        let are_nodes_uneven = fills.nodes().any(|it| (it - mean).abs() > 2.5);
        let is_disk_off = |it: f64| (it - mean).abs() > 5.0;
        let is_uneven = are_nodes_uneven || fills.disks().any(is_disk_off);
        assert_eq!(lab.progress(Duty::Balance).has_work(), is_uneven, "{case}");
        assert!(!moves.is_empty() || fills.node(&node(4)) > mean - 2.5, "{case}");
        for mv in moves {
            let (from, to) = fills.of_move(mv);
            assert!(fills.0[&mv.to].iter().all(|other| to <= *other), "{case}");
            if are_nodes_uneven {
                assert_eq!(mv.cause, Cause::UnevenNodes, "{case}");
                assert!(fills.node(&mv.from) > mean && fills.node(&mv.to) < mean, "{case}");
            } else {
                assert_eq!(mv.cause, Cause::UnevenDisks, "{case}");
                assert!(from > mean && to < mean, "{case}");
                assert!(is_disk_off(from) || is_disk_off(to), "{case}");
            }
        }
        let shown = &lab.pilot.status().spread[0];
        let is_shown = |shown: f64, fill: f64| (100.0 * shown - fill).abs() < 1e-6;
        assert!(is_shown(shown.mean, mean), "{case}");
        assert!(is_shown(shown.lowest, fills.nodes().fold(100.0, f64::min)), "{case}");
        assert!(is_shown(shown.highest, fills.nodes().fold(0.0, f64::max)), "{case}");
    });
}

#[test]
fn space_relieves_exactly_the_full_disks_for_which_there_is_room() {
    for_all_fills(Duty::Space, &[300, 400, 450, 460], |lab, moves| {
        let (fills, case) = (Fills::of(lab), format!("{:?}: {moves:?}", lab.used));
        let is_possible = fills.0[&node(1)][0] > 90.0 && fills.node(&node(4)) < 80.0;
        assert_eq!(!moves.is_empty(), is_possible, "{case}");
        for (from, to) in moves.iter().map(|it| fills.of_move(it)) {
            assert!(from > 90.0 && to < 80.0, "{case}");
        }
        let excess_gib: f64 =
            fills.disks().filter(|it| *it > 90.0).map(|it| 5.0 * (it - 85.0)).sum();
        let shown_gib = lab.progress(Duty::Space).bytes_left as f64 / GIB as f64;
        assert!((shown_gib - excess_gib).abs() < 0.01, "{shown_gib} GiB for {case}");
    });
}

/// The first move of a duty, if the first of four meta nodes uses so many of its 64 GiB, and the others 8.
fn first_meta_move(
    duty: Duty,
    gib: u64,
    prepare: impl FnOnce(&mut World),
) -> Option<(Cause, String, String)> {
    let (mut world, mut pilot) = (World::one_zone(4), Pilot::default());
    world.put(ClusterValue::new("test", 0));
    let mut record = Autopilot::clone(&record_of(&world.state));
    record.settings.set_mode(&[duty], DutyMode::On);
    world.put(record);
    prepare(&mut world);
    let volume = world.volume(8);
    let all: Vec<_> =
        (1..=4).map(|id| world.meta_partition(&volume, id, id * 100, id * 100 + 99)).collect();
    (0..20).find_map(|_| {
        world.pass(30);
        world.hear_all();
        for n in 1..=4 {
            let report =
                |mp| MetaPartitionReport { inode_cnt: 1_000, ..meta_report(mp, n == 2, 1) };
            let reports: Vec<_> = all.iter().filter(|_| n < 4).map(report).collect();
            world.hear_meta(
                &meta_addr(1, n),
                meta_heartbeat(64, if n == 1 { gib } else { 8 }, &reports),
            );
        }
        let decision = pilot.round(&world.view(), &Senses::default());
        decision.record.into_iter().for_each(|it| world.put(it));
        decision.moves.into_iter().next().map(|it| (it.cause, it.from, it.to))
    })
}

#[test]
fn memory_is_levelled_exactly_while_nothing_else_controls_meta_moves() {
    for_all(|choose| {
        let (duty, cause, starts_at_gib) = choose
            .one([(Duty::Space, Cause::DiskFull, 49), (Duty::Balance, Cause::UnevenNodes, 17)]);
        let gib = choose.one([14, 16, 17, 40, 48, 50]);
        let plan = choose.one([None, Some("done"), Some("running")]);
        let is_forbidden = choose.flag();
        let first = first_meta_move(duty, gib, |world| {
            let settings = ClusterValue::clone(&world.state.settings);
            world.put(ClusterValue { forbid_mp_decommission: is_forbidden, ..settings });
            if let Some(status) = plan {
                world.put(BalancePlan { status: status.into(), ..BalancePlan::default() });
            }
        });
        let moves = gib >= starts_at_gib && plan != Some("running") && !is_forbidden;
        let expected = moves.then(|| (cause, meta_addr(1, 1), meta_addr(1, 4)));
        assert_eq!(first, expected, "{gib} GiB, plan {plan:?}, forbidden {is_forbidden}");
    });
}

#[test]
fn balance_rests_a_day_after_any_move_and_undoes_none_of_its_own_for_two_weeks() {
    for_all(|choose| {
        let mut lab = Lab::with(4, 1, Duty::Balance);
        lab.close(1);
        lab.fill(&[[300, 300]; 3]);
        let duty = choose.one([None, Some(Duty::Heal), Some(Duty::Balance)]);
        let ending = choose.one([Ending::Done, Ending::Failed]);
        let hours_ago = choose.one([23, 25, 13 * 24, 15 * 24]);
        let from_id = lab.world.state.data_node_by_addr(&node(4)).unwrap().id;
        lab.world.put(PastMove {
            partition: PartitionId(1),
            ending,
            ended: lab.world.wall() - hours_ago * 3_600,
            last: Move { duty, from: node(4), from_id, ..Move::default() },
            ..PastMove::default()
        });
        let would_undo = duty == Some(Duty::Balance) && ending == Ending::Done;
        let rests = hours_ago < if would_undo { 14 * 24 } else { 24 };
        assert_eq!(lab.run(1).is_empty(), rests, "{duty:?} {ending:?} {hours_ago} h ago");
    });
}
