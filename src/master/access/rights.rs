//! Who may do what: giving and taking roles, and whether they are asked for.

use crate::env::{Env, Purpose};
use crate::go;
use crate::master::Master;
use crate::master::access::caller::caller_text;
use crate::master::access::stages;
use crate::master::access::users::random_text;
use crate::model::own::protection::contains;
use crate::model::{Key, Mode, Proof, Protection, Right, Role};
use crate::state::{State, Txn};
use crate::wire::reply::{ApiError, errors, quoted};
use sha2::{Digest, Sha256};
use std::net::{IpAddr, Ipv4Addr};

/// Roles that are given to tokens, addresses and certificates.
pub const RIGHTS_MAX: usize = 1_000;

/// Characters of a token's secret, and of the key of the masters.
const SECRET_CHARS: usize = 40;
const NAME_BYTES_MAX: usize = 255;

/// How the secret of a token is stored.
pub fn hash(secret: &str) -> String {
    go::text::hex(&Sha256::digest(secret.as_bytes()))
}

pub fn random_secret(env: &Env) -> String {
    random_text(SECRET_CHARS, &mut || env.entropy.next_u64(Purpose::Secret))
}

/// A role for whoever shows something.
pub struct Grant {
    pub proof: Proof,
    pub name: String,
    pub role: Role,
    pub volume: String,
    /// Unix seconds; 0: it has no end.
    pub until: i64,
}

/// Gives a role, in place of the one that `name` had. Returns the token of a new one.
///
/// # Errors
/// The name, the role and the volume do not fit each other, or the last admin would be gone.
pub async fn grant(
    master: &Master,
    actor: &str,
    grant: &Grant,
) -> Result<Option<String>, ApiError> {
    grant_with(master, actor, grant, false).await
}

/// As [`grant`]. `is_relay` sets [`relays_browsers`].
pub(crate) async fn grant_with(
    master: &Master,
    actor: &str,
    grant: &Grant,
    is_relay: bool,
) -> Result<Option<String>, ApiError> {
    check(grant)?;
    if is_relay && (grant.proof != Proof::Address || grant.name.parse::<IpAddr>().is_err()) {
        return Err(ApiError::param("relaysBrowsers requires a single address, such as 10.0.1.7"));
    }
    let secret = (grant.proof == Proof::Token).then(|| random_secret(&master.env));
    let now = master.env.wall().secs();
    master
        .commit(actor, |state, txn| {
            let Grant { proof, name, role, volume, until } = grant;
            let is_new = !state.rights.contains_key(&(*proof, name.clone()));
            if is_new && state.rights.len() >= RIGHTS_MAX {
                return Err(ApiError::param(format!(
                    "the limit of {} role grants has been reached",
                    RIGHTS_MAX
                ))
                .more("revoke unused roles first"));
            }
            if *proof == Proof::Token && !is_new {
                return Err(ApiError::param(format!("token {} already exists", quoted(name)))
                    .more("revoke it first, or choose another name"));
            }
            if !volume.is_empty() && txn.volume_by_name(volume).is_none_or(|it| it.is_deleted()) {
                return Err(errors::VOL_NOT_EXISTS
                    .more(format!("volume {} does not exist", quoted(volume))));
            }
            let mut right = Right {
                proof: *proof,
                name: name.clone(),
                role: role.text().to_owned(),
                volume: volume.clone(),
                hash: secret.as_deref().map(hash).unwrap_or_default(),
                until: *until,
                since: now,
                by: caller_text(),
                ..Right::default()
            };
            right.relays_browsers = is_relay;
            if right.role() != Role::Admin || !right.is_valid(now) {
                leaves_an_admin(state, txn, &Key::Right(*proof, name.clone()), now)?;
            }
            txn.expect(&Key::Right(*proof, name.clone()).to_string());
            txn.put(right);
            Ok(())
        })
        .await?;
    Ok(secret.map(|secret| format!("{}.{secret}", grant.name)))
}

/// This is a whole token, and not only its name.
pub fn has_secret(token: &str) -> bool {
    token.contains(['.', ':'])
}

