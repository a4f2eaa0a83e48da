//! Masters up to 857264c send no verdict, so it is read from the words of those releases.

use cfs_master::wire::verdict::Verdict;

pub fn verdict_in(text: &str) -> Verdict {
    match text.starts_with("yes") || text.starts_with("OK") {
        true if text.contains("\nnot ready: ") => Verdict::Starting,
        true => Verdict::Yes,
        false if text.starts_with("action needed") => Verdict::NeedsOperator,
        false => Verdict::No,
    }
}

pub fn may_pass(refusal: &str) -> bool {
    refusal.contains("to be unreachable")
}
