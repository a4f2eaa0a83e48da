//! O17: while an operator does planned work that the master approves, no write of a mount fails.

use super::Judged;
use super::desk::{Desk, REPORTED_WITHIN};
use crate::checks::Invariant;
use crate::checks::Violation;
use crate::checks::incidents::items;
use crate::nodes::{Damage, Kind};
use crate::run::clients::mount::{MOUNTS_WITHIN, Mount};
use crate::run::clients::request::AUTH_KEY;
use crate::run::clients::writer::Writer;
use crate::run::setup::cluster::master_addr;
use crate::world::Crash;
use crate::world::disk::Image;
use crate::world::entropy::Stream;
use cfs_master::ids::PartitionId;
use futures::future::select_all;
use serde_json::json;
use std::time::Duration;

const MOUNTED: &str = "mounted";
/// Their refreshes are spread over a minute.
const MOUNTS: u64 = 3;
/// The effects of work on clients have ended by then.
const AFTERMATH: u64 = 70;

impl Desk {
    /// One procedure beside the mounts of a new volume.
    pub(super) async fn work_as_planned(&mut self) -> Judged {
        self.size_disks();
        let replicas = *self.stream.pick(&[3, 3, 2]);
        self.create_mounted(replicas).await?;
        let are_local = self.stream.chance(400);
        let mut machines = Vec::new();
        let mounts = Vec::from_iter((0..MOUNTS).map(|n| {
            let mut mount = self.mount();
            if are_local {
                let nodes = self.nodes(Kind::Data);
                mount.beside = self.stream.pick(&nodes).addr.split(':').next().map(str::to_owned);
                machines.extend(mount.beside.clone());
            }
            Box::pin(async move {
                mount.env.sleep(Duration::from_secs(n * 60 / MOUNTS)).await;
                mount.work().await
            })
        }));
        tokio::select! {
            biased;
            (Err(failed), ..) = select_all(mounts) => return Err(failed),
            done = self.any_procedure(replicas, &machines) => done?,
        }
        if self.stream.chance(250) {
            self.start_cold().await?;
        }
        self.order("/cluster/freeze?enable=false").await?;
        self.delete(MOUNTED).await
    }

    /// In half of the runs a disk has room to prime one whole replica, or none.
    fn size_disks(&mut self) {
        let sizes = [None, None, Some(200), Some(100)];
        let gib = *Stream::new(self.options.seed, &["disks"]).pick(&sizes);
        for node in self.nodes(Kind::Data) {
            self.fleet().resize(&node.addr, gib.map(|it| (2 * it) << 30));
        }
    }

    fn mount(&mut self) -> Mount {
        let stream = Stream::new(self.stream.next_u64(), &["mount"]);
        Mount {
            cluster: self.cluster.clone(),
            env: self.env.clone(),
            volume: MOUNTED.to_owned(),
            beside: None,
            stream,
        }
    }

    /// As in any grown volume, the oldest partitions may be read-only.
    async fn create_mounted(&mut self, replicas: usize) -> Judged {
        let (writable, closed) = (*self.stream.pick(&[3, 4, 10]), *self.stream.pick(&[0, 0, 6]));
        let place = match self.options.hdd_nodes {
            0 => self.zones(false),
            _ => "crossZone=true&volStorageClass=1&allowedStorageClass=1,2".to_owned(),
        };
        self.create(
            MOUNTED,
            &format!("dpCount={}&replicaNum={replicas}&{place}", writable + closed),
        )
        .await?;
        let is_frozen = self.stream.chance(500);
        self.order(&format!("/cluster/freeze?enable={is_frozen}")).await?;
        for id in self.holders(Kind::Data, MOUNTED).into_keys().take(closed) {
            self.order(&format!("/admin/setDpRdOnly?id={id}&rdOnly=true")).await?;
        }
        // Those marks are to be old when the work begins.
        self.pass(3 * REPORTED_WITHIN + if closed > 0 { 60 } else { 0 }).await
    }

