//! What can be checked while the Go master still runs.

use super::directories::{has_store, is_retired};
use super::site::Site;
use super::{peers, room};
use crate::cli::preflight::{self, ROLLED_BACK, TAKING_OVER};
use crate::cli::stores::import::examine;
use crate::cli::stores::source::{full, state_of};
use cfs_master::env::rocks::StoppedStore;
use cfs_master::env::tokio::production;
use cfs_master::ids::Index;
use cfs_master::inspect::{Catalog, Inventory, RATE_DEFAULT, Source, missing_upgrades};
use cfs_master::nodes::go_master;
use cfs_master::state::State;
use cfs_master::wire::reply::{abridged, printable};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, TcpListener};
use std::time::{Duration, Instant};

const RESPONDS_WITHIN: Duration = Duration::from_secs(3);
const DIFFERENCES_SHOWN: usize = 10;
/// The leader's lists of partitions are this old at most.
const CACHED_FOR: Duration = Duration::from_secs(6);
/// A running master changes its store while it is compared.
const COMPARISONS_MAX: usize = 3;

/// What the operator has accepted.
#[derive(Clone, Copy)]
pub(super) struct Overrides {
    pub old_nodes: bool,
    pub obstacles: bool,
}

impl Overrides {
    pub fn refuse(self, obstacles: &[String]) -> Result<(), String> {
        refuse_unless(self.obstacles, "--force", obstacles)
    }
}

fn refuse_unless(is_passed: bool, flag: &str, reasons: &[String]) -> Result<(), String> {
    if reasons.is_empty() {
        return Ok(());
    }
    let reasons = printable(&reasons.join("; "));
    if !is_passed {
        return Err(format!("{reasons}. To take over anyway, pass {flag}"));
    }
    println!("warning: {reasons}");
    Ok(())
}

/// `takeover --check`.
pub(super) async fn rehearse(site: &Site, overrides: Overrides) -> Result<(), String> {
    if is_retired(&site.go.store_dir)? {
        return Err("this Go master has been taken over already".into());
    }
    check_machine(site).await?;
    let catalog = Catalog::read(&mut go_leader(site)).await.map_err(unreadable_leader)?;
    check_cluster(site, Some(&catalog), overrides).await?;
    if !go_master::responds(&production(), site.go.own_addr(), RESPONDS_WITHIN).await {
        return Err("this Go master is down, so its store cannot be compared: start it".into());
    }
    let [file, store, wal] =
        [&site.new_file, &site.new.store_dir, &site.new.wal_dir].map(|it| it.display());
    println!(
        "This master is ready, and nothing was changed. A takeover will use {file}, {store} and {wal}."
    );
    Ok(())
}

/// What `--check` and the takeover both require. `served` is from the Go leader, if there is one.
pub(super) async fn check_cluster(
    site: &Site,
    served: Option<&Catalog>,
    overrides: Overrides,
) -> Result<(), String> {
    served.map_or(Ok(()), |it| check_peers(site, it))?;
    let (env, began) = (production(), Instant::now());
    let store = open_live(site)?;
    check_records(site, &store)?;
    println!("Reading the store took {:.1} s.", began.elapsed().as_secs_f64());
    let state = state_of(&store)?;
    refuse_unless(overrides.old_nodes, "--allow-old-nodes", &missing_upgrades(&env, &state).await)?;
    let mut obstacles = Vec::new();
    if let Some(catalog) = served {
        obstacles = peers::absent(&env, site, catalog).await;
        // The store of a stopped master is outdated, and the new group does not start from it.
        if go_master::responds(&env, site.go.own_addr(), RESPONDS_WITHIN).await {
            obstacles.extend(compare_store(site, catalog, &state).await.err());
        }
        // They were stopped meanwhile, so only going on restores the service.
        if !peers::are_quorum(site, &peers::go_masters(&env, site, RESPONDS_WITHIN).await) {
            obstacles.clear();
        }
    }
    obstacles.extend(room::check(site).err());
    overrides.refuse(&obstacles)
}

async fn compare_store(site: &Site, served: &Catalog, stored: &State) -> Result<(), String> {
    let mut outcome = is_stored(served, stored);
    for _ in 1..COMPARISONS_MAX {
        if outcome.is_ok() {
            break;
        }
        tokio::time::sleep(CACHED_FOR).await;
        let served = Catalog::read(&mut go_leader(site)).await.map_err(unreadable_leader)?;
        outcome = is_stored(&served, &state_of(&open_live(site)?)?);
    }
    outcome
}

