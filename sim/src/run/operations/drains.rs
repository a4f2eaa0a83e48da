//! O1 for data nodes: a drain moves exactly what was asked for, and a node is removed only when it is empty.

use super::desk::{Desk, REPORTED_WITHIN};
use super::{Judged, VOLUME};
use crate::checks::incidents::items;
use crate::nodes::{Kind, NodeView};
use cfs_master::model::{Counter, DecommissionStatus, Ending, Evidence, Phase};
use serde_json::json;
use std::collections::BTreeSet;

/// The disk that has most replicas.
const DISK: &str = "/disk1";
/// A dead node is removed without its confirmations after ten minutes.
const GIVEN_UP_AFTER: u64 = 600;
/// What must not happen is watched for this long.
const WATCHED_FOR: u64 = 40;

impl Desk {
    pub(super) async fn drain_node(&mut self) -> Judged {
        let node = self.any_host(Kind::Data);
        let (addr, is_full) = (node.addr.as_str(), self.stream.chance(300));
        let verify = if is_full { "&verify=full" } else { "" };
        let drain = format!("/dataNode/decommission?addr={addr}{verify}");
        self.order(&format!("{drain}&plan=true")).await?;
        self.fails_over = self.stream.chance(300);
        let first = self.state().counter(Counter::Move) + 1;
        let has_three = self.has_three(addr);
        let variant = self.stream.below(13);
        let has_waited = variant >= 11;
        match variant {
            _ if has_waited => self.drain_without_room(&drain, addr).await?,
            8.. => return self.dither(addr).await,
            0 | 1 => return self.migrate_some(&node).await,
            2 if has_three => return self.drain_dead_node(addr).await,
            3 => {
                return self
                    .cancel(&drain, &format!("/dataNode/cancelDecommission?addr={addr}"), addr)
                    .await;
            }
            4 | 5 => {
                self.pause(&drain, &format!("/dataNode/pauseDecommission?addr={addr}"), addr)
                    .await?
            }
            _ => {
                self.begin(&drain).await?;
                let progress = format!("/dataNode/queryDecommissionProgress?addr={addr}");
                let all = self.held(addr, None).len();
                self.shows_now(&progress, format!("{all} partitions"), |it| {
                    it["TotalDpCnt"] == all
                })
                .await?;
            }
        }
        // They must avoid the node.
        self.order(&format!("/dataPartition/create?name={VOLUME}&count=2&force=true")).await?;
        self.is_removed_once_empty(addr).await?;
        for (_, past) in self.state().past_moves.range(first..) {
            // An attempt without a target has waited for room.
            // A node may truncate its log before a copy without priming ends, and overwrites then spoil that copy.
            let is_unprimed = past.last.steps.iter().any(|it| it.step.contains("without priming"));
            let is_spoiled = is_unprimed
                && past.last.failures == 1
                && past.last.error.contains(" differs from ");
            let is_smooth = past.last.attempts.iter().all(|it| it.to.is_empty() && has_waited)
                || is_spoiled
                || self.fails_over
                || (past.last.failures == 1
                    && self.writer.as_ref().is_some_and(|it| it.has_had_log(past.partition)))
                || (is_unprimed && has_waited);
            let is_proven = !is_full || past.last.transfer.evidence == Some(Evidence::Bytes);
            let is_right = past.ending == Ending::Done && is_smooth && is_proven;
            self.expect(is_right, format!("a move without faults ends as ordered: {past:?}"))?;
        }
        self.rejoin(addr).await
    }

    /// Each partition of the data node has three replicas.
    fn has_three(&self, addr: &str) -> bool {
        let nodes = self.nodes(Kind::Data);
        let mut parts = nodes.iter().filter(|it| it.addr == addr).flat_map(|it| it.parts.values());
        parts.all(|part| part.peers.len() == 3)
    }

    /// Orders a drain, and waits for its first moves.
    async fn begin(&mut self, drain: &str) -> Judged {
        self.order(drain).await?;
        self.until("the drain begins", |it| !it.state().moves.is_empty()).await?;
        self.is_refused(drain).await
    }

