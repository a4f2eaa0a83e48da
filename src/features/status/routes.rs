//! The routes under `/status`. They reply with JSON only; `ctl` and the console render it.

pub(crate) mod console;

use super::run::{drain_ends, standing};
use super::views::{
    ClusterStatus, DiskRow, Event, NodeDetails, NodeRow, Order, PartitionList, PartitionRow,
    Selection, Summary, Top, VolumeRow, Work, ZoneRow,
};
use crate::api::handlers::look;
use crate::api::handlers::named::{self, Among, Pattern};
use crate::api::routing::params::Params;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::api::routing::typed::Selector;
use crate::features::status::views::events::Matcher;
use crate::ids::PartitionId;
use crate::master::group::masters::silent_from_now;
use crate::model::{PartitionKind, Volume};
use crate::plan::cluster::Cluster;
use crate::plan::volumes::findings::Found;
use crate::wire::reply::{ApiError, code, quoted};

const EVENTS: &[Input] = &[may("since", Text), may("about", Text), may("count", U32)];

/// Each may have to be resolved.
const ABOUT_WORDS_MAX: usize = 4;

pub const ROUTES: &[Route] = &[
    open("/", GET, Any, Read, Anyone, "the console for browsers").to(&console::page),
    read(
        "/status",
        "masters, capacity, counts and running work; `probe` waits for a reply from each master",
    )
    .reads(&[may("probe", Bool)])
    .to(&summary),
    read("/status/history", "one sample a minute, for the last 24 hours").to(&history),
    open(
        "/status/masters",
        GET,
        Any,
        Read,
        Reader,
        "state, version, term and index of each master; needs no quorum",
    )
    .to(&masters),
    read("/status/events", "up to 10,000 events, oldest first; requests need the operator role")
        .reads(EVENTS)
        .to(&events),
    open(
        "/status/ownEvents",
        GET,
        Any,
        Read,
        Reader,
        "the events that this master knows; needs no quorum",
    )
    .reads(EVENTS)
    .to(&events),
    read("/status/top", "the busiest volumes, data partitions and disks")
        .reads(&[may("count", U32)])
        .to(&top),
    read("/status/zones", "usage and growth of all zones").to(&zones),
    read("/status/nodes", "state and usage of all nodes, or of those on a host")
        .reads(&[may("addr", Text)])
        .to(&nodes),
    read("/status/node", "one node, with its disks and its drain")
        .reads(&[must("addr", Text)])
        .to(&node),
    read("/status/disks", "state and usage of all disks").to(&disks),
    read("/status/volumes", "state and usage of all volumes").to(&volumes),
    read("/status/volume", "state and usage of one volume")
        .reads(&[must("name", Text)])
        .to(&volume),
    read("/status/partitions", "up to 10,000 partitions, sorted by state, id, volume or used")
        .reads(&[
            may("volume", Text),
            may("node", Text),
            may("degraded", Bool),
            may("search", Text),
        ])
        .reads(&[may("sort", Text), may("reverse", Bool), may("offset", U32), may("count", U32)])
        .to(&partitions),
    read("/status/partition", "one data or meta partition, with its replicas")
        .reads(&[must("id", U64), may("meta", Bool)])
        .to(&partition),
];

const ROWS_DEFAULT: u32 = 100;
const ROWS_MAX: u32 = 10_000;

const fn read(path: &'static str, purpose: &'static str) -> Route {
    open(path, GET, Leader, Read, Reader, purpose)
}

fn found(ctx: &Ctx) -> Found {
    ctx.master.live().checks.found().clone()
}

fn flash_down(ctx: &Ctx, cluster: &Cluster<'_>) -> Vec<String> {
    ctx.master.live().features.outages(cluster).flash_nodes
}

fn named<'a>(cluster: &Cluster<'a>, name: &str) -> Result<&'a Volume, ApiError> {
    let unknown =
        || ApiError::new(code::VOL_NOT_EXISTS, format!("there is no volume {}", quoted(name)));
    cluster.state.volume_by_name(name).map(|it| &**it).ok_or_else(unknown)
}

fn unknown_node(addr: &str) -> ApiError {
    ApiError::new(code::DATA_NODE_NOT_EXISTS, format!("no node has the address {}", quoted(addr)))
}

