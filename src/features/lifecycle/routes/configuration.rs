//! Routes of the lifecycle rules of volumes.

use crate::api::handlers::volume;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::api::routing::v3_6;
use crate::features::lifecycle::rules::configuration;
use crate::go;
use crate::go::json::{Json, Object};
use crate::model::cubefs::pools;
use crate::model::{Key, LcConfiguration, LcExpiration, LcFilter, LcRule, LcTransition};
use crate::wire::reply::{ApiError, errors};

pub const ROUTES: &[Route] = &[
    open(
        "/s3/setLifecycle",
        GET_POST,
        Leader,
        Change,
        Owner,
        "set the lifecycle rules of a volume",
    )
    .body(
        "LcConfiguration",
        concat!(
            r#"{"VolName": "vol1", "Rules": [{"ID": "rule1", "Status": "Enabled", "#,
            r#""Filter": {"Prefix": "logs/"}, "Transition": [{"Days": 30, "#,
            r#""StorageClass": "HDD"}]}]}"#
        ),
    )
    .volume_in_body("VolName")
    .strict()
    .members(&[
        "VolName",
        "Rules.ID",
        "Rules.Status",
        "Rules.Filter.Prefix",
        "Rules.Filter.MinSize",
        "Rules.Expiration.Date",
        "Rules.Expiration.Days",
        "Rules.Transition.Date",
        "Rules.Transition.Days",
        "Rules.Transition.StorageClass",
        "Rules.Transition.FromPoolId",
        "Rules.Transition.ToPoolId",
    ])
    .called_by(&[Program::ObjectNode])
    .to(&set),
    open("/s3/getLifecycle", GET_POST, Leader, Read, Reader, "get the lifecycle rules of a volume")
        .reads(&[must("name", Text)])
        .to(&get),
    open(
        "/s3/deleteLifecycle",
        GET_POST,
        Leader,
        Change,
        Owner,
        "delete the lifecycle rules of a volume",
    )
    .reads(&[must("name", Text)])
    .called_by(&[Program::ObjectNode])
    .to(&delete),
];

fn days(object: &mut Object<'_>) -> Option<i64> {
    object.get("Days").map(|_| object.number("Days", "int"))
}

fn rule(configuration: &Object<'_>, json: &Json) -> Result<LcRule, ApiError> {
    if *json == Json::Null {
        return Err(ApiError::param("a rule is null"));
    }
    let mut object = configuration.inner("Rules", json, "proto.Rule")?;
    let filter = match object.member("Filter", "proto.Filter")? {
        None => None,
        Some(mut filter) => {
            let read = LcFilter {
                prefix: filter.text("Prefix"),
                min_size: filter.number("MinSize", "uint64"),
                ..LcFilter::default()
            };
            Some(filter.finish(read)?)
        }
    };
    let expiration = match object.member("Expiration", "proto.Expiration")? {
        None => None,
        Some(mut expiration) => {
            let read = LcExpiration {
                date: expiration.time("Date")?,
                days: days(&mut expiration),
                ..LcExpiration::default()
            };
            Some(expiration.finish(read)?)
        }
    };
    let mut transitions = Vec::new();
    for item in object.items("Transition", "[]*proto.Transition")? {
        let mut transition = object.inner("Transition", item, "proto.Transition")?;
        let (date, days) = (transition.time("Date")?, days(&mut transition));
        let mut read = LcTransition {
            date,
            days,
            storage_class: transition.text("StorageClass"),
            ..LcTransition::default()
        };
        for field in ["FromPoolId", "ToPoolId"] {
            match transition.number::<u8>(field, "uint8") {
                0 => {}
                id if pools::name(id.into()).is_some() => read.extra.keep(field.into(), id.into()),
                id => return Err(v3_6::unsupported(&format!("{field} {id}"), v3_6::CUSTOM_POOLS)),
            }
        }
        transitions.push(transition.finish(read)?);
    }
    let (id, status) = (object.text("ID"), object.text("Status"));
    let read = LcRule { id, status, filter, expiration, transitions, ..LcRule::default() };
    Ok(object.finish(read)?)
}

fn configuration(body: &[u8]) -> Result<LcConfiguration, ApiError> {
    let json = go::json::parse(body)?;
    let mut object = Object::new(&json, "proto.LcConfiguration")?;
    let rules = object.items("Rules", "[]*proto.Rule")?.iter();
    let rules: Vec<LcRule> = rules.map(|json| rule(&object, json)).collect::<Result<_, _>>()?;
    let vol_name = object.text("VolName");
    let read = LcConfiguration { vol_name, rules: rules.into(), ..LcConfiguration::default() };
    Ok(object.finish(read)?)
}

/// `/s3/setLifecycle`: the body is the configuration. v3.5.3 panics on a null rule.
pub async fn set(ctx: Ctx) -> Result<Reply, ApiError> {
    let wanted = configuration(&ctx.body)?;
    let name = wanted.vol_name.clone();
    volume::named(&ctx, &name)?;
    configuration::check(&wanted)?;
    ctx.master
        .commit(ctx.route.path, |_, txn| {
            let volume = txn.volume_by_name(&name).ok_or(errors::VOL_NOT_EXISTS)?;
            configuration::check_classes(&wanted, &volume)?;
            txn.put(wanted.clone());
            Ok(())
        })
        .await
        .map_err(|e| not_written(&ctx, e, "SetS3BucketLifecycle", &name))?;
    Ok(Reply::text(format!("set vol[{name}] lifecycle successfully")))
}

fn not_written(ctx: &Ctx, fault: ApiError, action: &str, volume: &str) -> ApiError {
    if fault != errors::PERSISTENCE_BY_RAFT {
        return fault;
    }
    let cluster = &ctx.master.config.cluster_name;
    ApiError::internal(format!("action[{action}],clusterID[{cluster}] vol:{volume} err:{fault} "))
        .more_of(&fault)
}

/// `/s3/getLifecycle`.
pub async fn get(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?;
    volume::named(&ctx, name)?;
    let state = ctx.master.state();
    let configuration =
        state.lc_configurations.get(name).ok_or(errors::NO_SUCH_LIFECYCLE_CONFIGURATION)?;
    Ok(Reply::ok(&**configuration))
}

/// `/s3/deleteLifecycle`: also where there are no rules.
pub async fn delete(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?;
    volume::named(&ctx, name)?;
    ctx.master
        .commit(ctx.route.path, |state, txn| {
            if state.lc_configurations.contains_key(name) {
                txn.delete::<LcConfiguration>(&Key::LcConfiguration(name.to_owned()).to_string());
            }
            Ok(())
        })
        .await
        .map_err(|e| not_written(&ctx, e, "DelS3BucketLifecycle", name))?;
    Ok(Reply::text(format!("delete vol[{name}] lifecycle successfully")))
}
