//! O15: a slow node or disk loses new writes and leaders, and gets them back. Nothing oscillates.

use super::desk::Desk;
use super::{Judged, VOLUME};
use crate::checks::incidents::items;
use crate::nodes::Kind;
use cfs_master::wire::release::Release;
use serde_json::json;

/// A slow node has been marked by then, and its volumes have new views.
const STEERED_WITHIN: u64 = 120;
/// It has been normal for long enough.
const RECOVERED_WITHIN: u64 = 150;

impl Desk {
    pub(super) async fn slow_down(&mut self) -> Judged {
        // The writer would take a paused node for a running one.
        let writer = self.writer.take();
        let holders = self.holders(Kind::Data, VOLUME).into_iter();
        let open = Vec::from_iter(holders.filter(|it| !self.fleet().usage(it.0).1).map(|it| it.1));
        let hosts = self.stream.pick(&open).clone();
        let all = Vec::from_iter(self.nodes(Kind::Data).into_iter().map(|it| it.addr));
        self.stutter(&all, 60).await?;
        self.stutter(&[], 60).await?;
        let called = self.count_events("slow", &hosts[0]).await?;
        self.expect(called == 0, "no node is slow among peers that are as slow")?;
        self.past.slowed.insert(hosts[0].clone());
        match self.stream.below(4) {
            0 => self.slow_under_load(&hosts[0]).await?,
            1 => self.slow_together(&hosts[..2]).await?,
            2 if self.has_comparable_disks(&hosts[0]) => self.slow_disk(&hosts[0]).await?,
            _ => self.slow_alone(&hosts[0]).await?,
        }
        self.pilot("set?duty=slow&mode=advise").await?;
        self.pass(RECOVERED_WITHIN).await?;
        self.writer = writer;
        Ok(())
    }

    /// Nodes report their disks from v3.5.1 on, and a disk is judged only beside those of two peers.
    fn has_comparable_disks(&self, addr: &str) -> bool {
        let fleet = self.fleet();
        let reports_disks = |addr: &str| fleet.release(addr) >= Release::V3_5_1;
        let all = Vec::from_iter(self.nodes(Kind::Data).into_iter().map(|it| it.addr));
        let peers = all.iter().filter(|it| *it != addr && fleet.zone_of(it) == fleet.zone_of(addr));
        let peers = peers.filter(|it| reports_disks(it) && !fleet.held(it).is_empty());
        // Without older nodes, a small zone has peers in other zones.
        all.iter().all(|it| reports_disks(it)) || (reports_disks(addr) && peers.count() >= 2)
    }

    /// The nodes stop for 2 s of every 3.
    async fn stutter(&mut self, nodes: &[String], secs: u64) -> Judged {
        let (world, hosts) =
            (self.cluster.world().clone(), Vec::from_iter(nodes.iter().map(|it| self.host_of(it))));
        for _ in 0..secs / 3 {
            hosts.iter().for_each(|it| world.pause(*it));
            self.pass(2).await?;
            hosts.iter().for_each(|it| world.resume(*it));
            self.pass(1).await?;
        }
        Ok(())
    }

    /// The partitions that clients write to: those on the node or one of its disks, and the others.
    async fn written(&mut self, addr: &str, disk: Option<&str>) -> Judged<[Vec<u64>; 2]> {
        let (leader, held) = (self.cluster.leader().unwrap_or_default(), self.held(addr, disk));
        let view = self
            .send_to(
                leader,
                &self.env,
                &[],
                &format!("/client/partitions?name={VOLUME}"),
                String::new(),
            )
            .await;
        let writable = items(&view["data"]["DataPartitions"]).filter(|it| it["Status"] == 2);
        let (on, off): (Vec<u64>, Vec<u64>) =
            writable.filter_map(|it| it["PartitionID"].as_u64()).partition(|it| held.contains(it));
        self.expect(on.len() + off.len() > 0, "the volume keeps a writable partition")?;
        Ok([on, off])
    }

