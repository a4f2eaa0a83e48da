//! A12: every reply about volumes, users, keys, nodes, partitions and tokens, refusals included, is that of a
//! sequential model. One client owns these things, so only the masters' background work interleaves with it.
//!
//! * `command.rs`: the commands, and their requests. `rules.rs`: what each does in each stage.

mod command;
mod rules;

pub use command::{Command, Names, Role, Verb};
pub use rules::{Model, Stage};

use super::Violation;
use crate::checks::Invariant;
use rules::Expected;
use serde_json::Value;

/// Volumes and nodes of the model have these prefixes.
const VOLUMES: &str = "model-";
const NODES: &str = "10.0.8.";

/// Whether the model owns the volume or node with this name.
pub fn is_its(name: &str) -> bool {
    name.starts_with(VOLUMES) || name.starts_with(NODES)
}

/// The states that the replies so far allow.
pub struct Possible(Vec<Model>);

/// What a reply has shown.
#[derive(Debug, PartialEq, Eq)]
pub enum Judged {
    AsExpected,
    /// A command that needs storage nodes has failed half way: the state is unknown from now on.
    Failed,
}

impl Possible {
    pub fn new(model: Model) -> Self {
        Self(vec![model])
    }

    /// One of them.
    pub fn any(&self) -> &Model {
        &self.0[0]
    }

    /// Judges a reply, and keeps the states that explain it.
    pub fn judge(&mut self, command: &Command, reply: &Value) -> Result<Judged, Violation> {
        super::ran("model");
        if command.verb == Verb::Shrink && awaits_reports(reply) {
            return Ok(Judged::AsExpected);
        }
        let mut all = std::mem::take(&mut self.0);
        let mut at = 0;
        while let Some(model) = all.get(at) {
            let new: Vec<Model> =
                model.drifts().into_iter().filter(|it| !all.contains(it)).collect();
            all.extend(new);
            at += 1;
        }
        let mut expectations = Vec::new();
        for mut model in all {
            let expected = model.apply(command);
            if explains(&expected, reply) && !self.0.contains(&model) {
                self.0.push(model);
            }
            expectations.push(expected);
        }
        if !self.0.is_empty() {
            Ok(Judged::AsExpected)
        } else if (reply["code"] != 0 && expectations.iter().any(|it| it.needs_nodes))
            || (command.verb == Verb::RemoveNode && awaits_replicas(reply))
        {
            Ok(Judged::Failed)
        } else {
            let reply: String = reply.to_string().chars().take(600).collect();
            Err(Violation::new(
                Invariant::A12,
                format!("{command:?} got {reply}; the model allows {expectations:?}"),
            ))
        }
    }
}

/// A new leader can presume that the model's silent meta node is up, and choose it for another client's partition.
fn awaits_replicas(reply: &Value) -> bool {
    reply["msg"].as_str().is_some_and(|it| it.contains("will be removed once its replicas"))
}

/// The model knows no reports. Such a refusal must change nothing, which later replies show.
fn awaits_reports(reply: &Value) -> bool {
    reply["msg"].as_str().is_some_and(|it| it.contains("partitions have not reported"))
}

fn explains(expected: &Expected, reply: &Value) -> bool {
    let sorted = |value: &Value| match value {
        Value::Array(list) => {
            let mut texts: Vec<String> = list.iter().map(Value::to_string).collect();
            texts.sort();
            texts.join(",")
        }
        Value::Null => String::new(),
        Value::Object(map) if map.is_empty() => String::new(),
        other => other.to_string(),
    };
    let shows = |(at, value): &(&str, Value)| {
        reply["data"].pointer(at).is_some_and(|it| sorted(it) == sorted(value))
    };
    super::envelope::sdk_code(reply) == Some(expected.code.into())
        && expected.shows.iter().all(shows)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::entropy::Stream;
    use serde_json::json;

    #[test]
    fn a_reply_that_no_state_explains_is_seen() {
        let any = Command::draw(&mut Stream::new(1, &[]), &Names::of(0));
        let judge = |verbs: &[(Verb, i32)]| {
            let mut possible = Possible::new(Model::default());
            verbs.iter().all(|(verb, code)| {
                let command = Command { verb: *verb, caller: None, ..any.clone() };
                possible.judge(&command, &json!({"code": code})).is_ok()
            })
        };
        use Verb::*;
        assert!(judge(&[
            (DeleteUser, 46),
            (CreateVolume, 0),
            (DeleteUser, 53),
            (CreateVolume, 14)
        ]));
        assert!(!judge(&[(DeleteUser, 0)]), "there is none");
        assert!(!judge(&[(CreateVolume, 0), (CreateVolume, 0)]));
        // A deleted volume is removed at any time, and does not come back.
        let deleted = [(CreateVolume, 0), (DeleteVolume, 0)];
        assert!(judge(&[&deleted[..], &[(Forbid, 8), (Forbid, 7)]].concat()));
        assert!(!judge(&[&deleted[..], &[(Forbid, 7), (Forbid, 8)]].concat()));
    }
}
