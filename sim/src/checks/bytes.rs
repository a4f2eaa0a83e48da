//! The oracle of bytes. Faults may destroy versions of a page; the master may not.
//!
//! * T6: it calls no wrong copy verified without a finding.
//! * T11: it does not remove the last right copy of a page, or replace a right copy with a wrong one.
//! * T12: no power loss can destroy what replaces a removed copy, and a backup stays while it is needed.
//!
//! **The rule of evidence:** the master answers for what reachable nodes could have shown it when the
//! attempt began. [`was_visible`] applies it, and [`Exemption::NoEvidence`] counts it.

use super::Violation;
use super::copies::{counted, is_declared_verified};
use super::diff::changes;
use super::exemptions::Exemption;
use crate::checks::Invariant;
use crate::nodes::{Cause, Fleet, Holding, Holdings, Page};
use crate::tally;
use cfs_master::ids::PartitionId;
use cfs_master::model::{Duty, Finding, FindingKind, Move, PartitionKind, Phase, Task};
use cfs_master::state::State;
use std::collections::{BTreeMap, BTreeSet};

const SECOND: i64 = 1_000_000_000;
/// A node's restart or size has been reported by then.
const REPORTED_WITHIN: i64 = 30 * SECOND;
/// A node that is back has had a heartbeat by then.
const NOTICED_WITHIN: i64 = 8 * SECOND;

/// A data replica that has stopped being a host.
struct Removal {
    id: PartitionId,
    from: String,
    /// The replica that has replaced it, if any.
    heir: Option<String>,
    /// When the attempt began, by the nodes' clock.
    began: i64,
    /// An operator has accepted the loss.
    is_forced: bool,
    frees_space: bool,
    /// It has left before its replacement joined, as a dead replica does.
    left_first: bool,
    /// It has been the only replica.
    was_alone: bool,
    /// When it left, the master had reason to doubt the others.
    had_doubts: bool,
}

#[derive(Default)]
pub struct Bytes {
    /// When the present attempt of each move began.
    began: BTreeMap<PartitionId, i64>,
    /// Those whose nodes still have the replica or its backup.
    undoable: Vec<Removal>,
    were_alone: BTreeSet<(PartitionId, String)>,
    /// The current findings, and when each was made.
    found: BTreeMap<PartitionId, Vec<(Finding, i64)>>,
    /// Partitions count as too large to read, so a copy shows nothing until it has CRCs.
    are_large: bool,
}

/// The pages that a replica lacks, and will not get from its raft log.
pub fn lacks(it: &Holding) -> impl Iterator<Item = (Page, Option<Cause>)> + '_ {
    it.wrong
        .iter()
        .filter(|(page, _)| !it.pending.contains(page))
        .map(|(page, cause)| (*page, *cause))
}

pub fn has(it: &Holding, page: Page) -> bool {
    !it.wrong.contains_key(&page) || it.pending.contains(&page)
}

/// Whether the master could know that `wrong` lacks a page which `right` has.
fn was_visible(cause: Option<Cause>, [wrong, right]: [&Holding; 2], began: i64, now: i64) -> bool {
    match (cause, right.unreachable_since) {
        // Its last report had its size.
        (Some(Cause::Bypassed(at)), Some(since)) => at + REPORTED_WITHIN < since,
        (_, Some(_)) => false,
        _ if wrong.unreachable_since.is_some() => false,
        (Some(Cause::Silent(at) | Cause::Bypassed(at)), _) => at < began,
        (Some(Cause::Power(at)), _) => is_reported(at, began, now),
        (Some(Cause::Inherited | Cause::LostReplay) | None, _) => true,
    }
}

/// Whether an attempt can know of a restart.
fn is_reported(at: i64, began: i64, now: i64) -> bool {
    at < began || at + REPORTED_WITHIN < now
}

/// Its node has only just started, so it is still down for the master.
fn is_unnoticed(it: &Holding, now: i64) -> bool {
    it.unreachable_since.is_none() && now < it.started + NOTICED_WITHIN
}

fn findings(state: &State, id: PartitionId) -> &[Finding] {
    state.damage.get(&id).map_or(&[], |it| &it.findings)
}

fn hosts<'a>(state: &State, id: PartitionId, all: &'a Holdings) -> Vec<&'a Holding> {
    let hosts = counted(state, (PartitionKind::Data, id));
    hosts.iter().filter_map(|it| all.by_node.get(it)).collect()
}

