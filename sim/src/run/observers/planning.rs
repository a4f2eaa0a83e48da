//! Judges what a leader plans, in every kind of run: each committed change, what its work waits for, and
//! whether that gets closer to a goal.

use super::changes::{look_at_changes, look_at_hosts};
use super::recent::RecentChanges;
use super::waiting;
use crate::checks::bytes::Bytes;
use crate::checks::convergence::{Convergence, Effort};
use crate::checks::diff::{changes, new};
use crate::checks::exemptions::Exemption;
use crate::checks::ground::Ground;
use crate::checks::waits::Waits;
use crate::checks::{
    Violation, autopilot, causes, concurrency, drains, placement, references, slots,
};
use crate::nodes::Fleet;
use crate::tally;
use cfs_master::master::live::Live;
use cfs_master::model::{Actor, Duty, Move, PartitionKind, Phase};
use cfs_master::plan::cluster::Moment;
use cfs_master::plan::cluster::records::record_of;
use cfs_master::plan::cluster::settings::Rules;
use cfs_master::state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// A node is known once its reports have been this fresh for that long.
const FRESH_FOR: Duration = Duration::from_secs(14);
const KNOWN_AFTER: Duration = Duration::from_secs(20);
/// A leader takes a higher free space only 18 s after a lower one, with the next report.
const RESERVED_FOR: Duration = Duration::from_secs(30);

/// A ready leader.
pub struct Leader<'a> {
    pub term: u64,
    pub moment: &'a Moment,
    pub live: &'a Live,
}

/// [`Fleet::epoch`], and the memory that a meta node uses: the leader learns of a change only by the next report.
type Epoch = ((i64, u64, Option<u64>, [u64; 2]), Option<u64>);

#[derive(Default)]
pub struct Planning {
    /// Decisions are made on the state that they are committed to.
    pub commits_at_once: bool,
    pub waits: Waits,
    pub convergence: Convergence,
    bytes: Bytes,
    term: u64,
    view: View,
    /// Since when each node has been well and unchanged.
    well: BTreeMap<String, (Epoch, Duration)>,
    recent: RecentChanges,
}

/// What the last leader went by.
#[derive(Default)]
struct View {
    rules: Rules,
    wall: i64,
    known: BTreeSet<String>,
    reserving: BTreeMap<String, Duration>,
    balanced: u64,
}

impl View {
    fn ground<'a>(&'a self, state: &'a State, fleet: &'a Fleet) -> Ground<'a> {
        Ground {
            state,
            fleet,
            rules: &self.rules,
            wall: self.wall,
            known: &self.known,
            reserving: &self.reserving,
            balanced: self.balanced,
        }
    }
}

