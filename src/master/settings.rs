//! The settings of the cluster: the cluster record, and the selectors of zones and node sets.
//!
//! v3.5.3 writes each setting of a request by itself and keeps what was written before one failed;
//! here a request is one transaction.

use super::Master;
use crate::env::Purpose;
use crate::model::{ClusterValue, MediaType, NodeSet, Zone};
use crate::plan::placement::{NodeSelector, NodeSetSelector};
use crate::state::{State, Txn};
use crate::wire::reply::{ApiError, errors};
use crate::wire::task::uuid_text;

/// Names of selectors; what is absent stays, what is unknown becomes the default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selectors {
    pub data_node_set: Option<String>,
    pub meta_node_set: Option<String>,
    pub data_node: Option<String>,
    pub meta_node: Option<String>,
}

impl Selectors {
    /// Applies them to a zone and all its node sets.
    pub fn apply_to_zone(&self, state: &State, txn: &mut Txn, name: &str) {
        self.apply_to_zone_record(txn, name);
        for set in state.node_sets_of_zone(name) {
            self.apply_to_node_set(txn, set);
        }
    }

    fn apply_to_zone_record(&self, txn: &mut Txn, name: &str) {
        if self.data_node_set.is_none() && self.meta_node_set.is_none() {
            return;
        }
        let mut zone = zone_or_new(txn, name);
        let before = zone.clone();
        if let Some(wanted) = &self.data_node_set {
            zone.data_nodeset_selector = NodeSetSelector::named(wanted).name().to_owned();
        }
        if let Some(wanted) = &self.meta_node_set {
            zone.meta_nodeset_selector = NodeSetSelector::named(wanted).name().to_owned();
        }
        if zone != before {
            txn.put(zone);
        }
    }

    /// Applies the node selectors to one node set.
    pub fn apply_to_node_set(&self, txn: &mut Txn, set: &NodeSet) {
        if self.data_node.is_none() && self.meta_node.is_none() {
            return;
        }
        let Some(present) = txn.node_set(set.id) else { return };
        let mut changed = (*present).clone();
        if let Some(wanted) = &self.data_node {
            changed.data_node_selector = NodeSelector::named(wanted).name().to_owned();
        }
        if let Some(wanted) = &self.meta_node {
            changed.meta_node_selector = NodeSelector::named(wanted).name().to_owned();
        }
        if changed != *present {
            txn.put(changed);
        }
    }
}

/// Hint behind an error of a frozen cluster.
pub const UNFREEZE: &str =
    "to unfreeze the cluster: cfs-master ctl settings set DisableAutoAllocate false";

/// The cluster record with the defaults of v3.5.3 in place of what is missing, for changing it.
///
/// # Errors
/// There is no record yet.
pub fn present(txn: &mut Txn) -> Result<ClusterValue, ApiError> {
    txn.cluster().map(|cluster| cluster.effective()).ok_or(errors::INTERNAL_ERROR)
}

/// The record of a zone, for changing it. A zone has none before its first setting is stored.
pub(crate) fn zone_or_new(txn: &mut Txn, name: &str) -> Zone {
    txn.zone(name).map_or_else(|| Zone::new(name, MediaType::UNSPECIFIED), |zone| (*zone).clone())
}

/// Changes the cluster record.
///
/// # Errors
/// What `change` refuses; nothing could be committed.
pub async fn change_settings<T: Send>(
    master: &Master,
    actor: &str,
    change: impl Fn(&mut ClusterValue) -> Result<T, ApiError> + Sync,
) -> Result<T, ApiError> {
    master
        .commit(actor, |_, txn| {
            let mut cluster = present(txn)?;
            let value = change(&mut cluster)?;
            store(txn, cluster)?;
            Ok(value)
        })
        .await
}

/// Changes the cluster record and the selectors of all zones together. `media_type` is what
/// `change` sets it to.
///
/// # Errors
/// What `change` refuses. A media type that is none, is not the configured one, or would replace
/// another one.
pub async fn set_node_info(
    master: &Master,
    media_type: Option<MediaType>,
    selectors: &Selectors,
    change: impl Fn(&mut ClusterValue) -> Result<(), ApiError> + Sync,
) -> Result<(), ApiError> {
    let configured = MediaType(master.config.legacy_data_media_type);
    master
        .commit("set node info", |state, txn| {
            let mut cluster = present(txn)?;
            if let Some(wanted) = media_type {
                check_media_type(wanted, configured, cluster.legacy_data_media_type)?;
            }
            change(&mut cluster)?;
            // v3.5.3 stores these defaults in the place of a 0.
            let meant = cluster.effective();
            (cluster.max_dp_cnt_limit, cluster.max_mp_cnt_limit) =
                (meant.max_dp_cnt_limit, meant.max_mp_cnt_limit);
            cluster.data_partition_timeout_sec = meant.effective_data_partition_timeout_sec();
            cluster.meta_partition_timeout_sec = meant.effective_meta_partition_timeout_sec();
            store(txn, cluster)?;
            for zone in state.zone_names() {
                selectors.apply_to_zone(state, txn, zone);
            }
            Ok(())
        })
        .await
}

