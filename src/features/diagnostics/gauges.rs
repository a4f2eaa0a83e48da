//! Health problems as gauges for alerts.

use super::rules::health::{Health, Severity};
use crate::wire::prometheus::Page;

/// One for each code of `/health` that has something to say.
pub fn problems(page: &mut Page, health: &Health) {
    for problem in &health.problems {
        let severity = match problem.severity {
            Severity::Error => "error",
            Severity::Warning => "warning",
        };
        let labels = [("code", problem.code), ("severity", severity)];
        page.gauge("problems", &labels, problem.count as f64);
    }
}
