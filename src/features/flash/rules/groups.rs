//! Slots of flash groups. A block of a file belongs to the group with the next slot after its hash,
//! so slots move in small parts: otherwise a cache would miss all at once. `run/groups.rs` lets nodes
//! join groups.

use super::{Fleet, active_groups};
use crate::go::List;
use crate::limits;
use crate::model::{FlashGroup, FlashGroupStatus, SlotStatus};
use crate::state::State;
use std::collections::BTreeSet;
use std::time::Duration;

/// A flash group that gains or loses its slots gradually takes a step this often.
pub const FLASH_STEP_INTERVAL: Duration = Duration::from_secs(60);
/// Pause between the parts of its slots that such a group gives up.
pub const FLASH_REDUCE_INTERVAL: Duration = Duration::from_secs(30);
/// The same for slots that a group takes back after it had none for [`flash_empty_for_long_secs`].
pub const FLASH_RESTORE_INTERVAL: Duration = Duration::from_secs(20);
/// Slots of a flash group for each unit of its weight.
pub const FLASH_SLOTS_PER_WEIGHT: usize = 32;

/// A request for a flash group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewGroup {
    pub slots: Vec<u32>,
    pub weight: u32,
    /// Slots per minute; `None` is all at once.
    pub step: Option<u32>,
}

fn taken(state: &State) -> BTreeSet<u32> {
    let groups = state.flash_groups.values();
    groups
        .flat_map(|group| {
            group
                .slots
                .iter()
                .chain(group.reserved_slots.iter())
                .chain(group.pending_slots.iter())
                .copied()
        })
        .collect()
}

/// The record of a new group: the requested slots that are free, or else random ones by its weight.
pub fn create(
    state: &State,
    id: u64,
    new: &NewGroup,
    mut random: impl FnMut() -> u32,
) -> FlashGroup {
    let mut taken = taken(state);
    let mut slots: Vec<u32> =
        new.slots.iter().copied().filter(|slot| !taken.contains(slot)).collect();
    if slots.is_empty() {
        while slots.len() < new.weight as usize * FLASH_SLOTS_PER_WEIGHT {
            let slot = random();
            if taken.insert(slot) {
                slots.push(slot);
            }
        }
    }
    slots.sort_unstable();
    let step = new.step.unwrap_or(0);
    let begin = if step == 0 { slots.len() } else { (step as usize).min(slots.len()) };
    let pending = slots.split_off(begin);
    let gradual = !pending.is_empty();
    FlashGroup {
        id,
        slots: slots.into(),
        reserved_slots: List::EMPTY,
        slot_status: if gradual { SlotStatus::CREATING } else { SlotStatus::COMPLETED },
        pending_slots: pending.into(),
        step: if gradual { step } else { 0 },
        weight: new.weight,
        status: FlashGroupStatus::INACTIVE,
        ..FlashGroup::default()
    }
}

/// Starts to remove the slots of a group step by step; `None` when the first step takes all.
pub fn remove_gradually(group: &FlashGroup, step: u32) -> Option<FlashGroup> {
    let slots = group.slots.clone();
    (slots.len() != step as usize).then(|| FlashGroup {
        slot_status: SlotStatus::DELETING,
        pending_slots: slots,
        step,
        ..group.clone()
    })
}

/// The result of a step of a gradual change.
#[derive(Clone, Debug, PartialEq)]
pub enum Step {
    Changed(FlashGroup),
    /// Its last slots went: the group is to be removed.
    Gone,
}

/// One step of a gradual change. `None`: none is under way, or the group may not gain slots now.
pub fn step(state: &State, group: &FlashGroup) -> Option<Step> {
    let count = (group.step.max(1) as usize).min(group.pending_slots.len());
    let (now, later) = group.pending_slots.split_at(count);
    match group.slot_status {
        SlotStatus::CREATING => {
            let may_grow = group.status == FlashGroupStatus::ACTIVE
                && state.flash_nodes_of_group(group.id).next().is_some();
            may_grow.then(|| {
                let slots = joined(&group.slots, now);
                Step::Changed(match later {
                    [] => FlashGroup {
                        slots,
                        slot_status: SlotStatus::COMPLETED,
                        pending_slots: List::NIL,
                        step: 0,
                        ..group.clone()
                    },
                    later => {
                        FlashGroup { slots, pending_slots: later.to_vec().into(), ..group.clone() }
                    }
                })
            })
        }
        SlotStatus::DELETING if later.is_empty() => Some(Step::Gone),
        SlotStatus::DELETING => {
            let slots: Vec<u32> =
                group.slots.iter().copied().filter(|slot| !now.contains(slot)).collect();
            Some(Step::Changed(FlashGroup {
                slots: slots.into(),
                pending_slots: later.to_vec().into(),
                ..group.clone()
            }))
        }
        _ => None,
    }
}

