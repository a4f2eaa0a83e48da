//! `/okToStop` and `/prepareRestart`. Both judge by reports that are newer than the question.

use crate::api::handlers::look;
use crate::api::handlers::named::{self, Among};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::features::diagnostics::rules::stops;
use crate::features::diagnostics::rules::writable::{beyond_help, takers};
use crate::features::diagnostics::run::{self, approvals};
use crate::features::diagnostics::views::{BlockedView, RestartView, StopView, voters_without};
use crate::master::group::masters::silent_from_now;
use crate::master::replicas::probes;
use crate::mutants::mutant;
use crate::plan::cluster::maintenance::{STOP_RESERVED_SECS, announced};
use crate::plan::volumes::writes::with_unknown_host;
use crate::state::State;
use crate::wire::reply::{ApiError, printable};
use cfs_master_base::quorum::Quorum;

/// `/okToStop`: of several addresses, separated by commas, and a rack or zone, all at the same time.
pub async fn ok_to_stop(ctx: Ctx) -> Result<Reply, ApiError> {
    let addrs = named::selected(&ctx, "addr", Among::StorageAndMasters).await?;
    let p = ctx.form()?;
    let reserves = p.bool_val_or("reserve", false)? && ctx.master.mirror.get().is_none();
    let view = approve(&ctx, &addrs, |view| reserves && view.ok).await?;
    ctx.verdict(&view, view.text())
}

/// Judges a stop, and reserves it if the verdict `is_wanted`. Judges again if another was approved meanwhile.
async fn approve(
    ctx: &Ctx,
    addrs: &[String],
    is_wanted: impl Fn(&StopView) -> bool,
) -> Result<StopView, ApiError> {
    loop {
        approvals::end_restarted(&ctx.master).await;
        let seen = approvals::reserved(&ctx.master);
        let view = may_stop(ctx, addrs).await?;
        if !is_wanted(&view) {
            return Ok(view);
        }
        if approvals::reserve(&ctx.master, addrs, &seen).await? {
            return Ok(StopView { reserved_secs: STOP_RESERVED_SECS, ..view });
        }
    }
}

/// `/prepareRestart`: if the nodes may stop, steers clients away and moves raft leaders off them.
pub async fn prepare_restart(ctx: Ctx) -> Result<Reply, ApiError> {
    let addrs = named::all(&ctx, ctx.form()?.required("addr")?, Among::StorageAndMasters).await?;
    let state = ctx.master.state();
    let nodes: Vec<&str> =
        addrs.iter().map(String::as_str).filter(|addr| is_node(&state, addr)).collect();
    if nodes.is_empty() {
        return Err(ApiError::param(format!("no storage node has the address {:?}", addrs[0])));
    }
    // A refusal that no preparation can lift changes nothing.
    let can_be_prepared = |it: &StopView| {
        let gone = Vec::from_iter(it.announced.iter().map(String::as_str).chain(nodes.clone()));
        it.ok || (it.keeps_quorums() && look(&ctx, |it| beyond_help(it, &nodes, &gone).is_empty()))
    };
    let stop = approve(&ctx, &addrs, can_be_prepared).await?;
    let reserved_secs = stop.reserved_secs;
    let mut view = RestartView { ok: false, led: 0, leads: 0, stop };
    if reserved_secs > 0 {
        run::note_restart(&ctx.master).await?;
        run::steering::withdraw(&ctx.master, &nodes).await;
        if !view.stop.ok {
            view.stop = may_stop(&ctx, &addrs).await?;
        }
    }
    if view.stop.ok && reserved_secs > 0 {
        let relieved = nodes.into_iter().map(|addr| run::relieve_of_leaders(&ctx.master, addr));
        for (led, leads) in futures::future::join_all(relieved).await {
            (view.led, view.leads) = (view.led + led, view.leads + leads);
        }
        view.stop = may_stop(&ctx, &addrs).await?;
        view.ok = view.stop.ok && view.leads == 0;
    }
    view.stop.reserved_secs = reserved_secs;
    ctx.verdict(&view, view.text())
}

