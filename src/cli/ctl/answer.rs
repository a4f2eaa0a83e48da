//! One request to a master, and its response.

use super::output::print;
use super::request::Request;
use super::{Ctl, Outcome};
use crate::cli::client::ClientOptions;
use cfs_master::wire::reply::{code, inert};
use cfs_master::wire::verdict::{self, Verdict};
use http::StatusCode;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::process::ExitCode;
use std::time::Duration;

/// `/adopt` may wait for unreachable nodes and create thousands of records.
const ANSWERS_WITHIN: Duration = Duration::from_secs(60);
const ANSWER_BYTES_MAX: usize = 256 << 20;

/// Why there is no answer.
pub struct Failure {
    pub text: String,
    /// That of the master's reply; an internal error where there is none.
    pub code: i32,
    /// The request is refused only because of what the master knows so far.
    pub may_pass: bool,
}

/// The response of a route that answers yes or no.
pub struct Judged {
    /// The text, or the data as JSON.
    pub text: String,
    pub verdict: Verdict,
}

impl Failure {
    fn new(code: i32, text: String) -> Self {
        Self { text, code, may_pass: false }
    }

    /// The request is invalid or not permitted, so a retry cannot succeed.
    pub fn is_final(&self) -> bool {
        ![code::INTERNAL_ERROR, code::NO_LEADER, code::PERSISTENCE_BY_RAFT].contains(&self.code)
    }
}

impl From<Failure> for String {
    fn from(failure: Failure) -> Self {
        failure.text
    }
}

/// The text of the answer, or its data as JSON.
pub async fn ask(client: &ClientOptions, request: &Request) -> Result<String, Failure> {
    ask_verdict(client, request).await.map(|it| it.text)
}

pub async fn ask_verdict(client: &ClientOptions, request: &Request) -> Result<Judged, Failure> {
    let passing = |text: String| Failure::new(code::INTERNAL_ERROR, text);
    let response = client
        .send(request.target(), request.body.as_deref(), ANSWER_BYTES_MAX, ANSWERS_WITHIN)
        .await
        .map_err(passing)?;
    let (status, text) = (response.status(), String::from_utf8_lossy(response.body()).into_owned());
    let stated =
        response.headers().get(verdict::HEADER).and_then(|it| Verdict::parse(it.as_bytes()));
    if status == StatusCode::NOT_FOUND {
        let text = format!(
            "{} has no route {}: check the port, or upgrade the masters. For Go masters, use cfs-master inspect",
            client.addr(),
            request.path()
        );
        return Err(Failure::new(code::PARAM_ERROR, text));
    } else if !status.is_success() {
        let hint = if text.starts_with("no leader") { "; see cfs-master ctl status" } else { "" };
        return Err(passing(format!(
            "{} returned {status}: {}{hint}",
            client.addr(),
            text.trim_end()
        )));
    }
    // A refusal is JSON, whatever was asked for. The side ports report success as 200.
    match serde_json::from_str::<Value>(&text) {
        Ok(reply) if reply["code"] != 0 && reply["code"] != 200 => {
            let text = reply["msg"].as_str().unwrap_or("the master rejected the request");
            Err(Failure {
                may_pass: stated.is_some_and(|it| !it.is_final()),
                text: text.to_owned(),
                code: reply["code"].as_i64().map_or(code::PARAM_ERROR, |it| it as i32),
            })
        }
        Ok(reply) => {
            Ok(Judged { text: reply["data"].to_string(), verdict: Verdict::of(&reply["data"]) })
        }
        Err(_) => Ok(Judged { verdict: stated.unwrap_or(Verdict::No), text }),
    }
}

pub fn parse<T: DeserializeOwned>(json: &str) -> Result<T, Failure> {
    serde_json::from_str(json)
        .map_err(|why| Failure::new(code::PARAM_ERROR, format!("unexpected response: {why}")))
}

impl Ctl {
    pub(super) async fn read<T: DeserializeOwned>(&self, request: Request) -> Result<T, Failure> {
        parse(&ask(&self.client, &request).await?)
    }

    /// Prints the master's JSON, or what `render` makes of it.
    pub(super) async fn render<T: DeserializeOwned>(
        &self,
        request: Request,
        render: impl FnOnce(T) -> String,
    ) -> Outcome {
        let json = ask(&self.client, &request).await?;
        print(&if self.json { json } else { render(parse(&json)?) })
    }

    /// For a route that writes its own text.
    pub(super) fn formatted(&self, request: Request) -> Request {
        request.with("format", if self.json { "json" } else { "text" })
    }

    /// Prints the answer of such a route.
    pub(super) async fn show(&self, request: Request) -> Outcome {
        show(&ask(&self.client, &self.formatted(request)).await?)
    }

    /// The same for a question for yes or no.
    pub(super) async fn show_verdict(&self, request: Request) -> Outcome {
        show_verdict(&ask_verdict(&self.client, &self.formatted(request)).await?)
    }
}

/// Prints a response, with terminal control characters neutralized.
pub fn show(answer: &str) -> Outcome {
    match serde_json::from_str::<Value>(answer) {
        Ok(_) => print(answer),
        Err(_) => print(&inert(answer)),
    }
}

pub fn show_verdict(answer: &Judged) -> Outcome {
    show(&answer.text).map(|_| ExitCode::from(u8::from(!answer.verdict.is_good())))
}
