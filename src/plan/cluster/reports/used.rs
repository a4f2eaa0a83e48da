//! The bytes in the data partitions of each volume. The sums follow the reports, so no request has to
//! add them up.

use super::Reports;
use crate::ids::VolumeId;
use crate::model::{DataPartition, MediaType};

impl Reports {
    /// Bytes in those partitions of a volume whose records name this medium.
    pub fn used(&self, volume: VolumeId, media: MediaType) -> u64 {
        self.used.get(&(volume, media)).map_or(0, |sum| u64::try_from(*sum).unwrap_or(u64::MAX))
    }

    /// Brings the sum of a partition's volume up to date with what is known of its replicas.
    pub fn count_use(&mut self, record: &DataPartition) {
        let Some(reported) = self.data_partition(record.partition_id) else { return };
        let (before, now) = (reported.more.counted, reported.used());
        let reports_it =
            |host: &String| reported.replica(host).is_some_and(|it| it.contents.used == now);
        if reported.more.agreed != now
            && record.hosts.len() == 2
            && record.hosts.iter().all(reports_it)
        {
            self.data_partition_mut(record.partition_id).more.agreed = now;
        }
        if before != now {
            self.data_partition_mut(record.partition_id).more.counted = now;
            self.add_use(record, before, now);
        }
    }

    /// The record of a data partition is gone.
    pub fn forget_data_partition(&mut self, record: &DataPartition) {
        if let Some(reported) = self.data_partitions.remove(&record.partition_id) {
            self.add_use(record, reported.more.counted, 0);
        }
    }

    fn add_use(&mut self, record: &DataPartition, before: u64, now: u64) {
        let of = (record.vol_id, record.media_type);
        let sum = self.used.entry(of).or_default();
        *sum = (*sum + u128::from(now)).saturating_sub(before.into());
        if *sum == 0 {
            self.used.remove(&of);
        }
    }
}
