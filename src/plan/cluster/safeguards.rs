//! What a master does for the day when it is needed: backups, and a certificate that is valid.

use serde::{Deserialize, Serialize};

/// What one master says of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Safeguards {
    /// `None`: its backups are off.
    pub backups: Option<Backups>,
    /// Unix seconds.
    pub certificate_ends: Option<i64>,
    /// The name of the cluster in its records, if its configuration has another.
    pub other_name: Option<String>,
}

/// The backups that it makes by itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Backups {
    /// When the newest was written, unix seconds.
    pub last: Option<i64>,
    /// It has missed a backup, and there is no newer one.
    pub is_overdue: bool,
    /// Why the last attempt failed, if it did.
    pub error: String,
}

/// A disk is nearly full with less than a tenth free, or less than this if it is large.
const DISK_FREE_MIN: u64 = 4 * crate::limits::GIB;

/// The disk of a master's `walDir` or `storeDir`. Sizes are bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Disk {
    pub path: String,
    pub free: u64,
    pub total: u64,
}

impl Disk {
    pub fn is_low(&self) -> bool {
        self.free < DISK_FREE_MIN.min(self.total / 10)
    }
}
