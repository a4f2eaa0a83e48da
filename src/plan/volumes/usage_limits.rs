//! What directories and users hold, as meta partition leaders report, and if that is too much.

use crate::cluster::reports::{MetaUsage, Reports};
use crate::ids::VolumeId;
use crate::model::{Quota, QuotaLimited, QuotaUsed, UidLimit, Volume};
use crate::mutants::mutant;
use crate::state::State;
use std::collections::BTreeMap;

/// What the leaders of a volume's meta partitions have reported, and whether all did so in time.
fn usage<'a>(state: &State, reports: &'a Reports, volume: VolumeId) -> (Vec<&'a MetaUsage>, bool) {
    let (mut told, mut is_all) = (Vec::new(), true);
    for partition in state.meta_partitions_of_volume(volume) {
        let reported = reports.meta_partition(partition.partition_id);
        is_all &= reported
            .is_some_and(|it| it.leader_at().or(it.created_at).is_some() && !it.more.is_late);
        told.extend(reported.map(|it| &it.more));
    }
    (told, is_all || mutant!("a part of the reports lifts a limit"))
}

/// The quotas of a volume with their current use. One without a report keeps the use in its record.
/// That is also the least while a partition has not reported to this leader.
pub fn quotas(state: &State, reports: &Reports, volume: VolumeId) -> Vec<Quota> {
    if state.quotas_of_volume(volume).next().is_none() {
        return Vec::new();
    }
    let (told, is_all) = usage(state, reports, volume);
    let mut used: BTreeMap<u32, QuotaUsed> = BTreeMap::new();
    for quota in told.iter().flat_map(|usage| &usage.quotas) {
        let sum = used.entry(quota.quota_id).or_default();
        sum.files = sum.files.saturating_add(quota.used_info.used_files);
        sum.bytes = sum.bytes.saturating_add(quota.used_info.used_bytes);
    }
    let mut now = |quota: &Quota| {
        let Some(mut used) = used.remove(&quota.quota_id) else { return quota.clone() };
        if !is_all {
            used.files = used.files.max(quota.used.files);
            used.bytes = used.bytes.max(quota.used.bytes);
        }
        Quota { limited: limited(quota, &used), used, ..quota.clone() }
    };
    state.quotas_of_volume(volume).map(|quota| now(quota)).collect()
}

fn limited(quota: &Quota, used: &QuotaUsed) -> QuotaLimited {
    let over = |used: i64, most: u64| u64::try_from(used).is_ok_and(|used| used > most);
    QuotaLimited {
        files: over(used.files, quota.max_files),
        bytes: over(used.bytes, quota.max_bytes),
        ..quota.limited.clone()
    }
}

/// The users of a volume with what they hold now: those with a limit, then the others that were
/// reported, by id. While a partition has not reported to this leader, the record has the least.
pub fn users(state: &State, reports: &Reports, volume: &Volume) -> Vec<UidLimit> {
    let (told, is_all) = usage(state, reports, volume.id);
    let mut used: BTreeMap<u32, u64> = BTreeMap::new();
    for user in told.iter().flat_map(|usage| &usage.uids) {
        let sum = used.entry(user.uid).or_default();
        *sum = sum.saturating_add(user.size);
    }
    let mut all: Vec<UidLimit> =
        state.uid_spaces.get(&volume.id).map(|space| space.limits.to_vec()).unwrap_or_default();
    for limit in &mut all {
        let least = if is_all { 0 } else { limit.used_size };
        limit.used_size = used.remove(&limit.uid).unwrap_or_default().max(least);
        limit.limited = limit.enabled && limit.used_size > limit.limit_size;
    }
    let unlimited = |(uid, used_size)| UidLimit {
        vol_name: volume.name.clone(),
        uid,
        used_size,
        ..UidLimit::default()
    };
    all.extend(used.into_iter().map(unlimited));
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::reports::apply_meta_heartbeat_sent_at;
    use crate::model::{MetaPartition, UidSpace};
    use crate::wire::report::{QuotaReportInfo, QuotaUsedInfo, UidReportSpaceInfo};
    use crate::world::{World, meta_addr, meta_heartbeat, meta_report};

    #[test]
    fn a_new_leader_lifts_a_limit_only_when_all_partitions_have_reported_in_time() {
        let mut world = World::one_zone(3);
        let volume = world.volume(1);
        let partitions =
            [world.meta_partition(&volume, 3, 0, 100), world.meta_partition(&volume, 4, 101, 200)];
        let used = QuotaUsed { bytes: 120, ..QuotaUsed::default() };
        let quota = Quota { volume: volume.id, max_bytes: 100, ..Quota::default() };
        world.put(Quota { limited: limited(&quota, &used), used, ..quota });
        let user =
            UidLimit { enabled: true, limit_size: 100, used_size: 120, ..UidLimit::default() };
        world.put(UidSpace { volume: volume.id, limits: vec![user].into(), ..UidSpace::default() });
        world.new_leader();
        let report = |partition: &MetaPartition| {
            let mut report = meta_report(partition, true, 5);
            let used_info = QuotaUsedInfo { used_files: 0, used_bytes: 10 };
            report.quota_report_infos.push(QuotaReportInfo { quota_id: 0, used_info });
            report.uid_info.push(UidReportSpaceInfo { size: 10, ..Default::default() });
            report
        };
        let reports = partitions.each_ref().map(report);
        for (heard, is_limited) in [(0, true), (1, true), (2, false)] {
            world.hear_meta(&meta_addr(1, 1), meta_heartbeat(64, 1, &reports[..heard]));
            let (state, reports) = (&world.state, &world.reports);
            assert_eq!(quotas(state, reports, volume.id)[0].limited.bytes, is_limited, "{heard}");
            assert_eq!(users(state, reports, &volume)[0].limited, is_limited, "{heard}");
        }
        for (age, is_limited) in [(19, true), (18, false)] {
            let (moment, addr) = (world.moment(), meta_addr(1, 1));
            let (sent, report) =
                ((&*addr, moment.wall_secs - age), meta_heartbeat(64, 1, &reports));
            apply_meta_heartbeat_sent_at(&moment, &mut world.reports, sent, report);
            let quota = &quotas(&world.state, &world.reports, volume.id)[0];
            assert_eq!(quota.limited.bytes, is_limited, "a report that is {age} s old");
        }
    }

    #[test]
    fn a_quota_is_reached_when_more_than_its_maximum_is_used() {
        let quota = Quota { max_files: 5, max_bytes: u64::MAX, ..Quota::default() };
        let at =
            |files, bytes| limited(&quota, &QuotaUsed { files, bytes, ..QuotaUsed::default() });
        assert!(!at(5, i64::MAX).files && !at(5, i64::MAX).bytes);
        assert!(at(6, 0).files);
        assert!(!at(-1, -1).files && !at(-1, -1).bytes);
    }
}
