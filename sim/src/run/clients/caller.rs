//! A caller of the masters: performs one operation after the other, and writes each into the shared
//! history.

use crate::checks::audit::Exchange;
use crate::checks::successes::Command;
use crate::checks::{Violation, envelope};
use crate::http::{self, Answer, CallError};
use crate::nodes::Kind;
use crate::run::clients::history::{Event, NO_CODE, Op, Outcome};
use crate::run::clients::routes::{self, Request, Sought};
use crate::run::clients::{moving, request};
use crate::tally;
use ::http::Method;
use bytes::Bytes;
use cfs_master::env::Env;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// How long a caller that has patience waits for an answer.
pub const ANSWER_WITHIN: Duration = Duration::from_secs(30);
const CONNECT_WITHIN: Duration = Duration::from_secs(3);

/// All operations of all clients, in the order in which they began.
#[derive(Clone, Default)]
pub struct History {
    events: Arc<Mutex<Vec<Event>>>,
    found: Arc<Mutex<Option<Violation>>>,
    unanswered: Arc<Mutex<Vec<String>>>,
    successes: Arc<Mutex<Vec<Success>>>,
    exchanges: Arc<Mutex<Vec<Exchange>>>,
}

/// A command about a replica that was answered with success.
pub struct Success {
    pub command: Command,
    pub begun: Duration,
    pub ended: Duration,
}

impl History {
    pub fn begin(&self, event: Event) -> usize {
        let mut events = self.events.lock().expect("lock");
        events.push(event);
        events.len() - 1
    }

    pub fn end(&self, number: usize, at: Duration, outcome: Outcome) -> Event {
        let mut events = self.events.lock().expect("lock");
        events[number].ended = Some(at);
        events[number].outcome = outcome;
        events[number].clone()
    }

    /// The first malformed reply, if there was one (A2).
    pub fn found(&self) -> Option<Violation> {
        self.found.lock().expect("lock").clone()
    }

    /// Requests for which a caller has waited [`ANSWER_WITHIN`] in vain, since the last call.
    pub fn take_unanswered(&self) -> Vec<String> {
        std::mem::take(&mut self.unanswered.lock().expect("lock"))
    }

    /// Those since the last call.
    pub fn take_successes(&self) -> Vec<Success> {
        std::mem::take(&mut self.successes.lock().expect("lock"))
    }

    /// The requests that have ended since the last call.
    pub fn take_exchanges(&self) -> Vec<Exchange> {
        std::mem::take(&mut self.exchanges.lock().expect("lock"))
    }

    /// Has a client asked since then that another master leads?
    pub fn asked_for_a_leader(&self, since: Duration) -> bool {
        let events = self.events.lock().expect("lock");
        let lately = events.iter().rev().take_while(|event| event.begun >= since);
        lately.map(|event| &event.op).any(Op::asks_for_a_leader)
    }

    /// All operations as the checks know them.
    pub fn as_judged(&self) -> Vec<Event> {
        self.all().into_iter().map(|event| Event { op: event.op.as_judged(), ..event }).collect()
    }

    pub fn all(&self) -> Vec<Event> {
        self.events.lock().expect("lock").clone()
    }
}

pub struct Caller {
    pub env: Env,
    pub number: usize,
    /// Addresses of the masters, by position.
    pub masters: Vec<String>,
    pub zones: usize,
    /// Addresses of the storage nodes.
    pub nodes: Vec<(Kind, String)>,
    /// The longest wait for an answer.
    pub answer_within: Duration,
    pub history: History,
}

impl Caller {
    /// Performs one operation and writes it into the history. `now` is the time by which all
    /// callers of the history go.
    pub async fn perform(&self, master: usize, op: Op, now: impl Fn() -> Duration) -> Event {
        let target = match (&op, moving::look(&op)) {
            (Op::Any(request), _) => Some(self.prepare(master, request, &now).await),
            (_, None) => Some(request::target(&op, self.zones)),
            (_, Some(look)) => match self.call(master, (Method::GET, Bytes::new()), &look).await {
                Ok(answer) => moving::target(&op, &answer.body, &self.nodes),
                Err(_) => None,
            },
        };
        let number = self.begin(master, &op, now());
        let (begun, command) = (now(), target.as_deref().and_then(Command::of));
        let outcome = match target {
            Some(target) => {
                let outcome =
                    request::outcome(&op, self.call(master, request::body(&op), &target).await);
                let exchange = Exchange {
                    client: self.number,
                    target,
                    begun,
                    ended: now(),
                    outcome: outcome.clone(),
                };
                self.history.exchanges.lock().expect("lock").push(exchange);
                outcome
            }
            None => Outcome::Refused { code: NO_CODE, text: "nothing to move was found".into() },
        };
        if let (Some(command), Outcome::Done(_)) = (command, &outcome) {
            let success = Success { command, begun, ended: now() };
            self.history.successes.lock().expect("lock").push(success);
        }
        self.history.end(number, now(), outcome)
    }

    fn begin(&self, master: usize, op: &Op, begun: Duration) -> usize {
        let (client, op) = (self.number, op.clone());
        self.history.begin(Event {
            client,
            master,
            op,
            begun,
            ended: None,
            outcome: Outcome::Pending,
        })
    }

    /// Sends the requests that must come first. Returns path and query of the request itself.
    async fn prepare(
        &self,
        master: usize,
        request: &Request,
        now: &impl Fn() -> Duration,
    ) -> String {
        if let Some(volume) = request.volume() {
            let op = Op::Create { volume: volume.to_owned() };
            let number = self.begin(master, &op, now());
            let answer =
                self.call(master, request::body(&op), &request::target(&op, self.zones)).await;
            self.history.end(number, now(), request::outcome(&op, answer));
        }
        for before in request.before() {
            let target = self.filled_in(master, &before).await;
            let _ = self.call(master, before.method_and_body(), &target).await;
        }
        self.filled_in(master, request).await
    }

    /// Path and query of a request, with present things in place of its numbers.
    async fn filled_in(&self, master: usize, request: &Request) -> String {
        let mut said = request.clone();
        for (_, value) in &mut said.params {
            if let Some(addr) = routes::place(value, &self.nodes) {
                *value = addr.to_owned();
            } else if let Some(sought) = Sought::of(value) {
                let reply = self.call(master, (Method::GET, Bytes::new()), &sought.look).await;
                *value =
                    reply.ok().and_then(|answer| sought.choose(&answer.body)).unwrap_or_default();
            }
        }
        said.target()
    }

    /// Sends one request and checks the form of its answer.
    async fn call(
        &self,
        master: usize,
        (method, body): (Method, Bytes),
        target: &str,
    ) -> Result<Answer, CallError> {
        let now = self.env.now();
        let (connect_by, answer_by) = (now + CONNECT_WITHIN, now + self.answer_within);
        let answer = http::call(
            &self.env,
            &self.masters[master],
            method,
            target,
            body,
            connect_by,
            answer_by,
        )
        .await;
        tally::request(target, answer.as_ref().is_ok_and(request::is_success));
        if self.env.now().since(now) >= ANSWER_WITHIN {
            self.history.unanswered.lock().expect("lock").push(target.to_owned());
        }
        if let Some(Err(violation)) =
            answer.as_ref().ok().map(|answer| envelope::check(target, answer))
        {
            self.history.found.lock().expect("lock").get_or_insert(violation);
        }
        answer
    }
}
