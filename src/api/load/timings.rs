//! Metrics of the requests to each route: count and duration. As in v3.5.3 the name is made from
//! the path, and some routes are counted by volume or disk.

use crate::api::routing::request::Ctx;
use crate::api::routing::table::routes;
use crate::state::{ByText, State};
use crate::wire::prometheus::{Labels, Page};
use parking_lot::RwLock;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Upper bound of the histogram's one bucket, microseconds.
const BUCKET_MICROS: u64 = 1_000;

/// Names that v3.5.3 does not make from the path. Where it gives two routes one name, they are
/// counted together.
const OTHER_NAMES: &[(&str, &str)] = &[
    ("/admin/enableAutoDecommissionDisk", "enableAutoDecommissionDisk"),
    ("/admin/getApiQpsLimit", "admin_getMasterApiList"),
    ("/admin/queryAutoDecommissionDisk", "queryAutoDecommissionDisk"),
    ("/admin/queryDiskBrokenThreshold", "queryDiskBrokenThreshold"),
    ("/admin/setDiskBrokenThreshold", "setDiskBrokenThreshold"),
    ("/admin/updateDecommissionDiskLimit", "updateDecommissionDiskFactor"),
    ("/dataNode/cancelDecommission", "dataNode_pauseDecommission"),
    ("/dataNode/resetDecommissionStatus", "dataNode_queryDecommissionFailedDps"),
    ("/disk/cancelDecommission", "cancelDecommissionDisk"),
    ("/disk/deleteBackupDirectories", "deleteBackupDirectories"),
    ("/disk/deleteDecommissionDiskRecord", "deleteDecommissionDisk"),
    ("/disk/deleteLostDisk", "deletLostDisk"),
    ("/disk/detail", "queryDiskDetail"),
    ("/disk/pauseDecommission", "pauseDecommissionDisk"),
    ("/disk/queryAllDecommissionDisk", "queryAllDecommissionDisk"),
    ("/disk/queryBackupDirectories", "queryBackupDirectories"),
    ("/disk/queryBadDiskRecoverProgress", "queryBadDiskRecoverProgress"),
    ("/disk/queryBadDisks", "queryBadDisks"),
    ("/disk/queryDecommissionFailedDps", "queryDecommissionDiskDecoFailedDps"),
    ("/disk/queryDecommissionProgress", "queryDiskDecoProgress"),
    ("/disk/queryDisks", "queryDisks"),
    ("/disk/recoverBadDisk", "recoverBadDisk"),
    ("/disk/reloadDisk", "deletLostDisk"),
    ("/disk/restoreStoppedAutoDecommissionDisk", "restoreStoppedAutoDecommissionDisk"),
];

/// Routes that are counted by volume.
const BY_VOLUME: &[&str] = &[
    "/admin/createVol",
    "/admin/getVol",
    "/admin/qosUpload",
    "/client/metaPartitions",
    "/client/partitions",
    "/client/vol",
    "/client/volStat",
    "/dataPartition/create",
    "/dataPartition/get",
    "/metaPartition/create",
    "/multiVer/del",
    "/multiVer/get",
    "/multiVer/getAll",
    "/qos/getClientsInfo",
    "/qos/getStatus",
    "/qos/update",
    "/qos/updateClientParam",
    "/quota/create",
    "/quota/delete",
    "/quota/get",
    "/quota/list",
    "/user/deleteVolPolicy",
    TRANSFER,
    "/vol/SetVerStrategy",
    "/vol/addAllowedStorageClass",
    "/vol/delete",
    "/vol/expand",
    "/vol/getVer",
    "/vol/setTrashInterval",
    "/vol/shrink",
    "/vol/update",
    "/vol/users",
];

/// Names its volume in the body.
const TRANSFER: &str = "/user/transferVol";
/// Counted by disk.
const OF_DISK: &str = "/client/disk/partitions";
/// Its failures are counted apart, and not timed.
const GET_VOLUME: &str = "/admin/getVol";

/// Counters by name.
pub struct Timings {
    by_path: ByText<Arc<Series>>,
    series: BTreeMap<String, Arc<Series>>,
    failures_to_get_a_volume: AtomicU64,
}

/// The counters of one name.
struct Series {
    /// `vol` or `disk`; `None` if the route is not counted by subject.
    label: Option<&'static str>,
    by_subject: RwLock<BTreeMap<String, Timing>>,
}

#[derive(Default)]
struct Timing {
    count: AtomicU64,
    within_bucket: AtomicU64,
    sum_micros: AtomicU64,
}

impl Default for Timings {
    fn default() -> Self {
        let (mut by_path, mut series) = (ByText::default(), BTreeMap::new());
        for path in routes().map(|route| route.path) {
            let new = || Arc::new(Series { label: label(path), by_subject: RwLock::default() });
            by_path.insert(path.into(), series.entry(name(path)).or_insert_with(new).clone());
        }
        Self { by_path, series, failures_to_get_a_volume: AtomicU64::new(0) }
    }
}

fn name(path: &str) -> String {
    match OTHER_NAMES.iter().find(|(other, _)| *other == path) {
        Some((_, name)) => format!("req_{name}"),
        None => format!("req{}", path.replace(['/', '.'], "_")),
    }
}

fn label(path: &str) -> Option<&'static str> {
    match path {
        OF_DISK => Some("disk"),
        _ => BY_VOLUME.contains(&path).then_some("vol"),
    }
}

