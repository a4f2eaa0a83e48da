//! `/moves`: running and past moves of replicas, their requesters, and what they wait for. Our own
//! route.

use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::master;
use crate::master::moves::abandon::abandon;
use crate::master::moves::displace;
use crate::model::{Displaced, Move};
use crate::plan::moves::precedence;
use crate::plan::moves::precedence::waits_behind;
use crate::state::{State, Txn};
use crate::view::moves::MoveView;
use crate::wire::reply::ApiError;
use std::sync::Arc;

pub const ROUTES: &[Route] = &[
    open("/moves", GET, Leader, Read, Reader, "list replica moves, in progress or finished")
        .reads(&[may("history", Bool), may("number", U64), may("id", U64), may("count", U64)])
        .to(&list),
    open("/moves/cancel", GET_POST, Leader, Change, Operator, "cancel a replica move")
        .reads(&[must("number", U64), may("force", Bool)])
        .dry_runs()
        .to(&cancel),
];

/// The default of `count`.
const SHOWN: u64 = 100;

/// The running moves, or with `history=true` the past ones, newest first. `number` selects one
/// move, `id` those of one partition; `count` limits the list.
pub async fn list(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let history = p.bool_val_or("history", false)?;
    let number = if p.has("number") { Some(p.value::<u64>("number")?) } else { None };
    let partition = if p.has("id") { Some(p.value::<u64>("id")?) } else { None };
    let count = usize::try_from(p.value_or("count", SHOWN)?).unwrap_or(usize::MAX);
    let moment = ctx.master.moment();
    let live = ctx.master.live();
    let cluster = moment.view(&live.reports);
    let state = &moment.state;
    let displaced = precedence::all_displaced(state)
        .map(|(first, it)| MoveView::of(&cluster, &it.mv, Some(&waits_behind(first))));
    let mut displaced = displaced.collect::<Vec<_>>().into_iter();
    if let Some(number) = number {
        let now = state
            .moves
            .values()
            .find(|mv| mv.number == number)
            .map(|mv| MoveView::of(&cluster, mv, live.moves.waits_for(mv)));
        let then = || state.past_moves.get(&number).map(|past| MoveView::of_past(&cluster, past));
        let found = now
            .or_else(|| displaced.find(|it| it.number == number))
            .or_else(then)
            .ok_or_else(|| ApiError::param(format!("move {number} not found")))?;
        return Ok(Reply::ok(&found));
    }
    let wanted = |id: u64| partition.is_none_or(|wanted| wanted == id);
    let shown: Vec<MoveView> = if history {
        let past = state.past_moves.values().rev().filter(|past| wanted(past.partition.0));
        past.take(count).map(|past| MoveView::of_past(&cluster, past)).collect()
    } else {
        let now = state.moves.values().filter(|mv| wanted(mv.partition.0));
        let now = now.map(|mv| MoveView::of(&cluster, mv, live.moves.waits_for(mv)));
        now.chain(displaced.filter(|it| wanted(it.partition_id))).take(count).collect()
    };
    Ok(Reply::ok(&shown))
}

/// Cancels a move. One that has begun is rolled back, or finished if its source is gone already.
/// With `force=true` it ends at once, also where its raft group does not answer.
pub async fn cancel(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (number, force) = (p.value::<u64>("number")?, p.bool_val_or("force", false)?);
    let state = ctx.master.state();
    let is_meant = |it: &Displaced| it.mv.number == number;
    let is_displaced =
        |state: &State| precedence::all_displaced(state).any(|(_, it)| is_meant(&it));
    if is_displaced(&state) {
        let wall = ctx.master.env.wall().secs();
        let cancel =
            |state: &State, txn: &mut Txn| Ok(displace::cancel(state, txn, is_meant, wall));
        if ctx.master.commit(ctx.route.path, cancel).await? {
            let rest = match is_displaced(&ctx.master.state()) {
                true => ", but stays queued: it is completed if its old replica is gone",
                false => "",
            };
            return Ok(Reply::text(format!("move {number} is cancelled{rest}")));
        }
    }
    let state = ctx.master.state();
    let found: Option<&Arc<Move>> = state.moves.values().find(|mv| mv.number == number);
    let mv = found.ok_or_else(|| ApiError::param(format!("move {number} is not in progress")))?;
    let master = &ctx.master;
    let actor = &ctx.actor();
    let key = (mv.kind, mv.partition);
    match force {
        true => abandon(master, actor, mv).await?,
        false => master::moves::decommission::cancel_moves_of(master, actor, &[key]).await?,
    }
    let rest = match master.state().moves.get(&key).is_some_and(|now| now.number == number) {
        true => {
            ", but has not finished yet: it is being rolled back, or completed if its old replica is gone. If it is stuck, abort it: cfs-master ctl move cancel NUMBER --force"
        }
        false => "",
    };
    let kind = mv.kind.word();
    Ok(Reply::text(format!(
        "move {number} of {kind} partition {} is cancelled{rest}",
        mv.partition
    )))
}
