mod small_worlds;

use super::*;
use crate::cluster::reports::Reports;
use crate::ids::{NodeId, NodeSetId, PartitionId};
use crate::limits::GIB;
use crate::model::{
    BalancePlan, Brake, ClusterValue, Damage, DataNode, DataPartition, DecommissionStatus, Finding,
    GroupVersion, MediaType, Move, PartitionKind, PastMove, Phase, ReplicaDisk, Restored, Task,
    Volume,
};
use crate::wire::report::{DiskStat, MetaPartitionReport};
use crate::world::{
    World, data_addr, data_heartbeat, data_report, meta_addr, meta_heartbeat, meta_report,
};
use std::collections::BTreeSet;

/// Data nodes with two disks of 500 GiB, and partitions of 1 GiB on their first disks. No move is carried out.
struct Lab {
    world: World,
    volume: Volume,
    pilot: Pilot,
    /// GiB on each disk.
    used: BTreeMap<String, [u64; 2]>,
    down: BTreeSet<String>,
    /// Nodes that run, and report no replica.
    emptied: BTreeSet<String>,
    /// Nodes of `down` that their raft groups still hear.
    cut_off: BTreeSet<String>,
    /// Raft leaders. Otherwise the first working host leads.
    elected: BTreeMap<PartitionId, String>,
    /// Partitions that the first node does not report.
    unreported: Vec<u64>,
    /// A replica that the first node reports, and no record names.
    stray: Option<DataPartition>,
}

fn node(n: u64) -> String {
    data_addr(1, n)
}

impl Lab {
    /// 40 partitions on the first three nodes.
    fn new(nodes: u64, duty: Duty) -> Self {
        Self::with(nodes, 40, duty)
    }

    fn with(nodes: u64, partitions: u64, duty: Duty) -> Self {
        let mut world = World::new();
        world.put(ClusterValue::new("test", 0));
        world.zone("default", MediaType::SSD, 1, nodes, 0);
        let (volume, (pilot, used, down, emptied, cut_off)) = (world.volume(8), Default::default());
        let (elected, unreported, stray) = Default::default();
        let mut lab =
            Self { world, volume, pilot, used, down, emptied, cut_off, elected, unreported, stray };
        (1..=partitions).for_each(|id| lab.place(id, &[1, 2, 3].map(node)));
        lab.set(|it| it.settings.set_mode(&[duty], DutyMode::On));
        lab
    }

    fn place(&mut self, id: u64, hosts: &[String]) {
        let peers = hosts
            .iter()
            .map(|it| self.world.state.peer(PartitionKind::Data, it).unwrap())
            .collect();
        let dp = DataPartition::new(
            PartitionId(id),
            &self.volume,
            hosts.to_vec(),
            peers,
            MediaType::SSD,
        );
        self.world.put(DataPartition {
            replicas: hosts.iter().map(|it| ReplicaDisk::new(it, "/disk1")).collect(),
            ..dp
        });
    }

    fn add_node(&mut self, addr: &str) {
        let (id, set) = (NodeId(77), NodeSetId(1));
        self.world.put(DataNode::new(id, addr.to_owned(), "default", set, MediaType::SSD));
    }

    /// Marks a partition as read-only.
    fn close(&mut self, id: u64) {
        let dp = DataPartition::clone(&self.world.state.data_partitions[&PartitionId(id)]);
        self.world.put(DataPartition { rd_only: true, ..dp });
    }

    fn set(&mut self, edit: impl FnOnce(&mut Autopilot)) {
        let mut record = Autopilot::clone(&record_of(&self.world.state));
        edit(&mut record);
        self.world.put(record);
    }

    fn fill(&mut self, used: &[[u64; 2]]) {
        self.used = (1..).map(node).zip(used.iter().copied()).collect();
    }

