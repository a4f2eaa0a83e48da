//! Master processes, of this build unless told otherwise, on 127.0.NET.1 and up, with a directory of
//! their own.

#[path = "config.rs"]
pub mod config;
#[path = "nets.rs"]
pub mod nets;

use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::process::Stdio;
use tokio::process::{Child, Command};

/// The masters of one cluster. Dropping it kills what runs; the directory goes with it.
pub struct Masters {
    net: u8,
    count: usize,
    /// Keys that masters have beside, or instead of, the usual ones from their next start on.
    pub extra: Map<String, Value>,
    /// Before `dir`: they end first, or they write into it while it is removed.
    pub running: BTreeMap<usize, Child>,
    pub dir: tempfile::TempDir,
    /// The program of a master started from now on.
    pub program: PathBuf,
    /// Files that a master started from now on may open at all.
    pub open_files_max: Option<u64>,
}

impl Masters {
    /// Starts none yet.
    pub fn new(net: u8, count: usize, extra: Map<String, Value>) -> io::Result<Self> {
        nets::check(net);
        Ok(Self {
            net,
            count,
            extra,
            dir: tempfile::tempdir()?,
            running: BTreeMap::new(),
            program: env!("CARGO_BIN_EXE_cfs-master").into(),
            open_files_max: None,
        })
    }

    pub fn ids(&self) -> RangeInclusive<usize> {
        1..=self.count
    }

    /// `ip:port` of a master.
    pub fn addr(&self, i: usize) -> String {
        config::addr(self.net, i)
    }

    /// What its configuration file says.
    pub fn config(&self, i: usize) -> Value {
        config::config(self.net, i, self.count, self.dir.path(), &self.extra)
    }

    /// Writes a master's configuration file.
    pub fn configure(&self, i: usize) -> io::Result<PathBuf> {
        let file = self.dir.path().join(format!("m{i}.json"));
        std::fs::write(&file, self.config(i).to_string())?;
        Ok(file)
    }

    /// Starts, or starts again, one master process.
    pub fn start(&mut self, i: usize) -> io::Result<()> {
        let file = self.configure(i)?;
        let out = std::fs::File::options()
            .create(true)
            .append(true)
            .open(self.dir.path().join(format!("m{i}.out")))?;
        // The shell sets the limit and becomes the master.
        let limit =
            self.open_files_max.map(|files| format!("ulimit -n {files} && ")).unwrap_or_default();
        let child = Command::new("sh")
            .args(["-c", &format!("{limit}exec \"$0\" \"$@\"")])
            .arg(&self.program)
            .args(["-f", "-c"])
            .arg(&file)
            .env("TZ", "UTC")
            .stdin(Stdio::null())
            .stdout(out.try_clone()?)
            .stderr(out)
            .kill_on_drop(true)
            .spawn()?;
        self.running.insert(i, child);
        Ok(())
    }

    /// kill -9.
    pub async fn kill(&mut self, i: usize) {
        if let Some(mut child) = self.running.remove(&i) {
            let _ = child.kill().await;
        }
    }

    /// Standard output and standard error of all its starts.
    pub fn printed(&self, i: usize) -> String {
        std::fs::read_to_string(self.dir.path().join(format!("m{i}.out"))).unwrap_or_default()
    }
}
