//! O20: an operator reads `health`, and does what the incidents say.
//!
//! A suggested command is accepted, as its dry run has said, and is not needed again. If no command is needed, the
//! nodes have all replicas again within twice the stated time.

use crate::checks::Invariant;
use crate::checks::Violation;
use crate::checks::ground::is_in_maintenance;
use crate::checks::incidents::items;
use crate::nodes::Fleet;
use crate::run::Cluster;
use cfs_master::limits::NODE_LOADS_WITHIN;
use cfs_master::model::{PartitionKey, PartitionKind};
use cfs_master::state::State;
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;

const HEALTH: &str = "/health?format=json";
/// A command has taken effect by then, and the forecast is new.
const TAKES_EFFECT_WITHIN: u64 = 45;
/// The autopilot's rounds, and its probe of a node.
const COUNTDOWN_SLACK_SECS: u64 = 15;
/// A command can lead to the next one: enabling `heal` can show that its fuse has blown.
const COMMANDS_MAX: usize = 6;

/// The run in which the operator works.
pub trait Site {
    /// The leader's whole reply.
    async fn request(&mut self, target: &str) -> Value;
    async fn wait(&mut self, secs: u64) -> Result<(), Violation>;
    fn truth(&self) -> (&State, &Fleet, Duration);
    fn cluster(&self) -> &Cluster;
}

fn broken(text: String) -> Violation {
    Violation::new(Invariant::O20, text)
}

/// Returns when all is healed, or what is left needs hands: nodes to start or add, or disks to replace.
pub async fn follow(site: &mut impl Site) -> Result<(), Violation> {
    let mut done = BTreeSet::new();
    for _ in 0..=COMMANDS_MAX {
        let health = health_after_start(site).await?;
        let incidents = Vec::from_iter(items(&health["Incidents"]));
        let mut commands = BTreeSet::new();
        for it in &incidents {
            commands.extend(route(it["Command"].as_str().unwrap_or_default())?);
        }
        let (changes, reads): (Vec<_>, Vec<_>) = commands.into_iter().partition(|it| it.1);
        for (target, _) in reads {
            accepts(site, &target).await?;
        }
        if changes.is_empty() {
            return heals_in_time(site, &incidents).await;
        }
        for (target, _) in changes {
            if !done.insert(target.clone()) {
                return Err(broken(format!(
                    "{target} has not helped, and is suggested again: {health}"
                )));
            }
            accepts(site, &target).await?;
            crate::tally::count("advice/command");
        }
        site.wait(TAKES_EFFECT_WITHIN).await?;
    }
    Err(broken(format!("the advice does not end: {done:?}")))
}

/// While the cluster is starting, the only advice is to wait for the nodes.
async fn health_after_start(site: &mut impl Site) -> Result<Value, Violation> {
    let until = site.truth().2 + NODE_LOADS_WITHIN;
    loop {
        let health = site.request(HEALTH).await["data"].take();
        if !items(&health["Incidents"]).any(|it| it["Code"] == "CLUSTER_STARTING") {
            return Ok(health);
        }
        if site.truth().2 > until {
            return Err(broken(format!("the cluster is still said to be starting: {health}")));
        }
        site.wait(TAKES_EFFECT_WITHIN).await?;
    }
}

/// The request of a command line, and whether it changes something. `None`: it only explains.
fn route(command: &str) -> Result<Option<(String, bool)>, Violation> {
    let words = shlex::split(command).unwrap_or_default();
    let words = Vec::from_iter(words.iter().skip(2).map(String::as_str));
    let change = |target: String| Ok(Some((target, true)));
    match words[..] {
        [] | ["events" | "top" | "files", ..] => Ok(None),
        ["autopilot", "set", duty, mode] => {
            change(format!("/autopilot/set?duty={duty}&mode={mode}&format=json"))
        }
        ["autopilot", "run", duty] => change(format!("/autopilot/run?duty={duty}&format=json")),
        ["autopilot", "approve", ref nodes @ ..] => {
            change(format!("/autopilot/approve?node={}&format=json", nodes.join(",")))
        }
        ["disk", "drain", node, disk, "--wait"] => {
            change(format!("/disk/decommission?addr={node}&disk={disk}&diskDisable=true"))
        }
        ["scrub", "--repair", "--wait"] => change("/scrub/start?repair=true&format=json".into()),
        ["scrub", "--repair", "--wait", "--partition", id] => {
            change(format!("/scrub/start?repair=true&id={id}&format=json"))
        }
        // Both are for nodes that are known to be gone, which this operator cannot tell.
        ["recover", ref nodes @ ..] => {
            Ok(Some((format!("/recover?addr={}&format=json", nodes.join(",")), false)))
        }
        ["node", "drain", _] => Ok(None),
        _ => Err(broken(format!("the operator does not know the command {command:?}"))),
    }
}

async fn accepts(site: &mut impl Site, target: &str) -> Result<(), Violation> {
    let path = target.split('?').next().unwrap_or_default();
    let has_dry_run = cfs_master::api::routing::table::find(path).is_some_and(|it| it.has_dry_run);
    let dry_run = has_dry_run.then(|| format!("{target}&dryRun=true"));
    for target in dry_run.as_deref().into_iter().chain([target]) {
        let reply = site.request(target).await;
        if reply["code"] != 0 {
            return Err(broken(format!("the suggested {target} is refused: {reply}")));
        }
    }
    Ok(())
}

