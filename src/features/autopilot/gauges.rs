//! The autopilot's metrics.

use crate::model::{Autopilot, DutyMode};
use crate::plan::autopilot::Status;
use crate::wire::prometheus::Page;

pub fn all(page: &mut Page, record: &Autopilot, status: &Status) {
    for (duty, it) in &status.duties {
        let stuck = it
            .blocked
            .iter()
            .filter(|(why, _)| why.needs_operator())
            .map(|(_, count)| *count as f64);
        let values = [
            ("autopilot_on", f64::from(record.mode(*duty) == DutyMode::On)),
            ("autopilot_held", f64::from(it.brake.is_some())),
            ("autopilot_moves", it.running as f64),
            ("autopilot_waiting_partitions", it.waiting as f64),
            ("autopilot_blocked_partitions", stuck.fold(0.0, |sum, count| sum + count)),
            ("autopilot_left_bytes", it.bytes_left as f64),
        ];
        values
            .into_iter()
            .for_each(|(name, value)| page.gauge(name, &[("duty", duty.text())], value));
    }
    for it in &status.spread {
        page.gauge(
            "autopilot_spread_ratio",
            &[("zone", &it.zone), ("media", it.media.text())],
            it.highest - it.lowest,
        );
    }
}
