//! Scheduled backups.

use crate::cli::free_space::measure;
use cfs_master::config::Backups;
use cfs_master::master::Master;
use cfs_master::plan::cluster::safeguards::{self, Disk};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use time::OffsetDateTime;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;

/// How often a master checks whether a backup is due.
const LOOKS_EVERY: Duration = Duration::from_secs(60);
/// How often it checks whether a restore has finished.
const WAKES_EVERY: Duration = Duration::from_secs(2);
const END: &str = ".backup.gz";
const UNFINISHED: &str = ".unfinished";

/// Writes a file that is either the old one or the whole new one, and that only its owner reads.
pub fn write_whole(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut unfinished = path.as_os_str().to_owned();
    unfinished.push(UNFINISHED);
    let unfinished = PathBuf::from(unfinished);
    let mut file =
        OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&unfinished)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&unfinished, path)?;
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    File::open(parent.unwrap_or(Path::new(".")))?.sync_all()
}

/// Makes backups of this master's records into `backupDir` as long as it runs: none while they may be
/// out of date, and one as soon as a restore has ended.
pub async fn back_up_regularly(master: Arc<Master>) {
    let Some(backups) = master.config.backups.clone() else { return };
    let (own, env) = (format!("cfs-master-{}-", master.config.id), &master.env);
    let (started, every) = (env.now(), backups.interval.min(LOOKS_EVERY));
    let (mut looked, mut was_restored) = (None, false);
    loop {
        let state = master.state();
        let can = state.cluster.is_some() && state.restored.is_none() && master.is_current();
        let is_urgent = can && std::mem::take(&mut was_restored);
        was_restored |= state.restored.is_some();
        if is_urgent || looked.is_none_or(|at| env.now().since(at) >= every) {
            let writes = looked.replace(env.now()).is_some() && can;
            let interval = if is_urgent { Duration::ZERO } else { backups.interval };
            let (now, own, cluster) = (
                Backups { interval, ..backups.clone() },
                own.clone(),
                master.config.cluster_name.clone(),
            );
            let done = tokio::task::spawn_blocking(move || {
                let time = OffsetDateTime::now_utc();
                let made = if writes {
                    keep(&now, &own, time, || state.backup(&cluster, time.unix_timestamp()))
                } else {
                    fs::create_dir_all(&now.dir).map(|()| None)
                };
                let all = listed(&now.dir, &own, END).unwrap_or_default();
                (made, all.iter().filter_map(|path| written(path).ok()).max())
            });
            let (made, last) = done.await.unwrap_or_else(|why| (Err(io::Error::other(why)), None));
            let mut error = String::new();
            match made {
                Ok(None) => {}
                Ok(Some(path)) => tracing::info!("backup written: {}", path.display()),
                Err(why) => {
                    error = format!("backupDir {}: {why}", backups.dir.display());
                    tracing::error!("backup failed: {error}");
                    was_restored |= is_urgent;
                    env.sleep(if is_urgent { every } else { Duration::ZERO }).await;
                }
            }
            let age = last.and_then(|at| at.elapsed().ok()).unwrap_or(Duration::MAX);
            let is_overdue = age > backups.interval + 2 * LOOKS_EVERY
                && env.now().since(started) > 2 * LOOKS_EVERY;
            let last = last.map(|at| OffsetDateTime::from(at).unix_timestamp());
            master.note_backups(safeguards::Backups { last, is_overdue, error });
        }
        env.sleep(every.min(WAKES_EVERY)).await;
    }
}

/// A backup of this size does not leave its disk nearly full, once so many bytes are `freed`.
fn has_room(dir: &Path, bytes: u64, freed: u64) -> bool {
    let after = |it: Disk| Disk { free: it.free.saturating_add(freed).saturating_sub(bytes), ..it };
    measure(dir).is_none_or(|it| !after(it).is_low())
}

fn written(path: &Path) -> io::Result<SystemTime> {
    fs::metadata(path)?.modified()
}

/// The files whose names begin with `own`, and have this end.
fn listed(dir: &Path, own: &str, end: &str) -> io::Result<Vec<PathBuf>> {
    let is_own = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        name.starts_with(own) && name.ends_with(end)
    };
    Ok(fs::read_dir(dir)?.filter_map(|entry| Some(entry.ok()?.path())).filter(is_own).collect())
}

/// Writes a backup, unless there is a new one of the same master, whose names begin with `own`. Then
/// deletes the oldest ones.
fn keep(
    backups: &Backups,
    own: &str,
    now: OffsetDateTime,
    make: impl FnOnce() -> Vec<u8>,
) -> io::Result<Option<PathBuf>> {
    const TIME: &[BorrowedFormatItem<'_>] =
        format_description!("[year][month][day]T[hour][minute][second]Z");
    fs::create_dir_all(&backups.dir)?;
    listed(&backups.dir, own, UNFINISHED)?.iter().for_each(|it| _ = fs::remove_file(it));
    let mut there = listed(&backups.dir, own, END)?;
    // A time that is still to come is that of a clock that was ahead.
    let is_new = |path: &PathBuf| {
        written(path).is_ok_and(|at| at.elapsed().is_ok_and(|age| age < backups.interval))
    };
    if there.iter().any(is_new) {
        return Ok(None);
    }
    let time = now.format(TIME).map_err(io::Error::other)?;
    let path = backups.dir.join(format!("{own}{time}{END}"));
    there.retain(|old| *old != path);
    there.sort_by_key(|path| written(path).ok());
    let bytes = make();
    // Older backups give way, but the newest stays until there is a newer one.
    let size = |path: &PathBuf| fs::metadata(path).map_or(0, |it| it.len());
    let has_room = |given_up: &usize| {
        has_room(&backups.dir, bytes.len() as u64, there[..*given_up].iter().map(size).sum())
    };
    let given_up = (0..there.len().max(1)).find(has_room);
    let given_up = given_up.ok_or(io::Error::other("the disk is too full for another backup"))?;
    there.drain(..given_up).try_for_each(fs::remove_file)?;
    write_whole(&path, &bytes)?;
    let too_many = (there.len() + 1).saturating_sub(backups.kept);
    there[..too_many].iter().try_for_each(fs::remove_file)?;
    Ok(Some(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_master_makes_a_backup_when_its_last_one_is_old_and_keeps_the_newest() {
        let dir = tempfile::tempdir().unwrap();
        let interval = Duration::from_millis(50);
        let mut backups = Backups { dir: dir.path().join("new"), interval, kept: 2 };
        let at = |secs| OffsetDateTime::from_unix_timestamp(secs).unwrap();
        let made = |backups: &Backups, own: &str, secs| {
            std::thread::sleep(interval);
            keep(backups, own, at(secs), || b"records".to_vec()).unwrap().is_some()
        };
        assert!(made(&backups, "cfs-master-2-", 0));
        fs::write(backups.dir.join("cfs-master-1-0.backup.gz.unfinished"), "half").unwrap();
        assert!((1..=3).all(|secs| made(&backups, "cfs-master-1-", secs)));
        backups.interval = Duration::from_secs(3_600);
        assert!(!made(&backups, "cfs-master-1-", 4));
        let mut left: Vec<String> = fs::read_dir(&backups.dir)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        left.sort_unstable();
        assert_eq!(
            left,
            [
                "cfs-master-1-19700101T000002Z.backup.gz",
                "cfs-master-1-19700101T000003Z.backup.gz",
                "cfs-master-2-19700101T000000Z.backup.gz",
            ]
        );
    }
}
