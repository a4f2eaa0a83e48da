//! Compares the replicas of a meta partition. The autopilot replaces those that are certainly wrong.
//!
//! No node reads its counts or contents together with its index. So a difference counts only if it stays
//! the same over many looks, between which the replicas catch up with each other.

use crate::master::Master;
use crate::master::replicas::compare::{Charges, Use};
use crate::master::replicas::divergence::{compare, store};
use crate::master::replicas::loading::load_meta_replica;
use crate::model::{Divergence, MetaPartition, MetaScrubs, PartitionKind, ScrubRun};
use crate::nodes::meta_dump::{DUMPS, Item, REPLICATED, Replica, Row};
use crate::plan::cluster::capability::COMMIT_INDEX;
use crate::plan::integrity::meta_scrub;
use crate::plan::integrity::meta_scrub::{are_level, counts_differ, difference, next_partition};
use crate::wire::report::MetaPartitionLoadResponse as Loaded;
use futures::future::try_join_all;
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;

/// Together they span several seconds, the unit of modification times.
const LOOKS: u32 = 10;
/// A raft leader sends its cursor to the others once a minute.
const LOOKS_AT_CURSOR: u32 = 230;
const BETWEEN_LOOKS: Duration = Duration::from_millis(300);
/// Looks for a moment at which all replicas are level.
const TRIES: u32 = 4;
/// Items of a dump that are looked at again.
const SUSPECTS_MAX: usize = 256;
/// A dump is charged in steps of this many bytes.
const CHARGED_BYTES: u64 = 4 << 20;

/// How the replicas differ, or why they could not be compared.
type Outcome = Result<Option<Divergence>, String>;

/// Compares the next partition of a run. False: none is left.
pub(super) async fn step(master: &Master, run: &ScrubRun, all: &mut MetaScrubs) -> bool {
    let known = meta_scrub::findings(&master.state(), all, None);
    let progress = all.runs.entry(run.number).or_default();
    let next = next_partition(&master.state(), run, progress.next);
    let Some(mp) = next.filter(|_| master.mirror.get().is_none()) else { return false };
    let id = mp.partition_id;
    progress.next.0 = id.0 + 1;
    let has_finding = known.iter().any(|it| it.partition == id) || mp.divergence.is_some();
    match (Examiner { master, mp: &mp }).compare(run, has_finding).await {
        Ok(found) => {
            progress.compared += 1;
            let text = found.as_ref().map(|it| it.text.clone());
            meta_scrub::note(all, &master.state(), id, text, master.env.wall().secs());
            let recorded = match found {
                Some(it) if !it.has_equal_counts => compare(master, id, None).await.map(drop),
                found => store(master, &mp, found).await.map(drop),
            };
            if let Err(why) = recorded {
                tracing::info!(partition = id.0, %why, "result of a meta scrub not recorded");
            }
        }
        Err(why) => {
            (progress.skipped, progress.last_skip) =
                (progress.skipped + 1, format!("partition {id}: {why}"))
        }
    }
    true
}

#[derive(Clone, Copy)]
struct Examiner<'a> {
    master: &'a Master,
    mp: &'a MetaPartition,
}

