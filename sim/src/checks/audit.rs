//! A10, for every route that changes something: a refusal or a dry run has committed nothing, and a
//! success has left an audit record. The record is committed with the first change of its request.

use super::Violation;
use super::exemptions::Exemption;
use crate::checks::Invariant;
use crate::run::clients::history::{NO_CODE, Outcome};
use cfs_master::api::routing::route::{Effect, Role};
use cfs_master::api::routing::table::find;
use cfs_master::env::{Batch, Op};
use cfs_master::model::Audited;
use cfs_master::plan::moves::mark::WEIGHT_RAISED;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const PREFIX: &[u8] = b"~audit#";

/// A request of a client, and what became of it.
pub struct Exchange {
    pub client: usize,
    /// Path and query.
    pub target: String,
    pub begun: Duration,
    pub ended: Duration,
    pub outcome: Outcome,
}

/// A caller's address and a route.
type Asker = (String, String);

#[derive(Default)]
pub struct Audit {
    /// When each record was first written, by number.
    written: BTreeMap<Asker, BTreeMap<Vec<u8>, Duration>>,
    /// One of their requests may be committed at any time.
    in_doubt: BTreeSet<Asker>,
}

impl Audit {
    /// Follows a batch that a master writes to its state store.
    pub fn observe(&mut self, now: Duration, batch: &Batch) {
        for op in &batch.ops {
            let Op::Put { key, value } = op else { continue };
            let record =
                key.starts_with(PREFIX).then(|| serde_json::from_slice::<Audited>(value).ok());
            if let Some(Audited { from, route, .. }) = record.flatten() {
                let from = from.split([',', ' ']).next().unwrap_or_default().to_owned();
                self.written.entry((from, route)).or_default().entry(key.clone()).or_insert(now);
            }
        }
    }

    /// Judges an answer. `is_calm`: the masters had no fault, so they could commit a record.
    pub fn judge(&mut self, exchange: &Exchange, is_calm: bool) -> Result<(), Violation> {
        super::ran("audit");
        let Exchange { client, target, begun, ended, outcome } = exchange;
        let path = target.split('?').next().unwrap_or_default();
        let Some(route) = find(path).filter(|it| it.effect == Effect::Change) else {
            return Ok(());
        };
        let asker = (format!("10.0.9.{}", client + 1), path.to_owned());
        let mut times = self.written.get(&asker).into_iter().flat_map(BTreeMap::values);
        let has_record = times.any(|at| at > begun && at <= ended);
        let is_one_step = !route.waits_for_nodes && !route.is_awaited;
        let may_only_read =
            route.may_only_read || route.acts_with.is_some() || route.only_reads_with.is_some();
        let is_dry_run = target.contains("plan=true");
        let is_audited = is_one_step && !may_only_read && route.role >= Role::Owner && !is_dry_run;
        let wrong = match outcome {
            _ if is_dry_run && has_record && !self.in_doubt.contains(&asker) => {
                "is a dry run, and has committed a change".to_owned()
            }
            Outcome::Refused { code, text }
                if *code != NO_CODE
                    && !Exemption::RaisedWeight.applies(text.contains(WEIGHT_RAISED))
                    && has_record
                    && is_one_step
                    && !self.in_doubt.contains(&asker) =>
            {
                format!("was refused, and has committed a change: {text}")
            }
            Outcome::Done(_) if is_calm && is_audited && !has_record => {
                "has left no audit record".to_owned()
            }
            // A success that changes nothing does not wait long for its record, which may come later.
            Outcome::Done(_) if has_record || is_calm => return Ok(()),
            Outcome::Refused { .. } => return Ok(()),
            _ => {
                self.in_doubt.insert(asker);
                return Ok(());
            }
        };
        Err(Violation::new(Invariant::A10, format!("{target} of client {client} {wrong}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_with_a_record_and_a_success_without_one_are_seen() {
        let secs = Duration::from_secs;
        let (mut audit, mut batch) = (Audit::default(), Batch::default());
        batch.put("~audit#1", r#"{"from": "10.0.9.1", "route": "/user/delete"}"#);
        audit.observe(secs(5), &batch);
        let mut judge = |begun, outcome| {
            let target = "/user/delete?user=a".into();
            let exchange =
                Exchange { client: 0, target, begun: secs(begun), ended: secs(begun + 2), outcome };
            audit.judge(&exchange, true).is_ok()
        };
        let refused = || Outcome::Refused { code: 46, text: String::new() };
        assert!(judge(4, Outcome::Done(vec![])) && judge(8, refused()));
        assert!(!judge(4, refused()) && !judge(8, Outcome::Done(vec![])));
    }
}
