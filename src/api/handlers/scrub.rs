//! The routes of the scrubber.

use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::ids::PartitionId;
use crate::master::replicas::replica::Replicas;
use crate::master::scrub as run;
use crate::plan::cluster::partition::is_reported;
use crate::plan::integrity::scrub::Order;
use crate::view::scrub::{StatusView, VerifierRow};
use crate::wire::reply::{ApiError, errors};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

pub const ROUTES: &[Route] = &[
    route("/scrub/start", GET_POST, Leader, Change, Operator, "compare the replicas of partitions")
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
    open(
        "/scrub/atRisk",
        GET,
        Leader,
        Read,
        Reader,
        "the extents of a partition that a restart since a time may have damaged",
    )
    .reads(&[must("id", U64), must("since", U64)])
    .waits_for_nodes()
    .to(&at_risk),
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
        may("masterMiB", U64),
        may("scrubDiskMiB", U64),
        may("metaHttpPort", U64),
        may("format", Text),
    ])
    .own_ticket("master:scrub")
    .dry_runs()
    .to(&set),
    open("/verifier/list", GET, Leader, Read, Reader, "the verifier of each data node")
        .to(&verifiers),
    route(
        "/verifier/set",
        GET_POST,
        Leader,
        Change,
        Admin,
        "enable verifiers, or disable them with port 0",
    )
    .reads(&[must("port", U64), may("newKey", Bool)])
    .own_ticket("master:scrub")
    .strict()
    .dry_runs()
    .to(&set_verifiers),
    route("/verifier/key", GET, Leader, Read, Admin, "the key that masters share with verifiers")
        .own_ticket("master:scrub")
        .to(&verifier_key),
];

/// Up to ten years; 0 switches a schedule off.
const HOURS: RangeInclusive<u64> = 0..=87_600;
/// MiB/s.
const MIB: RangeInclusive<u64> = 1..=1_000_000;
const PORT: RangeInclusive<u64> = 0..=65_535;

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

/// `/scrub/atRisk`: those that were written since then, unix seconds. A host lists the time of an overwrite, or of a
/// write to a tiny extent, only after its restart.
async fn at_risk(ctx: Ctx) -> Result<Reply, ApiError> {
    let (p, master) = (ctx.form()?, &ctx.master);
    let (id, since) =
        (PartitionId(p.value("id")?), i64::try_from(p.value::<u64>("since")?).unwrap_or(i64::MAX));
    let (moment, reports) = (master.moment(), master.reports());
    let dp = moment.state.data_partitions.get(&id).ok_or(errors::DATA_PARTITION_NOT_EXISTS)?;
    let is_up = |host: &&String| is_reported(&moment.view(&reports), &**dp, host);
    let hosts = Vec::from_iter(dp.hosts.iter().filter(is_up).cloned());
    let has_stayed_up =
        |host: &String| reports.data_node(host).is_some_and(|it| it.start_time < since);
    if hosts.len() == dp.hosts.len() && hosts.iter().all(has_stayed_up) {
        return Ok(Reply::ok(&[0_u64; 0]));
    }
    let listings = Replicas { master, id }.listings(&hosts).await?;
    if !listings.iter().any(|it| it.is_complete) {
        return Err(ApiError::internal("no replica could list all its extents"));
    }
    let mut extents = BTreeSet::new();
    for it in &listings {
        let is_written = |id: &u64| it.bytes(*id) > 0 && it.modified(*id) >= Some(since);
        extents.extend(it.extents.keys().copied().filter(is_written));
    }
    Ok(Reply::ok(&extents))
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
    let within = |key, range, old| within(key, range, p.value_or(key, old)?);
    run::change(&ctx.master, ctx.route.path, |_, scrub| {
        scrub.is_deep_chosen |= p.has("deepIntervalHours");
        let it = &mut scrub.settings;
        it.interval_hours = within("intervalHours", HOURS, it.interval_hours)?;
        it.deep_interval_hours = within("deepIntervalHours", HOURS, it.deep_interval_hours)?;
        it.scrub_mib = within("scrubMiB", MIB, it.scrub_mib)?;
        it.verify_mib = within("verifyMiB", MIB, it.verify_mib)?;
        it.disk_mib = within("diskMiB", MIB, it.disk_mib)?;
        let it = &mut scrub.reading;
        it.master_mib = within("masterMiB", MIB, it.master_mib)?;
        it.scrub_disk_mib = within("scrubDiskMiB", MIB, it.scrub_disk_mib)?;
        it.meta_http_port = within("metaHttpPort", PORT, it.meta_http_port.into())? as u16;
        Ok(())
    })
    .await?;
    let view = complete(&ctx, StatusView::of(&ctx.master.state(), None));
    ctx.answer(&view, view.settings_text())
}

fn within(key: &str, range: RangeInclusive<u64>, value: u64) -> Result<u64, ApiError> {
    let refusal =
        || format!("{key} must be from {} to {}, not {value}", range.start(), range.end());
    range.contains(&value).then_some(value).ok_or_else(|| ApiError::param(refusal()))
}

async fn verifiers(ctx: Ctx) -> Result<Reply, ApiError> {
    let (state, known) = (ctx.master.state(), ctx.master.verifiers());
    let is_enabled = state.scrubber().reading.verifier_port != 0;
    let rows = state.data_nodes.values().filter(|_| is_enabled).map(|node| {
        let it = known.get(&node.addr);
        VerifierRow {
            node: node.addr.clone(),
            error: it.map_or("not checked yet".into(), |it| it.error.clone().unwrap_or_default()),
            bytes_hashed: it.map_or(0, |it| it.bytes_hashed),
        }
    });
    Ok(Reply::ok(&Vec::from_iter(rows)))
}

async fn set_verifiers(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (port, new_key) =
        (within("port", PORT, p.value("port")?)? as u16, p.bool_val_or("newKey", false)?);
    run::verifiers::set(&ctx.master, ctx.route.path, port, new_key).await?;
    Ok(Reply::ok(&if port == 0 { "verifiers are disabled" } else { "verifiers are enabled" }))
}

async fn verifier_key(ctx: Ctx) -> Result<Reply, ApiError> {
    match ctx.master.state().scrubber().reading.verifier_key.as_str() {
        "" => {
            Err(ApiError::param("there is no key yet").more("run: cfs-master ctl verifier enable"))
        }
        key => Ok(Reply::ok(&key)),
    }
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
    let suspected = ctx.master.live().scrub.short.len();
    view.at(&ctx.master.state(), ctx.master.env.wall().secs(), suspected)
}

fn unknown(number: u64) -> ApiError {
    ApiError::param(format!("no scrub has the number {number}"))
}
