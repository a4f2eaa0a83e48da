//! Reads a chapter and replays it.

use crate::compare::{NOT_IN_REFERENCE, canonical, differences, is_reasoned, is_silent};
use crate::lab::{Lab, Place};
use cfs_sim::nodes::Shape;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// Longest wait for a condition that never came true with v3.5.3, seconds.
const WAIT_IN_VAIN_SECS_MAX: u64 = 20;

/// Requests with what v3.5.3 answered.
pub struct Chapter {
    pub name: String,
    requests: Value,
    /// Replies by step.
    expected: Map<String, Value>,
    /// Steps whose reply may differ, and why.
    exceptions: BTreeMap<String, String>,
    /// Keys that any reply may have, although v3.5.3 lacks them, and why.
    new_keys: BTreeMap<String, String>,
    /// Keys whose list may be empty in any reply, and why.
    empty_lists: BTreeMap<String, String>,
}

/// The outcome of playing a chapter once.
#[derive(Default)]
pub struct Replay {
    /// The differences that have a known reason, and the count of equal replies.
    pub report: String,
    pub unexpected: Vec<String>,
    /// How long the responses took in all.
    pub latency: Duration,
}

impl Chapter {
    /// All that are replayed, or those whose name begins as `CHAPTER` says; `dir` is
    /// `tests/vectors/http`.
    pub fn chosen(dir: &Path) -> Vec<Self> {
        let read = |file: String| -> Value {
            let path = dir.join(file);
            let text = std::fs::read_to_string(&path)
                .unwrap_or_else(|e| panic!("{}: {e}", path.display()));
            serde_json::from_str(&text).unwrap_or_else(|e| panic!("{}: {e}", path.display()))
        };
        let mut all: BTreeMap<String, BTreeMap<_, _>> =
            serde_json::from_value(read("exceptions.json".into()))
                .expect("chapters with steps with reasons");
        let new_keys = all.remove("new keys").unwrap_or_default();
        let empty_lists = all.remove("empty lists").unwrap_or_default();
        let only = std::env::var("CHAPTER").unwrap_or_default();
        let chosen = all.into_iter().filter(|(name, _)| name.starts_with(&only)).map(
            |(name, exceptions)| Self {
                requests: read(format!("{name}.json")),
                expected: read(format!("{name}.expect.json"))
                    .as_object()
                    .expect("replies by step")
                    .clone(),
                exceptions,
                new_keys: new_keys.clone(),
                empty_lists: empty_lists.clone(),
                name,
            },
        );
        let chosen: Vec<Self> = chosen.collect();
        assert!(!chosen.is_empty(), "no such chapter");
        chosen
    }

    /// What the masters' configuration has beside the usual.
    pub fn config(&self) -> Map<String, Value> {
        self.requests["config"].as_object().cloned().unwrap_or_default()
    }

    /// How many masters it needs.
    pub fn masters(&self) -> usize {
        self.count("masters", 1)
    }

    fn count(&self, key: &str, default: u64) -> usize {
        self.requests[key].as_u64().unwrap_or(default) as usize
    }

    /// Replays it on 127.0.NET.x.
    pub async fn replay<P: Place>(&self, place: P, net: u8) -> Replay {
        let mut replay = Replay::default();
        let is_prompt = place.is_prompt();
        let holds = |reason: &&String| !(is_prompt && reason.starts_with("slow client"));
        let replies = match self.play(place, net, &mut replay.latency).await {
            Ok(replies) => replies,
            Err(why) => {
                return Replay { unexpected: vec![format!("{}: {why}", self.name)], ..replay };
            }
        };
        let is_new = |difference: &String| {
            let path = difference.strip_suffix(NOT_IN_REFERENCE).unwrap_or_default();
            path.rsplit('.').next().is_some_and(|key| self.new_keys.contains_key(key))
        };
        let is_emptied = |difference: &String| {
            self.empty_lists.keys().any(|key| difference.contains(&format!(".{key}: 0 elements")))
        };
        let mut different = 0;
        for (step, template) in &self.expected {
            let what = match replies.get(step) {
                None => "no reply".to_owned(),
                Some(reply) => {
                    let mut found = differences(template, reply);
                    found.retain(|difference| !is_new(difference) && !is_emptied(difference));
                    if found.is_empty() || is_silent(template) && is_reasoned(reply) {
                        continue;
                    }
                    found.truncate(4);
                    found.join("; ")
                }
            };
            different += 1;
            match self.exceptions.get(step).filter(holds) {
                Some(reason) => {
                    replay.report += &format!("  {}, {step}: {what} ({reason})\n", self.name)
                }
                None => replay.unexpected.push(format!("{}, {step}: {what}", self.name)),
            }
        }
        replay.report += &format!(
            "{}: {} of {} replies as v3.5.3",
            self.name,
            self.expected.len() - different,
            self.expected.len()
        );
        replay
    }