    async fn any_procedure(&mut self, replicas: usize, machines: &[String]) -> Judged {
        self.pass(60).await?;
        let has_spare = self.options.data_nodes - self.options.hdd_nodes > 3;
        if replicas == 3 && has_spare && self.draws_for("rot") {
            return self.repair_rot(machines).await;
        }
        match self.stream.below(if self.options.masters > 1 { 6 } else { 5 }) {
            0 | 1 => self.restart_in_turn().await?,
            2 => self.change_count(if replicas == 3 { 2 } else { 3 }).await?,
            3 => self.drain_under_mounts(false, machines).await?,
            4 => self.drain_under_mounts(true, machines).await?,
            _ => self.replace_master().await?,
        }
        self.pass(AFTERMATH).await
    }

    /// A third of the runs have this variation.
    fn draws_for(&self, variation: &str) -> bool {
        Stream::new(self.options.seed, &["planned", variation]).chance(333)
    }

    /// Those that the mounts write to, each with its hosts. Those that a mount on one of these machines depends on come first.
    fn open_partitions(&self, machines: &[String]) -> Vec<(u64, Vec<String>)> {
        let mut all = Vec::from_iter(self.holders(Kind::Data, MOUNTED));
        all.retain(|(id, hosts)| {
            !self.state().data_partitions[&PartitionId(*id)].rd_only
                && self.fleet().zone_of(&hosts[0]) != "hdd"
        });
        let is_on =
            |machine: &String, hosts: &[String]| hosts[0].split(':').next() == Some(machine);
        let choices = |hosts: &[String]| {
            let machine = machines.iter().find(|it| is_on(it, hosts));
            machine
                .map_or(usize::MAX, |machine| all.iter().filter(|it| is_on(machine, &it.1)).count())
        };
        let mut sorted = all.clone();
        sorted.sort_by_key(|(_, hosts)| choices(hosts));
        sorted
    }

    /// A scrub condemns a replica, and has it replaced.
    async fn repair_rot(&mut self, machines: &[String]) -> Judged {
        let (id, hosts) = self.open_partitions(machines).into_iter().next().unwrap_or_default();
        let writer = self.writer.take();
        self.fleet().damage(&hosts[0], id, 1_025, Damage::Rot(5_000));
        self.scrub_with(&format!("id={id}&deep=true&repair=true")).await?;
        self.until("the replica is replaced", |it| !it.held(&hosts[0], None).contains(&id)).await?;
        self.writer = writer.map(|_| Writer::new(self.options.seed));
        self.pass(AFTERMATH).await
    }

    async fn restart_in_turn(&mut self) -> Judged {
        let ssd = self.options.data_nodes - self.options.hdd_nodes;
        let has_room = ssd > 3 && !self.state().settings.disable_auto_allocate;
        for addr in self.nodes(Kind::Data).into_iter().map(|it| it.addr) {
            let is_approved = self.restart_if_approved(&addr).await?;
            self.expect(
                is_approved || !has_room,
                format!("clients are given partitions without {addr}"),
            )?;
        }
        Ok(())
    }

    /// As `prepare-restart --wait`, except that it takes no for an answer.
    async fn restart_if_approved(&mut self, addr: &str) -> Judged<bool> {
        let query = format!("addr={addr}&keepWritable=true&allowStalls=true&format=json");
        let mut is_approved = false;
        for _ in 0..2 {
            let is_ready = |it: &serde_json::Value| it["Starting"] == json!([]);
            self.shows(&format!("/okToStop?{query}"), "that all are ready", is_ready).await?;
            is_approved = self.order(&format!("/prepareRestart?{query}")).await?["Ok"] == true;
        }
        if is_approved {
            self.stop(addr);
            let secs = *self.stream.pick(&[5, 5, 30, 100]);
            self.pass(secs).await?;
            self.start(addr);
        }
        Ok(is_approved)
    }

    async fn change_count(&mut self, count: usize) -> Judged {
        self.order(&format!(
            "/vol/update?name={MOUNTED}&authKey={AUTH_KEY}&followerRead=true&replicaNum={count}"
        ))
        .await?;
        let has_all = |it: &Self| {
            it.state().moves.is_empty()
                && it.holders(Kind::Data, MOUNTED).values().all(|it| it.len() == count)
        };
        self.until("each partition has the new count", has_all).await
    }

