//! Fields of `/api/user`.

use super::routes::{text, value};
use crate::api::graphql::schema::{Call, Root, Schema};
use crate::api::handlers::{look, user::check_subdir};
use crate::api::routing::request::Ctx;
use crate::master;
use crate::master::access::users::{
    NewUser, Transfer, UserChange, is_default_password, is_user_id, why_no_user_id,
};
use crate::model::{User, UserType, Volume};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::reports::sum;
use crate::plan::volumes::volume::used_bytes;
use crate::wire::reply::errors;
use serde_json::{Value, json};
use std::sync::{Arc, LazyLock};

pub static SCHEMA: LazyLock<Schema> =
    LazyLock::new(|| Schema::new(include_str!("user.graphql"), ROOTS));

/// How many users `topNUser` lists.
const TOP: usize = 10;

const ROOTS: &[Root] = &[
    Root { name: "getUserInfo", admin: false, resolve: &info },
    Root { name: "getUserAKInfo", admin: false, resolve: &of_key },
    Root { name: "validatePassword", admin: false, resolve: &validate },
    Root { name: "listUserInfo", admin: true, resolve: &list },
    Root { name: "topNUser", admin: true, resolve: &top },
    Root { name: "createUser", admin: true, resolve: &create },
    Root { name: "updateUser", admin: true, resolve: &update },
    Root { name: "deleteUser", admin: true, resolve: &delete },
    Root { name: "updateUserPolicy", admin: false, resolve: &update_policy },
    Root { name: "removeUserPolicy", admin: false, resolve: &remove_policy },
    Root { name: "transferUserVol", admin: true, resolve: &transfer },
];

/// The text, unless it is empty.
fn given(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

/// The user's own volumes, as far as they exist.
fn own_volumes<'a>(
    cluster: &'a Cluster<'_>,
    user: &'a User,
) -> impl Iterator<Item = &'a Arc<Volume>> {
    user.policy.own_vols.iter().filter_map(|name| cluster.state.volume_by_name(name))
}

fn size(cluster: &Cluster<'_>, user: &User) -> u64 {
    sum(own_volumes(cluster, user).map(|volume| used_bytes(cluster, volume)))
}

fn statistics(cluster: &Cluster<'_>, user: &User) -> Value {
    let count = |of: &dyn Fn(&Volume) -> usize| {
        own_volumes(cluster, user).map(|volume| of(volume)).sum::<usize>()
    };
    json!({
        "data": size(cluster, user),
        "volumeCount": own_volumes(cluster, user).count(),
        "dataPartitionCount": count(&|volume| cluster.state.data_partition_count_of(volume.id)),
        "metaPartitionCount": count(&|volume| cluster.state.meta_partitions_of_volume(volume.id).count()),
    })
}

/// Every field shows users through this. Of another user, an ordinary one sees only the ID and the
/// permissions on the caller's own volumes.
fn shown(call: &Call, user: &User) -> Result<Value, String> {
    if call.caller.is_admin || call.caller.id == user.user_id {
        return in_full(call, user);
    }
    let mut visible = User { user_id: user.user_id.clone(), ..User::default() };
    visible.policy.authorized_vols = user.policy.authorized_vols.clone();
    visible.policy.authorized_vols.retain(|volume, _| is_owner(call, volume));
    in_full(call, &visible)
}

fn is_owner(call: &Call, volume: &str) -> bool {
    let caller = user(&call.ctx, &call.caller.id);
    caller.is_ok_and(|it| it.policy.own_vols.iter().any(|own| own == volume))
}

fn in_full(call: &Call, user: &User) -> Result<Value, String> {
    let mut shown = value(user)?;
    let permissions = user
        .policy
        .authorized_vols
        .iter()
        .map(|(vol, authorized)| json!({"vol": vol, "authorized": authorized}));
    shown["policy"]["authorizedVols"] = permissions.collect::<Vec<_>>().into();
    if call.wants(&["userStatistical"]) {
        shown["userStatistical"] = look(&call.ctx, |cluster| statistics(cluster, user));
    }
    Ok(shown)
}

fn user(ctx: &Ctx, id: &str) -> Result<Arc<User>, String> {
    ctx.master.state().users.get(id).cloned().ok_or_else(|| text(errors::USER_NOT_EXISTS))
}

/// Only administrators see other users.
async fn info(call: Call) -> Result<Value, String> {
    let (id, caller) = (call.text("userID"), &call.caller);
    if !caller.is_admin && caller.id != id {
        return Err(format!("you:[{}] not have permission visit this userID:[{id}]", caller.id));
    }
    shown(&call, &*user(&call.ctx, id)?)
}

async fn of_key(call: Call) -> Result<Value, String> {
    let state = call.ctx.master.state();
    let found = state.user_by_access_key(call.text("accessKey"));
    if !call.caller.is_admin && found.is_none_or(|user| user.user_id != call.caller.id) {
        return Err("user info not found by you accesskey".into());
    }
    shown(&call, found.ok_or_else(|| text(errors::ACCESS_KEY_NOT_EXISTS))?)
}

