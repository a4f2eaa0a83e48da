//! Gives clients other partitions before data nodes restart.

use crate::features::diagnostics::rules::writable::takers;
use crate::master::Master;
use crate::master::replicas::partitions::create_data_partitions;
use crate::plan::cluster::maintenance::announced;
use crate::plan::volumes::steering::OTHERS_MIN;
use futures::{StreamExt, stream};

/// Volumes that get partitions in one request. The next one continues.
const VOLUMES_MAX: usize = 64;
const AT_A_TIME: usize = 8;

/// Steers clients away from these nodes, and creates partitions for the volumes that have none elsewhere.
pub(crate) async fn withdraw(master: &Master, stopping: &[&str]) {
    let moment = master.moment();
    for addr in stopping.iter().filter(|it| moment.state.data_node_by_addr(it).is_some()) {
        let mut live = master.live();
        live.reports.withdrawals.add_node(addr, moment.now);
        moment
            .state
            .data_partitions_on(addr)
            .for_each(|it| live.changed.note(it.vol_id, moment.now));
    }
    let wanted = {
        let reports = master.reports();
        let cluster = moment.view(&reports);
        let gone = Vec::from_iter(
            announced(&cluster, stopping).into_iter().chain(stopping.iter().copied()),
        );
        let all = takers(&cluster, stopping, &gone).into_iter();
        Vec::from_iter(
            all.filter_map(|it| Some((it.volume.id, it.to_create(&cluster)?))).take(VOLUMES_MAX),
        )
    };
    let create = |(volume, media)| async move {
        if let Some(why) = create_data_partitions(master, volume, media, OTHERS_MIN).await.failed {
            tracing::warn!(%why, "failed to create a data partition before a restart");
        }
    };
    stream::iter(wanted).for_each_concurrent(AT_A_TIME, create).await;
}
