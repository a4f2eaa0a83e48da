//! `/restartPlan`: the order of a rolling restart, what each step would cost clients, and whether its processes are back.

use crate::api::handlers::named::{self, Among};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::typed::host_of;
use crate::features::diagnostics::rules::health::volume_name;
use crate::features::diagnostics::rules::stops;
use crate::features::diagnostics::rules::writable::beyond_help;
use crate::features::diagnostics::views::voters_without;
use crate::master::group::instance;
use crate::model::PartitionKind;
use crate::plan::cluster::Cluster;
use crate::view::masters::MasterView;
use crate::view::restart::{MASTER, Process, Step};
use crate::wire::reply::ApiError;
use cfs_master_base::quorum::Quorum;
use std::collections::{BTreeMap, BTreeSet};

/// Storage nodes go first, and the leader of the masters last.
pub(super) async fn restart_plan(ctx: Ctx) -> Result<Reply, ApiError> {
    let by_machine = ctx.form()?.bool_val_or("machines", false)?;
    let (master, members) = (&ctx.master, ctx.master.members());
    let mut all = futures::future::join_all(members.iter().map(|it| of_master(&ctx, it))).await;
    let (moment, mut reports) = (master.moment(), master.reports());
    // Those of a restart that was interrupted end by themselves.
    reports.withdrawals = Default::default();
    let cluster = moment.view(&reports);
    let named = selected(&ctx).await?;
    let is_named = |addr: &str| named.as_ref().is_none_or(|it| it.contains(addr));
    let machines = all.iter().filter(|it| is_named(&it.addr)).map(|it| it.host.clone());
    let machines = BTreeSet::from_iter(
        machines.chain(named.iter().flatten().map(|it| host_of(it).to_owned())),
    );
    let is_meant =
        |addr: &str, host: &str| is_named(addr) || (by_machine && machines.contains(host));
    all.retain(|it| is_meant(&it.addr, &it.host));
    for (kind, addr, _) in
        Vec::from_iter(cluster.nodes().filter(|it| is_meant(it.1, host_of(it.1))))
    {
        all.push(of_node(&cluster, kind, addr));
        master.env.give_way().await;
    }

    let mut groups = BTreeMap::<String, Vec<Process>>::new();
    for it in all {
        groups
            .entry(if by_machine { it.host.clone() } else { it.addr.clone() })
            .or_default()
            .push(it);
    }
    let mut steps = Vec::new();
    for processes in groups.into_values() {
        steps.push(step(&cluster, &members, processes));
        master.env.give_way().await;
    }
    steps.sort_by_key(|step| step.processes.iter().map(|it| (it.role == MASTER, it.leads)).max());
    Ok(Reply::ok(&steps))
}

/// `None`: all. A rack or zone includes the masters on its machines.
async fn selected(ctx: &Ctx) -> Result<Option<BTreeSet<String>>, ApiError> {
    let p = ctx.form()?;
    match (p.names("addr"), p.names("rack") || p.names("zone")) {
        (false, false) => return Ok(None),
        (true, true) => return Err(ApiError::param("addr cannot be combined with rack or zone")),
        _ => {}
    }
    Ok(Some(named::selected(ctx, "addr", Among::StorageAndMasters).await?.into_iter().collect()))
}

async fn of_master(ctx: &Ctx, it: &MasterView) -> Process {
    Process {
        addr: it.addr.clone(),
        host: host_of(&ctx.resolved(&it.addr).await).to_owned(),
        role: MASTER.to_owned(),
        leads: it.leads,
        ready: it.active,
        instance: instance::of(&ctx.master, it).await,
    }
}

fn of_node(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> Process {
    let registered = cluster.reports.newcomers.starts.get(&(kind, addr.to_owned())).map(|it| it.at);
    let (heard, _) = cluster.reports.heard(kind, addr, cluster.now);
    Process {
        addr: addr.to_owned(),
        host: host_of(addr).to_owned(),
        role: kind.word().to_owned(),
        leads: false,
        ready: heard > registered && stops::has_loaded(cluster, kind, addr),
        // A meta node does not report its start, but registers at each one.
        instance: match kind {
            PartitionKind::Data => heard.map(|_| cluster.data_node(addr).start_time.to_string()),
            PartitionKind::Meta => registered.map(|it| it.as_nanos().to_string()),
        },
    }
}

fn step(cluster: &Cluster<'_>, members: &[MasterView], processes: Vec<Process>) -> Step {
    let stopping = Vec::from_iter(processes.iter().map(|it| it.addr.as_str()));
    let (_, blocked) = stops::blocked(cluster, &stopping);
    let volumes = |stall: bool| {
        let those = blocked.iter().filter(|it| it.only_stalls(cluster) == stall);
        those.map(|it| volume_name(cluster, it.volume).to_owned()).collect()
    };
    let (left, voters) = voters_without(members, &stopping);
    Step {
        masters_blocked: !Quorum::new(left, voters).holds(),
        without_quorum: volumes(false),
        stalling: volumes(true),
        unwritable: beyond_help(cluster, &stopping, &stopping),
        processes,
    }
}
