//! What is installed on each master's machine: its ID, and the version of its program.

use super::conditions::{Condition, NEXT_VERSION};
use super::options::Options;
use crate::world::entropy::Stream;
use crate::world::{HostId, running_host};
use cfs_master::ids::MasterId;
use cfs_master::limits::GROUP_VERSION;
use std::sync::{Arc, Mutex};

pub struct Installed {
    /// By position.
    pub ids: Vec<MasterId>,
    pub versions: Vec<u32>,
    /// The version after an upgrade.
    latest: u32,
    renumbers: bool,
    /// An emptied master gets another address.
    pub readdresses: bool,
    stream: Stream,
}

impl Installed {
    /// The masters on these hosts support these versions from now on.
    pub fn on(hosts: Vec<HostId>, options: &Options) -> Arc<Mutex<Self>> {
        let installed = Arc::new(Mutex::new(Self {
            ids: (1..=hosts.len() as u64).map(MasterId).collect(),
            versions: vec![GROUP_VERSION; hosts.len()],
            latest: if options.has(Condition::Upgrade) { NEXT_VERSION } else { GROUP_VERSION },
            renumbers: options.has(Condition::NewIds),
            readdresses: options.has(Condition::NewAddresses),
            stream: Stream::new(options.seed, &["installed"]),
        }));
        let same = installed.clone();
        cfs_master::version::simulate(move || {
            let n = hosts.iter().position(|it| Some(*it) == running_host())?;
            Some(same.lock().expect("lock").versions[n])
        });
        installed
    }

    pub fn is_old(&self, n: usize) -> bool {
        self.versions[n] < self.latest
    }

    pub fn upgrade(&mut self, n: usize) {
        self.versions[n] = self.latest;
    }

    /// Two of three restarts are upgrades.
    pub fn restarts(&mut self, n: usize) {
        if self.stream.chance(667) {
            self.upgrade(n);
        }
    }

    /// A removed master was emptied.
    pub fn is_emptied(&mut self, n: usize) {
        if self.renumbers {
            self.ids[n].0 += self.ids.len() as u64;
            crate::tally::count("new master IDs");
        }
    }
}
