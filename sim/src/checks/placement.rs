//! G11: the hosts of a new partition keep every rule of placement. G12: so does each target that the master
//! chooses for a move. Only a repair may break a rule of zones or racks, and only for lack of a spare node.

use super::Violation;
use super::ground::{Ground, RESERVE, Site, distinct, machine};
use crate::checks::Invariant;
use cfs_master::model::{Duty, MediaType, Move, PartitionKind, Phase, Volume};

/// The first flaw that is there.
pub(super) fn first<const N: usize>(flaws: [(bool, &'static str); N]) -> Option<&'static str> {
    flaws.into_iter().find_map(|(is, text)| is.then_some(text))
}

/// Why a node may take no replica of this size, whoever asks. `None`: it is one of a new partition.
fn bar(ground: &Ground<'_>, site: &Site<'_>, size: Option<u64>) -> Option<&'static str> {
    let disks = ground.settled_disks(site);
    let mut free = disks.iter().map(|(_, total, used)| total.saturating_sub(*used));
    let is_full = match (site.kind, size) {
        // As in v3.5.3, the reserve is that of the whole node, which picks any disk with free space.
        (PartitionKind::Data, None) => free.sum::<u64>() < RESERVE,
        (PartitionKind::Data, Some(size)) => free.all(|it| it < size + RESERVE),
        (PartitionKind::Meta, _) => disks
            .iter()
            .all(|(_, total, used)| *used as f32 > *total as f32 * ground.rules.meta_threshold),
    };
    first([
        (site.is_closed, "is read-only or being drained"),
        (ground.known.contains(site.addr) && is_full, "is full"),
    ])
}

/// G11.
pub fn hosts(
    ground: &Ground<'_>,
    kind: PartitionKind,
    volume: &Volume,
    addrs: &[String],
) -> Result<(), Violation> {
    super::ran("placement");
    let hosts: Vec<Site<'_>> = addrs.iter().filter_map(|it| ground.site(kind, it)).collect();
    let is_local = !volume.cross_zone && !volume.domain_on && !ground.rules.fault_domain;
    let is_named = |it: &Site<'_>| {
        volume.zone_name.is_empty()
            || ground.rules.fault_domain
            || volume.zone_name.split(',').any(|zone| zone == it.zone)
    };
    let flaw = hosts.iter().find_map(|it| bar(ground, it, None)).or(first([
        (!hosts.iter().all(is_named), "is outside the volume's zones"),
        (is_local && distinct(hosts.iter().map(|it| it.set)) > 1, "is in another node set"),
        (distinct(hosts.iter().map(|it| it.media)) > 1, "has another medium"),
        (
            !ground.rules.several_replicas_per_machine
                && distinct(hosts.iter().map(|it| machine(it.addr))) < hosts.len(),
            "shares a machine",
        ),
        (
            ground.rack_level() > 1 && distinct(hosts.iter().map(|it| it.rack)) < hosts.len(),
            "shares a rack",
        ),
    ]));
    flaw.map_or(Ok(()), |flaw| {
        Err(Violation::new(
            Invariant::G11,
            format!(
                "a new {kind:?} partition of {} gets {addrs:?}, of which one {flaw}",
                volume.name
            ),
        ))
    })
}

/// G11 for a partition of a single-zone volume that got no hosts.
pub fn refusal(
    ground: &Ground<'_>,
    kind: PartitionKind,
    volume: &Volume,
    replicas: usize,
) -> Result<(), Violation> {
    let mut free = ground.sites(kind);
    free.retain(|it| !volume.cross_zone && it.zone == volume.zone_name && ground.is_free(it, 0));
    let suffices = |of: &Site<'_>| {
        let near = free.iter().filter(|it| it.set == of.set);
        distinct(near.map(|it| if ground.rack_level() > 1 { it.rack.1 } else { it.addr }))
            >= replicas
    };
    // The search does not try every combination of machines.
    match free.iter().find(|it| ground.rules.several_replicas_per_machine && suffices(it)) {
        Some(it) => Err(Violation::new(
            Invariant::G11,
            format!(
                "{} gets no {kind:?} partition, although node set {} has room",
                volume.name, it.set
            ),
        )),
        None => Ok(()),
    }
}

/// G12, in the state in which the move has just got its target.
pub fn target(ground: &Ground<'_>, mv: &Move) -> Result<(), Violation> {
    super::ran("target");
    target_flaw(ground, mv).map_or(Ok(()), |flaw| {
        let Move { kind, partition, from, to, actor, .. } = mv;
        let spares =
            Vec::from_iter(ground.spares((*kind, *partition), from).iter().map(|it| it.addr));
        Err(Violation::new(
            Invariant::G12,
            format!(
                "{} replaces {from:?} in {kind:?} partition {partition} for {actor:?}, and {flaw}; spare: {spares:?}",
                to.addr
            ),
        ))
    })
}

