//! Polls until the response is positive, and shows the progress on standard error.

use super::answer::{Failure, Judged, ask_verdict};
use super::progress::NO_ANSWER_FOR;
use super::request::Request;
use crate::cli::client::ClientOptions;
use cfs_master::env::tokio::production;
use cfs_master::wire::reply::printable;
use std::time::Duration;

const ASKS_AGAIN_AFTER: Duration = Duration::from_secs(2);
/// Lines of an answer that stand for it.
const PROGRESS_LINES: usize = 3;

/// How long a command waits.
#[derive(Clone, Copy)]
pub struct Patience {
    /// For an answer that differs from the last one.
    without_progress: Duration,
    /// Refusals that seem final may pass within this time.
    refusals_pass_within: Duration,
}

impl Patience {
    pub const STOP: Self =
        Self { without_progress: Duration::MAX, refusals_pass_within: Duration::ZERO };
    /// A new leader hears all nodes, and then those that it has found with their help.
    pub const ADOPTION: Self =
        Self { without_progress: Duration::from_secs(30), refusals_pass_within: Duration::ZERO };
    /// A node that has just died still counts as live. A replica is verified within minutes.
    pub const RECOVERY: Self = Self {
        without_progress: Duration::from_secs(300),
        refusals_pass_within: Duration::from_secs(25),
    };

    /// The first good answer, or the last one.
    pub async fn ask(self, client: &ClientOptions, request: &Request) -> Result<Judged, Failure> {
        let env = production();
        let began = env.now();
        let (mut shown, mut changed, mut answered) = (Vec::new(), began, began);
        loop {
            let answer = ask_verdict(client, request).await;
            let now = env.now();
            let progress = match &answer {
                Ok(it) if it.verdict.is_final() => return answer,
                Ok(answer) => {
                    answered = now;
                    headings(&answer.text)
                }
                Err(it)
                    if it.is_final()
                        && (now.since(began) >= self.refusals_pass_within || !it.may_pass) =>
                {
                    return answer;
                }
                Err(it) if now.since(answered) > NO_ANSWER_FOR => return answer,
                Err(it) => vec![printable(&it.text)],
            };
            if progress != shown {
                eprintln!("waiting: {}", news(&shown, &progress));
                (shown, changed) = (progress, now);
            } else if now.since(changed) > self.without_progress {
                return answer;
            }
            env.sleep(ASKS_AGAIN_AFTER).await;
        }
    }
}

/// The lines of an answer that are not indented: its verdict and its counts.
fn headings(answer: &str) -> Vec<String> {
    answer.lines().filter(|it| !it.starts_with(' ')).map(printable).collect()
}

/// One line with what is new, or with what is left if lines have only gone.
fn news(before: &[String], now: &[String]) -> String {
    let has_new = now.iter().any(|it| !before.contains(it));
    let shown = now.iter().filter(|it| !has_new || !before.contains(it));
    shown.take(PROGRESS_LINES).cloned().collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_shows_the_headings_that_have_changed() {
        let first = headings("not done\nblocked: 2\n  retrying in 9 s\ncopying: 1\n");
        assert_eq!(first, headings("not done\nblocked: 2\n  retrying in 7 s\ncopying: 1\n"));
        assert_eq!(news(&[], &first), "not done; blocked: 2; copying: 1");
        assert_eq!(news(&first, &headings("not done\nblocked: 1\ncopying: 1")), "blocked: 1");
        assert_eq!(news(&first, &headings("not done\ncopying: 1")), "not done; copying: 1");
    }
}
