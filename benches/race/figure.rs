//! What was measured, for people and for programs.

use serde_json::{Map, Value, json};
use std::fmt;

/// A row of the race.
pub struct Figure {
    pub name: String,
    /// The first is what counts.
    pub numbers: Vec<Number>,
}

/// A number and its unit.
#[derive(Clone, Copy)]
pub struct Number(pub f64, pub &'static str);

/// Higher is better for [`SHARE`] and for a unit that ends in `/s`, and lower for all others.
pub const RATE: &str = "requests/s";
pub const SHARE: &str = "% of the rate of /unknown";
pub const LEADER_CPU: &str = "us leader CPU";
pub const SWITCHES: &str = "leader context switches";
pub const P99: &str = "ms p99";

impl Figure {
    pub fn new(name: &str, numbers: &[Number]) -> Self {
        Self { name: name.into(), numbers: numbers.into() }
    }

    /// What counts, and with another master's figure how many times better it is.
    pub fn in_short(&self, other: Option<&Self>) -> String {
        let Self { name, numbers } = self;
        let Some(other) = other else { return format!("{name}: {}", numbers[0]) };
        let in_cpu = self.times(other, LEADER_CPU).map(|times| format!(", CPU ratio {times:.2}"));
        let times = self.times(other, numbers[0].1).unwrap_or_default();
        let (ours, theirs, in_cpu) = (numbers[0], other.numbers[0], in_cpu.unwrap_or_default());
        format!("{name}: {ours} (Go master: {theirs}; ratio {times:.2}{in_cpu})")
    }

    pub fn of(&self, unit: &str) -> Option<Number> {
        self.numbers.iter().find(|it| it.1 == unit).copied()
    }

    fn times(&self, other: &Self, unit: &str) -> Option<f64> {
        let (ours, theirs) = (self.of(unit)?.0, other.of(unit)?.0);
        if ours == theirs {
            return Some(1.0);
        }
        Some(if unit.ends_with("/s") || unit == SHARE { ours / theirs } else { theirs / ours })
    }

    /// The numbers by their units.
    pub fn json(&self) -> (String, Value) {
        let numbers = self.numbers.iter().map(|Number(value, unit)| ((*unit).into(), json!(value)));
        (self.name.clone(), numbers.collect::<Map<_, _>>().into())
    }
}

impl fmt::Display for Number {
    /// With three significant digits or more, down to 0.01.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(value, unit) = self;
        let decimals = [100.0, 10.0, 1.0, 0.1].iter().filter(|least| value < least).count();
        write!(f, "{value:.decimals$} {unit}")
    }
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let numbers: Vec<String> = self.numbers.iter().map(Number::to_string).collect();
        write!(f, "{}: {}", self.name, numbers.join(", "))
    }
}
