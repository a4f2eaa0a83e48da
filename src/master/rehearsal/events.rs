//! What can be made to happen in a rehearsal.

use super::engine::Engine;
use super::world::{Disk, Link, Node};
use crate::ids::{NodeId, NodeSetId};
use crate::model::{Counter, DataNode, NodeSet, Outage, PartitionKind, PartitionStatus};
use crate::plan::placement::node_set::set_with_most_room;
use std::collections::BTreeMap;

pub enum Event {
    /// Of storage nodes and masters.
    Link(Vec<String>, Link),
    /// A node, and the path of a disk that dies.
    LoseDisk(String, String),
    /// An operator confirms that these nodes are lost, if they are down.
    Approve(Vec<String>),
    /// Empty data nodes join this zone, or each in turn. They are like the newest one there.
    Add(usize, String),
}

impl Engine {
    pub fn apply(&mut self, event: &Event) {
        self.active_at = self.now;
        match event {
            Event::Link(nodes, link) => {
                nodes.iter().for_each(|addr| self.change(addr, |it| it.link = *link));
                self.link_masters(nodes, *link != Link::Down);
            }
            Event::LoseDisk(addr, path) => self.change(addr, |node| {
                let disks = node.disks.iter_mut().filter(|it| it.path == *path);
                disks.for_each(|it| it.status = PartitionStatus::UNAVAILABLE);
            }),
            // Both need a commit.
            Event::Approve(_) | Event::Add(..) if !self.world.has_master_quorum() => {}
            Event::Approve(nodes) => nodes.iter().for_each(|addr| self.approve(addr)),
            Event::Add(count, zone) => self.add(*count, zone),
        }
    }

    fn link_masters(&mut self, addrs: &[String], is_up: bool) {
        let had_quorum = self.world.has_master_quorum();
        let named = self.world.masters.iter_mut().filter(|it| addrs.contains(&it.addr));
        named.for_each(|it| it.is_up = is_up);
        if !had_quorum && self.world.has_master_quorum() {
            self.fail_over();
        }
    }

    fn change(&mut self, addr: &str, change: impl FnOnce(&mut Node)) {
        let Some(node) = self.world.nodes.get_mut(addr) else { return };
        change(node);
        let keys = Vec::from_iter(node.replicas.keys().map(|id| (node.kind, *id)));
        self.report_node(addr);
        keys.into_iter().for_each(|key| self.report(key));
    }

    fn approve(&mut self, addr: &str) {
        match self.world.nodes.get(addr).filter(|it| it.link != Link::Up).map(|it| it.kind) {
            Some(PartitionKind::Data) => self.live.reports.data_node_mut(addr).heard_at = None,
            Some(PartitionKind::Meta) => self.live.reports.meta_node_mut(addr).heard_at = None,
            None => return,
        }
        self.edit_autopilot(|it| {
            let outage =
                Outage { since: it.clock, is_lost: true, is_approved: true, ..Outage::default() };
            it.outages.insert(addr.to_owned(), outage);
        });
    }

    fn add(&mut self, count: usize, zone: &str) {
        let state = self.state.clone();
        let all = state.data_nodes.values().filter(|it| self.world.is_up(&it.addr));
        let mut models = BTreeMap::from_iter(all.map(|it| (it.effective_zone_name(), it)));
        models.retain(|name, _| zone.is_empty() || *name == zone);
        let added = self.world.nodes.keys().filter(|it| it.starts_with("new-")).count();
        for (n, (zone, model)) in (added + 1..=added + count).zip(models.iter().cycle()) {
            let addr = format!("new-{n}");
            self.commit(|it, txn| {
                let set = set_with_most_room(&it.cluster, zone, PartitionKind::Data)
                    .unwrap_or_else(|| {
                        let id = NodeSetId(txn.alloc(Counter::Common));
                        txn.put(NodeSet::new(id, it.cluster.rules.node_set_capacity, *zone));
                        id
                    });
                let node = DataNode::new(
                    NodeId(txn.alloc(Counter::Common)),
                    &addr,
                    *zone,
                    set,
                    model.media_type,
                );
                // Each has a rack of its own.
                txn.put(DataNode { rack: addr.clone(), ..node });
            });
            let disks = self.world.nodes[&model.addr]
                .disks
                .iter()
                .map(|it| Disk::new(&it.path, it.total, 0));
            let node =
                Node { kind: PartitionKind::Data, disks: disks.collect(), ..Node::default() };
            self.world.nodes.insert(addr.clone(), node);
            self.report_node(&addr);
        }
    }
}
