//! Users, their keys and their permissions on volumes.
//!
//! Every operation is one transaction over the records it concerns: the user, its access key, the
//! list of users of a volume, the volume. An operation that is refused has changed nothing.
//!
//! Invariant: no password and no secret key reaches a log or the text of an error; passwords are
//! kept as SHA-1 only.

pub mod policy;

use crate::env::Purpose;
use crate::go;
use crate::master::Master;
use crate::model::{AccessKey, Key, User, UserType, Volume, VolumeUsers};
use crate::mutants::mutant;
use crate::state::{State, Txn};
use crate::wire::reply::{ApiError, abridged, errors, quoted};
use sha1::{Digest, Sha1};
use std::sync::Arc;

/// Id of the root user.
pub const ROOT_ID: &str = "root";
const ROOT_PASSWORD: &str = "CubeFSRoot";
const DEFAULT_PASSWORD: &str = "CubeFSUser";
/// Characters of an access key.
const ACCESS_KEY_CHARS: usize = 16;
/// Characters of a secret key.
const SECRET_KEY_CHARS: usize = 32;
/// Key pairs drawn for one operation, in case an access key is in use already.
const SPARE_KEYS: usize = 3;

/// `count` random letters and digits.
pub fn random_text(count: usize, random: &mut impl FnMut() -> u64) -> String {
    const CHARS: &[u8; 62] = b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    /// Drawn from one number: all are still as likely as each other.
    const AT_A_TIME: usize = 5;
    let mut left = 0;
    let draw = |place| {
        if place % AT_A_TIME == 0 {
            left = random();
        }
        let drawn = CHARS[(left % CHARS.len() as u64) as usize];
        left /= CHARS.len() as u64;
        char::from(drawn)
    };
    (0..count).map(draw).collect()
}

/// An access key and a secret key, for a user or a volume.
pub(crate) fn random_key_pair(master: &Master) -> (String, String) {
    let mut random = || master.env.entropy.next_u64(Purpose::Secret);
    (random_text(ACCESS_KEY_CHARS, &mut random), random_text(SECRET_KEY_CHARS, &mut random))
}

/// Whether this stored password is one that everybody knows.
pub fn is_default_password(hash: &str) -> bool {
    [ROOT_PASSWORD, DEFAULT_PASSWORD].into_iter().any(|it| password_hash(it) == hash)
}

/// How a password is stored: the hexadecimal SHA-1 of it.
pub fn password_hash(password: &str) -> String {
    go::text::hex(&Sha1::digest(password.as_bytes()))
}

/// Random key pairs, drawn before a transaction because building one must have no effect besides
/// it.
#[derive(Clone)]
pub struct NewKeys {
    pairs: Vec<(String, String)>,
    created: String,
}

impl NewKeys {
    /// Draws from the master's source of secrets.
    pub fn draw(master: &Master) -> Self {
        let pairs = (0..SPARE_KEYS).map(|_| random_key_pair(master)).collect();
        Self { pairs, created: go::date::date_time(master.env.wall().secs()) }
    }

    /// The first access key that is not in use.
    fn free_access_key(&self, txn: &mut Txn) -> Result<&str, ApiError> {
        let mut keys = self.pairs.iter().map(|(access, _)| access.as_str());
        keys.find(|key| access_key(txn, key).is_none()).ok_or(errors::DUPLICATE_ACCESS_KEY)
    }

    /// The records of a new user that gets this access key.
    fn records(&self, new: &NewUser, access: &str) -> (User, AccessKey) {
        let user = User {
            user_id: new.id.clone(),
            access_key: access.to_owned(),
            secret_key: new.secret_key.as_ref().unwrap_or(&self.pairs[0].1).clone(),
            user_type: new.kind,
            create_time: self.created.clone(),
            description: new.description.clone(),
            ..User::default()
        };
        let key = AccessKey {
            access_key: access.to_owned(),
            user_id: new.id.clone(),
            password: password_hash(new.password.as_deref().unwrap_or(DEFAULT_PASSWORD)),
            ..AccessKey::default()
        };
        (user, key)
    }
}

