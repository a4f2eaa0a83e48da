//! The removal gate, against the versions of a page that the replicas really have.

use super::{hear, node, partition, racked};
use crate::model::own::move_details::Proof;
use crate::model::{Damage, DataPartition, Duty, Finding, FindingKind, Move, Task};
use crate::moves::gate::{Basis, permit};
use crate::world::World;
use crate::world::choices::{Choices, all, for_all};

/// The version of a page on each host, and the right one if a scrub has proven it.
#[derive(Debug)]
struct Page {
    versions: Vec<u8>,
    proven: Option<u8>,
}

impl Page {
    fn any(choose: &mut Choices) -> Self {
        let replicas = choose.one(1..=3);
        let versions = choose.grouping(replicas);
        let last = *versions.iter().max().unwrap();
        Self { proven: (last > 0 && choose.flag()).then(|| choose.one(0..=last)), versions }
    }

    fn holders(&self, version: u8) -> usize {
        self.versions.iter().filter(|it| **it == version).count()
    }

    fn may_be_right(&self, host: usize) -> bool {
        self.proven.is_none_or(|it| it == self.versions[host])
    }

    /// A cluster after the scrub, with the hosts on these nodes.
    fn scrubbed(&self, nodes: &[usize]) -> (World, DataPartition) {
        let (mut world, volume) = racked(&[0; 4], 0);
        let dp = partition(&world, &volume, 7, &nodes[..self.versions.len()]);
        world.put(dp.clone());
        let common = self.proven.or((0..3).find(|it| self.holders(*it) * 2 > self.versions.len()));
        let others = dp.hosts.iter().zip(&self.versions).filter(|it| Some(*it.1) != common);
        let finding = Finding {
            nodes: others.map(|it| it.0.clone()).collect(),
            certain: self.proven.is_some(),
            kind: FindingKind::Differs,
            ..Finding::default()
        };
        if !finding.nodes.is_empty() {
            world.put(Damage {
                partition: dp.partition_id,
                findings: vec![finding],
                ..Damage::default()
            });
        }
        (world, dp)
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Comparison {
    None,
    Passed,
    /// The leaving replica has something that the others lack.
    Failed,
    /// It passed, and then a node that takes over restarted.
    Outdated,
    /// The leaving replica could not be read.
    Partial,
}

/// The removal of the first host.
#[derive(Debug)]
struct Request {
    has_copy: bool,
    comparison: Comparison,
    is_forced: bool,
}

impl Request {
    fn any(choose: &mut Choices) -> Self {
        use Comparison::*;
        let comparison = choose.one([None, Passed, Failed, Outdated, Partial]);
        Self { has_copy: choose.flag(), comparison, is_forced: choose.flag() }
    }

    fn is_permitted(&self, world: &World, dp: &DataPartition) -> bool {
        let (from, is) = (&dp.hosts[0], |it| self.comparison == it);
        let duty = (!self.is_forced).then_some(Duty::Balance);
        let mut mv = Move { task: Task::Remove, from: from.clone(), duty, ..Move::default() };
        if self.has_copy {
            (mv.task, mv.to.addr) = (Task::Relay, node(3));
        }
        mv.is_forced = self.is_forced;
        mv.proof = Proof {
            is_made: !is(Comparison::None),
            objection: is(Comparison::Failed).then(String::new),
            heirs: [(node(3), i64::from(is(Comparison::Outdated)))].into(),
            absent: Vec::from_iter(is(Comparison::Partial).then(|| from.clone())),
            ..Proof::default()
        };
        permit(&world.view(), dp, from, Basis::Move(&mv)).is_ok()
    }
}

fn with_hosts_up(page: &Page, nodes: [usize; 3], up: &[usize]) -> (World, DataPartition) {
    let (mut world, dp) = page.scrubbed(&nodes);
    let up = Vec::from_iter(up.iter().map(|it| nodes[*it]).chain([3]));
    hear(&mut world, std::slice::from_ref(&dp), &up);
    (world, dp)
}

#[test]
fn no_removal_takes_what_may_be_the_last_right_version() {
    for_all(|choose| {
        let page = Page::any(choose);
        let up = choose.subset(0..page.versions.len());
        let (world, dp) = with_hosts_up(&page, [0, 1, 2], &up);
        let (renamed, renamed_dp) = with_hosts_up(&page, [2, 0, 1], &up);
        let is_last =
            dp.hosts.len() == 1 || up.iter().filter(|it| page.may_be_right(**it)).eq([&0]);
        let is_unique = page.may_be_right(0) && page.holders(page.versions[0]) == 1;
        let case = format!("{page:?}, up: {up:?}");

        let allows = |basis| permit(&world.view(), &dp, &node(0), basis).is_ok();
        assert_eq!(allows(Basis::Force), !is_last, "{case}");
        assert_eq!(allows(Basis::Absent), !is_last && !is_unique, "{case}");
        for request in all(Request::any) {
            let is_permitted = request.is_permitted(&world, &dp);
            assert_eq!(
                is_permitted,
                request.is_permitted(&renamed, &renamed_dp),
                "renamed: {case}"
            );
            let has_passed = request.comparison == Comparison::Passed;
            let loses_version = is_unique && !(request.has_copy && has_passed);
            let may_lose_more =
                request.comparison == Comparison::Failed || (up.contains(&0) && !has_passed);
            if is_last || (!request.is_forced && (loses_version || may_lose_more)) {
                assert!(!is_permitted, "{request:?} is unsafe: {case}");
            } else if request.is_forced || has_passed {
                assert!(is_permitted, "{request:?} is refused: {case}");
            }
        }
    });
}
