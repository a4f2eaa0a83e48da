//! Which storage nodes are asked for a report now, and which reports still count. No I/O; times are monotonic.
//!
//! A node posts one report for each heartbeat. So the leader limits its load by asking less, and refuses nothing:
//! after an error a v3.5.3 node posts the whole report again.

use crate::limits::HEARTBEAT_INTERVAL;
use crate::mutants::mutant;
use crate::plan::cluster::reports::NodeKey;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// Requests in flight: so many, or one for this share of the nodes.
const REQUESTS_MIN: usize = 32;
const NODES_PER_REQUEST: usize = 10;
/// An unanswered request gives up its place after this time.
const PLACE_HELD_FOR: Duration = Duration::from_secs(5);
/// With so many reports waiting for a thread, none is requested.
const WAITING_MAX: usize = 4;
/// Under strain a request is repeated only when the node's post has timed out.
const REPEATED_AFTER: Duration = Duration::from_secs(30);
/// A healthy node answers within this time, if the leader has room.
const ANSWERED_WITHIN: Duration = Duration::from_secs(8);
/// A node that responds but does not report is down after this time, however strained the leader is.
const AWAITED_MAX: Duration = Duration::from_mins(5);
/// Strain explains late reports for this long afterwards.
const STRAIN_LASTS: Duration = Duration::from_secs(12);
/// One ping can time out because the leader stood still.
const MISSED_PINGS_MAX: u8 = 1;
/// A report that is older is dated by its request.
const DATED_AFTER_SECS: i64 = 3;
/// Reads wait while a report is applied. After a first report they get so many times as long, up to the maximum.
const PAUSE_FACTOR: u32 = 2;
const PAUSE_MAX: Duration = Duration::from_millis(200);

#[derive(Default)]
struct Node {
    /// The first and the last request since its last report.
    asked: Option<(Duration, Duration)>,
    is_queued: bool,
    missed_pings: u8,
    /// When the first of those was sent.
    missed_since: Duration,
    /// The `SendTime` of its last report, unix seconds.
    last_sent: i64,
}

#[derive(Default)]
pub(crate) struct Pacer {
    nodes: BTreeMap<String, Node>,
    /// Nodes whose turn has come, the earliest first.
    queue: VecDeque<NodeKey>,
    /// Since when the queue has not been empty.
    queued_since: Option<Duration>,
    /// Requests in flight, with their times.
    places: BTreeMap<String, Duration>,
    /// Nodes whose report waits for a thread.
    waiting: BTreeSet<String>,
    strained_at: Option<Duration>,
    paused_until: Duration,
}

impl Pacer {
    fn node(&mut self, addr: &str) -> &mut Node {
        self.nodes.entry(addr.to_owned()).or_default()
    }

    pub fn retain(&mut self, is_known: impl Fn(&str) -> bool) {
        self.nodes.retain(|addr, _| is_known(addr));
    }

    /// The node's turn has come. Nothing happens if its last report is still expected.
    pub fn enqueue(&mut self, key: NodeKey, now: Duration) {
        let (is_waiting, is_strained) = (self.waiting.contains(&key.1), self.is_strained(now));
        let node = self.node(&key.1);
        let is_in_flight =
            is_strained && node.asked.is_some_and(|(_, last)| now < last + REPEATED_AFTER);
        if !(node.is_queued || is_waiting || is_in_flight) || is_unpaced() {
            node.is_queued = true;
            self.queue.push_back(key);
            self.queued_since.get_or_insert(now);
        }
    }

    /// The next node to ask, if there is room for its report.
    pub fn next(&mut self, now: Duration) -> Option<NodeKey> {
        self.places.retain(|_, at| now < *at + PLACE_HELD_FOR);
        let has_room = self.waiting.len() < WAITING_MAX
            && self.places.len() < REQUESTS_MIN.max(self.nodes.len() / NODES_PER_REQUEST);
        let key = (has_room || is_unpaced()).then(|| self.queue.pop_front())??;
        self.queued_since.take_if(|_| self.queue.is_empty());
        self.node(&key.1).is_queued = false;
        self.places.insert(key.1.clone(), now);
        Some(key)
    }

