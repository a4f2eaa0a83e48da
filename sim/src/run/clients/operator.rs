//! The operator of the group of masters: removes a master, empties it if its disk cannot be
//! trusted, and adds it again.

use crate::http;
use crate::run::setup::cluster::{Cluster, master_addr};
use crate::world::disk::Image;
use crate::world::trace::What;
use crate::world::{Crash, HostId};
use ::http::Method;
use bytes::Bytes;
use cfs_master::env::Env;
use cfs_master::ids::Term;
use cfs_master::raft::{Change, Membership};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Between two tries.
const AGAIN: Duration = Duration::from_millis(500);
const ANSWER_WITHIN: Duration = Duration::from_secs(25);
/// Twice the interval at which a leader checks the versions.
const OLD_FOR: Duration = Duration::from_secs(10);
/// Limit of meta partitions on one meta node. There may be more volumes than clients keep, since a
/// deletion that a client takes for done may have failed.
const META_PARTITIONS_MAX: u32 = 3_000;

/// A master whose disk has lost its promises.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Distrusted {
    pub master: usize,
    /// The incarnation by which the group still knows the damaged disk; `None`: the group knows
    /// another disk.
    pub incarnation: Option<u64>,
}

/// An operator, who repairs one master at a time.
pub struct Operator {
    cluster: Cluster,
    host: HostId,
    env: Mutex<Option<Env>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The master under repair, and since when its disk counts for nothing until it is added again.
    busy: Option<usize>,
    distrusted: Option<Distrusted>,
    /// The disks that were taken out, the last one of each master.
    former: BTreeMap<usize, Image>,
    /// The latest term of a leader whose answer was used: an earlier leader may know a former
    /// group.
    term: Term,
    repaired: u64,
}

impl Operator {
    pub fn new(cluster: Cluster) -> Arc<Self> {
        let host = cluster.world().add_host("operator", IpAddr::from([10, 0, 9, 202]));
        let operator =
            Arc::new(Self { cluster, host, env: Mutex::default(), state: Mutex::default() });
        let ready = operator.clone();
        operator.cluster.world().boot(host, |env| async move {
            *ready.env.lock().expect("lock") = Some(env);
            std::future::pending::<()>().await;
        });
        operator
    }

    /// The master under repair: no other one may leave the group.
    pub fn busy_with(&self) -> Option<usize> {
        self.state.lock().expect("lock").busy
    }

    /// The master whose disk has lost its promises, until it is in the group as a new member.
    pub fn distrusted(&self) -> Option<Distrusted> {
        self.state.lock().expect("lock").distrusted
    }

    pub fn repaired(&self) -> u64 {
        self.state.lock().expect("lock").repaired
    }

    /// Begins the repair of a master. False when another one is under repair.
    pub fn take_on(&self, n: usize) -> bool {
        let mut state = self.state.lock().expect("lock");
        let free = state.busy.is_none();
        if free {
            state.busy = Some(n);
        }
        free
    }

    /// Puts another disk into a dead master, and keeps the old one as its former disk.
    pub fn exchange_disk(&self, n: usize, image: Image) {
        let disk = self.cluster.world().disk(self.cluster.masters()[n]);
        let mut state = self.state.lock().expect("lock");
        // The checks know of one damaged store at a time.
        if self.cluster.damaged() != Some(n) {
            state.former.insert(n, disk.image());
        }
        state.distrusted = Some(Distrusted { master: n, incarnation: None });
        disk.replace(image);
    }

    /// A master's disk was damaged.
    pub fn distrust(&self, distrusted: Distrusted) {
        self.state.lock().expect("lock").distrusted = Some(distrusted);
    }

    /// The disk that the master had before its last one.
    pub fn former(&self, n: usize) -> Option<Image> {
        self.state.lock().expect("lock").former.get(&n).cloned()
    }

    /// Raises the limit of meta partitions on a node, so that clients can create all their volumes.
    pub async fn make_room(&self) {
        while !self.ask(&format!("/admin/setNodeInfo?maxMpCntLimit={META_PARTITIONS_MAX}"), 0).await
        {
            self.cluster.world().sleep(AGAIN).await;
        }
    }

