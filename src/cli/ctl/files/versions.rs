//! `cfs-master ctl files export` and `keep`: for a file whose replicas differ.

use super::copies::{File, PIECE_BYTES};
use crate::cli::ctl::namespace::{Namespace, Pace};
use crate::cli::ctl::output::note;
use crate::cli::ctl::{Ctl, Outcome};
use cfs_master::view::units::count;
use cfs_master::wire::extent_keys::Key;
use cfs_master::wire::reply::printable;
use clap::{Args, Subcommand};
use serde_json::json;
use std::fs::{self, DirBuilder};
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt, FileExt};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::sleep;

/// Followers have applied an overwrite after so many looks.
const LOOKS_MAX: u32 = 50;
const LOOK_AGAIN: Duration = Duration::from_millis(100);

#[derive(Subcommand)]
pub enum Command {
    /// Save each version of a file that its replicas have. Exits 1 if a replica cannot be read.
    #[command(after_help = example!("files export photos /2027/a.jpg versions"))]
    Export {
        #[command(flatten)]
        file: Named,
        /// A new directory on this machine.
        directory: PathBuf,
    },
    /// Give all replicas the bytes of an exported version, in the pages where they differ.
    #[command(after_help = example!("files keep photos /2027/a.jpg versions/2 --yes"))]
    Keep {
        #[command(flatten)]
        file: Named,
        /// The version to keep.
        version: PathBuf,
        /// Do not ask.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Args)]
pub struct Named {
    volume: String,
    /// The file's path in the volume.
    path: String,
    #[command(flatten)]
    pace: Pace,
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        let (Self::Export { file: named, .. } | Self::Keep { file: named, .. }) = self;
        let namespace = Namespace::open(ctl, &named.volume, named.pace).await?;
        let (file, name) =
            (File::open(ctl, &namespace, &named.path).await?, printable(&named.path));
        match self {
            Self::Export { directory, .. } => export(ctl, &file, &name, directory).await,
            Self::Keep { version, yes, .. } => keep(ctl, &file, &name, version, *yes).await,
        }
    }
}

fn at(path: &Path) -> impl Fn(std::io::Error) -> String + '_ {
    move |why| format!("{}: {why}", path.display())
}

async fn export(ctl: &Ctl, file: &File, name: &str, directory: &Path) -> Outcome {
    let mut change =
        ctl.preview(format!("Save the versions of {name} in {}.", directory.display()));
    if directory.symlink_metadata().is_ok() {
        return Err(format!("{} exists: name a new directory", directory.display()));
    }
    if ctl.dry_run {
        return change.previewed();
    }
    DirBuilder::new().mode(0o700).create(directory).map_err(at(directory))?;
    // A part of a version could be taken for a whole one.
    let saved = save(file, directory).await.inspect_err(|_| drop(fs::remove_dir_all(directory)));
    let Saved { paths, pages, is_complete } = saved?;
    let result = format!("Replicas differ in {}. Saved: {}", count(pages, "page"), paths.join(" "));
    change.data = json!({"Pages": pages, "Versions": paths});
    change.ended(if is_complete {
        Ok(result)
    } else {
        Err(result + ". Some replicas are left out")
    })
}

struct Saved {
    paths: Vec<String>,
    /// Those in which the replicas differ.
    pages: usize,
    /// Every replica could be read.
    is_complete: bool,
}

/// Version N has the bytes of the Nth host of each partition.
async fn save(file: &File, directory: &Path) -> Result<Saved, String> {
    let mut versions = Vec::new();
    for number in 1..=file.most_replicas() {
        let path = directory.join(number.to_string());
        let out = fs::File::create_new(&path).map_err(at(&path))?;
        // With the first copy that equals its own, in each piece that differs.
        versions.push((path, out, Vec::new()));
    }
    let (mut pages, mut is_complete) = (0, true);
    for place in file.places() {
        let piece = file.read(place).await;
        for why in piece.copies.iter().filter_map(|it| it.1.as_ref().err()) {
            note(&printable(why));
            is_complete = false;
        }
        let (differences, copies) = (piece.differences(), Vec::from_iter(piece.readable()));
        let last = copies.last().ok_or("no replica has all bytes of the file")?;
        pages += differences.len();
        for (number, (path, out, choices)) in versions.iter_mut().enumerate() {
            let own = piece.copies.get(number).and_then(|it| it.1.as_deref().ok());
            let bytes = own.unwrap_or(last);
            out.write_all_at(bytes, place.file_offset).map_err(at(path))?;
            choices.extend(
                copies.iter().position(|it| *it == bytes).filter(|_| !differences.is_empty()),
            );
        }
    }
    let mut kept: Vec<(String, Vec<usize>)> = Vec::new();
    for (path, out, choices) in versions {
        if kept.iter().any(|it| it.1 == choices) {
            fs::remove_file(&path).map_err(at(&path))?;
        } else {
            out.set_len(file.size).map_err(at(&path))?;
            kept.push((path.display().to_string(), choices));
        }
    }
    Ok(Saved { paths: kept.into_iter().map(|it| it.0).collect(), pages, is_complete })
}

