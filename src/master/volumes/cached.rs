//! Client views kept as ready replies on the leader: clients read them often.
//! Rebuilt by the rounds of checks, and for a client that asks after the volume has changed.

use crate::env::Mono;
use crate::ids::VolumeId;
use crate::master::Master;
use crate::master::volumes::followed::Of;
use crate::model::{PartitionKind, PartitionStatus};
use crate::mutants::mutant;
use crate::plan::cluster::pieces::{Scope, is_large};
use crate::plan::cluster::{Cluster, Moment};
use crate::plan::recovery::confirmed::has_current_ranges;
use crate::view::data_partition::DataPartitionsView;
use crate::view::large_volume::LargeView;
use crate::view::{client, inherited};
use crate::wire::gzip::Ready;
use crate::wire::reply::{ApiError, errors};
use crate::wire::spliced::Prepared;
use crate::{go, limits};
use bytes::Bytes;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// A ready view of a volume that has changed is shown for so long; afterwards clients that ask get a
/// new one.
pub const READY_VIEW_KEPT_FOR: Duration = Duration::from_millis(500);
/// Views that the leader gives a follower at a time, bytes; one at least.
pub const CHANGED_VIEWS_BYTES_MAX: usize = 4 << 20;

/// The ready replies of one volume; `None` before the first build.
#[derive(Default)]
struct Views {
    /// The volume's own view, and that of its meta partitions.
    volume: Option<View<(Arc<VolumeReply>, Listing)>>,
    data_partitions: Option<View<Listing>>,
    /// Locked during a build, so that no older view replaces a newer one.
    large: Arc<Mutex<Option<Box<LargeView>>>>,
}

/// The reply of `/client/vol`.
pub(crate) struct VolumeReply {
    pub whole: Ready,
    secret_key: String,
    redacted: OnceLock<Ready>,
}

impl VolumeReply {
    /// Without the key with which object nodes let anybody write to the volume.
    pub fn redacted(&self) -> &Ready {
        self.redacted.get_or_init(|| {
            let text = String::from_utf8_lossy(&self.whole.plain).replace(&self.secret_key, "");
            Ready::new(text.into())
        })
    }
}

/// The ready reply about the partitions of one kind.
#[derive(Clone)]
#[non_exhaustive]
pub struct Partitions {
    pub reply: Ready,
    /// It has something from the view that the last leader gave at this time.
    pub inherited: Option<Mono>,
}

impl Partitions {
    fn of(listing: &Listing) -> Self {
        Self { reply: listing.reply.whole(), inherited: listing.inherited }
    }
}

/// [`Partitions`] as it is kept.
#[derive(Clone)]
pub(crate) struct Listing {
    pub reply: Prepared,
    pub inherited: Option<Mono>,
    /// Counts the changes of all volumes' views: this one was last.
    change: u64,
}

/// Views of partitions that have changed, for followers.
pub struct ChangedViews {
    /// Whole replies, in the order of their changes.
    pub replies: Vec<(Of, Ready)>,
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
        let rest = READY_VIEW_KEPT_FOR.max(self.took * limits::BUILDS_APART);
        let is_due = changed >= self.built_at && now.saturating_sub(self.built_at) >= rest;
        if is_due {
            // The others that ask meanwhile get the old one.
            self.built_at = now;
        }
        (self.reply.clone(), is_due)
    }
}

/// Views that a follower's request looks at before others may go on.
const VIEWS_AT_A_TIME: usize = 10;

/// Ready replies by volume.
#[derive(Default)]
pub struct Cached {
    views: Mutex<BTreeMap<VolumeId, Views>>,
    /// The last change of a view of partitions. It never goes back.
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

    fn changed(&self, since: u64, mut takes: impl FnMut(Of, &Prepared) -> bool) -> ChangedViews {
        let mut changed: Vec<(Of, Listing)> = Vec::new();
        for (id, views) in self.lock().iter() {
            let data = views.data_partitions.iter().map(|it| (PartitionKind::Data, &it.reply));
            let meta = views.volume.iter().map(|it| (PartitionKind::Meta, &it.reply.1));
            let new = data.chain(meta).filter(|(_, view)| view.change > since);
            changed.extend(new.map(|(kind, view)| ((kind, *id), view.clone())));
        }
        changed.sort_unstable_by_key(|(_, view)| view.change);
        let mut bytes = 0;
        let has_room = |(_, view): &&(Of, Listing)| {
            let is_first = bytes == 0;
            bytes += view.reply.size();
            is_first || bytes <= CHANGED_VIEWS_BYTES_MAX
        };
        let count = changed.iter().take_while(has_room).count();
        let is_all = count == changed.len();
        changed.truncate(count);
        let until = changed.last().map_or(since, |(_, view)| view.change);
        changed.retain(|(of, view)| !takes(*of, &view.reply));
        let replies = changed.into_iter().map(|(id, view)| (id, view.reply.whole())).collect();
        ChangedViews { replies, until, is_all }
    }