    fn hear(&mut self) {
        let state = self.world.state.clone();
        let works = |host: &&String| !self.down.contains(*host) && !self.emptied.contains(*host);
        let leads = |dp: &DataPartition, addr: &String| {
            let votes = dp.hosts.iter().filter(|it| works(it) || self.cut_off.contains(*it));
            let elected = votes.clone().find(|it| self.elected.get(&dp.partition_id) == Some(it));
            votes.count() * 2 > dp.hosts.len()
                && elected.or(dp.hosts.iter().find(works)) == Some(addr)
        };
        for addr in
            state.data_nodes.values().map(|it| &it.addr).filter(|it| !self.down.contains(*it))
        {
            let held = state.data_partitions_on(addr).filter(|_| works(&addr));
            let is_first = *addr == node(1);
            let held =
                held.filter(|it| !(is_first && self.unreported.contains(&it.partition_id.0)));
            let mut reports: Vec<_> = held.map(|it| data_report(it, leads(it, addr))).collect();
            reports.extend(self.stray.iter().filter(|_| is_first).map(|it| data_report(it, false)));
            let used = self.used.get(addr).copied().unwrap_or_default();
            let disk = |(path, used): (&str, u64)| DiskStat {
                status: 2,
                disk_path: path.into(),
                total: 500 * GIB,
                used: used * GIB,
                ..Default::default()
            };
            let mut heartbeat = data_heartbeat(1000, used[0] + used[1], &reports);
            heartbeat.disk_stats = ["/disk1", "/disk2"].into_iter().zip(used).map(disk).collect();
            self.world.hear_data(addr, heartbeat);
        }
    }

    fn round(&mut self) -> Decision {
        // A node that is silent for a whole round would count as having returned.
        for _ in 0..2 {
            self.world.pass(15);
            self.hear();
        }
        let probed =
            self.pilot.to_probe(&self.world.view()).into_iter().map(|it| (it, false)).collect();
        let mut decision =
            self.pilot.round(&self.world.view(), &Senses { probed, ..Senses::default() });
        decision.record.take().into_iter().for_each(|it| self.world.put(it));
        decision
    }

    /// The first moves within so many minutes.
    fn run(&mut self, minutes: u64) -> Vec<Proposal> {
        (0..2 * minutes).map(|_| self.round().moves).find(|it| !it.is_empty()).unwrap_or_default()
    }

    fn progress(&self, duty: Duty) -> Progress {
        self.pilot.status().duties[&duty].clone()
    }
}

fn uneven() -> Lab {
    let mut lab = Lab::new(6, Duty::Balance);
    lab.fill(&[[300, 300]; 3]);
    lab
}

#[test]
fn the_wait_survives_a_change_of_leader_and_ignores_the_wall_clock() {
    let mut lab = Lab::new(6, Duty::Heal);
    lab.down.insert(node(1));
    assert_eq!(lab.run(7), []);
    lab.world.new_leader();
    (lab.pilot, lab.world.wall_ahead) = (Pilot::default(), 86_400);
    assert_eq!(lab.run(3), []);
    let sources: Vec<String> = lab.run(2).into_iter().map(|it| it.source).collect();
    assert_eq!(sources, [2, 3, 2, 3].map(node), "two copies from each disk");
}

#[test]
fn a_node_that_keeps_a_group_of_two_led_is_not_lost() {
    let mut lab = Lab::new(6, Duty::Heal);
    lab.place(1, &[1, 3].map(node));
    lab.down.insert(node(3));
    lab.cut_off.insert(node(3));
    assert_eq!(lab.run(30), []);
    let brake = record_of(&lab.world.state).outages[&node(3)].brake;
    assert_eq!(brake, Some(Brake::SecondOpinion));
    lab.cut_off.clear();
    assert_ne!(lab.run(15), []);
}

#[test]
fn the_rest_after_healing_survives_a_change_of_leader() {
    let mut lab = uneven();
    lab.down.insert(node(6));
    lab.place(1, &[1, 2, 6].map(node));
    assert_eq!(lab.run(3), []);
    lab.down.clear();
    assert_eq!(lab.run(1), []);
    lab.world.new_leader();
    lab.pilot = Pilot::default();
    assert_eq!(lab.run(8), []);
    assert_eq!(lab.progress(Duty::Balance).brake, Some(Brake::HealFirst));
    assert_ne!(lab.run(5), []);
}

#[test]
fn a_replica_that_may_have_the_only_right_version_is_not_healed_away() {
    for (doubted, is_healed) in [(1, false), (2, true)] {
        let mut lab = Lab::new(6, Duty::Heal);
        let finding = |extent, n, certain| Finding {
            extent,
            nodes: vec![node(n)],
            certain,
            ..Finding::default()
        };
        let findings = vec![finding(1025, 1, true), finding(1026, doubted, false)];
        lab.world.put(Damage { partition: PartitionId(1), findings, ..Damage::default() });
        assert_eq!(lab.run(3).len(), usize::from(is_healed));
    }
}

