//! Client views kept as ready replies on the leader: clients read them often, and building one
//! walks all partitions of the volume. Rebuilt by the rounds of checks, and for a client that asks
//! after the volume has changed.

use super::Master;
use crate::go;
use crate::ids::VolumeId;
use crate::limits;
use crate::mutants::mutant;
use crate::plan::cluster::Moment;
use crate::view::client;
use crate::wire::gzip::Ready;
use crate::wire::reply::{fault, Fault};
use bytes::Bytes;
use parking_lot::Mutex;
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The ready replies of one volume; `None` before the first build.
#[derive(Default)]
struct Views {
    /// The volume's own view, and that of its meta partitions.
    volume: Option<View<(Bytes, Bytes)>>,
    data_partitions: Option<View<DataPartitions>>,
}

#[derive(Clone)]
struct DataPartitions {
    reply: Ready,
    /// Counts the changes of all volumes' views: this one was last.
    change: u64,
}

/// Views of data partitions that have changed, for followers.
pub struct ChangedViews {
    /// Whole replies, in the order of their changes.
    pub replies: Vec<(VolumeId, Ready)>,
    /// The last change among them.
    pub until: u64,
    /// There were no more.
    pub is_all: bool,
}

/// A ready reply.
struct View<T> {
    reply: T,
    built_at: Duration,
    took: Duration,
}

impl<T: Clone> View<T> {
    /// The reply, and whether the caller is to build a new one first. `changed`: when the volume was
    /// last seen to change.
    fn read(&mut self, changed: Duration, now: Duration) -> (T, bool) {
        let rest = limits::READY_VIEW_KEPT_FOR.max(self.took * BUILDS_APART);
        let is_due = changed >= self.built_at && now.saturating_sub(self.built_at) >= rest;
        if is_due {
            // The others that ask meanwhile get the old one.
            self.built_at = now;
        }
        (self.reply.clone(), is_due)
    }
}

/// Views that a follower's request looks at before others may go on.
const VIEWS_AT_A_TIME: usize = 100;

/// Time between two builds for clients, as a multiple of what one takes.
const BUILDS_APART: u32 = 20;

/// Ready replies by volume.
#[derive(Default)]
pub struct Cached {
    views: Mutex<BTreeMap<VolumeId, Views>>,
    /// The last change of a view of data partitions. It never goes back.
    changes: AtomicU64,
}

impl Cached {
    /// Forgets all replies, when a term as leader begins or ends.
    pub fn clear(&self) {
        self.lock().clear();
    }

    /// Forgets the replies of a deleted volume.
    pub fn forget_volume(&self, id: VolumeId) {
        self.lock().remove(&id);
    }

    fn changed(&self, since: u64) -> ChangedViews {
        let mut changed: Vec<(VolumeId, DataPartitions)> = {
            let views = self.lock();
            let all =
                views.iter().filter_map(|(id, of)| Some((id, &of.data_partitions.as_ref()?.reply)));
            all.filter(|(_, view)| view.change > since)
                .map(|(id, view)| (*id, view.clone()))
                .collect()
        };
        changed.sort_unstable_by_key(|(_, view)| view.change);
        let mut bytes = 0;
        let has_room = |(_, view): &&(VolumeId, DataPartitions)| {
            let is_first = bytes == 0;
            bytes += view.reply.plain.len();
            is_first || bytes <= limits::CHANGED_VIEWS_BYTES_MAX
        };
        let count = changed.iter().take_while(has_room).count();
        let is_all = count == changed.len();
        changed.truncate(count);
        let until = changed.last().map_or(since, |(_, view)| view.change);
        let replies = changed.into_iter().map(|(id, view)| (id, view.reply)).collect();
        ChangedViews { replies, until, is_all }
    }

    fn lock(&self) -> parking_lot::MutexGuard<'_, BTreeMap<VolumeId, Views>> {
        self.views.lock()
    }

    /// Rebuilds the volume's own view and that of its meta partitions.
    pub fn refresh_volume(&self, master: &Master, id: VolumeId) {
        let moment = master.moment();
        let Some(volume) = moment.state.volumes.get(&id) else { return self.forget_volume(id) };
        let reports = master.live().reports.clone();
        let cluster = moment.view(&reports);
        let (view, partitions) =
            (client::volume(&cluster, volume), client::meta_partitions(&cluster, volume));
        let reply = (envelope(&view), envelope(&partitions));
        let view = View { reply, built_at: moment.now, took: since(master, &moment) };
        self.lock().entry(id).or_default().volume = Some(view);
    }

    /// Rebuilds the view of the data partitions. A hot volume without any keeps its last view.
    pub fn refresh_data_partitions(&self, master: &Master, id: VolumeId) {
        let moment = master.moment();
        let Some(volume) = moment.state.volumes.get(&id) else { return self.forget_volume(id) };
        let reports = master.live().reports.clone();
        let Some(view) = client::data_partitions(&moment.view(&reports), volume) else { return };
        let plain = envelope(&view);
        let (built_at, took) = (moment.now, since(master, &moment));
        let mut views = self.lock();
        let there = &mut views.entry(id).or_default().data_partitions;
        if there.is_some() && mutant!("ready views are built once") {
            return;
        }
        // An unchanged view keeps its gzip.
        let reply = match there.take() {
            Some(View { reply, .. }) if reply.reply.plain == plain => reply,
            _ => DataPartitions {
                reply: Ready::new(plain),
                change: self.changes.fetch_add(1, Ordering::Relaxed) + 1,
            },
        };
        *there = Some(View { reply, built_at, took });
    }
}

