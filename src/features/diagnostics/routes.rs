//! The diagnostic routes. Each gives text, or JSON with `format=json` or a header `Accept` for
//! JSON.

mod restart_plan;
mod small_disks;
mod stopping;

pub use stopping::{ok_to_stop, prepare_restart};

use super::rules::why::Answer;
use super::rules::{fsck, why};
use super::views::{FsckReply, FsckView, HealthView, Overview, ZoneView};
use super::{rules, run};
use crate::api::handlers::named::{self, Among};
use crate::api::handlers::{look, racks};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::features::diagnostics::rules::tolerance;
use crate::ids::PartitionId;
use crate::model::{InternedList, Move, PartitionKind, QuietKind, Silence};
use crate::plan::cluster::records::record_of;
use crate::plan::moves::precedence;
use crate::plan::moves::precedence::waits_behind;
use crate::view::autopilot::{outage_text, wait_text};
use crate::view::health_code::Code;
use crate::view::units::count;
use crate::wire::reply::{ApiError, errors};

const FORMAT: Input = may("format", Text);

pub const ROUTES: &[Route] = &[
    open("/health", GET, Leader, Read, Reader, "list health problems and the failures tolerated")
        .reads(&[FORMAT])
        .to(&health),
    open(
        "/okToStop",
        GET,
        Leader,
        Read,
        Reader,
        "check whether nodes or masters can stop together",
    )
    .reads(&[may("addr", Text), may("rack", Text), may("zone", Text)])
    .reads(STOPPING)
    .reads(&[may("reserve", Bool)])
    .unless("reserve", &["", "false"], Operator)
    .to(&ok_to_stop),
    open("/why", GET, Leader, Read, Reader, "explain one partition, volume, node or move")
        .reads(&[
            may("dataPartition", U64),
            may("metaPartition", U64),
            may("volume", Text),
            may("node", Text),
            may("move", U64),
            FORMAT,
        ])
        .to(&why),
    open("/fsck", GET, Leader, Read, Reader, "check that metadata, raft groups and nodes agree")
        .reads(&[may("volume", Text), FORMAT])
        .to(&fsck),
    route(
        "/prepareRestart",
        GET_POST,
        Leader,
        Change,
        Operator,
        "move clients and raft leaders off a storage node",
    )
    .waits_for_nodes()
    .reads(&[must("addr", Text)])
    .reads(STOPPING)
    .own_ticket("master:preparerestart")
    .to(&prepare_restart),
    open("/restartPlan", GET, Leader, Read, Reader, "list the steps of a rolling restart")
        .reads(&[may("addr", Text), may("rack", Text), may("zone", Text), may("machines", Bool)])
        .to(&restart_plan::restart_plan),
    open(
        "/smallDisks",
        GET,
        Leader,
        Read,
        Reader,
        "list the data nodes on which a moved replica may get a smaller size",
    )
    .reads(&[may("volume", Text)])
    .to(&small_disks::small_disks),
    open(
        "/maintenance",
        GET_POST,
        Leader,
        Change,
        Operator,
        "put a node, rack or zone into maintenance for a period",
    )
    .reads(&[may("node", Text), may("rack", Text), may("zone", Text)])
    .reads(QUIET)
    .dry_runs()
    .to(&maintenance),
    open(
        "/mute",
        GET_POST,
        Leader,
        Change,
        Operator,
        "temporarily hide the present cases of a code from /health",
    )
    .reads(&[must("code", Text)])
    .reads(QUIET)
    .dry_runs()
    .to(&mute),
    open("/overview", GET, Leader, Read, Reader, "masters, zones and nodes").to(&overview),
];

/// Unless `keepWritable` is false, the answer is no where a volume would be left without a writable partition.
const STOPPING: &[Input] = &[may("keepWritable", Bool), may("allowStalls", Bool), FORMAT];

/// How long, why, and whether it is over.
const QUIET: &[Input] = &[may("for", Text), may("reason", Text), may("end", Bool), FORMAT];

/// An hour, and 30 days.
const QUIET_SECS: i64 = 3_600;
const QUIET_SECS_MAX: i64 = 30 * 86_400;