/// Adds when each drain ends, or what holds it up.
async fn predict(ctx: &Ctx, all: Vec<&mut Work>) {
    if all.iter().all(|it| it.kind != "drain") {
        return;
    }
    let ends = drain_ends::get(&ctx.master).await.unwrap_or_default();
    look(ctx, |cluster| {
        all.into_iter().for_each(|it| {
            it.take_end(&ends, cluster.wall_secs);
            it.explain_stall(cluster, |mv| {
                ctx.master.live().moves.waits_for(mv).map(ToString::to_string)
            })
        })
    });
}

async fn summary(ctx: Ctx) -> Result<Reply, ApiError> {
    // Otherwise the leader takes seconds to notice that a master has stopped.
    let silent = match ctx.form()?.bool_val_or("probe", false)? {
        true => silent_from_now(&ctx.master).await,
        false => Vec::new(),
    };
    let (name, mut masters) = (&ctx.master.config.cluster_name, ctx.master.members());
    masters.iter_mut().for_each(|it| it.active &= !silent.contains(&it.addr));
    let autopilot = ctx.master.live().features.autopilot.clone();
    let mut summary =
        look(&ctx, |it| Summary::of(it, name, masters, &found(&ctx), &autopilot.status()));
    predict(&ctx, summary.work.iter_mut().collect()).await;
    let state = ctx.master.state();
    let access = match ctx.master.mirror.get() {
        Some(_) => String::new(),
        None if ctx.master.config.protection_off => "off: the leader has protectionOff set".into(),
        None => crate::view::protection::stage_text(&state, summary.at),
    };
    Ok(Reply::ok(&ClusterStatus::of(summary, &zone_rows(&ctx), &state, access)))
}

fn count(p: &Params) -> Result<usize, ApiError> {
    match p.value_or("count", ROWS_DEFAULT)? {
        count @ ..=ROWS_MAX => Ok(count as usize),
        _ => Err(ApiError::param(format!("count must be at most {ROWS_MAX}"))),
    }
}

fn zone_rows(ctx: &Ctx) -> Vec<ZoneRow> {
    look(ctx, |it| ZoneRow::all(it, &ctx.master.recorded.journal.growth.lock()))
}

async fn zones(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&zone_rows(&ctx)))
}

async fn masters(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&standing::of_group(&ctx.master).await))
}

async fn top(ctx: Ctx) -> Result<Reply, ApiError> {
    let count = count(&ctx.form()?)?;
    Ok(Reply::ok(&look(&ctx, |it| Top::of(it, count))))
}

/// Accepts the word itself, and the addresses that it selects.
async fn matcher<'a>(ctx: &Ctx, word: &'a str) -> Result<Matcher<'a>, ApiError> {
    Ok(match Selector::of(word) {
        Selector::Node(addr) => {
            let pattern = Pattern::of(ctx, addr).await;
            Box::new(move |it| it.eq_ignore_ascii_case(word) || pattern.matches(it))
        }
        _ => {
            let nodes = named::all(ctx, word, Among::All).await?;
            Box::new(move |it| nodes.binary_search_by_key(&it, String::as_str).is_ok())
        }
    })
}

