//! Who may do what, and who changed what.

use crate::go::GoTime;
use crate::model::{Audited, Right};
use serde::Serialize;

/// `/protection`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct ProtectionView {
    /// `off`, `warn` or `enforce`.
    pub mode: &'static str,
    /// The configuration of this master says that it asks for no rights.
    pub off_here: bool,
    /// Requests without the right to them, since this master leads or runs.
    pub unentitled: Vec<UnentitledView>,
    /// Those of their callers that still lack the right.
    pub lacking: Vec<LackingView>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct LackingView {
    pub caller: String,
    pub count: u64,
    pub routes: Vec<&'static str>,
    /// Since its last such request.
    pub last_secs: u64,
    /// The command that grants it the missing role.
    pub cure: String,
}

impl LackingView {
    pub fn lines(&self) -> String {
        let Self { caller, count, routes, last_secs, cure } = self;
        format!(
            "{count} requests to {} by {caller}, last {last_secs} s ago\n  to allow it: {cure}\n",
            routes.join(", ")
        )
    }
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct UnentitledView {
    pub route: &'static str,
    pub caller: String,
    pub count: u64,
}

impl ProtectionView {
    pub fn text(&self) -> String {
        let mut text = match self.mode {
            "off" => "off: permissions are not checked\n".to_owned(),
            "warn" => {
                "warn: requests that lack permission are allowed, logged and counted\n".to_owned()
            }
            mode => format!("{mode}: requests that lack permission are denied\n"),
        };
        if self.off_here {
            text += "protectionOff is set in this master's configuration: it does not check permissions\n";
        }
        text.extend(self.lacking.iter().map(LackingView::lines));
        if self.lacking.is_empty() && self.mode != "off" {
            text += "all callers seen by this leader have the permissions they need\n";
        }
        text
    }
}

/// `/whoami`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct AskerView {
    pub address: String,
    pub name: String,
    pub roles: Vec<String>,
    /// It presented a token that is not valid.
    pub has_invalid_token: bool,
}

impl AskerView {
    pub fn text(&self) -> String {
        let Self { address, name, roles, has_invalid_token } = self;
        let name = match (name.as_str(), has_invalid_token) {
            ("", false) => "no token or certificate".to_owned(),
            ("", true) => "an invalid, revoked or expired token".to_owned(),
            (name, true) => format!("{name}, and an invalid, revoked or expired token"),
            (name, false) => name.to_owned(),
        };
        let roles = if roles.is_empty() { "none".to_owned() } else { roles.join(", ") };
        format!("address: {address}\ncredentials: {name}\nroles: {roles}\n")
    }
}

/// `/right/list`: without the hash of a token.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct RightView {
    /// `token`, `address` or `certificate`.
    pub proof: &'static str,
    pub name: String,
    pub role: String,
    pub volume: String,
    /// Unix seconds, as the next one; 0 means that it never expires.
    pub until: i64,
    pub since: i64,
    pub by: String,
    pub is_over: bool,
}

impl RightView {
    pub fn of(right: &Right, now: i64) -> Self {
        Self {
            proof: right.proof.text(),
            name: right.name.clone(),
            role: right.role.clone(),
            volume: right.volume.clone(),
            until: right.until,
            since: right.since,
            by: right.by.clone(),
            is_over: !right.is_valid(now),
        }
    }

    pub fn line(&self) -> String {
        let Self { proof, name, role, volume, until, since, by, is_over } = self;
        let volume = if volume.is_empty() { String::new() } else { format!(" of {volume}") };
        let until = match (until, is_over) {
            (0, _) => String::new(),
            (at, false) => format!(" until {}", GoTime::of_secs(*at)),
            (at, true) => format!(", expired {}", GoTime::of_secs(*at)),
        };
        let since = GoTime::of_secs(*since);
        format!("{proof} {name}: {role}{volume}{until}; granted {since} by {by}\n")
    }
}

/// `/audit`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct AuditView {
    pub number: u64,
    /// Unix seconds.
    pub at: i64,
    pub by: String,
    pub from: String,
    pub route: String,
    pub asked: String,
    pub volume: String,
}

impl AuditView {
    pub fn of(record: &Audited) -> Self {
        Self {
            number: record.number,
            at: record.at,
            by: record.by.clone(),
            from: record.from.clone(),
            route: record.route.clone(),
            asked: record.asked.clone(),
            volume: record.volume.clone(),
        }
    }

    pub fn line(&self) -> String {
        let Self { at, by, from, route, asked, .. } = self;
        let by = if by.is_empty() { from.clone() } else { format!("{by} from {from}") };
        format!("{} {by}: {route} {asked}\n", GoTime::of_secs(*at))
    }
}
