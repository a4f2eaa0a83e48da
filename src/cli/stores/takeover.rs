//! `cfs-master takeover`: replaces this machine's Go master, or gives the cluster back to it.
//!
//! Invariant: at most one of the two masters can start here, whenever this process is killed. All progress is in the
//! directories, so the command can be repeated.

mod agreement;
mod back;
mod check;
mod directories;
mod forward;
mod held;
mod offers;
mod peers;
mod room;
mod site;

pub use forward::Ready;
pub use site::close_retired_directories;

use crate::cli::client::plain_address;
use cfs_master::env::rocks::StoppedStore;
use check::Overrides;
use clap::Args;
use site::Site;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(20);
const EXITS_WITHIN: Duration = Duration::from_secs(15);
/// A Go master refuses a route that it lacks within this time. A takeover that holds its requests does not respond.
const GO_RESPONDS_WITHIN: Duration = Duration::from_millis(300);

#[derive(Args)]
#[command(after_help = "Example:\n  cfs-master takeover --check -c /cfs/conf/master.json")]
pub struct Takeover {
    /// Configuration file of this machine's Go master. It is not modified.
    #[arg(short = 'c', long, value_name = "GO_CONFIG")]
    config: PathBuf,
    /// Configuration file of the new master; written unless it exists. The default is NAME.cfs-master.json beside GO_CONFIG.
    #[arg(long, value_name = "FILE")]
    new_config: Option<PathBuf>,
    /// Rehearse beside the running Go master, and change nothing.
    #[arg(long)]
    check: bool,
    /// Accept storage nodes older than v3.4.0. Their partitions cannot be healed or drained until they are upgraded.
    #[arg(long, conflicts_with = "back")]
    allow_old_nodes: bool,
    /// Continue although a disk seems too small, a master is unreachable, or the store differs from what the Go leader serves.
    /// With --back: although some replicas are condemned.
    #[arg(long)]
    force: bool,
    /// Where the waiting commands see each other; the same on all masters. The default is the port above both raft ports.
    #[arg(long, value_name = "PORT", conflicts_with = "back", value_parser = clap::value_parser!(u16).range(1..))]
    ready_port: Option<u16>,
    /// Give the cluster back to the Go masters, with all changes since the takeover.
    #[arg(long, conflicts_with = "check")]
    back: bool,
    /// Roll back without these masters, whose machines are lost. A majority must be left.
    #[arg(long, value_name = "HOST[:PORT]", requires = "back", value_delimiter = ',', value_parser = plain_address)]
    without: Vec<String>,
}

impl Takeover {
    /// Returns the master that this process then runs, if any.
    pub async fn run(&self) -> Result<Option<Ready>, String> {
        let new = self
            .new_config
            .clone()
            .unwrap_or_else(|| self.config.with_extension("cfs-master.json"));
        let site = Site::read(&self.config, new, self.ready_port)?;
        let overrides = Overrides { old_nodes: self.allow_old_nodes, obstacles: self.force };
        match (self.check, self.back) {
            (true, _) => check::rehearse(&site, overrides).await.map(|()| None),
            (_, true) => back::roll_back(&site, &self.without, self.force).await.map(|()| None),
            _ => forward::take_over(site, overrides).await.map(Some),
        }
    }
}

/// Waits for the store's master to exit. It cannot start again while the result lives.
async fn once_stopped(dir: &Path) -> Result<StoppedStore, String> {
    let (began, mut awaited) = (Instant::now(), Awaited::default());
    loop {
        if began.elapsed() > EXITS_WITHIN {
            awaited.say(format!(
                "the master that still has {} open: stop it, and disable its service",
                dir.display()
            ));
        }
        match StoppedStore::open_unless_in_use(dir).map_err(|why| why.to_string())? {
            Some(store) => return Ok(store),
            None => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

/// Prints what is awaited whenever that changes.
#[derive(Default)]
struct Awaited(String);

impl Awaited {
    fn say(&mut self, what: String) {
        if self.0 != what {
            println!("Waiting for {what}.");
            self.0 = what;
        }
    }
}
