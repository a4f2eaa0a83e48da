//! `cfs-master export`.

use super::condemned;
use super::owner::Place;
use super::source::{Source, state_of};
use super::target::is_empty;
use cfs_master::env::rocks::write_portable;
use cfs_master::model::{Key, Mode, Protection, Record, Survey};
use cfs_master::offline::restore;
use clap::Args;
use std::ops::Bound;
use std::path::PathBuf;

#[derive(Args)]
pub struct Export {
    /// Backup file, or the storeDir of a stopped master. It is not modified.
    #[arg(long, value_name = "BACKUP")]
    from: PathBuf,
    /// Output directory. Each Go master needs a copy of it as its storeDir, and an empty walDir.
    #[arg(long, value_name = "STORE_DIR")]
    to_go: PathBuf,
    /// Export even if the metadata may be out of date, as in a backup or an unfinished restore, or some replicas are condemned.
    #[arg(long)]
    force: bool,
}

impl Export {
    /// `cfs-master export`.
    pub fn run(&self) -> Result<(), String> {
        is_empty("--to-go", &self.to_go)?;
        let source = Source::open(&self.from)?;
        let under_way = source.records.scan(Bound::Included(b"~move#"), b"~move$", usize::MAX);
        let under_way = under_way.map_err(|why| why.to_string())?.len();
        let stored = |key: Key| {
            source.records.get(key.to_string().as_bytes()).map_err(|why| why.to_string())
        };
        let survey = stored(Key::Survey)?.and_then(|it| Survey::decode(&Key::Survey, &it).ok());
        let is_behind = !self.from.is_dir()
            || crate::cli::preflight::refuse_superseded(&self.from).is_err()
            || stored(Key::Restored)?.is_some()
            || survey.is_some_and(|it| it.has_gaps);
        if is_behind && !self.force {
            return Err("this metadata may be out of date. Go masters cannot adopt newer replicas: nodes set them aside at their \
                next start and delete them after 7 days. Export the storeDir of a stopped master instead, after restore and \
                adopt if necessary, or use --force to export anyway".to_owned());
        }
        condemned::refuse(&state_of(&*source.records)?, self.force)?;
        let protection =
            stored(Key::Protection)?.and_then(|it| Protection::decode(&Key::Protection, &it).ok());
        let mut records = restore::for_go(&*source.records).map_err(|why| why.to_string())?;
        if is_behind {
            restore::leave_ids_out(&mut records);
        }
        let (count, place) = (records.len() - 1, Place::of(&self.to_go));
        write_portable(&self.to_go, records).map_err(|why| why.to_string())?;
        place.hand_over()?;
        println!("{}: {count} records for the Go masters", self.to_go.display());
        if let Some(mode) = protection.map(|it| it.mode()).filter(|mode| *mode != Mode::Off) {
            println!(
                "warning: access control ({}), roles and tokens are not exported: the Go masters will not enforce them",
                mode.text()
            );
        }
        if under_way > 0 {
            println!("{under_way} replica moves were in progress: request them again");
        }
        Ok(())
    }
}