impl Examiner<'_> {
    /// A finding ends only when counts and contents are both found equal.
    async fn compare(self, run: &ScrubRun, has_finding: bool) -> Outcome {
        let (env, partition) = (&self.master.env, self.mp.partition_id);
        let (counts, port) =
            (self.counts().await, self.master.state().scrubber().reading.meta_http_port);
        let machines =
            BTreeSet::from_iter(self.mp.hosts.iter().map(|it| it.rsplit_once(':').map(|it| it.0)));
        let is_cheap = run.scheduled && !run.deep && !has_finding;
        // Nodes on one machine cannot share the port.
        if port == 0 || is_cheap || machines.len() < self.mp.hosts.len().max(2) {
            return counts;
        }
        let replicas =
            Vec::from_iter(self.mp.hosts.iter().map(|host| Replica { env, host, port, partition }));
        match (self.contents(&replicas).await, counts) {
            (Ok(Some(it)), Ok(Some(counted))) => Ok(Some(Divergence { text: it.text, ..counted })),
            (Ok(None) | Err(_), found @ Ok(Some(_))) => found,
            (Ok(None), counts) if has_finding => counts,
            (contents, _) => contents,
        }
    }

    async fn load(self) -> Result<Vec<Loaded>, String> {
        let (master, id) = (self.master, self.mp.partition_id);
        if master.state().moves.contains_key(&(PartitionKind::Meta, id)) {
            return Err("a replica is being moved".into());
        }
        let is_down =
            |it: &&String| master.live().is_inactive(PartitionKind::Meta, it, master.env.now());
        if let Some(host) = self.mp.hosts.iter().find(is_down) {
            return Err(format!("the replica on {host} is down"));
        }
        COMMIT_INDEX
            .require(&master.live().reports, &self.mp.hosts)
            .map_err(|why| why.to_string())?;
        let loads = self.mp.hosts.iter().map(|host| load_meta_replica(master, id, host));
        try_join_all(loads).await.map_err(|why| why.to_string())
    }

    async fn counts(self) -> Outcome {
        let (mut last, mut same, mut tries) = (None, 0, 0);
        let mut looks = LOOKS;
        while same < looks {
            let answers = self.load().await?;
            looks = if counts_differ(&answers) { LOOKS } else { LOOKS_AT_CURSOR };
            let found = are_level(&answers).then(|| difference(&answers));
            match &found {
                Some(None) => return Ok(None),
                Some(_) if found == last => same += 1,
                _ if tries == TRIES => return Err("it is too busy to compare counts".into()),
                _ => (last, same, tries) = (found, 0, tries + 1),
            }
            self.master.env.sleep(BETWEEN_LOOKS).await;
        }
        Ok(last.flatten())
    }

    /// Waits until each replica has applied what any of them has now.
    async fn catch_up(self) -> Result<(), String> {
        let highest = self.load().await?.iter().map(|it| it.apply_id).max();
        for _ in 0..LOOKS {
            let has_it = |it: &Loaded| Some(it.apply_id) >= highest && !it.is_storing_snapshot();
            if self.load().await?.iter().all(has_it) {
                return Ok(());
            }
            self.master.env.sleep(BETWEEN_LOOKS).await;
        }
        Err("a replica is behind the raft log".into())
    }

    async fn contents(self, replicas: &[Replica<'_>]) -> Outcome {
        for route in DUMPS {
            self.catch_up().await?;
            let suspects = self.suspects(replicas, route).await?;
            let is_complete = suspects.len() < SUSPECTS_MAX;
            match self.confirm(replicas, suspects).await? {
                None if is_complete => {}
                None => return Err("it is too busy to compare contents".into()),
                found => return Ok(found),
            }
        }
        Ok(None)
    }

    /// Reads the dumps side by side, and returns the items that differ.
    async fn suspects(self, replicas: &[Replica<'_>], route: &str) -> Result<Vec<Item>, String> {
        let mut dumps = try_join_all(replicas.iter().map(|it| it.open(route, ""))).await?;
        let mut rows = try_join_all(dumps.iter_mut().map(|it| it.next())).await?;
        let (mut suspects, mut charged) = (Vec::new(), 0);
        while suspects.len() < SUSPECTS_MAX {
            let Some(first) = rows.iter().flatten().map(Row::item).min() else { break };
            while charged <= dumps.iter().map(|it| it.bytes_read).sum() {
                Charges::new(self.master, CHARGED_BYTES)
                    .await_master(Use::Scrub, &[self.master.config.id])
                    .await;
                self.master.env.give_way().await;
                charged += CHARGED_BYTES;
            }
            let are_equal = rows.iter().all(|it| *it == rows[0]);
            for (row, dump) in rows.iter_mut().zip(&mut dumps) {
                if are_equal || row.as_ref().is_some_and(|it| it.item() == first) {
                    *row = dump.next().await?;
                }
            }
            suspects.extend((!are_equal).then_some(first));
        }
        Ok(suspects)
    }

    async fn confirm(self, replicas: &[Replica<'_>], items: Vec<Item>) -> Outcome {
        let mut suspects: Vec<(Item, Vec<Value>)> =
            items.into_iter().map(|it| (it, Vec::new())).collect();
        let mut changing = BTreeSet::new();
        for _ in 0..LOOKS {
            if suspects.is_empty() {
                break;
            }
            self.master.env.sleep(BETWEEN_LOOKS).await;
            self.catch_up().await?;
            for (item, before) in std::mem::take(&mut suspects) {
                let now = try_join_all(replicas.iter().map(|it| it.get(&item))).await?;
                if differing_field(&now).is_some() {
                    changing.extend((!before.is_empty() && before != now).then(|| item.clone()));
                    suspects.push((item, now));
                }
            }
        }
        let (busy, suspects): (Vec<_>, Vec<_>) =
            suspects.into_iter().partition(|it| changing.contains(&it.0));
        let Some((item, versions)) = suspects.first() else {
            return busy.first().map_or(Ok(None), |it| {
                Err(format!("{} keeps differing, but also changing", it.0))
            });
        };
        let field = differing_field(versions).unwrap_or_default();
        let each = replicas.iter().zip(versions).map(|(Replica { host, .. }, it)| match it {
            Value::Null => format!("{host} lacks it"),
            _ => format!("{host} has {field} {:.64}", it[field].to_string()),
        });
        let more =
            (suspects.len() > 1).then(|| format!("at least {} more differ", suspects.len() - 1));
        let text = format!("{item}: {}", Vec::from_iter(each.chain(more)).join("; "));
        let deviating = outvoted(versions, field).map(|at| replicas[at].host.to_owned());
        let deviating = Vec::from_iter(deviating);
        Ok(Some(Divergence { deviating, text, has_equal_counts: true, ..Divergence::default() }))
    }
}

/// The one version that differs from all others, which agree and have the item.
fn outvoted(versions: &[Value], field: &str) -> Option<usize> {
    let votes = |of: &Value| versions.iter().filter(|it| it[field] == of[field]).count();
    let right = versions.iter().find(|it| !it.is_null() && votes(it) == versions.len() - 1);
    let right = right.filter(|_| versions.len() > 2)?;
    versions.iter().position(|it| it[field] != right[field])
}

fn differing_field(versions: &[Value]) -> Option<&'static str> {
    REPLICATED.into_iter().find(|field| versions.iter().any(|it| it[field] != versions[0][field]))
}