/// These replicas lack the page for one reason, which shows in their starts or in the moves that made them.
fn share_loss(replicas: &[&Holding], page: Page, began: i64, now: i64) -> bool {
    let causes = || replicas.iter().map(|it| it.wrong[&page]);
    let mut originals = causes().filter(|it| *it != Some(Cause::Inherited));
    let have_one_source = replicas.len() > 1 && originals.clone().count() <= 1;
    have_one_source
        || originals.all(|it| matches!(it, Some(Cause::Power(at)) if is_reported(at, began, now)))
}

/// Their nodes have started together after `since`, and have reported that.
fn have_restarted(replicas: &[&Holding], since: i64, now: i64) -> bool {
    let starts = || replicas.iter().map(|it| it.started);
    starts().min().zip(starts().max()).is_some_and(|(first, last)| {
        since < first && last < first + NOTICED_WITHIN && last + REPORTED_WITHIN < now
    })
}

impl Bytes {
    pub fn new(are_large: bool) -> Self {
        Self { are_large, ..Self::default() }
    }

    /// Judges one commit.
    pub fn committed(
        &mut self,
        fleet: &Fleet,
        last: &State,
        state: &State,
    ) -> Result<(), Violation> {
        for ((kind, id), old, new) in changes(&last.moves, &state.moves) {
            let Some(new) = new.filter(|_| *kind == PartitionKind::Data) else { continue };
            if old.is_none_or(|it| it.phase == Phase::Waiting || it.number != new.number) {
                self.began.insert(*id, fleet.holdings(id.0).now);
                if let [only] = &counted(state, (*kind, *id))[..] {
                    self.were_alone.insert((*id, only.clone()));
                }
            }
            if is_declared_verified(new) && !old.is_some_and(|it| is_declared_verified(it)) {
                tally::count(tally::VERIFICATIONS);
                self.verified(state, new, &fleet.holdings(id.0))?;
            }
        }
        for (id, old, new) in changes(&last.data_partitions, &state.data_partitions) {
            let Some((old, new)) = old.zip(new).filter(|it| !it.1.is_discard) else { continue };
            let key = (PartitionKind::Data, *id);
            let mv = last.moves.get(&key).map(|it| &**it);
            self.undoable.retain(|it| it.id != *id || !new.has_host(&it.from));
            // A later replica on the heir's node is another copy.
            for removal in self.undoable.iter_mut().filter(|it| it.id == *id) {
                removal.heir.take_if(|it| new.has_host(it) && !old.has_host(it));
            }
            let has_left = |it: &String| !new.has_host(it) && mv.is_none_or(|mv| mv.to.addr != *it);
            for from in counted(last, key).into_iter().filter(has_left) {
                let (mut removal, all) = (self.removal(last, *id, from, mv), fleet.holdings(id.0));
                let staying = hosts(state, *id, &all);
                removal.check(&all, &staying, self.found.get(id).map_or(&[], Vec::as_slice))?;
                removal.had_doubts =
                    removal.has_doubts(&all, &counted(state, key), findings(last, *id));
                self.undoable.push(removal);
            }
        }
        for (id, ..) in changes(&last.damage, &state.damage) {
            let (old, now) = (self.found.remove(id).unwrap_or_default(), fleet.holdings(id.0).now);
            let dated = |it: &Finding| {
                old.iter().find(|old| old.0 == *it).cloned().unwrap_or((it.clone(), now))
            };
            self.found.insert(*id, findings(state, *id).iter().map(dated).collect());
        }
        Ok(())
    }

    /// Judges the removals that have become final since the last call.
    pub fn look(&mut self, fleet: &Fleet, state: &State) -> Result<(), Violation> {
        for removal in std::mem::take(&mut self.undoable) {
            if fleet.keeps(&removal.from, removal.id.0) {
                self.undoable.push(removal);
            } else {
                let all = fleet.holdings(removal.id.0);
                removal.check_deletion(&all, &hosts(state, removal.id, &all))?;
            }
        }
        Ok(())
    }

    fn removal(&self, state: &State, id: PartitionId, from: String, mv: Option<&Move>) -> Removal {
        let outage = state.autopilot.as_ref().and_then(|it| it.outages.get(&from));
        let is_forced = |mv: &Move| mv.duty.is_none() && (mv.raft_force || mv.is_forced);
        Removal {
            id,
            heir: mv.filter(|it| it.task == Task::Relay).map(|it| it.to.addr.clone()),
            began: self.began.get(&id).copied().unwrap_or_default(),
            is_forced: mv.is_some_and(is_forced) || outage.is_some_and(|it| it.is_approved),
            frees_space: mv.is_some_and(|it| it.duty == Some(Duty::Space)),
            left_first: mv.is_some_and(|it| it.task == Task::Replace),
            was_alone: self.were_alone.contains(&(id, from.clone())),
            had_doubts: false,
            from,
        }
    }

