//! Operations per second, from the counters in a data node's reports.
//!
//! A node reports its 100 highest counters, and resets them every minute without saying when. So a rate is the
//! difference between two reports that have no reset between them.

use super::DataNodeReport;
use crate::wire::report::OpLog;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const REPORTED_MAX: usize = 100;
/// Reports that are closer together give noisy rates.
const SPAN_MIN: Duration = Duration::from_secs(2);

#[derive(Debug)]
struct Counters {
    at: Duration,
    disks: Vec<OpLog>,
    partitions: Vec<OpLog>,
}

/// The two reports before the last one, the newer one first.
#[derive(Clone, Debug, Default)]
pub(crate) struct Earlier([Option<Arc<Counters>>; 2]);

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Rate<'a> {
    /// A disk's path, or `dp_ID_OPERATION`.
    pub name: &'a str,
    pub operation: &'a str,
    pub per_sec: f64,
}

impl DataNodeReport {
    /// Called before the next report replaces the counters.
    pub(super) fn keep_counters(&mut self) {
        let [newer, older] = &mut self.earlier.0;
        let is_apart = |at: &Duration| newer.as_ref().is_none_or(|it| *at >= it.at + SPAN_MIN);
        let Some(at) = self.heard_at.filter(is_apart) else { return };
        let [disks, partitions] = [&mut self.disk_op_logs, &mut self.partition_op_logs]
            .map(|it| std::mem::take(it).into_iter().collect());
        *older = newer.replace(Arc::new(Counters { at, disks, partitions }));
    }

    /// `None` until there are two reports to compare.
    pub fn disk_rates(&self) -> Option<Vec<Rate<'_>>> {
        self.rates(&self.disk_op_logs, |it| &it.disks)
    }

    pub fn partition_rates(&self) -> Option<Vec<Rate<'_>>> {
        self.rates(&self.partition_op_logs, |it| &it.partitions)
    }

    fn rates<'a>(
        &'a self,
        last: &'a [OpLog],
        of: fn(&Counters) -> &[OpLog],
    ) -> Option<Vec<Rate<'a>>> {
        let earlier = self.earlier.0.iter().flatten().map(|it| (it.at, of(it)));
        let all: Vec<_> = [(self.heard_at?, last)].into_iter().chain(earlier).collect();
        all.windows(2).find_map(|pair| between(pair[1], pair[0]))
    }
}

fn between<'a>(
    (from, old): (Duration, &[OpLog]),
    (to, new): (Duration, &'a [OpLog]),
) -> Option<Vec<Rate<'a>>> {
    let total = |all: &[OpLog]| all.iter().map(|it| i64::from(it.count)).sum::<i64>();
    if to < from + SPAN_MIN || total(new) < total(old) {
        return None;
    }
    let before: BTreeMap<_, _> = old.iter().map(|it| ((&it.name, &it.op), it.count)).collect();
    // A counter that did not make the list was at most its lowest one.
    let unlisted = before.values().copied().min().filter(|_| old.len() >= REPORTED_MAX);
    let rate = |it: &'a OpLog| {
        let was = before.get(&(&it.name, &it.op)).copied().or(unlisted).unwrap_or(0);
        let per_sec = (f64::from(it.count) - f64::from(was)) / (to - from).as_secs_f64();
        (per_sec >= 0.0).then_some(Rate { name: &it.name, operation: &it.op, per_sec })
    };
    new.iter().map(rate).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reset_of_the_counters_does_not_change_a_rate() {
        let mut node = DataNodeReport::default();
        let rates = [(0, 500), (6, 560), (12, 20), (18, 140), (19, 190)].map(|(secs, count)| {
            node.keep_counters();
            node.heard_at = Some(Duration::from_secs(secs));
            node.disk_op_logs = vec![OpLog { name: "/d".into(), op: "Read".into(), count }].into();
            node.disk_rates().map(|it| it[0].per_sec)
        });
        assert_eq!(rates, [None, Some(10.0), Some(10.0), Some(20.0), Some(20.0)]);
    }
}
