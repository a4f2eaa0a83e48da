//! The middle of [`Fault::Handover`](super::fault::Fault::Handover): each step follows as soon as the last
//! one has taken effect, so the held messages arrive before their timeouts.

use crate::run::setup::cluster::Cluster;
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_millis(5);

/// Lets each of these masters lead in turn, until it has applied so many entries. Gives up at `until`.
pub async fn lead_in_turn(cluster: &Cluster, masters: &[usize], commits: u64, until: Duration) {
    let world = cluster.world();
    for n in masters.iter().copied() {
        cluster.master(n).into_iter().for_each(|it| it.raft().campaign());
        let mut began = None;
        while world.now() + LOOK_EVERY < until {
            world.sleep(LOOK_EVERY).await;
            let applied = cluster.ready_leader().filter(|it| it.0 == n).map(|it| it.1.applied.0);
            if applied.is_some_and(|it| it >= *began.get_or_insert(it) + commits) {
                crate::tally::count("handovers");
                break;
            }
        }
    }
}
