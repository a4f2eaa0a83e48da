//! Routes that show the cluster as a whole.

use super::look;
use crate::api::load::cache::cached;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::master;
use crate::master::adoption::has_called;
use crate::master::leadership::Leadership;
use crate::plan::cluster::Cluster;
use crate::plan::volumes::statistics::Statistics;
use crate::view::cluster::{
    About, ClusterInfo, ClusterStatInfo, ClusterView, UpgradeCompatibleSettings,
};
use crate::view::node::{InvalidNodeView, NodeView};
use crate::view::op_log::{self, Question};
use crate::wire::reply::{ApiError, errors};
use std::sync::Arc;

pub const ROUTES: &[Route] = &[
    open(
        "/admin/getIp",
        GET,
        Any,
        Read,
        Anyone,
        "cluster name, caller IP and node parameters (first call of every node and client)",
    )
    .limiter("admingetip")
    .to(&get_ip),
    open("/admin/getCluster", GET, Leader, Read, Reader, "full cluster view")
        .limiter("admingetcluster")
        .reads(&[may("volStorageClass", Bool)])
        .to(&get_cluster),
    open("/admin/getOpLog", GET, Leader, Read, Reader, "operation counters reported by data nodes")
        .limiter("admingetoplog")
        .reads(&[
            may("opLogDimension", Text),
            may("addr", Text),
            may("dpId", Text),
            may("diskName", Text),
            may("volName", Text),
        ])
        .to(&get_op_log),
    open("/admin/getMonitorPushAddr", GET, Leader, Read, Reader, "configured monitor push address")
        .to(&monitor_push_addr),
    open("/cluster/stat", GET, Leader, Read, Reader, "space statistics by cluster and zone")
        .limiter("adminclusterstat")
        .to(&stat),
    open(
        "/admin/getClusterValue",
        GET_POST,
        Leader,
        Read,
        Reader,
        "dump of the persisted cluster record",
    )
    .to(&get_cluster_value),
    open("/admin/cluster/getAllDataNodes", GET, Leader, Read, Reader, "list of data nodes")
        .to(&all_data_nodes),
    open("/admin/cluster/getAllMetaNodes", GET, Leader, Read, Reader, "list of meta nodes")
        .to(&all_meta_nodes),
    open(
        "/admin/getUpgradeCompatibleSettings",
        GET_POST,
        Leader,
        Read,
        Reader,
        "settings that data and meta nodes read at startup",
    )
    .to(&upgrade_compatible_settings),
    open(
        "/invalid/nodes",
        GET_POST,
        Leader,
        Read,
        Reader,
        "nodes whose ID differs from the ID in their partitions' peer lists",
    )
    .limiter("admingetinvalidnodes")
    .to(&invalid_nodes),
];

/// `/admin/getIp`: answered by every master.
pub async fn get_ip(ctx: Ctx) -> Result<Reply, ApiError> {
    let ip = ctx.real_ip();
    has_called(&ctx.master, &ctx.asker.addr);
    Ok(Reply::ok(&look(&ctx, |cluster| ClusterInfo::of(cluster, &ctx.master.config, ip))))
}

/// `/admin/getCluster`.
pub async fn get_cluster(ctx: Ctx) -> Result<Reply, ApiError> {
    cached(&ctx, || {
        let classes = ctx
            .form()
            .and_then(|p| p.value_or("volStorageClass", false))
            .map_err(ApiError::into_internal)?;
        let lists = &ctx.service.lists;
        Ok(view_by(&ctx, |cluster, flash_nodes, about, statistics| {
            let mut view = ClusterView::without_volumes(cluster, flash_nodes, about, classes);
            let meta = lists.meta_nodes.items(&std::mem::take(&mut view.meta_nodes));
            let data = lists.data_nodes.items(&std::mem::take(&mut view.data_nodes));
            let volumes = lists.volumes.items(cluster.state, statistics);
            Reply::filled(
                &view,
                &[("VolStatInfo", &[volumes]), ("MetaNodes", &[meta]), ("DataNodes", &[data])],
            )
        }))
    })
}