/// A user to create; what is absent is chosen at random, the password is the default one.
#[derive(Clone, Default)]
pub struct NewUser {
    pub id: String,
    pub password: Option<String>,
    pub access_key: Option<String>,
    pub secret_key: Option<String>,
    pub kind: UserType,
    pub description: String,
}

/// What to change of a user; what is absent stays.
#[derive(Clone, Default)]
pub struct UserChange {
    pub id: String,
    pub access_key: Option<String>,
    pub secret_key: Option<String>,
    pub kind: Option<UserType>,
    pub password: Option<String>,
    pub description: Option<String>,
}

impl UserChange {
    fn is_of_password_alone(&self) -> bool {
        let others = [&self.access_key, &self.secret_key, &self.description];
        self.password.is_some() && self.kind.is_none() && others.iter().all(|it| it.is_none())
    }
}

/// The transfer of a volume from one user to another.
#[derive(Clone, Default)]
pub struct Transfer {
    pub volume: String,
    pub from: String,
    pub to: String,
    /// Skips the checks that `from` owns the volume.
    pub force: bool,
}

/// Whether an id may name a user: `^[A-Za-z][A-Za-z0-9_]{0,20}$`.
pub fn is_user_id(id: &str) -> bool {
    let bytes = id.as_bytes();
    matches!(bytes, [first, rest @ ..] if first.is_ascii_alphabetic() && rest.len() <= 20
        && rest.iter().all(|b| b.is_ascii_alphanumeric() || *b == b'_'))
}

/// What is wrong with an id that [`is_user_id`] refuses.
pub fn why_no_user_id(id: &str) -> String {
    let rule = "a user ID must begin with a letter and have at most 21 letters, digits or '_'";
    if id.is_empty() {
        return rule.to_owned();
    }
    format!("{} is invalid: {rule}", quoted(id))
}

/// Whether a text has the form of an access key.
pub fn is_access_key(text: &str) -> bool {
    is_key(text, ACCESS_KEY_CHARS)
}

fn is_key(text: &str, chars: usize) -> bool {
    text.len() == chars && text.bytes().all(|b| b.is_ascii_alphanumeric())
}

/// The root user of a new cluster, with its key record.
pub fn new_root(master: &Master) -> (User, AccessKey) {
    let keys = NewKeys::draw(master);
    let password = Some(ROOT_PASSWORD.to_owned());
    let root = NewUser { id: ROOT_ID.into(), password, kind: UserType::ROOT, ..NewUser::default() };
    keys.records(&root, &keys.pairs[0].0)
}

fn access_key(txn: &mut Txn, key: &str) -> Option<Arc<AccessKey>> {
    txn.read(&Key::AccessKey(key.to_owned()).to_string())
}

fn volume_users(txn: &mut Txn, volume: &str) -> Option<Arc<VolumeUsers>> {
    txn.read(&Key::VolumeUsers(volume.to_owned()).to_string())
}

fn known_user(txn: &mut Txn, id: &str) -> Result<User, ApiError> {
    txn.user(id).map(|user| (*user).clone()).ok_or_else(|| no_user(id))
}

fn no_user(id: &str) -> ApiError {
    errors::USER_NOT_EXISTS.more(format!("user {} does not exist", quoted(id)))
}

/// The error for a volume that has no list of users.
pub fn no_policy(volume: &str) -> ApiError {
    errors::HAVE_NO_POLICY.more(format!("no user has a policy for volume {}", quoted(volume)))
}

fn wrong_type() -> ApiError {
    errors::INVALID_USER_TYPE.more("the type must be 2 (administrator) or 3 (normal user)")
}

fn root_stays(id: &str) -> ApiError {
    errors::NO_PERMISSION.more(format!(
        "{} is the root user, which cannot be deleted, and changes only its password",
        quoted(id)
    ))
}

/// Names the volumes that a user owns, ten at most.
fn owns_volumes(volumes: &[String]) -> ApiError {
    const NAMED_MAX: usize = 10;
    errors::OWN_VOL_EXISTS.more(format!(
        "delete these volumes first, or transfer them with cfs-master ctl volume set NAME --owner USER: {}",
        abridged(volumes, NAMED_MAX)
    ))
}

