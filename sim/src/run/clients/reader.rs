//! A client that reads records all the time, from any master, and has each answer judged.

use super::mount::REFRESHES_EVERY;
use crate::checks::Invariant;
use crate::checks::Violation;
use crate::checks::records::{Kind, Shown};
use crate::http::{self, query};
use crate::run::observers::stopping;
use crate::run::observers::watch::Watch;
use crate::run::setup::cluster::{Cluster, master_addr};
use crate::world::entropy::Stream;
use ::http::{Method, StatusCode};
use bytes::Bytes;
use cfs_master::env::Env;
use cfs_master::state::State;
use serde_json::Value;
use std::net::IpAddr;
use std::ops::Range;
use std::time::Duration;

const ASKS_EVERY: Duration = Duration::from_millis(700);
const ANSWER_WITHIN: Duration = Duration::from_secs(30);
/// Moves assume that no client uses older hosts, by the manual.
const HOSTS_AGE_MAX: Duration = Duration::from_secs(130);
/// Leaders keep the views of clients ready, and notice changes in each round of checks, however slow
/// storage nodes are.
const READY_FOR: Duration = Duration::from_secs(7);
/// Faults of the masters delay the rounds, and so does work that takes time.
const READY_FOR_IN_TROUBLE: Duration = Duration::from_secs(60);

/// A read, and what its reply shows.
struct Look {
    path: &'static str,
    /// Name and value of its parameter.
    of: (&'static str, String),
    kind: Kind,
    /// Where in `data` the list is; `None`: `data` is one record.
    list: Option<&'static str>,
    /// The field that has the parameter's value in all records of the list.
    all_where: Option<&'static str>,
    /// Leaders keep the reply ready.
    is_ready: bool,
}

/// Reads until the run ends. `replays`: when old reports are sent again. `is_calm_since`:
/// nothing has held the masters up since the first time, given an election at the second.
pub fn start(
    cluster: &Cluster,
    watch: &Watch,
    replays: Vec<Range<Duration>>,
    is_calm_since: impl Fn(Duration, Duration) -> bool + Send + Sync + 'static,
) {
    let host = cluster.world().add_host("reader", IpAddr::from([10, 0, 9, 221]));
    let (watch, cluster) = (watch.clone(), cluster.clone());
    let mut stream = cluster.world().stream(&["reader"]);
    cluster.world().clone().boot(host, move |env| async move {
        let (mut term, mut elected) = (None, Duration::ZERO);
        loop {
            env.sleep(ASKS_EVERY).await;
            // The answer costs a probe of each partition of the node, and so opens connections.
            if stream.chance(200) && !watch.is_resting() {
                let is_replayed = replays.iter().any(|it| it.contains(&cluster.world().now()));
                stopping::ask(&env, &mut stream, &cluster, &watch, is_replayed).await;
            }
            let Some((leader, state)) = cluster.ready_leader() else { continue };
            let current = cluster.master(leader).and_then(|it| it.ready_term());
            if current != term {
                (term, elected) = (current, cluster.world().now());
            }
            let master = stream.below(cluster.masters().len() as u64) as usize;
            if let Some(look) = draw(&mut stream, &state) {
                look.read(&env, master, (&cluster, &watch), &|then| is_calm_since(then, elected))
                    .await;
            }
        }
    });
}

fn draw(stream: &mut Stream, state: &State) -> Option<Look> {
    let number = stream.next_u64() as usize;
    macro_rules! one {
        ($table:ident, $field:ident) => {
            state.$table.values().nth(number % state.$table.len().max(1))?.$field.to_string()
        };
    }
    let look =
        |path, of, kind| Look { path, of, kind, list: None, all_where: None, is_ready: false };
    Some(match stream.below(10) {
        0 => look("/admin/getVol", ("name", one!(volumes, name)), Kind::Volume),
        1 => {
            Look { list: Some(""), ..look("/vol/list", ("keywords", String::new()), Kind::Volume) }
        }
        2 => look("/user/info", ("user", one!(users, user_id)), Kind::User),
        3 => look("/dataNode/get", ("addr", one!(data_nodes, addr)), Kind::DataNode),
        4 => look("/metaNode/get", ("addr", one!(meta_nodes, addr)), Kind::MetaNode),
        5 => look(
            "/dataPartition/get",
            ("id", one!(data_partitions, partition_id)),
            Kind::DataPartition,
        ),
        6 => look(
            "/metaPartition/get",
            ("id", one!(meta_partitions, partition_id)),
            Kind::MetaPartition,
        ),
        7 => Look {
            list: Some(""),
            all_where: Some("VolName"),
            is_ready: true,
            ..look("/client/metaPartitions", ("name", one!(volumes, name)), Kind::MetaPartition)
        },
        _ => Look {
            list: Some("/DataPartitions"),
            all_where: Some("VolName"),
            is_ready: true,
            ..look("/client/partitions", ("name", one!(volumes, name)), Kind::DataPartition)
        },
    })
}

impl Look {
    async fn read(
        &self,
        env: &Env,
        master: usize,
        (cluster, watch): (&Cluster, &Watch),
        is_calm_since: &impl Fn(Duration) -> bool,
    ) {
        let (begun, by) = (cluster.world().now(), env.now() + ANSWER_WITHIN);
        let target = format!("{}?{}", self.path, query(&[(self.of.0, &self.of.1)]));
        let server = master_addr(master);
        let answer = http::call(env, &server, Method::GET, &target, Bytes::new(), by, by).await;
        let Ok(answer) = answer else { return };
        let reply: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
        if answer.status != StatusCode::OK || reply["code"] != 0 {
            return;
        }
        if self.path == "/client/partitions" && answer.view_age + REFRESHES_EVERY > HOSTS_AGE_MAX {
            watch.judge(Err(Violation::new(
                Invariant::O18,
                format!("{server} serves hosts of age {:?}", answer.view_age),
            )));
        }
        let records = match self.list.map(|at| reply["data"].pointer(at)) {
            None => vec![&reply["data"]],
            Some(list) => list.and_then(Value::as_array).into_iter().flatten().collect(),
        };
        let all_where = self.all_where.map(|field| (field, self.of.1.as_str()));
        let made = begun.saturating_sub(answer.view_age);
        let from = match made.saturating_sub(READY_FOR) {
            _ if !self.is_ready => made,
            from if is_calm_since(from) => from,
            _ => made.saturating_sub(READY_FOR_IN_TROUBLE),
        };
        watch.reads(
            &target,
            &Shown { kind: self.kind, records, all_where, from, to: cluster.world().now() },
        );
    }
}
