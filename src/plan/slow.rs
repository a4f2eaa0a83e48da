//! Slow nodes and disks, and the data partitions from which new writes are steered away.
//!
//! Steering only changes what clients are told. It is decided again for each view, so it never takes a volume's last
//! writable partitions, whatever fails later.

use crate::cluster::Cluster;
use crate::model::record::Extension;
use crate::model::{Autopilot, DataPartition, DutyMode, MediaType, PartitionStatus, Volume};
use crate::mutants::mutant;
use crate::placement::{choose_for, Demand, Selectors};
use crate::volume::{is_writable_soon, Facts};
use crate::{data_partition, state::State};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The duty's name. The released [`Duty`](crate::model::Duty) cannot get a variant.
pub const DUTY: &str = "slow";
/// Writes are steered only while a volume has this many other writable partitions of the medium.
pub const OTHERS_MIN: usize = 3;
/// With this many, no more are created for it.
const OTHERS_ENOUGH: usize = 10;
/// Creations for a detour end when so many new partitions have landed on avoided devices.
const MISPLACED_MAX: usize = 20;

pub fn mode(record: &Autopilot) -> DutyMode {
    record.settings.modes.get(DUTY).copied().unwrap_or_default()
}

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

/// Part of the autopilot's record. [`Reports`](crate::reports::Reports) has a decoded copy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks(pub Vec<Mark>);

impl Extension for Marks {
    const NAME: &'static str = "slow";
    const ITEM_KEYS: &'static [&'static str] = &["device"];
}

impl Marks {
    pub fn stored(state: &State) -> Self {
        state.autopilot.as_ref().map(|it| it.extra.part()).unwrap_or_default()
    }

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

/// Decides which data partitions of one volume clients see as read-only.
pub struct Detour<'a> {
    cluster: Cluster<'a>,
    /// The media that have enough other writable partitions.
    media: Vec<MediaType>,
}

impl<'a> Detour<'a> {
    pub fn of(cluster: &Cluster<'a>, volume: &Volume, facts: &Facts) -> Self {
        let marks = cluster.reports.slow();
        let has_others = |media: &MediaType| {
            let others = of_medium(cluster, volume, *media).filter(|it| marks.under(it).is_none());
            let mut writable = others.filter(|it| {
                data_partition::assess(cluster, it, facts).status == PartitionStatus::READ_WRITE
            });
            writable.nth(OTHERS_MIN - 1).is_some()
                || mutant!("a slow node takes the last partitions")
        };
        let media = match marks.avoided().next() {
            Some(_) => crate::volume::count_by_media(cluster, volume)
                .into_keys()
                .filter(has_others)
                .collect(),
            None => Vec::new(),
        };
        Self { cluster: *cluster, media }
    }

    /// The device because of which new writes bypass the partition.
    pub fn around(&self, dp: &DataPartition) -> Option<&'a Device> {
        let media = || dp.effective_media_type(self.cluster.rules.legacy_media_type);
        self.cluster.reports.slow().under(dp).filter(|_| self.media.contains(&media()))
    }
}

fn of_medium<'a>(
    cluster: &Cluster<'a>,
    volume: &Volume,
    media: MediaType,
) -> impl Iterator<Item = &'a DataPartition> {
    let legacy = cluster.rules.legacy_media_type;
    let all = cluster.state.data_partitions_of_volume(volume.id).rev().map(|it| &**it);
    all.filter(move |it| !it.is_discard && it.effective_media_type(legacy) == media)
}

/// The partitions that a volume lacks for a detour. A client drops at most a third of its writable partitions a
/// minute, so it needs two others for each one that it is to leave.
pub(crate) fn missing_partitions(
    cluster: &Cluster<'_>,
    volume: &Volume,
    media: MediaType,
) -> usize {
    let marks = cluster.reports.slow();
    if marks.avoided().next().is_none() {
        return 0;
    }
    let facts = Facts::of(cluster, volume);
    let count = |is_slow: bool| {
        let all =
            of_medium(cluster, volume, media).filter(|it| marks.under(it).is_some() == is_slow);
        all.filter(|it| is_writable_soon(cluster, it, &facts)).take(OTHERS_ENOUGH).count()
    };
    let can_avoid = || {
        let demand = Demand::data(cluster, volume, media);
        let chosen =
            choose_for(cluster, &mut Selectors::default(), (&demand, Some(volume)), &mut || 0);
        chosen.is_ok_and(|it| it.hosts.iter().all(|host| !marks.avoids_node(host)))
    };
    let avoided = marks.0.iter().filter(|it| it.steering == Steering::Avoided);
    let last_before = avoided.map(|it| it.last_partition).max().unwrap_or_default();
    let new = of_medium(cluster, volume, media).take_while(|it| it.partition_id.0 > last_before);
    let is_futile = new.filter(|it| marks.under(it).is_some()).nth(MISPLACED_MAX - 1).is_some();
    match count(true) {
        slow @ 1.. if !is_futile && can_avoid() => {
            (2 * slow).clamp(OTHERS_MIN, OTHERS_ENOUGH).saturating_sub(count(false))
        }
        _ => 0,
    }
}