    async fn drain_under_mounts(&mut self, with_restart: bool, machines: &[String]) -> Judged {
        // The three HDD nodes have no spare.
        let mut nodes = self.nodes(Kind::Data);
        nodes.retain(|it| it.zone != "hdd");
        let addr = self.stream.pick(&nodes).addr.clone();
        let open = self.open_partitions(machines);
        if let Some((id, _)) = open.iter().find(|(_, hosts)| hosts.contains(&addr)) {
            // The manual rules out a drain of a volume's only writable partition.
            let others = open.iter().filter(|it| it.0 != *id && !self.fleet().usage(it.0).1);
            if self.draws_for("cordon") && others.count() > 1 {
                self.order(&format!("/admin/setDpRdOnly?id={id}&rdOnly=true")).await?;
            }
        }
        self.order(&format!("/dataNode/decommission?addr={addr}")).await?;
        if with_restart {
            nodes.retain(|it| it.addr != addr);
            let (secs, other) =
                (*self.stream.pick(&[0, 0, 30, 120]), self.stream.pick(&nodes).addr.clone());
            self.pass(secs).await?;
            if self.draws_for("restart after a move") {
                let volume = self.state().volume_by_name(MOUNTED).map(|it| it.id);
                let has_moved = |it: &Self| {
                    it.state().moves.is_empty()
                        || it
                            .state()
                            .past_moves
                            .values()
                            .any(|past| Some(past.last.volume) == volume)
                };
                self.until("a move ends", has_moved).await?;
            }
            self.restart_if_approved(&other).await?;
        }
        self.is_removed_once_empty(&addr).await?;
        self.rejoin(&addr).await
    }

    /// The first one in the mounts' list that does not lead.
    fn first_follower(&self) -> usize {
        usize::from(self.cluster.leader() == Some(0))
    }

    async fn replace_master(&mut self) -> Judged {
        let (cluster, n) = (self.cluster.clone(), self.first_follower());
        cluster.kill_master(n, Crash::Process);
        self.change_masters("remove", n).await?;
        cluster.world().disk(cluster.masters()[n]).replace(Image::default());
        cluster.start_master(n);
        self.mount_repeatedly().await?;
        let health = self.mount().ask("/health?format=json", 0).await?;
        let is_named = items(&health["Problems"])
            .any(|it| it["Code"] == "MASTER_NOT_JOINED" && it["Names"] == json!([master_addr(n)]));
        self.expect(is_named, format!("health names the empty master: {health}"))?;
        self.change_masters("add", n).await?;
        self.mount_repeatedly().await?;
        self.has_one_leader().await
    }

    async fn change_masters(&mut self, change: &str, n: usize) -> Judged {
        let target = format!("/raftNode/{change}?id={}&addr={}", n + 1, master_addr(n));
        let reply = self.send_to(n + 1, &self.env, &[], &target, String::new()).await;
        self.expect(reply["code"] == 0, format!("{target} succeeds: {reply}"))
    }

    async fn mount_repeatedly(&mut self) -> Judged {
        for _ in 0..10 {
            let began = self.now();
            self.mount().start().await?;
            let took = self.now() - began;
            if took > MOUNTS_WITHIN {
                return Err(Violation::new(Invariant::O17, format!("a new mount takes {took:?}")));
            }
            self.pass(3).await?;
        }
        Ok(())
    }

    /// Everything stops. The masters start, and then the nodes in any order.
    async fn start_cold(&mut self) -> Judged {
        let (mut down, masters) = (self.fleet().addrs(), 0..self.options.masters);
        masters.clone().for_each(|n| self.cluster.kill_master(n, Crash::Process));
        down.iter().for_each(|it| self.stop(it));
        masters.for_each(|n| self.cluster.start_master(n));
        self.has_one_leader().await?;
        self.pass(30).await?;
        let health = self.order("/health?format=json").await?;
        self.expect(
            health["Incidents"][0]["Code"] == "CLUSTER_STARTING",
            format!("it is starting: {health}"),
        )?;
        while !down.is_empty() {
            let (next, secs) =
                (self.stream.below(down.len() as u64) as usize, self.stream.below(20));
            self.start(&down.swap_remove(next));
            self.pass(secs).await?;
            let health = self.order("/health?format=json").await?.to_string();
            self.expect(
                !health.contains("ctl recover"),
                format!("nothing is to be recovered: {health}"),
            )?;
        }
        self.pass(3 * REPORTED_WITHIN).await
    }
}
