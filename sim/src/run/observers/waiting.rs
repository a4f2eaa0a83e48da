//! All work that there is, with what the leader says that it waits for.

use super::planning::Leader;
use crate::checks::deletions::is_finally_deleted;
use crate::checks::ground::Ground;
use crate::checks::waits::{Stated, Work};
use cfs_master::model::{Actor, Brake, Duty, Ending, Move, PartitionKey, PartitionKind, Phase};
use cfs_master::plan::cluster::records::record_of;
use cfs_master::plan::waits::{Awaits, Reason};

pub fn stated(ground: &Ground<'_>, Leader { live, .. }: &Leader<'_>) -> Vec<Stated> {
    let (state, record, pilot) = (ground.state, record_of(ground.state), live.pilot());
    let pilot = pilot.lock();
    let status = pilot.status();
    let moves =
        state.moves.iter().map(|(key, mv)| (Work::Move(*key), live.moves.waits_for(mv).cloned()));
    let left = state
        .leftovers
        .keys()
        .map(|key| (Work::Leftover(key.clone()), live.reason_of_leftover(key).cloned()));
    let mut all: Vec<Stated> = moves.chain(left).collect();
    for addr in ground.fleet.addrs().into_iter().filter(|it| ground.fleet.down_for(it).is_some()) {
        let mut lacking = lacking(ground, &addr).peekable();
        match status.reason_of_outage(&record, &addr) {
            Reason::NodeLost => all.extend(lacking.map(|key| {
                (Work::Repair(key, addr.clone()), pilot.reason_of(&record, key).map(|it| it.1))
            })),
            reason => {
                all.extend(lacking.peek().map(|_| (Work::Outage(addr.clone()), Some(reason))))
            }
        }
    }
    let heals = status.duties.get(&Duty::Heal).is_some_and(|it| it.has_work());
    for (duty, progress) in &status.duties {
        let brake = progress.brake.filter(|it| *it != Brake::HealFirst || !heals);
        all.extend(
            brake.map(|brake| (Work::Duty(*duty), Some(Reason::DutyHeld { duty: *duty, brake }))),
        );
    }
    all
}

/// The partitions that are to be healed if this node is lost. A queued move of another replica is no excuse.
fn lacking<'a>(ground: &Ground<'a>, addr: &'a str) -> impl Iterator<Item = PartitionKey> + use<'a> {
    let state = ground.state;
    let data = state
        .data_partitions_on(addr)
        .filter(|it| !it.is_discard)
        .map(|it| (PartitionKind::Data, it.partition_id, it.vol_id));
    let meta =
        state.meta_partitions_on(addr).map(|it| (PartitionKind::Meta, it.partition_id, it.vol_id));
    let yields = move |mv: &Move| {
        let has_source =
            state.data_partitions.get(&mv.partition).is_some_and(|it| it.has_host(&mv.from));
        (mv.kind, mv.phase) == (PartitionKind::Data, Phase::Waiting)
            && mv.from != addr
            && has_source
            && mv.duty != Some(Duty::Heal)
            && ![Actor::Recover, Actor::ScrubRepair].contains(&mv.actor)
    };
    let needed = data.chain(meta).filter(|(.., volume)| {
        state.volumes.get(volume).is_some_and(|it| !is_finally_deleted(it))
            && !state.volume_intents.contains_key(volume)
    });
    needed
        .map(|(kind, id, _)| (kind, id))
        .filter(move |key| state.moves.get(key).is_none_or(|mv| yields(mv)))
}

/// The autopilot says that it pauses before some move.
pub fn pauses(ground: &Ground<'_>, leader: &Leader<'_>) -> bool {
    let pilot = leader.live.pilot();
    let (pilot, mut past) = (pilot.lock(), ground.state.past_moves.values().rev().take(100));
    let (status, failed) = (pilot.status(), past.find(|it| it.ending != Ending::Done));
    let mut blocked = status.duties.values().flat_map(|it| &it.blocked);
    failed.is_some_and(|it| pilot.backoff_of((it.kind, it.partition), Duty::Balance).is_some())
        || blocked.any(|it| Reason::Obstacle(it.0).awaits() == Awaits::Time)
}
