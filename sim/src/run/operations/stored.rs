//! O11: a finished move is on disk, is copied once, and serves no stale bytes meanwhile.

use super::desk::{Desk, CHECKED_WITHIN};
use super::{Judged, VOLUME};
use crate::nodes::{Kind, Write};
use std::time::Duration;

const OWN: &str = "stored";
/// Clients keep the hosts of a partition for this long.
const VIEW_KEPT_FOR: u64 = 60;

impl Desk {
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

    /// A copy outlasts its request. Its target loses power as soon as the old replica has left.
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
        self.stop(&new);
        self.fleet().lose_power(&new, self.env.wall().0);
        self.start(&new);
        self.moves_end().await?;
        self.is_complete(OWN)?;
        self.is_complete(VOLUME)?;
        self.writer = writer;
        self.delete(OWN).await
    }
}
