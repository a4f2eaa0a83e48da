//! All masters are lost. New ones begin with a backup, or with what the nodes hold.

use super::daily::{OWNER, VOLUMES};
use super::{SEC, Scene};
use crate::checks::Invariant;
use crate::checks::Violation;
use crate::checks::survival::Estate;
use crate::nodes::Kind;
use crate::run::report::Verdict;
use crate::run::setup::cluster::master_addr;
use crate::run::setup::conditions::Condition;
use crate::run::setup::options::Disaster;
use crate::world::Crash;
use crate::world::disk::Image;
use cfs_master::ids::NodeSetId;
use cfs_master::limits;
use cfs_master::model::{MediaType, PartitionKind};
use cfs_master::offline::rebuild::{census, records};
use cfs_master::offline::restore::{self, Pairs};
use cfs_master::state::Backup;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The operator follows the advice about nodes when nothing has changed for so long.
const PATIENCE: Duration = Duration::from_secs(45);

impl Scene {
    pub(super) async fn restore(&mut self, kind: Disaster) -> Result<(), Verdict> {
        let (backup, late) = self.a_day().await;
        let backup = backup.filter(|_| kind == Disaster::Restore);
        let mut held = Vec::new();
        for round in 0..1 + u64::from(self.stream.chance(350)) {
            self.mark(if round > 0 {
                "restores again"
            } else if backup.is_some() {
                "restores"
            } else {
                "rebuilds"
            });
            self.lose_masters().await;
            held.extend(self.cluster.fleet().held_backups());
            let away = if self.stream.chance(300) { late.clone() } else { Vec::new() };
            away.iter().for_each(|node| self.cluster.kill_node(*node, Crash::Power));
            let mut estate = self.estate();
            away.iter().for_each(|node| estate.give_up(&self.addr(*node)));
            self.protect(estate);
            self.fill(backup.as_ref(), &late).await;
            self.disturb(&away);
            self.inject();
            self.adopt(&late, !away.is_empty()).await?;
            self.outlast_faults().await;
            // Nothing tells of a node whose partitions are all later than the backup before it starts, or while it is cut off.
            let may_be_unknown =
                |node: &usize| !self.is_up(*node) || !self.options.faults.is_empty();
            if late.iter().any(|node| may_be_unknown(node) && !away.contains(node)) {
                self.sleep(SEC * 100).await;
                self.adopt(&late, !away.is_empty()).await?;
            }
            if !away.is_empty() {
                self.mark("nodes return after the adoption");
                self.pause(SEC * 60).await;
                for node in away {
                    let after = self.stream.millis(Duration::ZERO, SEC * 20);
                    self.restart(node, after);
                }
                self.sleep(SEC * 75).await;
                self.adopt(&late, false).await?;
            }
            self.all_is_reachable().await?;
            self.use_new_ids(&format!("new{round}")).await?;
        }
        if self.stream.chance(150) {
            self.mark("nodes are surveyed");
            self.sleep(limits::NODE_LOADS_WITHIN + SEC * 90).await;
        }
        if let Some((addr, id)) =
            held.iter().find(|(addr, id)| !self.cluster.fleet().keeps(addr, *id))
        {
            let what = format!("{addr} has lost its backup of partition {id} with the masters");
            return Err(Violation::new(Invariant::T12, what).into());
        }
        self.restart_all_in_turn().await?;
        self.all_is_reachable().await
    }

    /// Work before and after a backup. Returns the backup, and the nodes that joined later.
    pub(super) async fn a_day(&mut self) -> (Option<Backup>, Vec<usize>) {
        let mut late = Vec::new();
        for kind in [Kind::Data, Kind::Meta] {
            let all = self.nodes(kind);
            late.extend(&all[*self.stream.pick(&[3, 3, 4, all.len()])..]);
        }
        (0..self.cluster.masters().len()).for_each(|n| self.cluster.start_master(n));
        (0..self.cluster.nodes().len())
            .filter(|n| !late.contains(n))
            .for_each(|n| self.cluster.start_node(n));
        self.sleep(SEC * 15).await;
        self.create(VOLUMES[0]).await;
        for _ in 0..self.stream.below(5) {
            self.work().await;
            self.pause(SEC * 8).await;
        }
        if self.options.has(Condition::BusyBackup) {
            self.work_until_a_commit().await;
        }
        let backup = self.get("/backup").await.and_then(|file| Backup::read(&file).ok());
        self.say("backup");
        late.iter().for_each(|node| self.cluster.start_node(*node));
        self.sleep(SEC * 10).await;
        for _ in 0..self.stream.range(2, 12) {
            self.work().await;
            self.pause(SEC * 12).await;
        }
        // Moves end meanwhile, and leave backups of their old replicas.
        if self.cluster.world().stream(&["long day"]).chance(300) {
            self.sleep(SEC * 90).await;
        }
        (backup, late)
    }

