//! From the Go master to cfs-master. Retiring the Go store is the commit point: before it an import is
//! repeated, because the Go master may have run again.

use super::check::{
    Overrides, check_cluster, check_machine, check_peers, check_records, compare, go_leader,
    unreadable_leader,
};
use super::directories::{self, has_store, is_retired};
use super::peers::{self, are_quorum, go_masters};
use super::site::Site;
use super::{Awaited, GO_RESPONDS_WITHIN, POLL_INTERVAL, held, once_stopped, room};
use crate::cli::preflight::{ROLLED_BACK, TAKING_OVER};
use crate::cli::stores::import::imported;
use crate::cli::stores::source::full;
use crate::cli::stores::target::fill;
use cfs_master::config::Config;
use cfs_master::env::rocks::StoppedStore;
use cfs_master::env::tokio::production;
use cfs_master::env::{Env, Listener};
use cfs_master::inspect::{Catalog, Inventory, RATE_DEFAULT, Source};
use cfs_master::nodes::go_master::{self, Read};
use futures::future::join_all;
use std::path::Path;
use std::time::Duration;
use tokio::time::sleep;

/// The pause between two readings of the Go leader.
const READ_INTERVAL: Duration = Duration::from_secs(3);
/// The pause between two requests to the other masters, once this one has stopped.
const PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// Attempts to read the Go leader. Together they outlast an election.
const READS_MAX: usize = 6;
const COMPARISONS_MAX: usize = 100;

/// The master that a takeover has prepared.
pub struct Ready {
    pub env: Env,
    pub config: Config,
}

pub(super) async fn take_over(site: Site, overrides: Overrides) -> Result<Ready, String> {
    let (mut env, (go, new)) = (production(), (&site.go.store_dir, &site.new.store_dir));
    let _lock = directories::lock(go)?;
    if !is_retired(go)? {
        let mut served = prepare(&site, overrides).await?;
        let ready = match peers::listen(&env, &site).await {
            Ok(listener) => Some(listener),
            // Without a Go leader nobody waits for this machine's word.
            Err(_) if served.is_none() => None,
            Err(why) => overrides.refuse(&[why]).map(|()| None)?,
        };
        let listener = tokio::select! {
            biased;
            bound = once_go_has_stopped(&env, &site) => bound?,
            why = follow(&site, &mut served, overrides) => return Err(why),
            never = peers::announce(&site, ready) => match never {},
        };
        println!(
            "Holding requests. After SIGTERM, a Go master needs 10 s or more to exit; SIGKILL is safe."
        );
        env = held::during(import(&site), env, listener).await.map_err(|why| format!("{why}. Correct this and repeat the command, or start this Go master and run takeover --back on the others"))?;
        tokio::spawn(verify(site.new.own_addr().to_owned(), served));
    } else if new.join(ROLLED_BACK).exists() {
        return Err("a rollback is unfinished: repeat cfs-master takeover --back".into());
    } else if matches!(StoppedStore::open_unless_in_use(new), Ok(None)) {
        return Err("this machine has been taken over, and its master is running".into());
    } else if !has_store(new) && !can_rejoin(&env, &site).await {
        return Err(format!(
            "the Go store is retired, but {} has no store: pass the earlier --new-config",
            new.display()
        ));
    }
    directories::remove(&new.join(TAKING_OVER))?;
    println!(
        "Starting the master. Its group forms once every Go master has been taken over. After a restart, run this same command."
    );
    Ok(Ready { env, config: site.new })
}

/// Finds every fault that can be found while the Go master can just continue. Returns what its leader serves.
async fn prepare(site: &Site, overrides: Overrides) -> Result<Option<Catalog>, String> {
    check_machine(site).await?;
    let mark = site.new.store_dir.join(ROLLED_BACK);
    if mark.exists() && !directories::has_run_since(&site.go, &mark) {
        return Err(
            "this machine was rolled back, and its Go master has not run since: start that instead"
                .into(),
        );
    }
    let served = read_go_leader(site).await?;
    check_cluster(site, served.as_ref(), overrides).await?;
    // Otherwise masters that are started with the new configuration would found an empty cluster.
    mark_unfinished(&site.new.store_dir)?;
    site.write_config()?;
    Ok(served)
}

/// `None`: too few Go masters run to have a leader. They may also be electing one, or stopping.
async fn read_go_leader(site: &Site) -> Result<Option<Catalog>, String> {
    let mut attempts = 0;
    loop {
        if !are_quorum(site, &go_masters(&production(), site, READ_INTERVAL).await) {
            return Ok(None);
        }
        attempts += 1;
        match Catalog::read(&mut go_leader(site)).await {
            Ok(catalog) => return Ok(Some(catalog)),
            Err(why) if attempts == READS_MAX => return Err(unreadable_leader(why)),
            Err(_) => sleep(READ_INTERVAL).await,
        }
    }
}

