//! The files of a log directory: rotation, and the deletion of old files to keep space free.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;
use time::OffsetDateTime;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;

/// Renamed files are kept this long.
const KEPT: Duration = Duration::from_secs(7 * 24 * 3600);
/// Renamed files that are kept at most.
const KEPT_MAX: usize = 20;
/// With less free space only errors are written: the stores are usually on the same disk.
const LAST_ROOM_BYTES: u64 = 64 << 20;
const FILE_STAMP: &[BorrowedFormatItem<'_>] =
    format_description!("[year][month][day][hour][minute][second]");

const NAMES: [&str; 5] = ["master_error", "master_warn", "master_info", "master_debug", "audit"];

/// A log directory.
pub struct Files {
    dir: PathBuf,
    files: [LogFile; 5],
    /// Old files are deleted while less than this is free, bytes.
    head_room: u64,
    is_short: bool,
}

impl Files {
    /// Opens a file for each level, and that of the audit. A file over `limit` bytes is renamed. `head_room` says how
    /// much of a disk of the given size is kept free, bytes.
    pub fn open(dir: PathBuf, limit: u64, head_room: impl FnOnce(u64) -> u64) -> io::Result<Self> {
        fs::create_dir_all(&dir)?;
        let disk = rustix::fs::statvfs(&dir)?;
        let open = |name: &str| LogFile::open(dir.join(format!("{name}.log")), limit);
        let [a, b, c, d, e] = NAMES;
        let files = [open(a)?, open(b)?, open(c)?, open(d)?, open(e)?];
        Ok(Self {
            files,
            head_room: head_room(disk.f_blocks * disk.f_frsize),
            is_short: false,
            dir,
        })
    }

    /// Appends a line to the file `at`. A log that cannot be written must not stop the master.
    pub fn write(&mut self, at: usize, line: &str, now: OffsetDateTime) {
        if self.is_short && at != 0 {
            return;
        }
        self.files[at].write(line, now);
    }

    /// Deletes renamed files: the old ones, those that are too many, and the oldest while the disk
    /// is short of space. False: that was not enough, and only errors are written from now on.
    #[allow(clippy::disallowed_methods, reason = "the age of a file of the operating system")]
    pub fn tidy(&mut self) -> bool {
        let mut renamed = renamed_files(&self.dir);
        while let Some((at, path)) = renamed.first() {
            let too_old = at.elapsed().is_ok_and(|age| age > KEPT);
            if !too_old && renamed.len() <= KEPT_MAX && self.free() >= self.head_room {
                break;
            }
            let _ = fs::remove_file(path);
            renamed.remove(0);
        }
        self.is_short = self.free() < self.head_room.min(LAST_ROOM_BYTES);
        !self.is_short
    }

    /// Bytes that are free; all where the system does not tell.
    fn free(&self) -> u64 {
        rustix::fs::statvfs(&self.dir).map_or(u64::MAX, |disk| disk.f_bavail * disk.f_frsize)
    }
}

/// With the time of their last change, the oldest first.
#[allow(clippy::disallowed_types, reason = "the age of a file of the operating system")]
fn renamed_files(dir: &Path) -> Vec<(std::time::SystemTime, PathBuf)> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let renamed = entries.filter(|entry| {
        let name = entry.file_name();
        let name = name.to_string_lossy();
        (name.starts_with("master_") || name.starts_with("audit.")) && name.ends_with(".old")
    });
    let mut files: Vec<_> = renamed
        .filter_map(|entry| Some((entry.metadata().ok()?.modified().ok()?, entry.path())))
        .collect();
    files.sort();
    files
}

struct LogFile {
    path: PathBuf,
    limit: u64,
    file: File,
    size: u64,
}

impl LogFile {
    fn open(path: PathBuf, limit: u64) -> io::Result<Self> {
        let file = append_to(&path)?;
        let size = file.metadata()?.len();
        Ok(Self { path, limit, file, size })
    }

    fn write(&mut self, line: &str, now: OffsetDateTime) {
        if self.size > self.limit
            && let Ok(file) = self.rotate(now)
        {
            (self.file, self.size) = (file, 0);
        }
        // One system call: `writeln!` would make two.
        if self.file.write_all(format!("{line}\n").as_bytes()).is_ok() {
            self.size += line.len() as u64 + 1;
        }
    }

    /// Renames the file to an unused name and starts a new one.
    fn rotate(&self, now: OffsetDateTime) -> io::Result<File> {
        let stamp = now.format(FILE_STAMP).map_err(io::Error::other)?;
        let names = (0..).map(|n| match n {
            0 => format!("{}.{stamp}.old", self.path.display()),
            n => format!("{}.{stamp}-{n}.old", self.path.display()),
        });
        let free = names.into_iter().find(|name| !Path::new(name).exists());
        fs::rename(&self.path, free.unwrap_or_default())?;
        append_to(&self.path)
    }
}

fn append_to(path: &Path) -> io::Result<File> {
    File::options().create(true).append(true).open(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: OffsetDateTime = OffsetDateTime::UNIX_EPOCH;

    fn renamed(dir: &Path) -> usize {
        renamed_files(dir).len()
    }

    #[test]
    fn a_file_over_its_size_is_renamed_and_begun_again() {
        let dir = tempfile::tempdir().unwrap();
        let mut files = Files::open(dir.path().to_owned(), 10, |_| 0).unwrap();
        for line in ["a line longer than ten bytes", "one more in the same second", "the last"] {
            files.write(2, line, NOW);
        }
        assert_eq!(fs::read_to_string(dir.path().join("master_info.log")).unwrap(), "the last\n");
        assert!(dir.path().join("master_info.log.19700101000000.old").exists());
        assert!(dir.path().join("master_info.log.19700101000000-1.old").exists());
        assert!(files.tidy());
        assert_eq!(renamed(dir.path()), 2);
    }

    #[test]
    fn old_files_go_when_there_are_many_or_the_disk_is_short_of_room() {
        let dir = tempfile::tempdir().unwrap();
        let mut files = Files::open(dir.path().to_owned(), 1, |_| 0).unwrap();
        (0..KEPT_MAX + 5).for_each(|_| files.write(1, "line", NOW));
        assert!(files.tidy());
        assert_eq!(renamed(dir.path()), KEPT_MAX);
        files.head_room = u64::MAX;
        assert!(files.tidy(), "what is left is enough for the log");
        assert_eq!(renamed(dir.path()), 0);
    }
}
