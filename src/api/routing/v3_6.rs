//! Requests of CubeFS 3.6. A default pool becomes the storage class that it stands for, and a feature that this master
//! lacks is refused, so handlers know neither.

use crate::api::routing::request::Ctx;
use crate::api::routing::route::Effect;
use crate::go::form::Form;
use crate::master::nodes::probe;
use crate::model::cubefs::pools;
use crate::wire::reply::{ApiError, quoted};
use std::sync::Arc;

/// Lists are separated by white space.
struct Feature {
    name: &'static str,
    params: &'static str,
    /// The values that do not use the feature, besides the empty one.
    neutral: &'static str,
    paths: &'static str,
}

pub(crate) const CUSTOM_POOLS: &str = "custom storage pools";
const REGIONS: &str = "regions";

const FEATURES: &[Feature] = &[
    Feature { name: CUSTOM_POOLS, params: "", neutral: "", paths: "/admin/pool/create /admin/pool/update" },
    Feature {
        name: "this way to choose pools (use volStorageClass, or /vol/addAllowedStorageClass)",
        params: "poolId allowedPools",
        neutral: "0",
        paths: "/vol/addPool /vol/updatePoolId",
    },
    Feature { name: REGIONS, params: "region defaultRegion allowedRegions defaultMetaRegion", neutral: "default", paths: "" },
    Feature {
        name: "metadata in RocksDB",
        params: "storeMode",
        neutral: "0 1",
        paths: "/metaNode/decommissionRocksdbDir /metaPartition/calcMd5Sum
            /metaPartition/getMd5SumResult",
    },
    Feature {
        name: "learners",
        params: "enableMpDecommissionByLearner learnerRecoverTimeoutSeconds manualPromote
            metaManualLearnerLimit",
        neutral: "0 false",
        paths: "/metaPartition/addLearner /metaReplica/promote /metaPartition/batchMigrate
            /metaPartition/batchPromoteLearner /metaPartition/getPromoteLearnerPlan
            /metaPartition/stopPromoteLearnerPlan /metaPartition/resetDecommissionStatus",
    },
    Feature {
        name: "tags",
        params: "tag dpTag mpTag defaultDpTag defaultMpTag",
        neutral: "null",
        paths: "/admin/getTagSummary /admin/getVolTagSummary /admin/clearTagFailedKeys",
    },
    Feature { name: "tags", params: "autoFixTag maxDpTagDecommissionLimit maxMpTagDecommissionLimit", neutral: "0 false", paths: "" },
    Feature {
        name: "distribution optimization (use cfs-master ctl autopilot)",
        params: "autoDistributionOptimization distributionOptimizationConDpCnt
            distributionOptimizationThreshold",
        neutral: "0 false",
        paths: "/admin/setDistributionOptimizationEnable /admin/queryDistributionOptimizationStatus
            /admin/executeDistributionOptimizationMigrations /admin/cancelDpDistributionOptimization",
    },
    Feature {
        name: "flash topologies",
        params: "topoName",
        neutral: "default idle",
        paths: "/flashTopo/list /flashTopo/add /flashTopo/delete /flashTopo/rename
            /flashTopo/cancelDelete /flashNode/changeTopo /flashTopoDeletionDelayTime/set",
    },
    Feature {
        name: "this function",
        params: "metaNearRead remoteCacheDisableTTL autoMpMetaRepair autoMpMetaRepairParallelCnt
            metaAutoAddReplicaLimit metaManualDecommissionLimit metaBalanceLimit
            metaManualAddReplicaLimit dpLimitSsdBaseCount dpLimitSsdFactor dpLimitHddBaseCount
            dpLimitHddFactor",
        neutral: "0 false",
        paths: "/dataPartition/checkVolReplicaNum /dataPartition/updateReplicaNum
            /admin/queryDpDecommissionStatus",
    },
];

/// The beginnings of the paths on which 3.6 has these parameters.
const EXTENDED: [&str; 7] = [
    "/admin/createVol",
    "/admin/setNodeInfo",
    "/admin/setConfig",
    "/vol/update",
    "/dataNode/",
    "/dataPartition/",
    "/meta",
];

/// On these paths, reads too can name a topology.
const FLASH: &str = "/flash";