/// `/health`.
pub async fn health(ctx: Ctx) -> Result<Reply, ApiError> {
    let ((health, incidents), masters) = (run::incidents(&ctx.master).await, ctx.master.members());
    let mut view = look(&ctx, |cluster| HealthView::of(cluster, health, &masters));
    view.tell(incidents);
    view.tolerate(ctx.master.live().features.tolerance.values().copied());
    let voters = named::voters(&ctx).await;
    let up = Vec::from_iter(voters.iter().filter(|it| it.is_up).map(|it| it.machine.as_str()));
    look(&ctx, |cluster| {
        let racks = tolerance::of_masters(cluster, (&up, voters.len()), |it| it);
        view.mind_masters(racks, tolerance::of_masters(cluster, (&up, voters.len()), |it| it.zone));
    });
    view.node_versions = ctx.master.node_releases.counts(ctx.master.env.wall().secs());
    view.client_versions = ctx.master.client_releases.counts(ctx.master.env.wall().secs());
    ctx.verdict(&view, view.text())
}

/// `/maintenance`.
pub async fn maintenance(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let state = ctx.master.state();
    if let Some(rack) = p.optional("rack").filter(|_| !p.has("node")) {
        let nodes =
            named::all(&ctx, &racks::machines(&ctx, rack, p.optional("zone"))?, Among::Storage)
                .await?;
        return be_quiet(&ctx, &format!("rack {rack}"), QuietKind::Node, nodes).await;
    }
    let (kind, names) = match (p.optional("node"), p.optional("zone")) {
        (Some(node), None) if !p.has("rack") => {
            // A master has no maintenance, but its stop can be approved.
            let ends = p.bool_val_or("end", false)?;
            let among = if ends { Among::StorageAndMasters } else { Among::Storage };
            (QuietKind::Node, named::all(&ctx, node, among).await?)
        }
        (None, Some(zone)) if state.zone_names().any(|known| known == zone) => {
            (QuietKind::Zone, vec![zone.to_owned()])
        }
        (None, Some(zone)) => return Err(ApiError::param(format!("there is no zone {zone:?}"))),
        _ => return Err(ApiError::param("specify either a node, a rack or a zone")),
    };
    be_quiet(&ctx, &names.join(", "), kind, names).await
}

/// `/mute`.
pub async fn mute(ctx: Ctx) -> Result<Reply, ApiError> {
    let code = ctx.form()?.required("code")?.to_ascii_uppercase();
    if Code::parse(&code).is_none() {
        let all = Vec::from_iter(Code::ALL.iter().map(|it| it.text()));
        return Err(ApiError::param(format!("code must be one of {}", all.join(", "))));
    }
    be_quiet(&ctx, &code, QuietKind::Code, vec![code.clone()]).await
}

async fn be_quiet(
    ctx: &Ctx,
    name: &str,
    kind: QuietKind,
    members: Vec<String>,
) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let secs = if p.bool_val_or("end", false)? { 0 } else { p.secs("for")?.unwrap_or(QUIET_SECS) };
    if secs > QUIET_SECS_MAX {
        return Err(ApiError::param(format!(
            "for must be at most 30 days, found {:?}",
            p.get("for")
        )));
    }
    let reason = p.optional("reason").unwrap_or_default().to_owned();
    let code = Code::parse(name).filter(|_| kind == QuietKind::Code);
    let muted = code.map(|it| run::to_mute(&ctx.master, it)).unwrap_or_default();
    let said = match (secs, kind) {
        (0, _) => format!("{name} is no longer muted or in maintenance"),
        (_, QuietKind::Code) => format!(
            "{name} is muted for {}: this hides its current {}; new ones are shown",
            rules::age(secs.unsigned_abs()),
            count(muted.count.unwrap_or_default(), "case")
        ),
        _ => format!("{name} is in maintenance for {}", rules::age(secs.unsigned_abs())),
    };
    if secs == 0
        && !members.iter().any(|it| ctx.master.state().quiets.contains_key(&(kind, it.clone())))
    {
        return Err(ApiError::param(format!("{name} is neither muted nor in maintenance")));
    }
    let mut quiet = Silence { kind, reason, by: ctx.caller.text(), ..Silence::default() };
    quiet.muted = muted;
    let all: Vec<Silence> =
        members.into_iter().map(|name| Silence { name, ..quiet.clone() }).collect();
    run::leave_out(&ctx.master, &all, secs).await?;
    ctx.answer(&said, format!("{said}\n"))
}

