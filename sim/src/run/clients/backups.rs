//! A client that downloads a backup from any master at any moment.

use crate::checks::Invariant;
use crate::checks::{Violation, backups};
use crate::http;
use crate::run::faults::crash_point::STATE_DIR;
use crate::run::observers::watch::Watch;
use crate::run::setup::cluster::{Cluster, master_addr};
use ::http::Method;
use cfs_master::env::Env;
use cfs_master::state::Backup;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

const PAUSE_MAX: Duration = Duration::from_secs(15);
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

pub fn start(cluster: &Cluster, watch: &Watch, until: Duration) {
    let (cluster, watch, world) = (cluster.clone(), watch.clone(), cluster.world());
    let mut stream = world.stream(&["backups"]);
    world.boot(world.add_host("backups", IpAddr::from([10, 0, 9, 240])), move |env| async move {
        while cluster.world().now() < until {
            env.sleep(stream.millis(Duration::ZERO, PAUSE_MAX)).await;
            let master = stream.below(cluster.masters().len() as u64) as usize;
            watch.judge(download(&env, &cluster, master).await);
        }
    });
}

async fn download(env: &Env, cluster: &Cluster, n: usize) -> Result<(), Violation> {
    let (by, was_damaged) = (env.now() + ANSWER_WITHIN, cluster.damaged() == Some(n));
    let answer = http::call(env, &master_addr(n), Method::GET, "/backup", "".into(), by, by).await;
    let file = answer.map(|it| it.body).unwrap_or_default();
    if !file.starts_with(&GZIP_MAGIC) || was_damaged || cluster.damaged() == Some(n) {
        return Ok(());
    }
    let backup =
        Backup::read(&file).map_err(|why| Violation::new(Invariant::B3, why.to_string()))?;
    let store = cluster.world().disk(cluster.masters()[n]).read(Path::new(STATE_DIR));
    backups::check(&backup.pairs, store.unwrap_or_default())
}
