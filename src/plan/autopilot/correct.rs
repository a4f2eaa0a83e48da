//! Works off the backlog: repairs, further replicas, and replicas in the wrong place.

use super::backlog::{Backlog, Entry};
use super::outages::{OF_ALL, TOGETHER_MIN};
use super::part::{Part, Replica};
use super::planner::{Place, Planner};
use super::search::Choice;
use crate::cluster::Cluster;
use crate::cluster::capability::may_copy_among;
use crate::cluster::partition::may_be_loading;
use crate::integrity::copies::{may_hold_only_version, renewal_secs};
use crate::integrity::last_sizes;
use crate::model::{Actor, Cause, Duty, PartitionKey, PartitionKind, Task};
use crate::moves::gate::is_kept;
use crate::moves::meta::allowed::is_time;
use crate::mutants::mutant;
use crate::placement::Fit;
use crate::waits::Obstacle;
use std::time::Duration;

/// Comparing so many node sets costs as much as examining a partition.
const SETS_A_LOOK: usize = 16;

/// The last replica that left without a replacement was removed by `heal`, and clients have forgotten its node. A new
/// data replica there would wait for that as a silent member, beside which a single one commits nothing.
fn is_refilled_now(cluster: &Cluster<'_>, key: PartitionKey) -> bool {
    let mut past = cluster.state.past_moves.values().rev();
    let last = past.find(|it| (it.kind, it.partition) == key && it.last.task == Task::Remove);
    let renewal = match key.0 {
        PartitionKind::Data => renewal_secs(cluster.reports, cluster.now).unsigned_abs(),
        PartitionKind::Meta => 0,
    };
    last.is_some_and(|it| {
        it.last.actor == Actor::Autopilot(Duty::Heal)
            && it.ended.abs_diff(cluster.wall_secs) >= renewal
    })
}

