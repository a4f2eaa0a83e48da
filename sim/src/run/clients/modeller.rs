//! The client whose replies are compared with the model of the API. It prefers the command that it has not yet
//! tried in the present stage of a thing. After a change of unknown outcome it goes on with new names.

use crate::checks::Violation;
use crate::checks::exemptions::Exemption;
use crate::checks::model::{Command, Judged, Model, Names, Possible, Verb};
use crate::http::{self, CallError};
use crate::run::clients::intruder::is_enforced;
use crate::run::clients::request::is_in_doubt;
use crate::run::observers::watch::Watch;
use crate::run::setup::cluster::{Cluster, master_addr};
use crate::run::setup::options::{Options, QUIET_START};
use crate::tally;
use crate::world::entropy::Stream;
use crate::world::trace::What;
use ::http::{Method, StatusCode};
use cfs_master::env::Env;
use cfs_master::wire::reply::code::{NO_LEADER, PERSISTENCE_BY_RAFT};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

/// So many runs in a thousand have this client.
const THERE_PER_MILLE: u64 = 600;
const THINKS_MAX: Duration = Duration::from_millis(400);
/// After healing it only reads, and less often.
const READS_EVERY: Duration = Duration::from_secs(2);
const ANSWER_WITHIN: Duration = Duration::from_secs(25);
/// Later generations create no volumes and nodes: those of earlier ones stay.
const GENERATIONS_THAT_CREATE: u32 = 4;
/// Commands among which the least tried is chosen.
const CANDIDATES: usize = 3;
/// An id that no partition has.
const NO_PARTITION: u64 = 1 << 40;

/// Starts it in some runs.
pub fn start(cluster: &Cluster, watch: &Watch, options: &Options) {
    let mut stream = Stream::new(options.seed, &["modeller"]);
    // Fault domains choose zones and node sets themselves.
    if !stream.chance(THERE_PER_MILLE) || options.zones == 3 || options.large > 0 {
        return;
    }
    let is_off = |key: &str| options.config.get(key).is_some_and(|it| it == false);
    let mut empty = Model::default();
    empty.delays = is_off("enableDirectDeleteVol");
    empty.expires = options.steps.iter().any(|it| it.op.calls("/volDeletionDelayTime/set"));
    empty.counts_files = is_off("volForceDeletion");
    let (cluster, watch, until) = (cluster.clone(), watch.clone(), options.length);
    let world = cluster.world().clone();
    let admin = world.add_host("modeller", IpAddr::from([10, 0, 9, 225]));
    let stranger = world.add_host("stranger", IpAddr::from([192, 168, 9, 2]));
    world.clone().boot(admin, move |admin| async move {
        let stranger = world.enter(stranger).await;
        world.sleep_until(QUIET_START).await;
        let mut client =
            Modeller { cluster, admin, stranger, stream, until, tried: BTreeMap::new() };
        for generation in 0..=u32::MAX {
            watch.judge(client.live_through(generation, empty.clone()).await);
        }
    });
}

struct Modeller {
    cluster: Cluster,
    admin: Env,
    /// A host whose address has no role.
    stranger: Env,
    stream: Stream,
    until: Duration,
    /// How often each verb was tried in each stage.
    tried: BTreeMap<String, u32>,
}

/// What a generation has learned from replies.
#[derive(Default)]
struct Learned {
    secrets: BTreeMap<String, String>,
    partitions: BTreeMap<String, u64>,
}

impl Modeller {
    /// Sends commands until the state of its things is unknown.
    async fn live_through(&mut self, generation: u32, empty: Model) -> Result<(), Violation> {
        let (names, mut possible, mut learned) =
            (Names::of(generation), Possible::new(empty), Learned::default());
        let world = self.cluster.world().clone();
        loop {
            let thinks = self.stream.millis(Duration::ZERO, THINKS_MAX);
            world.sleep(if world.now() < self.until { thinks } else { READS_EVERY }).await;
            let (command, case) = self.choose(&names, possible.any(), &learned, generation);
            let had_two = self.has_two_leaders();
            let reply = match self.send(&command, &learned).await {
                Ok(reply) => reply,
                Err(may_be_done) if may_be_done && command.verb.changes() => return Ok(()),
                Err(_) => continue,
            };
            let judged = possible.judge(&command, &reply);
            // It may refuse a request by stale records, or call a change unnecessary. Reads are confirmed.
            let may_be_stale = (had_two || self.has_two_leaders())
                && (command.verb.changes() || reply["code"] != 0);
            if Exemption::DeposedLeader.applies(may_be_stale && judged.is_err())
                || judged? == Judged::Failed
            {
                return Ok(());
            }
            *self.tried.entry(case.clone()).or_default() += 1;
            tally::count(format!("model/{case}"));
            match command.verb {
                _ if reply["code"] != 0 => {}
                Verb::CreateToken => {
                    drop(learned.secrets.insert(
                        command.token,
                        reply["data"].as_str().unwrap_or_default().to_owned(),
                    ))
                }
                Verb::CreateVolume => match self.first_partition(&command.volume) {
                    Some(id) => drop(learned.partitions.insert(command.volume, id)),
                    None => return Ok(()),
                },
                _ => {}
            }
        }
    }

