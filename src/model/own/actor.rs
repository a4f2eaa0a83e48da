//! Who has requested a move.

use crate::Duty;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::Deref;

/// It is stored and shown as its name. Rules go by the variant, so a route can be renamed freely.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum Actor {
    /// An operator has declared nodes lost.
    Recover,
    ScrubRepair,
    /// A Go master has begun the move.
    GoMaster,
    Autopilot(Duty),
    DiskDrain,
    MetaDrain,
    MetaBalance,
    /// Any other request, by the path of its route.
    Route(String),
    /// Any other task of the master, by its name.
    Task(String),
}

impl Actor {
    pub fn task(name: &str) -> Self {
        Self::Task(name.to_owned())
    }
}

impl Default for Actor {
    fn default() -> Self {
        Self::task("")
    }
}

impl Deref for Actor {
    type Target = str;

    fn deref(&self) -> &str {
        match self {
            Self::Recover => "/recover",
            Self::ScrubRepair => "scrub repair",
            Self::GoMaster => "adopted",
            Self::Autopilot(Duty::Heal) => "autopilot: heal",
            Self::Autopilot(Duty::Replicas) => "autopilot: replicas",
            Self::Autopilot(Duty::Space) => "autopilot: space",
            Self::Autopilot(Duty::Placement) => "autopilot: placement",
            Self::Autopilot(Duty::Balance) => "autopilot: balance",
            Self::Autopilot(Duty::Leaders) => "autopilot: leaders",
            Self::Autopilot(Duty::Slow) => "autopilot: slow",
            Self::DiskDrain => "disk decommission",
            Self::MetaDrain => "meta node drain",
            Self::MetaBalance => "balance meta nodes",
            Self::Route(name) | Self::Task(name) => name,
        }
    }
}

impl From<String> for Actor {
    fn from(name: String) -> Self {
        let duties = Duty::WITH_MODE.into_iter().chain([Duty::Replicas]).map(Self::Autopilot);
        let others = [
            Self::Recover,
            Self::ScrubRepair,
            Self::GoMaster,
            Self::DiskDrain,
            Self::MetaDrain,
            Self::MetaBalance,
        ];
        match duties.chain(others).find(|it| **it == *name) {
            Some(known) => known,
            None if name.starts_with('/') => Self::Route(name),
            None => Self::Task(name),
        }
    }
}

impl From<Actor> for String {
    fn from(actor: Actor) -> Self {
        actor.to_string()
    }
}

impl fmt::Display for Actor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_names_that_1_0_0_stores_are_read_and_written() {
        for (name, actor) in [
            ("/recover", Actor::Recover),
            ("scrub repair", Actor::ScrubRepair),
            ("adopted", Actor::GoMaster),
            ("autopilot: heal", Actor::Autopilot(Duty::Heal)),
            ("autopilot: replicas", Actor::Autopilot(Duty::Replicas)),
            ("disk decommission", Actor::DiskDrain),
            ("meta node drain", Actor::MetaDrain),
            ("balance meta nodes", Actor::MetaBalance),
            ("/dataReplica/add", Actor::Route("/dataReplica/add".into())),
            ("bad disk", Actor::task("bad disk")),
        ] {
            assert_eq!(serde_json::from_value::<Actor>(name.into()).unwrap(), actor);
            assert_eq!(serde_json::to_value(actor).unwrap(), name);
        }
    }
}
