//! O13: a cleanup deletes exactly the meta partitions that were frozen and are still empty. The first and the
//! last one stay, and so many empty ones as were asked for.

use super::Judged;
use super::desk::{Desk, REPORTED_WITHIN};
use crate::nodes::Kind;
use cfs_master::limits::freeze_after;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const VOLUME: &str = crate::checks::cluster_state::CLEANED_VOLUME;
const PARTITIONS: usize = 8;

impl Desk {
    pub(super) async fn clean_up(&mut self) -> Judged {
        self.create(VOLUME, &format!("dpCount=3&mpCount={PARTITIONS}&{}", self.zones(false)))
            .await?;
        let parts = self.nodes(Kind::Meta).into_iter().flat_map(|node| node.parts);
        let by_start = parts.filter(|(_, it)| it.vol == VOLUME).map(|(id, it)| (it.start, id));
        let mut ids = Vec::from_iter(BTreeSet::from_iter(by_start).into_iter().map(|it| it.1));
        let mut empty: Vec<u64> = ids.iter().copied().filter(|_| self.stream.chance(750)).collect();
        empty.iter().for_each(|id| self.replicas_report(Kind::Meta, *id, &json!({"InodeCnt": 0})));
        self.pass(REPORTED_WITHIN).await?;
        empty.retain(|id| Some(id) != ids.last());
        let kept = self.stream.range(2, 3) as usize;
        let freeze = format!("/metaPartition/freezeEmpty?name={VOLUME}&count={kept}");
        if empty.len() <= kept {
            self.is_refused(&freeze).await?;
            return self.delete(VOLUME).await;
        }
        self.order(&freeze).await?;
        self.is_refused(&format!("/metaPartition/cleanEmpty?name={VOLUME}")).await?;
        self.pass(freeze_after().as_secs()).await?;
        self.task_is("freezeDone").await?;
        let frozen = &empty[..empty.len() - kept];
        let refilled = *self.stream.pick(&empty);
        match self.stream.below(3) {
            0 => self.replicas_report(Kind::Meta, refilled, &json!({"InodeCnt": 1})),
            1 => self.replicas_report(Kind::Meta, refilled, &json!({"DentryCnt": 1})),
            // No report counts uploads.
            _ => drop(self.fleet().add_names(refilled, 0, 1)),
        }
        self.pass(REPORTED_WITHIN).await?;
        self.order(&format!("/metaPartition/cleanEmpty?name={VOLUME}")).await?;
        self.task_is("backupDone").await?;
        let first = ids[0];
        ids.retain(|id| !frozen.contains(id) || [first, refilled].contains(id));
        let held = self.holders(Kind::Meta, VOLUME);
        self.expect(
            held.len() == ids.len()
                && ids.iter().all(|id| held.get(id).is_some_and(|it| it.len() == 3)),
            format!("exactly {ids:?} stay: {held:?}"),
        )?;
        self.fleet().remove_names(refilled);
        self.delete(VOLUME).await
    }

    async fn task_is(&mut self, status: &str) -> Judged {
        let target = format!("/metaPartition/getCleanTask?name={VOLUME}");
        let has_it = |it: &Value| it.to_string().contains(status);
        self.shows(&target, status, has_it).await
    }
}
