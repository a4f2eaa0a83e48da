//! One list of what has happened: the journal, the moves, and operators' requests.

use crate::features::status::rules::journal::Entry;
use crate::model::{Actor, Audited, Ending, Move, PastMove};
use crate::state::State;
use crate::view::units::{age, size};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Event {
    /// The same under every leader.
    #[serde(rename = "ID")]
    pub id: String,
    /// Unix seconds.
    pub at: i64,
    pub kind: String,
    pub text: String,
}

/// Accepts some words.
pub(crate) type Matcher<'a> = Box<dyn Fn(&str) -> bool + Send + Sync + 'a>;

/// An event before it is worded.
enum Source<'a> {
    Request(&'a Audited),
    Observed(&'a Entry),
    Began(&'a Move),
    Ended(&'a PastMove),
}

impl Event {
    /// The last `count` from the second `since` on, oldest first. Each of the `terms` must accept its kind, or a word
    /// that names something.
    pub(crate) fn list<'a>(
        state: &'a State,
        journal: impl Iterator<Item = &'a Entry>,
        has_requests: bool,
        (since, count): (i64, usize),
        terms: &[Matcher<'_>],
    ) -> Vec<Self> {
        let past = state.past_moves.values().flat_map(|it| {
            [(it.last.asked, Source::Began(&it.last)), (it.ended, Source::Ended(it))]
        });
        let mut all: Vec<_> = (state
            .audited
            .values()
            .take_while(|_| has_requests)
            .map(|it| (it.at, Source::Request(it))))
        .chain(journal.map(|it| (it.at, Source::Observed(it))))
        .chain(past)
        .chain(state.moves.values().map(|it| (it.asked, Source::Began(it))))
        .filter(|it| it.0 >= since)
        .collect();
        all.sort_by_key(|it| it.0);
        let newest = all.iter().rev().filter_map(|(at, source)| {
            let (event, names) = source.worded(state, *at);
            let kind = [&*event.kind, event.kind.split('-').next().unwrap_or_default()];
            let is_about =
                terms.iter().all(|term| names.split([' ', '=', ',']).chain(kind).any(term));
            is_about.then_some(event)
        });
        let mut listed: Vec<Self> = newest.take(count).collect();
        listed.reverse();
        listed
    }
}

impl Source<'_> {
    /// Also returns the names of all that it is about.
    fn worded(&self, state: &State, at: i64) -> (Event, String) {
        let (id, kind, text, names) = match self {
            Self::Observed(it) => (
                format!("{}.{}", it.position.0, it.position.1),
                &*it.kind,
                it.text.clone(),
                it.subjects.join(" "),
            ),
            Self::Request(it) => {
                let text = format!("{} from {}: {} {}", it.by, it.from, it.route, it.asked)
                    .trim()
                    .to_owned();
                (
                    format!("request-{}", it.number),
                    "request",
                    text,
                    format!("{} {} {}", it.by, it.from, it.asked),
                )
            }
            Self::Began(mv) => {
                let (what, names) = of_move(state, mv);
                let by = match mv.duty {
                    Some(duty) => format!("the autopilot ({}), because {}", duty.text(), mv.why),
                    None if matches!(mv.actor, Actor::Route(_) | Actor::Recover) => {
                        format!("a request to {}", mv.actor)
                    }
                    None => mv.actor.to_string(),
                };
                (
                    format!("move-{}", mv.number),
                    "move-begun",
                    format!("{what}; begun by {by}"),
                    names,
                )
            }
            Self::Ended(it) => {
                let (mv, (what, names)) = (&it.last, of_move(state, &it.last));
                let (kind, how) = match it.ending {
                    Ending::Done => (
                        "move-done",
                        format!(
                            "{} copied in {}",
                            size(mv.transfer.bytes_copied),
                            age(it.ended.abs_diff(mv.asked))
                        ),
                    ),
                    Ending::Failed => ("move-failed", mv.error.clone()),
                    Ending::Cancelled => ("move-cancelled", "cancelled".into()),
                    Ending::PartitionGone => ("move-cancelled", "the partition was deleted".into()),
                };
                (format!("moved-{}", it.number), kind, format!("{what}; {how}"), names)
            }
        };
        (Event { id, at, kind: kind.into(), text }, names)
    }
}

fn of_move(state: &State, mv: &Move) -> (String, String) {
    let volume = state.volumes.get(&mv.volume).map_or("", |it| &it.name);
    let what = format!("move:{} {}:{} {volume}", mv.number, mv.kind.text(), mv.partition);
    let way = [("from", &mv.from), ("to", &mv.to.addr)].into_iter().filter(|it| !it.1.is_empty());
    let text =
        way.fold(what.trim_end().to_owned(), |all, (word, addr)| format!("{all} {word} {addr}"));
    (text, format!("{what} {} {} {}", mv.from, mv.to.addr, mv.duty.map_or("", |it| it.text())))
}