#[test]
fn only_a_count_that_an_operator_has_lowered_removes_replicas() {
    let mut lab = Lab::new(3, Duty::Heal);
    let mut volume = Volume { dp_replica_num: 2, ..lab.volume.clone() };
    lab.world.put(volume.clone());
    assert_eq!(lab.run(3), []);
    volume.removes_replicas = true;
    lab.world.put(volume);
    let removals = lab.run(3);
    assert!(!removals.is_empty());
    assert!(
        removals.iter().all(|it| it.to.is_empty() && !["", &node(1)].contains(&&*it.from)),
        "no leader leaves"
    );
}

#[test]
fn only_a_move_that_has_a_quorum_holds_up_other_repairs() {
    for (hosts, others_start) in [(&[1, 4][..], true), (&[1, 2, 3, 4], false)] {
        let mut lab = Lab::new(4, Duty::Heal);
        lab.set(|it| it.settings.node_copies = 1);
        lab.place(1, &hosts.iter().copied().map(node).collect::<Vec<_>>());
        lab.world.put(Move {
            partition: PartitionId(1),
            volume: lab.volume.id,
            from: node(1),
            to: lab.world.state.peer(PartitionKind::Data, &node(4)).unwrap(),
            phase: Phase::Electing,
            ..Move::default()
        });
        lab.down.insert(node(1));
        assert_eq!(lab.run(15).len(), usize::from(others_start), "{hosts:?}");
    }
}

#[test]
fn an_inherited_partition_is_copied_from_its_first_live_host() {
    let mut lab = Lab::new(6, Duty::Heal);
    lab.world.put(GroupVersion {
        version: GroupVersion::LOWEST,
        last_data_partition: 40,
        ..Default::default()
    });
    lab.down.insert(node(1));
    let sources: Vec<String> = lab.run(12).into_iter().map(|it| it.source).collect();
    assert_eq!(sources, [2, 2].map(node));
}

#[test]
fn a_partition_without_a_quorum_is_left_alone() {
    let mut lab = Lab::new(6, Duty::Heal);
    lab.down.extend([1, 2].map(node));
    assert_eq!(lab.run(15), []);
    lab.set(|it| {
        it.outages.values_mut().for_each(|it| (it.is_lost, it.is_approved) = (true, true))
    });
    assert_eq!(lab.run(2), []);
    assert_eq!(lab.progress(Duty::Heal).blocked, [(Obstacle::NoQuorum, 40)]);
}

#[test]
fn replicas_that_many_running_nodes_lose_wait_for_an_operator() {
    let mut lab = Lab::new(7, Duty::Heal);
    [4, 5].into_iter().for_each(|n| lab.place(n, &[n, 2, 3].map(node)));
    lab.emptied.extend([1, 4, 5].map(node));
    assert_eq!(lab.run(30), []);
    assert_eq!(lab.progress(Duty::Heal).blocked, [(Obstacle::CommonCause, 40)]);
    lab.set(|it| it.passes.extend([Duty::Heal]));
    assert_eq!(lab.run(2)[0].cause, Cause::ReplicaLost);
}

#[test]
fn a_lost_replica_is_noticed_whatever_its_node_reported_before() {
    for before in [vec![], vec![7], vec![7, 8]] {
        for has_stray in [false, true] {
            let mut lab = Lab::new(6, Duty::Heal);
            let like = DataPartition::clone(&lab.world.state.data_partitions[&PartitionId(9)]);
            lab.stray = has_stray.then(|| DataPartition { partition_id: PartitionId(99), ..like });
            lab.elected = (1..=40).map(|id| (PartitionId(id), node(2))).collect();
            assert_eq!(lab.run(5), []);
            lab.unreported.clone_from(&before);
            assert_eq!(lab.run(1), []);
            lab.unreported = vec![9];
            let healed = Vec::from_iter(lab.run(15).into_iter().map(|it| it.key.1.0));
            assert_eq!(healed, [9], "{before:?}, {has_stray}");
        }
    }
}

#[test]
fn a_new_replica_that_its_node_never_reports_is_healed() {
    let mut lab = Lab::new(6, Duty::Heal);
    assert_eq!(lab.run(5), []);
    let (id, hosts) = (PartitionId(41), [2, 3, 1].map(node));
    lab.place(id.0, &hosts);
    let replicas = Vec::from_iter(hosts.iter().map(|it| (it.as_str(), "/disk1")));
    lab.world.reports.assume_data_partition_created(id, &replicas, lab.world.now);
    lab.unreported = vec![id.0];
    let healed = Vec::from_iter(lab.run(15).into_iter().map(|it| it.key.1));
    assert_eq!(healed, [id]);
}

