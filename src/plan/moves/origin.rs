//! Why a move was started, and which disk it empties.

use super::released::{cause_in, disk_in};
use crate::autopilot::Cause;
use crate::model::record::Extension;
use crate::model::{DecommissionType, Move};
use serde::{Deserialize, Serialize};

/// Part of a move.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Origin {
    /// `None` unless the autopilot has started it.
    pub cause: Option<Cause>,
    /// Empty unless it is the decommission of a data replica.
    pub from_disk: String,
    /// Of a data replica's decommission: whether an operator or a broken disk has started it.
    pub kind: DecommissionType,
}

impl Extension for Origin {
    const NAME: &'static str = "origin";
}

impl Origin {
    pub fn of(mv: &Move) -> Self {
        match mv.extra.part() {
            stored if stored != Self::default() => stored,
            _ => Self {
                cause: cause_in(&mv.why),
                from_disk: disk_in(mv).unwrap_or_default().into(),
                ..Self::default()
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_move_of_857264c_is_judged_by_its_words() {
        let stored = |why: &str| Move { from: "a:1".into(), why: why.into(), ..Move::default() };
        assert_eq!(Origin::of(&stored("disk(a:1_/d_(1))_1_dp(7)")).from_disk, "/d_(1)");
        let mut mv = stored("a replica is damaged");
        assert_eq!(Origin::of(&mv).cause, Some(Cause::Damaged));
        mv.extra.edit(|it: &mut Origin| it.cause = Some(Cause::NodeLost));
        assert_eq!(Origin::of(&mv).cause, Some(Cause::NodeLost));
    }
}