fn is_stored(served: &Catalog, stored: &State) -> Result<(), String> {
    let added = Vec::from_iter(served.unrecorded_copies(stored).iter().map(ToString::to_string));
    if !added.is_empty() {
        return Err(format!(
            "the Go leader has not stored that it adds a replica to these data partitions, so wait until it has finished: {}",
            abridged(added, DIFFERENCES_SHOWN)
        ));
    }
    compare(served, &Inventory::stored(stored))
}

pub(super) fn unreadable_leader(why: String) -> String {
    format!("cannot read the cluster from a Go leader: {why}")
}

pub(super) fn go_leader(site: &Site) -> Source {
    Source::new(&production(), site.go.peers.values().cloned().collect(), RATE_DEFAULT)
}

/// A compaction may delete a file while the store is being opened.
fn open_live(site: &Site) -> Result<StoppedStore, String> {
    let open = || StoppedStore::open_unlocked(&site.go.store_dir);
    open().or_else(|_| open()).map_err(|why| why.to_string())
}

/// Returns the applied index.
pub(super) fn check_records(site: &Site, store: &StoppedStore) -> Result<Index, String> {
    let from = full(&site.go.store_dir);
    match examine(store, &site.new, &from)? {
        it if it.left_out > 0 => {
            Err(format!("{from} belongs to cfs-master: pass the Go master's configuration"))
        }
        it if !it.unreadable.is_empty() => {
            Err("some records are unreadable: see cfs-master import --keep-unreadable".into())
        }
        it => Ok(it.applied),
    }
}

/// The new master could start here, and its directories hold nothing that an import would destroy.
pub(super) async fn check_machine(site: &Site) -> Result<(), String> {
    let (Site { go, new, .. }, file) = (site, site.new_file.display());
    if go.peers != new.peers {
        return Err(format!("{file} must have the Go master's peers"));
    }
    let is_marked = |name| new.store_dir.join(name).exists();
    let is_used = has_store(&new.wal_dir) || (has_store(&new.store_dir) && !is_marked(TAKING_OVER));
    if is_used && !is_marked(ROLLED_BACK) {
        return Err(format!(
            "the directories in {file} belong to a master already, but the Go store is not retired: compare them with cfs-master check STORE_DIR, and remove the new ones if they are outdated"
        ));
    }
    if let Some(why) =
        site.new_file.parent().filter(|_| !site.new_file.exists()).and_then(preflight::why_unusable)
    {
        return Err(format!("{why}: pass --new-config"));
    }
    preflight::why_unusable(&go.store_dir).map_or(Ok(()), Err)?;
    let complaints = preflight::complaints(new).await;
    if let Some(first) = complaints.iter().find(|it| it.stops) {
        return Err(format!("{file}: {first}"));
    }
    // The Go master still has its own ports.
    let ports = [
        Some(new.replica_port).filter(|it| *it != go.replica_port),
        new.tls.as_ref().and_then(|it| it.listen),
    ];
    ports.into_iter().flatten().try_for_each(|port| {
        let ip = new.bind_addr().unwrap_or(Ipv4Addr::UNSPECIFIED.into());
        TcpListener::bind((ip, port))
            .map(drop)
            .map_err(|why| format!("cannot listen on port {port}: {why}"))
    })
}

pub(super) fn check_peers(site: &Site, catalog: &Catalog) -> Result<(), String> {
    let theirs = BTreeMap::from_iter(catalog.masters().into_iter().map(|it| (it.id, it.addr)));
    let ours = BTreeMap::from_iter(site.go.peers.iter().map(|(id, addr)| (id.0, addr.clone())));
    match (catalog.name(), &theirs) == (&*site.go.cluster_name, &ours) {
        true => catalog.check_group(),
        false => Err(format!(
            "the Go leader has clusterName {:?} and peers {theirs:?}: correct this configuration",
            catalog.name()
        )),
    }
}

pub(super) fn compare(served: &Catalog, now: &Inventory) -> Result<(), String> {
    let (before, index) = (Inventory::served(served), served.applied());
    match before.differences(now) {
        none if none.is_empty() => {
            println!(
                "All {} nodes, volumes and partitions are as the Go leader served them at index {index}.",
                before.count()
            );
            Ok(())
        }
        some => Err(format!(
            "records differ from what the Go leader served at index {index}: {}",
            printable(&abridged(some, DIFFERENCES_SHOWN))
        )),
    }
}
