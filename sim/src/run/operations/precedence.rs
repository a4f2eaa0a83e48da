//! O10: healing comes before an operator's queued moves, which resume afterwards.

use super::desk::{Desk, REPORTED_WITHIN};
use super::{Judged, VOLUME};
use crate::checks::waits::Work;
use crate::nodes::Kind;
use cfs_master::ids::PartitionId;
use cfs_master::model::{DecommissionStatus, PartitionKind};

const OWN: &str = "urgent";
/// The masters have noticed a dead node by then.
const DOWN_AFTER: u64 = 25;

impl Desk {
    /// A host dies, and another replica of its partition is to be moved: alone, or with its disk.
    pub(super) async fn drain_beside_dead(&mut self) -> Judged {
        let (id, hosts) = self.own_partition(OWN, 3).await?;
        let (dead, healthy) = (&hosts[0], &hosts[1]);
        let has_pairs = self.holders(Kind::Data, VOLUME).values().any(|it| it.len() < 3);
        // A second spare node takes the replica that is moved.
        if self.options.zones > 1 || has_pairs {
            return self.delete(OWN).await;
        }
        self.stop(dead);
        self.pass(DOWN_AFTER).await?;
        let disk = self.fleet().held(healthy).remove(&id).unwrap_or_default();
        let is_drain = self.stream.chance(500);
        self.order(&match is_drain {
            true => format!("/disk/decommission?addr={healthy}&disk={disk}"),
            false => format!("/dataPartition/decommission?id={id}&addr={healthy}"),
        })
        .await?;
        self.pass(2 * REPORTED_WITHIN).await?;
        let check = self.order("/fsck?format=json").await?;
        self.expect(
            check["Found"]
                .as_array()
                .into_iter()
                .flatten()
                .any(|it| it["Kind"] == "dp" && it["PartitionID"] == id),
            format!("fsck names partition {id}, whose move is only queued: {check}"),
        )?;
        self.pilot("set?duty=heal&mode=on").await?;
        self.pilot(&format!("approve?node={dead}")).await?;
        let has_left =
            |it: &Self, host: &str| !it.state().data_partitions[&PartitionId(id)].has_host(host);
        self.until("the dead replica is replaced", |it| has_left(it, dead)).await?;
        self.fails_over = self.stream.chance(300);
        let is_over = |it: &Self| {
            let mut drains = it.state().decommission_disks.values().filter(|_| is_drain);
            has_left(it, healthy)
                && it.state().moves.is_empty()
                && drains.all(|it| it.decommission_status != DecommissionStatus::RUNNING)
        };
        self.until("the queued moves resume and end", is_over).await?;
        self.fails_over = false;
        if is_drain {
            let left = self.held(healthy, Some(&disk));
            let stayed = self
                .state()
                .data_partitions_on(healthy)
                .find(|it| left.contains(&it.partition_id.0));
            self.expect(stayed.is_none(), format!("the disk is drained: {stayed:?}"))?;
            self.order(&format!("/disk/recommission?addr={healthy}&disk={disk}")).await?;
        }
        self.pilot("set?duty=heal&mode=advise").await?;
        self.start(dead);
        self.is_complete(OWN)?;
        self.delete(OWN).await
    }

    /// One of two replicas is lost. The survivor is copied only if the operator has allowed that.
    pub(super) async fn heal_pair(&mut self) -> Judged {
        if self.options.zones > 1 {
            return Ok(());
        }
        let (id, hosts) = self.own_partition(OWN, 2).await?;
        let first = self.stream.below(2) as usize;
        let (dead, survivor) = (hosts[first].clone(), &hosts[1 - first]);
        if self.stream.chance(500) {
            // The survivor is unreachable while the other restarts, but loses nothing.
            let host = self.host_of(survivor);
            self.cluster.world().pause(host);
            self.stop(&dead);
            self.start(&dead);
            self.pass(DOWN_AFTER + REPORTED_WITHIN).await?;
            self.cluster.world().resume(host);
        }
        self.stop(&dead);
        self.pass(DOWN_AFTER).await?;
        self.pilot("set?duty=heal&mode=on").await?;
        self.pilot(&format!("approve?node={dead}")).await?;
        self.pass(2 * DOWN_AFTER).await?;
        self.moves_end_or_wait().await?;
        self.expect(self.hosts_of(id) == hosts, "no raft group is forced by default")?;
        self.pilot("set?healPairs=true").await?;
        // A survivor that has restarted may have lost an overwrite, so it may not be forced.
        let began = self.env.wall().secs() - self.now().as_secs() as i64;
        let mut restarted = self.fleet().working();
        restarted.retain(|addr, (started, _)| *addr != dead && *started > began + 10);
        let is_healed = |it: &Self| {
            it.state().moves.is_empty()
                && it.state().data_partitions_on(&dead).all(|dp| {
                    dp.hosts.len() == 2
                        && dp.hosts.iter().any(|host| restarted.contains_key(host))
                        && it.stands(&Work::Repair(
                            (PartitionKind::Data, dp.partition_id),
                            dead.clone(),
                        ))
                })
        };
        self.until("the survivors are copied", is_healed).await?;
        self.expect(self.hosts_of(id).len() == 2, "the partition has two replicas again")?;
        self.pilot("set?duty=heal&mode=advise&healPairs=false").await?;
        self.start(&dead);
        self.is_complete(OWN)?;
        self.delete(OWN).await
    }

    /// Leftovers on a dead node stay.
    async fn moves_end_or_wait(&mut self) -> Judged {
        self.until("all moves end", |it| it.state().moves.is_empty()).await
    }
}