fn joined(one: &[u32], other: &[u32]) -> List<u32> {
    let mut slots = [one, other].concat();
    slots.sort_unstable();
    slots.into()
}

/// A share of the group's slots, rounded up.
fn part(group: &FlashGroup, share: usize) -> usize {
    (group.slots.len() + group.reserved_slots.len()).div_ceil(share)
}

/// Reserves a quarter of the slots of a group that no node serves.
fn reduced(group: &FlashGroup, wall_secs: i64) -> FlashGroup {
    let (away, left) = group.slots.split_at(part(group, 4).min(group.slots.len()));
    FlashGroup {
        slots: left.to_vec().into(),
        reserved_slots: joined(&group.reserved_slots, away),
        lost_all_flash_node: 1,
        reducing_slots: 1,
        increasing_slots: 0,
        reduce_all_time: if left.is_empty() { wall_secs } else { 0 },
        ..group.clone()
    }
}

/// Restores reserved slots: all of them, or an eighth.
fn restored(group: &FlashGroup, all: bool) -> FlashGroup {
    let count = if all {
        group.reserved_slots.len()
    } else {
        part(group, 8).min(group.reserved_slots.len())
    };
    let (back, left) = group.reserved_slots.split_at(count);
    FlashGroup {
        slots: joined(&group.slots, back),
        reserved_slots: left.to_vec().into(),
        lost_all_flash_node: 0,
        reducing_slots: 0,
        increasing_slots: i32::from(!left.is_empty()),
        reduce_all_time: 0,
        ..group.clone()
    }
}

impl Fleet {
    /// Groups whose gradual change is due for a step now; each step is returned once.
    pub fn steps_due(&mut self, state: &State, now: Duration) -> Vec<u64> {
        let changing =
            state.flash_groups.values().filter(|group| group.slot_status != SlotStatus::COMPLETED);
        let mut due = Vec::new();
        for group in changing {
            let watch = self.groups.entry(group.id).or_default();
            match watch.stepped {
                Some(at) if now.saturating_sub(at) < FLASH_STEP_INTERVAL => {}
                Some(_) => {
                    watch.stepped = Some(now);
                    due.push(group.id);
                }
                None => watch.stepped = Some(now),
            }
        }
        self.groups.retain(|id, _| state.flash_groups.contains_key(id));
        due
    }

    /// Groups whose slots change: reserved where no node serves them, restored where one does.
    pub fn slots_to_move(
        &mut self,
        state: &State,
        now: Duration,
        wall_secs: i64,
    ) -> Vec<FlashGroup> {
        let total = active_groups(state).count();
        let mut empty = active_groups(state).filter(|group| group.slots.is_empty()).count();
        let mut changed = Vec::new();
        for group in active_groups(state) {
            let served = self.serving(state, group.id, now).next().is_some();
            let began = self.began;
            let watch = self.groups.entry(group.id).or_default();
            let lost_since = (!served).then(|| watch.lost_since.unwrap_or(now.max(began)));
            watch.lost_since = lost_since;
            if group.slot_status != SlotStatus::COMPLETED {
                continue;
            }
            let rested = |interval: Duration| {
                watch.moved.is_none_or(|at| now.saturating_sub(at) >= interval)
            };
            let Some(since) = lost_since else {
                let gradual = group.increasing_slots != 0
                    || (group.slots.is_empty()
                        && group.reduce_all_time != 0
                        && wall_secs - group.reduce_all_time
                            >= limits::flash_empty_for_long_secs());
                if !group.reserved_slots.is_empty() && (!gradual || rested(FLASH_RESTORE_INTERVAL))
                {
                    watch.moved = Some(now);
                    changed.push(restored(group, !gradual));
                }
                continue;
            };
            if group.slots.is_empty()
                || now.saturating_sub(since) < limits::flash_group_lost_after()
                || !rested(FLASH_REDUCE_INTERVAL)
            {
                continue;
            }
            let next = reduced(group, wall_secs);
            // With two thirds of the groups empty the others are overloaded: the last slots stay.
            if next.slots.is_empty() && (empty + 1) * 3 >= total * 2 {
                continue;
            }
            empty += usize::from(next.slots.is_empty());
            watch.moved = Some(now);
            changed.push(next);
        }
        changed
    }
}

#[cfg(test)]
mod tests;
