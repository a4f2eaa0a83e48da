//! Slow nodes and disks, and what the `slow` duty does about each.

use crate::DataPartition;
use crate::mutants::mutant;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A node, or one of its disks.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Device {
    pub node: String,
    /// Empty for the whole node.
    pub disk: String,
}

impl Device {
    pub fn covers(&self, node: &str, disk: Option<&str>) -> bool {
        self.node == node && (self.disk.is_empty() || disk == Some(&self.disk))
    }
}

impl fmt::Display for Device {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", self.node, if self.disk.is_empty() { "" } else { " " }, self.disk)
    }
}

/// What the duty does about a device.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Steering {
    #[default]
    NotOn,
    OnHold,
    TooMany,
    Avoided,
    /// It is no longer slow, and is remembered in case of a relapse.
    Recovered,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Mark {
    pub device: Device,
    pub steering: Steering,
    /// When it was found slow, or recovered; unix seconds.
    pub since: i64,
    /// The measurement, for operators.
    pub evidence: String,
    /// How often it has been avoided before, without a quiet day in between.
    pub relapses: u32,
    /// The highest ID of a data partition when the duty began to avoid it.
    pub last_partition: u64,
}

impl Mark {
    /// How long it must be normal to count as recovered. A device that is slow only under load would otherwise oscillate.
    pub fn probation_secs(&self) -> u64 {
        let backs_off = self.steering == Steering::Avoided && !mutant!("a slow node oscillates");
        120 * 4u64.pow(if backs_off { self.relapses.min(4) } else { 0 })
    }
}

/// The devices that are slow, or have been lately.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks(pub Vec<Mark>);

impl Marks {
    pub fn current(&self) -> impl Iterator<Item = &Mark> + Clone {
        self.0.iter().filter(|it| it.steering != Steering::Recovered)
    }

    pub fn avoided(&self) -> impl Iterator<Item = &Device> {
        self.0.iter().filter(|it| it.steering == Steering::Avoided).map(|it| &it.device)
    }

    /// The node or one of its disks is avoided. A data node picks the disk of a new partition itself.
    pub fn avoids_node(&self, addr: &str) -> bool {
        self.avoided().any(|it| it.node == addr)
    }

    /// The avoided device that has one of its replicas.
    pub fn under(&self, dp: &DataPartition) -> Option<&Device> {
        self.avoided().find(|it| dp.hosts.iter().any(|host| it.covers(host, dp.disk_on(host))))
    }
}