    fn led_by(&self, addr: &str) -> usize {
        self.held(addr, None)
            .into_iter()
            .filter(|id| self.fleet().leader_of(Kind::Data, *id).as_deref() == Some(addr))
            .count()
    }

    async fn slow_alone(&mut self, addr: &str) -> Judged {
        let (node, led) = (&[addr.to_owned()], self.led_by(addr));
        self.stutter(node, STEERED_WITHIN).await?;
        self.health_has("NODE_SLOW", 1).await?;
        let [on, _] = self.written(addr, None).await?;
        self.expect(!on.is_empty() && self.led_by(addr) == led, "advice changes nothing")?;
        self.pilot("set?duty=slow&mode=on").await?;
        self.stutter(node, 30).await?;
        self.fail_over();
        self.stutter(node, 600).await?;
        let [on, off] = self.written(addr, None).await?;
        self.expect(
            on.is_empty() && self.led_by(addr) == 0,
            format!("{addr} leads nothing, and gets no writes: {on:?}"),
        )?;
        for is_closed in [true, false] {
            self.order(&format!("/cluster/freeze?enable={is_closed}")).await?;
            for id in &off {
                self.order(&format!("/admin/setDpRdOnly?id={id}&rdOnly={is_closed}")).await?;
            }
            self.stutter(node, 15).await?;
            self.written(addr, None).await?;
        }
        self.pass(RECOVERED_WITHIN).await?;
        let [on, _] = self.written(addr, None).await?;
        self.expect(
            !on.is_empty() && self.led_by(addr) > 0,
            format!("writes and leaders return to {addr}"),
        )
    }

    /// It is slow only while it gets writes. Without a backoff it would be avoided five times or more.
    async fn slow_under_load(&mut self, addr: &str) -> Judged {
        self.pilot("set?duty=slow&mode=on").await?;
        for _ in 0..40 {
            let [on, _] = self.written(addr, None).await?;
            self.stutter(on.first().map(|_| addr.to_owned()).as_slice(), 30).await?;
        }
        let times = self.count_events("steered-away", addr).await?;
        self.expect(
            (2..=3).contains(&times),
            format!("{addr} is avoided 2 or 3 times in 20 minutes, not {times}"),
        )
    }

    async fn slow_together(&mut self, nodes: &[String]) -> Judged {
        self.past.slowed.extend(nodes.iter().cloned());
        self.pilot("set?duty=slow&mode=on").await?;
        self.stutter(nodes, STEERED_WITHIN).await?;
        self.pass(RECOVERED_WITHIN).await?;
        let times = self.count_events("steered-away", "steered").await?;
        self.expect(times == 0, "the duty holds while two machines are slow")
    }

    /// All disks do the same work, and one needs all its time for it.
    async fn slow_disk(&mut self, addr: &str) -> Judged {
        self.pilot("set?duty=slow&mode=on").await?;
        let path = self.fleet().held(addr).into_values().next().unwrap_or_default();
        for secs in (0..300).step_by(3) {
            for node in self.nodes(Kind::Data) {
                let mut disks = self.fleet().disks(&node.addr);
                disks.iter_mut().for_each(|it| {
                    it.io_util =
                        if node.addr == addr && it.disk_path == path { 100.0 } else { 15.0 }
                });
                let counters = Vec::from_iter(disks.iter().map(
                    |it| json!({"Name": it.disk_path, "Op": "Write", "Count": secs % 60 * 50}),
                ));
                self.reports(&node.addr, &json!({"DiskStats": disks, "DiskOpLog": counters}));
            }
            self.pass(3).await?;
        }
        self.health_has("DISK_SLOW", 1).await?;
        self.shows_now("/status/top", "the disk first", |it| {
            it["Disks"][0]["Of"] == addr && it["Disks"][0]["Writes"].as_f64() > Some(20.0)
        })
        .await?;
        let [on, _] = self.written(addr, Some(&path)).await?;
        self.fleet().heal();
        self.expect(on.is_empty(), format!("{path} of {addr} gets no writes: {on:?}"))
    }
}
