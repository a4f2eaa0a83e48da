//! Routes of the flow limits of volumes, and of the disk limits of zones.

use crate::api::handlers::addr::check_ip;
use crate::api::handlers::volume::flow::{self, Flow};
use crate::api::handlers::{look, volume};
use crate::api::routing::params::{Params, parse};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::features::flow_limits::run;
use crate::features::flow_limits::views::{self, ClientInfoOutput, QosStatus, QosZoneStatus};
use crate::go;
use crate::go::number::{parse_bool, parse_uint};
use crate::master::settings;
use crate::model::{ClusterValue, Volume, Zone};
use crate::wire::qos::ClientReportLimitInfo;
use crate::wire::reply::{ApiError, errors};
use std::sync::Arc;

pub const ROUTES: &[Route] = &[
    open(
        "/admin/qosUpload",
        GET,
        Leader,
        Change,
        Reader,
        "receive a client's QoS report and assign its limits",
    )
    .limiter("qosupload")
    .reads(&[must("name", Text), must("qosEnable", Bool)])
    .body(
        "ClientReportLimitInfo",
        concat!(
            r#"{"ID": 0, "Host": "10.0.0.51", "Status": 0, "#,
            r#""FactorMap": {"1": {"Used": 300, "Need": 200}, "2": {"Used": 90}, "#,
            r#""3": {"Used": 60000000, "Need": 9000000}, "4": {}}}"#
        ),
    )
    .members(&["ID", "FactorMap", "Host", "Status", "Version"])
    .to(&upload),
    open("/qos/getStatus", GET, Leader, Read, Reader, "QoS state of a volume")
        .limiter("qosgetstatus")
        .reads(&[must("name", Text)])
        .to(&status),
    open("/qos/getClientsInfo", GET, Leader, Read, Reader, "QoS state of a volume's clients")
        .limiter("qosgetclientslimitinfo")
        .reads(&[must("name", Text), may("id", U64), may("addr", Text)])
        .to(&clients),
    route(
        "/qos/update",
        GET,
        Leader,
        Change,
        Operator,
        "enable or disable QoS for a volume, and set its limits",
    )
    .ticket(0xa0700, "master:qosupdate")
    .limiter("qosupdate")
    .reads(&[
        must("name", Text),
        may("qosEnable", Bool),
        may("flowRKey", I64),
        may("flowWKey", I64),
    ])
    .to(&update),
    route(
        "/qos/updateZoneLimit",
        GET,
        Leader,
        Change,
        Operator,
        "set the disk QoS limits of a zone's data nodes",
    )
    .ticket(0xa0800, "master:qosupdatezonelimit")
    .limiter("qosupdatezonelimit")
    .reads(&[
        may("zoneName", Text),
        may("diskenable", Bool),
        may("iopsRKey", I64),
        may("iopsWKey", I64),
        may("flowRKey", I64),
        may("flowWKey", I64),
    ])
    .to(&update_zone_limit),
    open(
        "/qos/getZoneLimit",
        GET,
        Leader,
        Read,
        Reader,
        "get the disk QoS limits of a zone's data nodes",
    )
    .limiter("qosgetzonelimitinfo")
    .reads(&[may("zoneName", Text)])
    .to(&zone_limit),
    route(
        "/qos/updateClientParam",
        GET,
        Leader,
        Change,
        Operator,
        "set the reporting period and trigger of QoS clients",
    )
    .ticket(0xa0a00, "master:qosupdateclientparam")
    .limiter("qosupdateclientparam")
    .reads(&[must("name", Text), may("reqPeriod", U32), may("triggerCnt", U32)])
    .to(&update_client_param),
];

const IOPS_MIN: u64 = 100;
const DEFAULT_ZONE: &str = "default";

/// The volume of a request. A bad name is answered like an unknown volume.
fn named(ctx: &Ctx, p: &Params) -> Result<Arc<Volume>, ApiError> {
    volume::named(
        ctx,
        p.name().map_err(|why| errors::VOL_NOT_EXISTS.more(why.text().into_owned()))?,
    )
}

/// `/qos/getStatus`.
pub async fn status(ctx: Ctx) -> Result<Reply, ApiError> {
    let record = named(&ctx, &ctx.params())?;
    let limits = run::with_limits(&ctx.master, &record, |limits| limits.clone());
    Ok(Reply::ok(&look(&ctx, |cluster| QosStatus::of(cluster, &limits))))
}

