//! Each master knows how its backups, its disks and its certificate stand. The leader asks the others.

use crate::limits;
use crate::master::Master;
use crate::plan::cluster::safeguards::{Backups, Disk, Safeguards};
use bytes::Bytes;
use futures::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The response to [`ERRAND`].
#[derive(PartialEq, Serialize, Deserialize)]
struct Report {
    #[serde(flatten)]
    safeguards: Safeguards,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    disk: Option<Disk>,
}

/// What the other masters last reported, by address.
#[derive(Default)]
pub(crate) struct Others(BTreeMap<String, Report>);

impl Others {
    pub(crate) fn by_address(&self) -> impl Iterator<Item = (String, Safeguards)> + '_ {
        self.0.iter().map(|(addr, it)| (addr.clone(), it.safeguards.clone()))
    }
}

/// The errand that asks for them.
pub(crate) const ERRAND: &[u8] = b"safeguards";

/// What this master keeps of its own.
#[derive(Default)]
pub(crate) struct Own {
    backups: Mutex<Option<Backups>>,
    disk: Mutex<Option<Disk>>,
    /// When it last knew its records to be current, unix seconds; 0: not since its start.
    current_at: Mutex<i64>,
}

impl Master {
    /// Those of this master.
    pub fn safeguards(&self) -> Safeguards {
        let recorded = self.state().cluster.as_ref().map(|cluster| cluster.name.clone());
        Safeguards {
            backups: self.own.backups.lock().clone(),
            certificate_ends: self.env.network.certificate_ends(),
            other_name: recorded.filter(|name| *name != self.config.cluster_name),
        }
    }

    /// Notes how its backups stand.
    pub fn note_backups(&self, backups: Backups) {
        *self.own.backups.lock() = Some(backups);
    }

    /// Notes the one of its disks that is closest to full.
    pub fn note_disk(&self, disk: Option<Disk>) {
        *self.own.disk.lock() = disk;
    }

    /// Those of all masters that have told theirs, by address.
    pub(crate) fn disks_of_masters(&self) -> BTreeMap<String, Disk> {
        let own = self.own.disk.lock().clone().map(|it| (self.own_addr(), it));
        let live = self.live();
        let others = live.safeguards.0.iter();
        others.filter_map(|(addr, it)| Some((addr.clone(), it.disk.clone()?))).chain(own).collect()
    }

    /// It is a member and knows a leader, so its records are those of the cluster.
    pub fn is_current(&self) -> bool {
        self.leadership().why_not_ready().is_none()
            && self.raft.membership().members.contains_key(&self.config.id)
    }

    /// When that was last so, unix seconds; 0: not since its start.
    pub(crate) fn current_as_of(&self) -> i64 {
        let (is_current, mut at) = (self.is_current(), self.own.current_at.lock());
        if is_current {
            *at = self.env.wall().secs();
        }
        *at
    }
}

pub(crate) fn answer(master: &Master) -> Option<Bytes> {
    let report = Report { safeguards: master.safeguards(), disk: master.own.disk.lock().clone() };
    serde_json::to_vec(&report).ok().map(Bytes::from)
}

/// Asks the other masters. One that does not answer is named as silent, and of an older release
/// nothing is known.
pub(crate) async fn ask_others(master: &Master) {
    let by = master.env.now() + limits::HELLO_TIMEOUT;
    let others = master.members().into_iter().filter(|it| it.active && !it.leads);
    let asked = others.map(|other| async move {
        let answer = master.raft().send_errand(&other.addr, Bytes::from_static(ERRAND), by).await;
        Some((other.addr, serde_json::from_slice(&answer.ok()?).ok()?))
    });
    let told = join_all(asked).await.into_iter().flatten().collect();
    if master.live().safeguards.0 != told {
        master.live().safeguards.0 = told;
    }
}
