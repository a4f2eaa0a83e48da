//! Changes of the world while replicas move: what operators set, and what else fills the nodes. They make the
//! wrong target the tempting one, or the only one.

use super::{Scene, founding};
use crate::run::clients::moving::one_of;
use crate::world::entropy::Stream;
use cfs_master::model::{
    Autopilot, ClusterValue, DataNode, Duty, DutyMode, Hold, MetaNode, QuietKind, Silence, Volume,
};
use cfs_master::plan::cluster::records::record_of;
use cfs_master::state::{State, Txn};
use std::sync::Arc;

/// How much of a disk or of the memory something else fills, in percent: on both sides of each limit.
const FILLS: [u64; 9] = [0, 0, 0, 30, 55, 70, 78, 86, 93];

pub fn alter(scene: &Scene, number: u64) {
    let stream = &mut Stream::new(number, &["alteration"]);
    let addr = stream.pick(&scene.fleet.addrs()).clone();
    let _ = scene.commit(|it, txn| {
        let (state, wall) = (it.cluster.state, it.cluster.wall_secs);
        let what = match stream.below(16) {
            0..=3 => occupy(scene, stream, &addr),
            4..=7 => node(state, txn, stream, &addr),
            8 => {
                let level = stream.below(3) as _;
                txn.put(ClusterValue {
                    rack_aware_level: level,
                    ..ClusterValue::clone(&state.settings)
                });
                format!("rack level {level}")
            }
            9 => {
                let until = wall + stream.range(20, 120) as i64;
                txn.put(Silence {
                    kind: QuietKind::Node,
                    name: addr.clone(),
                    since: wall,
                    until,
                    ..Silence::default()
                });
                format!("{addr} is in maintenance for {} s", until - wall)
            }
            10 => volume(scene, state, txn, stream),
            _ => autopilot(state, txn, stream, wall),
        };
        scene.note(format!("altered: {what}"));
        Ok(())
    });
}

fn occupy(scene: &Scene, stream: &mut Stream, addr: &str) -> String {
    scene.fleet.occupy(addr, [0; 2]);
    let (mut bytes, fill) = ([0; 2], *stream.pick(&FILLS));
    for (bytes, disk) in bytes.iter_mut().zip(scene.fleet.disks(addr)) {
        let fill = if stream.chance(700) { fill } else { *stream.pick(&FILLS) };
        *bytes = (disk.total / 100 * fill).saturating_sub(disk.used);
    }
    scene.fleet.occupy(addr, bytes);
    format!("{addr} loses {:?} GiB", bytes.map(|it| it >> 30))
}

fn node(state: &State, txn: &mut Txn, stream: &mut Stream, addr: &str) -> String {
    let (rd_only, rack) =
        (stream.chance(250), stream.chance(200).then(|| format!("r{}", stream.below(4))));
    let (is_limited, is_drained) = (stream.chance(150), stream.chance(150));
    if let Some(node) = state.data_node_by_addr(addr) {
        txn.put(DataNode {
            rd_only,
            rack: rack.clone().unwrap_or(node.rack.clone()),
            max_dp_cnt_limit: if is_limited {
                state.data_partition_count_on(addr) as u64 + 1
            } else {
                0
            },
            decommissioned_disks: is_drained.then(|| "/disk2".to_owned()).into_iter().collect(),
            ..DataNode::clone(node)
        });
    } else if let Some(node) = state.meta_node_by_addr(addr) {
        txn.put(MetaNode {
            rd_only,
            rack: rack.clone().unwrap_or(node.rack.clone()),
            ..MetaNode::clone(node)
        });
    }
    format!(
        "{addr}: read-only {rd_only}, rack {rack:?}, limited {is_limited}, a drained disk {is_drained}"
    )
}

/// It gets other zones, or goes from two replicas to three or back.
fn volume(scene: &Scene, state: &State, txn: &mut Txn, stream: &mut Stream) -> String {
    let mut volume =
        Volume::clone(stream.pick::<&Arc<Volume>>(&Vec::from_iter(state.volumes.values())));
    let is_even = state
        .data_partitions_of_volume(volume.id)
        .all(|it| it.replica_num == volume.dp_replica_num);
    if is_even && volume.dp_replica_num > 1 && stream.chance(400) {
        volume.removes_replicas = volume.dp_replica_num == 3;
        volume.dp_replica_num = 5 - volume.dp_replica_num;
    } else if !volume.zone_name.contains("hdd") {
        (volume.zone_name, volume.cross_zone) = founding::zones_of_a_volume(scene);
    }
    let what =
        format!("{} has {} replicas in {}", volume.name, volume.dp_replica_num, volume.zone_name);
    txn.put(volume);
    what
}

fn autopilot(state: &State, txn: &mut Txn, stream: &mut Stream, wall: i64) -> String {
    let mut record = Autopilot::clone(&record_of(state));
    let minute = |ahead: i64| (wall / 60 + ahead).rem_euclid(24 * 60) as u32;
    let settings = &mut record.settings;
    match stream.below(8) {
        0 => {
            (settings.node_copies, settings.disk_copies) =
                (stream.range(1, 4) as u32, stream.range(1, 2) as u32)
        }
        1 => settings.balance_gib = *stream.pick(&[0, 5, 20]),
        2 => {
            settings.window =
                *stream.pick(&[None, Some((minute(2), minute(5))), Some((minute(5), minute(2)))])
        }
        3 | 4 => settings.set_mode(
            &[*stream.pick(&Duty::WITH_MODE)],
            *stream.pick(&[
                DutyMode::On,
                DutyMode::On,
                DutyMode::On,
                DutyMode::Advise,
                DutyMode::Off,
            ]),
        ),
        5 => {
            record.hold =
                Some(Hold { until: wall + stream.range(10, 40) as i64, ..Hold::default() })
        }
        6 => record.healing.heals_pairs = stream.chance(500),
        _ => {
            let addr =
                one_of(&Vec::from_iter(record.outages.keys().cloned()), stream.next_u64()).cloned();
            if let Some(outage) = addr.and_then(|it| record.outages.get_mut(&it)) {
                (outage.is_approved, outage.is_lost, outage.brake) = (true, true, None);
            }
        }
    }
    let what = format!("{:?}, {:?}, {:?}", record.settings, record.hold, record.outages);
    txn.put(record);
    what
}
