//! The findings of a large volume. Partitions that have changed lately are checked in every round.
//! The results for the others are kept, until the volume's next full check.

use crate::cluster::Moment;
use crate::cluster::changed::full_check_interval;
use crate::cluster::pieces::{Pieces, Scope};
use crate::ids::{PartitionId, VolumeId};
use crate::limits::partitions_per_piece;
use crate::model::DataPartition;
use crate::volumes::findings::Findings;
use crate::volumes::volume::Facts;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

#[derive(Default)]
pub struct KeptFindings {
    /// Without the `active` partitions.
    at_rest: Pieces<Findings>,
    active: BTreeSet<PartitionId>,
    /// The time and the basis of the last full check.
    checked_at: Option<Duration>,
    facts: Facts,
}

impl KeptFindings {
    /// It is time for a full check.
    pub fn is_due(&self, moment: &Moment) -> bool {
        self.checked_at.is_none_or(|at| moment.now >= at + full_check_interval(&moment.state))
    }

    /// The findings of the whole volume. Widens the scope if a full check is due.
    pub fn refresh(
        &mut self,
        (moment, volume, facts): (&Moment, VolumeId, &Facts),
        scope: &mut Scope,
        mut check: impl FnMut(&[&Arc<DataPartition>]) -> Findings,
    ) -> Findings {
        let (state, now) = (&*moment.state, moment.now);
        scope.is_all |= self.is_due(moment) || self.facts != *facts;
        if scope.is_all {
            (self.checked_at, self.facts) = (Some(now), facts.clone());
        }
        let partitions = &self.active ^ &scope.partitions;
        self.active.clone_from(&scope.partitions);
        self.at_rest.refresh((state, volume), &Scope { partitions, ..*scope }, |members, _| {
            let at_rest = members.iter().filter(|it| !self.active.contains(&it.partition_id));
            check(&Vec::from_iter(at_rest.copied()))
        });
        let active =
            Vec::from_iter(self.active.iter().filter_map(|id| state.data_partitions.get(id)));
        let active = Vec::from_iter(active.chunks(partitions_per_piece()).map(check));
        sum(self.at_rest.iter().chain(&active))
    }
}

/// Leaves out `changed` and `strays`, which tell what one check has done.
fn sum<'a>(parts: impl Iterator<Item = &'a Findings>) -> Findings {
    let mut all = Findings::default();
    for part in parts {
        all.without_leader.extend(&part.without_leader);
        all.wrong_live_number.extend(&part.wrong_live_number);
        all.wrong_host_number.extend(&part.wrong_host_number);
        all.lost.extend(&part.lost);
        all.doubtful.extend(&part.doubtful);
        all.missing.extend_from_slice(&part.missing);
        all.troubled.extend_from_slice(&part.troubled);
        all.margins = all.margins.min(part.margins);
        all.checked += part.checked;
        for (media, count) in &part.writable {
            *all.writable.entry(*media).or_default() += count;
        }
        all.add_writable(part.take_writes, part.needed.iter());
    }
    all.without_leader.sort();
    all.wrong_live_number.sort();
    all.wrong_host_number.sort();
    all.lost.sort();
    all.doubtful.sort();
    all.missing.sort_by_key(|(id, _)| *id);
    all.troubled.sort_by_key(|it| it.id);
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::volumes::data_partition::{check, check_volume};
    use crate::world::{World, random};

    #[test]
    fn kept_findings_equal_a_full_check_and_cost_only_the_changed_pieces() {
        let (mut world, mut random) = (World::one_zone(3), random(7));
        let volume = world.volume(1);
        let all = world.data_partitions(&volume, 1_000);
        world.pass(60);
        world.hear_data_partitions(&Vec::from_iter(&all));
        let mut kept = KeptFindings::default();
        for round in 0..15 {
            let mut dp = world.data_partition(&volume, random() % 2_200);
            let mut scope = Scope { partitions: [dp.partition_id].into(), is_all: false };
            (dp.rd_only, dp.replica_num) = (round % 2 == 0, 2 + round % 3);
            match round % 5 {
                0 => world.delete(&dp),
                _ => world.put(dp),
            }
            let (moment, facts, mut cost) = (world.moment(), Facts::of(&world.view(), &volume), 0);
            let found = kept.refresh((&moment, volume.id, &facts), &mut scope, |piece| {
                let mut found = Findings::default();
                check(&moment, &mut world.reports, &facts, piece.iter().copied(), &mut found);
                cost += piece.len();
                found
            });
            assert_eq!(found, check_volume(&moment, &mut world.reports, &volume));
            assert!(found.take_writes > 0 && (round == 0 || cost < 3 * partitions_per_piece()));
        }
    }
}