    fn has_two_leaders(&self) -> bool {
        let masters = (0..self.cluster.masters().len()).filter_map(|n| self.cluster.master(n));
        masters.filter(|it| it.raft().role().leads()).count() > 1
    }

    fn first_partition(&self, volume: &str) -> Option<u64> {
        let (_, state) = self.cluster.ready_leader()?;
        let volume = state.volume_by_name(volume)?;
        state.data_partitions_of_volume(volume.id).map(|it| it.partition_id.0).min()
    }

    /// A command, and its verb and stage in one word.
    fn choose(
        &mut self,
        names: &Names,
        model: &Model,
        learned: &Learned,
        generation: u32,
    ) -> (Command, String) {
        let is_guarded = self.cluster.ready_leader().is_some_and(|(_, state)| is_enforced(&state));
        let may_change = self.cluster.world().now() < self.until;
        let mut candidates = Vec::new();
        while candidates.len() < CANDIDATES {
            let mut command = Command::draw(&mut self.stream, names);
            if let Some(owner) = model.owner_of(&command.volume).filter(|_| self.stream.chance(750))
            {
                command.user.clone_from(owner);
            }
            let token = self.stream.pick(&names.tokens);
            let shows_token =
                command.verb == Verb::WhoAmI || (is_guarded && self.stream.chance(400));
            command.caller =
                (shows_token && learned.secrets.contains_key(token)).then(|| token.clone());
            let creates = matches!(command.verb, Verb::CreateVolume | Verb::AddNode);
            if (may_change || !command.verb.changes())
                && (!creates || generation < GENERATIONS_THAT_CREATE)
            {
                let case = format!("{:?}/{:?}", command.verb, model.stage(&command));
                candidates.push((command, case));
            }
        }
        candidates
            .into_iter()
            .min_by_key(|(_, case)| self.tried.get(case).copied())
            .expect("there are some")
    }

    /// The reply of any master. Without one: whether the command may have been executed.
    async fn send(&mut self, command: &Command, learned: &Learned) -> Result<Value, bool> {
        let zone = self.cluster.fleet().zone_of(&self.cluster.nodes()[0].1);
        let (target, body) = command.request(
            &zone,
            learned.partitions.get(&command.volume).copied().unwrap_or(NO_PARTITION),
        );
        let bearer =
            command.caller.as_ref().map(|token| format!("Bearer {}", learned.secrets[token]));
        let headers: Vec<(&str, &str)> =
            bearer.iter().map(|it| ("Authorization", it.as_str())).collect();
        let env = if bearer.is_some() { &self.stranger } else { &self.admin };
        let master = self.stream.below(self.cluster.masters().len() as u64) as usize;
        let (method, bytes) =
            body.as_ref().map_or((Method::GET, String::new()), |it| (Method::POST, it.to_string()));
        let (connect_by, by) = (env.now() + Duration::from_secs(1), env.now() + ANSWER_WITHIN);
        let answer = http::call_with(
            env,
            &master_addr(master),
            (method, &headers),
            &target,
            bytes.clone().into(),
            connect_by,
            by,
        )
        .await;
        let said = answer.as_ref().map(|it| {
            (
                it.status,
                String::from_utf8_lossy(&it.body[..it.body.len().min(120)]).trim().to_owned(),
            )
        });
        let text = format!(
            "model, as {:?} at master {}: {target} {bytes}: {said:?}",
            command.caller,
            master + 1
        );
        self.cluster.world().note(None, What::Client(text));
        let answer = answer.map_err(|why| matches!(why, CallError::NoAnswer(_)))?;
        let reply: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
        tally::request(&target, reply["code"] == 0);
        let message = reply["msg"].as_str().unwrap_or_default();
        let is_busy = reply["code"] == NO_LEADER
            || reply["code"] == PERSISTENCE_BY_RAFT
            || message.contains("safe to retry");
        match answer.status {
            _ if is_in_doubt(message) => Err(true),
            // The creation of a volume has several commits.
            _ if is_busy => Err(command.verb == Verb::CreateVolume),
            _ if reply["code"].is_i64() => Ok(reply),
            // A registration is idempotent: one in doubt gets the status that makes nodes retry.
            StatusCode::BAD_REQUEST if command.verb == Verb::AddNode => Err(true),
            status => {
                Err(![StatusCode::BAD_REQUEST, StatusCode::TOO_MANY_REQUESTS].contains(&status))
            }
        }
    }
}
