//! `cfs-master ctl quota`. The masters keep a quota's limits. It counts the inodes that are tagged with it on the meta
//! nodes, and a new file gets the tags of its directory.

use super::answer::parse;
use super::namespace::{Namespace, Pace, Walk};
use super::output::{number, state, table, text};
use super::request::{Request, to};
use super::{Ctl, Outcome, volume};
use crate::cli::arguments;
use cfs_master::api::routing::typed;
use cfs_master::model::{Quota, QuotaPath};
use cfs_master::view::units::{count, size};
use cfs_master::wire::{opcode::Opcode, reply::printable, result_code::ResultCode};
use clap::{Args, Subcommand};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[derive(Subcommand)]
pub enum Command {
    /// List the quotas of a volume. Meta nodes count the usage about every 5 minutes.
    #[command(after_help = example!("quota list photos"))]
    List { volume: String },
    /// Limit a directory, including the files that it has now. Enables quotas on the volume.
    #[command(after_help = example!("quota create photos /2026 --max-size 2T"))]
    Create {
        volume: String,
        /// From the root of the volume.
        path: String,
        #[command(flatten)]
        limits: Limits,
        #[command(flatten)]
        pace: Pace,
    },
    /// Change the limits of a quota.
    #[command(after_help = example!("quota set photos /2026 --max-files 1000000"))]
    Set {
        #[command(flatten)]
        quota: Named,
        #[command(flatten)]
        limits: Limits,
    },
    /// Make a quota count the files that it has missed: those moved in, or written while it was created.
    #[command(after_help = example!("quota apply photos /2026"))]
    Apply {
        #[command(flatten)]
        quota: Named,
        #[command(flatten)]
        pace: Pace,
    },
    /// Delete a quota. Its files stay.
    #[command(after_help = example!("quota delete photos /2026"))]
    Delete {
        #[command(flatten)]
        quota: Named,
        #[command(flatten)]
        pace: Pace,
    },
}

#[derive(Args)]
#[group(required = true)]
pub struct Limits {
    /// Such as 500G, or unlimited.
    #[arg(long, value_name = "SIZE", value_parser = |it: &str| unlimited_or(it, arguments::bytes))]
    max_size: Option<u64>,
    /// Files and directories, or unlimited.
    #[arg(long, value_name = "COUNT", value_parser = |it: &str| unlimited_or(it, str::parse))]
    max_files: Option<u64>,
}

fn unlimited_or<E>(text: &str, read: impl Fn(&str) -> Result<u64, E>) -> Result<u64, E> {
    if typed::keyword(text) == "unlimited" { Ok(u64::MAX) } else { read(text) }
}

fn limit(value: u64, shown: impl Fn(u64) -> String) -> String {
    if value == u64::MAX { "unlimited".into() } else { shown(value) }
}

impl Limits {
    fn text(&self) -> String {
        let bytes = self.max_size.map(|it| format!("\n  size: {}", limit(it, size)));
        bytes
            .into_iter()
            .chain(
                self.max_files.map(|it| format!("\n  files: {}", limit(it, |it| it.to_string()))),
            )
            .collect()
    }

    fn of(&self, request: Request) -> Request {
        request.given("maxBytes", &self.max_size).given("maxFiles", &self.max_files)
    }
}

#[derive(Args)]
pub struct Named {
    volume: String,
    /// Its directory or its ID.
    quota: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Quotas {
    quotas: Vec<Quota>,
}

fn normal(path: &str) -> String {
    format!("/{}", path.split('/').filter(|it| !it.is_empty()).collect::<Vec<_>>().join("/"))
}

fn paths(quota: &Quota) -> String {
    quota.paths.iter().map(|it| it.full_path.as_str()).collect::<Vec<_>>().join(", ")
}

impl Named {
    /// The quota, and its name for a preview.
    async fn find(&self, ctl: &Ctl) -> Result<(Quota, String), String> {
        let (Self { volume, quota }, id) = (self, self.quota.parse::<u32>());
        let all: Quotas = ctl.read(to("/quota/list").with("name", volume)).await?;
        let found = all.quotas.into_iter().find(|it| match id {
            Ok(id) => it.quota_id == id,
            Err(_) => it.paths.iter().any(|it| normal(&it.full_path) == normal(quota)),
        });
        let it = found.ok_or_else(|| {
            format!("there is no quota {quota:?}; see cfs-master ctl quota list {volume}")
        })?;
        let name =
            format!("quota {} on {} of volume {volume}", it.quota_id, printable(&paths(&it)));
        Ok((it, name))
    }
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        let about =
            |path, it: &Quota| to(path).with("name", &it.vol_name).with("quotaId", it.quota_id);
        match self {
            Self::List { volume } => {
                let is_off = volume::update(ctl, volume).await?.1.quotas_off;
                ctl.render(to("/quota/list").with("name", volume), |all| list(all, is_off)).await
            }
            Self::Create { volume, path, limits, pace } => {
                create(ctl, volume, &normal(path), limits, *pace).await
            }
            Self::Set { quota, limits } => {
                let (it, name) = quota.find(ctl).await?;
                let change = ctl.preview(format!("Change {name}:{}", limits.text()));
                change.send(limits.of(about("/quota/update", &it))).await?;
                change.done("Changed the quota.".into())
            }
            Self::Apply { quota, pace } | Self::Delete { quota, pace } => {
                let ((it, name), applies) =
                    (quota.find(ctl).await?, matches!(self, Self::Apply { .. }));
                let change =
                    ctl.preview(format!("{} {name}.", if applies { "Apply" } else { "Delete" }));
                // Meta nodes check no roles, so the master's dry run does.
                ctl.read::<Value>(about("/quota/delete?dryRun=true", &it)).await?;
                if ctl.dry_run {
                    return change.previewed();
                }
                let namespace = Namespace::open(ctl, &quota.volume, *pace).await?;
                if applies {
                    check_directories(&namespace, &it).await?;
                }
                let tagged = tag(&namespace, it.quota_id, &it.paths, applies).await;
                match tagged {
                    Err(why) => change.ended(Err(format!("{why}. Repeat the command."))),
                    Ok(number) if applies => {
                        change.done(format!("The quota covers {}.", count(number, "path")))
                    }
                    Ok(_) => {
                        change.send(about("/quota/delete", &it)).await?;
                        change.done("Deleted the quota.".into())
                    }
                }
            }
        }
    }
}