async fn events(ctx: Ctx) -> Result<Reply, ApiError> {
    let (p, state) = (ctx.form()?, ctx.master.state());
    let since =
        p.secs("since")?.map_or(i64::MIN, |secs| ctx.master.env.wall().secs().saturating_sub(secs));
    let (about, range, has_requests) =
        (p.get("about").trim(), (since, count(&p)?), ctx.gets(Operator, ""));
    let list = |terms: &[Matcher<'_>]| {
        let journal = ctx.master.recorded.journal.events.lock();
        Event::list(&state, journal.after((0, 0)), has_requests, range, terms)
    };
    let words = Vec::from_iter(about.split_whitespace());
    if words.len() > ABOUT_WORDS_MAX {
        return Err(ApiError::param(format!("about has more than {ABOUT_WORDS_MAX} words")));
    }
    let mut found = list(&Vec::from_iter(
        words.iter().map(|word| -> Matcher<'_> { Box::new(|it| it.eq_ignore_ascii_case(word)) }),
    ));
    // Most words are no host names, and should not wait for a resolver.
    let is_ip = about.parse::<std::net::IpAddr>().is_ok();
    if is_ip || (found.is_empty() && !about.is_empty() && state.volume_by_name(about).is_none()) {
        let mut terms = Vec::new();
        for word in &words {
            terms.push(matcher(&ctx, word).await?);
        }
        found = list(&terms);
    }
    Ok(Reply::ok(&found))
}

async fn history(ctx: Ctx) -> Result<Reply, ApiError> {
    let samples = ctx.master.recorded.history.lock().last_day(ctx.master.env.wall().secs());
    Ok(Reply::ok(&samples))
}

async fn nodes(ctx: Ctx) -> Result<Reply, ApiError> {
    let mut all = look(&ctx, |it| NodeRow::all(it, &flash_down(&ctx, it)));
    if let Some(text) = ctx.form()?.optional("addr") {
        let is_meant = matcher(&ctx, text).await?;
        all.retain(|it| is_meant(&it.addr));
    }
    all.iter_mut().for_each(|it| it.version = ctx.master.node_releases.of(&it.addr));
    Ok(Reply::ok(&all))
}

async fn node(ctx: Ctx) -> Result<Reply, ApiError> {
    let addr = ctx.addr(&ctx.form()?).await?;
    let details = look(&ctx, |it| NodeDetails::of(it, &addr, &flash_down(&ctx, it)));
    let mut details = details.ok_or_else(|| unknown_node(&addr))?;
    let drains = details.disks.iter_mut().flat_map(|it| &mut it.drain).chain(&mut details.drain);
    predict(&ctx, drains.collect()).await;
    details.node.version = ctx.master.node_releases.of(&addr);
    Ok(Reply::ok(&details))
}

async fn disks(ctx: Ctx) -> Result<Reply, ApiError> {
    let all: Vec<DiskRow> = look(&ctx, |it| {
        it.state.data_nodes.values().flat_map(|node| DiskRow::all(it, node)).collect()
    });
    Ok(Reply::ok(&all))
}

async fn volumes(ctx: Ctx) -> Result<Reply, ApiError> {
    let found = found(&ctx);
    let all: Vec<VolumeRow> = look(&ctx, |it| {
        it.state.volumes.values().map(|volume| VolumeRow::of(it, &found, volume)).collect()
    });
    Ok(Reply::ok(&all))
}

async fn volume(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    look(&ctx, |it| {
        Ok(Reply::ok(&VolumeRow::of(it, &found(&ctx), named(it, p.required("name")?)?)))
    })
}

async fn partitions(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let count = count(&p)?;
    let order = match p.get("sort") {
        "" | "state" => Order::State,
        "id" => Order::Id,
        "volume" => Order::Volume,
        "used" => Order::Used,
        other => {
            return Err(ApiError::param(format!(
                "sort must be state, id, volume or used, found {}",
                quoted(other)
            )));
        }
    };
    let node = ctx.resolved(p.get("node")).await;
    look(&ctx, |cluster| {
        if !node.is_empty() && !cluster.nodes().any(|(_, addr, _)| addr == node) {
            return Err(unknown_node(&node));
        }
        let selection = Selection {
            volume: p
                .optional("volume")
                .map(|name| named(cluster, name))
                .transpose()?
                .map(|it| it.id),
            node: Some(node.as_str()).filter(|it| !it.is_empty()),
            only_degraded: p.bool_val_or("degraded", false)?,
            search: p.get("search").trim(),
            order,
            is_reversed: p.bool_val_or("reverse", false)?,
            offset: p.value_or("offset", 0u32)? as usize,
            count,
        };
        Ok(Reply::ok(&PartitionList::of(cluster, &found(&ctx), &selection)))
    })
}

async fn partition(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let id = PartitionId(p.value("id")?);
    let (kind, word) = match p.bool_val_or("meta", false)? {
        true => (PartitionKind::Meta, "meta"),
        false => (PartitionKind::Data, "data"),
    };
    let row = look(&ctx, |it| PartitionRow::of(it, (kind, id)));
    Ok(Reply::ok(
        &row.ok_or_else(|| ApiError::param(format!("there is no {word} partition {id}")))?,
    ))
}
