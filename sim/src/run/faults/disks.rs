//! Disks of masters that are lost, exchanged or damaged. Each master starts again afterwards.

use crate::run::clients::operator::{Distrusted, Operator};
use crate::run::faults::crash_point::{LOG_DIR, STATE_DIR};
use crate::run::faults::fault;
use crate::run::setup::cluster::Cluster;
use crate::world::Crash;
use crate::world::disk::{Contents, Image};
use crate::world::trace::What;
use cfs_master::model::key;
use cfs_master::state::State;
use std::path::Path;

/// The master loses its disk, and starts with another one.
pub fn exchange(cluster: &Cluster, operator: &Operator, victim: usize, disk: fault::Disk) {
    let masters = cluster.masters();
    cluster.kill_master(victim, Crash::Power);
    let image = match disk {
        fault::Disk::Empty => Image::default(),
        fault::Disk::Former => operator.former(victim).unwrap_or_default(),
        fault::Disk::Other(n) => {
            let other = (victim + 1 + n as usize % (masters.len() - 1)) % masters.len();
            cluster.world().disk(masters[other]).image()
        }
    };
    operator.exchange_disk(victim, image);
    cluster.start_master(victim);
}

/// Damages a value that the raft log needs.
pub fn damage_log(cluster: &Cluster, operator: &Operator, victim: usize, number: u64) {
    let disk = cluster.world().disk(cluster.masters()[victim]);
    cluster.kill_master(victim, Crash::Power);
    let needed = |key: &[u8]| key.starts_with(b"entry/") || key == b"hard_state" || key == b"base";
    let pairs = disk.read(Path::new(LOG_DIR)).unwrap_or_default();
    let keys: Vec<Vec<u8>> =
        pairs.into_iter().map(|(key, _)| key).filter(|key| needed(key)).collect();
    if !keys.is_empty() {
        disk.corrupt(
            Path::new(LOG_DIR),
            &keys[number as usize % keys.len()],
            Some(b"\xff\xff\xff nonsense"),
        );
        let incarnation = disk.value(Path::new(LOG_DIR), Contents::Durable, b"incarnation");
        let incarnation =
            incarnation.and_then(|bytes| Some(u64::from_be_bytes(*bytes.first_chunk()?)));
        operator.distrust(Distrusted { master: victim, incarnation });
    }
    cluster.start_master(victim);
}

/// Loses or changes a record of the state store, and nothing says so.
pub fn damage_state(cluster: &Cluster, victim: usize, number: u64, lost: bool, unsealed: bool) {
    let disk = cluster.world().disk(cluster.masters()[victim]);
    cluster.kill_master(victim, Crash::Power);
    let mut pairs = disk.read(Path::new(STATE_DIR)).unwrap_or_default();
    // A store that loses a record and its seal looks like one of an older release. Only `unsealed` does that.
    let has_seal = pairs.iter().any(|(key, _)| key == key::SEAL.as_bytes());
    let is_intact =
        State::from_pairs(pairs.iter().cloned()).is_ok_and(|it| it.check_seal().is_ok());
    pairs.retain(|(key, _)| (has_seal || unsealed) && (is_intact || key != key::SEAL.as_bytes()));
    pairs.retain(|(key, value)| key != key::APPLIED.as_bytes() && !value.is_empty());
    if unsealed {
        // Masters compare their records, not their notes.
        pairs.retain(|(key, _)| key.starts_with(b"#"));
        disk.corrupt(Path::new(STATE_DIR), key::SEAL.as_bytes(), None);
    }
    if let Some((key, mut value)) =
        (!pairs.is_empty()).then(|| pairs.swap_remove(number as usize % pairs.len()))
    {
        // A digit that is another one can still be read.
        let digit = value.iter_mut().rev().find(|byte| byte.is_ascii_digit());
        digit.into_iter().for_each(|digit| *digit ^= 1);
        disk.corrupt(Path::new(STATE_DIR), &key, (!lost).then_some(&value[..]));
        let done = if lost { "loses" } else { "changes" };
        let text = format!("the disk {done} the record {}", String::from_utf8_lossy(&key));
        cluster.world().note(Some(cluster.masters()[victim]), What::Fault(text));
    }
    cluster.start_master(victim);
}
