//! The routes of the scrubber.

use super::rules::Order;
use super::run;
use super::views::StatusView;
use crate::api::reply::Reply;
use crate::api::request::Ctx;
use crate::api::route::*;
use crate::ids::PartitionId;
use crate::wire::reply::{errors, ApiError};
use std::ops::RangeInclusive;

pub const ROUTES: &[Route] = &[
    route(
        "/scrub/start",
        GET_POST,
        Leader,
        Change,
        Operator,
        "compare the replicas of data partitions",
    )
    .reads(&[
        may("volume", Text),
        may("id", U64),
        may("deep", Bool),
        may("repair", Bool),
        may("format", Text),
    ])
    .own_ticket("master:scrub")
    .strict()
    .dry_runs()
    .to(&start),
    open("/scrub/status", GET, Leader, Read, Reader, "progress and findings of scrubs")
        .reads(&[may("number", U64), may("format", Text)])
        .to(&status),
    route("/scrub/stop", GET_POST, Leader, Change, Operator, "stop a scrub")
        .reads(&[must("number", U64), may("format", Text)])
        .own_ticket("master:scrub")
        .dry_runs()
        .to(&stop),
    route(
        "/scrub/set",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the scrub schedule and the read rate limits",
    )
    .reads(&[
        may("intervalHours", U64),
        may("deepIntervalHours", U64),
        may("scrubMiB", U64),
        may("verifyMiB", U64),
        may("diskMiB", U64),
        may("format", Text),
    ])
    .own_ticket("master:scrub")
    .dry_runs()
    .to(&set),
];

/// Up to ten years; 0 switches a schedule off.
const HOURS: RangeInclusive<u64> = 0..=87_600;
/// MiB/s.
const MIB: RangeInclusive<u64> = 1..=1_000_000;

/// `/scrub/start`: of the cluster, of a `volume`, or of the partition `id`.
pub async fn start(ctx: Ctx) -> Result<Reply, ApiError> {
    let (p, state) = (ctx.form()?, ctx.master.state());
    let mut order = Order {
        deep: p.bool_val_or("deep", false)?,
        repair: p.bool_val_or("repair", false)?,
        ..Order::default()
    };
    if p.names("volume") {
        order.volume =
            Some(state.volume_by_name(p.get("volume")).ok_or(errors::VOL_NOT_EXISTS)?.id);
    }
    if p.names("id") {
        let dp = state.data_partitions.get(&PartitionId(p.value("id")?));
        let dp = dp.filter(|dp| order.volume.is_none_or(|volume| volume == dp.vol_id));
        order.partition = Some(dp.ok_or(errors::DATA_PARTITION_NOT_EXISTS)?.partition_id);
    }
    let number = run::start(&ctx.master, ctx.route.path, order).await?;
    show(&ctx, Some(number))
}

/// `/scrub/status`: of all runs, or of one.
pub async fn status(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    show(&ctx, p.has("number").then(|| p.value("number")).transpose()?)
}

/// `/scrub/stop`. The findings so far stay.
pub async fn stop(ctx: Ctx) -> Result<Reply, ApiError> {
    let (number, wall) = (ctx.form()?.value::<u64>("number")?, ctx.master.env.wall().secs());
    run::change(&ctx.master, ctx.route.path, |_, scrub| {
        let run = scrub
            .runs
            .iter_mut()
            .find(|run| run.number == number)
            .ok_or_else(|| unknown(number))?;
        run.stopped |= run.ended.is_none();
        run.ended.get_or_insert(wall);
        Ok(())
    })
    .await?;
    show(&ctx, Some(number))
}

/// `/scrub/set`: changes the settings that are named.
pub async fn set(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let within = |key: &str, range: RangeInclusive<u64>, old: u64| match p.value_or(key, old)? {
        value if range.contains(&value) => Ok(value),
        value => Err(ApiError::param(format!(
            "{key} must be from {} to {}, not {value}",
            range.start(),
            range.end()
        ))),
    };
    run::change(&ctx.master, ctx.route.path, |_, scrub| {
        let it = &mut scrub.settings;
        it.interval_hours = within("intervalHours", HOURS, it.interval_hours)?;
        it.deep_interval_hours = within("deepIntervalHours", HOURS, it.deep_interval_hours)?;
        it.scrub_mib = within("scrubMiB", MIB, it.scrub_mib)?;
        it.verify_mib = within("verifyMiB", MIB, it.verify_mib)?;
        it.disk_mib = within("diskMiB", MIB, it.disk_mib)?;
        Ok(())
    })
    .await?;
    let view = complete(&ctx, StatusView::of(&ctx.master.state(), None));
    ctx.answer(&view, view.settings_text())
}

fn show(ctx: &Ctx, number: Option<u64>) -> Result<Reply, ApiError> {
    let state = ctx.master.state();
    let find = |number| {
        let mut runs = state.scrub.iter().flat_map(|scrub| &scrub.runs);
        runs.find(|run| run.number == number).ok_or_else(|| unknown(number))
    };
    let view = complete(ctx, StatusView::of(&state, number.map(find).transpose()?));
    let rest = number.is_none().then(|| view.backlog_text() + &view.settings_text());
    ctx.answer(&view, view.text() + &rest.unwrap_or_default())
}

fn complete(ctx: &Ctx, view: StatusView) -> StatusView {
    let suspected = ctx.master.live().features.scrub.short.len();
    view.at(&ctx.master.state(), ctx.master.env.wall().secs(), suspected)
}

fn unknown(number: u64) -> ApiError {
    ApiError::param(format!("no scrub has the number {number}"))
}
