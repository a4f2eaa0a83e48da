//! The bandwidth limits that a read waits for: those of its disks, of its use, and of the master that reads.

use crate::env::Mono;
use crate::ids::MasterId;
use crate::limits::READ_BYTES;
use crate::master::Master;
use crate::master::replicas::replica::Replicas;
use crate::model::{DataPartition, ScrubSettings};
use std::sync::atomic::Ordering;

/// What a comparison is for. Each use has a limit of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Use {
    Move,
    Scrub,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Limit {
    Use(Use),
    Master(MasterId),
    Disk(String),
    ScrubbedDisk(String),
}

/// What a read has been charged.
pub(crate) struct Charges<'a> {
    master: &'a Master,
    /// Of all replicas together.
    bytes: u64,
    /// Each limit, with its MiB/s for all replicas together.
    paid: Vec<(Limit, u64)>,
}

/// Names the disk of a replica.
fn disk_of(dp: &DataPartition, host: &str) -> String {
    format!("{host}{}", dp.disk_on(host).unwrap_or_default())
}

impl Replicas<'_> {
    pub(super) fn disks(&self, hosts: &[String]) -> Vec<String> {
        let dp = self.master.state().data_partitions.get(&self.id).cloned();
        hosts.iter().map(|host| dp.as_ref().map_or(host.clone(), |dp| disk_of(dp, host))).collect()
    }

    /// Waits until the leader may read so many bytes of these replicas together.
    pub(crate) async fn await_turn(&self, hosts: &[String], of: Use, bytes: u64) {
        let mut charges = Charges::new(self.master, bytes);
        charges.await_disks(&self.disks(hosts)).await;
        charges.await_master(of, &[self.master.config.id]).await;
    }
}

impl<'a> Charges<'a> {
    pub fn new(master: &'a Master, bytes: u64) -> Self {
        Self { master, bytes, paid: Vec::new() }
    }

    fn settings(&self) -> ScrubSettings {
        self.master.state().scrub.as_ref().map(|it| it.settings).unwrap_or_default()
    }

    /// The bytes are spread evenly over the limits. Returns when the read may begin.
    fn charge(&mut self, limits: Vec<Limit>, mib: u64) -> Mono {
        let (env, mib) = (&self.master.env, mib * limits.len() as u64);
        let mut begins = env.now().0;
        for limit in limits {
            let mut pace = self.master.comparisons.pace.lock();
            begins = begins.max(pace.charge(limit.clone(), self.bytes, mib, env.now().0));
            self.paid.push((limit, mib));
        }
        Mono(begins)
    }

    async fn pay(&mut self, limits: Vec<Limit>, mib: u64) {
        let (env, begins) = (&self.master.env, self.charge(limits, mib));
        if begins > env.now() {
            env.clock.sleep_until(begins).await;
        }
    }

    pub(super) async fn await_disks(&mut self, disks: &[String]) {
        self.pay(disks.iter().cloned().map(Limit::Disk).collect(), self.settings().disk_mib).await;
    }

    /// A scrub of many partitions has no total limit, and gets only a part of each disk.
    pub(super) async fn await_verifiers(&mut self, of: Use, disks: &[String]) {
        let mib = self.master.comparisons.wide_mib.load(Ordering::Relaxed);
        if of == Use::Scrub && mib == 0 {
            self.pay(vec![Limit::Use(of)], self.settings().scrub_mib).await;
        } else if of == Use::Scrub {
            self.pay(disks.iter().cloned().map(Limit::ScrubbedDisk).collect(), mib).await;
        }
        self.await_disks(disks).await;
    }

    /// Returns the one of these masters that is to read.
    pub async fn await_master(&mut self, of: Use, masters: &[MasterId]) -> MasterId {
        let ScrubSettings { verify_mib, scrub_mib, .. } = self.settings();
        self.pay(vec![Limit::Use(of)], if of == Use::Move { verify_mib } else { scrub_mib }).await;
        self.await_link(masters).await
    }

    pub(super) async fn await_link(&mut self, masters: &[MasterId]) -> MasterId {
        let (master, now) = (self.master, self.master.env.now().0);
        let free_at =
            |id: &MasterId| master.comparisons.pace.lock().free_at(&Limit::Master(*id)).max(now);
        let id = masters.iter().copied().min_by_key(free_at).unwrap_or(master.config.id);
        let begins =
            self.charge(vec![Limit::Master(id)], master.state().scrubber().reading.master_mib);
        // A small read does not queue behind the scans. It delays those after it.
        if self.bytes > READ_BYTES {
            master.env.clock.sleep_until(begins).await;
        }
        id
    }

    /// Holes cost nothing.
    pub(super) fn settle(self, bytes_read: u64) {
        let (mut pace, unread) =
            (self.master.comparisons.pace.lock(), self.bytes.saturating_sub(bytes_read));
        self.paid.iter().for_each(|(limit, mib)| pace.refund(limit, unread, *mib));
    }
}
