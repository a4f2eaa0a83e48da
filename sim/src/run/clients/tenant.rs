//! In some runs a tenant holds more than the quota of his directory and his own limit allow. He
//! deletes his files after healing.

use crate::checks::Violation;
use crate::checks::usage::Stopped;
use crate::http;
use crate::nodes::{Fleet, LIMITED_VOLUME, Order, UID};
use crate::run::clients::history::Op;
use crate::run::clients::owner::DIRECTORY;
use crate::run::clients::request;
use crate::run::setup::cluster::{Cluster, master_addr};
use ::http::Method;
use cfs_master::ids::Term;
use cfs_master::plan::volumes::usage_limits::users;
use cfs_master::state::State;
use std::net::IpAddr;
use std::time::Duration;

/// Only all three meta partitions of the volume together are over it.
const LIMIT_BYTES: u64 = 100;
const PARTITION_BYTES: u64 = 40;
const ASKS_EVERY: Duration = Duration::from_secs(1);
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// What he holds, and what meta nodes were told of him.
#[derive(Default)]
pub struct Tenant {
    is_over: bool,
    /// That of the last leader.
    term: Term,
    pub stopped: Stopped,
    /// The same for the volume's view, by which mounts enforce the limit of a user.
    pub in_view: Stopped,
}

impl Tenant {
    /// He asks for his volume and its limits until they are there.
    pub fn start(&mut self, cluster: &Cluster, zones: usize) {
        self.is_over = true;
        cluster.fleet().fill(PARTITION_BYTES);
        let host = cluster.world().add_host("tenant", IpAddr::from([10, 0, 9, 223]));
        let cluster = cluster.clone();
        cluster.world().clone().boot(host, move |env| async move {
            loop {
                env.sleep(ASKS_EVERY).await;
                let Some((leader, state)) = cluster.ready_leader() else { continue };
                let Some(target) = next_request(&state, zones) else { return };
                drop(state);
                let (addr, by) = (master_addr(leader), env.now() + ANSWER_WITHIN);
                // It is asked for again until it is so.
                let _ =
                    http::call(&env, &addr, Method::GET, &target, DIRECTORY.into(), by, by).await;
            }
        });
    }

    /// Judges the heartbeats since the last look. Each shows a working leader, whose view is judged too.
    pub fn look(&mut self, cluster: &Cluster) -> Result<(), Violation> {
        let now = cluster.world().now();
        let leader = cluster.leader().and_then(|n| cluster.master(n));
        if let Some(term) = leader.map(|it| it.raft().role().term).filter(|it| *it != self.term) {
            self.term = term;
            self.stopped.begin_term();
            self.in_view.begin_term();
        }
        let orders = cluster.fleet().take_orders();
        if orders.is_empty() {
            return Ok(());
        }
        let is_limited = is_limited_in_view(cluster);
        for order in orders {
            if let Some(stops) = is_limited {
                let node = format!("the view beside {}", order.node);
                self.in_view.observe(Order { node, stops }, self.is_over, now)?;
            }
            self.stopped.observe(order, self.is_over, now)?;
        }
        Ok(())
    }

    pub fn delete_files(&mut self, fleet: &Fleet) {
        self.is_over = false;
        fleet.fill(0);
    }
}

fn is_limited_in_view(cluster: &Cluster) -> Option<bool> {
    let (leader, state) = cluster.ready_leader()?;
    let volume = state.volume_by_name(LIMITED_VOLUME)?;
    let master = cluster.master(leader)?;
    let all = users(&state, &master.live().reports, volume);
    all.iter().find(|it| it.uid == UID).map(|it| it.limited)
}

fn next_request(state: &State, zones: usize) -> Option<String> {
    let volume = state.volume_by_name(LIMITED_VOLUME);
    let is_whole = |id| !state.volume_intents.contains_key(&id);
    let Some(volume) = volume.filter(|volume| is_whole(volume.id) && !volume.is_deleted()) else {
        let create = request::target(&Op::Create { volume: LIMITED_VOLUME.into() }, zones);
        return Some(create + "&enableQuota=true");
    };
    if state.quotas_of_volume(volume.id).next().is_none() {
        return Some(format!("/quota/create?name={LIMITED_VOLUME}&maxBytes={LIMIT_BYTES}"));
    }
    (!state.uid_spaces.contains_key(&volume.id)).then(|| {
        format!("/admin/uidOp?name={LIMITED_VOLUME}&op=1&uid={UID}&capacity={LIMIT_BYTES}")
    })
}