    fn lock(&self) -> parking_lot::MutexGuard<'_, BTreeMap<VolumeId, Views>> {
        self.views.lock()
    }

    /// Rebuilds the volume's own view and that of its meta partitions.
    pub fn refresh_volume(&self, master: &Master, id: VolumeId) {
        let moment = master.moment();
        let Some(volume) = moment.state.volumes.get(&id) else { return self.forget_volume(id) };
        let reports = master.reports();
        let cluster = moment.view(&reports);
        if !has_current_ranges(&cluster, volume) {
            self.lock().entry(id).or_default().volume = None;
            return;
        }
        let mut partitions = client::meta_partitions(&cluster, volume);
        let inherited = inherit(master, &cluster, (PartitionKind::Meta, id), |old| {
            inherited::meta_partitions(&cluster, &mut partitions, old)
        });
        let (plain, whole) = (envelope(&partitions), envelope(&client::volume(volume, partitions)));
        let (built_at, took) = (moment.now, since(master, &moment));
        let mut views = self.lock();
        let there = &mut views.entry(id).or_default().volume;
        let (last, listing) = there.take().map(|view| view.reply).unzip();
        let reply = last.filter(|it| it.whole.plain == whole).unwrap_or_else(|| {
            let secret_key = volume.oss_secret_key.clone();
            Arc::new(VolumeReply {
                whole: Ready::new(whole),
                secret_key,
                redacted: OnceLock::new(),
            })
        });
        let listing = self.after(listing, plain.into(), inherited);
        *there = Some(View { reply: (reply, listing), built_at, took });
    }

    pub(crate) fn refresh_scope(&self, master: &Master, id: VolumeId, scope: Scope) {
        let large = self.lock().entry(id).or_default().large.clone();
        let mut large = large.lock();
        let moment = master.moment();
        let Some(volume) = moment.state.volumes.get(&id) else { return self.forget_volume(id) };
        let reports = master.reports();
        let cluster = moment.view(&reports);
        // A panic must not leave half an update behind.
        let kept = large.take();
        let is_settled = !reports.presumes(moment.now) && moment.state.restored.is_none();
        let (plain, inherited) = if is_large(&moment.state, id) && is_settled {
            let mut kept = kept.unwrap_or_default();
            let frame = envelope(&kept.refresh(&cluster, volume, scope));
            let items = large.insert(kept).items();
            (Prepared::filled(&frame, &[("DataPartitions", &items)]), None)
        } else {
            let Some(mut view) = client::data_partitions(&cluster, volume) else { return };
            let mut has_old_view = false;
            let inherited =
                inherit(master, &cluster, (PartitionKind::Data, id), |old: DataPartitionsView| {
                    has_old_view = true;
                    inherited::data_partitions(
                        &cluster,
                        &mut view.data_partitions,
                        old.data_partitions,
                    )
                });
            if reports.presumes(moment.now)
                && !has_old_view
                && !mutant!("unreported partitions have room")
            {
                inherited::limit_guesses(&cluster, &mut view.data_partitions);
            }
            if reports.presumes(moment.now)
                && view.data_partitions.iter().all(|it| it.status != PartitionStatus::READ_WRITE.0)
            {
                master.live().changed.note_unwritable(id, moment.now);
            }
            (envelope(&view).into(), inherited)
        };
        let (built_at, took) = (moment.now, since(master, &moment));
        let mut views = self.lock();
        let there = &mut views.entry(id).or_default().data_partitions;
        if there.is_some() && mutant!("ready views are built once") {
            return;
        }
        let reply = self.after(there.take().map(|view| view.reply), plain, inherited);
        *there = Some(View { reply, built_at, took });
    }

    /// The reply that follows another. An unchanged one keeps its gzip and its number.
    fn after(&self, last: Option<Listing>, reply: Prepared, inherited: Option<Mono>) -> Listing {
        match last {
            Some(last) if last.reply.is_same(&reply) => Listing { inherited, ..last },
            _ => {
                let change = self.changes.fetch_add(1, Ordering::Relaxed) + 1;
                Listing { reply, inherited, change }
            }
        }
    }
}

/// Lets a new leader `take` from the view that it had as a follower. Returns when that was given, if
/// anything was taken.
fn inherit<T: DeserializeOwned>(
    master: &Master,
    cluster: &Cluster<'_>,
    of: Of,
    take: impl FnOnce(T) -> bool,
) -> Option<Mono> {
    #[derive(Deserialize)]
    struct Envelope<T> {
        data: T,
    }
    if !cluster.reports.presumes(cluster.now) {
        return None;
    }
    let (old, given) = master.followed.get(of, Mono(cluster.now))?;
    let old: Envelope<T> = go::json::from_slice(&old.plain).ok()?;
    take(old.data).then_some(given)
}