    /// All other nodes are too full. The preview says so, and the drain waits until they are not.
    async fn drain_without_room(&mut self, drain: &str, addr: &str) -> Judged {
        let (others, held) = (self.nodes(Kind::Data), self.held(addr, None));
        others.iter().for_each(|it| self.fill_up(&it.addr, it.addr != addr));
        self.pass(WATCHED_FOR).await?;
        let plan = self.order(&format!("{drain}&plan=true")).await?;
        self.begin(drain).await?;
        let secs = *self.stream.pick(&[WATCHED_FOR, 1_600]);
        self.pass(secs).await?;
        self.expect(held == self.held(addr, None), "nothing moves without room")?;
        let has_target = items(&plan).any(|it| it["To"] != "");
        self.expect(!has_target, format!("the preview finds no room either: {plan}"))?;
        others.iter().for_each(|it| self.fill_up(&it.addr, false));
        self.pass(REPORTED_WITHIN).await
    }

    /// A paused drain starts no move. It is resumed afterwards.
    async fn pause(&mut self, drain: &str, pause: &str, addr: &str) -> Judged {
        self.begin(drain).await?;
        let waiting = self.interrupt(pause).await?;
        self.pass(WATCHED_FOR).await?;
        self.expect(
            waiting.is_subset(&self.held(addr, None)),
            format!("{waiting:?} stay on {addr}"),
        )?;
        self.order(drain).await?;
        self.pass(REPORTED_WITHIN).await
    }

    /// Neither does a cancelled one.
    async fn cancel(&mut self, drain: &str, cancel: &str, addr: &str) -> Judged {
        self.begin(drain).await?;
        let waiting = self.interrupt(cancel).await?;
        self.moves_end().await?;
        self.pass(WATCHED_FOR).await?;
        self.expect(
            waiting.is_subset(&self.held(addr, None)),
            format!("{waiting:?} stay on {addr}"),
        )?;
        self.takes_partitions(addr).await
    }

    /// Stops a drain before its first move can have ended. Returns the partitions that were still queued.
    async fn interrupt(&mut self, request: &str) -> Judged<BTreeSet<u64>> {
        let secs = self.stream.below(6);
        self.pass(secs).await?;
        let mut moves = self.state().moves.clone();
        self.order(request).await?;
        moves.extend(self.state().moves.clone());
        Ok(moves
            .values()
            .filter(|mv| mv.phase == Phase::Waiting)
            .map(|mv| mv.partition.0)
            .collect())
    }

    pub(super) async fn takes_partitions(&mut self, addr: &str) -> Judged {
        let target = format!("/dataNode/get?addr={addr}");
        self.shows(&target, "a node in service", |it| it["CanAllocPartition"] == true).await
    }

    /// So many partitions move to a given node, and the source stays in service.
    async fn migrate_some(&mut self, node: &NodeView) -> Judged {
        let (addr, before) = (node.addr.as_str(), self.held(&node.addr, None));
        let movable = |to: &NodeView| before.iter().filter(|id| !to.parts.contains_key(id)).count();
        let near = self.nodes(Kind::Data).into_iter().filter(|it| it.zone == node.zone);
        let Some(to) = near.max_by_key(movable).filter(|to| movable(to) > 1) else { return Ok(()) };
        // An earlier chore may have left a report that it is full.
        self.takes_partitions(&to.addr).await?;
        let count = self.stream.range(1, movable(&to) as u64 - 1) as usize;
        self.begin(&format!(
            "/dataNode/migrate?srcAddr={addr}&targetAddr={}&count={count}",
            to.addr
        ))
        .await?;
        let status = |it: &Self| Some(it.state().data_node_by_addr(addr)?.decommission_status);
        let is_done = |it: &Self| status(it) == Some(DecommissionStatus::SUCCESS);
        self.until("the migration succeeds", is_done).await?;
        self.moves_end().await?;
        let moved = &before - &self.held(addr, None);
        let is_right = moved.len() == count && moved.is_subset(&self.held(&to.addr, None));
        self.expect(is_right, format!("{count} partitions move to {}, not {moved:?}", to.addr))?;
        self.recommission(addr).await
    }

