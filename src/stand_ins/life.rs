//! The life of a node's process, as v3.5.3's: it registers, listens, and asks which partitions are
//! its own. It sets aside the replicas that the answer lacks, and deletes them after seven days.

use super::fleet::{Breach, Deletion, Fleet, Kind, Part};
use super::http;
use super::masters::Failure;
use crate::env::Env;
use futures::future::BoxFuture;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Between two tries to register.
const REGISTER_AGAIN: Duration = Duration::from_millis(300);
/// A data node of v3.5.3 gives up when a refusal says this.
const FINAL_REFUSAL: &str = "DataNode mediaType not match";
/// A node asks so often, without a pause, before it acts as if nothing was its own.
const TRIES: u32 = 3;
/// A process that ended by itself is started again after this time, as by a supervisor.
const SUPERVISOR_WAITS: Duration = Duration::from_secs(2);
/// One that is restarted on purpose is back after this time.
const RESTARTS_AFTER: Duration = Duration::from_millis(1);
/// Between two looks at the ids of the other data nodes.
const COMPARE_EVERY: Duration = Duration::from_secs(10);

const PATH_LIST: &str = "PersistenceDataPartitionsWithDiskPath";

/// Path and query with which a node registers.
pub fn registration(kind: Kind, addr: &str, zone: &str, media: &str) -> String {
    let (path, heartbeat, replica) = match kind {
        // The second one on its machine.
        Kind::Data if addr.ends_with(":17311") => ("/dataNode/add", "17331", "17341"),
        Kind::Data => ("/dataNode/add", "17330", "17340"),
        Kind::Meta => ("/metaNode/add", "17230", "17240"),
    };
    let mut pairs = vec![
        ("addr", addr),
        ("zoneName", zone),
        ("heartbeatPort", heartbeat),
        ("replicaPort", replica),
    ];
    if kind == Kind::Data {
        pairs.push(("mediaType", media));
    }
    format!("{path}?{}", http::query(&pairs))
}