fn list(all: Quotas, is_off: bool) -> String {
    let rows = all.quotas.iter().map(|it| {
        let [used, most, files, most_files] = [
            size(it.used.bytes.max(0).unsigned_abs()),
            limit(it.max_bytes, size),
            it.used.files.to_string(),
            limit(it.max_files, |it| it.to_string()),
        ]
        .map(number);
        [
            text(it.quota_id),
            text(paths(it)),
            used,
            most,
            files,
            most_files,
            state(match (is_off, it.limited.bytes || it.limited.files) {
                (true, _) => "off",
                (false, true) => "full",
                (false, false) => "ok",
            }),
        ]
    });
    table(["ID", "PATH", "USED", "MAX SIZE", "FILES", "MAX FILES", "STATE"], rows, "No quotas.")
}

async fn create(ctl: &Ctl, volume: &str, path: &str, limits: &Limits, pace: Pace) -> Outcome {
    let (enable, now) = volume::update(ctl, volume).await?;
    let namespace = Namespace::open(ctl, volume, pace).await?;
    let root_inode = namespace.find(path).await?;
    let paths = [QuotaPath {
        full_path: path.into(),
        root_inode,
        partition_id: namespace.partition_of(root_inode).id,
        ..QuotaPath::default()
    }];
    let is_enabled = !now.quotas_off;
    let also = if is_enabled { "" } else { ", and enable quotas on it" };
    let mut change = ctl.preview(format!(
        "Limit {} of volume {volume}{also}:{}",
        printable(path),
        limits.text()
    ));
    if !is_enabled && change.send(enable.with("enableQuota", true)).await?.is_none() {
        return change.previewed();
    }
    let Some(id) = change
        .send(limits.of(to("/quota/create").with("name", volume)).posting(json!(paths)))
        .await?
    else {
        return change.previewed();
    };
    let id = parse(&id)?;
    let again = format!("cfs-master ctl quota apply {volume} {id}");
    change.data = json!({"QuotaId": id});
    change.ended(match tag(&namespace, id, &paths, true).await {
        Ok(number) => Ok(format!(
            "Created quota {id}, which covers {}.\nMounted clients learn of it within 2 minutes. If they create files meanwhile, run afterwards: {again}",
            count(number, "path")
        )),
        Err(why) => Err(format!("Created quota {id}, but {why}. To finish: {again}")),
    })
}

/// A quota belongs to the inodes of its directories. One that was renamed keeps it, and one that was made again has none.
async fn check_directories(namespace: &Namespace, quota: &Quota) -> Result<(), String> {
    for QuotaPath { full_path, root_inode, .. } in quota.paths.iter() {
        if namespace.find(full_path).await == Ok(*root_inode) {
            continue;
        }
        let inode: Option<Value> = namespace
            .call(Opcode::META_INODE_GET, *root_inode, json!({"ino": root_inode, "inner": true}))
            .await?;
        // A removed directory has fewer than two links until its meta node frees it.
        if inode.is_none_or(|it| it["info"]["nlink"].as_u64() < Some(2)) {
            let (volume, id) = (&quota.vol_name, quota.quota_id);
            return Err(format!(
                "the directory {} that quota {id} was created for has been removed, so the quota limits nothing: delete it with cfs-master ctl quota delete {volume} {id}, and create it again",
                printable(full_path)
            ));
        }
    }
    Ok(())
}

/// Sets or removes the tag of all inodes in the directories. Returns their number.
async fn tag(
    namespace: &Namespace,
    id: u32,
    paths: &[QuotaPath],
    sets: bool,
) -> Result<usize, String> {
    #[derive(Deserialize)]
    struct Reply {
        inores: Option<BTreeMap<String, u8>>,
    }
    let opcode = if sets {
        Opcode::META_BATCH_SET_INODE_QUOTA
    } else {
        Opcode::META_BATCH_DELETE_INODE_QUOTA
    };
    let send = async |inodes: &[u64], is_root: bool| {
        let reply: Option<Reply> = namespace
            .call(opcode, inodes[0], json!({"ino": inodes, "qid": id, "root": is_root}))
            .await?;
        let mut results = reply.and_then(|it| it.inores).into_iter().flatten();
        let failed = results
            .find(|it| ![ResultCode::OK, ResultCode::NOT_EXIST_ERR].contains(&ResultCode(it.1)));
        failed.map_or(Ok(inodes.len()), |(inode, code)| {
            Err(format!("inode {inode} failed with result code {code}"))
        })
    };
    let mut tagged = 0;
    for path in paths {
        tagged += send(&[path.root_inode], true).await?;
        let mut walk = Walk::new(namespace, &path.full_path, path.root_inode);
        while let Some(page) = walk.next().await {
            let mut inodes = Vec::from_iter(page.entries?.iter().map(|it| it.ino));
            inodes.sort_unstable();
            for batch in inodes
                .chunk_by(|a, b| namespace.partition_of(*a).id == namespace.partition_of(*b).id)
            {
                tagged += send(batch, false).await?;
            }
        }
    }
    Ok(tagged)
}
