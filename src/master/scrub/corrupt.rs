//! Finds extents whose replicas agree with each other but not with their CRCs, and ends known corruption
//! (`model::own::corrupt`) once it is overwritten or deleted.

use super::change;
use super::examine::Examiner;
use crate::ids::PartitionId;
use crate::limits::PAGE;
use crate::master::Master;
use crate::master::replicas::compare::{Use, crc_of};
use crate::model::own::corrupt::Sign;
use crate::model::{Corrupt, Corruption, PartitionKind, Volume};
use crate::mutants::mutant;
use crate::nodes::read::Reader;
use crate::plan::cluster::partition::live_hosts;
use crate::plan::integrity::copies::unverified;
use crate::plan::integrity::scrub::FINDINGS_MAX;
use crate::plan::integrity::scrub::lists::Listed;
use crate::wire::reply::ApiError;
use std::collections::BTreeMap;
use std::time::Duration;

const CHECK_EVERY: Duration = Duration::from_secs(60);
/// A suspect whose CRCs stay cleared for so long is being overwritten.
const SUSPECTED_FOR_SECS: u64 = 1_800;

#[derive(Default)]
pub(crate) struct Memory {
    /// Mismatches that an overwrite between the listing and the read could explain.
    suspects: Corrupt,
    checked: BTreeMap<u64, Duration>,
}

fn crcs(listed: &Listed, hosts: impl Fn(&String) -> bool) -> BTreeMap<String, u32> {
    listed.0.iter().filter(|it| hosts(&it.source)).map(|it| (it.source.clone(), it.crc)).collect()
}

async fn edit(master: &Master, edit: &(dyn Fn(&mut Corrupt) + Sync)) -> Result<(), ApiError> {
    change(master, "scrub", |_, scrub| {
        edit(&mut scrub.corrupt);
        Ok(())
    })
    .await
}

/// Judges the extents that the examiner has found equal. `applied`: the hosts' indexes before they listed them.
pub(super) async fn check_crcs(
    examiner: &mut Examiner<'_>,
    applied: Option<(u64, u64)>,
) -> Result<(), ApiError> {
    let (replicas, hosts) = (examiner.replicas, examiner.dp.hosts.to_vec());
    let (master, id, state) = (replicas.master, replicas.id, replicas.master.state());
    // Nodes keep the CRC of a block that a snapshot's deletion punches, and store wrong ones for larger repair blocks.
    let block =
        state.volumes.get(&examiner.dp.vol_id).map(|it| it.effective_dp_repair_block_size());
    if examiner.equal.is_empty()
        || master.config.enable_snapshot
        || block > Some(Volume::REPAIR_BLOCK_SIZE)
        || mutant!("equal replicas are right")
    {
        return Ok(());
    }
    let known = state.scrubber().corrupt.0.get(&id.0).cloned().unwrap_or_default();
    let origins = examiner.origins();
    let mut found = Vec::new();
    for (listed, read) in std::mem::take(&mut examiner.equal) {
        let first = &listed.0[0];
        let files = examiner.files(first.id);
        let stored = crcs(&listed, |it| hosts.contains(it) && !origins.has_derived_crc(it, &files));
        let contradicts = |crc: u32| stored.values().all(|it| ![0, crc].contains(it));
        let earlier =
            known.iter().find(|it| it.extent == first.id && matches!(it.sign, Sign::Crcs(_)));
        if let Some(old @ Corruption { sign: Sign::Crcs(right), .. }) = earlier {
            if right.values().any(|it| *it == read) {
                edit(master, &|all| all.replace(id, old, None)).await?;
            }
        } else if contradicts(read)
            && found.len() < FINDINGS_MAX
            && contradicts(crc_of(replicas, &first.source, first.id, first.size).await?)
        {
            // The CRC may be the wrong one: an overwrite can overtake a node that computes it, and a power loss can undo it.
            let certain = stored.len() > 1
                && state.scrubber().overdue.joint_restarts(&examiner.dp).next().is_none();
            let since = master.env.wall().secs();
            found.push(Corruption {
                extent: first.id,
                offset: 0,
                sign: Sign::Crcs(stored),
                certain,
                since,
            });
        }
    }
    let add = |all: &mut Corrupt| found.iter().for_each(|it| all.add(id, it.clone()));
    if found.is_empty() {
        Ok(())
    } else if applied == Some(replicas.applied_range(&hosts).await?) {
        edit(master, &add).await
    } else {
        add(&mut master.live().scrubber.corrupt.suspects);
        check(master, id).await?;
        // The old replicas have to stay until their CRCs are back.
        let is_open = master.live().scrubber.corrupt.suspects.0.contains_key(&id.0);
        match is_open && examiner.of == Use::Move {
            true => Err(ApiError::internal("an extent may not match its CRC")),
            false => Ok(()),
        }
    }
}