fn check(grant: &Grant) -> Result<(), ApiError> {
    let Grant { proof, name, role, volume, .. } = grant;
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    let fits = match proof {
        Proof::Token => name.bytes().all(is_plain),
        Proof::Address => contains(name, IpAddr::V4(Ipv4Addr::LOCALHOST)).is_some(),
        Proof::Certificate => name.chars().all(|c| !c.is_control() && !c.is_whitespace()),
    };
    if name.is_empty() || name.len() > NAME_BYTES_MAX || !fits {
        let expected = match proof {
            Proof::Token => "made of letters, digits, '-' and '_'",
            Proof::Address => "an address, or a range such as 10.0.1.0/24",
            Proof::Certificate => "a name exactly as it appears in the certificate",
        };
        let (proof, found) = (proof.text(), quoted(name));
        return Err(ApiError::param(format!("{proof} must be {expected}, found {found}")));
    }
    match (role, volume.is_empty()) {
        (Role::Anyone, _) => {
            Err(ApiError::param("the anyone role cannot be granted: every caller has it"))
        }
        (Role::Owner, true) => Err(ApiError::param("the owner role requires a volume")),
        (Role::Owner, false) | (_, true) => Ok(()),
        _ => Err(ApiError::param("only the owner role takes a volume")),
    }
}

/// Takes a role back.
///
/// # Errors
/// Nobody has it, or the last admin would be gone.
pub async fn revoke(
    master: &Master,
    actor: &str,
    proof: Proof,
    name: &str,
) -> Result<(), ApiError> {
    let now = master.env.wall().secs();
    master
        .commit(actor, |state, txn| {
            let key = Key::Right(proof, name.to_owned());
            let was_learned = proof == Proof::Address && forget_programs(txn, name);
            let Some(right) = txn.read::<Right>(&key.to_string()) else {
                if was_learned {
                    return Ok(());
                }
                let (proof, name) = (proof.text(), quoted(name));
                return Err(ApiError::param(format!("the {proof} {name} has no role")));
            };
            leaves_an_admin(state, txn, &key, now)?;
            txn.remove(&*right);
            Ok(())
        })
        .await
}

/// Says whether rights are asked for.
///
/// # Errors
/// Nobody could take it back: there is no admin.
pub async fn protect(master: &Master, actor: &str, mode: Mode) -> Result<(), ApiError> {
    let (key, now) = (random_secret(&master.env), master.env.wall().secs());
    master
        .commit(actor, |state, txn| {
            let mut record = protection(txn);
            // Until now anybody could read the key in a backup.
            if mode.refuses() && record.mode() < Mode::Standard {
                record.key.clone_from(&key);
            }
            stages::set_mode(&mut record, mode, now);
            txn.put(record);
            if mode == Mode::Enforce {
                has_an_admin(state, txn, None, now)?;
            }
            Ok(())
        })
        .await
}

/// A leader stores the record before it serves.
fn protection(txn: &mut Txn<'_>) -> Protection {
    Protection::clone(&txn.read(&Key::Protection.to_string()).unwrap_or_default())
}

/// Forgets the programs at an address. False: none was known.
pub(crate) fn forget_programs(txn: &mut Txn<'_>, addr: &str) -> bool {
    let mut record = protection(txn);
    let was_known = record.programs.remove(addr).is_some() | record.object_nodes.remove(addr);
    if was_known {
        txn.put(record);
    }
    was_known
}

/// While rights are enforced, an admin must stay.
fn leaves_an_admin(
    state: &State,
    txn: &mut Txn<'_>,
    without: &Key,
    now: i64,
) -> Result<(), ApiError> {
    match protection(txn).mode() == Mode::Enforce {
        true => has_an_admin(state, txn, Some(without), now),
        false => Ok(()),
    }
}

fn has_an_admin(
    state: &State,
    txn: &mut Txn<'_>,
    without: Option<&Key>,
    now: i64,
) -> Result<(), ApiError> {
    let admins =
        state.rights.values().map(|right| (right, Key::Right(right.proof, right.name.clone())));
    let mut others = admins.filter(|(right, key)| {
        right.role() == Role::Admin && right.is_valid(now) && Some(key) != without
    });
    let Some((_, key)) = others.next() else {
        return Err(ApiError::param(
            "this would leave the cluster without an admin, and nobody could grant the role again",
        )
        .more("grant the admin role to a token first"));
    };
    // Another request may take it away meanwhile.
    txn.expect(&key.to_string());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_at_most_255_bytes() {
        let accepted = [0, 1, 255, 256, 1_000].map(|bytes| {
            let (name, volume) = ("a".repeat(bytes), String::new());
            check(&Grant { proof: Proof::Token, name, role: Role::Admin, volume, until: 0 }).is_ok()
        });
        assert_eq!(accepted, [false, true, true, false, false]);
    }
}