#[test]
fn replicas_that_stay_unreported_are_not_examined_again_and_again() {
    let partitions = LOOKS_MAX as u64 + 100;
    let mut lab = Lab::with(6, partitions, Duty::Balance);
    lab.elected = (1..=partitions).map(|id| (PartitionId(id), node(4))).collect();
    lab.emptied.extend([1, 2].map(node));
    (0..8).for_each(|_| drop(lab.round()));
    assert!(!lab.pilot.backlog.is_behind());
}

#[test]
fn a_missing_host_is_added_after_the_wait() {
    let mut lab = Lab::new(3, Duty::Heal);
    lab.place(7, &[1, 2].map(node));
    assert_eq!(lab.run(9), []);
    let moves: Vec<_> = lab.run(3).into_iter().map(|it| (it.cause, it.from, it.to)).collect();
    assert_eq!(moves, [(Cause::TooFewReplicas, String::new(), node(3))]);
}

#[test]
fn a_failed_decommission_blocks_no_change_of_the_number_of_replicas() {
    use Cause::{MoreReplicas, TooFewReplicas};
    for (count, cause) in [(3, TooFewReplicas), (2, MoreReplicas)] {
        let mut lab = Lab::with(3, 0, Duty::Heal);
        lab.place(7, &[1, 2].map(node));
        let dp = DataPartition::clone(&lab.world.state.data_partitions[&PartitionId(7)]);
        let decommission_status = DecommissionStatus::FAIL;
        lab.world.put(DataPartition { replica_num: count, decommission_status, ..dp });
        let causes = Vec::from_iter(lab.run(12).into_iter().map(|it| it.cause));
        assert_eq!(causes.first(), Some(&cause));
    }
}

#[test]
fn advice_is_what_on_starts() {
    let mut lab = uneven();
    lab.set(|it| it.settings.set_mode(&[Duty::Balance], DutyMode::Advise));
    assert_eq!(lab.run(2), []);
    let advice = lab.progress(Duty::Balance).next;
    lab.set(|it| it.settings.set_mode(&[Duty::Balance], DutyMode::On));
    assert!(!advice.is_empty());
    assert_eq!(lab.run(1), advice);
}

#[test]
fn balancing_waits_for_its_window() {
    // It is 09:00.
    for window in [(9 * 60 + 10, 10 * 60), (9 * 60 + 10, 60)] {
        let mut lab = uneven();
        lab.set(|it| it.settings.window = Some(window));
        assert_eq!(
            (lab.run(9), lab.progress(Duty::Balance).brake),
            (Vec::new(), Some(Brake::Window))
        );
        assert_ne!(lab.run(2), []);
    }
}

#[test]
fn a_full_disk_is_relieved_only_into_room_below_80_percent() {
    let mut lab = Lab::new(4, Duty::Space);
    lab.fill(&[[460, 0], [0, 0], [0, 0], [400, 400]]);
    assert_eq!(lab.run(2), []);
    lab.used.insert(node(4), [400, 380]);
    let it = lab.run(2).remove(0);
    assert_eq!(
        (it.cause, it.from, it.to, &*it.to_disk),
        (Cause::DiskFull, node(1), node(4), "/disk2")
    );
}

#[test]
fn the_disks_of_even_nodes_are_evened_out() {
    let mut lab = Lab::new(4, Duty::Balance);
    lab.fill(&[[300, 100], [200, 200], [200, 200], [210, 190]]);
    let it = lab.run(2).remove(0);
    assert_eq!((it.cause, it.from, &*it.to_disk), (Cause::UnevenDisks, node(1), "/disk2"));
}

#[test]
fn replicas_on_one_machine_are_separated_whether_or_not_that_is_forbidden() {
    for is_allowed in [true, false] {
        let (mut lab, twin) = (Lab::new(3, Duty::Placement), node(1).replace("17310", "17311"));
        lab.world.rules.several_replicas_per_machine = is_allowed;
        lab.add_node(&twin);
        lab.place(7, &[node(1), node(2), twin]);
        let moves: Vec<_> =
            lab.run(2).into_iter().map(|it| (it.from.starts_with("10.1.1.1:"), it.to)).collect();
        assert_eq!(moves, [(true, node(3))]);
    }
}