/// Gives the cluster its id, once.
///
/// # Errors
/// It has one already.
pub async fn generate_cluster_uuid(master: &Master) -> Result<String, ApiError> {
    let random = || master.env.entropy.next_u64(Purpose::Secret);
    let uuid = format!("CID-{}", uuid_text([random(), random()]));
    change_settings(master, "generate cluster uuid", |cluster| {
        if !cluster.cluster_uuid.is_empty() {
            return Err(ApiError::internal("The cluster already has a ClusterUuid"));
        }
        cluster.cluster_uuid.clone_from(&uuid);
        Ok(uuid.clone())
    })
    .await
}

/// Puts the cluster record.
///
/// # Errors
/// A setting is no finite number, which JSON does not have.
fn store(txn: &mut Txn<'_>, cluster: ClusterValue) -> Result<(), ApiError> {
    if !cluster.is_finite() {
        return Err(errors::PERSISTENCE_BY_RAFT.more("NaN and infinite numbers cannot be stored"));
    }
    txn.put(cluster);
    Ok(())
}

fn check_media_type(
    wanted: MediaType,
    configured: MediaType,
    present: MediaType,
) -> Result<(), ApiError> {
    if !wanted.is_valid() {
        return Err(ApiError::internal(format!(
            "setClusterMediaType: mediaType is not vailid, type {}",
            wanted.0
        ))
        .more("the media type must be 1 (SSD) or 2 (HDD)"));
    }
    if wanted != configured {
        let (wanted, configured) = (wanted.0, configured.0);
        return Err(ApiError::internal(format!(
            "setClusterMediaType: mediaType should equal to cfg media type, req {wanted}, cfg {configured}"
        ))
        .more("it must match legacyDataMediaType in the master configuration"));
    }
    if present.is_valid() && present != wanted {
        return Err(ApiError::internal(format!(
            "setClusterMediaType: cant't update mediaType old {}, new {}",
            present.0, wanted.0
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Index, NodeSetId};

    #[test]
    fn unknown_selectors_become_the_default() {
        let mut state = State::new();
        let mut txn = Txn::new(&state);
        txn.put(NodeSet::new(NodeSetId(1), 18, "z1"));
        let command = txn.finish("test", 0);
        state.apply(Index(1), &command);
        let selectors = Selectors {
            data_node_set: Some("CarryWeight".into()),
            meta_node_set: Some("Nonsense".into()),
            data_node: Some("Straw".into()),
            meta_node: Some("Nonsense".into()),
        };
        let base = state.clone();
        let mut txn = Txn::new(&base);
        selectors.apply_to_zone(&base, &mut txn, "z1");
        let command = txn.finish("test", 0);
        state.apply(Index(2), &command);
        let (zone, set) = (&state.zones["z1"], &state.node_sets[&NodeSetId(1)]);
        assert_eq!(
            (zone.data_nodeset_selector.as_str(), zone.meta_nodeset_selector.as_str()),
            ("CarryWeight", "RoundRobin")
        );
        assert_eq!(
            (set.data_node_selector.as_str(), set.meta_node_selector.as_str()),
            ("Straw", "CarryWeight")
        );
    }

    #[test]
    fn no_limit_of_disks_stays_none_and_a_record_without_the_setting_means_one() {
        let mut cluster = ClusterValue::new("c", 1);
        cluster.set_disk_limit(0);
        let read = cluster.effective();
        assert_eq!(read.disk_limit(), 0);
        let mut changed_again = read;
        changed_again.max_dp_cnt_limit = 7;
        assert_eq!(changed_again.disk_limit(), 0);
        assert_eq!(
            ClusterValue { decommission_disk_limit: 0, ..cluster }.effective().disk_limit(),
            1
        );
    }

    #[test]
    fn the_media_type_must_be_the_configured_one_and_stays() {
        let (none, ssd, hdd) = (MediaType::UNSPECIFIED, MediaType::SSD, MediaType::HDD);
        assert!(check_media_type(ssd, ssd, none).is_ok());
        assert!(check_media_type(ssd, ssd, ssd).is_ok());
        assert!(check_media_type(MediaType(7), none, none).is_err());
        assert!(check_media_type(ssd, none, none).is_err());
        assert!(check_media_type(hdd, hdd, ssd).is_err());
    }

    #[test]
    fn a_ratio_outside_its_range_is_none() {
        assert_eq!(
            [0.25, 1.0, 0.0, -1.0, 7.0].map(ClusterValue::disk_broken_threshold),
            [0.25, 1.0, 0.0, 0.0, 0.0]
        );
    }

    #[test]
    fn what_is_no_number_cannot_be_stored() {
        let (state, cluster) = (State::new(), ClusterValue::new("c", 1));
        let stored = |ratio| {
            let mark_disk_broken_threshold = ClusterValue::disk_broken_threshold(ratio);
            let changed = ClusterValue { mark_disk_broken_threshold, ..cluster.clone() };
            store(&mut Txn::new(&state), changed)
        };
        assert_eq!((stored(0.5), stored(f64::NAN)), (Ok(()), Err(errors::PERSISTENCE_BY_RAFT)));
    }
}