/// The volume or disk that a request is counted by; "" if there is none.
pub fn subject(ctx: &Ctx) -> String {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Transfer {
        volume: String,
    }
    match (label(ctx.route.path), ctx.route.path) {
        (None, _) => String::new(),
        (_, TRANSFER) => serde_json::from_slice::<Transfer>(&ctx.body).unwrap_or_default().volume,
        (_, OF_DISK) => ctx.glimpse("disk"),
        _ => ctx.glimpse("name"),
    }
}

/// Whether the subject exists. Callers must not fill the memory with invented names.
fn exists(state: &State, label: Option<&str>, subject: &str) -> bool {
    match label {
        Some("vol") => state.volume_by_name(subject).is_some(),
        Some(_) => {
            state.data_nodes.values().any(|node| node.all_disks.iter().any(|disk| disk == subject))
        }
        None => false,
    }
}

impl Timings {
    /// Counts an answer. A subject that does not exist is counted as "".
    pub fn count(&self, path: &str, subject: &str, state: &State, took: Duration, succeeded: bool) {
        if path == GET_VOLUME && !succeeded {
            self.failures_to_get_a_volume.fetch_add(1, Ordering::Relaxed);
            return;
        }
        let Some(series) = self.by_path.get(path) else {
            return;
        };
        let known = series.by_subject.read();
        if let Some(timing) = known.get(subject) {
            return timing.count(took);
        }
        drop(known);
        let subject = if exists(state, series.label, subject) { subject } else { "" };
        series.by_subject.write().entry(subject.to_owned()).or_default().count(took);
    }

    /// Writes the counters of all called routes to the page. Drops those of subjects that are gone.
    pub fn show(&self, page: &mut Page, state: &State) {
        let failures = self.failures_to_get_a_volume.load(Ordering::Relaxed);
        if failures > 0 {
            page.counter("getVolFailed", &[], failures as f64);
        }
        for (name, series) in &self.series {
            let mut by_subject = series.by_subject.write();
            by_subject
                .retain(|subject, _| subject.is_empty() || exists(state, series.label, subject));
            for (subject, timing) in by_subject.iter() {
                let labels: Vec<_> =
                    series.label.iter().map(|label| (*label, subject.as_str())).collect();
                timing.show(page, name, &labels);
            }
        }
    }
}

impl Timing {
    fn count(&self, took: Duration) {
        let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.count.fetch_add(1, Ordering::Relaxed);
        self.within_bucket.fetch_add(u64::from(micros <= BUCKET_MICROS), Ordering::Relaxed);
        self.sum_micros.fetch_add(micros, Ordering::Relaxed);
    }

    fn show(&self, page: &mut Page, name: &str, labels: Labels<'_>) {
        let (count, within) =
            (self.count.load(Ordering::Relaxed), self.within_bucket.load(Ordering::Relaxed));
        page.counter(&format!("{name}_count"), labels, count as f64);
        let sum = self.sum_micros.load(Ordering::Relaxed) as f64;
        page.histogram(&format!("{name}_hist"), labels, BUCKET_MICROS, within, count, sum);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::VolumeId;
    use crate::model::Volume;
    use crate::plan::world::World;

    #[test]
    fn every_route_of_the_lists_is_in_the_table() {
        let listed = OTHER_NAMES
            .iter()
            .map(|(path, _)| path)
            .chain(BY_VOLUME)
            .chain([&OF_DISK, &GET_VOLUME]);
        for path in listed {
            assert!(routes().any(|route| route.path == *path), "{path}");
        }
        let is_legal =
            |name: &String| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        assert!(
            Timings::default().series.keys().all(is_legal),
            "one illegal name and nothing of the page is read"
        );
    }
    #[test]
    fn only_routes_that_were_asked_for_are_shown_by_what_exists() {
        let mut world = World::new();
        world.put(Volume { id: VolumeId(1), name: "vol1".into(), ..Default::default() });
        let timings = Timings::default();
        let count = |path, subject, micros, succeeded| {
            timings.count(path, subject, &world.state, Duration::from_micros(micros), succeeded);
        };
        count("/admin/getIp", "", 1_000, true);
        count("/admin/getIp", "", 1_001, true);
        count("/admin/getVol", "vol1", 1, true);
        count("/admin/getVol", "vol2", 1, false);
        count("/vol/delete", "vol2", 1, false);
        count("/disk/reloadDisk", "", 1, true);
        count("/none", "", 1, true);
        let text = |state: &State| {
            let mut page = Page::new("cfs_master_");
            timings.show(&mut page, state);
            page.text()
        };
        let shown = text(&world.state);
        for line in [
            "cfs_master_getVolFailed 1",
            "cfs_master_req_admin_getIp_count 2",
            "cfs_master_req_admin_getIp_hist_bucket{le=\"1000\"} 1",
            "cfs_master_req_admin_getVol_count{vol=\"vol1\"} 1",
            "cfs_master_req_deletLostDisk_count 1",
            "cfs_master_req_vol_delete_hist_count{vol=\"\"} 1",
        ] {
            assert!(shown.lines().any(|shown| shown == line), "{line} is not in {shown}");
        }
        assert!(!shown.contains("createVol") && !shown.contains("vol2"), "{shown}");
        assert!(!text(&State::new()).contains("vol1"), "the volume is gone");
    }
}
