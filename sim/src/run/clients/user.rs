//! O18: a user writes through a mount whatever happens. While the writes fail, `health` does not say that clients work.

use super::mount::{Mount, REFRESHES_EVERY, WRITES_EVERY};
use super::selector::Partition;
use crate::checks::Invariant;
use crate::checks::Violation;
use crate::checks::incidents::items;
use crate::run::faults::fault::Fault;
use crate::run::setup::cluster::Cluster;
use crate::run::setup::options::Options;
use crate::tally;
use crate::world::entropy::Stream;
use serde_json::Value;
use std::net::IpAddr;
use std::time::Duration;

const REMOUNTS_AFTER: Duration = Duration::from_secs(15);
const ASKS_EVERY_SECS: u64 = 10;
/// The leader has noticed by then that a node is down.
const NOTICED_SECS: u64 = 30;
/// By then the mount has also refreshed its partitions, perhaps from a follower.
const REFRESHED_SECS: u64 = 120;

/// Mounts the oldest volume until the run ends.
pub fn start(cluster: &Cluster, options: &Options, report: impl Fn(Violation) + Send + 'static) {
    if !options.mounts {
        return;
    }
    // Those make a dead node look alive.
    let has_replays =
        options.faults.iter().any(|it| matches!(it.fault, Fault::ReplayReports { .. }));
    let (world, cluster) = (cluster.world(), cluster.clone());
    let mut stream = world.stream(&["user"]);
    world.boot(world.add_host("user", IpAddr::from([10, 0, 9, 230])), move |env| async move {
        loop {
            env.sleep(REMOUNTS_AFTER).await;
            let Some((_, volume)) = oldest_volume(&cluster) else { continue };
            let stream = Stream::new(stream.next_u64(), &["mount"]);
            let mount =
                Mount { cluster: cluster.clone(), env: env.clone(), volume, beside: None, stream };
            if let Some(lie) = write(mount).await.filter(|_| !has_replays) {
                return report(lie);
            }
        }
    });
}

/// Its ID and name. `None` also without a leader.
fn oldest_volume(cluster: &Cluster) -> Option<(u64, String)> {
    let (_, state) = cluster.ready_leader()?;
    let volume = state.volumes.values().find(|it| !it.is_deleted() && !it.forbidden)?;
    Some((volume.id.0, volume.name.clone()))
}

/// Ends with the leader or the volume, or when a refresh fails or is slow: no master knows what such a mount holds.
async fn write(mut mount: Mount) -> Option<Violation> {
    let (cluster, env) = (mount.cluster.clone(), mount.env.clone());
    let subject =
        || Some((cluster.master(cluster.leader()?)?.raft().role().term, oldest_volume(&cluster)?));
    let down = || {
        Vec::from_iter(cluster.nodes().iter().map(|(_, addr)| cluster.fleet().is_reachable(addr)))
    };
    let (first, mut next) = (subject()?, env.now() + REFRESHES_EVERY);
    let mut mounted = mount.start().await.ok().filter(|it| !it.selector.partitions.is_empty())?;
    // For how long the writes have failed while no node came or went.
    let (mut failed_secs, mut nodes) = (0, Vec::new());
    let mut health = Value::Null;
    while subject().as_ref() == Some(&first) {
        if env.now() >= next {
            mounted.refresh(env.until(next + WRITES_EVERY * 5, mount.view()).await.ok()?.ok()?);
            next = next + REFRESHES_EVERY;
        }
        let has_failed = mounted.selector.write(cluster.fleet()).is_none();
        tally::count(if has_failed { "mount/failed writes" } else { "mount/writes" });
        let is_same = has_failed && std::mem::replace(&mut nodes, down()) == nodes;
        failed_secs = if is_same { failed_secs + 1 } else { 0 };
        let said = health.take();
        if failed_secs > NOTICED_SECS && denies(&said, &mounted.selector.partitions, failed_secs) {
            let what = format!(
                "writes to {} have failed for {failed_secs} s, but health has the incidents {}",
                mount.volume, said["Incidents"]
            );
            return Some(Violation::new(Invariant::O18, what));
        }
        if failed_secs >= NOTICED_SECS && failed_secs % ASKS_EVERY_SECS == 0 {
            health = mount.ask("/health?format=json", cluster.leader()?).await.ok()?;
            tally::count("mount/health judged");
        }
        env.sleep(WRITES_EVERY).await;
    }
    None
}

fn denies(health: &Value, known: &[Partition], failed_secs: u64) -> bool {
    let is_host = |node: &Value| known.iter().flat_map(|it| &it.hosts).any(|it| node == it);
    let reassures = |it: &Value| {
        it["Code"] == "NODE_DOWN"
            && items(&it["Nodes"]).any(is_host)
            && it["Effect"].as_str().is_some_and(|it| it.contains("clients keep working"))
    };
    items(&health["Quiet"]).next().is_none()
        && (items(&health["Incidents"]).any(reassures)
            || (failed_secs > REFRESHED_SECS && health["Status"] == "ok"))
}
