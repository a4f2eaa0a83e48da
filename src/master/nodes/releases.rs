//! The CubeFS versions that nodes and clients have told the leader.

use crate::wire::reply::printable;
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// Of nodes, and of clients.
const PROGRAMS_MAX: usize = 20_000;
const VERSION_BYTES_MAX: usize = 64;
const KEPT_SECS: i64 = 600;
const SDK: &str = "cubefs-sdk/";
const OLD_CLIENT: &str = "before v3.5.0";

/// The mounts of a volume on one machine.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Client {
    pub volume: String,
    pub addr: String,
    /// It is from before v3.5.0. A newer client may run on the same machine.
    pub is_old: bool,
}

/// The version of each program, with the Unix time at which it was last heard.
pub(crate) struct Releases<Program = String>(Mutex<Heard<Program>>);

impl<Program> Default for Releases<Program> {
    fn default() -> Self {
        Self(Mutex::new(Heard { programs: BTreeMap::new(), pruned: 0 }))
    }
}

struct Heard<Program> {
    programs: BTreeMap<Program, (String, i64)>,
    pruned: i64,
}

impl<Program: Ord> Heard<Program> {
    fn current(&mut self, now: i64) -> &mut BTreeMap<Program, (String, i64)> {
        if std::mem::replace(&mut self.pruned, now) / 60 != now / 60 {
            self.programs.retain(|_, (_, at)| now - *at < KEPT_SECS);
        }
        &mut self.programs
    }
}

impl Releases<Client> {
    pub fn hear_client(&self, client: Client, user_agent: &str, now: i64) {
        if !client.is_old {
            self.hear(client, user_agent, now);
        } else if user_agent.starts_with(SDK) {
            self.note(client, OLD_CLIENT, now);
        }
    }

    /// The volume and the address of each.
    pub fn old_clients(&self, now: i64) -> Vec<(String, String)> {
        let mut heard = self.0.lock();
        let old = heard.current(now).keys().filter(|client| client.is_old);
        old.map(|client| (client.volume.clone(), client.addr.clone())).collect()
    }
}

impl Releases {
    pub fn of(&self, program: &str) -> String {
        self.0.lock().programs.get(program).map(|it| it.0.clone()).unwrap_or_default()
    }
}

impl<Program: Ord> Releases<Program> {
    /// From `cubefs-sdk/VERSION (commit …)`. Other programs, and builds without a version, are ignored.
    pub fn hear(&self, program: impl Into<Program>, user_agent: &str, now: i64) {
        let version = user_agent.strip_prefix(SDK).and_then(|it| it.split(' ').next());
        let Some(version) = version.filter(|it| (1..=VERSION_BYTES_MAX).contains(&it.len())) else {
            return;
        };
        self.note(program.into(), version, now);
    }

    fn note(&self, program: Program, version: &str, now: i64) {
        let mut heard = self.0.lock();
        let all = heard.current(now);
        if all.len() < PROGRAMS_MAX || all.contains_key(&program) {
            all.insert(program, (printable(version), now));
        }
    }

    /// The number of programs by version.
    pub fn counts(&self, now: i64) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        for (version, _) in self.0.lock().current(now).values() {
            *counts.entry(version.clone()).or_default() += 1;
        }
        counts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_bounded_replaced_and_forgotten() {
        let all: Releases = Releases::default();
        for agent in ["curl/8", "cubefs-sdk/ (commit )", &format!("cubefs-sdk/{}", "9".repeat(65))]
        {
            all.hear("other", agent, 0);
        }
        (0..=PROGRAMS_MAX).for_each(|n| all.hear(n.to_string(), "cubefs-sdk/v3.5.3 (commit a)", 0));
        all.hear("7", "cubefs-sdk/v3.6.0 (commit b)", 100);
        assert_eq!(
            all.counts(100),
            [("v3.5.3".into(), PROGRAMS_MAX - 1), ("v3.6.0".into(), 1)].into()
        );
        assert_eq!(all.counts(KEPT_SECS), [("v3.6.0".into(), 1)].into());
    }
}