/// The time that follows these words.
fn secs_after(text: &str, words: &str) -> Option<u64> {
    let mut rest = text.split_once(words)?.1.split([' ', ',', '.']);
    let number: u64 = rest.next()?.parse().ok()?;
    match rest.next()? {
        "s" => Some(number),
        // It is rounded down.
        "min" => Some(60 * number + 59),
        _ => None,
    }
}

/// Within how many seconds an incident promises to be healed without help.
fn promise(incident: &Value) -> Option<u64> {
    let next = incident["Next"].as_str()?;
    let is_partial = ["blocked", "without a quorum"].iter().any(|it| next.contains(it));
    let starts = secs_after(next, "starts in ").or(secs_after(next, "have been gone for "));
    let takes = secs_after(next, "should take about ").filter(|_| !is_partial)?;
    Some(starts.unwrap_or_default() + COUNTDOWN_SLACK_SECS + 2 * takes)
}

async fn heals_in_time(site: &mut impl Site, incidents: &[&Value]) -> Result<(), Violation> {
    let of_replicas = ["NODE_DOWN", "DISK_BROKEN", "REPLICA_LOST"];
    let losses = incidents
        .iter()
        .filter(|it| of_replicas.iter().any(|code| it["Code"] == *code) && it["Next"] != "");
    let promises: Option<Vec<u64>> = losses.map(|it| promise(it)).collect();
    let Some(promises) = promises else {
        crate::tally::count("advice/needs hands");
        return Ok(());
    };
    // A node that is down for maintenance is no incident: the operator is to bring it back.
    let excused = if promises.is_empty() { in_maintenance(site) } else { BTreeSet::new() };
    let (secs, began) = (promises.into_iter().max().unwrap_or_default(), site.truth().2);
    crate::tally::count(if secs > 0 { "advice/heals by itself" } else { "advice/nothing to heal" });
    let says = |code: &str, key: &str, words: &str| {
        incidents.iter().any(|it| it["Code"] == code && it[key].to_string().contains(words))
    };
    // A missing host is no node's incident. Health names the duty to enable, or the move that is adding one.
    let needs_duty = says("AUTOPILOT_ADVICE", "Cause", "heal");
    let names_moves = says("PARTITION_SHORT", "Action", "being moved");
    let state = site.truth().0;
    let is_named =
        |key: &PartitionKey| needs_duty || (names_moves && state.moves.contains_key(key));
    let may_lack_host = BTreeSet::from_iter(partitions(state).map(|it| it.0).filter(is_named));
    while let Some(((kind, id), working)) = lacks_replicas(site, &excused, &may_lack_host) {
        if site.truth().2 > began + Duration::from_secs(secs) {
            let told = serde_json::to_string(incidents).unwrap_or_default();
            return Err(broken(format!(
                "{kind:?} partition {id} has {working} replicas after {secs} s, although no command was needed: {told}"
            )));
        }
        site.wait(1).await?;
    }
    Ok(())
}

/// The nodes in maintenance, by the leader's clock.
fn in_maintenance(site: &impl Site) -> BTreeSet<String> {
    let (state, cluster) = (site.truth().0, site.cluster());
    let leader = cluster.leader().and_then(|n| cluster.master(n));
    let wall = leader.map_or(i64::MAX, |it| it.moment().wall_secs);
    let data = state.data_nodes.values().map(|it| (&it.addr, it.effective_zone_name()));
    let meta = state.meta_nodes.values().map(|it| (&it.addr, it.effective_zone_name()));
    let nodes = data.chain(meta).filter(|(addr, zone)| is_in_maintenance(state, wall, addr, zone));
    nodes.map(|(addr, _)| addr.clone()).collect()
}

/// The partitions that clients use, and how many replicas each should have.
fn partitions(state: &State) -> impl Iterator<Item = (PartitionKey, u8)> + '_ {
    let data = state.data_partitions.values().filter(|it| !it.is_discard);
    let data = data.map(|it| ((PartitionKind::Data, it.partition_id), it.vol_id, it.replica_num));
    let meta = state
        .meta_partitions
        .values()
        .map(|it| ((PartitionKind::Meta, it.partition_id), it.vol_id, it.replica_num));
    data.chain(meta)
        .filter(|(_, volume, _)| state.volumes.get(volume).is_some_and(|it| !it.is_deleted()))
        .map(|(key, _, wanted)| (key, wanted))
}

/// A partition with too few working replicas on the nodes, and their number. Those on `excused` nodes count.
fn lacks_replicas(
    site: &impl Site,
    excused: &BTreeSet<String>,
    may_lack_host: &BTreeSet<PartitionKey>,
) -> Option<(PartitionKey, usize)> {
    let (state, fleet, _) = site.truth();
    partitions(state).find_map(|(key @ (_, id), wanted)| {
        let works = |host: &&String| fleet.serves(host, id.0);
        let hosts = crate::checks::copies::counted(state, key);
        let working = hosts.iter().filter(|host| works(host) || excused.contains(*host)).count();
        let most = if may_lack_host.contains(&key) { hosts.len() } else { usize::MAX };
        (working < most.min(wanted.into())).then_some((key, working))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_a_time_for_all_partitions_is_a_promise() {
        let of = |next: &str| promise(&json!({"Next": next}));
        assert_eq!(
            of("Rebuilding starts in 20 s, and should take about 70 s"),
            Some(20 + 15 + 140)
        );
        assert_eq!(
            of(
                "Rebuilding is in progress: 2 partitions with 1 GiB left, and should take about 2 min"
            ),
            Some(15 + 358)
        );
        assert_eq!(
            of(
                "Rebuilding starts shortly, and should take about 70 s. 1 partition blocked: no room"
            ),
            None
        );
        assert!(route("cfs-master ctl invent").is_err());
    }
}
