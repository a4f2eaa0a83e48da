//! O1 for an operator who changes their mind: a drain is started, paused, resumed and cancelled in any order.
//! It reports success only for an empty node, a cancel ends every move, and the next drain works.

use super::Judged;
use super::desk::{Desk, REPORTED_WITHIN};
use cfs_master::model::DecommissionStatus;
use cfs_master::plan::moves::disks::holds_data;

const ORDERS: usize = 6;

impl Desk {
    pub(super) async fn dither(&mut self, addr: &str) -> Judged {
        let [drain, pause, cancel] = ["decommission", "pauseDecommission", "cancelDecommission"]
            .map(|order| format!("/dataNode/{order}?addr={addr}"));
        self.fails_over = false;
        self.order(&drain).await?;
        for _ in 0..ORDERS {
            let secs = *self.stream.pick(&[0, 0, 3, 8, 15]);
            self.pass(secs).await?;
            let moving = self.state().moves.values().next().map_or(0, |mv| mv.number);
            let orders =
                [&drain, &drain, &pause, &cancel, &format!("/moves/cancel?number={moving}")];
            let order = *self.stream.pick(&orders);
            self.ask(order).await;
            self.succeeds_only_when_empty(addr).await?;
        }
        if self.stream.chance(500) {
            self.pass(REPORTED_WITHIN).await?;
            self.ask(&drain).await;
            self.pass(REPORTED_WITHIN).await?;
        } else {
            self.ask(&cancel).await;
        }
        let has_ended = |it: &Self| {
            let status = it.state().data_node_by_addr(addr).map(|it| it.decommission_status);
            it.state().moves.is_empty() && status != Some(DecommissionStatus::RUNNING)
        };
        self.until("the drain and its moves end", has_ended).await?;
        self.moves_end().await?;
        self.succeeds_only_when_empty(addr).await?;
        self.ask(&drain).await;
        self.is_removed_once_empty(addr).await?;
        self.rejoin(addr).await
    }

    async fn succeeds_only_when_empty(&mut self, addr: &str) -> Judged {
        let reply = self.ask(&format!("/dataNode/queryDecommissionProgress?addr={addr}")).await;
        // A look at the records.
        self.pass(1).await?;
        self.expect(
            reply["data"]["StatusMessage"] != "Success" || !holds_data(self.state(), addr),
            format!("no drain succeeds while {addr} is a host: {reply}"),
        )
    }
}
