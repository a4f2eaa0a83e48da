//! Notices restarts of data nodes, and which nodes were down together.

use crate::cluster::Cluster;
use crate::ids::PartitionId;
use crate::integrity::overdue::SAFE_AFTER_SECS;
use crate::limits::NODE_TIMEOUT;
use crate::model::own::overdue::Restart;
use crate::model::{Overdue, Starts};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A node that fails this soon after another one has restarted may have lost the same overwrites: Linux
/// keeps pages dirty for 35 s, and a failure shows after 18 s.
const TOGETHER: Duration = Duration::from_secs(90);
/// The masters may lose power too, so they store this often which nodes were still up.
const CHECKED_EVERY_SECS: u64 = 600;

fn last_up_of(known: &Starts, addr: &str) -> Option<i64> {
    known.silent.get(addr).copied().unwrap_or(known.checked)
}

fn check(known: &mut Starts, down: &BTreeSet<String>, wall_secs: i64) {
    known.silent.retain(|addr, _| down.contains(addr));
    if known.checked.is_none_or(|at| at.abs_diff(wall_secs) >= CHECKED_EVERY_SECS)
        && !known.times.is_empty()
    {
        known.silent = down.iter().map(|addr| (addr.clone(), last_up_of(known, addr))).collect();
        known.checked = Some(wall_secs);
    }
}

/// What a leader knows besides.
#[derive(Clone, Default)]
pub struct Watch {
    /// When it noticed each recent restart.
    noticed: BTreeMap<String, Duration>,
    /// The last partition that is older than this leader's watch.
    inherited: Option<Option<PartitionId>>,
}

impl Watch {
    /// To be called from the beginning of the term.
    pub fn begin(&mut self, cluster: &Cluster<'_>) {
        self.inherited.get_or_insert_with(|| last_partition(cluster));
    }

    /// Brings both parts of the record up to date.
    pub fn follow(&mut self, cluster: &Cluster<'_>, starts: &mut Starts, overdue: &mut Overdue) {
        let (state, now) = (cluster.state, cluster.now);
        let holds = |addr: &str| state.data_partition_count_on(addr) > 0;
        let addrs = || state.data_nodes.values().map(|node| &node.addr);
        if let Some(last) = self.inherited.flatten().filter(|_| starts.times.is_empty()) {
            let nodes: BTreeSet<String> = addrs().filter(|it| holds(it)).cloned().collect();
            starts.times.extend(nodes.iter().map(|addr| (addr.clone(), 0)));
            if !nodes.is_empty() {
                // What has destroyed the masters' records may have hit the nodes too.
                let is_adoption = state.survey.is_some();
                let restart = Restart { nodes, is_adoption, ..Restart::default() };
                overdue.add_restart(restart, last, cluster.wall_secs);
            }
        }
        starts.times.retain(|addr, _| state.data_node_by_addr(addr).is_some());
        self.noticed.retain(|addr, _| starts.recent.contains(addr));
        starts
            .recent
            .retain(|addr| now < *self.noticed.entry(addr.clone()).or_insert(now) + TOGETHER);
        let (mut has_restart, mut down) = (false, BTreeSet::new());
        let mut last_up = Some(cluster.wall_secs);
        for addr in addrs() {
            let (report, liveness) = cluster.heard_data_node(addr);
            if !liveness.is_active() {
                down.extend(holds(addr).then(|| addr.clone()));
            } else if starts.times.get(addr) != Some(&report.start_time) {
                let before = starts.times.insert(addr.clone(), report.start_time);
                if before.is_some_and(|it| it != 0) && holds(addr) {
                    has_restart = true;
                    last_up = last_up.min(last_up_of(starts, addr)).min(Some(report.start_time));
                    starts.recent.insert(addr.clone());
                    self.noticed.insert(addr.clone(), now);
                }
            }
        }
        // A sign of life makes a node active too, but has no start time.
        let has_reported = |addr: &str| {
            cluster.data_node(addr).heard_at.is_some_and(|at| now <= at + NODE_TIMEOUT)
        };
        overdue.retain_away(|addr| holds(addr) && !has_reported(addr));
        let unreported = addrs().filter(|it| holds(it) && !has_reported(it)).cloned().collect();
        check(starts, &unreported, cluster.wall_secs);
        if starts.recent.is_empty() {
            return starts.down.clear();
        }
        // A node that fails again within the window is news again.
        starts.down.retain(|addr| down.contains(addr));
        let is_news = has_restart || !down.is_subset(&starts.down);
        if let Some(last) = last_partition(cluster).filter(|_| is_news) {
            let nodes = starts.recent.union(&down).cloned().collect();
            // Without a recorded start, a node's return proves nothing.
            let is_known = |addr: &&String| starts.times.get(*addr).is_some_and(|it| *it != 0);
            let unreachable = down.difference(&starts.recent).filter(is_known).cloned().collect();
            overdue.add_restart(
                Restart {
                    nodes,
                    is_observed: true,
                    is_adoption: false,
                    unreachable,
                    at_risk_since: last_up.map(|it| it - SAFE_AFTER_SECS),
                },
                last,
                cluster.wall_secs,
            );
            starts.down = down;
        }
    }
}