/// Gives a volume to its owner, and creates a missing user. Part of creating a volume.
///
/// # Errors
/// No access key could be found for a new user.
pub fn add_own_volume(
    txn: &mut Txn,
    owner: &str,
    volume: &str,
    keys: &NewKeys,
) -> Result<(), ApiError> {
    let mut user = match txn.user(owner) {
        Some(user) => (*user).clone(),
        None => {
            let new = NewUser { id: owner.into(), kind: UserType::NORMAL, ..NewUser::default() };
            let (user, key) = keys.records(&new, keys.free_access_key(txn)?);
            txn.put(key);
            user
        }
    };
    own(&mut user, volume);
    txn.put(user);
    list_user(txn, volume, owner);
    Ok(())
}

fn own(user: &mut User, volume: &str) {
    if !user.policy.own_vols.iter().any(|v| v == volume) {
        user.policy.own_vols.push(volume.to_owned());
    }
    user.policy.authorized_vols.remove(volume);
}

fn list_user(txn: &mut Txn, volume: &str, id: &str) {
    let mut users = match volume_users(txn, volume) {
        Some(users) => (*users).clone(),
        None => VolumeUsers { volume: volume.to_owned(), ..VolumeUsers::default() },
    };
    if !users.user_ids.iter().any(|u| u == id) {
        users.user_ids.push(id.to_owned());
        txn.put(users);
    }
}

fn unlist_user(txn: &mut Txn, volume: &str, id: &str) -> Result<(), ApiError> {
    let mut users = (*volume_users(txn, volume).ok_or_else(|| no_policy(volume))?).clone();
    users.user_ids.retain(|u| u != id);
    txn.put(users);
    Ok(())
}

/// Drops a volume from all its users. Part of deleting a volume.
///
/// # Errors
/// [`errors::HAVE_NO_POLICY`] when the volume has no list of users.
pub fn drop_volume(txn: &mut Txn, volume: &str) -> Result<(), ApiError> {
    let users = volume_users(txn, volume).ok_or_else(|| no_policy(volume))?;
    for id in &users.user_ids {
        let Some(user) = txn.user(id) else { continue };
        let mut user = (*user).clone();
        user.policy.own_vols.retain(|v| v != volume);
        user.policy.authorized_vols.remove(volume);
        txn.put(user);
    }
    txn.remove(&*users);
    Ok(())
}

/// The same, also for a volume without users.
pub(crate) fn drop_volume_if_used(txn: &mut Txn, volume: &str) {
    // The only error is that it has no users.
    let _ = drop_volume(txn, volume);
}

/// Creates a user. An access key that is in use is replaced by a random one, as in v3.5.3.
///
/// # Errors
/// A malformed id, type or key; the id is in use.
pub async fn create_user(master: &Master, new: NewUser) -> Result<User, ApiError> {
    if !is_user_id(&new.id) {
        return Err(errors::INVALID_USER_ID.more(why_no_user_id(&new.id)));
    }
    if new.kind != UserType::ADMIN && new.kind != UserType::NORMAL {
        return Err(wrong_type());
    }
    check_keys(new.access_key.as_deref(), new.secret_key.as_deref())?;
    let keys = NewKeys::draw(master);
    master
        .commit("create user", |_, txn| {
            if txn.user(&new.id).is_some() {
                return Err(errors::DUPLICATE_USER_ID);
            }
            let wished = new.access_key.as_deref().filter(|key| access_key(txn, key).is_none());
            let access = match wished {
                Some(key) => key,
                None => keys.free_access_key(txn)?,
            };
            let (user, key) = keys.records(&new, access);
            txn.put(user.clone());
            txn.put(key);
            Ok(user)
        })
        .await
}