/// `/qos/getClientsInfo`: one client, those of a host, or all.
pub async fn clients(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.params();
    let record = named(&ctx, &p)?;
    let host = p.get("addr");
    if !host.is_empty() {
        check_ip(host)?;
    }
    let id = match p.optional("id") {
        None => 0,
        Some(text) => parse::<u64>("id", text).map_err(ApiError::into_internal)?,
    };
    let known = run::with_limits(&ctx.master, &record, |limits| limits.clients().clone());
    let not_found =
        || ApiError::internal("not found").more("no such client has reported usage of this volume");
    if id > 0 {
        let client = known.get(&id).ok_or_else(not_found)?;
        if !host.is_empty() && client.host != host {
            return Err(ApiError::internal(format!(
                "ip info [{}] not equal with request [{host}]",
                client.host
            )));
        }
        return Ok(Reply::ok(&ClientInfoOutput::of(id, client)));
    }
    let of_host = known.iter().filter(|(_, client)| host.is_empty() || client.host == host);
    let shown: Vec<_> = of_host.map(|(id, client)| ClientInfoOutput::of(*id, client)).collect();
    if shown.is_empty() {
        return Err(not_found());
    }
    Ok(Reply::ok(&shown))
}

/// `/qos/update`: switch and flow limits together. v3.5.3 keeps the switch when a limit is refused.
pub async fn update(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.params();
    let name = p.name().map_err(ApiError::into_internal)?;
    volume::named(&ctx, name)?;
    let switch = match p.optional("qosEnable") {
        None => None,
        Some(text) => Some(parse::<bool>("qosEnable", text).map_err(ApiError::into_internal)?),
    };
    let flow = flow::read(&p).map_err(ApiError::into_internal)?;
    let changed = ctx
        .master
        .commit(ctx.route.path, |_, txn| {
            let present = txn.volume_by_name(name).ok_or(errors::VOL_NOT_EXISTS)?;
            let changed = Volume {
                vol_qos_enable: switch.unwrap_or(present.vol_qos_enable),
                flow_r_limit: flow.read.unwrap_or(present.flow_r_limit),
                flow_w_limit: flow.write.unwrap_or(present.flow_w_limit),
                ..(*present).clone()
            };
            if changed != *present {
                txn.put(changed.clone());
            }
            Ok(changed)
        })
        .await?;
    run::with_limits(&ctx.master, &changed, |_| ());
    Ok(Reply::text("success"))
}

/// `/qos/updateClientParam`: in memory only, as in v3.5.3. A missing value stays.
pub async fn update_client_param(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.params();
    let record = volume::named(&ctx, p.name().map_err(ApiError::into_internal)?)?;
    let number = |key: &str, what: &str| match p.optional(key) {
        None => Ok(None),
        Some(text) => match parse_uint(text, 32) {
            Ok(n) if n > 0 => Ok(Some(n as u32)),
            _ => Err(ApiError::internal(format!("wrong param of {what}"))
                .more(format!("{key} must be a positive integer"))),
        },
    };
    let period = number("reqPeriod", "peroid")?;
    let trigger = number("triggerCnt", "triggerCnt")?;
    run::with_limits(&ctx.master, &record, |limits| {
        limits.req_period = period.unwrap_or(limits.req_period);
        limits.hit_trigger_cnt = trigger.unwrap_or(limits.hit_trigger_cnt);
    });
    Ok(Reply::text("success"))
}

/// The report in a body; `None` where it is no JSON object or does not fit.
fn report(body: &[u8]) -> Option<ClientReportLimitInfo> {
    let is_object = body.trim_ascii_start().starts_with(b"{");
    is_object.then(|| go::json::from_untrusted(body).ok()).flatten()
}

/// `/admin/qosUpload`: a client's report and its new limits. v3.5.3 panics on a missing factor.
pub async fn upload(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let record = volume::named(&ctx, p.name()?)?;
    let enable =
        p.optional("qosEnable").ok_or_else(|| errors::PARAM_ERROR.more("qosEnable is missing"))?;
    if parse_bool(enable) != Ok(true) {
        return Ok(Reply::ok(&()));
    }
    let Some(body) = report(&ctx.body) else { return Ok(Reply::ok(&())) };
    let (host, version) = (body.host.clone(), body.version.clone());
    let report = views::read_report(body)
        .ok_or_else(|| ApiError::param("a report must include limits 1, 2, 3 and 4"))?;
    let (given, is_first) = run::take_report(&ctx.master, &record, host, report).await?;
    Ok(Reply::ok(&views::reply(&given, version.filter(|_| is_first))))
}

