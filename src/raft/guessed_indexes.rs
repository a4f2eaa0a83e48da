//! Commands that were prepared on guessed log indexes.
//!
//! A revision is a log index, so a command that builds on earlier ones in flight guesses their
//! indexes. Anything can make the guess wrong: a membership entry, a refused proposal, another term.
//! The guessed revision may then belong to another write of the same record, and the command would
//! pass its checks. So the leader appends it only if all before it got the index that was guessed.

use crate::ids::Index;
use crate::mutants::mutant;
use parking_lot::Mutex;
use std::sync::Arc;

/// Commands that are expected to follow each other in the log, in one term and without a gap.
#[derive(Clone)]
pub struct Course(Arc<Mutex<Option<Reached>>>);

/// The last entry of a course that has held so far.
struct Reached {
    index: u64,
    term: Option<u64>,
}

/// The place of one command in a course.
pub struct Guess {
    pub course: Course,
    pub index: Index,
    /// The command was prepared on the earlier ones, and is refused if the course has not held.
    pub is_binding: bool,
}

impl Course {
    /// A course that begins behind this entry.
    pub fn after(index: Index) -> Self {
        Self(Arc::new(Mutex::new(Some(Reached { index: index.0, term: None }))))
    }

    /// One of its commands was not appended after all.
    pub(super) fn abandon(&self) {
        *self.0.lock() = None;
    }
}

impl Guess {
    /// May the command be appended here? Notes whether the course still holds.
    pub(super) fn admits(&self, term: u64, index: u64) -> bool {
        let mut course = self.course.0.lock();
        let holds = course.as_ref().is_some_and(|reached| {
            (reached.index + 1, self.index.0) == (index, index)
                && reached.term.is_none_or(|earlier| earlier == term)
        });
        *course = holds.then_some(Reached { index, term: Some(term) });
        holds || !self.is_binding || mutant!("a guessed index is trusted")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Which commands are admitted: each with its guessed index, and the term and index it gets.
    fn admitted(commands: &[(u64, u64, u64)]) -> Vec<bool> {
        let course = Course::after(Index(10));
        let admits = |&(guessed, term, index): &(u64, u64, u64)| {
            let (course, is_binding) = (course.clone(), guessed > 11);
            Guess { course, index: Index(guessed), is_binding }.admits(term, index)
        };
        commands.iter().map(admits).collect()
    }

    #[test]
    fn a_command_is_appended_only_while_every_guess_before_it_was_right() {
        assert_eq!(admitted(&[(11, 1, 11), (12, 1, 12), (13, 1, 13)]), [true; 3]);
        // Another entry came first. The third gets its index because the second is refused.
        assert_eq!(admitted(&[(11, 1, 12), (12, 1, 13), (13, 1, 13)]), [true, false, false]);
        // The second missed its deadline, and another entry took its index.
        assert_eq!(admitted(&[(11, 1, 11), (13, 1, 13)]), [true, false]);
        // Another leader has written in between.
        assert_eq!(admitted(&[(11, 1, 11), (12, 3, 12)]), [true, false]);
    }
}