    /// Replies by step.
    async fn play<P: Place>(
        &self,
        place: P,
        net: u8,
        latency: &mut Duration,
    ) -> Result<BTreeMap<String, Value>, String> {
        let (zones, hdd) = (self.count("zones", 1), self.count("hdd", 0));
        let nodes =
            Shape { data: self.count("data", 6), meta: self.count("meta", 4), zones, hdd, net };
        let mut lab = Lab::start(place, &nodes).await?;
        let env = lab.place.env().clone();
        let mut saved = BTreeMap::from([("net".to_owned(), format!("127.0.{net}"))]);
        let mut replies = BTreeMap::new();
        for step in self.requests["steps"].as_array().into_iter().flatten() {
            let step = fill(step, &saved);
            if let Some(line) = step.get("stub") {
                lab.tell(line).await;
            }
            if let Some(i) = step["kill"].as_u64() {
                lab.place.kill(i as usize).await;
            }
            if let Some(i) = step["start"].as_u64() {
                lab.place.start(i as usize)?;
            }
            if let Some(secs) = step["sleep"].as_f64() {
                env.sleep(Duration::from_secs_f64(secs)).await;
            }
            if step.get("p").is_none() {
                continue;
            }
            let in_vain = step["id"]
                .as_str()
                .and_then(|id| self.expected.get(id))
                .is_some_and(|reply| reply["late"] == true);
            let secs = step["secs"].as_u64().unwrap_or(60).min(if in_vain {
                WAIT_IN_VAIN_SECS_MAX
            } else {
                u64::MAX
            });
            let end = env.now() + Duration::from_secs(secs);
            let empty = Map::new();
            let until = step["until"].as_object().unwrap_or(&empty);
            let reply = loop {
                let sent = env.now();
                let mut reply = lab.request(&step).await;
                *latency += env.now().0 - sent.0;
                if until.iter().all(|(path, want)| dig(&reply["body"], path) == Some(want)) {
                    break reply;
                }
                if env.now() > end {
                    reply["late"] = json!(true);
                    break reply;
                }
                env.sleep(Duration::from_millis(500)).await;
            };
            for (var, path) in step["save"].as_object().into_iter().flatten() {
                let value = path.as_str().and_then(|p| dig(&reply["body"], p));
                saved.insert(
                    var.clone(),
                    value.map_or("unset".to_owned(), |v| {
                        v.as_str().map_or_else(|| v.to_string(), str::to_owned)
                    }),
                );
            }
            if step["skip"] != true {
                replies.insert(
                    step["id"].as_str().unwrap_or_default().to_owned(),
                    canonical(&reply, &lab.node_ids()),
                );
            }
        }
        Ok(replies)
    }
}

fn dig<'a>(value: &'a Value, path: &str) -> Option<&'a Value> {
    path.split('.').try_fold(value, |v, key| match v {
        Value::Array(list) => list.get(key.parse::<usize>().ok()?),
        other => other.get(key),
    })
}

/// `${name}` in any text becomes the saved value.
fn fill(value: &Value, saved: &BTreeMap<String, String>) -> Value {
    let text =
        |s: &str| saved.iter().fold(s.to_owned(), |s, (k, v)| s.replace(&format!("${{{k}}}"), v));
    match value {
        Value::String(s) => Value::String(text(s)),
        Value::Array(list) => list.iter().map(|v| fill(v, saved)).collect(),
        Value::Object(map) => map.iter().map(|(k, v)| (text(k), fill(v, saved))).collect(),
        other => other.clone(),
    }
}
