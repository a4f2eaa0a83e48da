//! The driver's work at each tick (elections, promotions, compaction), and when it is asked to
//! stop.

use super::applier::Work;
use super::driver::{Driver, Event};
use super::hello::ask;
use super::{Change, Stopped};
use crate::env::Mono;
use crate::ids::MasterId;
use crate::limits;
use crate::log_targets::ALWAYS;
use crate::mutants::mutant;
use cfs_master_base::quorum::Quorum;

impl<O: Clone + Send + Sync + 'static> Driver<O> {
    pub(super) fn begin_to_leave(&mut self) -> Result<(), Stopped> {
        if !self.hand_over() {
            return Err(Stopped::Requested);
        }
        self.leaving = Some(self.env.now() + limits::HANDOVER_TIMEOUT);
        Ok(())
    }

    /// Hands over to the voter with the longest log. False: no other voter, or not the leader.
    pub(super) fn hand_over(&mut self) -> bool {
        // During the transfer they would be refused.
        self.append_proposals();
        let progress = self.node.raft.prs();
        let heir = self
            .membership
            .voters()
            .filter(|id| *id != self.options.id && !self.states.outvoted.contains_key(id))
            .max_by_key(|id| {
                progress
                    .get(id.0)
                    .filter(|progress| progress.recent_active)
                    .map_or(0, |progress| progress.matched)
            });
        match heir {
            Some(heir) if self.leads_ready() => {
                self.node.transfer_leader(heir.0);
                true
            }
            _ => false,
        }
    }

    pub(super) fn tick(&mut self) -> Result<(), Stopped> {
        let now = self.env.now();
        if self.leaving.is_some_and(|until| now >= until || !self.leads()) {
            return Err(Stopped::Requested);
        }
        self.begin_tick(now);
        self.is_released = true;
        // A follower's ticks lead to an election, for which it needs the group's state and disk.
        if self.leads() || self.may_lead() {
            self.node.tick();
        } else {
            // It must still notice a silent leader: until then it refuses its vote to others.
            self.node.raft.election_elapsed += 1;
        }
        self.look_after_states();
        if std::mem::take(&mut self.campaign_soon) && self.leader().is_none() {
            self.campaign();
        }
        if self.leads_ready() {
            self.promote_learners();
            self.look_for_unbound(now);
        }
        let base = self.node.store().base().unwrap_or_default().index;
        // A snapshot that is being read needs the log behind it.
        if !self.compacting
            && !self.outgoing.asked
            && self.applied.saturating_sub(base) > self.options.retain_logs.saturating_mul(2)
        {
            if mutant!("log compacted before the state is synced") {
                self.compact(self.applied);
            } else {
                self.compacting = true;
                self.give(Work::Sync);
            }
        }
        if self.outgoing.expire(&self.env) {
            self.node.mut_store().set_snapshot(None);
        }
        self.report_missing_leader(now);
        self.look_at_clocks(now);
        Ok(())
    }

    /// Logs which voters are silent when no leader has been known for long.
    fn report_missing_leader(&mut self, now: Mono) {
        if self.leader().is_some() {
            self.leaderless = None;
            return;
        }
        let (since, said) = *self.leaderless.get_or_insert((now, None));
        let silent_for = |at: &Mono| now.since(*at) >= limits::LEADERLESS_SAID_AFTER;
        if !silent_for(&since)
            || said.is_some_and(|said| now.since(said) < limits::COMPLAINT_INTERVAL)
        {
            return;
        }
        self.leaderless = Some((since, Some(now)));
        let voters: Vec<MasterId> = self.membership.voters().collect();
        let silent =
            |id: &&MasterId| **id != self.options.id && self.heard.get(id).is_none_or(silent_for);
        let silent: Vec<String> = voters.iter().filter(silent).map(ToString::to_string).collect();
        let (secs, all, quorum) =
            (now.since(since).as_secs(), voters.len(), Quorum::size(voters.len()));
        let silent = if silent.is_empty() {
            "all are reachable".into()
        } else {
            format!("unreachable: {}", silent.join(", "))
        };
        tracing::warn!(target: ALWAYS, "no leader for {secs} s: an election needs a quorum of {quorum} of {all} masters; {silent}");
    }

    /// This master has the group's state, and the disk that the membership names.
    fn may_lead(&self) -> bool {
        if self.states.distrusted.is_some() {
            return false;
        }
        let named =
            self.membership.members.get(&self.options.id).and_then(|member| member.incarnation);
        named.is_none_or(|incarnation| incarnation == self.identity.incarnation)
            || mutant!("disk of another master")
    }

    pub(super) fn campaign(&mut self) {
        if self.node.raft.promotable() && self.may_lead() {
            // It fails only while a change of the membership waits to be applied; the next time-out
            // tries again.
            let _ = self.node.campaign();
        }
    }

    fn promote_learners(&mut self) {
        let last = self.node.raft.raft_log.last_index();
        let progress = self.node.raft.prs();
        let caught_up = |id: &MasterId| {
            let progress = progress
                .get(id.0)
                .filter(|progress| progress.recent_active && progress.matched > 0);
            progress.is_some_and(|progress| progress.matched + limits::PROMOTION_LAG_MAX >= last)
        };
        let learners = self
            .membership
            .members
            .iter()
            .filter(|(_, member)| member.learner && member.incarnation.is_some());
        let next = learners.map(|(id, _)| *id).find(caught_up);
        if let Some(id) = next {
            self.propose_own(Change::Promote { id });
        }
    }

    /// Asks the members whose disk is not known for it. One with too old a program stays unbound, and so
    /// is not promoted.
    fn look_for_unbound(&mut self, now: Mono) {
        if now < self.next_look {
            return;
        }
        self.next_look = now + limits::HELLO_INTERVAL;
        for (id, member) in
            self.membership.members.iter().filter(|(_, member)| member.incarnation.is_none())
        {
            let (env, identity, events) =
                (self.env.clone(), self.identity.clone(), self.events.clone());
            let (id, addr, port, group) =
                (*id, member.addr.clone(), self.options.replica_port, self.membership.group);
            self.env.spawn("raft hello", async move {
                if let Ok(reply) = ask(&env, &identity, &addr, port).await
                    && reply.id == id.0
                    && reply.group.is_none_or(|theirs| theirs == group)
                    && identity.accepts_version(&reply)
                {
                    // Raft may have ended meanwhile.
                    let _ = events.send(Event::Met { id, incarnation: reply.incarnation });
                }
            });
        }
    }

    /// Compacts the log: everything up to `synced` is on the state machine's disk.
    pub(super) fn compact(&mut self, synced: u64) {
        self.compacting = false;
        let keep_from = synced.saturating_sub(self.options.retain_logs);
        let to = self.outgoing.in_use().map_or(keep_from, |index| index.min(keep_from));
        self.node.mut_store().stage_compaction(&mut self.deferred, to);
    }
}
