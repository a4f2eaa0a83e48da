//! O11: a finished move is copied once, and serves no stale bytes meanwhile.

use super::desk::{Desk, CHECKED_WITHIN, REPORTED_WITHIN};
use super::{Judged, VOLUME};
use crate::nodes::{Kind, Write};
use cfs_master::ids::PartitionId;
use std::time::Duration;

const OWN: &str = "stored";
/// Clients keep the hosts of a partition for this long.
const VIEW_KEPT_FOR: u64 = 60;

impl Desk {
    /// Creates a volume. Returns a data partition of it that has small files, and its hosts.
    pub(super) async fn own_partition(
        &mut self,
        volume: &str,
        replicas: u8,
    ) -> Judged<(u64, Vec<String>)> {
        self.create(volume, &format!("dpCount=3&replicaNum={replicas}&{}", self.zones(false)))
            .await?;
        self.pass(REPORTED_WITHIN).await?;
        let id =
            self.holders(Kind::Data, volume).into_keys().find(|id| id % 3 != 0).unwrap_or_default();
        Ok((id, self.hosts_of(id)))
    }

    pub(super) fn hosts_of(&self, id: u64) -> Vec<String> {
        self.state().data_partitions[&PartitionId(id)].hosts.to_vec()
    }

    pub(super) fn write(&mut self, id: u64, hosts: &[String], write: Write) -> bool {
        let draw = self.stream.below(u64::MAX);
        self.fleet().write(self.env.wall().0, id, hosts, write, draw)
    }

    /// A meta replica moves to a node that cannot store it at first.
    pub(super) async fn store_meta(&mut self) -> Judged {
        self.create(OWN, &format!("dpCount=3&{}", self.zones(false))).await?;
        self.pass(CHECKED_WITHIN).await?;
        let (id, hosts) = self.holders(Kind::Meta, OWN).pop_first().unwrap_or_default();
        let all: Vec<String> = self.nodes(Kind::Meta).into_iter().map(|it| it.addr).collect();
        all.iter().for_each(|addr| self.fleet().fail_to_store(addr, true));
        self.order(&format!("/metaPartition/decommission?id={id}&addr={}", hosts[0])).await?;
        self.pass(CHECKED_WITHIN).await?;
        self.expect(self.held(&hosts[0], None).contains(&id), "the old replica stays")?;
        all.iter().for_each(|addr| self.fleet().fail_to_store(addr, false));
        self.moves_end().await?;
        self.expect(!self.held(&hosts[0], None).contains(&id), "the old replica has left")?;
        self.delete(OWN).await
    }

    /// A replica is deleted and added again on its node, while a client reads from the old hosts.
    pub(super) async fn return_replica(&mut self) -> Judged {
        let (id, hosts) = self.own_partition(OWN, 3).await?;
        let node = &hosts[2];
        self.order(&format!("/dataReplica/delete?id={id}&addr={node}")).await?;
        self.moves_end().await?;
        self.order(&format!("/dataReplica/add?id={id}&addr={node}")).await?;
        for _ in 0..VIEW_KEPT_FOR {
            self.write(id, &hosts, Write::Overwrite);
            let is_stale = self.fleet().serves_wrong_bytes(node, id);
            self.expect(!is_stale, format!("{node} serves no stale bytes of partition {id}"))?;
            self.pass(1).await?;
        }
        self.moves_end().await?;
        self.is_complete(OWN)?;
        self.delete(OWN).await
    }

    /// A copy outlasts its request.
    pub(super) async fn copy_slowly(&mut self) -> Judged {
        let (id, hosts) = self.own_partition(OWN, 3).await?;
        let (all, writer) = (self.nodes(Kind::Data), self.writer.take());
        let page_takes = *self.stream.pick(&[1, 20]);
        all.iter().for_each(|it| {
            self.fleet().copy_slowly(&it.addr, Some(Duration::from_secs(page_takes)))
        });
        self.order(&format!("/dataPartition/decommission?id={id}&addr={}", hosts[2])).await?;
        let has_left = |it: &Self| !it.hosts_of(id).contains(&hosts[2]);
        self.until("the old replica leaves", has_left).await?;
        all.iter().for_each(|it| self.fleet().copy_slowly(&it.addr, None));
        let new = self.hosts_of(id).into_iter().find(|it| !hosts.contains(it)).unwrap_or_default();

        let (copied, held) =
            (self.fleet().bytes_copied(&new, id), self.fleet().bytes_on_disk(&new, id));
        self.expect(copied <= held, format!("{held} bytes are not copied as {copied}"))?;

        self.moves_end().await?;
        self.is_complete(OWN)?;
        self.is_complete(VOLUME)?;
        self.writer = writer;
        self.delete(OWN).await
    }
}
