//! Problems with one cause, as `health`, `ctl status` and the console tell them.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Incident {
    /// The health code of the cause.
    pub code: String,
    /// The worst among its problems: `error` or `warning`.
    pub severity: String,
    pub cause: String,
    /// On clients and their data.
    pub effect: String,
    /// What the master will do, and when.
    pub next: String,
    /// What an operator should do. It leads up to the command, if there is one.
    pub action: String,
    pub command: String,
    /// The other codes that the cause explains.
    pub symptoms: Vec<String>,
    /// The first of the nodes at fault.
    pub nodes: Vec<String>,
}

impl Incident {
    /// The labelled lines below the cause.
    pub fn details(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let all = [
            ("effect", &self.effect),
            ("next", &self.next),
            ("to do", &self.action),
            ("command", &self.command),
        ];
        all.into_iter().filter(|it| !it.1.is_empty()).map(|it| (it.0, it.1.as_str()))
    }
}
