//! Blame, against every short history of one page on two or three replicas.

use super::*;
use crate::integrity::overdue;
use crate::model::own::overdue::Restart;
use crate::model::{Move, Overdue, PastMove};
use crate::world::choices::{Choices, all};
use crate::world::{World, data_addr};
use std::collections::{BTreeMap, BTreeSet};

const EVENTS: usize = 4;
/// Times of copies. A history has at most one power loss.
const BEFORE_LOSS: i64 = 1;
const AFTER_LOSS: i64 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Replica {
    /// Stands for the bytes, and is also their CRC.
    page: u32,
    stored_crc: u32,
    /// 0 for an original.
    copied: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Truth {
    acknowledged: u32,
    replicas: Vec<Replica>,
    /// The numbers of the nodes that have lost power.
    restarted: Vec<u64>,
}

impl Truth {
    /// Each copy is on a new node.
    fn node(&self, at: usize) -> u64 {
        1 + at as u64 + 3 * self.replicas[at].copied as u64
    }

    fn hosts(&self) -> Vec<String> {
        (0..self.replicas.len()).map(|at| data_addr(1, self.node(at))).collect()
    }

    fn after_any_event(&self, choose: &mut Choices) -> Self {
        let mut next = self.clone();
        choose.one([Self::overwrite, Self::compute_crcs, Self::rot, Self::copy])(&mut next, choose);
        next
    }

    /// A node that then loses power may lose the bytes, the clearing of its CRC, or both.
    fn overwrite(&mut self, choose: &mut Choices) {
        let may_lose_power = self.restarted.is_empty();
        self.acknowledged += 1;
        for at in 0..self.replicas.len() {
            let loses_power = may_lose_power && choose.flag();
            self.restarted.extend(loses_power.then_some(self.node(at)));
            if !loses_power || choose.flag() {
                self.replicas[at].page = self.acknowledged;
            }
            if self.replicas[at].stored_crc != 0 && (!loses_power || choose.flag()) {
                self.replicas[at].stored_crc = 0;
            }
        }
    }

    fn compute_crcs(&mut self, _: &mut Choices) {
        for it in self.replicas.iter_mut().filter(|it| it.stored_crc == 0) {
            it.stored_crc = it.page;
        }
    }

    fn rot(&mut self, choose: &mut Choices) {
        let at = choose.one(0..self.replicas.len());
        self.replicas[at].page = 100 + self.node(at) as u32;
    }

    /// An unverified copy of any replica replaces any.
    fn copy(&mut self, choose: &mut Choices) {
        let copied = if self.restarted.is_empty() { BEFORE_LOSS } else { AFTER_LOSS };
        let page = choose.one(&self.replicas).page;
        *choose.one(&mut self.replicas) = Replica { page, stored_crc: 0, copied };
    }

    /// The records of the partition and its moves.
    fn records(&self) -> (State, DataPartition, Overdue) {
        let (mut world, _, mut dp) = World::with_data_partition(9);
        let peer = |it: &String| world.state.peer(PartitionKind::Data, it).unwrap();
        let mut peers = Vec::from_iter(self.replicas.iter().zip(self.hosts().iter().map(peer)));
        peers.sort_by_key(|it| it.0.copied);
        (dp.hosts, dp.peers) = (self.hosts().into(), peers.iter().map(|it| it.1.clone()).collect());
        for (number, (replica, to)) in (1..).zip(peers).filter(|it| it.1.0.copied > 0) {
            let (partition, last) = (dp.partition_id, Move { to, ..Move::default() });
            world.put(PastMove {
                number,
                partition,
                last,
                ended: replica.copied,
                ..PastMove::default()
            });
        }
        let overdue = overdue::with_last_copies(&world.state, dp.partition_id);
        (world.state, dp, overdue)
    }

    /// The power loss as a master has seen it.
    fn observed(&self) -> Restart {
        Restart {
            nodes: self.restarted.iter().map(|it| data_addr(1, *it)).collect(),
            is_observed: true,
            at_risk_since: Some(BEFORE_LOSS),
            ..Restart::default()
        }
    }

    /// The positions of the replicas that are condemned.
    fn condemned(
        &self,
        (state, dp, overdue): &(State, DataPartition, Overdue),
        restart: Restart,
    ) -> Vec<usize> {
        let mut overdue = overdue.clone();
        overdue.add_restart(restart, dp.partition_id, 0);
        let (mut groups, mut crcs) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        for (host, it) in dp.hosts.iter().zip(&self.replicas) {
            groups.entry(it.page).or_default().push(host.clone());
            crcs.push(Crcs { host: host.clone(), stored: it.stored_crc, computed: it.page });
        }
        let evidence = Evidence {
            groups: &Vec::from_iter(groups.into_values()),
            crcs: &crcs,
            origins: &Origins::of(state, &overdue, dp),
            files: &Files::new(),
            known: &[],
        };
        let blame = of_difference(state, dp, &evidence);
        (0..dp.hosts.len())
            .filter(|at| blame.certain && blame.nodes.contains(&dp.hosts[*at]))
            .collect()
    }
}

#[test]
fn no_intact_replica_is_condemned_and_one_bad_original_of_three_is() {
    let at_rest = |count| Truth {
        acknowledged: 1,
        replicas: vec![Replica { page: 1, stored_crc: 1, copied: 0 }; count],
        restarted: Vec::new(),
    };
    let mut reached = BTreeSet::from([at_rest(2), at_rest(3)]);
    let mut newest = Vec::from_iter(reached.clone());
    for _ in 0..EVENTS {
        let next = newest.iter().flat_map(|it| all(|choose| it.after_any_event(choose)));
        newest = next.filter(|it| reached.insert(it.clone())).collect();
    }
    let mut records = BTreeMap::new();
    for truth in reached {
        let replicas = &truth.replicas;
        let wrong = Vec::from_iter(
            (0..replicas.len()).filter(|at| replicas[*at].page != truth.acknowledged),
        );
        if wrong.is_empty() || wrong.len() == replicas.len() {
            continue;
        }
        let records = records.entry(truth.hosts()).or_insert_with(|| truth.records());
        // After a takeover, a rebuild or an adoption, nothing is known of the hosts' past.
        for is_adoption in [false, true] {
            let nodes = truth.hosts().into_iter().collect();
            let condemned =
                truth.condemned(records, Restart { nodes, is_adoption, ..Restart::default() });
            assert!(condemned.iter().all(|it| wrong.contains(it)), "{condemned:?} of {truth:?}");
        }
        let condemned = truth.condemned(records, truth.observed());
        assert!(condemned.iter().all(|it| wrong.contains(it)), "{condemned:?} of {truth:?}");
        let originals = replicas.iter().filter(|it| it.copied == 0).count();
        if originals == 3
            && wrong.len() == 1
            && truth.restarted.iter().all(|it| *it == truth.node(wrong[0]))
        {
            assert_eq!(condemned, wrong, "{truth:?}");
        }
    }
}
