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

/// The version of each program, with the Unix time at which it was last heard.
#[derive(Default)]
pub(crate) struct Releases(Mutex<Heard>);

#[derive(Default)]
struct Heard {
    programs: BTreeMap<String, (String, i64)>,
    pruned: i64,
}

impl Heard {
    fn current(&mut self, now: i64) -> &mut BTreeMap<String, (String, i64)> {
        if std::mem::replace(&mut self.pruned, now) / 60 != now / 60 {
            self.programs.retain(|_, (_, at)| now - *at < KEPT_SECS);
        }
        &mut self.programs
    }
}

impl Releases {
    /// From `cubefs-sdk/VERSION (commit …)`. Other programs, and builds without a version, are ignored.
    pub fn hear(&self, program: &str, user_agent: &str, now: i64) {
        let version = user_agent.strip_prefix(SDK).and_then(|it| it.split(' ').next());
        let Some(version) = version.filter(|it| (1..=VERSION_BYTES_MAX).contains(&it.len())) else {
            return;
        };
        self.note(program, version, now);
    }

    /// It has a key of its own, since a newer client may run on the same machine.
    pub fn hear_old_client(&self, program: &str, user_agent: &str, now: i64) {
        if user_agent.starts_with(SDK) {
            self.note(&format!("{program} ({OLD_CLIENT})"), OLD_CLIENT, now);
        }
    }

    pub fn old_clients(&self, now: i64) -> Vec<String> {
        let mut heard = self.0.lock();
        let old = heard.current(now).iter().filter(|(_, (version, _))| version == OLD_CLIENT);
        old.map(|(program, _)| program.clone()).collect()
    }

    fn note(&self, program: &str, version: &str, now: i64) {
        let mut heard = self.0.lock();
        let all = heard.current(now);
        if all.len() < PROGRAMS_MAX || all.contains_key(program) {
            all.insert(program.to_owned(), (printable(version), now));
        }
    }

    pub fn of(&self, program: &str) -> String {
        self.0.lock().programs.get(program).map(|it| it.0.clone()).unwrap_or_default()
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
        let all = Releases::default();
        for agent in ["curl/8", "cubefs-sdk/ (commit )", &format!("cubefs-sdk/{}", "9".repeat(65))]
        {
            all.hear("other", agent, 0);
        }
        (0..=PROGRAMS_MAX)
            .for_each(|n| all.hear(&n.to_string(), "cubefs-sdk/v3.5.3 (commit a)", 0));
        all.hear("7", "cubefs-sdk/v3.6.0 (commit b)", 100);
        assert_eq!(
            all.counts(100),
            [("v3.5.3".into(), PROGRAMS_MAX - 1), ("v3.6.0".into(), 1)].into()
        );
        assert_eq!(all.counts(KEPT_SECS), [("v3.6.0".into(), 1)].into());
    }
}
