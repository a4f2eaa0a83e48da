//! In some runs a client has a volume and a user that nobody else changes. He changes their settings,
//! two at a time, and reads them back from any master. He also asks for more partitions, and repeats
//! that where a master tells him to.

use crate::checks::patience;
use crate::checks::settings::Setting;
use crate::http::{self, Answer, CallError};
use crate::run::clients::caller::ANSWER_WITHIN;
use crate::run::clients::history::{Op, Outcome};
use crate::run::clients::request::{self, AUTH_KEY};
use crate::run::observers::watch::Watch;
use crate::run::setup::cluster::{Cluster, master_addr};
use crate::run::setup::options::Options;
use crate::world::HostId;
use crate::world::entropy::Stream;
use crate::world::trace::What;
use ::http::Method;
use cfs_master::env::Env;
use cfs_master::model::Audited;
use cfs_master::state::State;
use futures::future::join;
use serde_json::{Value, json};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// So many runs in a thousand have him.
const OWNED_PER_MILLE: u64 = 500;
const IP: [u8; 4] = [10, 0, 9, 224];
pub const VOLUME: &str = super::request::OWNED_VOLUME;
const USER: &str = "open_owner";
pub(crate) const DIRECTORY: &str = r#"[{"FullPath": "/dir", "RootInode": 100, "PartitionId": 1}]"#;
const CHANGES_EVERY: Duration = Duration::from_secs(2);
const GROWS_EVERY: Duration = Duration::from_secs(10);
/// A master uses these words when a request is still running.
const GOES_ON: &str = "repeat the same request to get the outcome";
/// He repeats a request so often: masters keep its outcome for two minutes at least.
const REPEATS_MAX: usize = 3;

/// A request with its body. `{vol}`, `{key}`, `{user}` and `{quota}` stand for what is his.
type Request = (String, Value);

/// A setting: its name, the request for its `n`th value with that value, and where a read shows it.
struct Knob {
    name: &'static str,
    change: fn(u64) -> (Request, Value),
    read: &'static str,
    shown_at: &'static str,
}

const GET_VOLUME: &str = "/admin/getVol?name={vol}";
const GET_USER: &str = "/user/info?user={user}";

fn of_volume(path: &str, name: &str, value: impl ToString) -> Request {
    (format!("{path}?name={{vol}}&authKey={{key}}&{name}={}", value.to_string()), Value::Null)
}

const KNOBS: [Knob; 10] = [
    Knob {
        name: "the description of {vol}",
        change: |n| (of_volume("/vol/update", "description", n), json!(n.to_string())),
        read: GET_VOLUME,
        shown_at: "/Description",
    },
    Knob {
        name: "the capacity of {vol}",
        change: |n| (of_volume("/vol/expand", "capacity", 10 + n), json!(10 + n)),
        read: GET_VOLUME,
        shown_at: "/Capacity",
    },
    Knob {
        name: "the ban of {vol}",
        change: |n| (of_volume("/vol/forbidden", "forbidden", n % 4 == 0), json!(n % 4 == 0)),
        read: GET_VOLUME,
        shown_at: "/Forbidden",
    },
    Knob {
        name: "the trash interval of {vol}",
        change: |n| (of_volume("/vol/setTrashInterval", "trashInterval", n), json!(n)),
        read: GET_VOLUME,
        shown_at: "/TrashInterval",
    },
    Knob {
        name: "the repair block size of {vol}",
        change: |n| {
            let bytes = (128 + n % 384) << 10;
            (of_volume("/vol/setDpRepairBlockSize", "dpRepairBlockSize", bytes), json!(bytes))
        },
        read: GET_VOLUME,
        shown_at: "/DpRepairBlockSize",
    },
    Knob {
        name: "whether 10.9.9.9 may use {vol}",
        change: |n| (of_volume("/admin/aclOp", "ip=10.9.9.9&op", 1 + n % 2), json!(n % 2 == 1)),
        read: "/admin/aclOp?name={vol}&op=3&ip=10.9.9.9",
        shown_at: "/OK",
    },
    Knob {
        name: "the quota of {vol}",
        change: |n| (of_volume("/quota/update", "quotaId={quota}&maxFiles", n), json!(n)),
        read: "/quota/get?name={vol}&quotaId={quota}",
        shown_at: "/MaxFiles",
    },
    Knob {
        name: "the description of {user}",
        change: |n| {
            let body = json!({"user_id": USER, "description": n.to_string()});
            (("/user/update".into(), body), json!(n.to_string()))
        },
        read: GET_USER,
        shown_at: "/description",
    },
    Knob {
        name: "the access key of {user}",
        change: |n| {
            let key = format!("owner{n:011}");
            (("/user/update".into(), json!({"user_id": USER, "access_key": key})), json!(key))
        },
        read: GET_USER,
        shown_at: "/access_key",
    },
    Knob {
        name: "the rights of {user}",
        change: |n| {
            let (path, rights) = match n % 3 {
                0 => ("/user/removePolicy", Value::Null),
                1 => ("/user/updatePolicy", json!(["perm:builtin:ReadOnly"])),
                _ => ("/user/updatePolicy", json!(["perm:builtin:Writable"])),
            };
            ((path.into(), json!({"user_id": USER, "volume": VOLUME, "policy": rights})), rights)
        },
        read: GET_USER,
        shown_at: "/policy/authorized_vols/open-owned",
    },
];

