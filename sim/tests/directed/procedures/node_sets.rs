//! In a zone of two node sets: each partition lies in one, which is chosen as the selector says.

use cfs_master::limits::{GIB, NODE_TIMEOUT};
use cfs_sim::nodes::Kind;
use cfs_sim::run::operations::Judged;
use cfs_sim::run::operations::desk::{Desk, REPORTED_WITHIN, read_only};
use serde_json::json;

const SPREAD: &str = cfs_sim::nodes::EMPTY_VOLUME;
const PARTITIONS: usize = 24;

/// The data nodes of each node set.
fn node_sets(desk: &Desk) -> Vec<Vec<String>> {
    let state = desk.state();
    let nodes = |id| state.data_nodes_of_set(id).map(|it| it.addr.clone()).collect();
    state.node_sets.keys().copied().map(nodes).collect()
}

async fn set_read_only(desk: &mut Desk, nodes: &[String], is: bool) -> Judged {
    for addr in nodes {
        desk.order(&format!("{}{is}", read_only(Kind::Data, addr))).await?;
    }
    Ok(())
}

pub async fn select_sets(desk: &mut Desk) -> Judged {
    let mut sets = node_sets(desk);
    desk.expect(sets.iter().map(Vec::len).eq([4, 4]), format!("both sets are full: {sets:?}"))?;
    sets.rotate_left(desk.stream.below(2) as usize);
    // The first set has three quarters of the free space.
    for (set, tib) in sets.iter().zip([3, 1]) {
        let space = json!({"Total": 4_096 * GIB, "Available": tib * 1_024 * GIB, "Used": (4 - tib) * 1_024 * GIB});
        set.iter().for_each(|addr| desk.reports(addr, &space));
    }
    let shares = [
        ("RoundRobin", 11..=13),
        ("CarryWeight", 16..=20),
        ("AvailableSpaceFirst", PARTITIONS..=PARTITIONS),
        ("Straw", 7..=PARTITIONS),
    ];
    let (selector, share) = desk.stream.pick(&shares);
    let barred = if desk.stream.chance(250) { &sets[0][..2] } else { &[] };
    let share = if barred.is_empty() { share.clone() } else { 0..=0 };
    set_read_only(desk, barred, true).await?;
    desk.select("CarryWeight", selector).await?;
    // The leader takes over a rise of free space only this often.
    desk.pass(NODE_TIMEOUT.as_secs() + REPORTED_WITHIN).await?;
    desk.create(SPREAD, &format!("dpCount={PARTITIONS}")).await?;
    let holders = desk.holders(Kind::Data, SPREAD);
    let within = |set: &[String]| {
        holders.values().filter(|hosts| hosts.iter().all(|it| set.contains(it))).count()
    };
    let counts = [within(&sets[0]), within(&sets[1])];
    desk.expect(
        counts[0] + counts[1] == PARTITIONS && share.contains(&counts[0]),
        format!("{selector} gives {:?} {share:?} partitions: {holders:?}", sets[0]),
    )?;
    set_read_only(desk, barred, false).await?;
    desk.delete(SPREAD).await?;
    desk.select("CarryWeight", "RoundRobin").await
}
