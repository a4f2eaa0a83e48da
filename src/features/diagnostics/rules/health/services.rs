//! What is wrong with the flash cache and with lifecycle scans.

use super::{Case, Cases, Severity, Symptom};
use crate::view::health_code::Code;

/// What their features know.
#[derive(Default)]
pub struct Outages {
    /// Addresses of enabled flash nodes that do not report.
    pub flash_nodes: Vec<String>,
    /// Active flash groups in which no node serves.
    pub flash_groups: Vec<u64>,
    /// Volumes with lifecycle rules, while there is no lc node.
    pub unscanned: Vec<String>,
}

pub(super) fn problems(outages: &Outages) -> [Option<Symptom>; 3] {
    [
        Cases::of(outages.flash_nodes.iter().map(Case::node)).problem(
            Code::FlashNodeDown,
            Severity::Warning,
            "unreachable flash nodes",
            "start them, or remove them: cfs-cli flashnode remove ADDR",
        ),
        Cases::of(outages.flash_groups.iter().map(Case::other)).problem(
            Code::FlashGroupDown,
            Severity::Warning,
            "flash groups without a working node, whose reads go to the data nodes",
            "start their nodes, or add one: cfs-cli flashgroup nodeAdd ID --addr ADDR",
        ),
        Cases::of(outages.unscanned.iter().map(Case::volume)).problem(
            Code::LcNodeDown,
            Severity::Warning,
            "volumes with lifecycle rules but no lc node to run them",
            "start an lc node",
        ),
    ]
}
