//! Polls until the response is positive, and shows the progress on standard error.

use super::answer::{ask_verdict, Judged};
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
    pub async fn ask(self, client: &ClientOptions, request: &Request) -> Result<Judged, String> {
        let env = production();
        let began = env.now();
        let (mut shown, mut changed, mut answered) = (String::new(), began, began);
        loop {
            let answer = ask_verdict(client, request).await;
            let now = env.now();
            let progress = match &answer {
                Ok(it) if it.verdict.is_final() => return answer.map_err(String::from),
                Ok(answer) => {
                    answered = now;
                    summary(&answer.text)
                }
                Err(it)
                    if it.is_final()
                        && (now.since(began) >= self.refusals_pass_within || !it.may_pass) =>
                {
                    return Err(it.text.clone())
                }
                Err(it) if now.since(answered) > NO_ANSWER_FOR => return Err(it.text.clone()),
                Err(it) => printable(&it.text),
            };
            if progress != shown {
                eprintln!("waiting: {progress}");
                (shown, changed) = (progress, now);
            } else if now.since(changed) > self.without_progress {
                return answer.map_err(|it| it.text);
            }
            env.sleep(ASKS_AGAIN_AFTER).await;
        }
    }
}

/// One line that changes when the answer does.
fn summary(answer: &str) -> String {
    let lines: Vec<&str> =
        answer.lines().map(str::trim).filter(|it| !it.starts_with("can be stopped")).collect();
    let is_news = |line: &&&str| {
        line.starts_with("not ready")
            || line.starts_with("no: ")
            || line.ends_with(|it: char| it.is_ascii_digit())
    };
    let news: Vec<&str> = lines.iter().filter(is_news).take(PROGRESS_LINES).copied().collect();
    printable(
        &if news.is_empty() { lines.into_iter().take(PROGRESS_LINES).collect() } else { news }
            .join(" "),
    )
}
