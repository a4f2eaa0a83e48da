//! What happened to the things that a violation names: the short story of a failed run.

use super::clients::history::{Event, Op};
use super::observers::watch::Watch;
use crate::checks::Violation;
use crate::checks::records::names_it;
use crate::world::trace::{self, What};
use std::time::Duration;

/// Lines of a story. The first ones are left out of a longer one.
const LINES_MAX: usize = 40;
/// Characters of a line.
const CHARS_MAX: usize = 200;

/// The lives of the records that the violation names, what clients and nodes did with them, and the
/// faults meanwhile, in the order of their times. `hosts`: their names by number.
pub fn tell(
    violation: &Violation,
    watch: &Watch,
    history: &[Event],
    story: &[trace::Event],
    hosts: &[String],
) -> Vec<String> {
    let (names, lives) = watch.lives(&violation.text);
    let is_about = |text: &str| names.iter().any(|name| names_it(text, name));
    let at = |at: Duration, text: &str| (at, format!("{:>9.3}s {text}", at.as_secs_f64()));
    let told = |event: &trace::Event| {
        let host = event.host.and_then(|host| hosts.get(usize::from(host.0)));
        at(event.at, &format!("{} {}", host.map_or("", String::as_str), event.what))
    };
    let mut lines: Vec<_> = lives.iter().map(|(when, text)| at(*when, text)).collect();
    let changes = |event: &&Event| event.op.is_write() || matches!(event.op, Op::Any(_));
    let asked = history.iter().filter(changes).map(|event| (event.begun, event.to_string()));
    lines.extend(asked.filter(|(_, line)| is_about(line)));
    let by_nodes =
        |event: &&trace::Event| matches!(&event.what, What::Node(text) if is_about(text));
    lines.extend(story.iter().filter(by_nodes).map(told));
    let last = lines.iter().map(|(at, _)| *at).max().unwrap_or(Duration::MAX);
    let faults = story.iter().filter(|event| match &event.what {
        What::Fault(text) => !text.starts_with("end"),
        what => matches!(what, What::Kill { .. }),
    });
    lines.extend(faults.filter(|event| event.at <= last).map(told));
    lines.sort_by_key(|(at, _)| *at);
    let lines = lines.split_off(lines.len().saturating_sub(LINES_MAX));
    lines.into_iter().map(|(_, line)| line.chars().take(CHARS_MAX).collect()).collect()
}