/// The record of a zone; `None` before its first setting is stored.
fn zone(ctx: &Ctx, name: &str) -> Result<Option<Arc<Zone>>, ApiError> {
    let state = ctx.master.state();
    match state.zones.get(name) {
        Some(zone) => Ok(Some(zone.clone())),
        None if state.node_sets_of_zone(name).next().is_some() => Ok(None),
        None => Err(ApiError::internal(format!("zonename [{name}] not found"))),
    }
}

fn zone_name(p: &Params) -> &str {
    p.optional("zoneName").unwrap_or(DEFAULT_ZONE)
}

/// `/qos/getZoneLimit`.
pub async fn zone_limit(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.params();
    let name = zone_name(&p);
    let record = zone(&ctx, name)?;
    Ok(Reply::ok(&look(&ctx, |cluster| QosZoneStatus::of(cluster, name, record.as_deref()))))
}

/// Limits of a zone's disks; 0 where the request says nothing.
#[derive(Clone, Copy, Default)]
struct DiskLimits {
    read: u64,
    write: u64,
    flow: Flow,
}

impl DiskLimits {
    /// A bad limit is ignored if a later one is good. A negative number is a huge one.
    fn read(p: &Params) -> Result<Self, ApiError> {
        let mut limits = Self::default();
        let mut not_a_number = None;
        for (key, slot, text) in [
            ("iopsRKey", &mut limits.read, ("iops read ", " need larger than 100")),
            ("iopsWKey", &mut limits.write, ("iops ", " write write io larger than 100")),
        ] {
            let Some(value) = p.optional(key) else { continue };
            match parse::<isize>(key, value) {
                Ok(n) => {
                    not_a_number = None;
                    if (n as u64) < IOPS_MIN {
                        return Err(ApiError::internal(format!("{}{n}{}", text.0, text.1)));
                    }
                    *slot = n as u64;
                }
                Err(why) => not_a_number = Some(why.into_internal()),
            }
        }
        limits.flow = flow::read(p).map_err(ApiError::into_internal)?;
        match not_a_number {
            Some(fault) if limits.flow == Flow::default() => Err(fault),
            _ => Ok(limits),
        }
    }

    fn apply(&self, zone: &mut Zone) {
        let set = |slot: &mut u64, wanted: u64| {
            if wanted > 0 {
                *slot = wanted;
            }
        };
        set(&mut zone.qos_iops_r_limit, self.read);
        set(&mut zone.qos_iops_w_limit, self.write);
        set(&mut zone.qos_flow_r_limit, self.flow.read.unwrap_or(0));
        set(&mut zone.qos_flow_w_limit, self.flow.write.unwrap_or(0));
    }
}

/// `/qos/updateZoneLimit`: a zone's limits and the switch of the whole cluster, together.
pub async fn update_zone_limit(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.params();
    let name = zone_name(&p);
    let limits = DiskLimits::read(&p)?;
    let switch = p.optional("diskenable").and_then(|text| parse_bool(text).ok());
    zone(&ctx, name)?;
    ctx.master
        .commit(ctx.route.path, |_, txn| {
            let present = settings::zone_or_new(txn, name);
            let mut changed = present.clone();
            limits.apply(&mut changed);
            if changed != present {
                txn.put(changed);
            }
            if let Some(on) = switch {
                let cluster = settings::present(txn)?;
                txn.put(ClusterValue { disk_qos_enable: on, ..cluster });
            }
            Ok(())
        })
        .await?;
    Ok(Reply::text("success"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_an_object_whose_members_are_found_in_any_case() {
        assert_eq!(
            report(br#" {"id":7,"FactorMap":{"3":{"Used":1}}}"#)
                .map(|r| (r.id, r.factor_map.map(|m| m[&3].used))),
            Some((7, Some(1)))
        );
        for body in [
            "",
            "[]",
            "[7]",
            "null",
            "5",
            r#"{"ID":"7"}"#,
            r#"{"ID":-1}"#,
            r#"{"FactorMap":{"x":{}}}"#,
        ] {
            assert_eq!(report(body.as_bytes()), None, "{body}");
        }
    }
}
