//! Requests that take effect later than they seem to: after an error, after a timeout, or after their
//! volume was marked deleted.

use crate::support::partition::{AGED, OnPartition, on_partition};
use crate::support::{led, reply};
use cfs_master::ids::PartitionId;
use cfs_master::master::access::users::update_user_policy;
use cfs_master::model::{DecommissionStatus, PartitionKind, Phase};
use cfs_master::wire::opcode::Opcode;
use cfs_sim::nodes::{Kind, Mishap, Write};
use serde_json::json;
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);

async fn assert_rolled_back(it: &OnPartition) {
    let fleet = it.cluster.fleet();
    let state = led(&it.cluster).await.1;
    let dp = &state.data_partitions[&PartitionId(it.id)];
    let mv = state.moves.values().next().unwrap();
    let failed = mv.attempts.first().expect("the attempt failed");
    let why = reply(&it.cluster, &it.env, &format!("/why?move={}&format=json", mv.number)).await;
    assert!(why.to_string().contains(&format!("an attempt on {} failed", failed.to)), "{why}");
    for node in fleet.dump().iter().filter(|it| it.kind == Kind::Data && dp.has_host(&it.addr)) {
        let members = &node.parts[&it.id].peers;
        assert!(
            members.iter().all(|peer| dp.has_host(&peer.addr)),
            "a member is no host: {members:?}"
        );
    }
}

#[test]
fn a_member_that_joined_despite_a_deposed_leaders_error_is_removed_again() {
    on_partition(AGED, |it| async move {
        let fleet = it.cluster.fleet();
        fleet.mishap(None, Opcode::ADD_DATA_PARTITION_RAFT_MEMBER.0, Mishap::Depose, 1);
        it.decommission("").await;
        it.cluster.world().sleep(SEC * 20).await;
        assert_rolled_back(&it).await;
    });
}

#[test]
fn a_late_request_to_allow_appends_does_not_reach_the_next_move() {
    on_partition(AGED, |it| async move {
        let (fleet, world) = (it.cluster.fleet(), it.cluster.world());
        fleet.mishap(None, Opcode::SET_REPAIRING_STATUS.0, Mishap::DoLate(SEC * 60), 1);
        it.decommission("").await;
        it.until(Phase::Priming, false).await;
        it.until_moved(false).await;
        world.sleep(SEC * 15).await;
        assert!(fleet.is_late(), "the request is in flight");
        // The next replica stays unverified until long after that request.
        fleet.mishap(None, Opcode::NOTIFY_REPLICAS_TO_REPAIR.0, Mishap::Refuse, 1_000);
        it.decommission("").await;
        it.until(Phase::Priming, false).await;
        for _ in 0..60 {
            assert!(!it.write(Write::Append).await, "an append bypassed the new replica");
            world.sleep(SEC).await;
        }
    });
}

#[test]
fn permissions_granted_during_a_deletion_do_not_outlive_the_volume() {
    on_partition(AGED, |it| async move {
        it.ask("/admin/createVol?name=vol2&owner=bob&capacity=10").await;
        it.ask("/vol/delete?name=vol1&authKey=6384e2b2184bcbf58eccf10ca7a6563c").await;
        let master = it.cluster.master(led(&it.cluster).await.0).unwrap();
        let policy = ["perm:builtin:Writable".to_owned()];
        update_user_policy(&master, "bob", "vol1", &policy).await.unwrap();
        it.cluster.world().sleep(SEC * 90).await;
        let state = led(&it.cluster).await.1;
        assert!(state.volumes.values().all(|volume| volume.name != "vol1"));
        assert!(!state.users["bob"].policy.authorized_vols.contains_key("vol1"));
    });
}

#[test]
fn a_member_that_the_previous_leader_added_is_removed_again() {
    on_partition(AGED, |it| async move {
        let (fleet, add) = (it.cluster.fleet(), Opcode::ADD_DATA_PARTITION_RAFT_MEMBER);
        fleet.mishap(None, add.0, Mishap::AnswerLate(SEC * 20), 1);
        fleet.mishap(None, add.0, Mishap::Refuse, 1_000);
        it.decommission("").await;
        it.next_request(add).await;
        it.pass(1).await;
        it.cluster.fail_over();
        it.pass(25).await;
        assert_rolled_back(&it).await;
    });
}

#[test]
fn a_node_gets_no_replica_while_a_deletion_is_in_flight() {
    on_partition(AGED, |it| async move {
        let fleet = it.cluster.fleet();
        fleet.mishap(None, Opcode::DELETE_DATA_PARTITION.0, Mishap::DoLate(SEC * 110), 1);
        it.decommission("").await;
        let old = it.until_moved(false).await.last.from;
        it.pass(10).await;
        fleet.take_log();
        let hosts = it.hosts().await;
        let spare = fleet.addrs().into_iter().find(|it| *it != old && !hosts.contains(it)).unwrap();
        it.ask(&format!("/admin/setNodeRdOnly?addr={spare}&nodeType=2&rdOnly=true")).await;
        // It may be the last writable one now, and would wait for that.
        it.ask(&format!("/admin/setDpRdOnly?id={}&rdOnly=true", it.id)).await;
        it.decommission("").await;
        it.pass(50).await;
        assert!(fleet.is_late());
        let add = Opcode::ADD_DATA_PARTITION_RAFT_MEMBER.0;
        assert!(fleet.take_log().iter().all(|it| it.op != add), "the node has joined again");
    });
}

