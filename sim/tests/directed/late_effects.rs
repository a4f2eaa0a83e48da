//! Requests that take effect later than they seem to: after an error, after a timeout, or after their
//! volume was marked deleted.

use crate::support::led;
use crate::support::partition::{on_partition, AGED};
use cfs_master::ids::PartitionId;
use cfs_master::master::users::update_user_policy;
use cfs_master::model::Phase;
use cfs_master::wire::opcode::Opcode;
use cfs_sim::nodes::{Kind, Mishap, Write};
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);

#[test]
fn a_member_that_joined_despite_a_deposed_leaders_error_is_removed_again() {
    on_partition(AGED, |it| async move {
        let fleet = it.cluster.fleet();
        fleet.mishap(None, Opcode::ADD_DATA_PARTITION_RAFT_MEMBER.0, Mishap::Depose, 1);
        it.decommission("").await;
        it.cluster.world().sleep(SEC * 20).await;
        let state = led(&it.cluster).await.1;
        let dp = &state.data_partitions[&PartitionId(it.id)];
        assert!(!state.moves.values().next().unwrap().attempts.is_empty(), "the attempt failed");
        for node in fleet.dump().iter().filter(|it| it.kind == Kind::Data && dp.has_host(&it.addr))
        {
            let members = &node.parts[&it.id].peers;
            assert!(members.iter().all(|peer| dp.has_host(&peer.addr)), "{members:?}");
        }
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
