//! The routes of the autopilot.

use super::run;
use super::views::{PlanView, SettingsView, StatusView};
use crate::api::handlers::look;
use crate::api::handlers::named::{self, Among};
use crate::api::routing::params::Params;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::api::routing::typed::{self, Selector};
use crate::master::rehearsal::with_snapshot;
use crate::model::{Duty, DutyMode, Hold, Outage};
use crate::plan::autopilot::WhatIf;
use crate::plan::cluster::records::record_of;
use crate::view::units::age;
use crate::wire::reply::{ApiError, quoted};
use std::ops::RangeInclusive;

const FORMAT: Input = may("format", Text);
const TICKET: &str = "master:autopilot";

pub const ROUTES: &[Route] = &[
    open("/autopilot", GET, Leader, Read, Reader, "modes, brakes and progress of the autopilot")
        .reads(&[FORMAT])
        .to(&status),
    open(
        "/autopilot/plan",
        GET,
        Leader,
        Read,
        Reader,
        "preview all moves, optionally with nodes added or lost",
    )
    .reads(&[may("duty", Text), may("without", Text), may("add", U64), may("zone", Text), FORMAT])
    .strict()
    .to(&plan),
    open(
        "/autopilot/snapshot",
        GET,
        Leader,
        Read,
        Reader,
        "download the layout and sizes, for a rehearsal",
    )
    .to(&snapshot),
    route(
        "/autopilot/set",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the modes and budgets of the autopilot",
    )
    .reads(&[
        may("duty", Text),
        may("mode", Text),
        may("wait", Text),
        may("nodeCopies", U64),
        may("diskCopies", U64),
        may("balanceGiB", U64),
        may("window", Text),
        may("healPairs", Bool),
        FORMAT,
    ])
    .own_ticket(TICKET)
    .strict()
    .dry_runs()
    .to(&set),
    route(
        "/autopilot/run",
        GET_POST,
        Leader,
        Change,
        Operator,
        "run duties once, whatever their mode",
    )
    .reads(&[must("duty", Text), FORMAT])
    .own_ticket(TICKET)
    .strict()
    .dry_runs()
    .to(&run_once),
    route(
        "/autopilot/hold",
        GET_POST,
        Leader,
        Change,
        Operator,
        "keep the autopilot from starting anything for a period",
    )
    .reads(&[may("for", Text), may("reason", Text), may("end", Bool), FORMAT])
    .own_ticket(TICKET)
    .strict()
    .dry_runs()
    .to(&hold),
    route(
        "/autopilot/approve",
        GET_POST,
        Leader,
        Change,
        Operator,
        "confirm that unreachable nodes are lost, however many have failed",
    )
    .reads(&[may("node", Text), may("rack", Text), may("zone", Text), FORMAT])
    .own_ticket(TICKET)
    .strict()
    .dry_runs()
    .to(&approve),
];

pub const WAIT_SECS: RangeInclusive<u64> = 60..=7 * 86_400;
const HOLD_SECS: RangeInclusive<u64> = 1..=30 * 86_400;
const HOLD_SECS_DEFAULT: u64 = 3_600;
pub const COPIES: RangeInclusive<u64> = 1..=64;
pub const BALANCE_GIB: RangeInclusive<u64> = 0..=1 << 30;
pub const ADDED_NODES: RangeInclusive<u64> = 0..=1_000;
const REASON_BYTES_MAX: usize = 256;

async fn status(ctx: Ctx) -> Result<Reply, ApiError> {
    let status = ctx.master.live().features.autopilot.status();
    let view = look(&ctx, |it| {
        StatusView::of(&record_of(it.state), &status, it.wall_secs).with_reports(it, &status)
    });
    ctx.answer(&view, view.text())
}

async fn plan(ctx: Ctx) -> Result<Reply, ApiError> {
    let (p, state) = (ctx.form()?, ctx.master.state());
    // A bad format should not cost a whole preview.
    ctx.wants_json()?;
    let enabled = Duty::PLANNED
        .into_iter()
        .filter(|it| record_of(&state).mode(*it) != DutyMode::Off)
        .collect();
    let what_if = WhatIf {
        duties: p.optional("duty").map_or(Ok(enabled), planned_duties)?,
        without: match p.optional("without") {
            Some(list) => named::all(&ctx, list, Among::Storage).await?,
            None => Vec::new(),
        },
        add: number(&p, "add", ADDED_NODES)?.unwrap_or_default() as usize,
        zone: p.get("zone").to_owned(),
    };
    let has_model =
        state.data_nodes.values().any(|it| ["", it.effective_zone_name()].contains(&p.get("zone")));
    if !has_model && (what_if.add > 0 || p.has("zone")) {
        return Err(ApiError::param(format!(
            "zone {} has no data node to model new ones on",
            quoted(&what_if.zone)
        )));
    }
    let view = PlanView::of(&run::preview(&ctx.master, what_if).await?);
    ctx.answer(&view, view.text())
}

