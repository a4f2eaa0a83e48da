//! Zones, and when they will be full.

use super::Summary;
use crate::features::status::rules::growth::{Growth, usage};
use crate::model::{ApprovedStop, PartitionKind};
use crate::plan::autopilot::capacity::Verdict;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::maintenance::approved_stops;
use crate::plan::cluster::reports::sum;
use crate::state::State;
use crate::view::capacity::RoomView;
use crate::view::units::age;
use serde::{Deserialize, Serialize};

/// A forecast beyond this is none.
const HORIZON_SECS: f64 = 3_650.0 * 86_400.0;

/// The space of a zone's data nodes, or the memory of its meta nodes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Pool {
    pub nodes: usize,
    pub up: usize,
    pub used: u64,
    pub reserved: u64,
    pub total: u64,
    /// `None` unless it grows.
    pub full_in_secs: Option<u64>,
    /// The time over which growth was measured; 0: too short so far.
    pub measured_secs: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct ZoneRow {
    pub name: String,
    /// The first that holds of `down`, `full`, `closed` and `ok`.
    pub state: String,
    pub space: Pool,
    pub memory: Pool,
    #[serde(default)]
    pub room: Vec<RoomView>,
}

impl ZoneRow {
    pub(crate) fn all(cluster: &Cluster<'_>, growth: &Growth) -> Vec<Self> {
        let usage = usage(cluster);
        let pool = |zone, kind, full_at: f64| {
            let it = usage.get(&(zone, kind)).copied().unwrap_or_default();
            let (slope, measured_secs) =
                growth.of(zone, kind).and_then(|it| it.slope()).unwrap_or_default();
            let secs = (it.total as f64 * full_at - it.used as f64).max(0.0) / slope;
            let full_in_secs =
                (slope > 0.0 && it.total > 0 && secs < HORIZON_SECS).then_some(secs as u64);
            Pool {
                nodes: it.nodes,
                up: it.up,
                used: it.used,
                reserved: it.reserved,
                total: it.total,
                full_in_secs,
                measured_secs,
            }
        };
        let verdicts = Verdict::all(cluster);
        let rows = cluster.state.zone_names().map(|name| {
            let own = verdicts.iter().filter(|it| it.zone == name);
            let states = [
                (own.clone().any(|it| it.up == 0), "down"),
                (own.clone().any(Verdict::is_full), "full"),
                (cluster.state.zones.get(name).is_some_and(|it| it.closed), "closed"),
            ];
            Self {
                name: name.into(),
                state: super::first_word(states, "ok"),
                space: pool(name, PartitionKind::Data, 1.0),
                memory: pool(name, PartitionKind::Meta, cluster.rules.meta_threshold.into()),
                room: own.map(RoomView::of).collect(),
            }
        });
        rows.collect()
    }
}

/// The reply of `/status`: the summary, which masters also remember, and what only a leader knows.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct ClusterStatus {
    #[serde(flatten)]
    pub summary: Summary,
    /// Bytes that data nodes hold back for incoming replicas.
    pub reserved: u64,
    /// Of the zone that will be full first. Empty until growth has been measured.
    pub space_forecast: String,
    pub memory_forecast: String,
    /// Of each zone and medium.
    pub room: Vec<RoomView>,
    /// The mode of access control, and what comes next.
    pub access: String,
    pub approved_stops: Vec<StopRow>,
}

/// A node or master that an operator may stop at any moment.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct StopRow {
    pub addr: String,
    pub by: String,
    /// Unix seconds.
    pub until: i64,
}

impl ClusterStatus {
    pub(crate) fn of(summary: Summary, zones: &[ZoneRow], state: &State, access: String) -> Self {
        let stop_row = |(addr, it): (&str, &ApprovedStop)| StopRow {
            addr: addr.to_owned(),
            by: it.by.clone(),
            until: it.until,
        };
        let forecast = |of: fn(&ZoneRow) -> &Pool| {
            let measured = zones.iter().filter(|it| of(it).measured_secs > 0);
            let Some(zone) = measured.min_by_key(|it| of(it).full_in_secs.unwrap_or(u64::MAX))
            else {
                return String::new();
            };
            let what = of(zone).full_in_secs.map_or("not filling up".into(), |secs| {
                format!("zone {} is full in {}", zone.name, age(secs))
            });
            format!("{what}, at the rate of the last {}", age(of(zone).measured_secs))
        };
        let reserved = sum(zones.iter().map(|it| it.space.reserved));
        Self {
            access,
            approved_stops: approved_stops(state, summary.at).map(stop_row).collect(),
            summary,
            reserved,
            space_forecast: forecast(|it| &it.space),
            memory_forecast: forecast(|it| &it.memory),
            room: zones.iter().flat_map(|it| it.room.clone()).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::world::{World, data_addr, data_heartbeat};

    #[test]
    fn a_zone_is_full_when_its_growth_has_used_its_free_space() {
        let (mut world, mut growth) = (World::one_zone(3), Growth::default());
        for hour in 0..=40 {
            world.pass(3_600);
            world.hear_all();
            (1..=3).for_each(|n| {
                drop(world.hear_data(&data_addr(1, n), data_heartbeat(1001, hour, &[])))
            });
            growth.sample(&world.view());
        }
        let it = ClusterStatus::of(
            Summary::default(),
            &ZoneRow::all(&world.view(), &growth),
            &world.state,
            String::new(),
        );
        assert!(
            it.space_forecast.ends_with("is full in 40 days, at the rate of the last 40 h"),
            "{it:?}"
        );
        assert_eq!(it.memory_forecast, "not filling up, at the rate of the last 40 h");
    }
}
