//! Copies of the masters' directories. Filling a large cluster takes much longer than measuring it, so
//! several runs start from one fill.

use crate::cluster::MASTERS;
use crate::masters::Masters;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};
use tempfile::TempDir;

/// The directories of all masters, and the program that reads them.
pub struct Stores {
    dir: TempDir,
    program: PathBuf,
    /// The master that has applied every change.
    leader: usize,
}

impl Stores {
    /// Those of stopped masters.
    pub fn of(masters: &Masters, leader: usize) -> io::Result<Self> {
        let dir = tempfile::tempdir()?;
        copy(masters.dir.path(), dir.path())?;
        Ok(Self { dir, program: masters.program.clone(), leader })
    }

    /// The same records for Go masters.
    pub fn exported(&self, go: &Path) -> io::Result<Self> {
        let dir = tempfile::tempdir()?;
        let from = self.dir.path().join(format!("m{}/store", self.leader));
        for i in 1..=MASTERS {
            let home = dir.path().join(format!("m{i}"));
            fs::create_dir(&home)?;
            let mut export = Command::new(&self.program);
            run(export
                .args(["export", "--from"])
                .arg(&from)
                .arg("--to-go")
                .arg(home.join("store")))?;
        }
        Ok(Self { dir, program: go.to_owned(), leader: self.leader })
    }

    /// Replaces the directories and the program of stopped masters.
    pub fn give_to(&self, masters: &mut Masters) -> io::Result<()> {
        (masters.dir, masters.program) = (tempfile::tempdir()?, self.program.clone());
        copy(self.dir.path(), masters.dir.path())?;
        // Otherwise the disk would write the copy during a measurement.
        run(Command::new("sync").arg("-f").arg(masters.dir.path()))
    }
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    run(Command::new("cp").arg("-aT").arg(from).arg(to))
}

fn run(command: &mut Command) -> io::Result<()> {
    let output = command.output()?;
    let failure = || io::Error::other(String::from_utf8_lossy(&output.stderr));
    output.status.success().then_some(()).ok_or_else(failure)
}