/// Checks one partition whose time has come.
pub(super) async fn check_due(master: &Master) {
    let (state, now) = (master.state(), master.env.now().0);
    let known = &state.scrubber().corrupt;
    let id = {
        let Memory { suspects, checked } = &mut master.live().scrubber.corrupt;
        checked.retain(|id, _| known.0.contains_key(id) || suspects.0.contains_key(id));
        let oldest =
            known.0.keys().chain(suspects.0.keys()).copied().min_by_key(|id| checked.get(id));
        let Some(id) =
            oldest.filter(|id| checked.get(id).is_none_or(|at| now >= *at + CHECK_EVERY))
        else {
            return;
        };
        checked.insert(id, now);
        PartitionId(id)
    };
    if let Err(why) = check(master, id).await {
        tracing::debug!(partition = id.0, %why, "could not check corrupt extents: will retry");
    }
}

/// Decides on the partition's suspects, and ends what is no longer corrupt.
pub(super) async fn check(master: &Master, id: PartitionId) -> Result<(), ApiError> {
    let moment = master.moment();
    let Some(dp) = moment.state.data_partitions.get(&id).filter(|it| !it.is_discard) else {
        master.live().scrubber.corrupt.suspects.0.remove(&id.0);
        return edit(master, &|all| drop(all.0.remove(&id.0))).await;
    };
    let new = unverified(&moment.state, (PartitionKind::Data, id));
    let live = live_hosts(&moment.view(&master.reports()), &**dp);
    let hosts = Vec::from_iter(live.into_iter().filter(|it| Some(*it) != new).map(str::to_owned));
    if hosts.is_empty() {
        return Ok(());
    }
    let mut examiner = Examiner::among(master, id, &hosts, Use::Scrub)?;
    let lists = examiner.lists().await?;
    let suspects = master.live().scrubber.corrupt.suspects.0.get(&id.0).cloned();
    for suspect in suspects.unwrap_or_default() {
        let Sign::Crcs(before) = &suspect.sign else { continue };
        let now = lists.get(&suspect.extent).map(|it| crcs(it, |host| before.contains_key(host)));
        // An overwrite would have changed the CRCs.
        if now.as_ref() == Some(before) {
            edit(master, &|all| all.add(id, suspect.clone())).await?;
        }
        let is_cleared = now.is_some_and(|it| it.values().any(|crc| *crc == 0));
        if !is_cleared || suspect.since.abs_diff(moment.wall_secs) > SUSPECTED_FOR_SECS {
            master.live().scrubber.corrupt.suspects.replace(id, &suspect, None);
        }
    }
    for old in moment.state.scrubber().corrupt.0.get(&id.0).cloned().unwrap_or_default() {
        let sign = match lists.get(&old.extent) {
            Some(listed) => sign_now(&examiner, listed, &old).await?,
            None if examiner.has_listed_all() && hosts.len() == dp.hosts.len() => None,
            None => continue,
        };
        if sign.as_ref() != Some(&old.sign) {
            edit(master, &|all| all.replace(id, &old, sign.clone())).await?;
        }
    }
    Ok(())
}

/// `None`: the damage was overwritten.
async fn sign_now(
    examiner: &Examiner<'_>,
    listed: &Listed,
    old: &Corruption,
) -> Result<Option<Sign>, ApiError> {
    let (replicas, extent) = (examiner.replicas, old.extent);
    match &old.sign {
        Sign::Crcs(stored) => {
            let mut stored = stored.clone();
            for it in listed.0.iter().filter(|it| it.crc != 0) {
                let Some(known) = stored.get_mut(&it.source).filter(|known| **known != it.crc)
                else {
                    continue;
                };
                if crc_of(replicas, &it.source, extent, it.size).await? == it.crc {
                    return Ok(None);
                }
                *known = it.crc;
            }
            Ok(Some(Sign::Crcs(stored)))
        }
        Sign::Page(before) => {
            for it in listed.having(old.offset).0 {
                let end = it
                    .ranges()
                    .map(|it| it.end)
                    .find(|end| *end > old.offset)
                    .expect("it has the byte");
                let mut reader = Reader::new(&replicas.master.env, &it.source, replicas.id);
                let read = reader.read(extent, old.offset..end.min(old.offset + PAGE as u64)).await;
                let read = read.map_err(|why| ApiError::internal(why.to_string()))?;
                let crc = crc32fast::hash(&read.bytes);
                if read.holes.is_empty() && before.is_none_or(|it| it == crc) {
                    return Ok(Some(Sign::Page(Some(crc))));
                }
            }
            Ok(None)
        }
    }
}