fn last_partition(cluster: &Cluster<'_>) -> Option<PartitionId> {
    cluster.state.data_partitions.get_max().map(|(id, _)| *id)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::DataPartition;
    use crate::world::{World, data_addr};

    struct Stage(World, DataPartition, Watch, Starts, Overdue);

    impl Stage {
        fn new(is_inherited: bool) -> Self {
            Self::within(World::one_zone(3), is_inherited)
        }

        fn within(mut world: World, is_inherited: bool) -> Self {
            let mut watch = Watch::default();
            if !is_inherited {
                watch.begin(&world.view());
            }
            let volume = world.volume(1);
            let dp = DataPartition::clone(&world.data_partition(&volume, 7));
            watch.begin(&world.view());
            let mut stage = Self(world, dp, watch, Starts::default(), Overdue::default());
            stage.after(0, &[1, 1, 1]);
            stage
        }

        /// The nodes report these start times; 0: nothing.
        fn after(&mut self, secs: u64, starts: &[i64; 3]) -> bool {
            let Self(world, dp, watch, known, overdue) = self;
            world.now += Duration::from_secs(secs);
            for (n, start) in (1..).zip(starts).filter(|it| *it.1 > 0) {
                let report = world.reports.data_node_mut(&data_addr(1, n));
                (report.heard_at, report.start_time) = (Some(world.now), *start);
            }
            watch.follow(&world.view(), known, overdue);
            overdue.may_share_loss(dp)
        }
    }

    #[test]
    fn restarts_are_joint_if_they_are_close_or_the_other_node_is_down() {
        let mut apart = Stage::new(false);
        assert_eq!(apart.4.due(&apart.1), None);
        assert!(!apart.after(10, &[2, 1, 1]) && apart.4.due(&apart.1).is_some());
        assert!(!apart.after(100, &[2, 2, 1]));
        assert!(apart.after(80, &[2, 2, 2]));
        assert!(Stage::new(false).after(30, &[2, 0, 1]));
        let mut later = Stage::new(false);
        assert!(!later.after(10, &[2, 1, 1]) && later.after(40, &[2, 0, 1]));
    }

    /// The third node alone may have an overwrite.
    fn needs_third(stage: &Stage) -> bool {
        stage.4.may_be_only_right(&stage.1, &data_addr(1, 3))
    }

    #[test]
    fn a_node_that_returns_with_the_same_process_has_lost_nothing() {
        let mut stage = Stage::new(false);
        stage.after(30, &[2, 0, 1]);
        assert!(needs_third(&stage));
        stage.0.reports.data_node_mut(&data_addr(1, 2)).lived_at = Some(stage.0.now);
        stage.after(1, &[2, 0, 1]);
        assert!(needs_third(&stage), "it has not told its start time");
        stage.after(10, &[2, 1, 1]);
        assert!(!needs_third(&stage));
        stage.after(30, &[2, 0, 1]);
        assert!(needs_third(&stage), "it is away again");
        // It applies the same overwrites when it returns, and may lose them later.
        assert!(stage.after(100, &[2, 1, 1]) && !needs_third(&stage));
        assert!(stage.after(10, &[2, 2, 1]) && needs_third(&stage));
    }

    #[test]
    fn an_outage_hides_no_restart() {
        let mut earlier = Stage::new(false);
        earlier.after(10, &[1, 2, 1]);
        earlier.after(100, &[2, 0, 1]);
        earlier.after(10, &[2, 2, 1]);
        let mut meanwhile = Stage::new(false);
        meanwhile.after(30, &[2, 0, 1]);
        meanwhile.after(200, &[2, 2, 1]);
        assert!(needs_third(&earlier) && needs_third(&meanwhile));
    }

    #[test]
    fn a_new_leader_continues_the_window() {
        let mut stage = Stage::new(false);
        stage.after(10, &[2, 1, 1]);
        stage.2 = Watch::default();
        assert!(stage.after(100, &[2, 2, 1]));
    }

    #[test]
    fn rebuilt_records_make_every_byte_due() {
        let mut stage = Stage::new(true);
        assert!(!stage.4.due(&stage.1).unwrap().deep);
        stage.0.put(crate::model::Survey::default());
        (stage.3, stage.4) = Default::default();
        stage.after(0, &[1, 1, 1]);
        assert!(stage.4.due(&stage.1).unwrap().deep);
    }

    #[test]
    fn nodes_with_an_unknown_past_may_have_restarted_together() {
        let Stage(_, dp, .., overdue) = Stage::new(true);
        assert!(overdue.joint_restarts(&dp).next().is_some() && !overdue.may_share_loss(&dp));
    }
}