/// Whether a run has him.
pub fn is_there(seed: u64) -> bool {
    Stream::new(seed, &["owner"]).chance(OWNED_PER_MILLE)
}

/// He changes things until the faults end, and reads them until the run does.
pub fn start(cluster: &Cluster, watch: &Watch, options: &Options) {
    let host = cluster.world().add_host("owner", IpAddr::from(IP));
    let (cluster, watch) = (cluster.clone(), watch.clone());
    let (zones, until) = (options.zones, options.length);
    cluster.world().clone().boot(host, move |env| async move {
        let mut owner = Owner { env, host, cluster, watch, until, quota: 0 };
        if owner.settle(zones).await {
            join(owner.change_and_read(), owner.grow()).await;
        }
    });
}

struct Owner {
    env: Env,
    host: HostId,
    cluster: Cluster,
    watch: Watch,
    until: Duration,
    /// The id of his quota; 0 where the masters allow none.
    quota: u32,
}

impl Owner {
    fn is_over(&self) -> bool {
        self.cluster.world().now() >= self.until
    }

    /// Asks for volume, user and quota until they are there. False: the faults have ended before.
    async fn settle(&mut self, zones: usize) -> bool {
        let mut asked_for_quota = false;
        while !self.is_over() {
            self.env.sleep(CHANGES_EVERY / 2).await;
            let Some((leader, state)) = self.cluster.ready_leader() else { continue };
            let volume = state.volume_by_name(VOLUME).filter(|volume| !volume.is_deleted());
            let volume = volume.map(|it| it.id).filter(|id| !state.volume_intents.contains_key(id));
            let request = match volume {
                None => {
                    let create = request::target(&Op::Create { volume: VOLUME.into() }, zones);
                    (create + "&enableQuota=true", Value::Null)
                }
                Some(_) if !state.users.contains_key(USER) => {
                    ("/user/create".into(), json!({"id": USER, "type": 3}))
                }
                Some(_) if !std::mem::replace(&mut asked_for_quota, true) => {
                    ("/quota/create?name={vol}".into(), DIRECTORY.parse().expect("JSON"))
                }
                Some(id) => {
                    self.quota = state.quotas_of_volume(id).next().map_or(0, |it| it.quota_id);
                    return true;
                }
            };
            drop(state);
            self.change(leader, &request).await;
        }
        false
    }

