//! Path and parameters of a request.

pub use cfs_master::view::deletion::encoded;
use std::fmt::Display;

#[derive(Clone)]
pub struct Request(String);

/// A request to this path, which may have parameters already.
pub fn to(target: &str) -> Request {
    Request(target.to_owned())
}

impl Request {
    pub fn with(self, name: &str, value: impl Display) -> Self {
        let separator = if self.0.contains('?') { '&' } else { '?' };
        Self(format!("{}{separator}{name}={}", self.0, encoded(&value.to_string())))
    }

    pub fn given(self, name: &str, value: &Option<impl Display>) -> Self {
        value.iter().fold(self, |it, value| it.with(name, value))
    }

    pub fn path(&self) -> &str {
        self.0.split('?').next().unwrap_or_default()
    }

    pub fn target(&self) -> &str {
        &self.0
    }
}

/// The address of a node. People also type it as a URL.
pub fn bare(addr: &str) -> &str {
    addr.trim().rsplit("://").next().unwrap_or_default().trim_end_matches('/')
}

/// Addresses of nodes as one parameter. People also type them with commas.
pub fn listed(addrs: &[String]) -> String {
    let all = addrs.iter().flat_map(|it| it.split(',')).map(bare).filter(|it| !it.is_empty());
    all.collect::<Vec<_>>().join(",")
}