#[test]
fn replicas_use_the_machines_that_there_are_and_then_rest() {
    for (machines, moves) in [(1, 0), (2, 1), (3, 2)] {
        let mut lab = Lab::with(machines, 0, Duty::Placement);
        let twins = ["17311", "17312", "17313"].map(|port| node(1).replace("17310", port));
        for (id, twin) in (77..).zip(&twins) {
            let (id, set) = (NodeId(id), NodeSetId(1));
            lab.world.put(DataNode::new(id, twin.clone(), "default", set, MediaType::SSD));
        }
        lab.place(7, &[node(1), twins[0].clone(), twins[1].clone()]);
        lab.close(7);
        let mut made = 0;
        while let Some(it) = lab.run(5).pop().filter(|_| made < 5) {
            let mut hosts = lab.world.state.data_partitions[&PartitionId(7)].hosts.to_vec();
            hosts.retain(|host| *host != it.from);
            hosts.push(it.to);
            lab.place(7, &hosts);
            lab.close(7);
            made += 1;
        }
        assert_eq!(made, moves, "on {machines} machines");
    }
}

#[test]
fn a_missing_replica_shares_a_machine_only_if_no_other_has_room() {
    let twin = node(1).replace("17310", "17311");
    for (used, expected) in [(250, node(3)), (475, twin.clone())] {
        let mut lab = Lab::new(3, Duty::Heal);
        lab.add_node(&twin);
        lab.place(7, &[1, 2].map(node));
        lab.fill(&[[0, 0], [0, 0], [used, used]]);
        assert_eq!(lab.run(12).remove(0).to, expected);
    }
}

#[test]
fn half_of_a_growing_volume_keeps_taking_appends() {
    let mut lab = Lab::new(3, Duty::Heal);
    lab.volume.dp_replica_num = 2;
    lab.place(40, &[1, 2].map(node));
    for number in 1..=20 {
        let mut last = Move {
            task: Task::Add,
            phase: Phase::Verifying,
            volume: lab.volume.id,
            ..Move::default()
        };
        last.transfer.evidence = Some(crate::model::Evidence::Bytes);
        lab.world.put(PastMove {
            number,
            partition: PartitionId(number),
            ended: lab.world.wall(),
            last,
            ..Default::default()
        });
    }
    assert_eq!(lab.run(3), []);
    assert_eq!(lab.run(1)[0].cause, Cause::MoreReplicas);
}

#[test]
fn balancing_keeps_racks_apart() {
    let mut lab = uneven();
    lab.world.rack("abcccc", 1);
    let sources: BTreeSet<String> = lab.run(3).into_iter().map(|it| it.from).collect();
    assert_eq!(sources, [node(3)].into());
}

#[test]
fn placement_spreads_replicas_over_the_racks_that_exist() {
    for (racks, level, targets, waits) in [
        ("aabbc", 0, vec![], false),
        ("aabbc", 1, vec![node(5)], true),
        ("aabbb", 1, vec![], false),
        ("aabbb", 2, vec![], true),
    ] {
        let mut lab = Lab::new(5, Duty::Placement);
        lab.world.rack(racks, level);
        assert_eq!(
            lab.run(3).into_iter().map(|it| it.to).collect::<Vec<_>>(),
            targets,
            "{racks} {level}"
        );
        assert_eq!(lab.progress(Duty::Placement).waiting > 0, waits, "{racks} {level}");
    }
}

#[test]
fn healing_prefers_a_free_rack_and_does_without_one() {
    for (racks, target) in [("abcba", 5), ("abcb", 4)] {
        let mut lab = Lab::new(racks.len() as u64, Duty::Heal);
        lab.world.rack(racks, 2);
        lab.down.insert(node(1));
        assert_eq!(
            lab.run(13).into_iter().map(|it| it.to).collect::<BTreeSet<_>>(),
            [node(target)].into()
        );
    }
}

#[test]
fn two_failures_in_a_small_rack_have_a_common_cause() {
    for (racks, heals) in [("abcd", true), ("abca", false)] {
        let mut lab = Lab::new(30, Duty::Heal);
        lab.place(41, &[4, 5, 6].map(node));
        lab.world.rack(racks, 0);
        lab.down.extend([1, 4].map(node));
        assert_eq!(!lab.run(13).is_empty(), heals, "{racks}");
    }
}