    /// T6. What no fault explains is judged by [`super::copies`].
    fn verified(&self, state: &State, mv: &Move, all: &Holdings) -> Result<(), Violation> {
        let (id, to) = (mv.partition, &mv.to.addr);
        let Some(new) = all.by_node.get(to) else { return Ok(()) };
        let began = self.began.get(&id).copied().unwrap_or_default();
        // A copy after which a replica leaves has to wait for its CRCs. T14 judges the others.
        let shows = !self.are_large || mv.task == Task::Relay;
        let has_finding = |extent| findings(state, id).iter().any(|it| it.extent == extent);
        for (page, cause) in lacks(new).filter(|(page, _)| !has_finding(page.0)) {
            let old = hosts(state, id, all);
            // Whichever was the source, a comparison with it shows this.
            let differs_from_source =
                cause == Some(Cause::LostReplay) && old.iter().all(|it| has(it, page));
            let mut right = old.into_iter().filter(|it| has(it, page));
            let is_evident = (shows || differs_from_source)
                && right.any(|it| {
                    it.unreachable_since.is_none()
                        && !is_unnoticed(it, all.now)
                        && was_visible(cause, [new, it], began, all.now)
                });
            let text = format!(
                "the copy of partition {id} on {to} is verified, and lacks {page:?}: {cause:?}"
            );
            Exemption::NoEvidence.excuses(Err(Violation::new(Invariant::T6, text)), !is_evident)?;
        }
        Ok(())
    }
}

impl Removal {
    fn violation(&self, invariant: Invariant, what: String) -> Result<(), Violation> {
        Err(Violation::new(
            invariant,
            format!("{} has left partition {} {what}", self.from, self.id),
        ))
    }

    fn check(
        &self,
        all: &Holdings,
        staying: &[&Holding],
        findings: &[(Finding, i64)],
    ) -> Result<(), Violation> {
        super::ran("bytes");
        let Some(old) = all.by_node.get(&self.from).filter(|_| !self.is_forced) else {
            return Ok(());
        };
        let heir = self.heir.as_ref().and_then(|it| all.by_node.get(it));
        let heirs = heir.map_or(staying.to_vec(), |it| vec![it]);
        // Sizes differ for harmless reasons too. They count only where an open file can have bypassed all others.
        let shows = old.unreachable_since.is_none() || staying.len() == 1 || self.was_alone;
        let shows = shows && !(self.left_first && is_unnoticed(old, all.now));
        for page in only_on(old, &heirs) {
            let visible = |it: &&Holding| {
                shows && was_visible(it.wrong[&page], [it, old], self.began, all.now)
            };
            let is_about =
                |(finding, made): &(Finding, i64), heir: &Holding| match heir.wrong[&page] {
                    // A finding shows no fault that came after it, or after the replica was last reachable.
                    Some(Cause::Power(at) | Cause::Silent(at)) => {
                        at < *made && Some(at) < old.unreachable_since
                    }
                    Some(Cause::Bypassed(_)) => finding.kind == FindingKind::Missing,
                    _ => true,
                };
            let is_known = old.unreachable_since.is_some()
                && findings
                    .iter()
                    .any(|it| it.0.extent == page.0 && heirs.iter().all(|heir| is_about(it, heir)));
            let is_last = staying.iter().all(|it| !has(it, page));
            let which = if is_last { "the last" } else { "an unreplaced" };
            let causes = Vec::from_iter(heirs.iter().map(|it| it.wrong[&page]));
            let verdict = self.violation(
                Invariant::T11,
                format!("with {which} right copy of {page:?}: {causes:?}"),
            );
            let is_evident = (is_known && is_last) || heirs.iter().all(visible);
            Exemption::NoEvidence.excuses(verdict, !is_evident)?;
        }
        match heir.filter(|it| !it.has_slow_disk).and_then(|it| it.exposed.first()) {
            Some(page) => {
                self.violation(Invariant::T12, format!("before the copy of {page:?} is on disk"))
            }
            None => Ok(()),
        }
    }

