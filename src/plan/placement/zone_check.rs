//! Whether a volume may have the zones that it names.

use super::{domain, excluded_zones, zone_exists};
use crate::cluster::Cluster;
use crate::model::Volume;
use crate::model::cubefs::topology::DEFAULT_ZONE;
use crate::wire::reply::ApiError;

/// The zone name that the volume is to have: its own, or `default` for one that names none and
/// stays in one zone.
///
/// # Errors
/// Code 1, the texts of v3.5.3, all beginning with `action[checkZoneName] `.
pub fn zone_name(cluster: &Cluster<'_>, volume: &Volume) -> Result<String, ApiError> {
    let name = volume.zone_name.as_str();
    let zones: Vec<&str> = name.split(',').collect();
    if volume.cross_zone {
        if !name.is_empty() {
            if zones.len() == 1 {
                let way_out =
                    "specify several zones separated by commas, or omit zoneName or crossZone";
                return Err(refused(
                    "vol use specified single zoneName conflit with cross zone flag",
                )
                .more(way_out));
            }
            zones.iter().try_for_each(|zone| known(cluster, zone))?;
        }
        if cluster.rules.fault_domain {
            if !name.is_empty() && (!volume.default_priority || volume.domain_id > 0) {
                return Err(refused("vol need FaultDomain but set zone name")
                    .more("omit zoneName: the fault domain determines the zones"));
            }
            if name.is_empty() && volume.domain_id > 0 && !domain::exists(cluster, volume.domain_id)
            {
                let text = format!("cluster can't find oomainId [{}]", volume.domain_id);
                return Err(refused(&text).more("/admin/getDomainInfo lists the fault domains"));
            }
        } else if cluster.state.zone_names().nth(1).is_none() {
            return Err(refused("cluster has one zone,can't cross zone"));
        }
        return Ok(name.to_owned());
    }
    if name.is_empty() {
        if !fault_domain_needed(cluster) && !zone_exists(cluster, DEFAULT_ZONE) {
            let zones: Vec<&str> = cluster.state.zone_names().collect();
            let way_out = format!("specify one of these in zoneName: {}", zones.join(", "));
            return Err(refused(
                "the vol is not cross zone and didn't set zone name,but there's no default zone",
            )
            .more(way_out));
        }
        return Ok(DEFAULT_ZONE.to_owned());
    }
    if zones.len() > 1 {
        return Err(refused("vol specified zoneName need cross zone")
            .more("multiple zones require crossZone=true"));
    }
    known(cluster, name)?;
    Ok(name.to_owned())
}

/// The zone exists; if fault domains are needed, it must be one outside them.
///
/// # Errors
/// `the zonename[Z] not found`.
pub(crate) fn known(cluster: &Cluster<'_>, zone: &str) -> Result<(), ApiError> {
    let known = if fault_domain_needed(cluster) {
        excluded_zones(cluster).contains(&zone)
    } else {
        zone_exists(cluster, zone)
    };
    if known {
        return Ok(());
    }
    let why = if zone_exists(cluster, zone) {
        "the zone is in a fault domain, and a volume can only specify zones outside fault domains"
    } else {
        ""
    };
    Err(refused(&format!("the zonename[{zone}] not found")).more(why))
}

fn fault_domain_needed(cluster: &Cluster<'_>) -> bool {
    cluster.rules.fault_domain
        && cluster.state.zone_domain.as_ref().is_some_and(|d| d.need_fault_domain)
}

fn refused(text: &str) -> ApiError {
    ApiError::internal(format!("action[checkZoneName] {text}"))
}

#[cfg(test)]
mod tests;
