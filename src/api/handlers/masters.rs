//! Requests that every master answers itself, leader or not.

use crate::api::forwarding::follower_views;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::master::leadership::Leadership;
use crate::wire::reply::ApiError;

pub const ROUTES: &[Route] = &[
    open(
        "/master/changeleader",
        GET_POST,
        Any,
        Report,
        Operator,
        "start an election to make this master the leader",
    )
    .to(&change_leader),
    open(
        "/master/opFollowerPartitionRead",
        GET_POST,
        AnyWithCache,
        Report,
        Node,
        "set the follower partition cache check (no effect, as in v3.5.3)",
    )
    .reads(&[must("enable", Bool)])
    .to(&check_follower_reads),
    open(
        "/dataPartitions/set",
        GET_POST,
        AnyWithCache,
        Report,
        Node,
        "accept a partition view pushed by a v3.5.3 leader (not stored)",
    )
    .reads(&[must("name", Text)])
    .body("DataPartitionsView", r#"{"DataPartitions": []}"#)
    .to(&set_data_partitions),
];

/// `/master/changeleader`: the answering master tries to become leader.
pub async fn change_leader(ctx: Ctx) -> Result<Reply, ApiError> {
    if matches!(ctx.master.leadership(), Leadership::Follower { .. }) {
        ctx.master.raft().campaign();
    }
    Ok(Reply::text(" changeMasterLeader. command success send to dest host but need check. "))
}

/// `/master/opFollowerPartitionRead`: a switch without effect, as in v3.5.3.
pub async fn check_follower_reads(ctx: Ctx) -> Result<Reply, ApiError> {
    let check = ctx.form()?.enable()?;
    Ok(Reply::text(format!(" OpFollowerPartitionsRead. set needCheck {check} command success. ")))
}

/// `/dataPartitions/set`: a leader of v3.5.3 gives a follower its view of a volume. It is read and
/// not kept: our followers fetch theirs, and anybody could send a wrong one.
pub async fn set_data_partitions(ctx: Ctx) -> Result<Reply, ApiError> {
    ctx.params().name()?;
    ctx.form()?;
    if matches!(ctx.master.leadership(), Leadership::Leader { .. }) {
        // The text is v3.5.3's, and says the opposite of what it means.
        let why = "this master is the leader and builds its own view";
        return Err(
            ApiError::param("current node isn't raft leader,it cann't be grant dps info").more(why)
        );
    }
    follower_views::received(&ctx.body)?;
    Ok(Reply::text("success"))
}
