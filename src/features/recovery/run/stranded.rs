//! Rebuilds a raft group from its last running replica. `heal` then adds new ones.

use super::take_off;
use crate::env::Mono;
use crate::features::recovery::rules::Broken;
use crate::features::recovery::rules::stranded::{Step, steps};
use crate::ids::{PartitionId, Term};
use crate::master::Master;
use crate::master::replicas::cleanup::still_leads;
use crate::master::replicas::probes;
use crate::master::replicas::replica::Replicas;
use crate::model::{Actor, DataPartition, Duty};
use crate::wire::reply::{ApiError, errors};
use futures::stream::{self, StreamExt};
use std::collections::BTreeMap;
use std::time::Duration;

const A_ROUND_MAX: usize = 64;
/// A replica that is alone has elected itself by then.
const LEADS_WITHIN: Duration = Duration::from_secs(20);
/// Clients may lose overwrites between the election and the probe.
const PROBE_PAUSE: Duration = Duration::from_millis(100);
const TRIED_AGAIN_AFTER: Duration = Duration::from_mins(10);

/// When the last replica of each partition was last to lead alone.
#[derive(Default)]
pub(crate) struct Trials(BTreeMap<PartitionId, Mono>);

pub(crate) async fn round(master: &Master, term: Term) {
    if master.live().reports.probed.is_empty() {
        return;
    }
    let (moment, reports, now) = (master.moment(), master.reports(), master.env.now());
    let mut due = steps(&moment.view(&reports));
    {
        let Trials(trials) = &mut master.live().features.trials;
        trials.retain(|_, at| now.since(*at) < TRIED_AGAIN_AFTER);
        let is_trial = |step: &Step| matches!(step, Step::Isolate(_));
        due.retain(|(dp, step)| !is_trial(step) || !trials.contains_key(&dp.partition_id));
        due.truncate(A_ROUND_MAX);
        trials.extend(due.iter().filter(|it| is_trial(&it.1)).map(|it| (it.0.partition_id, now)));
    }
    if due.is_empty() || !still_leads(master, term).await {
        return;
    }
    let take = async |(dp, step): (&DataPartition, Step)| {
        if let Err(why) = take_step(master, term, dp, &step).await {
            let partition = dp.partition_id.0;
            tracing::warn!(partition, %why, "failed to rebuild a raft group: will retry");
        }
    };
    stream::iter(due).for_each_concurrent(None, take).await;
}

async fn take_step(
    master: &Master,
    term: Term,
    dp: &DataPartition,
    step: &Step,
) -> Result<(), ApiError> {
    let replicas = Replicas { master, id: dp.partition_id };
    let broken = match step {
        Step::Rejoin(host) => return replicas.reset_members(host, dp, |_| true).await,
        Step::Remove(broken) => broken,
        Step::Isolate(broken) => {
            if let Err(why) = lead_alone(master, term, dp, broken).await {
                // Another leader may have gone on from here.
                if still_leads(master, term).await {
                    replicas.reset_members(&broken.left[0], dp, |_| true).await?;
                }
                return Err(why);
            }
            broken
        }
    };
    tracing::warn!(
        partition = dp.partition_id.0,
        from = broken.left[0],
        "rebuilding a raft group from its last running replica; the other replicas stay as backups"
    );
    take_off(master, &Actor::Autopilot(Duty::Heal), broken, true).await
}

async fn lead_alone(
    master: &Master,
    term: Term,
    dp: &DataPartition,
    broken: &Broken,
) -> Result<(), ApiError> {
    let (env, id) = (&master.env, dp.partition_id);
    let survivor = &broken.left[0];
    // A forced removal would race with the replica's elections inside the node.
    Replicas { master, id }.reset_members(survivor, dp, |it| it == survivor).await?;
    let until = env.now() + LEADS_WITHIN;
    while env.now() < until {
        if probes::commits(master, term, id).await {
            return Ok(());
        }
        env.sleep(PROBE_PAUSE).await;
    }
    Err(errors::NO_LEADER
        .more("the raft log of every replica has a hole (docs/operating/power.md)"))
}