async fn snapshot(ctx: Ctx) -> Result<Reply, ApiError> {
    let voters = named::voters(&ctx).await;
    let file = with_snapshot(&ctx.master, |mut it| {
        it.world.masters = voters;
        it.write()
    });
    Ok(Reply::raw("application/gzip", file.await?))
}

async fn set(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let modes = match (p.optional("duty"), p.optional("mode")) {
        (Some(named), Some(word)) => Some((duties(named)?, mode(word)?)),
        (None, None) => None,
        _ => return Err(ApiError::param("specify both duty and mode")),
    };
    let (wait, gib) = (secs(&p, "wait", WAIT_SECS)?, number(&p, "balanceGiB", BALANCE_GIB)?);
    let (per_node, per_disk) =
        (number(&p, "nodeCopies", COPIES)?, number(&p, "diskCopies", COPIES)?);
    let window = p.optional("window").map(window).transpose()?;
    let pairs = p.has("healPairs").then(|| p.bool_val_or("healPairs", false)).transpose()?;
    let record = run::change(&ctx.master, ctx.route.path, |record| {
        record.healing.heals_pairs = pairs.unwrap_or(record.healing.heals_pairs);
        let it = &mut record.settings;
        if let Some((duties, mode)) = &modes {
            it.set_mode(duties, *mode);
            record.passes.retain(|duty| !duties.contains(duty));
        }
        it.wait_secs = wait.unwrap_or(it.wait_secs);
        it.node_copies = per_node.map_or(it.node_copies, |copies| copies as u32);
        it.disk_copies = per_disk.map_or(it.disk_copies, |copies| copies as u32);
        it.balance_gib = gib.unwrap_or(it.balance_gib);
        it.window = window.unwrap_or(it.window);
        Ok(())
    });
    let record = record.await?;
    let view = SettingsView::of(&record);
    ctx.answer(&view, view.modes_text() + &view.text())
}

async fn run_once(ctx: Ctx) -> Result<Reply, ApiError> {
    let duties = planned_duties(ctx.form()?.required("duty")?)?;
    run::change(&ctx.master, ctx.route.path, |record| {
        record.passes.extend(&duties);
        Ok(())
    })
    .await?;
    let names: Vec<&str> = duties.iter().map(|it| it.text()).collect();
    say(
        &ctx,
        format!(
            "running until nothing is left to do: {}; for progress: cfs-master ctl autopilot",
            names.join(", ")
        ),
    )
}

async fn hold(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (secs, reason) =
        (secs(&p, "for", HOLD_SECS)?.unwrap_or(HOLD_SECS_DEFAULT), p.get("reason").to_owned());
    if reason.len() > REASON_BYTES_MAX {
        return Err(ApiError::param(format!("reason must be at most {REASON_BYTES_MAX} bytes")));
    }
    let until = ctx.master.env.wall().secs().saturating_add_unsigned(secs);
    let hold = (!p.bool_val_or("end", false)?).then_some(Hold { until, reason });
    run::change(&ctx.master, ctx.route.path, |record| {
        record.hold.clone_from(&hold);
        Ok(())
    })
    .await?;
    match hold {
        Some(_) => say(
            &ctx,
            format!("the autopilot starts nothing for {}; moves in flight continue", age(secs)),
        ),
        None => say(&ctx, "the autopilot is not on hold".to_owned()),
    }
}

