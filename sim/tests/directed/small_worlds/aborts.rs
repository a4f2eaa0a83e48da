//! An operator cancels a move in each phase, beside dead hosts and beside damage.

use super::choices::for_all;
use crate::scrub::{found, scrub};
use crate::support::partition::{AGED, on_single_master};
use crate::support::reply;
use cfs_master::model::{Ending, Phase};
use cfs_sim::nodes::{Damage, Kind, Write};

const PHASES: [Phase; 4] = [Phase::Creating, Phase::Priming, Phase::Repairing, Phase::Verifying];

#[test]
fn an_abort_leaves_the_old_replicas_and_is_refused_only_if_none_is_up() {
    for_all(|choose| {
        let phase = choose.one(PHASES);
        let (force, down) = choose.one([(false, 0), (true, 0), (true, 2), (true, 3)]);
        on_single_master(AGED, move |it| async move {
            let case = format!("{phase:?}, force {force}, {down} down");
            let old = it.holders(Kind::Data);
            it.decommission("").await;
            let number = it.until(phase, false).await.number;
            if down > 0 {
                old[..down].iter().for_each(|host| it.kill(host));
                it.pass(25).await;
            }
            let cancel = format!("/moves/cancel?number={number}&force={force}");
            let response = reply(&it.cluster, &it.env, &cancel).await;
            assert_eq!(response["code"] == 0, down < old.len(), "{case}: {response}");
            if down == old.len() {
                return assert_eq!(it.hosts().await.len(), old.len() + 1, "{case}");
            }
            it.cluster.start_all();
            assert_eq!(it.until_moved(false).await.ending, Ending::Cancelled, "{case}");
            it.pass(200).await;
            assert_eq!(it.holders(Kind::Data), old, "{case}");
            assert!(it.write(Write::Overwrite).await && it.write(Write::Append).await, "{case}");
        });
    });
}

#[test]
fn a_damaged_replica_whose_move_is_cancelled_stays_condemned() {
    for_all(|choose| {
        let (phase, force) = (choose.one(PHASES), choose.flag());
        on_single_master(AGED, move |it| async move {
            it.cluster.fleet().damage(&it.hosts().await[2], it.id, 1_025, Damage::Rot(1));
            let findings = found(&scrub(&it, "&deep=true").await);
            assert_eq!(findings[0][3], true, "it is not certain");
            it.decommission("").await;
            let number = it.until(phase, false).await.number;
            it.ask(&format!("/moves/cancel?number={number}&force={force}")).await;
            it.find(false, |state| state.moves.is_empty().then_some(())).await;
            assert_eq!(found(&it.ask("/scrub/status").await), findings, "{phase:?}, force {force}");
        });
    });
}
