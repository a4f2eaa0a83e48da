//! Creates volumes.
//!
//! The record comes first, because meta nodes ask for the volume while they create its partitions.
//! An intent exists until the volume is complete: if its creation breaks off, a leader deletes it.

use crate::ids::VolumeId;
use crate::limits;
use crate::master::Master;
use crate::master::access::{caller, users};
use crate::master::adoption::survey::make_room;
use crate::master::replicas::ongoing::Doing;
use crate::master::replicas::partitions::{
    CREATIONS_AT_A_TIME, build_meta_partition, commit_meta_partitions, create_data_partitions,
    discard_meta_partitions,
};
use crate::master::settings::UNFREEZE;
use crate::model::Pool;
use crate::model::{Counter, Key, MediaType, VersionList, Volume, VolumeIntent, VolumeStatus};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::placement::{Policy, Selectors, choose_for, zone_check};
use crate::plan::volumes::meta_partition::initial_ranges;
use crate::state::State;
use crate::wire::reply::{ApiError, code, errors};

/// Rounds in which missing data partitions of a new volume are tried.
const INITIAL_ROUNDS: usize = 3;

/// The name belongs to a volume that may not stay. The CSI driver takes the text of
/// [`errors::DUPLICATE_VOL`] for success, and would bind a claim to that volume.
const NAME_IN_USE: ApiError = ApiError::predefined(code::DUPLICATE_VOL, "vol name in use");

/// A volume to create: its record without id, keys and time, and how many partitions it starts
/// with.
#[derive(Clone, Debug)]
pub struct NewVolume {
    pub record: Volume,
    pub meta_partitions: u64,
    pub data_partitions: u64,
}

/// Creates a volume with its partitions and ties it to its user; returns the number of its data
/// partitions.
///
/// # Errors
/// The texts of v3.5.3: frozen cluster, zone rules, name in use, partitions that could not be
/// created.
pub async fn create_volume(master: &Master, new: NewVolume) -> Result<usize, ApiError> {
    let moment = master.moment();
    if moment.rules.frozen {
        return Err(
            ApiError::internal("the cluster is frozen, can not create volume").more(UNFREEZE)
        );
    }
    let mut record = new.record;
    record.zone_name = zone_check::zone_name(&moment.view(&master.live().reports), &record)?;
    if caller::is_dry_run() {
        find_hosts(&moment.view(&master.reports()), &record)?;
    }
    let name = record.name.clone();
    let wrapped = |text: &dyn std::fmt::Display, e: &ApiError| {
        let text = format!(
            "action[createVol], clusterID[{}] name:{name}, err:{text}",
            master.config.cluster_name
        );
        ApiError::internal(text).more_of(e)
    };
    let (id, _creation) = commit_volume(master, &record).await.map_err(|e| {
        let inner = format!(
            "action[doCreateVol], clusterID[{}] name:{name}, err:{e} ",
            master.config.cluster_name
        );
        let refused = wrapped(&format!("{inner} "), &e);
        // By this code the object node knows that the bucket exists.
        if e.code == code::DUPLICATE_VOL { refused.with_code(e.code) } else { refused }
    })?;
    record.id = id;

    if let Err(e) = create_initial_meta_partitions(master, id, new.meta_partitions).await {
        remove_unborn_volume(master, id).await;
        return Err(wrapped(
            &format!("action[createVol] initMetaPartitions failed, vol[{name}] err[{e}] "),
            &e,
        ));
    }
    if let Err(e) = create_initial_data_partitions(master, &record, new.data_partitions).await {
        remove_unborn_volume(master, id).await;
        return Err(wrapped(&e, &e));
    }
    master.cached.refresh_volume(master, id);
    if !mutant!("volume acknowledged before it is complete") {
        give_to_owner(master, &record).await?;
    }
    Ok(master.state().data_partition_count_of(id))
}

/// A dry run ends before the first commit, so it asks the placement for the volume's first partitions here.
fn find_hosts(cluster: &Cluster<'_>, volume: &Volume) -> Result<(), ApiError> {
    let data =
        initial_media(volume, cluster.state).map(|it| Policy::of(cluster, volume, Pool::Data(it)));
    [Policy::of(cluster, volume, Pool::Meta)].into_iter().chain(data).try_for_each(|policy| {
        choose_for(cluster, &mut Selectors::default(), (&policy, Some(volume)), &mut || 0).map(drop)
    })
}

/// The media of the data partitions that a new volume gets.
fn initial_media(volume: &Volume, state: &State) -> impl Iterator<Item = MediaType> + use<> {
    let classes = volume.effective_allowed_storage_class(state.settings.legacy_data_media_type);
    let has_data = volume.capacity > 0;
    classes.into_iter().filter(move |it| has_data && it.is_replica()).map(|it| it.media_type())
}

