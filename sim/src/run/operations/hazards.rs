//! O21: ordinary changes, after which nodes would destroy data if the master let them. The checks of every run
//! judge the bytes and the namespace. Each hazard only adds that the cluster works again.

mod metadata;
mod power;
mod volumes;

use super::desk::{Desk, REPORTED_WITHIN};
use super::{Judged, VOLUME};
use crate::nodes::{Kind, MOUNTS, Write};
use cfs_master::ids::PartitionId;

impl Desk {
    pub(super) async fn meet_hazard(&mut self) -> Judged {
        let has_raft_hazards = (500..880).contains(&(self.options.seed % 1_000));
        match self.stream.below(if has_raft_hazards { 20 } else { 12 }) {
            0 => self.remount().await,
            1 => self.readdress().await,
            2 => self.move_after_deletions().await,
            3 => self.block_raft().await,
            4..=5 => self.move_beside_wiped_replica().await,
            6..=7 => self.split_unseen().await,
            8 => self.move_with_lost_responses().await,
            9 => self.delete_and_undo().await,
            10 => self.reuse_name().await,
            11 => self.shrink_unreported().await,
            12..=14 => self.cut_power().await,
            15..=16 => self.cut_meta_power().await,
            _ => self.close_raft_ports().await,
        }
    }

    /// All nodes of a kind, or some of them. At least two.
    fn some_nodes(&mut self, kind: Kind) -> Vec<String> {
        let mut all = Vec::from_iter(self.nodes(kind).into_iter().map(|it| it.addr));
        let first = self.stream.below(all.len() as u64) as usize;
        all.rotate_left(first);
        all.truncate(self.stream.range(2, all.len() as u64) as usize);
        all
    }

    /// Repeats a request until it is accepted.
    async fn insist(&mut self, target: &str) -> Judged {
        let since = self.now();
        while let Err(missed) = self.order(target).await {
            self.persist(since, &missed, REPORTED_WITHIN).await?;
        }
        Ok(())
    }

    /// Starts the nodes, and lets them report.
    async fn start_again(&mut self, nodes: &[String]) -> Judged {
        nodes.iter().for_each(|addr| self.start(addr));
        self.pass(3 * REPORTED_WITHIN).await
    }

    /// Disks get other paths, or each other's.
    async fn remount(&mut self) -> Judged {
        let nodes = self.some_nodes(Kind::Data);
        for addr in &nodes {
            self.stop(addr);
            let mounts = *self.stream.pick(&MOUNTS);
            self.fleet().remount(addr, mounts);
        }
        let down_for = self.stream.range(1, 40);
        self.pass(down_for).await?;
        self.start_again(&nodes).await
    }

    /// A node starts with a new address, or with that of another one.
    async fn readdress(&mut self) -> Judged {
        let kind = *self.stream.pick(&[Kind::Data, Kind::Meta]);
        let nodes = self.some_nodes(kind);
        nodes.iter().for_each(|addr| self.stop(addr));
        let is_new = self.stream.chance(500);
        let down_for = self.stream.range(1, 40);
        self.pass(down_for).await?;
        let port = nodes[0].rsplit(':').next().unwrap_or_default();
        let other = if is_new { format!("10.250.0.1:{port}") } else { nodes[1].clone() };
        let has_started = self.fleet().start_once_as(&self.env, &nodes[0], &other).await;
        self.expect(has_started, format!("{} starts as {other}", nodes[0]))?;
        self.start_again(&nodes).await?;
        if is_new {
            let route = if kind == Kind::Data { "dataNode" } else { "metaNode" };
            self.order(&format!("/{route}/decommission?addr={other}")).await?;
            let is_gone = |it: &Self| {
                let state = it.state();
                state.data_node_by_addr(&other).is_none()
                    && state.meta_node_by_addr(&other).is_none()
            };
            self.until("the other address is forgotten", is_gone).await?;
        }
        Ok(())
    }

    /// The newest files of a partition are deleted, all its replicas move, and new files are written.
    async fn move_after_deletions(&mut self) -> Judged {
        let all = Vec::from_iter(self.holders(Kind::Data, VOLUME).into_keys());
        let id = *self.stream.pick(&all);
        let hosts = |it: &Self| it.state().data_partitions[&PartitionId(id)].hosts.to_vec();
        // Its files would keep the highest number in use.
        let writer = self.writer.take();
        let count = self.stream.range(1, 4) as usize;
        for write in [Write::Append, Write::Delete] {
            (0..count).for_each(|_| {
                _ = self.fleet().write(self.env.wall().0, id, &hosts(self), write, 0)
            });
        }
        for host in hosts(self) {
            let target = format!("/dataPartition/decommission?id={id}&addr={host}");
            self.insist(&target).await?;
            let has_left = |it: &Self| !hosts(it).contains(&host);
            self.until("the replica has moved", has_left).await?;
            self.moves_end().await?;
        }
        self.pass(REPORTED_WITHIN).await?;
        self.fleet().write(self.env.wall().0, id, &hosts(self), Write::Append, 0);
        self.writer = writer;
        Ok(())
    }

    /// No data partition can elect a leader. New ones are no remedy.
    async fn block_raft(&mut self) -> Judged {
        /// The writable partitions that a volume is kept at.
        const WANTED: usize = 10;
        let before = self.holders(Kind::Data, VOLUME).len();
        self.fleet().block_raft(true);
        self.pass(600).await?;
        self.fleet().block_raft(false);
        let added = self.holders(Kind::Data, VOLUME).len() - before;
        self.expect(added <= WANTED, format!("at most {WANTED} partitions are added, not {added}"))
    }
}