impl Fleet {
    /// The process of one node on a host of its own, until it is killed.
    pub fn run(self: Arc<Self>, env: Env, addr: String) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let Some(restarts) = self.lock().node(&addr).map(|node| node.restarts.clone()) else {
                return;
            };
            loop {
                self.start(&env, &addr).await;
                let works = async {
                    loop {
                        env.sleep(COMPARE_EVERY).await;
                        self.compare_ids(&env, &addr).await;
                        self.compare_versions(&env, &addr).await;
                    }
                };
                tokio::select! {
                    biased;
                    () = restarts.notified() => self.down(&addr),
                    () = works => {}
                }
                env.sleep(RESTARTS_AFTER).await;
            }
        })
    }

    /// Starts the process until it has loaded its replicas.
    async fn start(self: &Arc<Self>, env: &Env, addr: &str) {
        let loads = |is| self.lock().node(addr).into_iter().for_each(|node| node.is_loading = is);
        loads(true);
        {
            let mut state = self.lock();
            let open = state.node(addr).map(|node| Vec::from_iter(node.replicas.keys().copied()));
            open.into_iter().flatten().for_each(|pid| state.reload(addr, pid));
            if let Some(node) = state.node(addr).filter(|node| node.loads_for.is_some()) {
                node.unloaded = node.view.parts.keys().copied().collect();
            }
        }
        loop {
            self.register(env, addr).await;
            self.up(env, addr).await.expect("a fresh host's address is free");
            if self.load(env, addr).await.is_ok() {
                self.open_replicas(env, addr).await;
                return loads(false);
            }
            self.down(addr);
            env.sleep(SUPERVISOR_WAITS).await;
        }
    }

    /// See [`Fleet::load_slowly`].
    async fn open_replicas(&self, env: &Env, addr: &str) {
        let Some(time) = self.lock().node(addr).and_then(|node| node.loads_for) else { return };
        env.sleep(time).await;
        let volumes: BTreeSet<String> = {
            let mut state = self.lock();
            let meta = state.node(addr).filter(|node| node.view.kind == Kind::Meta);
            meta.into_iter()
                .flat_map(|node| node.view.parts.values())
                .map(|part| part.vol.clone())
                .collect()
        };
        let mut unknown = Vec::new();
        for volume in volumes {
            if !self.call_back(env, addr, &volume).await {
                unknown.push(volume);
            }
        }
        if let Some(node) = self.lock().node(addr) {
            let parts = &node.view.parts;
            node.unloaded
                .retain(|pid| parts.get(pid).is_some_and(|part| unknown.contains(&part.vol)));
        }
    }

    /// Registers the node with the masters until one accepts it.
    pub async fn register(&self, env: &Env, addr: &str) {
        let Some((kind, zone, media)) =
            self.lock().node(addr).map(|node| (node.view.kind, node.view.zone.clone(), node.media))
        else {
            return;
        };
        let target = registration(kind, addr, &zone, media) + &self.further_registration(addr);
        loop {
            let reply = self.get(env, addr, &target).await;
            if let Some(id) = reply.as_ref().ok().and_then(Value::as_u64) {
                let mut state = self.lock();
                let Some(node) = state.node(addr) else { return };
                let before = std::mem::replace(&mut node.view.id, id);
                if before != 0 && before != id && !node.view.parts.is_empty() {
                    let what = format!("registered as {before} and later as {id}");
                    state.breaches.push(Breach { node: addr.to_owned(), what });
                }
                return;
            }
            if let Err(Failure::Refused(why)) = reply
                && kind == Kind::Data
                && why.contains(FINAL_REFUSAL)
            {
                self.breach(addr, format!("the process exits permanently because of {why:?}"));
            }
            env.sleep(REGISTER_AGAIN).await;
        }
    }

    /// Compares the node's replicas with what the masters say. Fails where v3.5.3's process ends.
    async fn load(&self, env: &Env, addr: &str) -> Result<(), Failure> {
        let Some(kind) = self.lock().node(addr).map(|node| node.view.kind) else { return Ok(()) };
        // v3.5.3 creates no data partition on a disk before it has read its directory. For a meta
        // partition there is a moment between answer and directory, which no master can help.
        let held = self.held(addr);
        let begun = env.now();
        let own = self.own(env, addr, kind).await.inspect_err(|failure| {
            if let Some(why) = failure.could_be_helped(env.now().since(begun)) {
                self.breach(addr, format!("the process exits permanently because of {why:?}"));
            }
        })?;
        if kind == Kind::Meta {
            self.set_aside(addr, kind, &held, None, &own);
            self.load_versions(env, addr).await;
            return Ok(());
        }
        self.lock().find_undeleted(addr, own[PATH_LIST][0].is_object());
        for disk in held.values().collect::<BTreeSet<_>>() {
            let begun = env.now();
            match self.own(env, addr, kind).await {
                Ok(own) => self.set_aside(addr, kind, &held, Some(disk), &own),
                // v3.5.3 takes any failure for an empty list. What no master can help is left out.
                Err(failure) if failure.could_be_helped(env.now().since(begun)).is_some() => {
                    self.set_aside(addr, kind, &held, Some(disk), &Value::Null)
                }
                Err(failure) => return Err(failure),
            }
        }
        Ok(())
    }

    /// A node that is down starts once with another address, and is stopped as soon as it has read its disks.
    /// False: the masters have not responded.
    pub async fn start_once_as(&self, env: &Env, addr: &str, other: &str) -> bool {
        let Some((kind, zone, media)) =
            self.lock().node(addr).map(|node| (node.view.kind, node.view.zone.clone(), node.media))
        else {
            return false;
        };
        if self.get(env, addr, &registration(kind, other, &zone, media)).await.is_err() {
            return false;
        }
        let Ok(own) = self.own(env, other, kind).await else { return false };
        let held = self.held(addr);
        match kind {
            Kind::Meta => self.set_aside(addr, kind, &held, None, &own),
            Kind::Data => BTreeSet::from_iter(held.values())
                .into_iter()
                .for_each(|disk| self.set_aside(addr, kind, &held, Some(disk), &own)),
        }
        true
    }

    /// The masters' record of the node.
    async fn own(&self, env: &Env, addr: &str, kind: Kind) -> Result<Value, Failure> {
        let path = if kind == Kind::Data { "/dataNode/get" } else { "/metaNode/get" };
        let target = format!("{path}?{}", http::query(&[("addr", addr)]));
        let mut failure = Failure::Unreachable;
        for _ in 0..TRIES {
            match self.get(env, addr, &target).await {
                Ok(own) => return Ok(own),
                Err(refused @ Failure::Refused(_)) => failure = refused,
                Err(Failure::Unreachable) => {}
            }
        }
        Err(failure)
    }

    /// The node's replicas, each with its disk.
    pub fn held(&self, addr: &str) -> BTreeMap<u64, String> {
        let mut state = self.lock();
        let parts = state.node(addr).into_iter().flat_map(|node| &node.view.parts);
        parts.map(|(pid, part)| (*pid, part.disk.clone())).collect()
    }

    /// Gives up those of the `held` replicas on a disk that the masters' record of the node lacks,
    /// or has on another disk.
    fn set_aside(
        &self,
        addr: &str,
        kind: Kind,
        held: &BTreeMap<u64, String>,
        disk: Option<&String>,
        own: &Value,
    ) {
        let (list, on_disks) = match kind {
            Kind::Data => ("PersistenceDataPartitions", PATH_LIST),
            Kind::Meta => ("PersistenceMetaPartitions", ""),
        };
        let items = |name: &str| own[name].as_array().cloned().unwrap_or_default();
        let listed: BTreeSet<u64> = items(list).iter().filter_map(Value::as_u64).collect();
        let places: BTreeMap<u64, String> = items(on_disks)
            .iter()
            .filter_map(|place| {
                Some((place["PartitionId"].as_u64()?, place["Disk"].as_str()?.to_owned()))
            })
            .collect();
        let misplaced = |pid: &u64| !places.is_empty() && places.get(pid) != disk;
        let given_up = held
            .iter()
            .filter(|(_, on)| disk.is_none_or(|disk| *on == disk))
            .map(|(pid, _)| *pid)
            .filter(|pid| !listed.contains(pid) || misplaced(pid));
        for pid in given_up {
            tracing::debug!(node = addr, partition = pid, "replica set aside");
            self.announce_deletion(addr, kind, pid, false);
            let mut state = self.lock();
            state.set_aside.insert((addr.to_owned(), pid));
            // One on another path becomes a backup, which the node's timer deletes.
            let backup = disk.filter(|_| listed.contains(&pid)).cloned();
            state.delete_replica(addr, pid, backup.or(Some(super::backups::SET_ASIDE.into())));
        }
    }

    /// Calls `before_deletions` if the node has the replica that it is about to lose.
    pub(super) fn announce_deletion(&self, addr: &str, kind: Kind, pid: u64, told: bool) {
        let Some(tell) = self.before_deletions.get() else { return };
        let (is_member, is_last) = {
            let mut state = self.lock();
            let is_last = kind == Kind::Data && state.is_last(pid, addr);
            let node = state.node(addr).filter(|node| node.view.kind == kind);
            let part = node.and_then(|node| node.view.parts.get(&pid));
            let is_member = part.map(Part::is_member);
            if told && is_member == Some(true) {
                state.dissolved.insert((kind, pid));
            }
            (is_member, is_last)
        };
        if let Some(is_member) = is_member {
            tell(&Deletion { kind, partition: pid, addr, is_member, is_last, told });
        }
    }

    /// Removes by force every peer whose node has another id, as each replica of v3.5.3 does.
    async fn compare_ids(&self, env: &Env, addr: &str) {
        if self.lock().node(addr).is_none_or(|node| node.view.kind == Kind::Meta) {
            return;
        }
        let Ok(nodes) = self.get(env, addr, "/admin/cluster/getAllDataNodes").await else { return };
        let ids: BTreeMap<&str, u64> = nodes
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|node| Some((node["Addr"].as_str()?, node["ID"].as_u64()?)))
            .collect();
        let mut dropped = Vec::new();
        if let Some(node) = self.lock().node(addr) {
            for (pid, part) in &mut node.view.parts {
                part.peers.retain(|peer| {
                    let stays = ids.get(&*peer.addr).is_none_or(|id| *id == peer.id.0);
                    if !stays {
                        dropped.push((peer.addr.clone(), *pid, part.repl));
                    }
                    stays
                });
            }
        }
        for (peer, pid, replicas) in dropped {
            if !self.lock().is_half_created(pid, replicas) {
                let what = format!("{peer} leaves the raft group of {pid}");
                self.breach(addr, format!("{what}: the masters report a different ID for it"));
            }
        }
    }

    /// Notes that the masters broke something on a node.
    pub(super) fn breach(&self, addr: &str, what: String) {
        tracing::info!(node = addr, what, "a master violated a safety rule");
        self.lock().breaches.push(Breach { node: addr.to_owned(), what });
    }
}