    /// For how long nodes have been waiting for their turn without a break.
    pub fn backlog(&self, now: Duration) -> Option<Duration> {
        self.queued_since.map(|since| now.saturating_sub(since))
    }

    pub fn asked(&mut self, addr: &str, now: Duration) {
        self.node(addr).asked.get_or_insert((now, now)).1 = now;
    }

    /// `sent`: when the ping was sent.
    pub fn pinged(&mut self, addr: &str, has_responded: bool, sent: Duration) {
        let node = self.node(addr);
        if node.missed_pings == 0 {
            node.missed_since = sent;
        }
        node.missed_pings = if has_responded { 0 } else { node.missed_pings.saturating_add(1) };
    }

    /// The node has not missed its last pings.
    pub fn responds(&self, addr: &str) -> bool {
        self.nodes.get(addr).is_none_or(|it| it.missed_pings <= MISSED_PINGS_MAX)
            || mutant!("an overloaded leader finds no dead node")
    }

    /// A report begins to wait for a thread. False: one of this node does already.
    pub fn begin_waiting(&mut self, addr: &str) -> bool {
        self.waiting.insert(addr.to_owned())
    }

    pub fn end_waiting(&mut self, addr: &str) {
        self.waiting.remove(addr);
    }

    pub fn applied_first_report(&mut self, began: Duration, now: Duration) {
        let left = self.paused_until.saturating_sub(began);
        self.paused_until = now + PAUSE_MAX.min(left + now.saturating_sub(began) * PAUSE_FACTOR);
    }

    /// For how long large reports keep waiting.
    pub fn pause(&self, now: Duration) -> Duration {
        self.paused_until.saturating_sub(now)
    }

    /// The time that a report describes. `None`: a newer one has been applied, or the node has failed since.
    /// `sent` is its request's `SendTime`, by the clock of this or an earlier leader; 0 if unknown.
    pub fn date(
        &mut self,
        addr: &str,
        sent: i64,
        (now, wall_secs): (Duration, i64),
    ) -> Option<Duration> {
        let node = self.node(addr);
        if mutant!("an old report replaces a newer one") || sent <= 0 {
            self.answered(addr, now);
            return Some(now);
        }
        // A time in the future is from before the clock was set back.
        if sent < node.last_sent && node.last_sent <= wall_secs {
            return None;
        }
        node.last_sent = sent;
        let age = wall_secs.saturating_sub(sent);
        // Both are whole seconds. No node retries for longer, so a greater age is a jump of the clock.
        let is_late = (DATED_AFTER_SECS..=AWAITED_MAX.as_secs() as i64).contains(&age);
        let delay = Duration::from_secs(if is_late { age.unsigned_abs() - 1 } else { 0 });
        let at = now.saturating_sub(delay);
        self.answered(addr, at);
        self.responds(addr).then_some(at)
    }

    /// A report can wait for a thread after its node has died, so it makes up only for earlier pings.
    fn answered(&mut self, addr: &str, at: Duration) {
        self.places.remove(addr);
        let node = self.node(addr);
        node.asked = None;
        if at >= node.missed_since {
            node.missed_pings = 0;
        }
    }

    /// There is evidence that the leader, or the way to it, delays reports.
    pub fn strain(&mut self, now: Duration) {
        self.strained_at = Some(now);
    }

    pub fn is_strained(&self, now: Duration) -> bool {
        self.strained_at.is_some_and(|at| now < at + STRAIN_LASTS)
    }

    /// It was asked, and a healthy node would have answered by now.
    pub fn is_overdue(&self, addr: &str, now: Duration) -> bool {
        self.awaited_for(addr, now) >= ANSWERED_WITHIN
    }

    fn awaited_for(&self, addr: &str, now: Duration) -> Duration {
        let asked = self.nodes.get(addr).and_then(|it| it.asked);
        asked.map_or(Duration::ZERO, |(first, _)| now.saturating_sub(first))
    }

