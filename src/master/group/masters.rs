//! The raft group of the masters: its members, and how they change.

use crate::ids::MasterId;
use crate::limits;
use crate::master::Master;
use crate::master::access::caller::end_dry_run;
use crate::mutants::mutant;
use crate::raft::{Change, MemberStatus, MembershipError, ProposeError, Refusal};
use crate::wire::reply::ApiError;
use std::collections::BTreeMap;
use std::time::Duration;

/// Period of checking which masters were heard.
pub const HEARD_LOOK_INTERVAL: Duration = Duration::from_millis(50);

/// HTTP addresses of all masters: the replicated membership, or the configuration before there
/// is one.
pub fn masters(master: &Master) -> BTreeMap<MasterId, String> {
    let membership = master.raft().membership();
    if membership.members.is_empty() {
        return master.config.peers.clone();
    }
    membership.members.iter().map(|(id, member)| (*id, member.addr.clone())).collect()
}

/// Adds a master, which votes as soon as it has caught up. As in v3.5.3, adding an active
/// member again is no error. An inactive one may have lost its disk: it must be removed first.
///
/// # Errors
/// Code 1: the group does not allow it, this master does not lead, or the outcome is not known.
pub async fn add_master(master: &Master, id: MasterId, addr: &str) -> Result<(), ApiError> {
    crate::master::group::version::check_newcomer(master, addr).await?;
    let change = Change::Add { id, addr: addr.to_owned(), incarnation: None };
    end_dry_run(|| check(master, &change))?;
    let takes_part = |status: &MemberStatus| {
        status.member.addr == addr && status.progress.is_some_and(|progress| progress.active)
    };
    match change_masters(master, change).await {
        Err(ProposeError::Refused(Refusal::Membership(MembershipError::AlreadyMember(_))))
            if master.raft().status().members.get(&id).is_some_and(takes_part) =>
        {
            Ok(())
        }
        outcome => outcome.map_err(|why| ApiError::internal(why.to_string())),
    }
}

/// Removes a master. As in v3.5.3, it is no error if it is not a member.
///
/// # Errors
/// As [`add_master`]. Without `force` also when the other live masters would be no
/// quorum: then nothing could be committed any more, not even a new member.
pub async fn remove_master(master: &Master, id: MasterId, force: bool) -> Result<(), ApiError> {
    if !force && !mutant!("a master is removed while another is down") {
        leaves_a_quorum(master, id).await?;
    }
    end_dry_run(|| check(master, &Change::Remove { id }))?;
    match change_masters(master, Change::Remove { id }).await {
        Err(ProposeError::Refused(Refusal::Membership(MembershipError::NotMember(_)))) => Ok(()),
        outcome => outcome.map_err(|why| ApiError::internal(why.to_string())),
    }
}

/// Waits until a quorum of the other voters has answered, for an election time-out at most.
async fn leaves_a_quorum(master: &Master, removed: MasterId) -> Result<(), ApiError> {
    let began = master.env.now();
    loop {
        let status = master.raft().status();
        if status.members.get(&removed).is_none_or(|member| member.member.learner) {
            return Ok(());
        }
        let rest =
            status.members.iter().filter(|(id, member)| **id != removed && !member.member.learner);
        let is_heard = |id: &MasterId, member: &MemberStatus| {
            *id == status.id
                || member.progress.and_then(|progress| progress.heard).is_some_and(|at| at > began)
        };
        let (heard, silent): (Vec<_>, Vec<_>) = rest.partition(|(id, member)| is_heard(id, member));
        if heard.len() > silent.len() {
            return Ok(());
        }
        if master.env.now().since(began) > master.raft().election_timeout() {
            let silent: Vec<String> = silent
                .iter()
                .map(|(id, member)| format!("{id} ({})", member.member.addr))
                .collect();
            return Err(ApiError::internal(format!(
                "removing master {removed} would leave the group without a quorum; unreachable \
                 masters: {}. Bring them back or remove them first, or use cfs-master ctl master remove --force to remove \
                 master {removed} anyway",
                silent.join(", ")
            )));
        }
        master.env.sleep(HEARD_LOOK_INTERVAL).await;
    }
}

/// Addresses of the masters that this leader does not hear from now on, within an election time-out.
pub(crate) async fn silent_from_now(master: &Master) -> Vec<String> {
    if master.mirror.get().is_some() {
        return crate::master::mirror::silent_masters(master).await;
    }
    // What was sent before may still be under way.
    master.env.sleep(HEARD_LOOK_INTERVAL).await;
    let began = master.env.now();
    loop {
        master.env.sleep(HEARD_LOOK_INTERVAL).await;
        let status = master.raft().status();
        let is_heard = |it: &MemberStatus| {
            it.progress.is_some_and(|it| !it.snapshot && it.heard > Some(began))
        };
        let silent = status.members.iter().filter(|(id, it)| **id != status.id && !is_heard(it));
        let silent: Vec<String> = silent.map(|(_, it)| it.member.addr.clone()).collect();
        if silent.is_empty() || master.env.now().since(began) > master.raft().election_timeout() {
            return silent;
        }
    }
}

fn check(master: &Master, change: &Change) -> Result<(), ApiError> {
    master
        .raft()
        .membership()
        .after(change)
        .map(drop)
        .map_err(|why| ApiError::internal(why.to_string()))
}

async fn change_masters(master: &Master, change: Change) -> Result<(), ProposeError> {
    let deadline = master.env.now() + limits::PROPOSAL_DEADLINE;
    master.raft().change(change, deadline).await.map(drop)
}
