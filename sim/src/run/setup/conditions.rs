//! Conditions of real clusters that some runs have, whatever their faults and operations.

use super::options::{Disaster, Options, Profile, QUIET_START, WRITES_AT_WORST};
use crate::nodes::MOUNTS;
use crate::run::faults::fault::{Fault, Planned};
use crate::world::entropy::Stream;
use cfs_master::limits::GROUP_VERSION;
use serde::{Deserialize, Serialize};
use std::ops::Range;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// A machine runs a master, a meta node and one or two data nodes.
    SharedMachines,
    /// A restart may upgrade a master to [`NEXT_VERSION`], and healing upgrades all.
    Upgrade,
    /// An emptied master is added with a new ID.
    NewIds,
    /// An emptied master is added with a new address.
    NewAddresses,
    /// The masters have IPv6 addresses.
    Ipv6,
    /// The masters use TLS among themselves.
    Tls,
    /// A client downloads backups all the time.
    Backups,
    /// The backup of a disaster is taken in the middle of a request.
    BusyBackup,
    /// A Go master still leads the cluster for a while after an import.
    GoLeader,
    /// Storage nodes have any release from v3.4.0 on.
    OldNodes,
    /// Clients create files and begin uploads in all meta partitions.
    Names,
}

/// The group version of an imagined later release, which has today's code.
pub const NEXT_VERSION: u32 = GROUP_VERSION + 1;

/// Seeds whose last three digits are at least this have [`Condition::OldNodes`].
const OLD_NODES_FROM: u64 = 880;

/// Seeds that end in these digits have [`Condition::Names`], and the faults that are node hazards.
const WITH_HAZARDS: Range<u64> = 60..80;

/// Draws them.
pub(super) fn add(mut options: Options) -> Options {
    let stream = &mut Stream::new(options.seed, &["options", "conditions"]);
    match (options.profile, options.disaster) {
        (_, Some(_)) => of_disaster(&mut options, stream),
        (Profile::Raft, _) => of_group(&mut options, stream),
        (Profile::Survivable | Profile::Storm | Profile::Swarm, _) => {
            of_cluster(&mut options, stream);
            of_group(&mut options, stream);
            if WITH_HAZARDS.contains(&(options.seed % 100)) {
                add_hazards(&mut options, stream);
            }
        }
        (Profile::Moves | Profile::Operations | Profile::Bytes, _) => {}
    }
    // Adoption needs the members of meta partitions, and the other two profiles have no cluster.
    let has_cluster = !matches!(options.profile, Profile::Raft | Profile::Moves);
    if options.seed % 1_000 >= OLD_NODES_FROM && has_cluster && options.disaster.is_none() {
        options.conditions.push(Condition::OldNodes);
    }
    options
}

fn of_disaster(options: &mut Options, stream: &mut Stream) {
    if stream.chance(200) {
        options.disaster = Some(Disaster::Import);
        options.config.remove("nodeSetCap");
        options.conditions.extend(stream.chance(600).then_some(Condition::GoLeader));
    } else if options.disaster == Some(Disaster::Restore) && stream.chance(400) {
        options.conditions.push(Condition::BusyBackup);
    }
    if stream.chance(200) {
        share_machines(options);
    }
}

fn of_group(options: &mut Options, stream: &mut Stream) {
    if options.masters == 1 {
        return;
    }
    options.conditions.extend(stream.chance(400).then_some(Condition::NewIds));
    if stream.chance(80) {
        options.conditions.push(Condition::Tls);
        // Keys are random, so the effect of a flipped bit would not follow from the seed.
        options.faults.retain(|it| !matches!(it.fault, Fault::Flip { .. }));
    }
    // Storage nodes need IPv4, and a certificate names its addresses.
    if !options.has(Condition::SharedMachines) {
        options.conditions.extend(stream.chance(100).then_some(Condition::Ipv6));
        let moves = stream.chance(400) && !options.has(Condition::Tls);
        options.conditions.extend(moves.then_some(Condition::NewAddresses));
    }
}

fn of_cluster(options: &mut Options, stream: &mut Stream) {
    // A small node set might not have three machines.
    if stream.chance(250) && !options.config.contains_key("nodeSetCap") {
        share_machines(options);
        for planned in &mut options.faults {
            if let Fault::Kill { who, power: true } = planned.fault {
                planned.fault = Fault::KillMachine { who };
            }
        }
    }
    if stream.chance(150) && options.masters == 3 && options.profile != Profile::Survivable {
        options.masters = 4;
    }
    // An unreachable member would hold the version back forever.
    if stream.chance(250) && options.masters > 1 && options.loss.is_none_or(|it| it.is_of_nodes()) {
        options.conditions.push(Condition::Upgrade);
        options.writes_min = WRITES_AT_WORST;
    }
    options
        .conditions
        .extend((stream.chance(250) && options.large == 0).then_some(Condition::Backups));
    // A swarm keeps to its few kinds of faults.
    if options.profile != Profile::Swarm {
        kill_helpers(options, stream);
    }
}

fn kill_helpers(options: &mut Options, stream: &mut Stream) {
    for helper in 0..*stream.pick(&[0, 0, 0, 3]) {
        let at = stream.millis(QUIET_START, options.length / 2);
        let lasts = stream.millis(options.length / 100, options.length / 3);
        let fault = Fault::KillHelper { helper, power: stream.chance(500) };
        options.faults.push(Planned { at, lasts, fault, aim: None });
    }
    options.faults.sort_by_key(|it| it.at);
}

fn add_hazards(options: &mut Options, stream: &mut Stream) {
    options.conditions.extend((options.large == 0).then_some(Condition::Names));
    for _ in 0..stream.range(2, 6) {
        let at = stream.millis(QUIET_START, options.length * 2 / 3);
        let lasts = stream.millis(options.length / 100, options.length / 6);
        let fault = match stream.chance(500) {
            true => Fault::Remount {
                node: stream.below(options.data_nodes as u64),
                mounts: stream.below(MOUNTS.len() as u64) as usize,
            },
            false => Fault::WipeNames {
                node: options.data_nodes as u64 + stream.below(options.meta_nodes as u64),
            },
        };
        options.faults.push(Planned { at, lasts, fault, aim: None });
    }
    options.faults.sort_by_key(|it| it.at);
}

fn share_machines(options: &mut Options) {
    options.conditions.push(Condition::SharedMachines);
    options.config.insert("raftPartitionCanUseDifferentPort".into(), true.into());
}
