//! How a node asks the masters, as v3.5.3's SDK does: first the one that answered last, then each
//! in turn.

use super::fleet::Fleet;
use super::http;
use crate::api::forwarding::proxy::STOPPING;
use crate::env::Env;
use crate::limits::WAITING_FOR_LEADER;
use ::http::{Method, StatusCode};
use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::time::Duration;

/// Connecting to a master, and waiting for its answer.
const CONNECT: Duration = Duration::from_secs(3);
const ANSWER: Duration = Duration::from_secs(30);

/// Why a question has no good answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// No master answered.
    Unreachable,
    /// A master answered that it does not do it.
    Refused(String),
}

impl Failure {
    /// The refusal that masters could have spared a node. Without a leader for so long, and by the
    /// last master that stops, nothing can be answered.
    pub(super) fn could_be_helped(&self, took: Duration) -> Option<&str> {
        match self {
            Self::Refused(why) if took < WAITING_FOR_LEADER && !why.ends_with(STOPPING) => {
                Some(why)
            }
            _ => None,
        }
    }
}

impl Fleet {
    /// Changes the masters' addresses in the configuration of all nodes.
    pub fn set_masters(&self, masters: Vec<String>) {
        self.lock().masters = masters.into();
    }

    /// Asks in the name of the node `who`. The first answer with status 200 that is JSON counts;
    /// after any other status the next master is asked at once.
    pub(super) async fn ask<T: DeserializeOwned>(
        &self,
        env: &Env,
        who: &str,
        method: Method,
        target: &str,
        body: Bytes,
    ) -> Result<T, Failure> {
        let masters = self.lock().masters.clone();
        let known = self.lock().answered_last.get(who).copied();
        let headers: &[(&str, &str)] =
            if self.is_upgraded(who) { &[super::v3_6::USER_AGENT] } else { &[] };
        let mut failure = Failure::Unreachable;
        for n in known.into_iter().chain(0..masters.len()) {
            let (connect_by, answer_by) = (env.now() + CONNECT, env.now() + CONNECT + ANSWER);
            let (master, body) = (&masters[n], body.clone());
            let answer = http::call_with(
                env,
                master,
                (method.clone(), headers),
                target,
                body,
                connect_by,
                answer_by,
            )
            .await;
            let status = answer.as_ref().map(|answer| answer.status);
            tracing::debug!(
                node = who,
                master = master.as_str(),
                target,
                ?status,
                "sent a request to a master"
            );
            let Ok(answer) = answer else { continue };
            match serde_json::from_slice(&answer.body) {
                Ok(value) if answer.status == StatusCode::OK => {
                    self.lock().answered_last.insert(who.to_owned(), n);
                    return Ok(value);
                }
                _ => {
                    let text = String::from_utf8_lossy(&answer.body).trim().to_owned();
                    failure = Failure::Refused(format!("{master}: {}: {text}", answer.status));
                }
            }
        }
        Err(failure)
    }

    /// The data of a good reply. A refusal ends the question: no other master is asked.
    pub(super) async fn get(&self, env: &Env, who: &str, target: &str) -> Result<Value, Failure> {
        let mut reply: Value = self.ask(env, who, Method::GET, target, Bytes::new()).await?;
        match reply["code"].as_i64() {
            Some(0) => Ok(reply["data"].take()),
            _ => Err(Failure::Refused(reply["msg"].as_str().unwrap_or_default().to_owned())),
        }
    }
}
