//! Injects faults at exact steps. Every disk and network step passes a probe. A hook there can fail
//! the step, stall it, or crash its host just before or after it.

use super::{HostId, memory};
use cfs_master::env::Batch;
use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

/// A step of a host that a fault can be aimed at.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Point {
    /// A store is about to be opened.
    OpenBegin,
    /// A store is open; the program does not know yet.
    OpenEnd,
    /// A batch is about to be written.
    WriteBegin,
    /// A buffered batch is written.
    WriteEnd,
    /// A sync was asked for; nothing of it is durable yet.
    SyncBegin,
    /// The sync is done; the program does not know yet.
    SyncEnd,
    /// A store's contents are about to be replaced.
    InstallBegin,
    /// The new contents are durable; the program does not know yet.
    InstallEnd,
    /// A view of a store is about to be taken.
    View,
    /// Bytes are about to go out.
    SendBegin,
    /// Bytes are with the kernel.
    SendEnd,
}

/// The store or port that a step concerns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place<'a> {
    /// The directory of a store.
    Store(&'a Path),
    /// The port that the connection was made to.
    Port(u16),
    /// The same for a connection that reads the bytes of a replica.
    Reads(u16),
}

/// The decision of a hook about a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Go,
    /// The disk reports an error (network: the connection is reset).
    Fail,
    /// The step takes so much longer.
    Stall(Duration),
    /// The host loses power here.
    Crash,
}

/// Decides for each step. Called with the world's locks free.
pub type Hook = Box<dyn FnMut(HostId, Point, Place<'_>) -> Verdict + Send>;

/// A change of a store.
pub enum Seen<'a> {
    Opened,
    /// Its whole contents were replaced.
    Installed,
    Wrote(&'a Batch),
}

/// Is told of every change of a store.
pub type Watch = Box<dyn FnMut(HostId, &Path, Seen<'_>) + Send>;

/// The probe of a world.
#[derive(Default)]
pub struct Probe {
    hook: Mutex<Option<Hook>>,
    watch: Mutex<Option<Watch>>,
}

impl Probe {
    /// Puts a hook in place, or takes it away.
    pub fn set(&self, hook: Option<Hook>) {
        *self.hook.lock().expect("lock") = hook;
    }

    /// Sets the watch for all stores.
    pub fn watch(&self, watch: Watch) {
        *self.watch.lock().expect("lock") = Some(watch);
    }

    /// Tells the watch of a change.
    pub fn see(&self, host: HostId, dir: &Path, seen: Seen<'_>) {
        if let Some(watch) = &mut *self.watch.lock().expect("lock") {
            memory::apart(|| watch(host, dir, seen));
        }
    }

    /// Asks the hook about a step.
    pub fn ask(&self, host: HostId, point: Point, place: Place<'_>) -> Verdict {
        match &mut *self.hook.lock().expect("lock") {
            Some(hook) => hook(host, point, place),
            None => Verdict::Go,
        }
    }
}
