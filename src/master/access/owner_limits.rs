//! The owner role may tighten the limits of its volume, but not lift them.
//!
//! Every transaction of such a caller is compared with the records before it, so no route can forget this.

use crate::master::access::caller::{Standing, caller};
use crate::model::{Acl, Key, Quota, UidSpace, Volume};
use crate::mutants::mutant;
use crate::state::{State, Txn};
use crate::wire::reply::{ApiError, errors};

/// Refuses a transaction by which an owner lifts a limit.
pub(crate) fn check(state: &State, txn: &mut Txn<'_>) -> Result<(), ApiError> {
    let Some(caller) = caller().filter(|it| it.standing != Standing::Full) else { return Ok(()) };
    let volume = caller.request.as_ref().and_then(|it| state.volume_by_name(&it.volume));
    let lifted = volume.and_then(|it| match caller.standing {
        Standing::Owner => lifted(state, txn, it),
        // The CSI driver expands volumes.
        _ => lifted_ban(it, &*txn.volume(it.id)?),
    });
    match lifted {
        Some(what) if !mutant!("an owner lifts limits") => {
            Err(errors::NO_PERMISSION.more(format!("only an operator can {what}")))
        }
        _ => Ok(()),
    }
}

fn lifted(state: &State, txn: &mut Txn<'_>, before: &Volume) -> Option<&'static str> {
    let of_volume = lifted_in_volume(before, &*txn.volume(before.id)?);
    let lifts_quota = state.quotas_of_volume(before.id).any(|old| {
        let new = txn.read::<Quota>(&Key::Quota(old.volume, old.quota_id).to_string());
        new.is_none_or(|new| new.max_bytes > old.max_bytes || new.max_files > old.max_files)
    });
    let lifts_user_limit = state.uid_spaces.get(&before.id).is_some_and(|old| {
        let new = txn.read::<UidSpace>(&Key::UidSpace(before.id).to_string()).unwrap_or_default();
        old.limits.iter().filter(|it| it.enabled).any(|old| {
            let mut all = new.limits.iter();
            !all.any(|it| it.uid == old.uid && it.enabled && it.limit_size <= old.limit_size)
        })
    });
    let lifts_denial = state.acls.get(&before.id).is_some_and(|old| {
        let new = txn.read::<Acl>(&Key::Acl(before.id).to_string()).unwrap_or_default();
        old.addresses.iter().any(|old| !new.addresses.iter().any(|it| it.ip == old.ip))
    });
    of_volume
        .or(lifts_denial.then_some("admit an address that is denied"))
        .or(lifts_quota.then_some("raise or delete a quota"))
        .or(lifts_user_limit.then_some("raise or delete a user's space limit"))
}

fn lifted_in_volume(old: &Volume, new: &Volume) -> Option<&'static str> {
    let lifts_class_quota = old.quota_of_class.iter().filter(|it| it.quota_gb > 0).any(|old| {
        let mut all = new.quota_of_class.iter();
        !all.any(|it| {
            it.storage_class == old.storage_class && (1..=old.quota_gb).contains(&it.quota_gb)
        })
    });
    let all = [
        (new.capacity > old.capacity, "raise the capacity"),
        (
            old.dp_read_only_when_vol_full && !new.dp_read_only_when_vol_full,
            "stop enforcing the capacity",
        ),
        (old.enable_quota && !new.enable_quota, "disable quotas"),
        (lifts_class_quota, "raise the quota of a storage class"),
        (new.delete_lock_time < old.delete_lock_time, "shorten the deletion lock"),
        (new.dp_replica_num > old.dp_replica_num, "add replicas"),
    ];
    all.into_iter().find_map(|(is_lifted, what)| is_lifted.then_some(what)).or(lifted_ban(old, new))
}

/// Undoing a deletion ends a ban too.
fn lifted_ban(old: &Volume, new: &Volume) -> Option<&'static str> {
    let is_banned = |it: &Volume| it.forbidden && !it.is_deleted();
    (is_banned(old) && !is_banned(new)).then_some("unblock or delete a forbidden volume")
}
