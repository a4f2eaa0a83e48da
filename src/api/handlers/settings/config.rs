//! `/admin/setConfig` and `/admin/getConfig`.

use crate::api::routing::params::{Params, Value};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::model::ClusterValue;
use crate::wire::reply::{ApiError, quoted};
use crate::{go, master};
use std::collections::BTreeMap;

/// A parameter of `/admin/setConfig`: sets the field to it if it is there, and shows the field.
type Config = fn(&mut ClusterValue, &Params, &str) -> Result<String, ApiError>;

const CONFIG: [(&str, Config); 9] = [
    ("metaPartitionInodeIdStep", |c, p, k| config(p, k, &mut c.meta_partition_inode_id_step)),
    ("metaNodeMemoryHighPer", |c, p, k| config(p, k, &mut c.meta_node_memory_high_per)),
    ("metaNodeMemoryLowPer", |c, p, k| config(p, k, &mut c.meta_node_memory_low_per)),
    ("autoMetaPartitionMigrate", |c, p, k| config(p, k, &mut c.auto_mp_migrate)),
    ("flashNodeHandleReadTimeout", |c, p, k| {
        config_int(p, k, &mut c.flash_node_handle_read_timeout)
    }),
    ("flashNodeReadDataNodeTimeout", |c, p, k| {
        config_int(p, k, &mut c.flash_node_read_data_node_timeout)
    }),
    ("flashHotKeyMissCount", |c, p, k| config_int(p, k, &mut c.flash_hot_key_miss_count)),
    ("flashReadFlowLimit", |c, p, k| config(p, k, &mut c.flash_read_flow_limit)),
    ("flashWriteFlowLimit", |c, p, k| config(p, k, &mut c.flash_write_flow_limit)),
];

fn config<T: Value + Copy>(p: &Params, key: &str, field: &mut T) -> Result<String, ApiError> {
    *field = p.value_or(key, *field)?;
    Ok(field.to_string())
}

/// For Go's `int`.
fn config_int(p: &Params, key: &str, field: &mut i64) -> Result<String, ApiError> {
    *field = p.value_or(key, *field as isize)? as i64;
    Ok(field.to_string())
}

/// `/admin/setConfig`: sets all named values, or none.
pub async fn set_config(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let given: BTreeMap<&str, String> =
        CONFIG.iter().filter_map(|(key, _)| Some((*key, p.optional(key)?.to_owned()))).collect();
    if given.is_empty() {
        let why = format!("specify at least one of {}", config_keys());
        return Err(ApiError::no_key("config").more(why));
    }
    master::settings::change_settings(&ctx.master, ctx.route.path, |c| {
        let low = p.value_or("metaNodeMemoryLowPer", c.meta_node_memory_low_per)?;
        let high = p.value_or("metaNodeMemoryHighPer", c.meta_node_memory_high_per)?;
        if low >= high {
            let text = |share: f64| {
                if share.is_infinite() { go::text::float(share) } else { format!("{share:.6}") }
            };
            return Err(ApiError::param(format!(
                "metaNodeMemoryLowPer({}) >= metaNodeMemoryHighPer({})",
                text(low),
                text(high)
            )));
        }
        if let Some(share) = [low, high].into_iter().find(|share| !share.is_finite()) {
            return Err(ApiError::param(format!(
                "json: unsupported value: {}",
                go::text::float(share)
            )));
        }
        CONFIG.iter().try_for_each(|(key, set)| set(c, &p, key).map(drop))
    })
    .await?;
    Ok(Reply::text(format!("set config[{}] success", go::text::map(&given))))
}

fn config_keys() -> String {
    CONFIG.map(|(key, _)| key).join(", ")
}

/// `/admin/getConfig`: one value as text.
pub async fn get_config(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let key = p.required("config")?;
    let mut settings = (*ctx.master.state().settings).clone();
    if key == "remoteClientFlowLimit" {
        return Ok(Reply::text(settings.remote_client_flow_limit.to_string()));
    }
    let Some((_, show)) = CONFIG.iter().find(|(name, _)| *name == key) else {
        let why = format!("{} is not one of {}, remoteClientFlowLimit", quoted(key), config_keys());
        return Err(ApiError::no_key("config").more(why));
    };
    Ok(Reply::text(show(&mut settings, &Params::default(), key)?))
}