    async fn drain_dead_node(&mut self, addr: &str) -> Judged {
        self.stop(addr);
        self.health_has("NODE_DOWN", 1).await?;
        self.begin(&format!("/dataNode/decommission?addr={addr}")).await?;
        self.pass(GIVEN_UP_AFTER).await?;
        self.until("the dead node is removed", |it| !it.is_registered(addr)).await?;
        self.held(addr, None).into_iter().for_each(|id| self.fleet().lose_replica(addr, id));
        self.rejoin(addr).await
    }

    pub(super) fn is_registered(&self, addr: &str) -> bool {
        self.state().data_node_by_addr(addr).is_some()
            || self.state().meta_node_by_addr(addr).is_some()
    }

    pub(super) async fn is_removed_once_empty(&mut self, addr: &str) -> Judged {
        self.until("the drained node is removed", |it| !it.is_registered(addr)).await?;
        let held = self.held(addr, None);
        self.expect(held.is_empty(), format!("{addr} is empty when it is removed; it has {held:?}"))
    }

    /// A removed node comes back as a new one.
    pub(super) async fn rejoin(&mut self, addr: &str) -> Judged {
        self.stop(addr);
        self.start(addr);
        if self.is_set("holdUnknownNodes") {
            self.health_has("NODE_HELD", 1).await?;
            self.expect(!self.is_registered(addr), format!("{addr} is held"))?;
            self.order(&format!("/admit?addr={addr}&format=json")).await?;
        }
        self.until("the new node registers", |it| it.is_registered(addr)).await?;
        self.pass(REPORTED_WITHIN).await
    }

    /// A node with several partitions on [`DISK`], and these.
    fn any_disk(&mut self) -> (String, BTreeSet<u64>) {
        let all = self
            .nodes(Kind::Data)
            .into_iter()
            .map(|it| (it.addr.clone(), self.held(&it.addr, Some(DISK))));
        let used: Vec<_> = all.filter(|(_, held)| held.len() > 1).collect();
        self.stream.pick(&used).clone()
    }

    pub(super) async fn drain_disk(&mut self) -> Judged {
        let (addr, before) = self.any_disk();
        let (place, others) =
            (format!("addr={addr}&disk={DISK}"), &self.held(&addr, None) - &before);
        let count = if self.stream.chance(400) { before.len() / 2 } else { 0 };
        let drain = format!("/disk/decommission?{place}&count={count}&diskDisable=true");
        self.fails_over = self.stream.chance(300);
        match self.stream.below(4) {
            0 => {
                return self
                    .cancel(&drain, &format!("/disk/cancelDecommission?{place}"), &addr)
                    .await;
            }
            1 => self.pause(&drain, &format!("/disk/pauseDecommission?{place}"), &addr).await?,
            _ => self.begin(&drain).await?,
        }
        // They must avoid the disk.
        self.order(&format!("/dataPartition/create?name={VOLUME}&count=3&force=true")).await?;
        self.disk_is_drained(&addr).await?;
        let (left, wanted) =
            (self.held(&addr, Some(DISK)), if count == 0 { 0 } else { before.len() - count });
        self.expect(left.len() == wanted, format!("{wanted} of {before:?} stay, not {left:?}"))?;
        self.expect(
            others.is_subset(&self.held(&addr, None)),
            "the other disk keeps its replicas",
        )?;
        self.recommission(&addr).await
    }

    async fn disk_is_drained(&mut self, addr: &str) -> Judged {
        let key = (addr.to_owned(), DISK.to_owned());
        let status = |it: &Self| Some(it.state().decommission_disks.get(&key)?.decommission_status);
        let is_done = |it: &Self| status(it) == Some(DecommissionStatus::SUCCESS);
        self.until("the disk's drain succeeds", is_done).await?;
        self.expect(self.state().moves.is_empty(), "a drain succeeds only after its moves")?;
        self.moves_end().await
    }