    /// The leader may be delaying this node's report, so only pings can tell whether it is up.
    pub fn may_delay(&self, addr: &str, now: Duration) -> bool {
        // After the strain, the node is asked again in the next round.
        self.is_strained(now.saturating_sub(HEARTBEAT_INTERVAL + ANSWERED_WITHIN))
            || self.waiting.contains(addr)
    }

    /// The node responds to pings, and it is not its fault that the leader has no recent report.
    pub fn excuses(&self, addr: &str, now: Duration) -> bool {
        let is_delayed = self.may_delay(addr, now);
        let patience = if is_delayed { AWAITED_MAX } else { ANSWERED_WITHIN };
        let is_wanted = self.nodes.get(addr).is_some_and(|it| it.is_queued || it.asked.is_some());
        self.responds(addr)
            && self.awaited_for(addr, now) < patience
            && (is_wanted || is_delayed)
            && !mutant!("a slow leader blames its nodes")
    }
}

pub(super) fn is_unpaced() -> bool {
    mutant!("reports are requested without room")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::PartitionKind;

    const SEC: Duration = Duration::from_secs(1);

    #[test]
    fn first_reports_leave_reads_twice_their_time_up_to_a_limit() {
        let (mut pacer, ms) = (Pacer::default(), Duration::from_millis);
        pacer.applied_first_report(ms(0), ms(10));
        pacer.applied_first_report(ms(10), ms(30));
        assert_eq!([30, 90].map(|at| pacer.pause(ms(at))), [ms(60), ms(0)]);
        pacer.applied_first_report(ms(90), ms(9_000));
        assert_eq!(pacer.pause(ms(9_000)), PAUSE_MAX);
    }

    #[test]
    fn nodes_are_asked_in_turn_as_reports_make_room() {
        let (mut pacer, key) = (Pacer::default(), |n: usize| (PartitionKind::Data, n.to_string()));
        (0..40).chain(0..40).for_each(|n| pacer.enqueue(key(n), SEC));
        assert_eq!(std::iter::from_fn(|| pacer.next(SEC)).count(), REQUESTS_MIN);
        pacer.date("0", 0, (SEC, 0));
        assert_eq!((pacer.next(SEC), pacer.next(SEC)), (Some(key(REQUESTS_MIN)), None));
        assert!((1..=WAITING_MAX).all(|n| pacer.begin_waiting(&n.to_string())));
        assert!(!pacer.begin_waiting("1"));
        assert_eq!(pacer.next(10 * SEC), None);
        pacer.end_waiting("1");
        assert_eq!(std::iter::from_fn(|| pacer.next(10 * SEC)).count(), 7);
        assert_eq!(pacer.backlog(10 * SEC), None);
    }

    #[test]
    fn only_a_report_from_after_the_missed_pings_shows_that_its_node_is_up() {
        for (requested, is_up) in [(70, false), (83, true)] {
            let mut pacer = Pacer::default();
            pacer.pinged("a", false, 80 * SEC);
            pacer.pinged("a", false, 86 * SEC);
            let dated = pacer.date("a", requested, (100 * SEC, 100));
            assert_eq!((dated.is_some(), pacer.responds("a")), (is_up, is_up));
        }
    }

    #[test]
    fn a_report_is_dated_by_its_request_and_survives_jumps_of_the_clock() {
        let (mut pacer, now) = (Pacer::default(), 100 * SEC);
        assert_eq!(pacer.date("a", 5_000, (now, 5_021)), Some(80 * SEC));
        assert_eq!(pacer.date("a", 4_994, (now, 5_021)), None);
        assert_eq!(pacer.date("a", 1_000, (now, 1_001)), Some(now));
        assert_eq!(pacer.date("a", 1_006, (now, 9_000)), Some(now));
    }

    #[test]
    fn a_node_that_never_reports_is_excused_only_under_strain_and_for_a_limited_time() {
        let mut pacer = Pacer::default();
        pacer.asked("a", Duration::ZERO);
        assert!(!pacer.excuses("a", ANSWERED_WITHIN));
        pacer.strain(AWAITED_MAX - SEC);
        assert!(pacer.excuses("a", AWAITED_MAX - SEC) && !pacer.excuses("a", AWAITED_MAX));
    }
}