    async fn lose_masters(&mut self) {
        let state = self.state().await;
        if !state.moves.is_empty() {
            self.mark("masters lost in a move");
        }
        self.protect(Estate::of(&state));
        for (n, host) in self.cluster.masters().iter().enumerate() {
            self.cluster.kill_master(n, Crash::Power);
            self.cluster.world().disk(*host).replace(Image::default());
        }
    }

    /// `cfs-master restore` or `rebuild` on the first master, and the start of all.
    async fn fill(&mut self, backup: Option<&Backup>, late: &[usize]) {
        let (world, host) = (self.cluster.world().clone(), self.cluster.masters()[0]);
        let env = world.enter(host).await;
        let pairs: Pairs = match backup {
            Some(backup) => backup.pairs.clone(),
            None => {
                let kinds = self.cluster.fleet().kinds().into_iter().enumerate();
                let named = kinds.filter(|(n, _)| !late.contains(n)).map(|(_, (kind, addr))| {
                    (
                        if kind == Kind::Data { PartitionKind::Data } else { PartitionKind::Meta },
                        addr,
                    )
                });
                // The command is no leader, and may send tasks.
                world.set_hook(None);
                let own = master_addr(0);
                let listen = own.parse().expect("an address");
                let census = census::take(&env, (listen, &own), named.collect(), SEC * 30)
                    .await
                    .expect("a free port");
                let owners: BTreeMap<_, _> =
                    VOLUMES.iter().map(|it| (it.to_string(), OWNER.to_owned())).collect();
                let given = records::Given {
                    cluster: "sim",
                    media: MediaType::SSD,
                    node_set_cap: 18,
                    owners: &owners,
                    now: env.wall().secs(),
                };
                records::records(&census, &given).pairs
            }
        };
        let mut records = restore::restored(&pairs, env.wall().secs()).expect("records");
        restore::stagger_ids(&mut records, env.wall().secs());
        super::importing::fill(env, &records, Vec::new()).await;
        world.kill(host, Crash::Process);
        self.observer.lock().expect("lock").begin_again(&self.cluster);
        (0..self.cluster.masters().len()).for_each(|n| self.cluster.start_master(n));
    }

    /// No node restarts, or some, or all as after a power failure.
    fn disturb(&mut self, away: &[usize]) {
        let per_mille = *self.stream.pick(&[0, 300, 1_000]);
        for node in (0..self.cluster.nodes().len()).filter(|n| !away.contains(n)) {
            if self.stream.chance(per_mille) {
                let after = self.stream.millis(Duration::ZERO, SEC * 50);
                self.restart(node, after);
            }
        }
    }

    /// Runs `adopt --yes` until it is done, and follows its advice. `gives_up`: some nodes stay away.
    async fn adopt(&mut self, late: &[usize], gives_up: bool) -> Result<(), Verdict> {
        let (began, estate, mut has_only_remains) = (self.now(), self.estate(), false);
        let (mut decisions, mut more, mut advised) =
            (BTreeMap::<&str, &str>::new(), String::new(), self.now());
        loop {
            let listed = |key: &str| {
                let all = decisions.iter().filter(|(_, decided)| **decided == key);
                all.map(|(volume, _)| {
                    if key == "owner" {
                        format!("{volume}%3D{OWNER}")
                    } else {
                        (*volume).to_owned()
                    }
                })
                .collect::<Vec<_>>()
                .join(",")
            };
            // The operator does not always repeat the flag.
            let force = (gives_up || has_only_remains)
                && self.now() > began + PATIENCE * 3
                && self.stream.chance(600);
            let target = format!(
                "/adopt?yes=true&format=json&force={force}&owner={}&drop={}&delete={}{more}",
                listed("owner"),
                listed("drop"),
                listed("delete")
            );
            let reply = self.ask(&target).await;
            if reply["data"]["Ok"] == true {
                return Ok(());
            }
            self.converges(began, format!("the adoption does not end: {reply}"))?;
            let lines = |key: &str| -> Vec<&str> {
                reply["data"][key]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .filter_map(Value::as_str)
                    .collect()
            };
            // The first meta partition of a deleted volume may turn up last. Its other ranges never do.
            has_only_remains = matches!(lines("Open")[..], [line] if line.contains("not contiguous")
                && line.split('"').nth(1).is_some_and(|volume| !estate.has_volume(volume)));
            let is_due = self.now() > advised + PATIENCE;
            for volume in VOLUMES.into_iter().chain(["new0"]) {
                let about = |line: &&str| line.contains(&format!("\"{volume}\""));
                let decided = match lines("Decisions").into_iter().find(about) {
                    Some(line) if line.contains("--drop") => "drop",
                    Some(line)
                        if estate.has_volume(volume)
                            || line.contains("created again")
                            || line.contains("in use since") =>
                    {
                        "owner"
                    }
                    // What is whole cannot be deleted before it is adopted.
                    Some(_) if is_due && decisions.get(volume) == Some(&"delete") => "owner",
                    Some(_) if is_due || !decisions.contains_key(volume) => "delete",
                    None if is_due
                        && !estate.has_volume(volume)
                        && lines("Open").iter().any(about) =>
                    {
                        "delete"
                    }
                    _ => continue,
                };
                if decisions.insert(volume, decided) != Some(decided) {
                    self.mark(match decided {
                        "drop" => "volumes dropped",
                        "delete" => "volumes deleted",
                        _ => "volumes given an owner",
                    });
                }
            }
            more.clear();
            if is_due {
                advised = self.now();
                more = self.follow_advice(&lines("Open"), late);
            }
            self.sleep(SEC * 3).await;
        }
    }