/// The password is given as it is stored: the hexadecimal SHA-1 of what its user types.
async fn validate(call: Call) -> Result<Value, String> {
    let user = user(&call.ctx, call.text("userID"))?;
    let state = call.ctx.master.state();
    let stored = state.access_keys.get(&user.access_key);
    if stored.is_none_or(|key| key.password != call.text("password")) {
        return Err("user or password has err".into());
    }
    if is_default_password(call.text("password")) {
        return Err("a default password is not accepted: run cfs-master ctl user set NAME --password-file FILE".into());
    }
    shown(&call, &user)
}

async fn list(call: Call) -> Result<Value, String> {
    let state = call.ctx.master.state();
    state.users.values().map(|user| shown(&call, user)).collect()
}

/// The users with the most data, and their shares of all.
async fn top(call: Call) -> Result<Value, String> {
    let mut sizes: Vec<(String, u64)> = look(&call.ctx, |cluster| {
        cluster
            .state
            .users
            .values()
            .map(|user| (user.user_id.clone(), size(cluster, user)))
            .collect()
    });
    let (sum, count) = (sum(sizes.iter().map(|(_, size)| *size)), sizes.len());
    sizes.sort_by(|a, b| b.1.cmp(&a.1).then_with(|| a.0.cmp(&b.0)));
    let ratio = |size: u64| if sum == 0 { 1.0 / count as f64 } else { size as f64 / sum as f64 };
    let shares = sizes
        .into_iter()
        .take(TOP)
        .map(|(name, size)| json!({"name": name, "size": size, "ratio": ratio(size)}));
    Ok(shares.collect::<Vec<_>>().into())
}

fn kind(call: &Call) -> Result<UserType, String> {
    let kind = UserType(u8::try_from(call.number("type")).unwrap_or(0));
    if kind == UserType::ROOT {
        return Err("user type:[root] can not to root".into());
    }
    Ok(kind)
}

async fn create(call: Call) -> Result<Value, String> {
    let id = call.text("iD");
    if !is_user_id(id) {
        return Err(format!("user id:[{id}] is invalid; {}", why_no_user_id(id)));
    }
    let new = NewUser {
        id: id.to_owned(),
        password: given(call.text("password")),
        access_key: given(call.text("accessKey")),
        secret_key: given(call.text("secretKey")),
        kind: kind(&call)?,
        description: call.text("description").to_owned(),
    };
    shown(&call, &master::access::users::create_user(&call.ctx.master, new).await.map_err(text)?)
}

async fn update(call: Call) -> Result<Value, String> {
    let kind = kind(&call)?;
    let change = UserChange {
        id: call.text("userID").to_owned(),
        access_key: given(call.text("accessKey")),
        secret_key: given(call.text("secretKey")),
        kind: Some(kind).filter(|kind| kind.0 != 0),
        password: given(call.text("password")).filter(|password| !password.trim().is_empty()),
        description: given(call.text("description")),
    };
    shown(&call, &master::access::users::update_user(&call.ctx.master, change).await.map_err(text)?)
}

async fn delete(call: Call) -> Result<Value, String> {
    master::access::users::delete_user(&call.ctx.master, call.text("userID"))
        .await
        .map_err(text)?;
    Ok(json!({"message": "del user ok", "code": 0}))
}

/// Only administrators may change the policy of a volume that they do not own.
fn require_owner(call: &Call) -> Result<(), String> {
    let caller = &call.caller;
    match call.text("volume") {
        volume if caller.is_admin || is_owner(call, volume) => Ok(()),
        "" => Err(format!("user:[{}] need set userID", caller.id)),
        _ => Err(format!("user:[{}] is not volume:[{}] onwer", caller.id, call.text("userID"))),
    }
}

async fn update_policy(call: Call) -> Result<Value, String> {
    require_owner(&call)?;
    let (id, volume) = (call.text("userID"), call.text("volume"));
    let policy = call.texts("policy");
    check_subdir(call.text("subdir"), &policy).map_err(text)?;
    let changed =
        master::access::users::update_user_policy(&call.ctx.master, id, volume, &policy).await;
    shown(&call, &changed.map_err(text)?)
}

/// A user may also give up its own permissions.
async fn remove_policy(call: Call) -> Result<Value, String> {
    if call.text("userID") != call.caller.id {
        require_owner(&call)?;
    }
    let changed = master::access::users::remove_user_policy(
        &call.ctx.master,
        call.text("userID"),
        call.text("volume"),
    )
    .await;
    shown(&call, &changed.map_err(text)?)
}

async fn transfer(call: Call) -> Result<Value, String> {
    let (volume, from, to) = (
        call.text("volume").to_owned(),
        call.text("userSrc").to_owned(),
        call.text("userDst").to_owned(),
    );
    let transfer = Transfer { volume, from, to, force: call.flag("force") };
    let state = call.ctx.master.state();
    if !transfer.force
        && state
            .volume_by_name(&transfer.volume)
            .is_some_and(|volume| volume.owner != transfer.from)
    {
        return Err(format!("force param need validate user name for vol:[{}]", transfer.volume));
    }
    shown(
        &call,
        &master::access::users::transfer_volume(&call.ctx.master, &transfer).await.map_err(text)?,
    )
}