    pub(super) async fn recommission(&mut self, addr: &str) -> Judged {
        let node = self.state().data_node_by_addr(addr);
        for disk in node.map(|it| it.decommissioned_disks.to_vec()).unwrap_or_default() {
            self.order(&format!("/disk/recommission?addr={addr}&disk={disk}")).await?;
        }
        self.takes_partitions(addr).await
    }

    /// A broken disk is drained only if that is enabled, and its node is not in maintenance. Below the
    /// threshold only the failing replicas move.
    pub(super) async fn break_disk(&mut self) -> Judged {
        let (addr, before) = self.any_disk();
        let place = format!("addr={addr}&disk={DISK}");
        // The record of an earlier drain stops an automatic one.
        self.ask(&format!("/disk/deleteDecommissionDiskRecord?{place}")).await;
        // A partition of two replicas has no quorum without one, so it needs `recover`. `follow_advice` tests that.
        if self.stream.chance(250) && !self.fleet().is_old(&addr) && self.has_three(&addr) {
            return self.lose_disk(&addr, &place).await;
        }
        let (failing, threshold) =
            (*before.first().expect("several"), *self.stream.pick(&[0.0, 0.01, 0.9]));
        self.order(&format!("/admin/setNodeInfo?markDiskBrokenThreshold={threshold}")).await?;
        let mut enable = "/admin/enableAutoDecommissionDisk?enable=true".to_owned();
        if self.stream.chance(500) {
            self.order(&format!("/maintenance?node={addr}&for=1h&format=json")).await?;
            self.order(&enable).await?;
            enable = format!("/maintenance?node={addr}&end=true&format=json");
        }
        let stat = json!({"DiskPath": DISK, "TotalPartitionCnt": before.len(), "DiskErrPartitionList": [failing]});
        self.reports(&addr, &json!({"BadDisks": [DISK], "BadDiskStats": [stat]}));
        self.health_has("DISK_BROKEN", 1).await?;
        self.pass(WATCHED_FOR).await?;
        self.expect(before.is_subset(&self.held(&addr, None)), "nothing moves by itself")?;
        self.order(&enable).await?;
        self.until("the failing replica moves", |it| !it.held(&addr, None).contains(&failing))
            .await?;
        let stay = if threshold > 0.5 { before.len() - 1 } else { 0 };
        match stay {
            0 => self.disk_is_drained(&addr).await?,
            _ => self.moves_end().await?,
        }
        // A replica that has left first may be replaced on another disk of the same node.
        let left = &before & &self.held(&addr, Some(DISK));
        self.expect(left.len() == stay, format!("{stay} of {before:?} stay, not {left:?}"))?;
        self.order("/admin/enableAutoDecommissionDisk?enable=false").await?;
        self.order(&format!("/disk/recoverBadDisk?{place}")).await?;
        self.fleet().truth(&addr);
        self.health_has("DISK_BROKEN", 0).await?;
        self.recommission(&addr).await
    }

    /// A lost disk is deleted or reloaded only once it is drained.
    async fn lose_disk(&mut self, addr: &str, place: &str) -> Judged {
        let finish =
            format!("/disk/{}?{place}", self.stream.pick(&["deleteLostDisk", "reloadDisk"]));
        self.fleet().lose_disk(addr, DISK);
        let had_lost_replicas = std::mem::replace(&mut self.has_lost_replicas, true);
        self.health_has("DISK_BROKEN", 1).await?;
        self.is_refused(&finish).await?;
        self.begin(&format!("/disk/decommission?{place}&diskDisable=true")).await?;
        self.disk_is_drained(addr).await?;
        self.has_lost_replicas = had_lost_replicas;
        self.order(&finish).await?;
        self.fleet().truth(addr);
        self.health_has("DISK_BROKEN", 0).await?;
        self.recommission(addr).await
    }
}