/// A page in which the replicas differ.
struct Choice {
    place: Key,
    copies: Vec<Vec<u8>>,
    kept: Vec<u8>,
}

async fn keep(ctl: &Ctl, file: &File, name: &str, path: &Path, yes: bool) -> Outcome {
    if let Some(host) = file.stuck.first() {
        return Err(format!("the replica on {host} is stuck, and would not be overwritten"));
    }
    let choices = choices(file, path).await?;
    let choices = choices
        .ok_or_else(|| format!("{} is no version of {name} as it is now", path.display()))?;
    let some = count(choices.len(), "page");
    let change = ctl.preview(format!(
        "Overwrite {some} of {name} on all replicas. Their other versions are lost."
    ));
    change.confirm(yes || choices.is_empty())?;
    for choice in choices.iter().filter(|_| !ctl.dry_run) {
        if let Err(why) = settle(file, choice).await {
            return change
                .ended(Err(format!("Stopped at offset {}: {why}", choice.place.file_offset)));
        }
    }
    change
        .done(format!("All replicas have this version of {name}. Its findings end within minutes."))
}

/// `None`: some page of the version is on no replica.
async fn choices(file: &File, path: &Path) -> Result<Option<Vec<Choice>>, String> {
    let (version, mut all) = (fs::File::open(path).map_err(at(path))?, Vec::new());
    if version.metadata().map_err(at(path))?.len() != file.size {
        return Ok(None);
    }
    for hole in file.holes() {
        if !has_only_zeros(&version, hole).map_err(at(path))? {
            return Ok(None);
        }
    }
    for place in file.places() {
        let (piece, mut wanted) = (file.read(place).await, vec![0; place.size as usize]);
        version.read_exact_at(&mut wanted, place.file_offset).map_err(at(path))?;
        // Each replica must have the bytes: an overwrite beyond the end of an extent stops its raft.
        let held = piece.all()?;
        let mut result = held[0].to_vec();
        for page in piece.differences() {
            let copies = Vec::from_iter(held.iter().map(|it| it[page.clone()].to_vec()));
            let kept = wanted[page.clone()].to_vec();
            if copies.contains(&kept) {
                result[page.clone()].copy_from_slice(&kept);
            }
            all.push(Choice {
                place: place.part(page.start as u64..page.end as u64),
                copies,
                kept,
            });
        }
        if result != wanted {
            return Ok(None);
        }
    }
    Ok(Some(all))
}

fn has_only_zeros(version: &fs::File, range: Range<u64>) -> std::io::Result<bool> {
    let mut buffer = vec![0; PIECE_BYTES.min(range.end - range.start) as usize];
    for start in range.clone().step_by(PIECE_BYTES as usize) {
        let piece = &mut buffer[..PIECE_BYTES.min(range.end - start) as usize];
        version.read_exact_at(piece, start)?;
        if piece.iter().any(|it| *it != 0) {
            return Ok(false);
        }
    }
    Ok(true)
}

async fn settle(file: &File, Choice { place, copies, kept }: &Choice) -> Result<(), String> {
    if file.read(*place).await.all()? != *copies {
        return Err("the file has been written meanwhile".into());
    }
    file.overwrite(*place, kept.clone()).await.map_err(|why| printable(&why))?;
    for _ in 0..LOOKS_MAX {
        if file.read(*place).await.all()?.iter().all(|it| it == kept) {
            return Ok(());
        }
        sleep(LOOK_AGAIN).await;
    }
    Err("a replica has not applied the overwrite".into())
}