    /// Removes a master under repair, empties it if `emptied`, adds it, and waits until it votes.
    pub async fn replace(&self, n: usize, emptied: bool) {
        let world = self.cluster.world();
        world.note(Some(self.host), What::Node(format!("removes master {}", n + 1)));
        self.remove(n).await;
        if emptied {
            self.cluster.kill_master(n, Crash::Process);
            world.disk(self.cluster.masters()[n]).replace(Image::default());
            self.distrust(Distrusted { master: n, incarnation: None });
            self.cluster.installed().is_emptied(n);
            if self.cluster.installed().readdresses {
                self.cluster.readdress(n);
            }
        }
        if self.cluster.installed().is_old(n) {
            self.add_before_upgrade(n).await;
        }
        self.cluster.start_master(n);
        world.note(Some(self.host), What::Node(format!("adds master {}", n + 1)));
        while self.member(n).await.is_none() {
            self.ask_about("/raftNode/add", n).await;
        }
        // The group knows its disk from here on.
        self.state.lock().expect("lock").distrusted = None;
        // Until the new voter knows that it votes, it takes part in no election. The loss of
        // another disk could leave the group without a leader.
        while self.member(n).await != Some(true) || !self.knows_that_it_votes(n) {
            self.cluster.start_master(n);
        }
        world.note(Some(self.host), What::Node(format!("master {} votes again", n + 1)));
        let mut state = self.state.lock().expect("lock");
        state.busy = None;
        state.repaired += 1;
    }

    /// Adds an old master while it is down, although the others may raise their version without it.
    async fn add_before_upgrade(&self, n: usize) {
        let world = self.cluster.world();
        self.cluster.kill_master(n, Crash::Process);
        world.sleep(world.stream(&["old master"]).millis(Duration::ZERO, OLD_FOR)).await;
        self.ask_about("/raftNode/add", n).await;
        self.cluster.start_master(n);
        world.sleep(OLD_FOR).await;
        self.cluster.upgrade(n);
    }

    /// Takes a lost master out of the group. `errs`: asks for another one first, which the masters
    /// have to refuse.
    pub async fn remove_lost(&self, lost: usize, errs: bool) {
        if errs {
            let other = (lost + 1) % self.cluster.masters().len();
            self.ask_about("/raftNode/remove", other).await;
        }
        self.remove(lost).await;
        self.state.lock().expect("lock").busy = None;
    }

    /// Asks until the master is no longer in the group.
    async fn remove(&self, n: usize) {
        while self.member(n).await.is_some() {
            self.ask_about("/raftNode/remove", n).await;
        }
    }

    /// Whether a ready leader knows the master, and as a voter; asks until there is a leader.
    async fn member(&self, n: usize) -> Option<bool> {
        loop {
            self.cluster.world().sleep(AGAIN).await;
            if let Some(membership) = self.membership() {
                return membership.members.get(&self.cluster.id(n)).map(|member| !member.learner);
            }
        }
    }

    fn knows_that_it_votes(&self, n: usize) -> bool {
        let membership = self.cluster.master(n).map(|master| master.raft().membership());
        membership.is_some_and(|membership| membership.voters().any(|id| id == self.cluster.id(n)))
    }

    fn membership(&self) -> Option<Arc<Membership>> {
        let (leader, _) = self.cluster.ready_leader()?;
        let master = self.cluster.master(leader)?;
        let mut state = self.state.lock().expect("lock");
        state.term = state.term.max(master.raft().role().term);
        (master.raft().role().term == state.term).then(|| master.raft().membership())
    }

    /// Asks for a change of the group; whether it worked shows in the membership.
    async fn ask_about(&self, path: &str, n: usize) {
        if self.cluster.is_bare() {
            return self.change_directly(path == "/raftNode/add", n).await;
        }
        self.ask(
            &format!(
                "{path}?{}",
                http::query(&[("id", &self.cluster.id(n).to_string()), ("addr", &master_addr(n))])
            ),
            n + 1,
        )
        .await;
    }

    /// The same without HTTP.
    async fn change_directly(&self, adds: bool, n: usize) {
        let Some(master) = self.cluster.leader().and_then(|leader| self.cluster.master(leader))
        else {
            return;
        };
        let id = self.cluster.id(n);
        let change = if adds {
            Change::Add { id, addr: master_addr(n), incarnation: None }
        } else {
            Change::Remove { id }
        };
        let env = master.env.clone();
        let changed = env.spawn("membership", async move {
            // Whether it worked shows in the membership.
            let _ = master.raft().change(change, master.env.now() + ANSWER_WITHIN).await;
        });
        tokio::select! {
            biased;
            () = changed.join() => {}
            () = self.cluster.world().sleep(ANSWER_WITHIN) => {}
        }
    }

    /// Asks the masters in turn from one on until one says that it worked.
    async fn ask(&self, target: &str, from: usize) -> bool {
        let Some(env) = self.env.lock().expect("lock").clone() else { return false };
        let count = self.cluster.masters().len();
        for master in (0..count).map(|k| (from + k) % count) {
            let by = env.now() + ANSWER_WITHIN;
            let connect_by = env.now() + Duration::from_secs(2);
            let answer = http::call(
                &env,
                &master_addr(master),
                Method::GET,
                target,
                Bytes::new(),
                connect_by,
                by,
            )
            .await;
            let code = answer.ok().and_then(|answer| {
                serde_json::from_slice::<Value>(&answer.body).ok()?["code"].as_i64()
            });
            crate::tally::request(target, code == Some(0));
            if code == Some(0) {
                return true;
            }
        }
        false
    }
}
