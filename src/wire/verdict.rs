//! The outcome of a route that answers yes or no, for callers that get its text.

use serde_json::Value;

pub const HEADER: &str = "x-cfs-verdict";
/// From `cfs-master inspect`: the age of the evidence for a response, seconds.
pub const AGE_HEADER: &str = "x-cfs-evidence-age";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Yes,
    /// Yes, but nodes are still loading their partitions.
    Starting,
    /// That may change by itself.
    No,
    NeedsOperator,
}

impl Verdict {
    /// From the data of the route's JSON.
    pub fn of(data: &Value) -> Self {
        let is_starting = data.get("Stop").unwrap_or(data)["Starting"]
            .as_array()
            .is_some_and(|all| !all.is_empty());
        match data["Ok"] == true || data["Status"] == "ok" {
            true if is_starting => Self::Starting,
            true => Self::Yes,
            false if data["NeedsOperator"] == true => Self::NeedsOperator,
            false => Self::No,
        }
    }

    /// The value of [`HEADER`].
    pub fn word(self) -> &'static str {
        match self {
            Self::Yes => "yes",
            Self::Starting => "starting",
            Self::No => "no",
            Self::NeedsOperator => "needs-operator",
        }
    }

    pub fn parse(word: &[u8]) -> Option<Self> {
        let all = [Self::Yes, Self::Starting, Self::No, Self::NeedsOperator];
        all.into_iter().find(|it| it.word().as_bytes() == word)
    }

    pub fn is_good(self) -> bool {
        matches!(self, Self::Yes | Self::Starting)
    }

    /// Waiting longer would not help.
    pub fn is_final(self) -> bool {
        matches!(self, Self::Yes | Self::NeedsOperator)
    }
}
