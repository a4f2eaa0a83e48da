//! The route of the recovery.

use super::rules::{broken, incomplete};
use super::run;
use super::views::RecoveryView;
use crate::api::reply::Reply;
use crate::api::request::Ctx;
use crate::api::route::*;
use crate::model::PartitionKind;
use crate::plan::liveness::Liveness;
use crate::wire::reply::Fault;

pub const ROUTES: &[Route] = &[route(
    "/recover",
    GET_POST,
    Leader,
    Change,
    Admin,
    "go on with partitions whose majority is lost for good",
)
.waits_for_nodes()
.reads(&[must("addr", Text), may("yes", Bool), may("format", Text)])
.own_ticket("master:recover")
.to(&recover)];

/// `/recover`: `addr` names nodes that are lost for good, separated by commas. Only `yes=true` changes
/// something.
pub async fn recover(ctx: Ctx) -> Result<Reply, Fault> {
    let p = ctx.form()?;
    let yes = p.bool_val_or("yes", false)?;
    let lost = ctx.addrs(&p).await?;
    let look = || {
        let moment = ctx.master.moment();
        let live = ctx.master.live();
        let cluster = moment.view(&live.reports);
        for addr in &lost {
            let kinds = [PartitionKind::Data, PartitionKind::Meta];
            let kind = kinds.into_iter().find(|kind| moment.state.peer(*kind, addr).is_some());
            let kind = kind
                .ok_or_else(|| Fault::param(format!("no storage node has the address {addr:?}")))?;
            if cluster.reports.liveness(kind, addr, cluster.now) != Liveness::Inactive {
                return Err(Fault::param(format!("{addr} is not known to be silent"))
                    .more("name only nodes that are lost for good"));
            }
        }
        let (broken, incomplete) = (broken(&cluster, &lost), incomplete(&moment.state));
        let view = RecoveryView::of(&moment.state, &broken, incomplete.len());
        Ok((broken, incomplete, view))
    };
    let (broken, incomplete, mut view) = look()?;
    if yes {
        run::go_on(&ctx.master, ctx.route.path, &broken, &incomplete).await;
        view = look()?.2;
    }
    ctx.answer(&view, view.text())
}
