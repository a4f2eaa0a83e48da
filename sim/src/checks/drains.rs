//! G15: a drain does not fail while one of its partitions only waits for another move.

use super::Violation;
use cfs_master::model::{DecommissionDisk, DecommissionStatus};

pub fn check(old: &DecommissionDisk, new: &DecommissionDisk) -> Result<(), Violation> {
    super::ran("drains");
    let fails = (old.decommission_status, new.decommission_status)
        == (DecommissionStatus::RUNNING, DecommissionStatus::FAIL);
    match new.ignore_decommission_dps.first().filter(|_| fails) {
        Some(it) => Err(Violation::new(
            "G15",
            format!("the drain of {} fails while partition {} waits", new.name(), it.partition_id),
        )),
        None => Ok(()),
    }
}