async fn commit_volume(
    master: &Master,
    record: &Volume,
) -> Result<(VolumeId, Doing<VolumeId>), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    let (access, secret) = users::random_key_pair(master);
    let (wall, creations) = (master.env.wall().secs(), master.live().in_flight.new_volumes.clone());
    master
        .commit("create volume", |state, txn| {
            if let Some(present) = state.volume_by_name(&record.name) {
                if present.is_deleted() {
                    let why = "a volume with that name is being deleted; the name can be reused afterwards, 6 minutes after its last mount has ended";
                    return Err(NAME_IN_USE.more(why));
                }
                if state.volume_intents.contains_key(&present.id) {
                    return Err(NAME_IN_USE.more("a volume with that name is being created; retry"));
                }
                let why = if present.owner != record.owner {
                    "it has a different owner"
                } else if present.capacity != record.capacity {
                    "it has the same owner but a different capacity"
                } else {
                    "it has the same owner and capacity"
                };
                return Err(errors::DUPLICATE_VOL.more(why));
            }
            make_room(master, state, txn, Some(&record.name))?;
            let id = VolumeId(txn.alloc(Counter::Common));
            let volume = Volume {
                id,
                create_time: wall,
                oss_access_key: access.clone(),
                oss_secret_key: secret.clone(),
                ..record.clone()
            };
            txn.put(VersionList::new(id));
            txn.put(VolumeIntent {
                volume: id,
                name: record.name.clone(),
                term,
                created: wall,
                ..Default::default()
            });
            txn.put(volume);
            Ok((id, creations.begin(id)))
        })
        .await
}

async fn create_initial_meta_partitions(
    master: &Master,
    id: VolumeId,
    count: u64,
) -> Result<(), ApiError> {
    let step = master.state().settings.meta_partition_inode_id_step;
    let ranges = initial_ranges(count, step);
    let expected = ranges.len();
    // One after the other: the order of ids is the order of ranges.
    let mut built = Vec::new();
    for range in ranges {
        match build_meta_partition(master, id, range, 0).await {
            Ok(part) => built.push(part),
            Err(e) => {
                let made = built.len();
                discard_meta_partitions(master, built).await;
                let name = volume_name(master, id);
                return Err(ApiError::internal(format!(
                    "action[initMetaPartitions] vol[{name}] init meta partition failed,mpCount[{made}],expectCount[{expected}],err[{e}]"
                ))
                .more_of(&e));
            }
        }
    }
    commit_meta_partitions(master, "create volume", id, built, |_, _| Ok(())).await.map(drop)
}

/// Creates data partitions in up to three rounds. Each media type needs three at least.
async fn create_initial_data_partitions(
    master: &Master,
    volume: &Volume,
    wanted: u64,
) -> Result<(), ApiError> {
    let wanted = wanted
        .clamp(limits::DATA_PARTITIONS_INITIAL_MIN, limits::DATA_PARTITIONS_PER_REQUEST_MAX)
        as usize;
    for media in Vec::from_iter(initial_media(volume, &master.state())) {
        let (mut created, mut last) = (0, None);
        for _ in 0..INITIAL_ROUNDS {
            for tried in (created..wanted).step_by(CREATIONS_AT_A_TIME) {
                let some = create_data_partitions(master, volume.id, media, wanted - tried).await;
                created += some.count;
                last = some.failed.or(last);
            }
        }
        if created < limits::DATA_PARTITIONS_INITIAL_MIN as usize {
            return Err(ApiError::internal(format!(
                "action[initDataPartitionsForCreateVol] vol[{}] mediaType[{}] initDataPartitions failed, createdCount({created}), \
                 less than minLimit({})",
                volume.name,
                media.text(),
                limits::DATA_PARTITIONS_INITIAL_MIN
            ))
            .more(last.map_or_else(String::new, |why| why.text().into_owned())));
        }
    }
    Ok(())
}

/// The last step: the volume belongs to its user and is complete.
async fn give_to_owner(master: &Master, volume: &Volume) -> Result<(), ApiError> {
    let fresh = users::NewKeys::draw(master);
    master
        .commit("create volume", |_, txn| {
            // If this master has begun a new term meanwhile, it may have marked the volume deleted.
            let intent = txn.read::<VolumeIntent>(&Key::VolumeIntent(volume.id).to_string());
            let aborted = || {
                errors::PERSISTENCE_BY_RAFT.more("a change of leader aborted the creation; retry")
            };
            txn.remove(&*intent.ok_or_else(aborted)?);
            users::add_own_volume(txn, &volume.owner, &volume.name, &fresh)?;
            Ok(())
        })
        .await
}

/// Deletes a volume that could not be completed. If it has partitions, it is only marked
/// deleted: the deletion round deletes their replicas too.
pub(crate) async fn remove_unborn_volume(master: &Master, id: VolumeId) {
    let removed = master
        .commit("remove unfinished volume", |state, txn| {
            let intent = Key::VolumeIntent(id).to_string();
            if txn.read::<VolumeIntent>(&intent).is_none() {
                // It was completed after all.
                return Ok(());
            }
            // A partition that is being created may be committed before this.
            let bare = state.meta_partitions_of_volume(id).next().is_none()
                && state.data_partitions_of_volume(id).next().is_none()
                && !state.create_intents.values().any(|intent| intent.volume == id);
            if bare {
                txn.delete::<Volume>(&Key::Volume(id).to_string());
            } else if let Some(volume) = txn.volume(id) {
                txn.put(Volume {
                    status: VolumeStatus::MARK_DELETE,
                    forbidden: false,
                    ..(*volume).clone()
                });
            }
            txn.delete::<VolumeIntent>(&intent);
            Ok(())
        })
        .await;
    if let Err(why) = removed {
        tracing::warn!(volume = id.0, %why, "failed to remove an incomplete volume: will retry");
    }
}

pub(crate) fn volume_name(master: &Master, id: VolumeId) -> String {
    master.state().volumes.get(&id).map_or_else(String::new, |v| v.name.clone())
}
