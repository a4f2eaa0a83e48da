//! Hazards for the raft groups of partitions, which no report shows.

use crate::nodes::{Kind, Write};
use crate::run::operations::desk::{Desk, REPORTED_WITHIN};
use crate::run::operations::{Judged, VOLUME};
use cfs_master::ids::PartitionId;
use serde_json::Value;

/// Overwrites in each partition before a cut. A log loses up to all of them.
const OVERWRITES: u64 = 40;
/// The kernel has written the extents by then. A cut that loses their pages is a fault of the runs of bytes.
const WRITTEN_BACK_AFTER: u64 = 40;

impl Desk {
    fn data_hosts(&self, id: u64) -> Vec<String> {
        self.state().data_partitions[&PartitionId(id)].hosts.to_vec()
    }

    fn overwrite(&mut self, id: u64) -> bool {
        let (hosts, draw) = (self.data_hosts(id), self.stream.next_u64());
        self.fleet().write(self.env.wall().0, id, &hosts, Write::Overwrite, draw)
    }

    /// All data nodes lose the ends of their raft logs, and some logs get a hole or stay longer. Nobody helps the masters.
    pub(super) async fn cut_power(&mut self) -> Judged {
        let writer = self.writer.take();
        let ids = Vec::from_iter(self.holders(Kind::Data, VOLUME).into_keys());
        for id in &ids {
            (0..OVERWRITES).for_each(|_| _ = self.overwrite(*id));
        }
        self.pass(WRITTEN_BACK_AFTER).await?;
        let mut nodes = Vec::from_iter(self.nodes(Kind::Data).into_iter().map(|it| it.addr));
        nodes.iter().for_each(|addr| self.stop(addr));
        for id in &ids {
            let (lost, mut hosts) = (self.stream.below(OVERWRITES), self.data_hosts(*id));
            self.fleet().shorten_log(*id, lost as usize);
            hosts.remove(self.stream.below(hosts.len() as u64) as usize);
            // No master can keep a v3.6.0 node from exiting at a hole.
            hosts.retain(|host| self.stream.chance(200) && !self.fleet().is_upgraded(host));
            match &hosts[..] {
                [host] if self.data_hosts(*id).len() > 2 && self.stream.chance(500) => {
                    self.fleet().leave_ahead(host, *id)
                }
                [voter, other] if self.stream.chance(600) => {
                    self.fleet().keep_leader(*id);
                    self.fleet().set_hole(voter, *id, true);
                    match self.stream.chance(500) {
                        true => self.fleet().leave_ahead(other, *id),
                        false => self.fleet().set_hole(other, *id, true),
                    }
                }
                _ => hosts.iter().for_each(|host| self.fleet().set_hole(host, *id, true)),
            }
        }
        if self.stream.chance(500) {
            self.fail_over();
        }
        while !nodes.is_empty() {
            let pause = self.stream.below(20);
            self.pass(pause).await?;
            let next = nodes.remove(self.stream.below(nodes.len() as u64) as usize);
            self.start(&next);
        }
        self.pass(3 * REPORTED_WITHIN).await?;
        self.keeps_overwrites(&ids)?;
        let is_whole = |it: &Self| {
            let mut parts = it.nodes(Kind::Data).into_iter().flat_map(|it| it.parts.into_values());
            let mut all = it.state().data_partitions.values();
            parts.all(|it| !it.has_hole && !it.is_ahead)
                && all.all(|dp| dp.hosts.len() == usize::from(dp.replica_num))
        };
        self.until("every stuck replica is rebuilt", is_whole).await?;
        self.moves_end().await?;
        let refused = self.keeps_overwrites(&ids)?;
        self.writer = writer;
        self.ask("/mute?code=POWER_LOSS&for=24h&format=json").await;
        self.expect(refused.is_empty(), format!("partitions {refused:?} take overwrites"))
    }

    /// All meta nodes lose the ends of their raft logs. Some snapshots are ahead of those, and one node may have kept more.
    pub(super) async fn cut_meta_power(&mut self) -> Judged {
        let ids = Vec::from_iter(self.holders(Kind::Meta, VOLUME).into_keys());
        let nodes = Vec::from_iter(self.nodes(Kind::Meta).into_iter().map(|it| it.addr));
        let late = self.stream.pick(&nodes).clone();
        nodes.iter().for_each(|addr| self.stop(addr));
        for id in &ids {
            let entries = self.stream.range(1, OVERWRITES);
            match self.stream.below(3) {
                0 => self.fleet().leave_snapshots_ahead(*id, entries),
                1 if self.meta_hosts(*id).contains(&late) => {
                    self.fleet().fork_meta_log(&late, *id, entries)
                }
                _ => {}
            }
        }
        let pause = self.stream.range(1, 40);
        self.pass(pause).await?;
        self.start_again(&Vec::from_iter(nodes.into_iter().filter(|it| *it != late))).await?;
        for id in &ids {
            let names = self.stream.below(2 * OVERWRITES);
            self.fleet().add_names(*id, names, 0);
        }
        if self.stream.chance(500) {
            self.fail_over();
        }
        self.start(&late);
        let is_whole = |it: &Self| {
            let mut parts = it.nodes(Kind::Meta).into_iter().flat_map(|it| it.parts.into_values());
            let mut all = it.state().meta_partitions.values();
            parts.all(|it| !it.is_ahead)
                && all.all(|mp| mp.hosts.len() == usize::from(mp.replica_num))
                && !ids.iter().any(|id| it.fleet().is_behind_snapshots(*id))
        };
        self.until("every meta replica follows a log that has passed its snapshot", is_whole)
            .await?;
        self.moves_end().await?;
        self.ask("/mute?code=POWER_LOSS&for=24h&format=json").await;
        Ok(())
    }

    /// Returns the partitions that take none.
    fn keeps_overwrites(&mut self, ids: &[u64]) -> Judged<Vec<u64>> {
        let refused = Vec::from_iter(ids.iter().copied().filter(|id| !self.overwrite(*id)));
        for id in ids.iter().filter(|id| !self.state().moves.keys().any(|it| it.1.0 == **id)) {
            for host in self.data_hosts(*id) {
                let lost = self.fleet().lost_write(Kind::Data, &host, *id);
                self.expect(lost.is_none(), format!("{host} has {lost:?} of partition {id}"))?;
            }
        }
        Ok(refused)
    }

    /// A firewall closes the raft ports of a node, so its partitions need their other hosts.
    pub(super) async fn close_raft_ports(&mut self) -> Judged {
        let all = Vec::from_iter(self.holders(Kind::Data, VOLUME).into_keys());
        let id = *self.stream.pick(&all);
        let mut hosts = self.data_hosts(id);
        let deaf = hosts.remove(self.stream.below(hosts.len() as u64) as usize);
        let Some(other) = hosts.pop() else { return Ok(()) };
        self.fleet().close_raft_ports(&deaf, true);
        let pause = self.stream.range(REPORTED_WITHIN, 200);
        self.pass(pause).await?;
        let stop = format!("/okToStop?addr={other}&keepWritable=false&format=json");
        self.shows_now(&stop, "a refusal", |it| it["Ok"] == false).await?;
        let is_told = |it: &Value| it["Problems"].to_string().contains("REPLICA_STUCK");
        self.shows("/health?format=json", "stuck replicas", is_told).await?;
        self.expect(self.data_hosts(id).contains(&deaf), "a replica behind a firewall stays")?;
        self.fleet().close_raft_ports(&deaf, false);
        self.shows("/health?format=json", "no stuck replicas", |it| !is_told(it)).await
    }
}
