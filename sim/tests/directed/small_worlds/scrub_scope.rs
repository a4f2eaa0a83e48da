//! A scrub finds and repairs damage in exactly the partitions that it was asked for.

use super::choices::for_all;
use crate::scrub::ended;
use crate::support::led;
use crate::support::partition::on_single_master;
use cfs_sim::nodes::Damage;

#[test]
fn a_scrub_touches_exactly_its_scope() {
    for_all(|choose| {
        // Each volume has three partitions.
        let (scope, covered) = choose.one([
            ("", 1..=6),
            ("&volume=vol1", 1..=3),
            ("&volume=vol2", 4..=6),
            ("&id=3", 3..=3),
        ]);
        let repairs = choose.flag();
        on_single_master(1, move |it| async move {
            it.ask("/admin/createVol?name=vol2&owner=alice&capacity=10").await;
            it.ask("/cluster/freeze?enable=true").await;
            it.pass(20).await;
            let state = led(&it.cluster).await.1;
            let damaged = state.data_partitions.iter().filter(|(id, _)| (2..=4).contains(&id.0));
            for (id, dp) in damaged.clone() {
                it.cluster.fleet().damage(&dp.hosts[1], id.0, 1_025, Damage::Rot(1));
            }
            let start = format!("/scrub/start?deep=true&repair={repairs}{scope}");
            let run = &ended(&it, it.ask(&start).await).await["Ended"][0];
            let count = covered.clone().count();
            assert!(run["Total"] == count && run["Compared"] == count, "{start}: {run}");
            let after = led(&it.cluster).await.1;
            for (id, dp) in damaged {
                let is_covered = covered.contains(&id.0);
                let is_replaced = !after.data_partitions[id].has_host(&dp.hosts[1]);
                assert_eq!(is_replaced, is_covered && repairs, "{id} after {start}");
                assert_eq!(
                    after.damage.contains_key(id),
                    is_covered && !repairs,
                    "{id} after {start}"
                );
            }
        });
    });
}
