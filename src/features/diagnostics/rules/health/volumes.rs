//! Problems that affect the users of volumes.

use super::{Case, Cases, Known, NEARLY_FULL_PERCENT, Severity, Symptom, volume_name};
use crate::limits::GIB;
use crate::model::{PartitionKind, Volume, VolumeType};
use crate::plan::cluster::Cluster;
use crate::plan::volumes::findings::Found;
use crate::plan::volumes::margin::Margins;
use crate::plan::volumes::volume::{Facts, used_bytes};
use crate::plan::volumes::writes::{refuses_old_clients, takes_new_data};
use crate::view::health_code::Code;
use crate::wire::reply::abridged;

/// Volumes that one line about the margins names.
const NAMED_MAX: usize = 3;

/// Users expect it to take writes.
pub(super) fn is_in_use(cluster: &Cluster<'_>, volume: &Volume) -> bool {
    !volume.is_deleted()
        && !volume.forbidden
        && !cluster.state.volume_intents.contains_key(&volume.id)
}

pub(super) fn problems(
    cluster: &Cluster<'_>,
    found: &Found,
    known: &Known,
) -> [Option<Symptom>; 4] {
    let [mut stopped, mut full, mut filling, mut misplaced] =
        std::array::from_fn(|_| Cases::default());
    let is_settled = !cluster.reports.presumes(cluster.now);
    for volume in cluster.state.volumes.values().filter(|it| is_in_use(cluster, it)) {
        let (facts, name) = (Facts::of(cluster, volume), &volume.name);
        let used = u128::from(used_bytes(cluster, volume)) * 100;
        let percent =
            used.checked_div(u128::from(volume.capacity) * u128::from(GIB)).unwrap_or_default();
        if facts.full || !facts.full_media.is_empty() {
            full.add(Case::volume(name));
            continue;
        } else if percent >= NEARLY_FULL_PERCENT.into() {
            filling.add(Case::volume(name).with(format!(" ({percent} %)")));
        }
        let has_none = |kind| {
            found.get(&(kind, volume.id)).is_some_and(|it| it.checked > 0 && it.take_writes == 0)
        };
        let mut data = cluster.state.data_partitions_of_volume(volume.id);
        let is_all_troubled = found
            .get(&(PartitionKind::Data, volume.id))
            .is_some_and(|it| it.troubled.len() == it.checked);
        let lacks_data = volume.vol_type == VolumeType::HOT
            && has_none(PartitionKind::Data)
            && (is_all_troubled || !data.any(|it| takes_new_data(cluster, it, &facts)));
        let has_trouble = found
            .get(&(PartitionKind::Meta, volume.id))
            .is_some_and(|it| !it.troubled.is_empty() || it.changed.is_empty());
        if is_settled && (lacks_data || (has_none(PartitionKind::Meta) && has_trouble)) {
            stopped.add(Case::volume(name));
        }
    }
    for (id, all) in &known.misplaced {
        let Some((kind, first)) = all.first().filter(|_| cluster.state.volumes.contains_key(id))
        else {
            continue;
        };
        let detail = format!(" ({}, such as {} {first})", all.len(), kind.text());
        misplaced.add(Case::volume(volume_name(cluster, *id)).with(detail));
    }
    let expand =
        "delete files, or raise the capacity: cfs-master ctl volume set NAME --capacity GIB";
    [
        stopped.problem(
            Code::VolumeNoWrites,
            Severity::Error,
            "volumes without a writable partition",
            "appends need every replica of a partition to be up. For details, run: cfs-master ctl why volume NAME",
        ),
        full.problem(Code::VolumeFull, Severity::Error, "volumes that are read-only because they or a storage class are full", expand),
        filling.problem(Code::VolumeNearlyFull, Severity::Warning, "volumes near or above their capacity", expand),
        misplaced.problem(
            Code::VolumeZones,
            Severity::Warning,
            "volumes with partitions in the wrong zones or in too few zones",
            "move them: cfs-master ctl autopilot run placement; to list them: cfs-master ctl why volume NAME",
        ),
    ]
}

/// Says which volumes keep the margins low. A node that every writable partition of a volume needs
/// cannot fail without downtime, even if all quorums survive.
pub(super) fn limits(cluster: &Cluster<'_>, found: &Found, data: &mut Margins) -> Vec<String> {
    let mut limits = Vec::new();
    for (kind, nodes) in [(PartitionKind::Data, "data"), (PartitionKind::Meta, "meta")] {
        let all = found.iter().filter(|((of, _), it)| *of == kind && it.checked > 0);
        let tight = all.filter(|(_, it)| it.margins.nodes.working == 0);
        let names: Vec<&str> = tight.map(|((_, id), _)| volume_name(cluster, *id)).collect();
        limits.extend((!names.is_empty()).then(|| {
            format!(
                "one more {nodes} node failure can cost quorum in these volumes: {}",
                abridged(&names, NAMED_MAX)
            )
        }));
    }
    let exposed = found.iter().filter(|((_, id), it)| {
        !it.needed.is_empty()
            && cluster.state.volumes.get(id).is_some_and(|it| is_in_use(cluster, it))
    });
    let names: Vec<&str> = exposed.map(|((_, id), _)| volume_name(cluster, *id)).collect();
    if !names.is_empty() {
        (data.nodes.working, data.zones.working) = (0, 0);
        limits.push(format!(
            "one data node failure would leave no writable partition in volumes: {}",
            abridged(&names, NAMED_MAX)
        ));
    }
    limits
}

/// Data nodes refuse the packets of such clients, which do not tell the application. Each is a volume and an address.
pub(crate) fn old_clients(cluster: &Cluster<'_>, clients: &[(String, String)]) -> Option<Symptom> {
    let refused = clients.iter().filter_map(|(volume, addr)| {
        let volume = cluster.state.volume_by_name(volume)?;
        (refuses_old_clients(cluster.state, volume) && !volume.is_deleted())
            .then(|| Case::volume(&volume.name).with(format!(" {addr} (before v3.5.0)")))
    });
    Cases::of(refused).problem(
        Code::VolumeOldClient,
        Severity::Error,
        "volumes with clients whose write protocol they refuse",
        "upgrade the clients to v3.5.0 or later, or admit them: cfs-master ctl volume set NAME --option forbidWriteOpOfProtoVersion0=false",
    )
}