/// `/fsck`: of one volume, or of all and of what belongs to none.
pub async fn fsck(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (reports, checked) = {
        let live = ctx.master.live();
        (live.reports.clone(), live.checks.found().clone())
    };
    let moment = ctx.master.moment();
    let cluster = moment.view(&reports);
    let by_name = |name| moment.state.volume_by_name(name).ok_or(errors::VOL_NOT_EXISTS);
    let volume = p.optional("volume").map(by_name).transpose()?;
    let (partitions, found) = match volume {
        Some(volume) => fsck::of_volume(&cluster, volume),
        None => fsck::of_all(&cluster, &checked),
    };
    let skipped = fsck::skipped(&moment.state, volume.map(|it| it.id));
    let checked =
        FsckView::of(partitions.saturating_sub(skipped), found).with_volumes(&moment.state);
    let view = FsckReply { checked, skipped, members_unknown: fsck::without_members(&cluster) };
    ctx.verdict(&view, view.text())
}

/// `/overview`.
pub async fn overview(ctx: Ctx) -> Result<Reply, ApiError> {
    let moment = ctx.master.moment();
    let live = ctx.master.live();
    Ok(Reply::ok(&Overview {
        name: ctx.master.config.cluster_name.clone(),
        masters: ctx.master.members(),
        zones: ZoneView::all(&moment.view(&live.reports)),
    }))
}

/// `/why`.
pub async fn why(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let asked = ["dataPartition", "metaPartition", "volume", "node", "move"];
    let given: Vec<&str> = asked.into_iter().filter(|key| p.has(key)).collect();
    let [key] = given[..] else {
        return Err(ApiError::param(format!("specify exactly one of {}", asked.join(", "))));
    };
    let number = if matches!(key, "volume" | "node") { 0 } else { p.value::<u64>(key)? };
    let addr =
        if key == "node" { named::one(&ctx, p.get(key), Among::All).await? } else { String::new() };
    let (moment, masters) = (ctx.master.moment(), ctx.master.members());
    let answer = {
        let live = ctx.master.live();
        let (cluster, state) = (moment.view(&live.reports), &moment.state);
        let waits =
            |mv: &Move| live.moves.waits_for(mv).map(ToString::to_string).unwrap_or_default();
        match key {
            "dataPartition" => state
                .data_partitions
                .get(&PartitionId(number))
                .map(|dp| why::data_partition(&cluster, dp, &waits)),
            "metaPartition" => state
                .meta_partitions
                .get(&PartitionId(number))
                .map(|mp| why::meta_partition(&cluster, mp, &waits)),
            "volume" => state.volume_by_name(p.get(key)).map(|volume| {
                let misplaced = live.features.misplaced.get(&volume.id);
                why::volume(&cluster, volume).with_misplaced(misplaced.map_or(&[], Vec::as_slice))
            }),
            "node" => state
                .data_node_by_addr(&addr)
                .map(|node| why::data_node(&cluster, node))
                .or_else(|| {
                    state.meta_node_by_addr(&addr).map(|node| why::meta_node(&cluster, node))
                })
                .or_else(|| why::other_node(&cluster, &addr, &live.features.outages(&cluster)))
                .or_else(|| masters.iter().find(|it| it.addr == addr).map(Answer::of_master)),
            _ => why::move_numbered(&cluster, number)
                .map(|mv| why::a_move(&cluster, mv, &waits))
                .or_else(|| {
                    let (first, it) =
                        precedence::all_displaced(state).find(|it| it.1.mv.number == number)?;
                    Some(why::a_move(&cluster, &it.mv, &|_| waits_behind(first).to_string()))
                })
                .or_else(|| Some(why::past_move(&cluster, state.past_moves.get(&number)?))),
        }
    };
    let mut answer =
        answer.ok_or_else(|| ApiError::param(format!("there is no {key} {:?}", p.get(key))))?;
    let (shared, record) = (ctx.master.live().features.autopilot.clone(), record_of(&moment.state));
    let (status, id) = (shared.status(), PartitionId(number));
    let of_partition = |kind, hosts: &InternedList<String>| {
        let need = shared
            .pilot
            .lock()
            .reason_of(&record, (kind, id))
            .filter(|_| !moment.state.moves.contains_key(&(kind, id)));
        let awaited =
            hosts.iter().find(|host| record.outages.get(*host).is_some_and(|it| !it.is_lost));
        need.map(|(cause, reason)| wait_text(cause, &reason))
            .or(awaited.map(|it| format!("{it}: {}", outage_text(&record, &status, it))))
    };
    answer.because.extend(match key {
        "dataPartition" => {
            of_partition(PartitionKind::Data, &moment.state.data_partitions[&id].hosts)
        }
        "metaPartition" => {
            of_partition(PartitionKind::Meta, &moment.state.meta_partitions[&id].hosts)
        }
        _ => record.outages.contains_key(&addr).then(|| outage_text(&record, &status, &addr)),
    });
    ctx.answer(&answer, answer.text())
}
