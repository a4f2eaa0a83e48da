//! One request to a master, and its response.

use crate::cli::client::ClientOptions;
use cfs_master::wire::reply::{code, inert};
use serde_json::Value;
use std::time::Duration;

/// `/adopt` may wait for unreachable nodes and create thousands of records.
const ANSWERS_WITHIN: Duration = Duration::from_secs(60);
const ANSWER_BYTES_MAX: usize = 256 << 20;

/// Why there is no answer.
pub struct Failure {
    pub text: String,
    /// The request is invalid or not permitted, so a retry cannot succeed.
    pub is_final: bool,
}

/// The text of the answer, or its data as JSON.
pub async fn try_to_ask(client: &ClientOptions, target: &str) -> Result<String, Failure> {
    let passing = |text: String| Failure { text, is_final: false };
    let (status, body) =
        client.get(target, ANSWER_BYTES_MAX, ANSWERS_WITHIN).await.map_err(passing)?;
    let text = String::from_utf8_lossy(&body).into_owned();
    if !status.is_success() {
        let text = format!("{} returned {status}: {}", client.addr, text.trim_end());
        return Err(Failure { text, is_final: status == http::StatusCode::NOT_FOUND });
    }
    // A refusal is JSON, whatever was asked for.
    match serde_json::from_str::<Value>(&text) {
        Ok(reply) if reply["code"] != 0 => Err(Failure {
            text: reply["msg"].as_str().unwrap_or("the master rejected the request").to_owned(),
            is_final: reply["code"] != code::INTERNAL_ERROR
                && reply["code"] != code::NO_LEADER
                && reply["code"] != code::PERSISTENCE_BY_RAFT,
        }),
        Ok(reply) => Ok(reply["data"].to_string()),
        Err(_) => Ok(text),
    }
}

/// The same where every failure is final.
pub async fn ask(client: &ClientOptions, target: &str) -> Result<String, String> {
    try_to_ask(client, target).await.map_err(|failure| failure.text)
}

/// Prints a response, with terminal control characters neutralized.
pub fn show(answer: &str) {
    match serde_json::from_str::<Value>(answer) {
        Ok(_) => println!("{answer}"),
        Err(_) => println!("{}", inert(answer.trim_end())),
    }
}

/// The answer to a question for yes or no, as text or as JSON.
pub fn is_good(answer: &str) -> bool {
    match serde_json::from_str::<Value>(answer) {
        Ok(data) => data["Ok"] == true || data["Status"] == "ok",
        Err(_) => answer.starts_with("yes") || answer.starts_with("OK"),
    }
}
