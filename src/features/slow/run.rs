//! Pings the nodes, publishes the marks, and transfers leaders.

use super::rules::{self, samples::Peer};
use crate::env::Purpose;
use crate::ids::Term;
use crate::master::Master;
use crate::master::replicas::cleanup::still_leads;
use crate::master::replicas::leaders::ask_to_lead;
use crate::model::own::slow::Marks;
use crate::model::{Duty, DutyMode, PartitionKind};
use crate::nodes::{CallError, ping};
use crate::plan::cluster::records::record_of;
use futures::future::join_all;
use std::time::Duration;

/// Without a random pause, rounds could always miss a stall that recurs regularly.
const PAUSE_MILLIS_MAX: u64 = 2_000;
const PING_TIMEOUT: Duration = Duration::from_secs(1);

pub async fn detect(master: &Master) {
    let pause = master.env.entropy.next_u64(Purpose::Request) % PAUSE_MILLIS_MAX;
    master.env.sleep(Duration::from_millis(pause)).await;
    // It would measure its own delays.
    if master.live().reports.lag.is_behind() {
        return;
    }
    let memory = master.live().features.slow.clone();
    let groups = match record_of(&master.state()).settings.mode(Duty::Slow) {
        DutyMode::Off => Vec::new(),
        _ => memory.lock().samples.next_round(&master.moment().view(&master.reports())),
    };
    let timed = join_all(
        groups.into_iter().map(|it| join_all(it.into_iter().map(|peer| time(master, peer)))),
    )
    .await;
    let marks = {
        let (moment, reports, samples) =
            (master.moment(), master.reports(), &mut memory.lock().samples);
        let cluster = moment.view(&reports);
        timed
            .into_iter()
            .for_each(|group| samples.add(&cluster, &Vec::from_iter(group.into_iter().flatten())));
        rules::judge(&cluster, samples)
    };
    publish(master, marks).await;
}

/// `None`: the connection has failed, which says nothing of speed.
async fn time(master: &Master, peer: Peer) -> Option<(Peer, Duration)> {
    let (began, request) =
        (master.env.now(), ping::request(peer.kind == PartitionKind::Meta, peer.partition));
    match master.env.until(began + PING_TIMEOUT, master.call_plain(&peer.addr, request)).await {
        Ok(Ok(_) | Err(CallError::Refused { .. })) | Err(_) => {
            Some((peer, master.env.now().since(began)))
        }
        Ok(Err(_)) => None,
    }
}

/// Stores the marks for the next leader, and has the views of their volumes rebuilt.
async fn publish(master: &Master, marks: Marks) {
    let before = master.live().reports.slow().clone();
    if marks == before {
        return;
    }
    if let Err(why) = master.edit_autopilot("slow nodes", |it| it.slow.clone_from(&marks)).await {
        return tracing::info!(%why, "failed to record slow nodes: will retry");
    }
    let (state, mut live) = (master.state(), master.live());
    for dp in
        before.avoided().chain(marks.avoided()).flat_map(|it| state.data_partitions_on(&it.node))
    {
        live.changed.note(dp.vol_id, master.env.now().0);
    }
    for device in before.avoided().filter(|it| !marks.avoids_node(&it.node)) {
        live.reports.offer_again(&device.node, master.env.now().0);
    }
    live.reports.set_slow(marks);
}

pub async fn move_leaders(master: &Master, term: Term) {
    let memory = master.live().features.slow.clone();
    let transfers = memory.lock().leaders.next(&master.moment().view(&master.reports()));
    if !transfers.is_empty() && still_leads(master, term).await {
        join_all(transfers.iter().map(|(key, to)| ask_to_lead(master, *key, to))).await;
    }
}