/// Deletes a user that owns no volume, with its access key and its place in the lists of
/// volumes.
///
/// # Errors
/// Unknown; owns volumes; root; its key record is missing.
pub async fn delete_user(master: &Master, id: &str) -> Result<(), ApiError> {
    master
        .commit("delete user", |state, txn| {
            let user = known_user(txn, id)?;
            if !user.policy.own_vols.is_empty() {
                return Err(owns_volumes(&user.policy.own_vols));
            }
            if user.user_type == UserType::ROOT {
                return Err(root_stays(id));
            }
            let key = access_key(txn, &user.access_key).ok_or(errors::ACCESS_KEY_NOT_EXISTS)?;
            if !mutant!("the key of a deleted user stays") {
                txn.remove(&*key);
            }
            txn.remove(&user);
            for (volume, users) in &state.volume_users {
                if users.user_ids.iter().any(|u| u == id) {
                    unlist_user(txn, volume, id)?;
                }
            }
            Ok(())
        })
        .await
}

/// Changes keys, type, password or description of a user. Of root, only the password changes.
///
/// # Errors
/// Unknown; root; a malformed or used key; a wrong type; its present key record is missing.
pub async fn update_user(master: &Master, change: UserChange) -> Result<User, ApiError> {
    if change.kind == Some(UserType::ROOT) {
        return Err(wrong_type());
    }
    if change.id.is_empty() {
        return Err(errors::INVALID_USER_ID.more("user_id is missing"));
    }
    master
        .commit("update user", |_, txn| {
            let mut user = known_user(txn, &change.id)?;
            if user.user_type == UserType::ROOT && !change.is_of_password_alone() {
                return Err(root_stays(&change.id));
            }
            if let Some(key) = &change.access_key {
                check_keys(Some(key), None)?;
                if access_key(txn, key).is_some() {
                    return Err(errors::DUPLICATE_ACCESS_KEY);
                }
            }
            check_keys(None, change.secret_key.as_deref())?;
            if change.kind.is_some_and(|kind| kind != UserType::ADMIN && kind != UserType::NORMAL) {
                return Err(wrong_type());
            }
            let old_key = access_key(txn, &user.access_key).ok_or(errors::ACCESS_KEY_NOT_EXISTS)?;
            let mut key = (*old_key).clone();
            if let Some(access) = &change.access_key {
                txn.remove(&*old_key);
                key.access_key.clone_from(access);
                user.access_key.clone_from(access);
            }
            if let Some(password) = &change.password {
                key.password = password_hash(password);
            }
            if let Some(secret) = &change.secret_key {
                user.secret_key.clone_from(secret);
            }
            user.user_type = change.kind.unwrap_or(user.user_type);
            if let Some(description) = &change.description {
                user.description.clone_from(description);
            }
            txn.put(key);
            txn.put(user.clone());
            Ok(user)
        })
        .await
}

/// Sets a user's permissions on a volume. Unknown ones are dropped, as in v3.5.3.
///
/// # Errors
/// Unknown volume or user; the user owns the volume; one is unknown, and none would be left or the user
/// would lose one.
pub async fn update_user_policy(
    master: &Master,
    id: &str,
    volume: &str,
    permissions: &[String],
) -> Result<User, ApiError> {
    if let Some(text) = permissions.iter().find(|it| policy::has_colon_in_path(it)) {
        return Err(ApiError::param(format!("the path of {} has a colon", quoted(text)))
            .more("mounts would take its parts for several paths"));
    }
    let (kept, unknown): (Vec<String>, Vec<String>) =
        permissions.iter().cloned().partition(|text| policy::is_understood(text));
    master
        .commit("update user policy", |_, txn| {
            txn.volume_by_name(volume).ok_or(errors::VOL_NOT_EXISTS)?;
            let mut user = not_owner(txn, id, volume)?;
            let before = user.policy.authorized_vols.insert(volume.to_owned(), kept.clone());
            let loses = kept.is_empty() || before.iter().flatten().any(|it| !kept.contains(it));
            if let Some(text) = unknown.first().filter(|_| loses) {
                return Err(unknown_permission(text));
            }
            txn.put(user.clone());
            list_user(txn, volume, id);
            Ok(user)
        })
        .await
}

fn unknown_permission(text: &str) -> ApiError {
    ApiError::param(format!("unknown permission {}", crate::wire::reply::quoted(text)))
        .more("nothing was changed; permissions are case-sensitive, such as perm:builtin:ReadOnly")
}

