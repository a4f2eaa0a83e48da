//! Watches the health of the cluster, and prepares a node for its restart.

use super::rules::health::{self, Health, Masters};
use super::rules::leaders::led_by;
use crate::limits;
use crate::master::heartbeat::send_heartbeat_now;
use crate::master::leaders::ask_to_lead;
use crate::master::Master;
use crate::model::{PartitionKind, Quiet};
use crate::wire::reply::Fault;
use futures::stream::{self, StreamExt};
use std::time::Duration;

/// Clients wait no longer for a reply.
const WITHIN: Duration = Duration::from_secs(20);
const AT_A_TIME: usize = 16;
/// A node has reported its leaders again by then.
const LOOKS_AGAIN_AFTER: Duration = Duration::from_secs(2);

/// What needs care now, and since when.
pub fn health(master: &Master) -> Health {
    let moment = master.moment();
    let (reports, found) = {
        let live = master.live();
        (live.reports.clone(), live.found.clone())
    };
    let clocks = master.members().into_iter().filter_map(|it| Some((it.addr, it.clock_ahead?)));
    let old = master.live().old_masters.clone();
    let others = Masters { silent: master.silent_masters(), clocks: clocks.collect(), old };
    let mut health = health::of(&moment.view(&reports), &found, &others);
    master.live().features.onsets.date(&mut health.problems, moment.now);
    health
}

/// Asks other replicas to lead what this node leads, until it leads nothing or time is up. Returns
/// how many partitions it led before, and leads now.
pub async fn relieve_of_leaders(master: &Master, addr: &str) -> (usize, usize) {
    let led = || led_by(&master.moment().view(&master.live().reports), addr);
    let until = master.env.now() + WITHIN;
    let mut left = led();
    let before = left.len();
    master.live().features.relieved.note(addr, &left, master.env.now().0);
    while !left.is_empty() && master.env.now() < until {
        let asking = stream::iter(&left).for_each_concurrent(AT_A_TIME, |one| async move {
            if let Some(to) = &one.to {
                ask_to_lead(master, (one.kind, one.id), to).await;
            }
        });
        if master.env.until(until, asking).await.is_err() {
            break;
        }
        send_heartbeat_now(master, PartitionKind::Data, addr);
        send_heartbeat_now(master, PartitionKind::Meta, addr);
        master.env.sleep(LOOKS_AGAIN_AFTER).await;
        left = led();
    }
    (before, left.len())
}

/// Lets leaders come back to nodes that were restarted.
pub async fn give_leaders_back(master: &Master) {
    let due = {
        let (moment, mut live) = (master.moment(), master.live());
        let live = &mut *live;
        live.features.relieved.due(&moment.view(&live.reports))
    };
    for (partition, addr) in due {
        ask_to_lead(master, partition, &addr).await;
    }
}

/// Leaves something out of the answers for a while, or no longer when `secs` is 0.
pub async fn leave_out(master: &Master, quiet: Quiet, secs: i64) -> Result<(), Fault> {
    let now = master.env.wall().secs();
    master
        .commit("leave out of health", |state, txn| {
            for old in state.quiets.values().filter(|old| old.until <= now) {
                txn.remove(&**old);
            }
            if secs == 0 {
                txn.remove(&quiet);
                return Ok(());
            }
            if state.quiets.len() >= limits::QUIETS_MAX {
                return Err(Fault::param(format!("there are {} already", limits::QUIETS_MAX)));
            }
            txn.put(Quiet { since: now, until: now + secs, ..quiet.clone() });
            Ok(())
        })
        .await
}