/// A path, a parameter of 3.6, and its name in v3.5.3.
const SYNONYMS: [[&str; 3]; 6] = [
    ["/dataNode/add", "poolId", "mediaType"],
    ["/dataPartition/create", "poolId", "mediaType"],
    ["/admin/createVol", "poolId", "volStorageClass"],
    ["/admin/createVol", "allowedPools", "allowedStorageClass"],
    ["/vol/update", "quotaPool", "quotaClass"],
    ["/vol/update", "quotaOfPool", "quotaOfStorageClass"],
];

fn has(list: &str, word: &str) -> bool {
    list.contains(word) && list.split_whitespace().any(|it| it == word)
}

pub(crate) fn unsupported(what: &str, feature: &str) -> ApiError {
    ApiError::internal(format!(
        "{what} needs a master of CubeFS 3.6: cfs-master does not support {feature}"
    ))
}

/// The refusal of a path that is in no table; `None` if 3.6 lacks it too.
pub(crate) fn refusal_of(path: &str) -> Option<ApiError> {
    // The exact paths for regions are not known.
    let is_of_regions = ["region", "mppolicy"].iter().any(|it| path.to_lowercase().contains(it));
    let feature = FEATURES.iter().find(|it| has(it.paths, path)).map(|it| it.name);
    Some(unsupported(&quoted(path), feature.or(is_of_regions.then_some(REGIONS))?))
}

/// Leaves only parameters of v3.5.3 in a request.
pub(crate) fn translate(ctx: &mut Ctx) -> Result<(), ApiError> {
    let path = ctx.route.path;
    let is_extended =
        ctx.route.effect == Effect::Change && EXTENDED.iter().any(|it| path.starts_with(it));
    if !is_extended && !path.starts_with(FLASH) {
        return Ok(());
    }
    let translate = |form: &Form| {
        translated(path, form).map(Arc::new).inspect_err(|_| {
            if matches!(path, "/dataNode/add" | "/metaNode/add") {
                probe::note_refused(&ctx.master, form.get("addr"));
            }
        })
    };
    let implicit = translate(&ctx.form.implicit)?;
    if let Ok(form) = &mut ctx.form.explicit {
        *form =
            if Arc::ptr_eq(form, &ctx.form.implicit) { implicit.clone() } else { translate(form)? };
    }
    ctx.form.implicit = implicit;
    Ok(())
}

fn translated(path: &str, form: &Form) -> Result<Form, ApiError> {
    let (mut kept, is_unset) = (Form::default(), |value: &str| ["", "0"].contains(&value));
    let synonyms = SYNONYMS.iter().filter(|it| it[0] == path);
    for [_, new, old] in synonyms.clone() {
        let (value, other, is_quota) = (form.get(new), form.get(old), *new == "quotaOfPool");
        if form.pairs().iter().any(|it| it.0 == *new && it.1 != value) {
            return Err(ApiError::param(format!("{new} is given twice, with different values")));
        } else if value.is_empty() || (value == "0" && !is_quota) {
            continue;
        } else if !is_quota
            && !value.split(',').all(|id| id.parse().ok().and_then(pools::name).is_some())
        {
            return Err(unsupported(&format!("{new}={}", quoted(value)), CUSTOM_POOLS));
        } else if !is_unset(other) && other != value {
            return Err(ApiError::param(format!(
                "{new}={} contradicts {old}={}",
                quoted(value),
                quoted(other)
            )));
        }
        kept.push((*old).to_owned(), value.to_owned());
    }
    let replaced = kept.clone();
    let is_left =
        |name: &str| replaced.first(name).is_none() && synonyms.clone().all(|it| it[1] != name);
    for (name, value) in form.pairs().iter().filter(|it| is_left(&it.0)) {
        let meaning = if name == "name" && path.starts_with(FLASH) { "topoName" } else { name };
        match FEATURES.iter().find(|it| has(it.params, meaning)) {
            None => kept.push(name.clone(), value.clone()),
            Some(it) if value.is_empty() || has(it.neutral, value) => {}
            Some(it) => return Err(unsupported(&format!("{name}={}", quoted(value)), it.name)),
        }
    }
    Ok(kept)
}
