//! Routes of users, their keys and their permissions.

use crate::api::access::programs;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::go::json::Object;
use crate::master::access::users::{NewUser, Transfer, UserChange, is_access_key, no_policy};
use crate::model::{User, UserType};
use crate::wire::reply::{ApiError, errors, quoted};
use crate::{go, master};

pub const ROUTES: &[Route] = &[
    route("/user/create", POST, Leader, Change, Admin, "create a user")
        .ticket(0xe0100, "master:usercreate")
        .limiter("usercreate")
        .body("UserCreateParam", r#"{"id": "user1", "type": 3, "description": "an application"}"#)
        .members(&["id", "pwd", "ak", "sk", "type", "description"])
        .dry_runs()
        .to(&create),
    route("/user/delete", GET_POST, Leader, Change, Admin, "delete a user")
        .ticket(0xe0200, "master:userdelete")
        .limiter("userdelete")
        .reads(&[must("user", Text)])
        .dry_runs()
        .to(&delete),
    route(
        "/user/update",
        GET_POST,
        Leader,
        Change,
        Admin,
        "change a user's keys, type, password or description",
    )
    .ticket(0xe0300, "master:userupdate")
    .limiter("userupdate")
    .body("UserUpdateParam", r#"{"user_id": "user1", "description": "another application"}"#)
    .members(&["user_id", "access_key", "secret_key", "type", "password", "description"])
    .dry_runs()
    .to(&update),
    route("/user/updatePolicy", GET_POST, Leader, Change, Admin, "grant permissions on a volume")
        .ticket(0xe0400, "master:userupdatepolicy")
        .limiter("userupdatepolicy")
        .body(
            "UserPermUpdateParam",
            r#"{"user_id": "user1", "volume": "vol1", "policy": ["perm:builtin:ReadOnly"]}"#,
        )
        .volume_in_body("volume")
        .strict()
        .members(&["user_id", "volume", "policy"])
        .dry_runs()
        .to(&update_policy),
    route("/user/removePolicy", GET_POST, Leader, Change, Admin, "revoke permissions on a volume")
        .ticket(0xe0500, "master:userremotepolicy")
        .limiter("userremovepolicy")
        .body("UserPermRemoveParam", r#"{"user_id": "user1", "volume": "vol1"}"#)
        .volume_in_body("volume")
        .members(&["user_id", "volume"])
        .dry_runs()
        .to(&remove_policy),
    route(
        "/user/deleteVolPolicy",
        GET_POST,
        Leader,
        Change,
        Admin,
        "remove a volume from the policies of all users",
    )
    .ticket(0xe0600, "master:userdeletevolpolicy")
    .limiter("userdeletevolpolicy")
    .reads(&[must("name", Text)])
    .to(&delete_volume_policy),
    open("/user/akInfo", GET, Leader, Read, Node, "get a user by access key")
        .called_by(&[Program::Mount, Program::ObjectNode])
        .limiter("usergetakinfo")
        .reads(&[must("ak", Text)])
        .to(&of_access_key),
    open("/user/info", GET, Leader, Read, Admin, "get a user by ID")
        .limiter("usergetinfo")
        .reads(&[must("user", Text)])
        .to(&info),
    open("/user/list", GET, Leader, Read, Admin, "list users by substring")
        .limiter("userlist")
        .reads(&[may("keywords", Text)])
        .to(&list),
    route("/user/transferVol", GET_POST, Leader, Change, Admin, "change the owner of a volume")
        .ticket(0xe0700, "master:usertransfervol")
        .limiter("usertransfervol")
        .body(
            "UserTransferVolParam",
            concat!(
                r#"{"volume": "vol1", "user_src": "user1", "user_dst": "user2", "#,
                r#""force": false}"#
            ),
        )
        .volume_in_body("volume")
        .members(&["volume", "user_src", "user_dst", "force"])
        .dry_runs()
        .to(&transfer_volume),
    open("/vol/users", GET, Leader, Read, Reader, "users of a volume")
        .limiter("usersofvol")
        .reads(&[must("name", Text)])
        .to(&of_volume),
];

/// The text, unless it is empty.
fn given(text: String) -> Option<String> {
    Some(text).filter(|text| !text.is_empty())
}

/// `/user/create`.
pub async fn create(ctx: Ctx) -> Result<Reply, ApiError> {
    let json = go::json::parse(&ctx.body)?;
    let mut body = Object::new(&json, "proto.UserCreateParam")?;
    let new = NewUser {
        id: body.text("id"),
        password: given(body.text("pwd")),
        access_key: given(body.text("ak")),
        secret_key: given(body.text("sk")),
        kind: UserType(body.number("type", "proto.UserType")),
        description: body.text("description"),
    };
    let new = body.finish(new)?;
    Ok(Reply::ok(&master::access::users::create_user(&ctx.master, new).await?))
}

/// `/user/delete`.
pub async fn delete(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let id = p.required("user")?;
    master::access::users::delete_user(&ctx.master, id).await?;
    Ok(Reply::text(format!("delete user[{id}] successfully")))
}

/// `/user/update`.
pub async fn update(ctx: Ctx) -> Result<Reply, ApiError> {
    let json = go::json::parse(&ctx.body)?;
    let mut body = Object::new(&json, "proto.UserUpdateParam")?;
    let kind = body.number("type", "proto.UserType");
    let change = UserChange {
        id: body.text("user_id"),
        access_key: given(body.text("access_key")),
        secret_key: given(body.text("secret_key")),
        kind: Some(UserType(kind)).filter(|kind| kind.0 != 0),
        password: given(body.text("password")).filter(|password| !password.trim().is_empty()),
        description: given(body.text("description")),
    };
    let change = body.finish(change)?;
    Ok(Reply::ok(&master::access::users::update_user(&ctx.master, change).await?))
}

/// `/user/akInfo`.
pub async fn of_access_key(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let key = p.required("ak")?;
    if !is_access_key(key) {
        return Err(ApiError::param("accesskey can only be number and letters")
            .more("an access key must be 16 letters or digits"));
    }
    let state = ctx.master.state();
    let record = state.access_keys.get(key).ok_or(errors::ACCESS_KEY_NOT_EXISTS)?;
    let user = state.users.get(&record.user_id).ok_or(errors::USER_NOT_EXISTS)?;
    let is_object_node = programs::may_be_object_node(&ctx, &state);
    Ok(Reply::ok(&master::access::users::for_program(&state, user, is_object_node)))
}

/// `/user/info`.
pub async fn info(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let id = p.required("user")?;
    let state = ctx.master.state();
    let user = state.users.get(id).ok_or(errors::USER_NOT_EXISTS)?;
    Ok(Reply::ok(&**user))
}

/// `/user/list`: users whose id contains a text.
pub async fn list(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let part = p.get("keywords");
    let state = ctx.master.state();
    let users: Vec<&User> = state
        .users
        .values()
        .filter(|user| user.user_id.contains(part))
        .map(|user| &**user)
        .collect();
    Ok(Reply::ok(&users))
}

/// `/user/updatePolicy`.
pub async fn update_policy(ctx: Ctx) -> Result<Reply, ApiError> {
    let json = go::json::parse(&ctx.body)?;
    let mut body = Object::new(&json, "proto.UserPermUpdateParam")?;
    let wanted =
        (body.text("user_id"), body.text("volume"), body.text("subdir"), body.texts("policy"));
    let (id, volume, subdir, policy) = body.finish(wanted)?;
    // v3.5.3 ignores both mistakes: it grants the whole volume, or erases all permissions.
    check_subdir(&subdir, &policy)?;
    let keys = serde_json::from_slice::<serde_json::Map<_, _>>(&ctx.body).unwrap_or_default();
    let is_read =
        |key: &String| ["user_id", "volume", "subdir", "policy"].contains(&&*key.to_lowercase());
    if let Some(key) = keys.keys().find(|key| policy.is_empty() && !is_read(key)) {
        return Err(ApiError::param(format!("unknown key {}", quoted(key)))
            .more("list the permissions in policy"));
    }
    let user =
        master::access::users::update_user_policy(&ctx.master, &id, &volume, &policy).await?;
    let dropped = policy.iter().find(|it| !user.policy.authorized_vols[&*volume].contains(it));
    Ok(Reply::ok(&user)
        .with_warning(dropped.map(|it| format!("unknown permission {} was ignored", quoted(it)))))
}

/// Refuses a `subdir` beside a permission for the whole volume.
pub(crate) fn check_subdir(subdir: &str, policy: &[String]) -> Result<(), ApiError> {
    let is_wider =
        |it: &String| it.strip_prefix("perm:builtin:").is_some_and(|rest| !rest.contains(':'));
    if !subdir.trim_matches('/').is_empty() && policy.iter().any(is_wider) {
        return Err(ApiError::param("subdir has no effect")
            .more("name the directory in the permission, such as perm:builtin:/dir:ReadOnly"));
    }
    Ok(())
}

/// `/user/removePolicy`.
pub async fn remove_policy(ctx: Ctx) -> Result<Reply, ApiError> {
    let json = go::json::parse(&ctx.body)?;
    let mut body = Object::new(&json, "proto.UserPermRemoveParam")?;
    let wanted = (body.text("user_id"), body.text("volume"));
    let (id, volume) = body.finish(wanted)?;
    Ok(Reply::ok(&master::access::users::remove_user_policy(&ctx.master, &id, &volume).await?))
}

/// `/user/deleteVolPolicy`.
pub async fn delete_volume_policy(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?;
    master::access::users::delete_volume_policy(&ctx.master, name).await?;
    Ok(Reply::text(format!("delete vol[{name}] policy successfully")))
}

/// `/user/transferVol`.
pub async fn transfer_volume(ctx: Ctx) -> Result<Reply, ApiError> {
    let json = go::json::parse(&ctx.body)?;
    let mut body = Object::new(&json, "proto.UserTransferVolParam")?;
    let transfer = Transfer {
        volume: body.text("volume"),
        from: body.text("user_src"),
        to: body.text("user_dst"),
        force: body.flag("force"),
    };
    let transfer = body.finish(transfer)?;
    Ok(Reply::ok(&master::access::users::transfer_volume(&ctx.master, &transfer).await?))
}

/// `/vol/users`.
pub async fn of_volume(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?;
    let state = ctx.master.state();
    let users = state.volume_users.get(name).ok_or_else(|| no_policy(name))?;
    Ok(Reply::ok(&users.user_ids))
}