async fn approve(ctx: Ctx) -> Result<Reply, ApiError> {
    let mut nodes = named::selected(&ctx, "node", Among::Storage).await?;
    // A rack or zone stands for those of its nodes that have an outage. A node without replicas never has one.
    let (state, p) = (ctx.master.state(), ctx.form()?);
    let outages = &record_of(&state).outages;
    let is_place =
        typed::list(p.get("node")).all(|it| !matches!(Selector::of(it), Selector::Node(_)));
    let holds =
        |it: &str| state.data_partition_count_on(it) + state.meta_partition_count_on(it) > 0;
    if nodes.iter().any(|it| outages.contains_key(it)) {
        nodes.retain(|it| outages.contains_key(it) || (!is_place && holds(it)));
    }
    let record = run::change(&ctx.master, ctx.route.path, |record| {
        nodes.iter().try_for_each(|addr| {
            let unknown = || {
                ApiError::param(format!(
                    "{addr} is not known to be unreachable, or has no replicas"
                ))
            };
            let outage = record.outages.get_mut(addr).ok_or_else(unknown)?;
            *outage = Outage { is_lost: true, is_approved: true, brake: None, ..*outage };
            Ok(())
        })
    });
    let next = match record.await? {
        it if it.allows(Duty::Heal) => "their replicas will be replaced",
        it if it.mode(Duty::Heal) == DutyMode::On => {
            "their replicas will be replaced when the hold ends"
        }
        _ => "to replace their replicas: cfs-master ctl autopilot run heal",
    };
    say(&ctx, format!("approved as lost: {}; {next}", nodes.join(", ")))
}

fn say(ctx: &Ctx, text: String) -> Result<Reply, ApiError> {
    ctx.answer(&text, format!("{text}\n"))
}

fn must_be(key: &str, what: &str, found: &str) -> ApiError {
    ApiError::param(format!("{key} must be {what}, found {}", quoted(found)))
}

fn duties(text: &str) -> Result<Vec<Duty>, ApiError> {
    let words = typed::keyword(text);
    let named: Option<Vec<Vec<Duty>>> = typed::list(&words).map(Duty::list).collect();
    let named = named.filter(|it| !it.is_empty());
    named.map(|it| it.concat()).ok_or_else(|| must_be("duty", Duty::EXPECTED, text))
}

/// Those that can be planned, or run to an end.
fn planned_duties(text: &str) -> Result<Vec<Duty>, ApiError> {
    let mut named = duties(text)?;
    named.retain(|it| Duty::PLANNED.contains(it));
    Some(named).filter(|it| !it.is_empty()).ok_or_else(|| {
        ApiError::param("slow has no plan and no end")
            .more("for its advice: cfs-master ctl autopilot")
    })
}

pub fn mode(text: &str) -> Result<DutyMode, ApiError> {
    DutyMode::ALL
        .into_iter()
        .find(|it| it.text() == typed::keyword(text))
        .ok_or_else(|| must_be("mode", "off, advise or on", text))
}

fn number(p: &Params, key: &str, range: RangeInclusive<u64>) -> Result<Option<u64>, ApiError> {
    match p.has(key).then(|| p.value::<u64>(key)).transpose()? {
        Some(value) if !range.contains(&value) => {
            Err(must_be(key, &format!("from {} to {}", range.start(), range.end()), p.get(key)))
        }
        value => Ok(value),
    }
}

fn secs(p: &Params, key: &str, range: RangeInclusive<u64>) -> Result<Option<u64>, ApiError> {
    match p.secs(key)?.map(i64::unsigned_abs) {
        Some(secs) if !range.contains(&secs) => Err(must_be(
            key,
            &format!("from {} to {}", age(*range.start()), age(*range.end())),
            p.get(key),
        )),
        secs => Ok(secs),
    }
}

/// Parses `22:00-06:00` to minutes after midnight, and `always` to `None`.
pub fn window(text: &str) -> Result<Option<(u32, u32)>, ApiError> {
    const DAY: u32 = 24 * 60;
    let minute = |time: &str| {
        let (hours, minutes) = time.trim().split_once(':')?;
        let (hours, minutes): (u32, u32) = (hours.parse().ok()?, minutes.parse().ok()?);
        ((hours, minutes) <= (24, 0) && minutes < 60).then(|| hours * 60 + minutes)
    };
    match text.split_once('-').and_then(|(from, to)| minute(from).zip(minute(to))) {
        Some((0, DAY)) => Ok(None),
        Some((from, to)) if from % DAY != to % DAY => Ok(Some((from % DAY, to % DAY))),
        _ if typed::keyword(text) == "always" => Ok(None),
        _ => {
            Err(must_be("window", "two different UTC times, such as 22:00-06:00, or always", text))
        }
    }
}