pub(crate) fn leader_addr(ctx: &Ctx) -> Option<String> {
    match ctx.master.leadership() {
        Leadership::Leader { .. } => Some(ctx.master.own_addr()),
        Leadership::Follower { leader } => leader,
    }
}

/// The cluster as it is now. `classes` adds the use by storage class.
pub fn view(ctx: &Ctx, classes: bool) -> ClusterView {
    view_by(ctx, |cluster, flash_nodes, about, _| {
        ClusterView::with(cluster, flash_nodes, about, classes)
    })
}

fn view_by<T>(
    ctx: &Ctx,
    make: impl FnOnce(&Cluster<'_>, Vec<NodeView>, &About<'_>, &Arc<Statistics>) -> T,
) -> T {
    let leader_addr = leader_addr(ctx).unwrap_or_default();
    let masters = master::group::masters::masters(&ctx.master);
    let statistics = ctx.master.live().checks.statistics().clone();
    let about =
        About { leader_addr, masters: masters.into_iter().collect(), statistics: &statistics };
    let moment = ctx.master.moment();
    let reports = ctx.master.reports();
    let cluster = moment.view(&reports);
    let flash_nodes = ctx.master.live().features.flash_nodes(&cluster);
    make(&cluster, flash_nodes, &about, &statistics)
}

/// `/cluster/stat`.
pub async fn stat(ctx: Ctx) -> Result<Reply, ApiError> {
    let statistics = ctx.master.live().checks.statistics().clone();
    Ok(Reply::ok(&ClusterStatInfo::of(&statistics)))
}

/// `/admin/getMonitorPushAddr`.
pub async fn monitor_push_addr(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::text(&ctx.master.config.monitor_push_addr))
}

/// `/admin/getUpgradeCompatibleSettings`.
pub async fn upgrade_compatible_settings(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&look(&ctx, UpgradeCompatibleSettings::of)))
}

/// `/admin/cluster/getAllDataNodes`: every data node asks it every 10 s.
pub async fn all_data_nodes(ctx: Ctx) -> Result<Reply, ApiError> {
    has_called(&ctx.master, &ctx.asker.addr);
    cached(&ctx, || {
        let nodes = look(&ctx, NodeView::data_nodes_with_certain_ids);
        let items = ctx.service.lists.peers.items(&nodes);
        Ok(Reply::filled(&Vec::<NodeView>::new(), &[("data", &[items])]))
    })
}

/// `/admin/cluster/getAllMetaNodes`.
pub async fn all_meta_nodes(ctx: Ctx) -> Result<Reply, ApiError> {
    cached(&ctx, || Ok(Reply::ok(&look(&ctx, NodeView::meta_nodes))))
}

/// `/invalid/nodes`.
pub async fn invalid_nodes(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&look(&ctx, InvalidNodeView::all)))
}

/// `/admin/getClusterValue`: the record as stored. Without one v3.5.3 sends an empty reply.
pub async fn get_cluster_value(ctx: Ctx) -> Result<Reply, ApiError> {
    let state = ctx.master.state();
    let record = state.cluster.as_ref().ok_or(errors::KEY_NOT_EXISTS)?;
    Ok(Reply::ok(&record.shown()))
}

/// `/admin/getOpLog`.
pub async fn get_op_log(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form().map_err(ApiError::into_internal)?;
    let question = Question {
        dimension: p.get("opLogDimension"),
        addr: p.get("addr"),
        partition: p.get("dpId"),
        disk: p.get("diskName"),
        volume: p.get("volName"),
    };
    let view = look(&ctx, |cluster| op_log::of(cluster, &question));
    let unknown = || ApiError::internal(format!("Invalid dimension: {}", question.dimension));
    let view = view.ok_or_else(|| {
        unknown().more("opLogDimension must be one of dpop, diskop, datanodeop or volop")
    })?;
    Ok(Reply::ok(&view))
}
