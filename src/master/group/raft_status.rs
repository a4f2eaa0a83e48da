//! The raft group as v3.5.3 shows it.

use crate::go::GoTime;
use crate::ids::{MasterId, NodeId};
use crate::master::Master;
use crate::raft::{MemberStatus, Progress, State};
use crate::view::masters::MasterView;
use crate::wire::report::{RaftStatus, ReplicaStatus};

impl Master {
    /// The masters, as this one knows them as the leader.
    pub fn members(&self) -> Vec<MasterView> {
        if let Some(mirror) = self.mirror.get() {
            return mirror.masters.lock().clone();
        }
        let status = self.raft().status();
        let view = |(id, m): (&MasterId, &MemberStatus)| MasterView {
            id: id.0,
            addr: m.member.addr.clone(),
            votes: !m.member.learner,
            leads: *id == status.id && status.role.leads(),
            active: *id == status.id || m.progress.is_none_or(|progress| progress.active),
            clock_ahead: m.clock_ahead,
            behind: m.progress.map_or(0, |p| status.last.0.saturating_sub(p.matched.0)),
        };
        status.members.iter().map(view).collect()
    }

    /// Addresses of the masters that this one, as the leader, has not heard within an election
    /// time-out.
    pub fn silent_masters(&self) -> Vec<String> {
        let members = self.members().into_iter();
        members.filter(|member| !member.active).map(|member| member.addr).collect()
    }

    /// Reply of `/get/raftStatus`. Only the leader knows of the replicas.
    pub fn raft_status(&self) -> RaftStatus {
        let status = self.raft().status();
        let replica = |progress: &Progress| ReplicaStatus {
            r#match: progress.matched.0,
            commit: progress.commit.0,
            next: progress.next.0,
            state: if progress.snapshot { "ReplicaStateSnapshot" } else { "ReplicaStateReplicate" }
                .to_owned(),
            snapshoting: progress.snapshot,
            active: progress.active,
            last_active: GoTime::from_unix_nanos(self.env.wall().0),
            ..Default::default()
        };
        let leads = status.role.leads();
        let members = status.members.iter().filter_map(|(id, m)| {
            let mut shown = m.progress.as_ref().map(replica)?;
            if *id == status.id {
                // v3.5.3 shows the leader's own place as one that it probes.
                "ReplicaStateProbe".clone_into(&mut shown.state);
            }
            Some((id.0, shown))
        });
        RaftStatus {
            id: 1,
            node_id: NodeId(status.id.0),
            leader: status.role.leader.map_or(0, |id| id.0),
            term: status.role.term.0,
            index: status.last.0,
            commit: status.commit.0,
            applied: status.applied.0,
            vote: if leads { status.id.0 } else { 0 },
            state: match status.role.state {
                State::Leader => "StateLeader",
                State::Candidate => "StateCandidate",
                State::Follower | State::Learner | State::Out => "StateFollower",
            }
            .to_owned(),
            replicas: leads.then(|| members.collect()),
            ..Default::default()
        }
    }
}
