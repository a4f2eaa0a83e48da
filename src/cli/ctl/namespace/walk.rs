//! Walks a directory tree, depth first. It holds one page of entries for each level, however many files there are.

use super::Namespace;
use cfs_master::wire::opcode::Opcode;
use serde::Deserialize;
use serde_json::json;

const ROOT: u64 = 1;
const PAGE_ENTRIES: usize = 1_000;
/// Bits of Go's `os.FileMode`.
const DIRECTORY: u32 = 1 << 31;
const NOT_REGULAR: u32 = 0x8F28_0000;

#[derive(Clone, Deserialize)]
pub struct Entry {
    pub name: String,
    pub ino: u64,
    r#type: u32,
}

impl Entry {
    pub fn is_file(&self) -> bool {
        self.r#type & NOT_REGULAR == 0
    }

    pub fn is_directory(&self) -> bool {
        self.r#type & DIRECTORY != 0
    }
}

impl Namespace {
    /// The entries from the name `marker` on, including it.
    async fn list(&self, directory: u64, marker: &str, limit: usize) -> Result<Vec<Entry>, String> {
        #[derive(Deserialize)]
        struct Reply {
            children: Option<Vec<Entry>>,
        }
        let body = json!({"pino": directory, "marker": marker, "limit": limit});
        let reply: Option<Reply> = self.call(Opcode::META_READ_DIR_LIMIT, directory, body).await?;
        Ok(reply.and_then(|it| it.children).unwrap_or_default())
    }

    /// The inode of a directory.
    pub async fn find(&self, path: &str) -> Result<u64, String> {
        let mut inode = ROOT;
        for name in path.split('/').filter(|it| !it.is_empty()) {
            let found = self
                .list(inode, name, 1)
                .await?
                .into_iter()
                .find(|it| it.name == name && it.is_directory());
            inode = found
                .ok_or_else(|| format!("volume {} has no directory {path:?}", self.volume))?
                .ino;
        }
        Ok(inode)
    }

    /// The inode of a regular file.
    pub async fn find_file(&self, path: &str) -> Result<u64, String> {
        let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
        let listed = self.list(self.find(directory).await?, name, 1).await?;
        let found = listed.into_iter().find(|it| it.name == name && it.is_file());
        Ok(found.ok_or_else(|| format!("volume {} has no file {path:?}", self.volume))?.ino)
    }
}

/// Some entries of one directory.
pub struct Page {
    /// It ends with a slash.
    pub path: String,
    pub directory: u64,
    pub entries: Result<Vec<Entry>, String>,
}

struct Level {
    path: String,
    directory: u64,
    /// The last name so far; `None` at the end.
    marker: Option<String>,
    /// The directories of the last page that are still to be entered.
    below: Vec<Entry>,
}

impl Level {
    fn new(path: &str, directory: u64) -> Self {
        Self {
            path: format!("{}/", path.trim_end_matches('/')),
            directory,
            marker: Some(String::new()),
            below: Vec::new(),
        }
    }
}

pub struct Walk<'a>(&'a Namespace, Vec<Level>);

impl<'a> Walk<'a> {
    pub fn new(namespace: &'a Namespace, path: &str, directory: u64) -> Self {
        Self(namespace, vec![Level::new(path, directory)])
    }

    pub async fn next(&mut self) -> Option<Page> {
        let Self(namespace, levels) = self;
        loop {
            let level = levels.last_mut()?;
            if let Some(it) = level.below.pop() {
                let next = Level::new(&(level.path.clone() + &it.name), it.ino);
                // Concurrent renames can make a cycle.
                if levels.iter().all(|above| above.directory != it.ino) {
                    levels.push(next);
                }
            } else if let Some(marker) = level.marker.take() {
                let mut entries = namespace.list(level.directory, &marker, PAGE_ENTRIES).await;
                if let Ok(entries) = &mut entries {
                    level.marker = entries.get(PAGE_ENTRIES - 1).map(|it| it.name.clone());
                    entries.retain(|it| it.name != marker);
                    level.below =
                        entries.iter().rev().filter(|it| it.is_directory()).cloned().collect();
                }
                return Some(Page {
                    path: level.path.clone(),
                    directory: level.directory,
                    entries,
                });
            } else {
                levels.pop();
            }
        }
    }
}