/// This master's directories were emptied. Without a running group, empty masters would found an empty cluster.
async fn can_rejoin(env: &Env, site: &Site) -> bool {
    let replies =
        join_all(site.others().map(|it| go_master::read(env, it, Read::Settings, READ_INTERVAL)))
            .await;
    replies.iter().any(Result::is_ok) && go_masters(env, site, READ_INTERVAL).await.is_empty()
}

/// Keeps `served` up to date. Returns only if the Go masters' group changes, or a disk here fills up.
async fn follow(site: &Site, served: &mut Option<Catalog>, overrides: Overrides) -> String {
    let mut source = go_leader(site);
    loop {
        sleep(READ_INTERVAL).await;
        if let Some(why) = room::check(site).err().filter(|_| !overrides.obstacles) {
            return why;
        }
        if let Ok(catalog) = Catalog::read(&mut source).await
            && let Err(why) = check_peers(site, served.insert(catalog))
        {
            return why;
        }
    }
}

/// Binds the HTTP port when the Go master has closed it, and the others have no quorum. While they have one, a refused
/// connection sends a client to them at once, and a held request would only delay it.
async fn once_go_has_stopped(env: &Env, site: &Site) -> Result<Box<dyn Listener>, String> {
    let (addr, mut awaited) =
        (super::offers::own_socket(&site.new, site.new.listen)?, Awaited::default());
    loop {
        let running = go_masters(env, site, GO_RESPONDS_WITHIN).await;
        if running.contains(&site.go.own_addr()) || are_quorum(site, &running) {
            awaited.say(what_is_awaited(env, site, &running).await);
            sleep(PROBE_INTERVAL).await;
            continue;
        }
        match env.network.listen(addr).await {
            Ok(listener) => return Ok(listener),
            Err(why) if why.kind() == std::io::ErrorKind::AddrInUse => {
                awaited.say(format!("{addr} to be free"))
            }
            Err(why) => return Err(format!("cannot listen on {addr}: {why}")),
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Go masters that still serve must not be stopped before every machine can take over.
async fn what_is_awaited(env: &Env, site: &Site, running: &[&str]) -> String {
    let unready = peers::unready(env, site).await;
    if unready.is_empty() {
        return format!("the Go masters to stop. Now stop them all: {}", running.join(", "));
    }
    if !are_quorum(site, running) {
        // The others may also be slow, so this asks for nothing.
        return "this Go master to stop, if the others have been taken over: too few of them respond".into();
    }
    format!(
        "this command to be ready on {}. Keep the Go masters running. If it is waiting there too, open port {} between the masters",
        unready.join(", "),
        site.ready_port
    )
}

async fn import(site: &Site) -> Result<(), String> {
    let (go, new) = (&site.go.store_dir, &site.new.store_dir);
    let store = once_stopped(go).await?;
    // The wait may have been long.
    check_machine(site).await?;
    let applied = check_records(site, &store)?;
    if new.join(ROLLED_BACK).exists() {
        directories::set_store_aside(&site.new.wal_dir)?;
        directories::set_store_aside(new)?;
    }
    mark_unfinished(new)?;
    directories::remove(&new.join(ROLLED_BACK))?;
    directories::remove_store(new)?;
    // The group forms only when every Go master's address has been taken over, so none is left to look for.
    let filled = fill(&site.new, &store, &full(go), applied, imported()).await;
    if let Err(why) = filled.and_then(|()| directories::retire(&site.go)) {
        // On a full disk, the Go master needs that space to start again.
        if !is_retired(go)? {
            directories::remove_store(new)?;
        }
        return Err(why);
    }
    println!("Retired {}: no Go master starts on it. Keep it for a rollback.", go.display());
    Ok(())
}

fn mark_unfinished(store: &Path) -> Result<(), String> {
    directories::create(store)?;
    directories::write_atomically(&store.join(TAKING_OVER), b"")
}

/// Compares what the new masters serve with what the Go leader served last.
async fn verify(own: String, served: Option<Catalog>) {
    let Some(served) = served else {
        return println!("No Go leader responded to this run, so there is nothing to compare.");
    };
    let (mut source, mut outcome) = (Source::new(&production(), vec![own], RATE_DEFAULT), Ok(()));
    for _ in 0..COMPARISONS_MAX {
        match Catalog::read(&mut source).await {
            Ok(now) => {
                outcome = compare(&served, &Inventory::served(&now));
                break;
            }
            Err(why) => outcome = Err(format!("the new masters could not be compared: {why}")),
        }
        sleep(READ_INTERVAL).await;
    }
    match outcome {
        Ok(()) => println!(
            "The takeover is complete. A deep scrub looks for stale blocks: cfs-master ctl scrub --status"
        ),
        Err(why) => println!("warning: {why}"),
    }
}