/// The user as a program may see it. That program decides on access, so it gets only what it cannot widen.
pub fn for_program(state: &State, user: &User, is_object_node: bool) -> User {
    let mut user = user.clone();
    let owns = |name: &String| state.volume_by_name(name).is_none_or(|it| it.owner == user.user_id);
    user.policy.own_vols = user.policy.own_vols.iter().filter(|it| owns(it)).cloned().collect();
    let is_widened = |it: &str| {
        policy::has_colon_in_path(it) || (is_object_node && policy::is_limited_to_path(it))
    };
    user.policy.authorized_vols.retain(|_, all| {
        let count = all.len();
        all.retain(|it| !is_widened(it) || mutant!("a path opens the volume"));
        count == 0 || !all.is_empty()
    });
    user
}

/// Removes a user's permissions on a volume.
///
/// # Errors
/// As [`update_user_policy`]; the volume has no list of users.
pub async fn remove_user_policy(master: &Master, id: &str, volume: &str) -> Result<User, ApiError> {
    master
        .commit("remove user policy", |_, txn| {
            txn.volume_by_name(volume).ok_or(errors::VOL_NOT_EXISTS)?;
            let mut user = not_owner(txn, id, volume)?;
            user.policy.authorized_vols.remove(volume);
            txn.put(user.clone());
            unlist_user(txn, volume, id)?;
            Ok(user)
        })
        .await
}

/// Drops a volume from all its users.
///
/// # Errors
/// [`errors::HAVE_NO_POLICY`] when it has no list of users.
pub async fn delete_volume_policy(master: &Master, volume: &str) -> Result<(), ApiError> {
    master.commit("delete volume policy", |_, txn| drop_volume(txn, volume)).await
}

/// Gives a volume to another user. Its authKey changes with the name of the owner.
///
/// # Errors
/// Unknown volume or users; the giver does not own it. Nothing is taken from the giver then.
pub async fn transfer_volume(master: &Master, transfer: &Transfer) -> Result<User, ApiError> {
    let Transfer { volume: name, from, to, force } = transfer;
    master
        .commit("transfer volume", |state, txn| {
            let volume = txn.volume_by_name(name).ok_or(errors::VOL_NOT_EXISTS)?;
            // The error must not name the owner: the volume's authKey is made of that name.
            let no_owner = || {
                errors::HAVE_NO_POLICY.more(format!(
                    "{} does not own {name}; force=true transfers it anyway",
                    quoted(from)
                ))
            };
            if !force && volume.owner != *from {
                return Err(no_owner());
            }
            let giver = txn.user(from);
            let owns = giver.as_ref().is_some_and(|user| user.policy.own_vols.contains(name));
            match &giver {
                None if !force => return Err(no_user(from)),
                Some(_) if !owns && !force && from != to => return Err(no_owner()),
                _ => {}
            }
            // The request may name the wrong giver, and earlier transfers may have left several owners.
            let is_owner = |it: &&Arc<User>| it.policy.own_vols.contains(name);
            for id in state.users.values().filter(is_owner).map(|it| &it.user_id) {
                let mut user = known_user(txn, id)?;
                user.policy.own_vols.retain(|v| v != name);
                txn.put(user);
                unlist_user(txn, name, id)?;
            }
            let mut taker = known_user(txn, to)?;
            own(&mut taker, name);
            txn.put(taker.clone());
            list_user(txn, name, to);
            txn.put(Volume { owner: to.clone(), ..(*volume).clone() });
            Ok(taker)
        })
        .await
}

fn not_owner(txn: &mut Txn, id: &str, volume: &str) -> Result<User, ApiError> {
    let user = known_user(txn, id)?;
    if user.policy.own_vols.iter().any(|v| v == volume) {
        return Err(errors::IS_OWNER);
    }
    Ok(user)
}

