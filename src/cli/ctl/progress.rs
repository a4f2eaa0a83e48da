//! Follows work to its end: a bar on a terminal, and a line for each advance in a pipe.

use super::answer::Failure;
use super::output::{note, word};
use cfs_master::features::status::views::{Work, WorkState};
use cfs_master::view::units::{age, count, size};
use cfs_master::wire::reply::printable;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use std::time::{Duration, Instant};

const POLL_EVERY: Duration = Duration::from_secs(1);
/// Masters that restart or elect a leader answer again within this time.
pub const NO_ANSWER_FOR: Duration = Duration::from_mins(2);
/// A note may hold a countdown, and then changes with each poll.
const NOTE_EVERY: Duration = Duration::from_secs(15);
const BAR_STEPS: f64 = 1_000.0;

/// What one poll finds.
pub enum Poll<T> {
    Working(Work),
    /// For something that has no measure.
    Waiting(String),
    Ended(T),
}

/// The progress of some work in one line.
pub fn describe(work: &Work) -> String {
    let Work { done, left, bytes_done, bytes_left, .. } = *work;
    let (partitions, bytes) = match work.progress {
        Some(_) if work.kind == "scrub" => (
            format!("{done} of {}", count(done + left, "partition")),
            format!("{} read", size(bytes_done)),
        ),
        Some(_) => (
            format!("{done} of {}", count(done + left, "partition")),
            format!("{} of {}", size(bytes_done), size(bytes_done.saturating_add(bytes_left))),
        ),
        None => (count(left, "partition"), format!("{} to copy", size(bytes_left))),
    };
    let parts = [
        (work.state != WorkState::Running).then(|| word(work.state)),
        (done + left > 0).then_some(partitions),
        (bytes_done > 0 || bytes_left > 0).then_some(bytes),
        work.secs_left.filter(|it| *it > 0).map(|it| format!("about {} left", age(it))),
        (!work.note.is_empty()).then(|| printable(&work.note)),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// What a pipe has been told.
#[derive(Default)]
struct Shown {
    /// The state and the counts.
    advance: String,
    note: String,
    /// When a line was last printed for its note alone.
    noted: Option<Instant>,
}

impl Shown {
    /// Whether `work` is worth a new line, which then counts as shown.
    fn admits(&mut self, work: &Work, now: Instant) -> bool {
        let advance = describe(&Work { secs_left: None, note: String::new(), ..work.clone() });
        let has_advanced = advance != self.advance;
        let is_note_due =
            work.note != self.note && self.noted.is_none_or(|it| now >= it + NOTE_EVERY);
        if has_advanced || is_note_due {
            let noted = (!has_advanced).then_some(now);
            *self = Self { advance, note: work.note.clone(), noted };
        }
        has_advanced || is_note_due
    }
}

/// Polls until the end, also through a change of leader.
pub async fn follow<T>(
    mut poll: impl AsyncFnMut() -> Result<Poll<T>, Failure>,
) -> Result<T, String> {
    let style = |template| {
        ProgressStyle::with_template(template).expect("a valid template").progress_chars("=> ")
    };
    let bar = ProgressBar::new(BAR_STEPS as u64).with_finish(ProgressFinish::AndClear);
    let mut answered = Instant::now();
    let mut shown = Shown::default();
    loop {
        let polled = poll().await;
        if polled.is_ok() {
            answered = Instant::now();
        }
        let waiting = |why: String| Work { note: format!("waiting: {why}"), ..Work::default() };
        let work = match polled {
            Ok(Poll::Ended(result)) => return Ok(result),
            Ok(Poll::Working(work)) => work,
            Ok(Poll::Waiting(why)) => waiting(why),
            Err(it) if it.is_final() || answered.elapsed() > NO_ANSWER_FOR => {
                return Err(format!("stopped waiting: {}", it.text));
            }
            Err(it) => waiting(it.text),
        };
        bar.set_style(style(
            work.progress.map_or("{spinner} {wide_msg}", |_| "[{bar:20}] {percent:>3}% {wide_msg}"),
        ));
        bar.set_position((work.progress.unwrap_or_default() * BAR_STEPS) as u64);
        bar.set_message(describe(&work));
        if bar.is_hidden() && shown.admits(&work, Instant::now()) {
            note(&describe(&work));
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which a line is printed, in a minute of polls.
    fn printed(work: impl Fn(u64) -> Work) -> Vec<u64> {
        let start = Instant::now();
        let mut shown = Shown::default();
        (0..60)
            .filter(|&secs| shown.admits(&work(secs), start + Duration::from_secs(secs)))
            .collect()
    }

    fn noting(note: String) -> Work {
        Work { left: 1, note, ..Work::default() }
    }

    #[test]
    fn a_countdown_does_not_flood_a_pipe() {
        let countdown = |secs| noting(format!("retrying the move in {} s", 60 - secs));
        assert_eq!(printed(countdown), [0, 1, 16, 31, 46]);
    }

    #[test]
    fn a_note_that_differs_only_in_a_number_is_printed() {
        assert_eq!(printed(|secs| noting(format!("move {} goes first", secs / 20))), [0, 20, 40]);
    }

    #[test]
    fn an_advance_is_printed_at_once() {
        let work = |secs: u64| Work {
            done: usize::from(secs >= 2),
            progress: Some(0.0),
            ..noting(format!("{}", secs.min(2)))
        };
        assert_eq!(printed(work), [0, 1, 2]);
    }
}