/// One host reports a raft member that is no host. Returns that node, and a request to add another one.
async fn dispute_member(it: &OnPartition) -> (String, String) {
    let (fleet, id, state) = (it.cluster.fleet(), PartitionId(it.id), led(&it.cluster).await.1);
    let dp = &state.data_partitions[&id];
    let mut others = fleet.addrs().into_iter().filter(|addr| !dp.has_host(addr));
    let (stray, target) = (others.next().unwrap(), others.next().unwrap());
    let mut members = dp.peers.to_vec();
    members.extend(state.peer(PartitionKind::Data, &stray));
    it.report(&dp.hosts[1], it.id, "LocalPeers", json!(members));
    it.pass(10).await;
    (stray, format!("/dataReplica/add?id={id}&addr={target}"))
}

async fn assert_leftover(it: &OnPartition, addr: String) {
    let (state, key) = (led(&it.cluster).await.1, (PartitionKind::Data, PartitionId(it.id), addr));
    assert!(state.leftovers.contains_key(&key), "no leftover");
}

/// Only a leftover keeps the node from becoming a host, which the late request would expel.
#[test]
fn a_forced_removal_in_flight_has_a_leftover() {
    on_partition(AGED, |it| async move {
        let (stray, add) = dispute_member(&it).await;
        let judged = async {
            it.next_request(Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER).await;
            assert_leftover(&it, stray).await;
        };
        futures::future::join(reply(&it.cluster, &it.env, &add), judged).await;
    });
}

/// Like `recover`, the caller asks again as soon as an addition has failed.
#[test]
fn retried_additions_let_a_disputed_member_be_removed() {
    on_partition(AGED, |it| async move {
        let (stray, add) = dispute_member(&it).await;
        let until = it.env.now() + SEC * 120;
        while it.env.now() < until {
            reply(&it.cluster, &it.env, &add).await;
            if led(&it.cluster).await.1.moves.is_empty() {
                it.ask(&format!("/dataPartition/resetDecommissionStatus?id={}", it.id)).await;
            }
            it.pass(1).await;
        }
        assert_leftover(&it, stray).await;
    });
}

/// A node without the replica confirms any removal.
#[test]
fn a_rollback_through_a_leader_that_has_lost_its_replica_is_repeated() {
    on_partition(AGED, |it| async move {
        it.decommission("").await;
        let mv = it.until(Phase::Verifying, false).await;
        it.pass(10).await;
        let fleet = it.cluster.fleet();
        fleet.lose_replica(&fleet.leader_of(Kind::Data, it.id).unwrap(), it.id);
        it.ask(&format!("/moves/cancel?number={}", mv.number)).await;
        it.pass(120).await;
        assert!(!it.hosts().await.contains(&mv.to.addr));
        assert!(fleet.leader_of(Kind::Data, it.id).is_some(), "the raft group has no quorum");
    });
}

#[test]
fn a_drain_does_not_succeed_beside_a_replica_that_it_has_missed() {
    on_partition(AGED, |it| async move {
        let fleet = it.cluster.fleet();
        fleet.mishap(None, Opcode::CREATE_DATA_PARTITION.0, Mishap::AnswerLate(SEC * 20), 3);
        let drain = async {
            let new = it.find(false, |state| state.create_intents.values().next().cloned()).await;
            let addr = new.hosts[0].clone();
            // The new replica is alone on its disk, so the drain does not know that disk.
            for id in fleet.held(&addr).into_keys().filter(|id| *id != new.id.0) {
                it.report(&addr, id, "DiskPath", "/disk3");
            }
            it.pass(8).await;
            it.ask(&format!("/dataNode/decommission?addr={addr}")).await;
            addr
        };
        let creation = it.ask("/dataPartition/create?name=vol1&count=1&force=true");
        let (_, addr) = futures::future::join(creation, drain).await;
        let endings = [DecommissionStatus::SUCCESS, DecommissionStatus::FAIL];
        let status = it
            .find(false, |state| {
                Some(state.data_node_by_addr(&addr)?.decommission_status)
                    .filter(|it| endings.contains(it))
            })
            .await;
        assert!(
            status != DecommissionStatus::SUCCESS || fleet.held(&addr).is_empty(),
            "a replica is left"
        );
    });
}

#[test]
fn a_success_that_no_client_has_received_is_not_told_once_it_is_undone() {
    on_partition(AGED, |it| async move {
        let host = it.hosts().await.remove(2);
        let [delete, add] =
            ["delete", "add"].map(|verb| format!("/dataReplica/{verb}?id={}&addr={host}", it.id));
        let remove = Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER.0;
        it.cluster.fleet().mishap(None, remove, Mishap::AnswerLate(SEC * 27), 1);
        assert_ne!(reply(&it.cluster, &it.env, &delete).await["code"], 0);
        it.pass(60).await;
        it.ask(&add).await;
        it.until_moved(false).await;
        it.ask(&delete).await;
        assert!(!it.hosts().await.contains(&host), "the replica is still there");
    });
}
