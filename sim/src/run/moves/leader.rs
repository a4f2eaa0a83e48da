//! One term of a leader: heartbeats, and the loop that carries out moves and leftovers.

use super::Scene;
use super::wire::Hosts;
use crate::nodes::{Call, Heartbeat};
use cfs_master::limits::{CHECK_INTERVAL, HEARTBEAT_INTERVAL, MOVES_REST};
use cfs_master::marks::Branch;
use cfs_master::master::moves::changes::{make_unless_overtaken, peers};
use cfs_master::master::moves::decisions::Job;
use cfs_master::master::moves::replica_meta::{forgotten_members, unwanted_member};
use cfs_master::master::moves::{LeftoverKey, members};
use cfs_master::master::nodes::reported;
use cfs_master::model::{Move, PartitionKey, PartitionKind};
use cfs_master::plan::autopilot::{ROUND_INTERVAL, Senses};
use cfs_master::plan::cluster::reports::{
    Change, Repeats, apply_data_heartbeat, apply_meta_heartbeat,
};
use cfs_master::plan::moves::leftover::Step;
use cfs_master::plan::moves::{Action, AfterAnswer, MoveChange};
use futures::stream::{FuturesUnordered, StreamExt};
use std::collections::BTreeSet;
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A report is under way for this time.
const REPORT_TAKES: Duration = Duration::from_millis(300);

pub async fn lead(scene: Scene) {
    Branch::TermBegins.reach();
    let heartbeats =
        futures::future::join_all(scene.fleet.addrs().into_iter().map(|addr| hear(&scene, addr)));
    futures::future::join4(
        heartbeats,
        autopilot(&scene),
        remove_forgotten(&scene),
        execute(&scene),
    )
    .await;
}

async fn hear(scene: &Scene, addr: String) {
    scene.world.sleep(Duration::from_millis(scene.draw(2_000))).await;
    loop {
        let response =
            scene.fleet.is_reachable(&addr).then(|| scene.fleet.heartbeat(&addr, scene.wall()));
        scene.world.sleep(REPORT_TAKES).await;
        response.flatten().into_iter().for_each(|it| take_in(scene, &addr, it));
        scene.world.sleep(HEARTBEAT_INTERVAL - REPORT_TAKES).await;
    }
}

fn take_in(scene: &Scene, addr: &str, response: Heartbeat) {
    let changes = scene.decide(|it| match response {
        Heartbeat::Data(said) => {
            said.partition_reports
                .iter()
                .for_each(|of| it.reported(PartitionKind::Data, of.partition_id, addr));
            apply_data_heartbeat(it.moment, &mut it.live.reports, addr, *said, Repeats::default())
        }
        Heartbeat::Meta(said) => {
            said.meta_partition_reports
                .iter()
                .for_each(|of| it.reported(PartitionKind::Meta, of.partition_id, addr));
            apply_meta_heartbeat(it.moment, &mut it.live.reports, addr, *said)
        }
    });
    for change in changes {
        if let Change::Record(correction) = change {
            // What fails comes again with the next report.
            let _ = scene.commit(|_, txn| Ok(reported::record(txn, &correction)));
        }
    }
}

async fn remove_forgotten(scene: &Scene) {
    loop {
        scene.world.sleep(CHECK_INTERVAL).await;
        let _ = scene.commit(|it, txn| {
            let partitions = &it.cluster.state.data_partitions;
            for (id, addr) in forgotten_members(&it.cluster, partitions.keys().copied()) {
                txn.put(unwanted_member(&partitions[&id], &addr, it.cluster.wall_secs, it.term));
            }
            Ok(())
        });
    }
}

async fn autopilot(scene: &Scene) {
    let pilot = scene.store().live.pilot();
    loop {
        scene.world.sleep(ROUND_INTERVAL).await;
        let decided = scene.commit(|it, txn| {
            let mut pilot = pilot.lock();
            let probed = pilot
                .to_probe(&it.cluster)
                .into_iter()
                .map(|addr| (addr.clone(), scene.fleet.is_reachable(&addr)));
            let decision =
                pilot.round(&it.cluster, &Senses { probed: probed.collect(), ..Senses::default() });
            it.autopilot(txn, it.cluster.state, &decision).map(|_| decision)
        });
        let decision = decided.unwrap_or_default();
        decision
            .moves
            .iter()
            .for_each(|it| scene.note(format!("{:?} partition {}: {it:?}", it.key.0, it.key.1)));
        futures::future::join_all(
            decision.transfers.iter().map(|it| scene.send(&it.to, it.key, Call::Lead)),
        )
        .await;
    }
}

