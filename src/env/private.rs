//! Keeps other users of this machine out of the master's files.

use rustix::fs::Mode;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

const OF_OTHERS: u32 = 0o077;

/// From now on, only its user can read what this process creates.
pub fn create_privately() {
    rustix::process::umask(Mode::from_bits_truncate(OF_OTHERS));
}

/// Closes a directory and its entries to others. The entries are enough where only they are this user's.
pub fn make_private(dir: &Path) {
    close(&dir.join("."));
    make_entries_private(dir);
}

/// The same, but the directory itself stays as it is.
pub fn make_entries_private(dir: &Path) {
    fs::read_dir(dir).into_iter().flatten().flatten().for_each(|it| close(&it.path()));
}

fn close(path: &Path) {
    let Ok(found) = fs::symlink_metadata(path) else { return };
    let mode = found.permissions().mode();
    if !found.is_symlink()
        && mode & OF_OTHERS != 0
        && let Err(why) = fs::set_permissions(path, Permissions::from_mode(mode & !OF_OTHERS))
    {
        tracing::warn!(path = %path.display(), %why, "cannot make this private: change its owner");
    }
}
