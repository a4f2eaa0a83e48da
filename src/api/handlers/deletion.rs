//! Says what a deletion will hit, before somebody asks for it. Our own route.

use super::{look, volume};
use crate::api::handlers::named::{self, Among};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::master::volumes::marking::deletes_at_once;
use crate::model::User;
use crate::plan::cluster::meta_drains::COUNT_DEFAULT;
use crate::plan::volumes::volume::{inode_count, used_bytes};
use crate::state::State;
use crate::view::deletion::{DeletionView, encoded, size};
use crate::wire::reply::{ApiError, errors, quoted};

pub const ROUTES: &[Route] = &[open(
    "/deletion",
    GET,
    Leader,
    Read,
    Reader,
    "preview the impact of a deletion, and show the request that performs it",
)
.reads(&[may("volume", Text), may("user", Text), may("node", Text), may("master", Text)])
.reads(&[may("format", Text)])
.to(&deletion)];

/// `/deletion`.
pub async fn deletion(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let state = ctx.master.state();
    let named = ["volume", "user", "node", "master"].map(|kind| p.optional(kind));
    let view = match named {
        [Some(name), None, None, None] => of_volume(&ctx, name).await?,
        [None, Some(id), None, None] => {
            let user = state.users.get(id).ok_or(errors::USER_NOT_EXISTS)?;
            of_user(user)
        }
        [None, None, Some(addr), None] => {
            of_node(&state, &named::one(&ctx, addr, Among::Storage).await?)?
        }
        [None, None, None, Some(addr)] => of_master(&ctx, addr)?,
        _ => return Err(ApiError::param("specify exactly one of volume, user, node or master")),
    };
    ctx.answer(&view, view.text())
}

async fn of_volume(ctx: &Ctx, name: &str) -> Result<DeletionView, ApiError> {
    let record = volume::named(ctx, name)?;
    let state = ctx.master.state();
    let (used, inodes) =
        look(ctx, |cluster| (used_bytes(cluster, &record), inode_count(cluster, &record)));
    let clients = ctx.master.clients.seen(&format!("_{name}_"), ctx.master.env.wall().secs()).len();
    let partitions = state.data_partition_count_of(record.id);
    let target =
        format!("/vol/delete?name={}&authKey={}", encoded(name), volume::auth_key(&record.owner));
    let is_direct = deletes_at_once(&ctx.master, record.id).await;
    let hours = state.settings.deletion_delay_hours();
    Ok(DeletionView {
        what: format!("volume {name}, owned by {}", record.owner),
        hits: vec![
            format!(
                "{inodes} files and directories, {} in {partitions} data partitions",
                size(used)
            ),
            format!("{clients} clients requested it in the last hour"),
            match is_direct {
                true => "it will be deleted immediately and cannot be recovered".to_owned(),
                false => format!("the deletion can be undone for {hours} hours"),
            },
        ],
        word: name.to_owned(),
        undo: if is_direct { String::new() } else { format!("{target}&delete=false") },
        request: target,
    })
}

fn of_user(user: &User) -> DeletionView {
    let policy = &user.policy;
    let owned = match policy.own_vols.join(", ") {
        owned if owned.is_empty() => "owns no volumes".to_owned(),
        owned => format!("owns {owned}: a user that owns volumes cannot be deleted"),
    };
    DeletionView {
        what: format!("user {}", user.user_id),
        hits: vec![
            owned,
            format!("has access to {} volumes of other users", policy.authorized_vols.len()),
            "applications that use this user's access key will lose access".to_owned(),
        ],
        word: user.user_id.clone(),
        request: format!("/user/delete?user={}", encoded(&user.user_id)),
        undo: String::new(),
    }
}

fn of_node(state: &State, addr: &str) -> Result<DeletionView, ApiError> {
    let (kind, path, partitions, undo) = if state.data_node_by_addr(addr).is_some() {
        let undo = format!("/dataNode/cancelDecommission?addr={}", encoded(addr));
        ("data", "dataNode", state.data_partition_count_on(addr), undo)
    } else if state.meta_node_by_addr(addr).is_some() {
        ("meta", "metaNode", state.meta_partition_count_on(addr), String::new())
    } else {
        return Err(ApiError::param(format!("no storage node has the address {}", quoted(addr)))
            .more("addresses have the form HOST:PORT"));
    };
    // `/metaNode/decommission` leaves a node with more partitions in the cluster.
    let action =
        if kind == "meta" && partitions > COUNT_DEFAULT { "offline" } else { "decommission" };
    Ok(DeletionView {
        what: format!("{kind} node {addr}"),
        hits: vec![format!("{partitions} replicas will be moved to other nodes first")],
        word: addr.to_owned(),
        request: format!("/{path}/{action}?addr={}", encoded(addr)),
        undo,
    })
}

fn of_master(ctx: &Ctx, addr: &str) -> Result<DeletionView, ApiError> {
    let membership = ctx.master.raft().membership();
    let Some((id, _)) = membership.members.iter().find(|(_, member)| member.addr == addr) else {
        return Err(ApiError::param(format!("no master has the address {}", quoted(addr))));
    };
    let left = membership.voters().filter(|voter| voter != id).count();
    Ok(DeletionView {
        what: format!("master {id} at {addr}"),
        hits: vec![
            format!(
                "{left} masters will remain, of which {} can fail without downtime",
                left.saturating_sub(1) / 2
            ),
            "its directories must be emptied before it can rejoin".to_owned(),
        ],
        word: addr.to_owned(),
        request: format!("/raftNode/remove?id={id}&addr={}", encoded(addr)),
        undo: String::new(),
    })
}
