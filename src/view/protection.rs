//! Who may do what, and who changed what.

use crate::go::GoTime;
use crate::model::own::protection::{Program, Stage};
use crate::model::{Audited, Mode, Right};
use crate::state::State;
use crate::view::units::age;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// `/protection`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct ProtectionView {
    /// `off`, `warn`, `learn`, `standard` or `enforce`.
    pub mode: &'static str,
    /// What the mode means now, and what comes next.
    pub stage: String,
    /// The programs that need no role, by address.
    pub programs: BTreeMap<String, BTreeSet<Program>>,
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

/// The mode of access control, what it means, and what comes next.
pub fn stage_text(state: &State, now: i64) -> String {
    let (mode, record) = (state.access_mode(), state.protection.as_ref());
    let meaning = match mode {
        Mode::Off => "permissions are not checked".to_owned(),
        Mode::Warn => "requests that lack permission are allowed, logged and counted".to_owned(),
        Mode::Learn => format!(
            "CubeFS programs need no role yet, and their addresses are recorded. This ends in {}",
            age(record.map_or(0, |it| it.learns_until - now).max(0).unsigned_abs())
        ),
        Mode::Standard if record.is_some_and(|it| it.stage == Stage::AwaitsCsi) => {
            "but any CSI driver is still served. Grant it a role, then run: cfs-master ctl protect standard".to_owned()
        }
        Mode::Standard => "callers without a role can only read, and get no keys".to_owned(),
        Mode::Enforce => "requests that lack permission are denied".to_owned(),
    };
    format!("{}: {meaning}", mode.text())
}

impl ProtectionView {
    pub fn text(&self) -> String {
        let mut text = format!("{}\n", self.stage);
        for (addr, programs) in &self.programs {
            let names = Vec::from_iter(programs.iter().map(|it| it.text())).join(", ");
            text += &format!("learned at {addr}: {names}\n");
        }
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
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub relays_browsers: bool,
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
            relays_browsers: right.relays_browsers,
        }
    }

    pub fn line(&self) -> String {
        let Self { proof, name, role, volume, until, since, by, is_over, relays_browsers } = self;
        let volume = if volume.is_empty() { String::new() } else { format!(" of {volume}") };
        let until = match (until, is_over) {
            (0, _) => String::new(),
            (at, false) => format!(" until {}", GoTime::of_secs(*at)),
            (at, true) => format!(", expired {}", GoTime::of_secs(*at)),
        };
        let since = GoTime::of_secs(*since);
        let relay = if *relays_browsers { "; relays browsers" } else { "" };
        format!("{proof} {name}: {role}{volume}{until}; granted {since} by {by}{relay}\n")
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
