//! The file from which a rolling restart resumes.

use cfs_master::view::restart::Process;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct Journal {
    #[serde(skip)]
    path: Option<PathBuf>,
    pub done: BTreeSet<String>,
    /// Processes as they were before a command that was not seen to succeed.
    pub begun: Vec<Process>,
}

impl Journal {
    /// A missing or empty file is a new one.
    pub fn open(path: Option<PathBuf>) -> Result<Self, String> {
        let mut it = Self::default();
        if let Some(path) = path.as_ref().filter(|it| it.exists()) {
            let wrong = |why: String| format!("{path:?} is not the state file of a restart: {why}");
            if !path.is_file() {
                return Err(wrong("not a regular file".into()));
            }
            let text = fs::read_to_string(path).map_err(|why| wrong(why.to_string()))?;
            if !text.trim().is_empty() {
                it = serde_json::from_str(text.trim_start_matches('\u{feff}'))
                    .map_err(|why| wrong(why.to_string()))?;
            }
        }
        Ok(Self { path, ..it })
    }

    pub fn begin(&mut self, processes: &[Process]) -> Result<(), String> {
        self.begun.retain(|old| processes.iter().all(|it| it.addr != old.addr));
        self.begun.extend_from_slice(processes);
        self.save()
    }

    pub fn finish(&mut self, processes: &[Process]) -> Result<(), String> {
        self.done.extend(processes.iter().map(|it| it.addr.clone()));
        self.begun.retain(|it| !self.done.contains(&it.addr));
        self.save()
    }

    pub fn save(&self) -> Result<(), String> {
        let Some(path) = &self.path else { return Ok(()) };
        let mut new = path.clone().into_os_string();
        new.push(format!(".{}", std::process::id()));
        let json = serde_json::to_string_pretty(self).expect("plain data");
        fs::write(&new, json)
            .and_then(|()| fs::rename(&new, path))
            .map_err(|why| format!("cannot write {path:?}: {why}"))
    }

    pub fn remove(self) -> Result<(), String> {
        self.path.iter().try_for_each(|it| {
            fs::remove_file(it).map_err(|why| format!("cannot delete {it:?}: {why}"))
        })
    }
}
