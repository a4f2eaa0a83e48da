//! `/metrics`. The numbers are computed for each request.

use crate::api::routing::reply::{Reply, accepts_gzip};
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::features::hooks;
use crate::master::leadership::Leadership;
use crate::model::{PartitionKind, Volume};
use crate::observe::alarms;
use crate::view::metrics;
use crate::wire::gzip::gzip;
use crate::wire::prometheus::{CONTENT_TYPE, Page};
use crate::wire::reply::ApiError;
use http::header::CONTENT_ENCODING;
use http::{HeaderValue, StatusCode};
use std::sync::Arc;

pub const ROUTES: &[Route] =
    &[open("/metrics", GET, Any, Read, Reader, "Prometheus metrics").to(&page)];

/// The page of this master: what the leader knows of the cluster, or the state of a follower.
pub async fn page(ctx: Ctx) -> Result<Reply, ApiError> {
    let master = &ctx.master;
    if !master.config.exporter_enable {
        return Ok(Reply::plain(StatusCode::NOT_FOUND, "404 page not found"));
    }
    let mut page = Page::new("cfs_master_");
    ctx.service.timings.show(&mut page, &master.state());
    let cluster = master.config.cluster_name.replace(|it: char| !it.is_ascii_alphanumeric(), "_");
    page.counter(&format!("{cluster}_master_warning"), &[], alarms::so_far() as f64);
    for (route, caller, count) in ctx.service.guard.all() {
        page.counter("unentitled_requests", &[("route", route), ("caller", &caller)], count as f64);
    }
    let own = master.safeguards();
    if let Some(backups) = own.backups {
        page.gauge("last_backup_timestamp_seconds", &[], backups.last.unwrap_or_default() as f64);
    }
    if let Some(ends) = own.certificate_ends {
        page.gauge("certificate_end_timestamp_seconds", &[], ends as f64);
    }
    page.gauge("start_time", &[], (ctx.service.started.secs() * 1_000) as f64);
    page.counter(
        "version",
        &[("version", env!("CARGO_PKG_VERSION")), ("branch", ""), ("build", "cfs-master")],
        1.0,
    );
    match master.leadership() {
        Leadership::Leader { .. } => {
            let (silent, moment) = (master.silent_masters(), master.moment());
            let live = master.live();
            let cluster = moment.view(&live.reports);
            let statistics = live.checks.statistics();
            metrics::of_cluster(&mut page, &cluster, statistics, live.loads.differences());
            live.features.gauges(&mut page, &cluster);
            metrics::of_leader(&mut page, &cluster, &silent);
            drop(live);
            hooks::problems(&mut page, master);
        }
        Leadership::Follower { leader } => {
            let (state, now) = (master.state(), master.env.now());
            let without_view = |volume: &&Arc<Volume>| {
                master.config.enable_follower_cache
                    && master.followed.prepared((PartitionKind::Data, volume.id), now).is_none()
            };
            let volumes =
                state.volumes.values().filter(without_view).map(|volume| volume.name.as_str());
            metrics::follower(&mut page, leader.is_some(), master.is_installing(), volumes);
        }
    }
    let text = page.text() + &process(&ctx);
    if accepts_gzip(&ctx.head.headers) {
        let packed = Reply::raw(CONTENT_TYPE, gzip(text.as_bytes()));
        return Ok(packed.with_header(CONTENT_ENCODING, HeaderValue::from_static("gzip")));
    }
    Ok(Reply::raw(CONTENT_TYPE, text))
}

/// Resources of this process, under the names that Prometheus' own client library uses.
#[cfg(feature = "production")]
fn process(ctx: &Ctx) -> String {
    let Some(usage) = crate::observe::process::usage() else { return String::new() };
    let mut page = Page::new("process_");
    let limit = |limit: Option<u64>| limit.unwrap_or(u64::MAX) as f64;
    page.counter("cpu_seconds_total", &[], usage.cpu_seconds);
    page.gauge("max_fds", &[], limit(usage.open_files_max));
    page.gauge("open_fds", &[], usage.open_files as f64);
    page.gauge("resident_memory_bytes", &[], usage.resident_bytes as f64);
    page.gauge("start_time_seconds", &[], ctx.service.started.secs() as f64);
    page.gauge("virtual_memory_bytes", &[], usage.virtual_bytes as f64);
    page.gauge("virtual_memory_max_bytes", &[], limit(usage.virtual_bytes_max));
    page.text()
}

/// A simulated master is no process.
#[cfg(not(feature = "production"))]
fn process(_: &Ctx) -> String {
    String::new()
}