fn target_flaw(ground: &Ground<'_>, mv: &Move) -> Option<&'static str> {
    let (state, key, from) = (ground.state, (mv.kind, mv.partition), mv.from.as_str());
    let (to, volume) = ground.site(mv.kind, &mv.to.addr).zip(state.volumes.get(&mv.volume))?;
    let (all, staying) = (ground.hosts(key, &[]), ground.hosts(key, &[from]));
    let (old, duty) = (all.iter().find(|it| it.addr == from), mv.duty.filter(|_| mv.to_given));
    let is_well = |it: &Site<'_>| {
        ground.known.contains(it.addr) && ground.fleet.serves(it.addr, mv.partition.0)
    };
    let is_repair = duty
        .map_or(!old.is_some_and(is_well) || state.damage.contains_key(&mv.partition), |it| {
            it == Duty::Heal
        });
    let flaws =
        |new: &Site<'_>| ground.zone_flaws(volume, &Vec::from_iter(staying.iter().chain([new])));
    let shares_rack = |new: &Site<'_>| staying.iter().any(|it| it.rack == new.rack);
    let keeps_racks = match duty {
        Some(Duty::Space | Duty::Balance) => ground.rack_level() > 0,
        _ => ground.rack_level() > 1 && !is_repair,
    };
    // The size of a meta replica is estimated from the reports of all hosts.
    let is_measured = mv.kind == PartitionKind::Data || all.iter().all(is_well);
    let spare = ground.spares(key, from).pop().filter(|_| is_measured && mv.to_set.0 == 0);
    let is_ordered = |holds: fn(&Site<'_>, &Site<'_>) -> bool| {
        !mv.to_given && spare.as_ref().is_some_and(|it| holds(it, &to))
    };
    let is_other = |it: &Site<'_>| {
        it.media != to.media && ![it.media, to.media].contains(&MediaType::UNSPECIFIED)
    };
    // A late report can add a leftover beside a request. The move then waits in the queue.
    let leftover = state.leftovers.get(&(key.0, key.1, mv.to.addr.clone())).map(|it| it.since);
    let is_in_the_way = |since: i64| mv.phase != Phase::Waiting || since.abs_diff(mv.asked) > 1;
    bar(ground, &to, Some(ground.size(key))).or(first([
        (all.iter().any(|it| it.addr == to.addr), "is a host"),
        (leftover.is_some_and(is_in_the_way), "has a leftover"),
        (all.iter().any(is_other), "has another medium"),
        (
            !ground.rules.several_replicas_per_machine
                && staying.iter().any(|it| machine(it.addr) == machine(to.addr)),
            "shares a machine",
        ),
        (keeps_racks && shares_rack(&to) && !old.is_some_and(shares_rack), "shares a rack"),
        (
            !is_repair
                && mv.to_set.0 == 0
                && flaws(&to) > ground.zone_flaws(volume, &Vec::from_iter(&all)),
            "breaks the volume's zones",
        ),
        (
            duty == Some(Duty::Heal) && spare.as_ref().is_some_and(|it| flaws(&to) > flaws(it)),
            "breaks the volume's zones despite a spare node",
        ),
        (is_ordered(|spare, to| spare.set != to.set), "leaves a node set that has a spare node"),
        (
            is_ordered(|_, _| true) && ground.rack_level() > 0 && shares_rack(&to),
            "shares a rack despite a spare node",
        ),
    ]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::ground::tests::{Stage, addr, move_to};
    use cfs_master::ids::VolumeId;

    #[test]
    fn a_new_replica_in_another_zone_or_on_a_closed_node_is_seen() {
        let mut stage = Stage::new();
        stage.close(6);
        let (ground, volume) = (stage.ground(), &stage.state.volumes[&VolumeId(1)]);
        let passes = |nodes: [usize; 2]| {
            hosts(&ground, PartitionKind::Data, volume, &nodes.map(addr)).is_ok()
        };
        assert!(passes([0, 2]) && !passes([0, 1]) && !passes([0, 6]));
        let may_refuse = |replicas| refusal(&ground, PartitionKind::Data, volume, replicas).is_ok();
        assert!(may_refuse(4) && !may_refuse(3));
    }

    #[test]
    fn only_a_repair_without_a_spare_node_may_leave_the_zone() {
        let mut stage = Stage::new();
        let passes = |stage: &Stage, to, duty: Option<Duty>| {
            target(&stage.ground(), &Move { duty, to_given: duty.is_some(), ..move_to(to) }).is_ok()
        };
        assert!(
            passes(&stage, 6, None)
                && !passes(&stage, 2, None)
                && !passes(&stage, 1, Some(Duty::Heal))
        );
        stage.close(6);
        assert!(
            !passes(&stage, 6, None)
                && !passes(&stage, 1, None)
                && passes(&stage, 1, Some(Duty::Heal))
        );
    }
}