fn is_node(state: &State, addr: &str) -> bool {
    state.data_node_by_addr(addr).is_some() || state.meta_node_by_addr(addr).is_some()
}

async fn may_stop(ctx: &Ctx, addrs: &[String]) -> Result<StopView, ApiError> {
    let (master, keeps_writable) = (&ctx.master, ctx.form()?.bool_val_or("keepWritable", true)?);
    let pairs_may_stall = ctx.form()?.bool_val_or("allowStalls", false)?;
    let stopping: Vec<&str> = addrs.iter().map(String::as_str).collect();
    let announced =
        look(ctx, |it| Vec::from_iter(announced(it, &stopping).into_iter().map(str::to_owned)));
    let mut reserved = Vec::from_iter(announced.iter().map(String::as_str));
    reserved.retain(|_| !mutant!("an approved stop reserves nothing"));
    let has_master = master.members().iter().any(|it| addrs.contains(&it.addr));
    let masters = async { if has_master { silent_from_now(master).await } else { Vec::new() } };
    let witnesses = run::hear_witnesses(master, &stopping, &reserved);
    let (failed, silent_masters, ()) =
        futures::future::join3(witnesses, masters, probes::before_stop(master, &stopping)).await;
    let down = failed.keys().map(|(_, addr)| addr).chain(&silent_masters).map(String::as_str);
    let down: Vec<&str> =
        down.filter(|addr| !stopping.contains(addr)).chain(reserved.clone()).collect();
    let gone = [&stopping[..], &down].concat();

    let (moment, reports) = (master.moment(), master.reports());
    let cluster = moment.view(&reports);
    let (left, voters) = voters_without(&master.members(), &gone);
    let masters_blocked = has_master && !Quorum::new(left, voters).holds();
    let (partitions, mut blocked) = stops::blocked_without(&cluster, &stopping, &gone);
    blocked.retain(|it| !(pairs_may_stall && it.only_stalls(&cluster)));
    let takers = takers(&cluster, &stopping, &gone);
    let unwritable = Vec::from_iter(
        takers.iter().filter(|it| it.partition().is_none()).map(|it| it.volume.name.clone()),
    );
    let has_node = addrs.iter().any(|addr| is_node(&moment.state, addr));
    let unadopted = has_node && stops::is_in_doubt(&cluster, &stopping, &gone);
    let mut moved = with_unknown_host(&cluster, &stopping);
    moved.retain(|_| keeps_writable);
    let ok = blocked.is_empty()
        && moved.is_empty()
        && !masters_blocked
        && !unadopted
        && (unwritable.is_empty() || !keeps_writable);
    let could_alone = |addr: &&&str| {
        stops::blocked_without(&cluster, &[**addr], &[&down[..], &[**addr]].concat()).1.is_empty()
    };
    let alone = match blocked.is_empty() || stopping.len() == 1 || masters_blocked {
        true => Vec::new(),
        false => stopping.iter().filter(could_alone).map(|addr| (*addr).to_owned()).collect(),
    };
    let restarting = master.live().features.relieved.restarting(&cluster);
    let loading = restarting
        .iter()
        .filter(|node| !failed.contains_key(node) && !stops::has_loaded(&cluster, node.0, &node.1));
    let loading = loading
        .map(|(_, addr)| format!("{addr}: it is down, or some of its replicas do not work yet"));
    let silent = failed.iter().map(|((_, addr), why)| format!("{addr}: {}", printable(why)));
    let refreshing = takers.iter().filter(|it| it.awaits_clients(&cluster, &stopping)).map(|it| {
        format!("volume {}: clients have yet to refresh their partitions", it.volume.name)
    });
    let moved = moved
        .first()
        .map(|id| format!("data partition {id}: clients have yet to learn its new host"));
    Ok(StopView {
        ok,
        partitions,
        blocked: blocked.into_iter().map(|one| BlockedView::of(&cluster, one)).collect(),
        masters_blocked,
        unadopted,
        alone,
        others: if ok { stops::others(&cluster, &gone) } else { Vec::new() },
        unwritable,
        announced: announced.clone(),
        reserved_secs: 0,
        starting: silent.chain(loading).chain(refreshing).chain(moved).collect(),
    })
}