fn since(master: &Master, moment: &Moment) -> Duration {
    master.env.now().0.saturating_sub(moment.now)
}

impl Master {
    /// The ready replies of `/client/vol` and `/client/metaPartitions`.
    ///
    /// # Errors
    /// [`errors::VOL_NOT_EXISTS`].
    pub fn volume_replies(&self, name: &str) -> Result<(Bytes, Partitions), ApiError> {
        let (volume, partitions) = self.volume_views(name)?;
        Ok((volume.whole.plain.clone(), Partitions::of(&partitions)))
    }

    pub(crate) fn volume_views(&self, name: &str) -> Result<(Arc<VolumeReply>, Listing), ApiError> {
        let id = self.volume_id(name)?;
        self.ready(
            (PartitionKind::Meta, id),
            |views| views.volume.as_mut(),
            |cached| cached.refresh_volume(self, id),
        )
        .ok_or_else(|| match self.state().volumes.contains_key(&id) {
            true => ApiError::internal(
                "the masters were restored, and the meta nodes have not confirmed this volume",
            )
            .more("finish the restore: cfs-master ctl adopt"),
            false => errors::VOL_NOT_EXISTS,
        })
    }

    /// The ready reply of `/client/partitions`.
    ///
    /// # Errors
    /// [`errors::VOL_NOT_EXISTS`]; [`errors::NO_AVAIL_DATA_PARTITION`] for a hot volume without data
    /// partitions.
    pub fn data_partitions_reply(&self, name: &str) -> Result<Partitions, ApiError> {
        Ok(Partitions::of(&self.data_listing(name)?))
    }

    pub(crate) fn data_listing(&self, name: &str) -> Result<Listing, ApiError> {
        self.data_partitions_view(self.volume_id(name)?).ok_or(errors::NO_AVAIL_DATA_PARTITION)
    }

    fn data_partitions_view(&self, id: VolumeId) -> Option<Listing> {
        self.ready(
            (PartitionKind::Data, id),
            |views| views.data_partitions.as_mut(),
            |cached| {
                let scope = self.live().changed.scope(id);
                cached.refresh_scope(self, id, scope);
            },
        )
    }

    /// The ready replies about partitions that have changed after `since`: all, or the first
    /// [`CHANGED_VIEWS_BYTES_MAX`] of them. It omits those that the caller `takes` in another form.
    pub(crate) async fn changed_views(
        &self,
        since: u64,
        takes: impl FnMut(Of, &Prepared) -> bool,
    ) -> ChangedViews {
        for (n, id) in self.state().volumes.keys().enumerate() {
            if n % VIEWS_AT_A_TIME == VIEWS_AT_A_TIME - 1 {
                self.env.give_way().await;
            }
            self.data_partitions_view(*id);
        }
        self.cached.changed(since, takes)
    }

    fn volume_id(&self, name: &str) -> Result<VolumeId, ApiError> {
        self.state().volume_by_name(name).map(|v| v.id).ok_or(errors::VOL_NOT_EXISTS)
    }

    /// A ready reply, built now when there is none yet or the volume has changed.
    fn ready<T: Clone>(
        &self,
        (kind, id): Of,
        get: impl Fn(&mut Views) -> Option<&mut View<T>>,
        build: impl FnOnce(&Cached),
    ) -> Option<T> {
        let now = self.env.now().0;
        let changed = self.live().changed.last_for_view(kind, id, now);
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
            let reply =
                Listing { reply: Bytes::from(vec![0; bytes]).into(), inherited: None, change };
            let view = View { reply, built_at: Duration::ZERO, took: Duration::ZERO };
            cached.lock().entry(VolumeId(id)).or_default().data_partitions = Some(view);
        };
        let ask = |since: u64| {
            let ChangedViews { replies, until, is_all } = cached.changed(since, |_, _| false);
            (replies.into_iter().map(|((_, id), _)| id.0).collect::<Vec<_>>(), until, is_all)
        };
        assert_eq!(ask(0), (vec![], 0, true));
        put(1, 3, CHANGED_VIEWS_BYTES_MAX);
        put(2, 1, CHANGED_VIEWS_BYTES_MAX + 1);
        put(3, 2, 1);
        assert_eq!(ask(0), (vec![2], 1, false));
        assert_eq!(ask(1), (vec![3], 2, false));
        assert_eq!(ask(2), (vec![1], 3, true));
        assert_eq!(ask(3), (vec![], 3, true));
    }
}