fn since(master: &Master, moment: &Moment) -> Duration {
    master.env.now().0.saturating_sub(moment.now)
}

impl Master {
    /// The ready reply of `/client/vol`.
    ///
    /// # Errors
    /// [`fault::VOL_NOT_EXISTS`].
    pub fn volume_reply(&self, name: &str) -> Result<Bytes, Fault> {
        self.volume_replies(name).map(|(volume, _)| volume)
    }

    /// The ready reply of `/client/metaPartitions`.
    ///
    /// # Errors
    /// [`fault::VOL_NOT_EXISTS`].
    pub fn meta_partitions_reply(&self, name: &str) -> Result<Bytes, Fault> {
        self.volume_replies(name).map(|(_, meta_partitions)| meta_partitions)
    }

    fn volume_replies(&self, name: &str) -> Result<(Bytes, Bytes), Fault> {
        let id = self.volume_id(name)?;
        self.ready(id, |views| views.volume.as_mut(), |cached| cached.refresh_volume(self, id))
            .ok_or(fault::VOL_NOT_EXISTS)
    }

    /// The ready reply of `/client/partitions`.
    ///
    /// # Errors
    /// [`fault::VOL_NOT_EXISTS`]; [`fault::NO_AVAIL_DATA_PARTITION`] for a hot volume without data
    /// partitions.
    pub fn data_partitions_reply(&self, name: &str) -> Result<Ready, Fault> {
        let view = self.data_partitions_view(self.volume_id(name)?);
        view.map(|view| view.reply).ok_or(fault::NO_AVAIL_DATA_PARTITION)
    }

    fn data_partitions_view(&self, id: VolumeId) -> Option<DataPartitions> {
        self.ready(
            id,
            |views| views.data_partitions.as_mut(),
            |cached| cached.refresh_data_partitions(self, id),
        )
    }

    /// The ready replies of `/client/partitions` that have changed after `since`: all, or the first
    /// [`limits::CHANGED_VIEWS_BYTES_MAX`] of them.
    pub async fn changed_views(&self, since: u64) -> ChangedViews {
        for (n, id) in self.state().volumes.keys().enumerate() {
            if n % VIEWS_AT_A_TIME == VIEWS_AT_A_TIME - 1 {
                self.env.give_way().await;
            }
            self.data_partitions_view(*id);
        }
        self.cached.changed(since)
    }

    fn volume_id(&self, name: &str) -> Result<VolumeId, Fault> {
        self.state().volume_by_name(name).map(|v| v.id).ok_or(fault::VOL_NOT_EXISTS)
    }

    /// A ready reply, built now when there is none yet or the volume has changed.
    fn ready<T: Clone>(
        &self,
        id: VolumeId,
        get: impl Fn(&mut Views) -> Option<&mut View<T>>,
        build: impl FnOnce(&Cached),
    ) -> Option<T> {
        let (changed, now) = (self.live().changed.last(id), self.env.now().0);
        let read = || Some(get(self.cached.lock().get_mut(&id)?)?.read(changed, now));
        match read() {
            Some((reply, false)) => Some(reply),
            Some((reply, true)) if mutant!("views wait for silent nodes") => Some(reply),
            _ => {
                build(&self.cached);
                read().map(|(reply, _)| reply)
            }
        }
    }
}

/// A whole success reply around `data`.
fn envelope(data: &impl Serialize) -> Bytes {
    #[derive(Serialize)]
    struct Envelope<'a, T> {
        code: i32,
        msg: &'static str,
        data: &'a T,
    }
    go::json::to_vec(&Envelope { code: 0, msg: "success", data })
        .expect("views have string keys and finite numbers")
        // It is kept: without the room that it grew into.
        .into_boxed_slice()
        .into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn followers_get_each_change_once_and_the_oldest_first() {
        let cached = Cached::default();
        let put = |id: u64, change: u64, bytes: usize| {
            let reply = DataPartitions { reply: Ready::new(vec![0; bytes].into()), change };
            let view = View { reply, built_at: Duration::ZERO, took: Duration::ZERO };
            cached.lock().entry(VolumeId(id)).or_default().data_partitions = Some(view);
        };
        let ask = |since: u64| {
            let ChangedViews { replies, until, is_all } = cached.changed(since);
            (replies.into_iter().map(|(id, _)| id.0).collect::<Vec<_>>(), until, is_all)
        };
        assert_eq!(ask(0), (vec![], 0, true));
        put(1, 3, limits::CHANGED_VIEWS_BYTES_MAX);
        put(2, 1, limits::CHANGED_VIEWS_BYTES_MAX + 1);
        put(3, 2, 1);
        assert_eq!(ask(0), (vec![2], 1, false));
        assert_eq!(ask(1), (vec![3], 2, false));
        assert_eq!(ask(2), (vec![1], 3, true));
        assert_eq!(ask(3), (vec![], 3, true));
    }
}