    /// The backup then has to stay for all pages, also for those that the others lose later.
    fn has_doubts(&self, all: &Holdings, hosts: &[String], findings: &[Finding]) -> bool {
        let Some(old) = all.by_node.get(&self.from) else { return false };
        let staying = &Vec::from_iter(hosts.iter().filter_map(|host| all.by_node.get(host)));
        let uncertain = || findings.iter().filter(|it| !it.certain);
        let is_doubted = |page: Page| {
            share_loss(staying, page, self.began, all.now)
                || uncertain().any(|it| it.extent == page.0)
        };
        let older: Vec<_> = hosts
            .iter()
            .filter(|host| self.heir.as_ref() != Some(*host))
            .filter_map(|host| all.by_node.get(host))
            .collect();
        let leaves_unread_in_doubt = old.unreachable_since.is_some_and(|since| {
            uncertain().next().is_some() || have_restarted(&older, since, all.now)
        });
        leaves_unread_in_doubt || only_on(old, staying).into_iter().any(is_doubted)
    }

    fn check_deletion(&self, all: &Holdings, staying: &[&Holding]) -> Result<(), Violation> {
        let Some(old) =
            all.by_node.get(&self.from).filter(|_| !self.frees_space && !staying.is_empty())
        else {
            return Ok(());
        };
        let heir = self.heir.as_ref().and_then(|it| all.by_node.get(it));
        if let Some(page) = heir.and_then(|it| it.exposed.first()) {
            return self.violation(
                Invariant::T12,
                format!("without a backup, and the copy of {page:?} is not on disk"),
            );
        }
        for page in only_on(old, staying) {
            let visible =
                |it: &&Holding| was_visible(it.wrong[&page], [it, old], self.began, all.now);
            let verdict = self.violation(
                Invariant::T12,
                format!("with the last right copy of {page:?}, and has no backup"),
            );
            // A later copy of the heir does not tell when that was damaged.
            let is_heir_wrong = heir.is_some_and(|it| it.wrong.contains_key(&page) && visible(&it));
            let is_needed = (self.is_forced || is_heir_wrong) && staying.iter().all(visible);
            Exemption::NoEvidence.excuses(verdict, !is_needed && !self.had_doubts)?;
        }
        Ok(())
    }
}

/// The pages that `old` has, and all `others` lack.
fn only_on(old: &Holding, others: &[&Holding]) -> BTreeSet<Page> {
    let lacking = others.iter().flat_map(|it| lacks(it)).map(|(page, _)| page);
    lacking
        .filter(|page| !old.wrong.contains_key(page) && others.iter().all(|it| !has(it, *page)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn removal(is_forced: bool) -> Removal {
        Removal {
            id: PartitionId(1),
            from: "old".into(),
            heir: Some("new".into()),
            began: 5,
            is_forced,
            frees_space: false,
            left_first: false,
            was_alone: false,
            had_doubts: false,
        }
    }

    fn verdict(new: Holding, is_forced: bool) -> Option<Invariant> {
        let by_node = [("old".into(), Holding::default()), ("new".into(), new.clone())].into();
        let verdict = removal(is_forced).check(&Holdings { now: 9, by_node }, &[&new], &[]);
        verdict.err().map(|it| it.invariant)
    }

    #[test]
    fn replicas_are_in_doubt_if_they_have_restarted_together_beside_an_absent_one() {
        let has_doubts = |starts: [i64; 2]| {
            let old = Holding { unreachable_since: Some(10 * SECOND), ..Holding::default() };
            let [a, b] = starts.map(|it| Holding { started: it * SECOND, ..Holding::default() });
            let all = Holdings {
                now: 200 * SECOND,
                by_node: [("old".into(), old), ("a".into(), a), ("b".into(), b)].into(),
            };
            removal(false).has_doubts(&all, &["a".into(), "b".into()], &[])
        };
        assert!(has_doubts([20, 22]));
        assert!(!has_doubts([2, 4]), "they have been compared since");
        assert!(!has_doubts([20, 90]), "one has been up meanwhile");
        assert!(!has_doubts([190, 190]), "that has not been reported");
    }

    #[test]
    fn only_force_or_later_damage_excuses_a_worse_copy() {
        let wrong = |cause| Holding { wrong: [((1, 0), Some(cause))].into(), ..Holding::default() };
        assert_eq!(verdict(wrong(Cause::Inherited), false), Some(Invariant::T11));
        assert_eq!(verdict(wrong(Cause::Silent(4)), false), Some(Invariant::T11));
        assert_eq!(verdict(wrong(Cause::Silent(6)), false), None);
        assert_eq!(verdict(wrong(Cause::Inherited), true), None);
        assert_eq!(
            verdict(Holding { exposed: [(1, 0)].into(), ..Holding::default() }, false),
            Some(Invariant::T12)
        );
    }
}
