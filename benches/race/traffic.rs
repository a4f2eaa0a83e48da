//! A cluster under the polls of its mounts and nodes: on a calm day, and after a failover.

use crate::cluster::Cluster;
use crate::cpu::CpuMeter;
use crate::figure::{Figure, Number, P99, RATE};
use crate::polls::{Callers, POLLS, VIEW};
use crate::sdk;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

const WARMS_FOR: Duration = Duration::from_secs(10);
const LASTS: Duration = Duration::from_secs(60);
const TICK: Duration = Duration::from_millis(2);
const SMALL_READS: [&str; 2] = ["/admin/getVol", "/dataPartition/get"];

struct Call {
    path: &'static str,
    took: Duration,
    /// See [`sdk::call`].
    response: Option<(SocketAddr, u64)>,
}

pub async fn calm(cluster: &Cluster, callers: &Callers) -> Result<Vec<Figure>, String> {
    poll(cluster, callers, WARMS_FOR).await.join_all().await;
    let (mut figures, calls) = measure("traffic", cluster, callers).await?;
    let mut sizes: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for call in &calls {
        sizes.entry(call.path).or_default().extend(call.response.map(|(_, bytes)| bytes));
    }
    for (path, sizes) in sizes {
        let mean = sizes.iter().sum::<u64>().checked_div(sizes.len() as u64);
        let mean = mean.ok_or_else(|| format!("{path}: no request has succeeded"))?;
        figures.push(Figure::new(
            &format!("mean response of {path}"),
            &[Number(mean as f64, "bytes")],
        ));
    }
    figures.extend(cluster.memory()?);
    Ok(figures)
}

/// The first minute of a new leader.
pub async fn after_failover(
    cluster: &mut Cluster,
    callers: &Callers,
) -> Result<Vec<Figure>, String> {
    cluster.fail_over(false).await?;
    let (mut figures, _) = measure("new leader", cluster, callers).await?;
    let down = Number(cluster.nodes_marked_down().await? as f64, "nodes");
    figures.push(Figure::new("new leader, marked down", &[down]));
    Ok(figures)
}

async fn measure(
    name: &str,
    cluster: &Cluster,
    callers: &Callers,
) -> Result<(Vec<Figure>, Vec<Call>), String> {
    let meters = Vec::from_iter(cluster.server()?.processes.into_iter().map(CpuMeter::start));
    let (leader, secs) = (cluster.addrs()[0], LASTS.as_secs_f64());
    let calls = poll(cluster, callers, LASTS).await;
    let cores = Vec::from_iter(meters.iter().map(|it| it.seconds() / secs));
    let calls = calls.join_all().await;
    let responses = || calls.iter().filter_map(|it| it.response);
    let sent: u64 = responses().filter(|(from, _)| *from == leader).map(|(_, bytes)| bytes).sum();
    let mut small =
        Vec::from_iter(calls.iter().filter(|it| SMALL_READS.contains(&it.path)).map(|it| it.took));
    small.sort_unstable();
    let numbers = [
        ("offered", Number(calls.len() as f64 / secs, RATE)),
        ("failed", Number((calls.len() - responses().count()) as f64, "requests")),
        ("leader CPU", Number(cores[0], "cores")),
        ("follower CPU", Number(cores[1], "cores")),
        ("leader responses", Number(sent as f64 / secs / 1e6, "MB a second")),
        ("small reads", Number(small[small.len() * 99 / 100].as_secs_f64() * 1e3, P99)),
    ];
    Ok((
        numbers.map(|(what, number)| Figure::new(&format!("{name}, {what}"), &[number])).into(),
        calls,
    ))
}

/// Starts each request on time, whether or not the earlier ones have ended.
async fn poll(cluster: &Cluster, callers: &Callers, lasts: Duration) -> JoinSet<Call> {
    let (began, masters) = (Instant::now(), cluster.addrs());
    let (mut calls, mut counts) = (JoinSet::new(), [0; POLLS.len()]);
    while began.elapsed() < lasts {
        let minutes = began.elapsed().as_secs_f64() / 60.0;
        for ((caller, rate, template), count) in POLLS.into_iter().zip(&mut counts) {
            let due = (minutes * rate * callers.count(caller) as f64).ceil() as usize;
            for number in std::mem::replace(count, due)..due {
                let (source, target) = callers.request(caller, template, number);
                let request = sdk::request(template, &target, source);
                // Any master serves views.
                let first = masters[if template == VIEW { number % masters.len() } else { 0 }];
                let (path, asked) =
                    (template.split('?').next().unwrap_or_default(), Instant::now());
                calls.spawn(async move {
                    let response =
                        sdk::call(source, [first].into_iter().chain(masters), &request).await;
                    Call { path, took: asked.elapsed(), response }
                });
            }
        }
        tokio::time::sleep(TICK).await;
    }
    calls
}