fn check_keys(access: Option<&str>, secret: Option<&str>) -> Result<(), ApiError> {
    if access.is_some_and(|key| !is_access_key(key)) {
        return Err(errors::INVALID_ACCESS_KEY
            .more(format!("an access key must be {ACCESS_KEY_CHARS} letters or digits")));
    }
    if secret.is_some_and(|key| !is_key(key, SECRET_KEY_CHARS)) {
        return Err(errors::INVALID_SECRET_KEY
            .more(format!("a secret key must be {SECRET_KEY_CHARS} letters or digits")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    use crate::ids::Index;

    fn keys(first: u64) -> NewKeys {
        let mut seed = first;
        let mut random = || {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            seed >> 20
        };
        let pairs = (0..SPARE_KEYS)
            .map(|_| (random_text(16, &mut random), random_text(32, &mut random)))
            .collect();
        NewKeys { pairs, created: "2024-01-01 00:00:00".into() }
    }

    fn apply<T>(
        state: &mut State,
        build: impl FnOnce(&mut Txn) -> Result<T, ApiError>,
    ) -> Result<T, ApiError> {
        let base = state.clone();
        let mut txn = Txn::new(&base);
        let value = build(&mut txn)?;
        let command = txn.finish("test", 0);
        let next = Index(state.applied.0 + 1);
        state.apply(next, &command);
        Ok(value)
    }

    #[test]
    fn a_password_is_kept_as_its_sha1() {
        assert_eq!(password_hash(""), "da39a3ee5e6b4b0d3255bfef95601890afd80709");
    }

    #[test]
    fn the_first_volume_of_an_unknown_owner_makes_the_user() {
        let mut state = State::new();
        apply(&mut state, |txn| add_own_volume(txn, "alice", "vol1", &keys(1))).unwrap();
        apply(&mut state, |txn| add_own_volume(txn, "alice", "vol2", &keys(2))).unwrap();
        let alice = &state.users["alice"];
        assert_eq!(alice.policy.own_vols, ["vol1", "vol2"]);
        assert_eq!(alice.user_type, UserType::NORMAL);
        assert_eq!(state.access_keys.len(), 1);
        assert_eq!(state.volume_users["vol2"].user_ids, ["alice"]);
    }

    #[test]
    fn a_dropped_volume_leaves_no_trace_at_its_users() {
        let mut state = State::new();
        apply(&mut state, |txn| add_own_volume(txn, "alice", "vol1", &keys(1))).unwrap();
        apply(&mut state, |txn| drop_volume(txn, "vol1")).unwrap();
        assert!(state.users["alice"].policy.own_vols.is_empty());
        assert!(state.volume_users.is_empty());
        assert_eq!(apply(&mut state, |txn| drop_volume(txn, "vol1")), Err(errors::HAVE_NO_POLICY));
    }

    #[test]
    fn a_refusal_names_the_user_and_the_reason() {
        let mut state = State::new();
        let unknown = apply(&mut state, |txn| known_user(txn, "bob")).unwrap_err();
        assert_eq!(unknown.text(), "user not exists; user \"bob\" does not exist");
        let unlisted = apply(&mut state, |txn| drop_volume(txn, "vol1")).unwrap_err();
        assert_eq!(unlisted.text(), "no vol policy; no user has a policy for volume \"vol1\"");
        let volumes: Vec<String> = (1..=11).map(|n| format!("v{n}")).collect();
        assert!(owns_volumes(&volumes[..2]).text().ends_with(": v1, v2"));
        assert!(owns_volumes(&volumes).text().ends_with("v10, …"));
        assert!(
            why_no_user_id("1a")
                .starts_with("\"1a\" is invalid: a user ID must begin with a letter")
        );
        assert!(why_no_user_id("").starts_with("a user ID must begin with a letter"));
    }

    #[test]
    fn a_refused_key_is_not_repeated() {
        for refused in [check_keys(Some("abc"), None), check_keys(None, Some("abc"))] {
            let text = refused.unwrap_err().text().into_owned();
            assert!(text.ends_with("letters or digits") && !text.contains("abc"), "{text}");
        }
    }

    #[test]
    fn ids_of_users_have_one_form() {
        for good in ["a", "Z_9", "aaaaaaaaaaaaaaaaaaaaa"] {
            assert!(is_user_id(good), "{good}");
        }
        for bad in ["", "1a", "a-b", "aaaaaaaaaaaaaaaaaaaaaa", "é"] {
            assert!(!is_user_id(bad), "{bad}");
        }
    }
}