    /// Restarts the nodes that are to restart. Returns the parameters that name unknown ones.
    fn follow_advice(&mut self, open: &[&str], late: &[usize]) -> String {
        let working = self.cluster.fleet().working();
        let mut named = String::new();
        for (kind, key) in [(Kind::Data, "dataNode"), (Kind::Meta, "metaNode")] {
            let mut addrs = Vec::new();
            for node in
                self.nodes(kind).into_iter().filter(|node| self.is_up(*node)).collect::<Vec<_>>()
            {
                let addr = self.addr(node);
                let is_vague = |line: &str| {
                    kind == Kind::Meta
                        && (line.contains("not contiguous")
                            || line.contains("no reachable raft leader"))
                };
                let has_unloaded =
                    self.cluster.fleet().dump()[node].parts.len() > working[&addr].1.len();
                let is_meant = |line: &&str| {
                    line.contains("restart")
                        && (line.contains(&addr) || (is_vague(line) && has_unloaded))
                };
                if open.iter().any(is_meant) {
                    self.mark("nodes restarted by advice");
                    self.restart(node, Duration::ZERO);
                    self.cluster.fleet().load_slowly(&addr, SEC);
                } else if late.contains(&node)
                    && !working[&addr].1.is_empty()
                    && open.iter().any(|line| line.contains("-node"))
                {
                    addrs.push(addr);
                }
            }
            named += &format!("&{key}={}", addrs.join(","));
        }
        named
    }

    /// Nodes that return after the adoption are spread over the node sets like new ones. If that leaves no set
    /// with three meta nodes, the operator moves one.
    async fn gather_meta_nodes(&mut self) {
        let state = self.state().await;
        let size = |set: &NodeSetId| state.meta_nodes_of_set(*set).count();
        let Some(set) = state.node_sets.keys().copied().max_by_key(size).filter(|it| size(it) < 3)
        else {
            return;
        };
        if let Some(node) = state.meta_nodes.values().find(|it| it.node_set_id != set) {
            self.mark("meta nodes gathered");
            self.ask(&format!("/admin/updateNodeSetId?nodeType=1&addr={}&id={set}", node.addr))
                .await;
        }
    }

    /// B2: a new volume gets no id that a node holds.
    pub(super) async fn use_new_ids(&mut self, volume: &str) -> Result<(), Verdict> {
        let dump = self.cluster.fleet().dump();
        let held: BTreeSet<_> =
            dump.iter().flat_map(|node| node.parts.keys().map(|id| (node.kind, *id))).collect();
        let since = self.now();
        while !self.create(volume).await {
            // No node set of this cluster may have three nodes of each kind.
            if self.estate().0.is_empty() {
                return Ok(());
            }
            self.converges(since, format!("{volume} cannot be created"))?;
            self.gather_meta_nodes().await;
            self.sleep(SEC * 10).await;
        }
        self.write().await;
        let state = self.state().await;
        let id = state.volume_by_name(volume).expect("just created").id;
        let data = state.data_partitions_of_volume(id).map(|it| (Kind::Data, it.partition_id.0));
        let mut new = data
            .chain(state.meta_partitions_of_volume(id).map(|it| (Kind::Meta, it.partition_id.0)));
        match new.find(|it| held.contains(it)) {
            Some(twice) => Err(Verdict::from(Violation::new(
                Invariant::B2,
                format!("the id of {twice:?} is given twice"),
            ))),
            None => Ok(()),
        }
    }
}