impl Planner<'_> {
    pub(super) fn correct(&mut self, duty: Duty, backlog: &mut Backlog) {
        for key in backlog.queue(duty).take(self.looks).collect::<Vec<_>>() {
            if !self.may_go_on(duty) {
                return;
            }
            self.looks -= 1;
            let is_taken = self.taken.contains(&key) || self.layout.is_occupied(key);
            if is_taken || (duty != Duty::Heal && self.following.contains(&key)) {
                continue;
            }
            match self.layout.part(key).zip(backlog.get(key).copied()) {
                Some((part, entry)) if entry.describes(&self.layout, &part) => {
                    let corrected = self
                        .check_waits(&part, &entry, backlog)
                        .and_then(|()| self.correct_one(&part, &entry));
                    let obstacle = corrected.err();
                    backlog.set_obstacle(key, obstacle, self.layout.cluster.now);
                }
                _ => backlog.examine(&self.layout, key),
            }
        }
    }

    /// Starts a move, unless the partition has to wait for its turn.
    fn correct_one(&mut self, part: &Part<'_>, entry: &Entry) -> Result<(), Obstacle> {
        let duty = entry.cause.duty();
        let leaving = self.leaving(part, entry)?;
        self.check_pauses(part, duty)?;
        if entry.cause == Cause::MoreReplicas && part.count > part.volume.dp_replica_num.into() {
            self.lower(part);
            return Ok(());
        }
        let Some(source) = self.source(duty, part) else { return Ok(()) };
        if part.replicas.len() > part.count {
            self.start(entry.cause, part, source, leaving[0], None);
            return Ok(());
        }
        self.looks =
            self.looks.saturating_sub(self.layout.racks.len() * leaving.len() / SETS_A_LOOK);
        let target = self.target(duty, part, &leaving);
        if target.is_err() && leaving[0].is_some_and(|it| self.is_rebuilt_in_place(part, it)) {
            self.start(entry.cause, part, source, leaving[0], None);
        } else if let Some((from, to)) = target?.filter(|_| self.spend(duty, part.size)) {
            self.start(entry.cause, part, source, from, Some(to));
        }
        Ok(())
    }

    /// A stuck replica serves stale reads. Once it has left, its own node can take the new one.
    fn is_rebuilt_in_place(&self, part: &Part<'_>, replica: Replica) -> bool {
        let node = &self.layout.nodes[replica.node];
        replica.is_stuck
            && replica.fault == Some(Cause::ReplicaLost)
            && node.vacancies > 0
            && node.disks.iter().any(|it| it.is_open && self.has_room(Duty::Heal, part, &it.load))
            && !self.is_only_writable(part)
    }

    /// Removes the replica without which the rest is placed best; among equals a follower on the fullest node.
    /// One that reports more bytes than all others stays: see `last_sizes.rs`. All are live, so all have reported.
    fn lower(&mut self, part: &Part<'_>) {
        let layout = &self.layout;
        let cost = |it: &Replica| (layout.fit(part, layout.staying(part, Some(it.node))), it.leads);
        let fill = |it: &Replica| layout.nodes[it.node].load.fill();
        let reports = layout.cluster.reports.data_partition(part.key.1);
        let size = |it: &Replica| Some(reports?.replica(layout.nodes[it.node].addr)?.contents.used);
        let is_covered = |it: &Replica| {
            part.replicas.iter().any(|other| other != it && size(other) >= size(it))
                || mutant!("a lower count removes the largest replica")
        };
        let from = part
            .replicas
            .iter()
            .copied()
            .filter(is_covered)
            .min_by(|a, b| cost(a).cmp(&cost(b)).then(fill(b).total_cmp(&fill(a))));
        let from = from.filter(|_| part.replicas.len() > part.volume.dp_replica_num.into());
        if let Some(source) = self.source(Duty::Replicas, part) {
            self.start(Cause::MoreReplicas, part, source, from, None);
        }
    }

    /// An operator allows healing two replicas from their survivor. Every acknowledged overwrite needed
    /// both, and the lost one cannot commit alone.
    fn may_force(&self, part: &Part<'_>, lost: Replica) -> bool {
        (part.key.0, part.count, part.replicas.len(), part.healthy())
            == (PartitionKind::Data, 2, 2, 1)
            && !lost.is_live
            && self.record.healing.heals_pairs
    }

    fn may_have_more(&self, part: &Part<'_>, lost: Replica) -> bool {
        let layout = &self.layout;
        last_sizes::may_have_more(
            &layout.cluster,
            &self.record,
            part.key.1,
            layout.nodes[lost.node].addr,
        )
    }

    /// Whether the replica may have the only right version: by a finding, and by the others' restarts.
    fn may_be_only_right(&self, part: &Part<'_>, replica: Replica) -> (bool, bool) {
        let (state, addr) = (self.layout.cluster.state, self.layout.nodes[replica.node].addr);
        if part.key.0 == PartitionKind::Meta {
            let mp = state.meta_partitions.get(&part.key.1);
            return (mp.is_some_and(|it| it.is_disputed()), false);
        }
        state.data_partitions.get(&part.key.1).map_or((false, false), |dp| {
            (
                match replica.is_live {
                    true => may_hold_only_version(state, dp, addr),
                    false => is_kept(&self.layout.cluster, dp, addr, &self.record),
                },
                self.layout.overdue.may_be_only_right(dp, addr),
            )
        })
    }

    /// The replicas of which one may leave.
    fn leaving(&self, part: &Part<'_>, entry: &Entry) -> Result<Vec<Option<Replica>>, Obstacle> {
        let Some(faulty) = self.layout.faulty(part) else {
            return match entry.cause {
                Cause::MoreReplicas if part.may_change_count() => Ok(vec![None]),
                Cause::TooFewReplicas if part.may_grow && part.works() => Ok(vec![None]),
                _ if part.may_move() && self.is_only_writable(part) => Err(Obstacle::SingleReplica),
                _ if part.may_move() => Ok(part.replicas.iter().copied().map(Some).collect()),
                _ if part.is_whole() && part.count == 1 => Err(Obstacle::SingleReplica),
                _ => Err(Obstacle::NotWhole),
            };
        };
        let (live, hosts) = (part.quorum(|it| it.is_live), part.replicas.len());
        let (is_disputed, is_unchecked) = self.may_be_only_right(part, faulty);
        let is_forced = self.may_force(part, faulty);
        if (!live.holds() || part.leader().is_none()) && !is_forced {
            Err(Obstacle::NoQuorum)
        } else if is_disputed
            || (is_forced && (is_unchecked || self.may_have_more(part, faulty)))
            || !part.replicas.iter().any(Replica::is_readable)
        {
            Err(Obstacle::NoHealthyCopy)
        } else if (faulty.is_live && !live.takes_appends())
            || (hosts > part.count && part.healthy() < part.count)
        {
            // A new member is silent at first, and the others must be a quorum without it.
            Err(Obstacle::NotWhole)
        } else if is_unchecked && faulty.fault == Some(Cause::Damaged) {
            Err(Obstacle::BackingOff)
        } else {
            Ok(vec![Some(faulty)])
        }
    }

    /// A replica that is dead on a running node may return, like the node itself: its disk may only be
    /// unmounted. And an operator who has deleted a replica may be about to add one.
    fn check_waits(
        &self,
        part: &Part<'_>,
        entry: &Entry,
        backlog: &Backlog,
    ) -> Result<(), Obstacle> {
        let (cluster, dead_on) = (&self.layout.cluster, self.layout.dead_on(part));
        let may_be_added =
            || entry.cause == Cause::TooFewReplicas && !is_refilled_now(cluster, part.key);
        if dead_on.is_none() && !may_be_added() {
            return Ok(());
        }
        let failing = dead_on.map_or(0, |it| backlog.nodes_with_dead_replicas(it.kind));
        let all = match part.key.0 {
            PartitionKind::Data => cluster.state.data_nodes.len(),
            PartitionKind::Meta => cluster.state.meta_nodes.len(),
        };
        if cluster.now < entry.since + Duration::from_secs(self.record.settings.wait_secs)
            || (entry.cause != Cause::DiskBroken
                && dead_on.is_some_and(|it| may_be_loading(cluster, it.kind, it.addr)))
        {
            Err(Obstacle::MayReturn)
        } else if failing >= TOGETHER_MIN
            && failing * OF_ALL > all
            && !self.record.passes.contains(&Duty::Heal)
        {
            Err(Obstacle::CommonCause)
        } else {
            Ok(())
        }
    }

    pub(super) fn check_pauses(&self, part: &Part<'_>, duty: Duty) -> Result<(), Obstacle> {
        let (cluster, (kind, id)) = (&self.layout.cluster, part.key);
        let meta = cluster.state.meta_partitions.get(&id).filter(|_| kind == PartitionKind::Meta);
        let only_adds = part.replicas.len() < part.count && self.layout.faulty(part).is_none();
        let is_early = self.history.backs_off(part.key, duty)
            || meta.is_some_and(|it| !only_adds && is_time(it, cluster.wall_secs).is_err());
        let addr = |it: Replica| self.layout.nodes[it.node].addr;
        let hosts = part.replicas.iter().copied().map(addr);
        let only =
            part.replicas.first().filter(|_| part.replicas.len() == 1 && duty != Duty::Replicas);
        let from = self.layout.faulty(part).or(only.copied()).map_or("", addr);
        match meta {
            _ if may_copy_among(cluster, kind, hosts, from).is_err() => Err(Obstacle::Forbidden),
            Some(_) if cluster.state.settings.forbid_mp_decommission => Err(Obstacle::Forbidden),
            _ if is_early => Err(Obstacle::BackingOff),
            _ => Ok(()),
        }
    }

    pub(super) fn target(
        &self,
        duty: Duty,
        part: &Part<'_>,
        leaving: &[Option<Replica>],
    ) -> Result<Option<(Option<Replica>, Place)>, Obstacle> {
        let replicas: Vec<_> = leaving
            .iter()
            .map(|from| (*from, self.layout.new_replica(duty, part, *from)))
            .collect();
        let before = self.layout.fit(part, self.layout.staying(part, None));
        let is_allowed = |&Choice { fit, changes_zone, .. }: &Choice<'_>| match duty {
            _ if self.layout.cluster.rules.fault_domain && changes_zone => false,
            Duty::Heal | Duty::Replicas => true,
            Duty::Placement => Fit { sets: before.sets, ..fit } < before,
            _ => fit < before && !changes_zone,
        };
        let all = replicas.iter().flat_map(|(from, replica)| self.choices(part, *from, replica));
        let mut choices = Vec::from_iter(all.filter(is_allowed));
        choices.sort_by_key(Choice::cost);
        let ranks = choices.chunk_by(|a, b| a.cost() == b.cost()).map(<[_]>::iter);
        self.best_place(duty, part, ranks, &replicas, |at| self.layout.nodes[at].is_unsteady)
    }
}
