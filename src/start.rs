//! Puts a master together from an environment and a configuration: stores, raft with the state
//! machine, the master, HTTP. The daemon and the simulation start it in the same way.

use crate::api::{self, Ports, Server};
use crate::config::Config;
use crate::env::disks::Disks;
use crate::env::vital::Vital;
use crate::env::{Env, StoreError, TaskHandle, Whom};
use crate::master::Master;
use crate::master::group::machine::{Machine, MachineError};
use crate::mutants::mutant;
use crate::observe::ALWAYS;
use crate::{limits, raft};
use futures::future::BoxFuture;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use tokio::sync::watch;

/// Raft ticks in one `tickInterval`. Finer ticks make the election time-out exact: the next leader
/// is there within the configured time, not within twice that.
const TICKS_PER_INTERVAL: u32 = 10;

/// Why a master did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("storeDir cannot be used: {0}")]
    State(#[from] MachineError),
    #[error(transparent)]
    Raft(#[from] raft::StartError),
    #[error(
        "storeDir has version {version}, but this binary supports only up to {}: upgrade cfs-master",
        cfs_master_base::version::supported()
    )]
    TooOld { version: u32 },
    /// A certificate or a key cannot be used.
    #[error("{0}")]
    Tls(String),
    #[error("cannot listen for HTTP on {addr}: {reason}")]
    Http { addr: String, reason: io::Error },
}

/// A running master.
pub struct Running {
    pub master: Arc<Master>,
    consensus: Consensus,
    server: Server,
    leading: TaskHandle,
}

/// Starts a master. It serves HTTP when this returns, and leads or follows as soon as raft knows.
///
/// # Errors
/// A store cannot be opened or read, or an address cannot be bound.
pub fn start(env: Env, config: Config) -> BoxFuture<'static, Result<Running, StartError>> {
    // Boxed here, a program that calls this does not compile the whole master a second time.
    Box::pin(put_together(env, config))
}

/// Starts raft, the state machine and the commit path, without HTTP and the leader's tasks.
///
/// # Errors
/// As [`start`].
#[cfg(feature = "simulation")]
pub fn start_consensus(
    env: Env,
    config: Config,
) -> BoxFuture<'static, Result<Consensus, StartError>> {
    Box::pin(consensus(env, config))
}

/// The part of a master that replicates its state.
pub struct Consensus {
    pub master: Arc<Master>,
    watchdog: TaskHandle,
    /// Why this process must not go on.
    failure: watch::Sender<Option<String>>,
}

pub(crate) async fn consensus(mut env: Env, mut config: Config) -> Result<Consensus, StartError> {
    let failure = watch::Sender::new(None);
    env.tasks = Arc::new(Vital { tasks: env.tasks, failure: failure.clone() });
    if let Some(host) = config.host.as_ref().filter(|_| config.bind_ip) {
        let found = env.network.resolve(host, env.now() + limits::RESOLVE_TIMEOUT).await;
        let first = found
            .and_then(|found| found.first().copied().ok_or_else(|| io::ErrorKind::NotFound.into()));
        config.ip = Some(first.map_err(|reason| StartError::Http { addr: host.clone(), reason })?);
    }
    env = secure(env, &config)?;
    let config = Arc::new(config);
    let disks = Disks::default();
    let watched =
        |key: &str, dir: &Path, store| disks.watch(&env, format!("{key} {}", dir.display()), store);
    let store = watched("storeDir", &config.store_dir, env.storage.open(&config.store_dir).await?);
    let (machine, published) = Machine::load_in_parallel(store, &*env.tasks)?;
    let version = published.get().group_version();
    if version > cfs_master_base::version::supported() {
        return Err(StartError::TooOld { version });
    }
    let log_store =
        watched("walDir", &config.wal_dir, env.storage.open_log(&config.wal_dir).await?);
    let options = raft::Options {
        id: config.id,
        peers: config.peers.clone(),
        bind: config.bind_addr(),
        replica_port: config.replica_port,
        tick: config.tick_interval / TICKS_PER_INTERVAL,
        // The configured time is the longest that an election waits: the shortest is four fifths of
        // it (see raft::election).
        election_ticks: config.election_tick * TICKS_PER_INTERVAL as usize * 4 / 5,
        retain_logs: config.retain_logs,
    };
    let (states, asks_for_rights) = (published.clone(), !config.protection_off);
    let is_guarded = Arc::new(move || asks_for_rights && states.get().access_mode().refuses());
    let access = raft::Access { cluster: config.cluster_name.clone(), is_guarded };
    // Requests may keep every other thread busy: heartbeats between masters must not wait for them.
    let raft = raft::start_with(env.toward(Whom::Masters), options, log_store, machine, access);
    let raft = match mutant!("raft shares a thread with requests") {
        true => raft.await?,
        false => env.apart("raft", raft).await?,
    };
    let master = Master::new(env.clone(), config, raft, published, disks);
    let watchdog = env.spawn("disks", master.clone().watch_disks(failure.clone()));
    Ok(Consensus { master, watchdog, failure })
}

