//! A11 in time: a partition whose leader and hosts have stayed as they are for a while is shown so to clients.

use crate::checks::Violation;
use crate::checks::ground::Ground;
use crate::checks::views::{self, Truth};
use cfs_master::master::Master;
use cfs_master::model::{PartitionKey, PartitionKind, Volume};
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;

/// A node is inactive after 18 s without a response to its heartbeats, and volumes are checked every 5 s.
const SHOWN_WITHIN: Duration = Duration::from_secs(35);
/// Looks that are further apart may have missed a change.
const GAP_MAX: Duration = Duration::from_secs(2);
/// The oldest volumes are followed, with so many partitions of each kind.
const VOLUMES: usize = 4;
const PARTITIONS: usize = 6;

/// The leader, and for each host whether it is down.
type Condition = (Option<String>, Vec<(String, bool)>);

#[derive(Default)]
pub struct Timely {
    /// The term and time of the last look.
    looked: (u64, Duration),
    /// When each condition must be shown; `None` once it has been judged.
    due: BTreeMap<PartitionKey, (Condition, Option<Duration>)>,
}

impl Timely {
    /// To be called every second in which no fault delays the leader.
    pub fn look(
        &mut self,
        now: Duration,
        ground: &Ground<'_>,
        (master, term): (&Master, u64),
    ) -> Result<(), Violation> {
        let (state, mut before) = (ground.state, std::mem::take(&mut self.due));
        let last = std::mem::replace(&mut self.looked, (term, now));
        if last.0 != term || now > last.1 + GAP_MAX {
            before.clear();
        }
        for volume in state.volumes.values().filter(|it| !it.is_deleted()).take(VOLUMES) {
            let data = state.data_partitions_of_volume(volume.id).filter(|it| !it.is_discard);
            let data = data.map(|it| (PartitionKind::Data, it.partition_id));
            let meta = state.meta_partitions_of_volume(volume.id);
            let meta = meta.map(|it| (PartitionKind::Meta, it.partition_id));
            for key in data.take(PARTITIONS).chain(meta.take(PARTITIONS)) {
                let Some(condition) = condition(ground, key) else { continue };
                let same = before.remove(&key).filter(|it| it.0 == condition);
                let mut due = same.map_or(Some(now + SHOWN_WITHIN), |it| it.1);
                if due.take_if(|at| now >= *at).is_some() {
                    judge(master, volume, key, &condition)?;
                }
                self.due.insert(key, (condition, due));
            }
        }
        Ok(())
    }
}

/// `None`: it moves, or the leader cannot know how one of its hosts is.
fn condition(ground: &Ground<'_>, key: PartitionKey) -> Option<Condition> {
    if ground.state.moves.contains_key(&key) {
        return None;
    }
    let hosts = ground.hosts(key, &[]).into_iter().map(|it| {
        let is_down = ground.fleet.down_for(it.addr).is_some();
        (is_down || ground.known.contains(it.addr)).then(|| (it.addr.to_owned(), is_down))
    });
    let hosts = hosts.collect::<Option<_>>()?;
    Some((ground.leader(key), hosts))
}

fn judge(
    master: &Master,
    volume: &Volume,
    (kind, id): PartitionKey,
    (leader, hosts): &Condition,
) -> Result<(), Violation> {
    let (view, list) = match kind {
        PartitionKind::Data => (master.data_partitions_reply(&volume.name), "/data/DataPartitions"),
        PartitionKind::Meta => (master.volume_replies(&volume.name).map(|it| it.1), "/data"),
    };
    let shown: Option<Value> =
        view.ok().and_then(|it| serde_json::from_slice(&it.reply.plain).ok());
    let shown = shown.as_ref().and_then(|it| it.pointer(list)).unwrap_or(&Value::Null);
    // Whether a whole partition takes appends is judged at rest.
    let is_writable = (kind == PartitionKind::Data && hosts.iter().any(|it| it.1)).then_some(false);
    views::partitions(
        &volume.name,
        shown,
        &[Truth { id: id.0, leader: leader.clone(), is_writable }],
    )
    .map_err(|it| Violation::late(it.invariant, format!("after {SHOWN_WITHIN:?}, {}", it.text)))
}