impl Planning {
    pub fn ground<'a>(&'a self, state: &'a State, fleet: &'a Fleet) -> Ground<'a> {
        self.view.ground(state, fleet)
    }

    /// Notes which nodes the leader knows. To be called every other second, and before a choice is judged.
    pub fn follow(&mut self, now: Duration, fleet: &Fleet, leader: Option<&Leader<'_>>) {
        let mut before = std::mem::take(&mut self.well);
        self.view.known.clear();
        self.view.reserving.retain(|_, until| now < *until);
        let Some(Leader { term, moment, live }) = leader else { return };
        if std::mem::replace(&mut self.term, *term) != *term {
            (before, self.waits) = Default::default();
            self.convergence.is_busy_until(now);
        }
        (self.view.rules, self.view.wall) = (moment.rules.clone(), moment.wall_secs);
        for (kind, addr, _) in moment.view(&live.reports).nodes() {
            let (heard, liveness) = live.reports.heard(kind, addr, moment.now);
            let is_heard = liveness.is_active()
                && heard.is_some_and(|at| moment.now < at + FRESH_FOR)
                && !live.reports.leaves_creations_unanswered(addr, moment.now)
                && live.reports.meta_node(addr).is_none_or(|it| !it.to_be_offline);
            let Some(epoch) = fleet.epoch(addr).filter(|_| is_heard) else { continue };
            let epoch = (epoch, (kind == PartitionKind::Meta).then(|| fleet.disks(addr)[0].used));
            let (addr, (_, since)) = before
                .remove_entry(addr)
                .filter(|it| it.1.0 == epoch)
                .unwrap_or((addr.to_owned(), (epoch, now)));
            self.view.known.extend((now >= since + KNOWN_AFTER).then(|| addr.clone()));
            self.well.insert(addr, (epoch, since));
        }
    }

    /// Judges one commit.
    pub fn committed(
        &mut self,
        now: Duration,
        fleet: &Fleet,
        last: &State,
        state: &State,
    ) -> Result<(), Violation> {
        look_at_hosts(fleet, last, state)?;
        self.note_progress(now, last, state);
        self.note_reservations(now, last);
        // The first records were inherited or restored.
        if last.applied.0 == 0 {
            return Ok(());
        }
        // In runs of moves no bytes are compared, and no backup is kept.
        if !self.commits_at_once && !is_incomplete(last) {
            self.bytes.committed(fleet, last, state)?;
            self.bytes.look(fleet, state)?;
        }
        let judged = look_at_changes(last, state).and_then(|()| references::check(last, state));
        Exemption::Adoption.excuses(judged, is_incomplete(last))?;
        if !self.commits_at_once {
            self.recent.committed(now, last, state);
        }
        let mut balanced = self.view.balanced;
        let ground = &self.view.ground(state, fleet);
        for (_, intent) in new(&last.create_intents, &state.create_intents) {
            let judged = state
                .volumes
                .get(&intent.volume)
                .map(|it| placement::hosts(ground, intent.kind, it, &intent.hosts));
            Exemption::FreshChange
                .excuses(judged.unwrap_or(Ok(())), self.recent.may_be_unknown())?;
        }
        for (_, old, mv) in changes(&last.moves, &state.moves) {
            let Some(mv) = mv else { continue };
            let old = old.filter(|it| it.number == mv.number).map(|it| &**it);
            autopilot::check(ground, last, mv, old.is_none())?;
            let judged = chosen(ground, last, old, mv, &mut balanced);
            Exemption::FreshChange.excuses(judged, self.recent.may_be_unknown_to(mv))?;
        }
        self.view.balanced = balanced;
        Ok(())
    }

    /// `last` may be the last state that has these replicas on their way.
    fn note_reservations(&mut self, now: Duration, last: &State) {
        let moved =
            last.moves.values().filter(|it| it.phase != Phase::Waiting).map(|it| &it.to.addr);
        for addr in moved.chain(last.create_intents.values().flat_map(|it| &it.hosts)) {
            self.view.reserving.insert(addr.clone(), now + RESERVED_FOR);
        }
    }

    fn note_progress(&mut self, now: Duration, last: &State, state: &State) {
        let convergence = &mut self.convergence;
        for (key, old, new) in changes(&last.moves, &state.moves) {
            tally::count(tally::MOVE_STEPS);
            // An old replica that returns is compared too, which can take less time than a look.
            let is_doubted = old.zip(new).is_some_and(|(old, new)| {
                (old.phase, new.phase) == (Phase::Leaving, Phase::Verifying)
            });
            if is_doubted || old.map(|it| it.number) != new.map(|it| it.number) {
                self.waits.interrupt(*key);
            }
            let copies = |it: Option<&Arc<Move>>| it.is_some_and(|it| it.phase == Phase::Repairing);
            convergence.spend(Effort::Steps(*key), 1);
            convergence.spend(Effort::Copies(*key), u64::from(copies(new) && !copies(old)));
            convergence.is_busy_until(now);
        }
        for ((kind, id, _), ..) in changes(&last.leftovers, &state.leftovers) {
            convergence.spend(Effort::Steps((*kind, *id)), 1);
            convergence.is_busy_until(now);
        }
        let counts = |it: &State| {
            [
                it.volumes.len(),
                it.data_partitions.len(),
                it.meta_partitions.len(),
                it.data_nodes.len(),
                it.meta_nodes.len(),
                it.damage.len(),
            ]
        };
        if counts(last) != counts(state)
            || changes(&last.decommission_disks, &state.decommission_disks).next().is_some()
        {
            convergence.is_busy_until(now);
        }
    }

    /// Judges what work waits for. Faults delay a leader, so none may be in effect.
    pub fn look_at_waits(
        &mut self,
        now: Duration,
        fleet: &Fleet,
        leader: &Leader<'_>,
    ) -> Result<(), Violation> {
        let ground = &self.view.ground(&leader.moment.state, fleet);
        let ends = self.waits.observe(now, ground, waiting::stated(ground, leader))?;
        // A timer that is cut short keeps nobody waiting.
        if ends >= now || (self.waits.open.is_empty() && waiting::pauses(ground, leader)) {
            self.convergence.is_busy_until(now);
        }
        Ok(())
    }
}

/// Judges what the master has chosen with this change of a move.
fn chosen(
    ground: &Ground<'_>,
    last: &State,
    old: Option<&Move>,
    mv: &Move,
    balanced: &mut u64,
) -> Result<(), Violation> {
    let has_begun = matches!(mv.phase, Phase::Joining | Phase::Leaving)
        && old.is_none_or(|it| it.phase == Phase::Waiting);
    // A meta plan names the targets that the master has chosen for it.
    let is_chosen = !mv.to_given || mv.actor == Actor::MetaBalance;
    if mv.duty.is_some() && old.is_none() {
        let is_paid = record_of(last).pending.iter().any(|it| it.partition == mv.partition);
        if mv.duty == Some(Duty::Balance) {
            *balanced += ground.size((mv.kind, mv.partition));
            autopilot::allowance(ground, mv, if is_paid { 0 } else { *balanced })?;
        }
        causes::check(&Ground { state: last, ..*ground }, mv)?;
        autopilot::limits(ground, mv)?;
        placement::target(ground, mv)?;
    } else if has_begun && is_chosen && (old.is_some() || mv.kind == PartitionKind::Meta) {
        placement::target(ground, mv)?;
        drains::limits(ground, mv)?;
    }
    match has_begun && old.is_some() {
        true => concurrency::check(ground.state, mv, |it| slots::is_idle(ground, it)),
        false => Ok(()),
    }
}

/// Adoption adds what it finds in any order, and ends delayed deletions as the operator decides.
pub fn is_incomplete(state: &State) -> bool {
    state.restored.is_some() || state.survey.as_ref().is_some_and(|it| it.has_gaps)
}