async fn put_together(env: Env, config: Config) -> Result<Running, StartError> {
    let consensus = consensus(env, config).await?;
    let master = consensus.master.clone();
    let (env, config) = (&master.env, &master.config);
    // Its checks of many partitions keep no request waiting.
    let leading = env.tasks.spawn_apart("leadership", Box::pin(master.clone().run()));
    let at = |port| {
        SocketAddr::new(config.bind_addr().unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED)), port)
    };
    let addr = at(config.listen);
    let ports =
        Ports { api: addr, prof: config.prof.map(at), exporter: config.exporter_port.map(at) };
    let server = api::serve(env, master.clone(), ports)
        .await
        .map_err(|reason| StartError::Http { addr: addr.to_string(), reason })?;
    tracing::info!(id = config.id.0, cluster = config.cluster_name, %addr, "serving requests");
    if let Some(name) = master.safeguards().other_name {
        tracing::error!(target: ALWAYS, "clusterName is {:?}, but the stored metadata belongs to cluster {name:?}: correct the configuration", config.cluster_name);
    }
    Ok(Running { master, consensus, server, leading })
}

/// The same world, which speaks TLS where the configuration says so.
///
/// # Errors
/// A certificate or a key cannot be used.
#[cfg(any(feature = "production", feature = "simulation"))]
pub fn secure(env: Env, config: &Config) -> Result<Env, StartError> {
    use crate::config::TlsOfMasters;
    use crate::env::tls::{Accepts, Files, Places, check_host, secure_for};
    if config.tls.is_none() && config.auth_node_certificate.is_none() {
        return Ok(env);
    }
    let host_of =
        |addr: &String| Some(addr.rsplit_once(':')?.0.trim_matches(['[', ']']).to_owned());
    let mut places =
        Places { auth_nodes: config.auth_node_certificate.clone(), ..Places::default() };
    if let Some(tls) = &config.tls {
        let of_masters = match tls.masters {
            TlsOfMasters::Only => {
                Accepts::Named(config.peers.values().filter_map(host_of).collect())
            }
            TlsOfMasters::On | TlsOfMasters::Off => Accepts::Both,
        };
        let api = if tls.only { Accepts::Tls } else { Accepts::Both };
        places.to_masters = tls.masters != TlsOfMasters::Off;
        places.ports = [(config.replica_port, of_masters), (config.listen, api)].into();
        places.ports.extend(tls.listen.map(|port| (port, Accepts::Tls)));
    }
    let is_shown = places.to_masters && config.peers.len() > 1;
    let files = config.tls.as_ref().map(|tls| Files {
        certificate: tls.certificate.clone(),
        key: tls.key.clone(),
        ca: tls.ca.clone(),
    });
    let own = config
        .peers
        .get(&config.id)
        .and_then(host_of)
        .zip(config.tls.as_ref())
        .filter(|_| is_shown);
    let secured = secure_for(&env, files, places, is_shown).and_then(|env| {
        match own.map(|(host, tls)| (check_host(&tls.certificate, &host), tls.masters)) {
            Some((Err(why), TlsOfMasters::Only)) => return Err(why),
            Some((Err(why), _)) => tracing::warn!("other masters cannot connect with TLS: {why}"),
            _ => {}
        }
        Ok(env)
    });
    secured.map_err(|why| StartError::Tls(why.to_string()))
}

#[cfg(not(any(feature = "production", feature = "simulation")))]
fn secure(env: Env, config: &Config) -> Result<Env, StartError> {
    match config.tls {
        None => Ok(env),
        Some(_) => Err(StartError::Tls("this build does not support TLS".to_owned())),
    }
}

impl Consensus {
    /// Waits until raft has ended by itself, a disk has hung for too long or a vital task has
    /// panicked: this process must not go on.
    pub fn failed(&self) -> BoxFuture<'static, String> {
        let (raft, mut failure) = (self.master.raft().clone(), self.failure.subscribe());
        Box::pin(async move {
            tokio::select! {
                biased;
                why = raft.stopped() => why.to_string(),
                Ok(why) = failure.wait_for(Option::is_some) => why.clone().unwrap_or_default(),
            }
        })
    }
}

impl Running {
    /// See [`Consensus::failed`].
    pub fn failed(&self) -> BoxFuture<'static, String> {
        self.consensus.failed()
    }

    /// Hands leadership over, stops serving, then raft, then the rest; what was acknowledged is on
    /// disk.
    pub fn stop(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            self.consensus.watchdog.abort();
            // First: while this master finishes its requests it takes no more, so another must lead.
            self.master.raft().hand_over().await;
            self.server.stop().await;
            self.master.raft().stop().await;
            self.leading.join().await;
        })
    }
}
