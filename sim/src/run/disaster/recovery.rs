//! Two hosts of a partition are lost, or running nodes lose replicas, perhaps in the midst of a move.

use super::daily::VOLUMES;
use super::{SEC, Scene};
use crate::checks::survival::Estate;
use crate::run::report::Verdict;
use crate::world::Crash;
use cfs_master::model::PartitionKind;
use std::collections::BTreeSet;

impl Scene {
    pub(super) async fn recover(&mut self) -> Result<(), Verdict> {
        self.cluster.start_all();
        self.sleep(SEC * 15).await;
        self.create(VOLUMES[0]).await;
        self.sleep(SEC * 20).await;
        self.write().await;
        let mut estate = Estate::of(&*self.state().await);
        let data: Vec<_> =
            estate.0.keys().filter(|of| of.0 == PartitionKind::Data).copied().collect();
        let of = *self.stream.pick(&data);
        let mut hosts = estate.0[&of].hosts.clone();
        hosts.rotate_left(self.stream.below(3) as usize);
        let (from, force) = (self.stream.pick(&hosts).clone(), self.stream.chance(600));
        let decommission =
            format!("/dataPartition/decommission?id={}&addr={from}&raftForceDel={force}", of.1);
        let when = self.stream.below(3);
        if when == 0 {
            self.mark("hosts lost in a move");
            self.ask(&decommission).await;
            self.sleep(SEC * 5).await;
            self.pause(SEC * 6).await;
            self.write().await;
            estate = Estate::of(&*self.state().await);
        }
        let mut named: BTreeSet<String> = BTreeSet::new();
        let keeps_running = when == 2 && self.stream.chance(600);
        for addr in &hosts[..if keeps_running { self.stream.range(1, 2) as usize } else { 2 }] {
            match keeps_running {
                true => self.cluster.fleet().lose_replica(addr, of.1.0),
                false => {
                    let node =
                        self.cluster.nodes().iter().position(|(_, it)| it == addr).expect("a node");
                    self.cluster.kill_node(node, Crash::Power);
                }
            }
            named.insert(addr.clone());
        }
        if keeps_running {
            self.mark("running nodes lose replicas");
            estate.0.entry(of).and_modify(|kept| kept.hosts.retain(|host| !named.contains(host)));
            let (meta, kept) = estate.0.iter().next_back().expect("meta partitions come last");
            self.cluster.fleet().lose_replica(&kept.hosts[0], meta.1.0);
            named.insert(kept.hosts[0].clone());
        }
        // Partitions that keep their majority wait for the decommission of the lost nodes.
        estate.0.retain(|it, kept| {
            let lost = kept.hosts.iter().filter(|host| named.contains(*host)).count();
            keeps_running || (it.0 == PartitionKind::Data && lost != 1 && lost < kept.hosts.len())
        });
        estate.0.entry(of).and_modify(|kept| kept.spare.extend((when < 2).then(|| from.clone())));
        self.protect(estate);
        self.sleep(SEC * 25).await;
        if when == 1 {
            self.mark("a decommission without a majority");
            self.ask(&decommission).await;
            self.pause(SEC * 60).await;
        }
        let target = format!(
            "/recover?yes=true&format=json&addr={}",
            named.into_iter().collect::<Vec<_>>().join(",")
        );
        self.inject();
        let since = self.now();
        loop {
            let reply = self.ask(&target).await;
            if reply["data"]["Ok"] == true {
                break;
            }
            self.converges(since, format!("the recovery does not end: {reply}"))?;
            self.sleep(SEC * 3).await;
        }
        self.mark("recovers");
        self.outlast_faults().await;
        self.all_is_reachable().await
    }
}
