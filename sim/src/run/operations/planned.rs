//! O17: while an operator does planned work that the master approves, no write of a mount fails.

use super::desk::{Desk, REPORTED_WITHIN};
use super::Judged;
use crate::checks::Violation;
use crate::nodes::Kind;
use crate::run::cluster::master_addr;
use crate::run::mount::{Mount, MOUNTS_WITHIN};
use crate::run::request::AUTH_KEY;
use crate::world::disk::Image;
use crate::world::entropy::Stream;
use crate::world::Crash;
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
        let replicas = *self.stream.pick(&[3, 3, 2]);
        self.create_mounted(replicas).await?;
        let mounts = Vec::from_iter((0..MOUNTS).map(|n| {
            let mount = self.mount();
            Box::pin(async move {
                mount.env.sleep(Duration::from_secs(n * 60 / MOUNTS)).await;
                mount.work().await
            })
        }));
        tokio::select! {
            biased;
            (Err(failed), ..) = select_all(mounts) => return Err(failed),
            done = self.any_procedure(replicas) => done?,
        }
        self.order("/cluster/freeze?enable=false").await?;
        self.delete(MOUNTED).await
    }

    fn mount(&mut self) -> Mount {
        let stream = Stream::new(self.stream.next_u64(), &["mount"]);
        Mount {
            cluster: self.cluster.clone(),
            env: self.env.clone(),
            volume: MOUNTED.to_owned(),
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
        self.pass(3 * REPORTED_WITHIN).await
    }

    async fn any_procedure(&mut self, replicas: usize) -> Judged {
        self.pass(60).await?;
        match self.stream.below(if self.options.masters > 1 { 6 } else { 4 }) {
            0 | 1 if replicas == 3 => self.restart_in_turn().await?,
            0 | 2 => self.change_count(if replicas == 3 { 2 } else { 3 }).await?,
            1 | 3 => self.drain_under_mounts().await?,
            4 => self.replace_master().await?,
            _ => self.isolate_follower().await?,
        }
        self.pass(AFTERMATH).await
    }

    /// A node that the master does not approve is left out.
    async fn restart_in_turn(&mut self) -> Judged {
        for addr in self.nodes(Kind::Data).into_iter().map(|it| it.addr) {
            let query = format!("addr={addr}&keepWritable=true&format=json");
            let is_ready = |it: &serde_json::Value| it["Starting"] == json!([]);
            self.shows(&format!("/okToStop?{query}"), "that all are ready", is_ready).await?;
            if self.order(&format!("/prepareRestart?{query}")).await?["Ok"] == true {
                self.stop(&addr);
                let secs = *self.stream.pick(&[5, 5, 30, 100]);
                self.pass(secs).await?;
                self.start(&addr);
            }
        }
        Ok(())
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

    async fn drain_under_mounts(&mut self) -> Judged {
        // The three HDD nodes have no spare.
        let mut nodes = self.nodes(Kind::Data);
        nodes.retain(|it| it.zone != "hdd");
        let addr = self.stream.pick(&nodes).addr.clone();
        self.order(&format!("/dataNode/decommission?addr={addr}")).await?;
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
                return Err(Violation::new("O17", format!("a new mount takes {took:?}")));
            }
            self.pass(3).await?;
        }
        Ok(())
    }

    /// Mounts still reach it.
    async fn isolate_follower(&mut self) -> Judged {
        let cluster = self.cluster.clone();
        let (world, alone) = (cluster.world(), cluster.masters()[self.first_follower()]);
        let others = || cluster.masters().iter().filter(|it| **it != alone);
        others().for_each(|other| world.cut(alone, *other));
        self.pass(200).await?;
        world.heal();
        self.has_one_leader().await
    }
}
