//! How long a takeover from Go masters leaves clients without an answer.

use crate::cluster::{Cluster, get, since};
use crate::figure::Figure;
use crate::stores::Stores;
use cfs_master::env::tokio::production;
use std::fs::File;
use std::io;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

const ENDS_WITHIN: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The Go masters are killed: after SIGTERM they would take up to 10 s more to exit.
pub async fn run(cluster: &mut Cluster, go: &Stores, ours: &Path) -> Result<Vec<Figure>, String> {
    // On 2 cores, the reports of a large cluster would overwhelm the Go masters.
    cluster.nodes.hush(true);
    cluster.restart(go).await?;
    let started = cluster.masters.ids().map(|i| Ok((i, start(cluster, i, ours)?)));
    let processes = started.collect::<io::Result<_>>().map_err(|why| why.to_string())?;
    let measured = timeout(ENDS_WITHIN, async {
        all_say(cluster, "Waiting for the Go masters").await;
        let begun = Instant::now();
        cluster.stop().await;
        cluster.masters.running = processes;
        while get(&production(), &cluster.masters.addr(1), "/admin/getVol?name=vol0").await.is_err()
        {
            sleep(POLL_INTERVAL).await;
        }
        let answered = since("first answer after the Go masters were killed", begun);
        all_say(cluster, "The takeover is complete").await;
        vec![answered]
    });
    measured.await.map_err(|_| cluster.explain("the takeover did not complete"))
}

fn start(cluster: &Cluster, i: usize, program: &Path) -> io::Result<Child> {
    let config = cluster.masters.configure(i)?;
    let out = File::options().append(true).open(config.with_extension("out"))?;
    Command::new(program)
        .args(["takeover", "-c"])
        .arg(config)
        .stdout(out.try_clone()?)
        .stderr(out)
        .kill_on_drop(true)
        .spawn()
}

async fn all_say(Cluster { masters, .. }: &Cluster, text: &str) {
    while !masters.ids().all(|i| masters.printed(i).contains(text)) {
        sleep(POLL_INTERVAL).await;
    }
}
