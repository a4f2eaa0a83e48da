//! `/smallDisks`: the data nodes with a disk that has less than a partition size free, of one volume or of any.

use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::plan::moves::reservations::small_nodes;
use crate::wire::reply::{ApiError, errors};

pub(super) async fn small_disks(ctx: Ctx) -> Result<Reply, ApiError> {
    let (moment, reports) = (ctx.master.moment(), ctx.master.reports());
    let volume = match ctx.form()?.optional("volume") {
        Some(name) => Some(moment.state.volume_by_name(name).ok_or(errors::VOL_NOT_EXISTS)?),
        None => moment.state.volumes.values().max_by_key(|it| it.data_partition_size),
    };
    let nodes = volume.map(|it| small_nodes(&moment.view(&reports), it));
    Ok(Reply::ok(&nodes.unwrap_or_default()))
}
