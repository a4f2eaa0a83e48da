//! Plays a churn. Any request may be refused. O11 holds every second, and O10 in the end: what was lost is
//! healed, and each partition has as many complete replicas as its volume asks for.

mod acts;

use super::Judged;
use super::desk::{Desk, REPORTED_WITHIN};
use crate::checks::Invariant;
use crate::checks::waits::Work;
use crate::checks::{Violation, copies};
use crate::nodes::{Kind, Write};
use crate::run::setup::churn::{Act, Churn};
use cfs_master::ids::PartitionId;
use cfs_master::model::{
    DataPartition, DecommissionStatus, Ending, Move, PartitionKey, PartitionKind, Phase,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const VOLUME: &str = "churned";
/// Clients keep the hosts of a partition for this long.
const VIEW_KEPT_FOR: Duration = Duration::from_secs(60);
/// The masters have noticed a dead node by then.
const DOWN_AFTER: u64 = 25;

struct Run<'a> {
    desk: &'a mut Desk,
    churn: &'a Churn,
    id: u64,
    /// When each node was last a host that clients could learn of.
    known: BTreeMap<String, Duration>,
    /// A node, and the partitions whose replicas it has lost.
    lost: Option<(String, BTreeSet<u64>)>,
    /// The fault that waits for a target.
    armed: Option<Act>,
    /// The target that reports a broken disk.
    broken: Option<String>,
}

pub(super) async fn play(desk: &mut Desk, churn: &Churn) -> Judged {
    desk.invariant = Invariant::O11;
    let replicas = if desk.is_set("faultDomain") { 3 } else { churn.replicas };
    desk.create(VOLUME, &format!("dpCount=3&replicaNum={replicas}&{}", desk.zones(false))).await?;
    desk.pass(REPORTED_WITHIN).await?;
    // Every third partition has no small files.
    let id =
        desk.holders(Kind::Data, VOLUME).into_keys().find(|id| id % 3 != 0).unwrap_or_default();
    let writer = desk.writer.take_if(|_| churn.idle);
    let mut run =
        Run { desk, churn, id, known: BTreeMap::new(), lost: None, armed: None, broken: None };
    run.look().await?;
    for (act, host, secs) in &churn.acts {
        run.perform(*act, *host).await?;
        run.desk.has_lost_replicas |= run.lost.is_some() || run.armed == Some(Act::IoErrors);
        run.pass(*secs).await?;
    }
    run.finish().await?;
    desk.writer = desk.writer.take().or(writer);
    desk.delete(VOLUME).await?;
    desk.has_lost_replicas = false;
    Ok(())
}

