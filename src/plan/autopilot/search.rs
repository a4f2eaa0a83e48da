//! The search for the node that takes a replica. Duties, drains, requests and balance plans all use it.
//!
//! The caller ranks the [`Choice`]s. The emptiest eligible node of the best rank that has one is taken.

use super::layout::Load;
use super::part::{Part, Replica};
use super::planner::{Place, Planner, fill_limit};
use crate::model::Duty;
use crate::mutants::mutant;
use crate::placement::eligibility::{Chooser, NewReplica, OF_REPLICAS};
use crate::placement::{Fit, shared_machines};
use crate::waits::Obstacle;

/// A replica that leaves, if any, and the nodes of one node set and rack for the new one.
pub(super) struct Choice<'s> {
    from: Option<Replica>,
    pub nodes: &'s [usize],
    /// That of the partition afterwards.
    pub fit: Fit,
    pub changes_zone: bool,
}

impl Choice<'_> {
    pub fn cost(&self) -> (Fit, bool) {
        (self.fit, self.changes_zone)
    }
}

impl Planner<'_> {
    /// All choices for the `replica` that takes the place of `from`.
    pub(super) fn choices(
        &self,
        part: &Part<'_>,
        from: Option<Replica>,
        replica: &NewReplica<'_>,
    ) -> Vec<Choice<'_>> {
        let layout = &self.layout;
        // `place` keeps the new replica off the machines of these.
        let machines = shared_machines(&layout.cluster, replica.staying.iter(), 1);
        let racks = layout.racks.iter().filter(|((kind, ..), _)| *kind == part.key.0);
        let choices = racks.map(|(_, nodes)| {
            let new = &layout.nodes[nodes[0]].site;
            let fit = layout.fit(part, replica.staying.iter().chain([new]));
            let changes_zone = replica.home().is_some_and(|home| home.zone != new.zone);
            Choice { from, nodes, fit: Fit { machines, ..fit }, changes_zone }
        });
        choices.collect()
    }

    /// `None`: the best nodes are busy. `replicas` has the new replica for each one that may leave.
    pub(super) fn best_place<'c>(
        &self,
        duty: Duty,
        part: &Part<'_>,
        ranks: impl Iterator<Item = impl Iterator<Item = &'c Choice<'c>> + Clone> + Clone,
        replicas: &[(Option<Replica>, NewReplica<'_>)],
        is_avoided: impl Fn(usize) -> bool,
    ) -> Result<Option<(Option<Replica>, Place)>, Obstacle> {
        let apart = self.emptiest(duty, part, ranks.clone(), replicas, &is_avoided);
        if apart.is_ok() || duty == Duty::Placement {
            return apart;
        }
        let sharing =
            replicas.iter().map(|(from, it)| Some((*from, it.sharing(&self.layout.cluster)?)));
        let sharing: Vec<_> = sharing.collect::<Option<_>>().ok_or(Obstacle::NoTarget)?;
        self.emptiest(duty, part, ranks, &sharing, &is_avoided)
    }

    /// The emptiest node of the first rank that has room, and within a rank an avoided one last.
    fn emptiest<'c>(
        &self,
        duty: Duty,
        part: &Part<'_>,
        ranks: impl Iterator<Item = impl Iterator<Item = &'c Choice<'c>> + Clone>,
        replicas: &[(Option<Replica>, NewReplica<'_>)],
        is_avoided: &dyn Fn(usize) -> bool,
    ) -> Result<Option<(Option<Replica>, Place)>, Obstacle> {
        let fill = |node: usize| self.layout.nodes[node].load.fill();
        let replica = |from| replicas.iter().find(|it| it.0 == from).map(|it| &it.1);
        for (equals, avoided) in ranks.flat_map(|it| [(it.clone(), false), (it, true)]) {
            let all = equals.flat_map(|it| it.nodes.iter().map(|to| (it.from, *to)));
            let all = all.filter(|(_, to)| is_avoided(*to) == avoided);
            let places = |now| {
                all.clone().filter_map(move |(from, to)| {
                    Some((from, self.place(duty, part, (replica(from)?, to), now)?))
                })
            };
            if places(false).next().is_some() {
                let gap = |(from, to): &(Option<Replica>, Place)| {
                    from.map_or(0.0, |it| fill(it.node)) - fill(to.0)
                };
                return Ok(places(true).max_by(|a, b| gap(a).total_cmp(&gap(b))));
            }
        }
        Err(Obstacle::NoTarget)
    }

    /// A node or disk stays within the duty's limit with a replica of the partition.
    pub fn has_room(&self, duty: Duty, part: &Part<'_>, load: &Load) -> bool {
        let (limit, reserve) = fill_limit(&self.layout.cluster, part.key.0, duty);
        load.peak(part.size) <= limit && load.peak(part.size.saturating_add(reserve)) < 1.0
    }

    /// The emptiest disk of a node that may take the replica. `now`: it must have a free slot.
    pub fn place(
        &self,
        duty: Duty,
        part: &Part<'_>,
        (replica, to): (&NewReplica<'_>, usize),
        now: bool,
    ) -> Option<Place> {
        let (node, cluster) = (&self.layout.nodes[to], &self.layout.cluster);
        // A replica that has a rule for its room is judged by that alone.
        let has_room = |it: &Load| {
            replica.room.is_some()
                || self.has_room(duty, part, it)
                || (replica.chooser == Chooser::Drain && mutant!("a drain fills any node"))
        };
        let is_free = |disk| !now || self.has_slot(duty, (to, disk), |it| it.writes);
        let is_eligible = node.vacancies > 0
            && is_free(None)
            && has_room(&node.load)
            && part.on(to).is_none()
            && !(duty == Duty::Balance && self.history.has_left(part.key, node.id))
            && replica.on(cluster, node).passes(OF_REPLICAS);
        let disks = is_eligible.then_some(&node.disks)?.iter().enumerate();
        let open = disks.filter(|(at, it)| it.is_open && has_room(&it.load) && is_free(Some(*at)));
        open.min_by(|a, b| a.1.load.fill().total_cmp(&b.1.load.fill())).map(|(disk, _)| (to, disk))
    }
}