async fn execute(scene: &Scene) {
    let (mut busy, mut running) = (BTreeSet::new(), FuturesUnordered::new());
    loop {
        for job in scene.decide(|it| it.due(&busy)).0 {
            busy.insert(job.clone());
            running.push(work(scene, job));
        }
        let next_look = scene.world.now() + LOOK_EVERY;
        loop {
            tokio::select! {
                biased;
                Some(job) = running.next() => busy.remove(&job),
                () = scene.world.sleep_until(next_look) => break,
            };
        }
    }
}

async fn work(scene: &Scene, job: Job) -> Job {
    match &job {
        Job::Begin => {
            for (mv, change) in scene.decide(|it| it.beginnings()) {
                make(scene, &mv, &change);
            }
        }
        Job::Move(key) => work_on_move(scene, *key).await,
        Job::Leftover(key) => work_on_leftover(scene, key).await,
    }
    job
}

async fn work_on_move(scene: &Scene, key: PartitionKey) {
    while let Some((mv, next)) = scene.decide(|it| it.take_action(key)) {
        let went_on = match next {
            Action::Wait(..) | Action::Begin => return,
            Action::Change(change) => make(scene, &mv, &change),
            Action::Ask(ask) => {
                let request = format!("{ask:?}");
                scene.judge(scene.store().in_flight.asks(mv.number, &request, scene.world.now()));
                let answer = scene.ask(&mv, &ask).await;
                match scene.decide(|it| it.answered(&mv, &ask, answer)) {
                    AfterAnswer::Change(change) if !make(scene, &mv, &change) => {
                        Branch::StepNotCommitted.reach();
                        scene.decide(|it| it.doubt(&mv));
                        false
                    }
                    AfterAnswer::Change(_) => true,
                    _ => {
                        scene.store().in_flight.failed(mv.number, request, scene.world.now());
                        true
                    }
                }
            }
        };
        // A commit takes a moment, in which a fault can begin.
        scene.world.sleep(if went_on { MOVES_REST / 200 } else { MOVES_REST }).await;
    }
}

/// Commits a change of a move. False: that has failed, or its outcome is unknown.
fn make(scene: &Scene, mv: &Move, change: &MoveChange) -> bool {
    let (stamp, before) = (scene.decide(|it| it.stamp(mv, change)), peers(&scene.state(), mv));
    let made =
        scene.commit(|it, txn| make_unless_overtaken(it.cluster.state, txn, change, mv, &stamp));
    let doubt = if made.is_ok() { "" } else { ", not confirmed" };
    scene.note(format!(
        "{:?} partition {}: {:?} in {:?}: {change:?}{doubt}",
        mv.kind, mv.partition, mv.task, mv.phase
    ));
    made.map(|effect| scene.decide(|it| it.changed(mv, change, &effect, &before))).is_ok()
}

async fn work_on_leftover(scene: &Scene, key: &LeftoverKey) {
    let partition = (key.0, key.1);
    while let Some((left, step)) = scene.decide(|it| it.leftover(key)) {
        match step {
            Step::End => {
                scene.judge(scene.store().in_flight.cleared(partition, &key.2, scene.world.now()));
                scene.note(format!(
                    "{:?} partition {}: the leftover on {} is settled",
                    key.0, key.1, key.2
                ));
                let _ = scene.commit(|_, txn| {
                    txn.remove(&*left);
                    Ok(())
                });
                return;
            }
            Step::Ask => {
                let answer = scene.send(&left.addr, partition, Call::Delete).await;
                scene.decide(|it| it.deleted(&left, &answer));
            }
            Step::Expel => {
                let Some((via, force, peer)) = scene.decide(|it| it.expulsion(&left)) else {
                    return;
                };
                let hosts = Hosts { scene, key: partition, of: None };
                let answer = members::expel(&hosts, &via, &peer, force).await;
                scene.decide(|it| it.expelled(&left, force, &answer));
            }
        }
    }
}
