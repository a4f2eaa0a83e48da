//! Hazards for the namespace.

use crate::nodes::{Kind, Mishap};
use crate::run::operations::desk::{Desk, REPORTED_WITHIN};
use crate::run::operations::{Judged, VOLUME};
use cfs_master::ids::PartitionId;
use cfs_master::wire::opcode::Opcode;

/// More than any split leaves to spare.
const INODES_MAX: u64 = 12_000_000;

impl Desk {
    pub(super) fn meta_hosts(&self, id: u64) -> Vec<String> {
        self.state().meta_partitions[&PartitionId(id)].hosts.to_vec()
    }

    fn any_meta_partition(&mut self) -> u64 {
        let all = Vec::from_iter(self.holders(Kind::Meta, VOLUME).into_keys());
        *self.stream.pick(&all)
    }

    /// A replica loses its contents. The operator, who does not know, transfers leaders and moves the others.
    pub(super) async fn move_beside_wiped_replica(&mut self) -> Judged {
        let id = self.any_meta_partition();
        let names = self.stream.range(1, 500);
        self.fleet().add_names(id, names, 0);
        self.pass(REPORTED_WITHIN).await?;
        let mut hosts = self.meta_hosts(id);
        let wrong = hosts.remove(self.stream.below(3) as usize);
        self.fleet().wipe_names(&wrong, id);
        for host in hosts {
            let pause = self.stream.below(30);
            self.pass(pause).await?;
            if self.stream.chance(700) {
                self.ask(&format!("/metaPartition/changeleader?id={id}&addr={wrong}")).await;
                self.pass(REPORTED_WITHIN).await?;
            }
            self.fleet().add_names(id, 1, 0);
            self.ask(&format!("/metaPartition/decommission?id={id}&addr={host}")).await;
            self.moves_end().await?;
        }
        // The autopilot may replace it between two requests.
        let (target, since) =
            (format!("/metaPartition/decommission?id={id}&addr={wrong}"), self.now());
        while self.meta_hosts(id).contains(&wrong)
            && let Err(missed) = self.order(&target).await
        {
            self.persist(since, &missed, REPORTED_WITHIN).await?;
        }
        self.moves_end().await?;
        let parts =
            self.nodes(Kind::Meta).into_iter().filter_map(|it| Some(it.parts.get(&id)?.names));
        let counts = Vec::from_iter(parts);
        self.expect(counts == [counts[0]; 3], format!("three replicas are whole: {counts:?}"))
    }

    /// The last partition is split while clients take inodes, and its reports or the request are lost.
    pub(super) async fn split_unseen(&mut self) -> Judged {
        let all = self.holders(Kind::Meta, VOLUME);
        let last = all.keys().copied().max().unwrap_or_default();
        for host in self.meta_hosts(last) {
            let (opcode, mishap) = *self.stream.pick(&[
                (Opcode::META_NODE_HEARTBEAT, Mishap::LoseReport),
                (Opcode::META_NODE_HEARTBEAT, Mishap::LoseReport),
                (Opcode::UPDATE_META_PARTITION, Mishap::LoseRequest),
            ]);
            self.fleet().mishap(Some(&host), opcode.0, mishap, 2);
        }
        for asks in [true, false, false] {
            let count = self.stream.below(INODES_MAX);
            self.fleet().take_inodes(last, count);
            if asks {
                self.ask(&format!("/metaPartition/create?name={VOLUME}&count=1")).await;
            }
            self.pass(1).await?;
        }
        self.fails_over = true;
        let has_split = |it: &Self| !it.state().meta_partitions[&PartitionId(last)].is_open();
        if self.state().meta_partitions[&PartitionId(last)].pending_end().is_some() {
            self.until("the split ends", has_split).await?;
        }
        Ok(())
    }

    /// A meta replica moves among nodes of v3.6.0, and the response to its removal is lost.
    pub(super) async fn move_with_lost_responses(&mut self) -> Judged {
        self.nodes(Kind::Meta).iter().for_each(|it| self.fleet().upgrade(&it.addr, ""));
        let id = self.any_meta_partition();
        let host = self.meta_hosts(id).remove(self.stream.below(3) as usize);
        let mishap = *self.stream.pick(&[Mishap::LoseReply, Mishap::Depose]);
        self.fleet().mishap(None, Opcode::REMOVE_META_PARTITION_RAFT_MEMBER.0, mishap, 1);
        self.ask(&format!("/metaPartition/decommission?id={id}&addr={host}")).await;
        self.fails_over = true;
        self.moves_end().await?;
        let has_three = |it: &Self| it.meta_hosts(id).len() == 3;
        self.until("the partition has three hosts", has_three).await
    }
}