impl Run<'_> {
    fn key(&self) -> PartitionKey {
        (PartitionKind::Data, PartitionId(self.id))
    }

    fn hosts(&self) -> Vec<String> {
        copies::counted(self.desk.state(), self.key())
    }

    fn moving(&self) -> Option<Arc<Move>> {
        self.desk.state().moves.get(&self.key()).cloned()
    }

    fn wanted(&self) -> u8 {
        self.desk.state().volume_by_name(VOLUME).map_or(0, |it| it.dp_replica_num)
    }

    async fn pass(&mut self, secs: u64) -> Judged {
        for _ in 0..secs {
            self.desk.pass(1).await?;
            self.look().await?;
        }
        Ok(())
    }

    async fn until(&mut self, what: &str, holds: fn(&Self) -> bool) -> Judged {
        let (since, missed) =
            (self.desk.now(), Violation::late(Invariant::O10, format!("expected that {what}")));
        while !holds(self) {
            self.desk.persist(since, &missed, 1).await?;
            self.look().await?;
        }
        Ok(())
    }

    async fn look(&mut self) -> Judged {
        let (hosts, now, id) = (self.hosts(), self.desk.now(), self.id);
        self.known.extend(hosts.iter().map(|it| (it.clone(), now)));
        self.hit_target();
        self.forget_replaced_losses();
        let Some(mv) = self.moving().filter(|it| it.phase != Phase::Waiting) else { return Ok(()) };
        let (desk, target) = (&mut *self.desk, &mv.to.addr);
        let is_known = self.known.get(target).is_some_and(|at| now < *at + VIEW_KEPT_FOR);
        if is_known && !hosts.contains(target) {
            let draw = desk.stream.next_u64();
            desk.fleet().write(desk.env.wall().0, id, &hosts, Write::Overwrite, draw);
            let is_stale = desk.fleet().serves_wrong_bytes(target, id);
            desk.expect(!is_stale, format!("{target} serves no stale bytes of partition {id}"))?;
        }
        if desk.fleet().is_complete(target, id) == Some(false) {
            desk.clients_see_whole_replicas(VOLUME, id).await?;
            let asked = desk.stream.pick(&hosts);
            desk.stop_leaves_a_quorum(id, asked).await?;
        }
        Ok(())
    }

    async fn finish(&mut self) -> Judged {
        self.meta_replicas_are_stored()?;
        self.slow_down(None);
        self.fill_meta_disks(false);
        if let Some((addr, _)) = self.lost.clone() {
            self.heal(&addr).await?;
        }
        self.pass(REPORTED_WITHIN).await?;
        self.until("all moves and drains end", Self::rests).await?;
        if self.has_losses() || !self.desk.state().moves.is_empty() {
            crate::tally::count("churn/needs an operator");
            return Ok(());
        }
        self.desk.order("/admin/setNodeInfo?autoDpMetaRepair=true").await?;
        self.until("each partition has its number of replicas", Self::is_whole).await?;
        self.desk.order("/admin/setNodeInfo?autoDpMetaRepair=false").await?;
        self.desk.is_complete(VOLUME)?;
        self.desk.is_complete(super::VOLUME)?;
        self.no_move_has_failed()?;
        self.is_copied_once()
    }

    async fn heal(&mut self, addr: &str) -> Judged {
        self.pass(DOWN_AFTER).await?;
        self.desk.pilot("set?duty=heal&mode=on&wait=1m").await?;
        // A drain may have emptied the dead node.
        let has_replicas = self.desk.state().data_partitions_on(addr).next().is_some();
        if has_replicas && self.desk.fleet().down_for(addr).is_some() {
            self.desk.pilot(&format!("approve?node={addr}")).await?;
        }
        // P2 judges that no pair is forced meanwhile.
        self.pass(DOWN_AFTER).await?;
        self.desk.pilot("set?healPairs=true").await?;
        self.until("the lost replicas are replaced", Self::is_healed).await?;
        self.desk.pilot("set?duty=heal&mode=advise&healPairs=false").await?;
        self.desk.fleet().heal();
        self.desk.start(addr);
        Ok(())
    }

    /// The partitions whose records still name a lost replica, with its node.
    fn losses(&self) -> impl Iterator<Item = (&DataPartition, &String)> {
        self.lost.iter().flat_map(|(addr, ids)| {
            let all = self.desk.state().data_partitions_on(addr);
            all.filter(|it| ids.contains(&it.partition_id.0)).map(move |it| (&**it, addr))
        })
    }

    /// A later move may give the node a new replica of that partition, on another disk.
    fn forget_replaced_losses(&mut self) {
        let named = Vec::from_iter(self.losses().map(|(dp, _)| dp.partition_id.0));
        self.lost.iter_mut().for_each(|(_, ids)| ids.retain(|id| named.contains(id)));
    }

    fn has_losses(&self) -> bool {
        self.losses().any(|(dp, addr)| !self.desk.fleet().serves(addr, dp.partition_id.0))
    }

    /// L5 judges the reason of a repair that stands.
    fn is_healed(&self) -> bool {
        self.losses().all(|(dp, addr)| {
            let key = (PartitionKind::Data, dp.partition_id);
            let repair = Work::Repair(key, addr.clone());
            let is_behind = self.desk.stands(&Work::Move(key)) && !self.desk.is_open(&repair);
            let stands = is_behind || self.desk.stands(&repair);
            // Only the death of its node allows the autopilot to force a replica out of a pair.
            let needs_force = copies::counted(self.desk.state(), key).len() < 3;
            (needs_force && self.desk.fleet().down_for(addr).is_none())
                || (stands && !self.is_plain_pair(dp, addr))
        })
    }

    /// Nothing casts doubt on the survivor: one that has restarted may have lost an overwrite.
    fn is_plain_pair(&self, dp: &DataPartition, lost: &str) -> bool {
        let began = self.desk.env.wall().secs() - self.desk.now().as_secs() as i64;
        let is_steady = |host: &String| self.desk.fleet().started(host) <= Some(began + 10);
        dp.hosts.len() == 2
            && self.desk.fleet().down_for(lost).is_some()
            && !self.churn.has_any(&Act::REQUESTS)
            // A leader stores the lost replica's size once its node is down. Without it, an operator decides.
            && !self.churn.fails_over_after_death(DOWN_AFTER)
            && dp.hosts.iter().filter(|it| *it != lost).all(is_steady)
    }

    fn rests(&self) -> bool {
        let state = self.desk.state();
        let mut drains = state.decommission_disks.values();
        match state.moves.is_empty() {
            true => drains.all(|it| it.decommission_status != DecommissionStatus::RUNNING),
            false => state.moves.keys().all(|key| self.desk.stands(&Work::Move(*key))),
        }
    }

    fn is_whole(&self) -> bool {
        let has_all = |hosts: &Vec<String>| hosts.len() == usize::from(self.wanted());
        self.desk.state().moves.is_empty()
            && self.desk.holders(Kind::Data, VOLUME).values().all(has_all)
    }

    fn meta_replicas_are_stored(&self) -> Judged {
        let nodes = self.desk.nodes(Kind::Meta);
        self.desk.holders(Kind::Meta, VOLUME).keys().try_for_each(|id| {
            let stored =
                nodes.iter().filter_map(|it| it.parts.get(id)).filter(|it| !it.is_recovering);
            self.desk.expect(stored.count() >= 3, format!("meta partition {id} is on three disks"))
        })
    }

    /// A move outlasts the other faults, and resumes after healing.
    fn no_move_has_failed(&self) -> Judged {
        use Act::*;
        let may_fail = self.churn.has_any(&[Add, Delete, Lower, IoErrors, LostReplica, LostDisk]);
        let mut past = self.desk.state().past_moves.values().filter(|it| it.last.duty.is_none());
        let failed =
            past.find(|it| (it.kind, it.partition) == self.key() && it.ending == Ending::Failed);
        self.desk.expect(may_fail || failed.is_none(), format!("no move fails: {failed:?}"))
    }

    /// Only a write or an interruption is a reason to copy a page again.
    fn is_copied_once(&self) -> Judged {
        let interruptions = [Act::Failover, Act::PowerLoss, Act::IoErrors, Act::Restart];
        if !self.churn.idle || self.lost.is_some() || self.churn.has_any(&interruptions) {
            return Ok(());
        }
        self.hosts().iter().try_for_each(|host| {
            let copied = self.desk.fleet().bytes_copied(host, self.id);
            let held = self.desk.fleet().bytes_on_disk(host, self.id);
            self.desk.expect(copied <= held, format!("{held} bytes are not copied as {copied}"))
        })
    }
}
