//! The queue of asynchronous tasks of one node. Pure: "now" is an argument.
//!
//! A task leaves the queue when its answer arrives by HTTP, when it was sent
//! [`limits::TASK_SENDS_MAX`] times, or when [`TASK_EXPIRES_AFTER_SECS`] passed since it
//! was last sent. The acknowledgement on the connection ends only a storage node's heartbeat.

use crate::limits;
use crate::mutants::mutant;
use crate::wire::opcode::Opcode;
use crate::wire::task::{EncodedTask, status};
use std::collections::BTreeMap;
use std::time::Duration;

/// Period of a node's task queue: expire, then send what is due.
pub const TASK_ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// A task is sent again when more than this many whole seconds passed since it was sent.
pub const TASK_RESEND_AFTER_SECS: i64 = 5;
/// A task leaves the queue this many seconds after its last sending.
pub const TASK_EXPIRES_AFTER_SECS: i64 = 100;
/// Tasks waiting in one node's queue.
pub const TASKS_PER_NODE_MAX: usize = 4_096;

/// Monotonic time since an origin of the node's own.
type Now = Duration;

struct Queued {
    task: EncodedTask,
    sent_at: Option<Now>,
}

impl Queued {
    fn is_over(&self, now: Now) -> bool {
        let expiry = Duration::from_secs(TASK_EXPIRES_AFTER_SECS as u64);
        if mutant!("task sent without end") {
            return false;
        }
        self.task.send_count >= limits::TASK_SENDS_MAX
            || self.sent_at.is_some_and(|at| now.saturating_sub(at) > expiry)
    }

    fn is_due(&self, now: Now) -> bool {
        let resend = Duration::from_secs(TASK_RESEND_AFTER_SECS as u64);
        self.sent_at.is_none_or(|at| now.saturating_sub(at) > resend)
    }
}

/// The tasks of one node by id.
#[derive(Default)]
pub struct Queue {
    tasks: BTreeMap<String, Queued>,
}

impl Queue {
    /// Takes a task in. False, and the task is dropped, when one with its id waits already or the
    /// queue is full.
    pub fn add(&mut self, task: EncodedTask) -> bool {
        if self.tasks.len() >= TASKS_PER_NODE_MAX || self.tasks.contains_key(&task.id) {
            return false;
        }
        self.tasks.insert(task.id.clone(), Queued { task, sent_at: None });
        assert!(self.tasks.len() <= TASKS_PER_NODE_MAX);
        true
    }

    /// Removes a task that was answered, whatever the answer.
    pub fn answered(&mut self, id: &str) {
        self.tasks.remove(id);
    }

    /// Drops what is over. Returns the ids of tasks that were sent and never answered.
    pub fn expire(&mut self, now: Now) -> Vec<String> {
        let mut lost = Vec::new();
        self.tasks.retain(|id, queued| {
            let over = queued.is_over(now);
            if over && queued.sent_at.is_some() {
                lost.push(id.clone());
            }
            !over
        });
        lost
    }

    /// Ids of the tasks of this round: all due heartbeats, urgent tasks and version operations,
    /// then others, at least one, until there are more than [`limits::tasks_per_round_max`].
    pub fn due(&self, now: Now) -> Vec<String> {
        let class = |op: Opcode| match op {
            op if op.is_heartbeat() => 0,
            op if op.is_urgent() => 1,
            Opcode::VERSION_OPERATION => 2,
            _ => 3,
        };
        let is_due =
            |queued: &Queued| queued.is_due(now) || mutant!("task sent again in every round");
        let mut due: Vec<(u8, &String)> = self
            .tasks
            .iter()
            .filter(|(_, q)| is_due(q))
            .map(|(id, q)| (class(q.task.opcode), id))
            .collect();
        due.sort();
        let must = due.iter().filter(|(class, _)| *class < 3).count();
        due.truncate((must + 1).max(limits::tasks_per_round_max() + 1));
        due.into_iter().map(|(_, id)| id.clone()).collect()
    }

    /// The time until the first round in which a task is due or over; `None` without tasks.
    pub fn rests_for(&self, now: Now) -> Option<Duration> {
        let has_work = |rest: &Duration| {
            self.tasks.values().any(|it| it.is_due(now + *rest) || it.is_over(now + *rest))
        };
        let mut rounds = (1..).map(|rounds| TASK_ROUND_INTERVAL * rounds);
        (!self.tasks.is_empty()).then(|| rounds.find(has_work))?
    }

    /// The envelope to send now, with `SendTime` now. `None`: the task was answered meanwhile.
    pub fn begin_sending(&mut self, id: &str, now: Now, wall_secs: i64) -> Option<EncodedTask> {
        let queued = self.tasks.get_mut(id)?;
        assert!(
            queued.is_due(now),
            "{id} was sent {:?} ago",
            now.saturating_sub(queued.sent_at.unwrap_or_default())
        );
        queued.sent_at = Some(now);
        queued.task.send_time = wall_secs;
        Some(queued.task.clone())
    }

