//! Lets what is left of a partition go on without its lost replicas, and gives it new ones.

pub(crate) mod stranded;

use super::rules::{Broken, holds_up, may_be_forced};
use crate::ids::PartitionId;
use crate::master::Master;
use crate::master::moves::abandon::abandon;
use crate::master::moves::meta::{
    add_any_meta_replica, add_meta_replica, delete_meta_replica, force_out_meta_replica,
};
use crate::master::moves::replica_meta::add_one;
use crate::master::moves::replicas::{Deletion, delete_data_replica, makes_way};
use crate::master::nodes::heartbeat::send_heartbeat_now;
use crate::model::{Actor, PartitionKey, PartitionKind, Task};
use crate::mutants::mutant;
use crate::plan::cluster::capability::MOVES;
use crate::wire::reply::ApiError;
use futures::stream::{self, StreamExt};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::future::Future;
use std::time::Duration;

/// With the wait for the lost nodes' reports, clients wait no longer. What is not done by then is done at the next request.
const WITHIN: Duration = Duration::from_secs(15);
const AT_A_TIME: usize = 16;

/// What there is to do.
#[derive(Default)]
pub struct Work {
    /// The nodes that the operator has named.
    pub named: Vec<String>,
    pub broken: Vec<Broken>,
    pub missing: Vec<Broken>,
    pub incomplete: Vec<PartitionId>,
    pub incomplete_meta: BTreeMap<PartitionId, String>,
}

/// Takes the lost hosts off the partitions, one after the other, and begins one more replica of each
/// incomplete one. Returns why steps failed.
pub async fn carry_out(master: &Master, work: &Work) -> BTreeMap<PartitionKey, ApiError> {
    let (until, failed) = (master.env.now() + WITHIN, Mutex::new(BTreeMap::new()));
    let usable = work.broken.iter().filter(|it| !it.left.is_empty());
    let forced = usable.map(|it| (it, true)).chain(work.missing.iter().map(|it| (it, false)));
    let all = async {
        each(
            &failed,
            forced
                .map(|(it, is_forced)| (it.of, take_off(master, &Actor::Recover, it, is_forced)))
                .collect(),
        )
        .await;
        let data = work
            .incomplete
            .iter()
            .map(|id| ((PartitionKind::Data, *id), add(master, *id, &work.named)));
        each(&failed, data.collect()).await;
        let meta = work.incomplete_meta.iter();
        let meta = meta.map(|(id, on)| ((PartitionKind::Meta, *id), add_meta(master, *id, on)));
        each(&failed, meta.collect()).await;
    };
    let _ = master.env.until(until, all).await;
    failed.into_inner()
}

async fn each<F: Future<Output = Result<(), ApiError>>>(
    failed: &Mutex<BTreeMap<PartitionKey, ApiError>>,
    steps: Vec<(PartitionKey, F)>,
) {
    let take = |(of, step): (PartitionKey, F)| async move {
        if let Err(why) = step.await {
            failed.lock().insert(of, why);
        }
    };
    stream::iter(steps).for_each_concurrent(AT_A_TIME, take).await;
}

/// `is_forced`: the raft group has no majority. The survivors may hold less than the lost ones did, but
/// nothing better is left.
async fn take_off(
    master: &Master,
    actor: &Actor,
    broken: &Broken,
    is_forced: bool,
) -> Result<(), ApiError> {
    let (kind, id) = broken.of;
    // Without a replacement, only a restored quorum is worth the removal.
    if !is_forced {
        MOVES.require(&master.reports(), broken.left.iter().chain(&broken.lost))?;
    }
    if is_forced {
        may_be_forced(&master.moment().view(&master.reports()), broken)?;
    }
    let mut lost = broken.lost.clone();
    let under_way = || master.state().moves.get(&broken.of).cloned();
    // Its own removal of an earlier request comes first.
    lost.sort_by_key(|addr| under_way().is_none_or(|mv| mv.from != *addr));
    for addr in &lost {
        if kind == PartitionKind::Meta && !is_forced {
            delete_meta_replica(master, actor, id, addr, false).await?;
            continue;
        }
        let is_own =
            |mv: &crate::model::Move| mv.task == Task::Remove && mv.from == *addr && mv.raft_force;
        let yields = kind == PartitionKind::Data && makes_way(&master.state(), id, actor);
        let in_the_way = under_way().filter(|mv| is_forced && !is_own(mv) && !yields);
        if let Some(mv) = in_the_way.filter(|_| !mutant!("a move holds up the recovery")) {
            abandon(master, actor, &mv).await?;
        }
        if kind == PartitionKind::Meta {
            force_out_meta_replica(master, actor, id, addr).await?;
        } else if master.state().data_partitions.get(&id).is_some_and(|dp| dp.has_host(addr)) {
            delete_data_replica(
                master,
                actor,
                id,
                addr,
                Deletion { raft_force: is_forced, force: true },
            )
            .await?;
        }
    }
    // They may lead alone now, and say so in their next reports.
    broken.left.iter().for_each(|left| send_heartbeat_now(master, kind, left));
    Ok(())
}

/// A node that runs gets its replica again.
async fn add_meta(master: &Master, id: PartitionId, on: &str) -> Result<(), ApiError> {
    let (state, now) = (master.state(), master.env.now().0);
    let is_free = state.meta_partitions.get(&id).is_some_and(|it| !it.has_host(on));
    match master.reports().liveness(PartitionKind::Meta, on, now).is_active() && is_free {
        true => add_meta_replica(master, &Actor::Recover, id, on).await,
        false if state.moves.contains_key(&(PartitionKind::Meta, id)) => Ok(()),
        false => add_any_meta_replica(master, &Actor::Recover, id, on).await,
    }
}

async fn add(master: &Master, id: PartitionId, named: &[String]) -> Result<(), ApiError> {
    let state = master.state();
    match state.data_partitions.get(&id).zip(state.moves.get(&(PartitionKind::Data, id))) {
        Some(_) if makes_way(&state, id, &Actor::Recover) => {}
        Some((dp, mv)) if holds_up(dp, mv, named) => abandon(master, &Actor::Recover, mv).await?,
        Some(_) => return Ok(()),
        None => {}
    }
    add_one(master, &Actor::Recover, id).await
}
