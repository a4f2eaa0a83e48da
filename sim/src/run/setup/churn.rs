//! A churn: random requests and faults that all concern one partition, so that they meet.

use crate::world::entropy::Stream;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Churn {
    pub replicas: u8,
    /// No client writes.
    pub idle: bool,
    /// Each with the position of the host that it concerns, and the seconds until the next.
    pub acts: Vec<(Act, usize, u64)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Act {
    Move,
    MoveMeta,
    DrainDisk,
    Delete,
    /// On a former host, if there is one.
    Add,
    Raise,
    Lower,
    Cancel,
    Failover,
    SlowCopies,
    /// No meta node can store a new replica.
    FullMetaDisks,
    /// These two hit the next target of a copy.
    PowerLoss,
    IoErrors,
    /// The host restarts while the next one is unreachable.
    Restart,
    Death,
    LostReplica,
    LostDisk,
}

impl Act {
    pub const REQUESTS: [Self; 10] = {
        use Act::*;
        [Move, Move, Move, MoveMeta, DrainDisk, Delete, Add, Raise, Lower, Cancel]
    };
    const FAULTS: [Self; 10] = {
        use Act::*;
        [
            Failover,
            SlowCopies,
            FullMetaDisks,
            PowerLoss,
            IoErrors,
            Restart,
            Death,
            Death,
            LostReplica,
            LostDisk,
        ]
    };
}

impl Churn {
    pub(super) fn draw(stream: &mut Stream) -> Self {
        let (replicas, idle) = (*stream.pick(&[1, 2, 2, 3, 3, 3]), stream.chance(400));
        let count = stream.range(2, 6);
        let act = |_| {
            let acts: &[Act] = if stream.chance(550) { &Act::REQUESTS } else { &Act::FAULTS };
            (*stream.pick(acts), stream.below(3) as usize, *stream.pick(&[0, 2, 8, 25, 90]))
        };
        Self { replicas, idle, acts: (0..count).map(act).collect() }
    }

    /// A failover follows a death within so many seconds.
    pub fn fails_over_after_death(&self, within_secs: u64) -> bool {
        let mut since_death = None;
        self.acts.iter().any(|(act, _, secs)| {
            let is_soon = *act == Act::Failover && since_death.is_some_and(|it| it < within_secs);
            since_death = since_death.or((*act == Act::Death).then_some(0)).map(|it| it + secs);
            is_soon
        })
    }

    pub fn has_any(&self, acts: &[Act]) -> bool {
        self.acts.iter().any(|it| acts.contains(&it.0))
    }
}