    /// A8.
    async fn change_and_read(&self) {
        let mut stream = self.cluster.world().stream(&["owner", "changes"]);
        let mut settings = KNOBS.map(|_| Setting::default());
        let masters = self.cluster.masters().len() as u64;
        for n in 1..=u64::MAX {
            self.env.sleep(CHANGES_EVERY).await;
            let first = stream.below(KNOBS.len() as u64) as usize;
            // Neighbours are mostly of one record.
            let both = [first, (first + 1) % KNOBS.len()];
            if !self.is_over() {
                let [a, b] = both.map(|knob| {
                    let master = stream.below(masters) as usize;
                    let (request, value) = (KNOBS[knob].change)(n);
                    async move { (knob, value, self.change(master, &request).await) }
                });
                for (knob, value, outcome) in <[_; 2]>::from(join(a, b).await) {
                    settings[knob].asked(value, &outcome);
                }
            }
            let read = stream.pick(&both);
            let Some(data) = self.read(stream.below(masters) as usize, KNOBS[*read].read).await
            else {
                continue;
            };
            let shown =
                KNOBS.iter().zip(&mut settings).filter(|(it, _)| it.read == KNOBS[*read].read);
            for (knob, setting) in shown {
                let value = data.pointer(knob.shown_at).unwrap_or(&Value::Null);
                self.watch.judge(setting.shown(&self.filled_in(knob.name), value));
            }
        }
    }

    /// A7. Each request that a leader carries out leaves one audit record.
    async fn grow(&self) {
        let mut stream = self.cluster.world().stream(&["owner", "grows"]);
        let masters = self.cluster.masters().len() as u64;
        // A request that stays in doubt may be carried out at any time: the next ones differ from it.
        let mut count = 1;
        loop {
            self.env.sleep(GROWS_EVERY).await;
            if self.is_over() {
                return;
            }
            let Some((leadership, before)) = self.leadership() else { continue };
            let before = before.audited.get_max().map_or(0, |(number, _)| *number);
            let target = format!("/dataPartition/create?name={VOLUME}&force=true&count={count}");
            let (request, asked) = ((target, Value::Null), format!("count={count}"));
            for repeat in 0.. {
                match self.change(stream.below(masters) as usize, &request).await {
                    Outcome::Failed(why) if why.contains(GOES_ON) && repeat < REPEATS_MAX => {
                        continue;
                    }
                    Outcome::Done(_) => {}
                    Outcome::Failed(why) if why.contains("volume is forbidden") => {}
                    _ => count += 1,
                }
                break;
            }
            let Some((_, state)) = self.leadership().filter(|(now, _)| *now == leadership) else {
                continue;
            };
            let is_this = |record: &Audited| {
                record.volume == VOLUME && record.asked.split(' ').any(|param| param == asked)
            };
            let since = state.audited.range(before + 1..).filter(|(_, record)| is_this(record));
            self.watch.judge(patience::repeated(&request.0, since.count()));
        }
    }

    /// Who leads, in which start of its program and in which term; and its state.
    fn leadership(&self) -> Option<([u64; 3], Arc<State>)> {
        let (leader, state) = self.cluster.ready_leader()?;
        let (start, master) = self.cluster.started(leader)?;
        Some(([leader as u64, start, master.raft().role().term.0], state))
    }

    fn filled_in(&self, text: &str) -> String {
        let quota = self.quota.to_string();
        let his = [("{vol}", VOLUME), ("{key}", AUTH_KEY), ("{user}", USER), ("{quota}", &quota)];
        his.iter().fold(text.to_owned(), |text, (name, value)| text.replace(name, value))
    }

    async fn change(&self, master: usize, (target, body): &Request) -> Outcome {
        let answer = self.call(master, target, body).await;
        let target = self.filled_in(target);
        let outcome = request::outcome(&Op::Other { target: target.clone() }, answer);
        let told = format!("at master {}: {target} {body} {outcome:?}", master + 1);
        self.cluster.world().note(Some(self.host), What::Client(told));
        outcome
    }

    /// The data of a good reply.
    async fn read(&self, master: usize, target: &str) -> Option<Value> {
        let answer = self.call(master, target, &Value::Null).await.ok()?;
        let mut reply: Value = serde_json::from_slice(&answer.body).ok()?;
        (reply["code"] == 0).then(|| reply["data"].take())
    }

    async fn call(&self, master: usize, target: &str, body: &Value) -> Result<Answer, CallError> {
        let (method, body) = match body {
            Value::Null => (Method::GET, String::new()),
            body => (Method::POST, body.to_string()),
        };
        let (server, by) = (master_addr(master), self.env.now() + ANSWER_WITHIN);
        http::call(&self.env, &server, method, &self.filled_in(target), body.into(), by, by).await
    }
}
