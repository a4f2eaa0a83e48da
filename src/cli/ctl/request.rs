//! Path and parameters of a request.

use cfs_master::api::routing::typed;
pub use cfs_master::view::deletion::encoded;
use std::fmt::Display;

#[derive(Clone)]
pub struct Request {
    target: String,
    pub body: Option<String>,
}

/// A request to this path, which may have parameters already.
pub fn to(target: &str) -> Request {
    Request { target: target.to_owned(), body: None }
}

impl Request {
    pub fn with(self, name: &str, value: impl Display) -> Self {
        let separator = if self.target.contains('?') { '&' } else { '?' };
        Self {
            target: format!("{}{separator}{name}={}", self.target, encoded(&value.to_string())),
            ..self
        }
    }

    pub fn posting(self, json: serde_json::Value) -> Self {
        Self { body: Some(json.to_string()), ..self }
    }

    pub fn given(self, name: &str, value: &Option<impl Display>) -> Self {
        value.iter().fold(self, |it, value| it.with(name, value))
    }

    pub fn path(&self) -> &str {
        self.target.split('?').next().unwrap_or_default()
    }

    pub fn target(&self) -> &str {
        &self.target
    }
}

/// Addresses of nodes as one parameter. People also type them with commas.
pub fn listed(addrs: &[String]) -> String {
    let all = addrs.iter().flat_map(|it| typed::list(it)).map(typed::address);
    all.collect::<Vec<_>>().join(",")
}
