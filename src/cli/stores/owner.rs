//! Files that root makes for a service belong to the service's user.

use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::{Path, PathBuf};

/// A path that is about to be made or filled.
pub struct Place {
    /// The topmost part of it that is new, or the path itself.
    top: PathBuf,
    /// User and group of the directory that holds it, where that is not root's.
    owner: Option<(u32, u32)>,
}

impl Place {
    pub fn of(path: &Path) -> Self {
        let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        let top = path.ancestors().take_while(|it| !it.exists()).last().unwrap_or(&path);
        let owners = top.ancestors().take(2).filter_map(|it| fs::metadata(it).ok());
        let owner =
            owners.filter(|it| it.is_dir() && it.uid() != 0).map(|it| (it.uid(), it.gid())).next();
        Self { top: top.canonicalize().unwrap_or_else(|_| top.to_owned()), owner }
    }

    /// Gives that user what root has made there.
    pub fn hand_over(&self) -> Result<(), String> {
        let Some(owner) = self.owner.filter(|_| rustix::process::geteuid().is_root()) else {
            return Ok(());
        };
        give(&self.top, owner).map_err(|why| {
            format!("cannot change the owner of {} to uid {}: {why}", self.top.display(), owner.0)
        })
    }
}

/// From the inside out, so that the user cannot put a link in its way.
fn give(path: &Path, (user, group): (u32, u32)) -> io::Result<()> {
    let found = fs::symlink_metadata(path)?;
    if found.is_dir() {
        fs::read_dir(path)?.try_for_each(|entry| give(&entry?.path(), (user, group)))?;
    }
    let is_shared = !found.is_dir() && found.nlink() > 1;
    if found.uid() == 0 && !is_shared && !path.ends_with(super::target::LOST_AND_FOUND) {
        lchown(path, Some(user), Some(group))?;
    }
    Ok(())
}