    /// Counts `times` sendings of a task, successful or not.
    pub fn tried(&mut self, id: &str, times: u8, now: Now, wall_secs: i64) {
        if let Some(queued) = self.tasks.get_mut(id) {
            queued.task.send_count = queued.task.send_count.saturating_add(times);
            queued.task.status = status::RUNNING;
            queued.task.send_time = wall_secs;
            queued.sent_at = Some(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::PartitionId;
    use crate::wire::task::{AdminTask, Subject};

    fn task(opcode: Opcode, n: u64) -> EncodedTask {
        let task = AdminTask::new(
            opcode,
            "127.0.0.1:1",
            Subject::DataPartition(PartitionId(n)),
            (),
            0,
            String::new(),
        );
        task.into_encoded().expect("null is JSON")
    }

    fn secs(s: u64) -> Now {
        Duration::from_secs(s)
    }

    /// Sends everything that is due at `now`; returns the send counts that the node sees.
    fn round(queue: &mut Queue, now: u64) -> Vec<(u8, u8)> {
        queue.expire(secs(now));
        let mut seen = Vec::new();
        for id in queue.due(secs(now)) {
            let sent = queue.begin_sending(&id, secs(now), now as i64).expect("it is in the queue");
            seen.push((sent.send_count, sent.status));
            queue.tried(&id, 1, secs(now), now as i64);
        }
        seen
    }

    #[test]
    fn a_task_that_is_never_answered_is_sent_five_times_six_seconds_apart() {
        let mut queue = Queue::default();
        assert!(queue.add(task(Opcode::DATA_NODE_HEARTBEAT, 1)));
        let sent: Vec<_> = (0..200)
            .step_by(2)
            .flat_map(|now| round(&mut queue, now).into_iter().map(move |s| (now, s)))
            .collect();
        assert_eq!(sent, [(0, (0, 0)), (6, (1, 3)), (12, (2, 3)), (18, (3, 3)), (24, (4, 3))]);
        assert_eq!(queue.tasks.len(), 0);
    }

    #[test]
    fn rounds_without_work_are_left_out() {
        let mut queue = Queue::default();
        assert_eq!(queue.rests_for(secs(0)), None);
        queue.add(task(Opcode::DATA_NODE_HEARTBEAT, 1));
        round(&mut queue, 0);
        assert_eq!(queue.rests_for(secs(0)), Some(secs(6)));
        queue.add(task(Opcode::LOAD_DATA_PARTITION, 1));
        assert_eq!(queue.rests_for(secs(0)), Some(secs(2)));
    }

    #[test]
    fn a_sending_that_took_two_packets_counts_as_two() {
        let mut queue = Queue::default();
        queue.add(task(Opcode::DATA_NODE_HEARTBEAT, 1));
        let id = queue.due(secs(0)).remove(0);
        for (times, now) in [(2, 0), (2, 6), (1, 12)] {
            assert!(queue.expire(secs(now)).is_empty());
            queue.begin_sending(&id, secs(now), 0).expect("it is in the queue");
            queue.tried(&id, times, secs(now), 0);
        }
        assert_eq!(queue.expire(secs(18)), [id]);
    }

    #[test]
    fn an_answer_ends_a_task_whatever_its_state() {
        let mut queue = Queue::default();
        queue.add(task(Opcode::LOAD_DATA_PARTITION, 1));
        let id = queue.due(secs(0)).remove(0);
        queue.begin_sending(&id, secs(0), 0);
        queue.answered(&id);
        assert!(queue.due(secs(6)).is_empty());
        queue.answered("no such task");
    }

    #[test]
    #[should_panic(expected = "was sent 4s ago")]
    fn a_task_is_not_sent_again_within_five_seconds() {
        let mut queue = Queue::default();
        queue.add(task(Opcode::LOAD_DATA_PARTITION, 1));
        let id = queue.due(secs(0)).remove(0);
        queue.begin_sending(&id, secs(0), 0);
        queue.begin_sending(&id, secs(4), 4);
    }

    #[test]
    fn a_second_task_with_the_same_id_is_dropped() {
        let mut queue = Queue::default();
        assert!(queue.add(task(Opcode::LOAD_DATA_PARTITION, 1)));
        assert!(!queue.add(task(Opcode::LOAD_DATA_PARTITION, 1)));
        assert_eq!(queue.tasks.len(), 1);
    }

    #[test]
    fn a_full_queue_refuses() {
        let mut queue = Queue::default();
        assert!(
            (0..TASKS_PER_NODE_MAX as u64).all(|n| queue.add(task(Opcode::LOAD_DATA_PARTITION, n)))
        );
        assert!(!queue.add(task(Opcode::LOAD_DATA_PARTITION, u64::MAX)));
    }

    #[test]
    fn heartbeats_and_urgent_tasks_go_first_and_others_wait_for_the_next_round() {
        let mut queue = Queue::default();
        for n in 0..40 {
            queue.add(task(Opcode::LC_NODE_SCAN, n));
        }
        queue.add(task(Opcode::LOAD_DATA_PARTITION, 99));
        queue.add(task(Opcode::DATA_NODE_HEARTBEAT, 98));
        let due = queue.due(secs(0));
        assert!(due[0].contains(&format!("_op[{}]", Opcode::DATA_NODE_HEARTBEAT.0)));
        assert!(due[1].contains(&format!("_op[{}]", Opcode::LOAD_DATA_PARTITION.0)));
        assert_eq!(due.len(), limits::tasks_per_round_max() + 1);
    }

    #[test]
    fn urgent_tasks_are_not_cut_by_the_round_limit() {
        let mut queue = Queue::default();
        for n in 0..50 {
            queue.add(task(Opcode::LOAD_DATA_PARTITION, n));
        }
        assert_eq!(queue.due(secs(0)).len(), 50);
        queue.add(task(Opcode::LC_NODE_SCAN, 1));
        queue.add(task(Opcode::LC_NODE_SCAN, 2));
        assert_eq!(queue.due(secs(0)).len(), 51, "others are not starved");
        queue.add(task(Opcode::VERSION_OPERATION, 3));
        queue.add(task(Opcode::VERSION_OPERATION, 4));
        assert_eq!(
            queue.due(secs(0)).len(),
            53,
            "v3.5.3 does not hold version operations to the limit either"
        );
    }
}
