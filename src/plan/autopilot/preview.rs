//! The question and the result of `autopilot plan`. The master finds the result by a rehearsal.

use super::status::{Progress, Spread};
use crate::model::Duty;
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default)]
pub struct WhatIf {
    pub duties: Vec<Duty>,
    /// Nodes that are lost, besides those that are unreachable now.
    pub without: Vec<String>,
    /// Empty data nodes that join, each like the newest one of its zone.
    pub add: usize,
    /// Their zone; empty: each zone in turn.
    pub zone: String,
}

#[derive(Clone, Debug, Default)]
pub struct Preview {
    /// All moves of each duty are in [`Progress::next`].
    pub duties: BTreeMap<Duty, Progress>,
    pub before: Vec<Spread>,
    pub after: Vec<Spread>,
    /// More moves would follow.
    pub is_truncated: bool,
}
