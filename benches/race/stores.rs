//! Copies of the masters' directories. Filling a large cluster takes much longer than measuring it, so
//! several runs start from one fill.

use crate::cluster::MASTERS;
use crate::masters::Masters;
use cfs_master::env::{rocks::StoppedStore, storage::each_piece};
use cfs_master::state::State;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};
use tempfile::TempDir;

/// The file with the leader's number. It is written last, so an unfinished copy lacks it.
const LEADER: &str = "leader";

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

    /// Those that [`Stores::keep`] has left in a directory.
    pub fn kept(from: &Path, program: &Path) -> io::Result<Self> {
        let leader = fs::read_to_string(from.join(LEADER))?.parse().map_err(io::Error::other)?;
        let dir = tempfile::tempdir()?;
        copy(from, dir.path())?;
        Ok(Self { dir, program: program.to_owned(), leader })
    }

    pub fn keep(&self, to: &Path) -> io::Result<()> {
        fs::create_dir_all(to)?;
        copy(self.dir.path(), to)?;
        fs::write(to.join(LEADER), self.leader.to_string())
    }

    /// The leader's records.
    pub fn state(&self) -> Result<State, Box<dyn Error>> {
        let (store, mut state) = (StoppedStore::open(&self.of_master(self.leader))?, State::new());
        each_piece(&store, |pairs| state.load_more(pairs).map_err(Box::<dyn Error>::from))?;
        Ok(state)
    }

    /// The `storeDir` of one master.
    pub fn of_master(&self, i: usize) -> PathBuf {
        self.dir.path().join(format!("m{i}/store"))
    }

    /// The same records for Go masters.
    pub fn exported(&self, go: &Path) -> io::Result<Self> {
        let dir = tempfile::tempdir()?;
        let from = self.of_master(self.leader);
        let home = |i: usize| dir.path().join(format!("m{i}"));
        fs::create_dir(home(1))?;
        let mut export = Command::new(&self.program);
        run(export.args(["export", "--from"]).arg(from).arg("--to-go").arg(home(1).join("store")))?;
        (2..=MASTERS).try_for_each(|i| copy(&home(1), &home(i)))?;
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
