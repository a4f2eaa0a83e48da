//! Health problems as gauges for alerts.

use super::rules::health::Health;
use crate::wire::prometheus::Page;

/// One for each code of `/health` that has something to say.
pub fn problems(page: &mut Page, health: &Health) {
    for problem in &health.problems {
        let labels = [("code", problem.code.text()), ("severity", problem.severity.word())];
        page.gauge("problems", &labels, problem.count as f64);
    }
}
