//! `cfs-master ctl volume create` and `set`.

use crate::cli::arguments;
use crate::cli::ctl::progress::{Poll, follow};
use crate::cli::ctl::request::{Request, to};
use crate::cli::ctl::{Ctl, Outcome};
use cfs_master::api::auth_key;
use cfs_master::api::routing::table;
use cfs_master::features::status::views::{Summary, VolumeRow, Work};
use cfs_master::view::units::size;
use clap::{ArgGroup, Args};
use serde_json::json;

/// Parameters that the commands set themselves, with their previews and prompts.
const OWN: [&str; 8] =
    ["name", "owner", "authKey", "capacity", "replicaNum", "zoneName", "dryRun", "clientIDKey"];

/// Without this parameter, a capacity limits nothing.
const ENFORCED: &str = "dpReadOnlyWhenVolFull";

#[derive(Args)]
pub struct Create {
    name: String,
    /// The user whose name clients mount it with.
    #[arg(long, value_name = "USER")]
    owner: String,
    /// Such as 500G or 2T. A bare number is GiB. A full volume takes no new data.
    #[arg(long, value_name = "SIZE", value_parser = arguments::gib)]
    capacity: u64,
    /// Replicas of each data partition.
    #[arg(long, value_name = "COUNT", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=3))]
    replicas: u8,
    /// Zones, separated by commas. With several, each partition spans them.
    #[arg(long, value_parser = arguments::list)]
    zones: Option<String>,
    /// Another parameter of /admin/createVol, such as dpCount=20. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE")]
    option: Vec<String>,
}

#[derive(Args)]
#[command(group = ArgGroup::new("values").required(true).multiple(true))]
pub struct Set {
    name: String,
    /// Such as 500G or 2T. A bare number is GiB. A full volume takes no new data.
    #[arg(long, value_name = "SIZE", group = "values", value_parser = arguments::gib)]
    capacity: Option<u64>,
    /// Replicas of each data partition, one more or one fewer than now. Fewer than 3 turns on follower reads.
    #[arg(long, value_name = "COUNT", group = "values", value_parser = clap::value_parser!(u8).range(1..=3))]
    replicas: Option<u8>,
    /// Zones, separated by commas.
    #[arg(long, group = "values", value_parser = arguments::list)]
    zones: Option<String>,
    /// Another parameter of /vol/update, such as followerRead=true. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", group = "values")]
    option: Vec<String>,
    /// Transfer the volume to this user. Mounts then need the new owner in their configuration.
    #[arg(long, value_name = "USER", group = "values", conflicts_with_all = ["capacity", "replicas", "zones", "option", "forbidden"])]
    owner: Option<String>,
    /// Block clients' access to the volume, or allow it again.
    #[arg(long, value_name = "BOOL", group = "values", value_parser = arguments::switch, conflicts_with_all = ["capacity", "replicas", "zones", "option"])]
    forbidden: Option<bool>,
    /// Wait until the autopilot has changed every partition.
    #[arg(long, requires = "replicas")]
    wait: bool,
    /// Lower the replica count without a prompt.
    #[arg(long)]
    yes: bool,
}

/// The request that changes a volume, and the volume as it is.
pub async fn update(ctl: &Ctl, name: &str) -> Result<(Request, VolumeRow), String> {
    let now: VolumeRow = ctl.read(to("/status/volume").with("name", name)).await?;
    Ok((to("/vol/update").with("name", name).with("authKey", auth_key(&now.owner)), now))
}

/// The request with the options, and their lines of the preview. The routes would ignore unknown ones.
fn with_options(mut request: Request, options: &[String]) -> Result<(Request, String), String> {
    let params = table::find(request.path()).into_iter().flat_map(|it| it.params());
    let (known, mut lines): (Vec<&str>, _) =
        (params.map(|it| it.name).filter(|it| !OWN.contains(it)).collect(), String::new());
    for option in options {
        let (name, value) = option
            .split_once('=')
            .filter(|it| !it.1.is_empty())
            .ok_or_else(|| format!("--option must be NAME=VALUE, found {option:?}"))?;
        let name = known.iter().find(|it| it.eq_ignore_ascii_case(name.trim()));
        let name = name.ok_or_else(|| {
            format!("unknown option {option:?}; these exist: {}", known.join(", "))
        })?;
        request = request.with(name, value);
        lines += &format!("\n  {name}: {value}");
    }
    Ok((request, lines))
}

/// The options with the one that enforces a capacity, unless they decide that.
fn enforcing(options: &[String]) -> Vec<String> {
    let mut names = options.iter().filter_map(|it| Some(it.split_once('=')?.0.trim()));
    let is_chosen = names.any(|it| it.eq_ignore_ascii_case(ENFORCED));
    options.iter().cloned().chain((!is_chosen).then(|| format!("{ENFORCED}=true"))).collect()
}

fn gib(number: u64) -> String {
    size(number.saturating_mul(1 << 30))
}

impl Create {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        let Self { name, owner, capacity, replicas, zones, option } = self;
        let request = to("/admin/createVol")
            .with("name", name)
            .with("owner", owner)
            .with("capacity", capacity)
            .with("replicaNum", replicas);
        let spans = zones.as_ref().is_some_and(|it| it.contains(',')).then_some(true);
        let (request, options) = with_options(
            request.given("zoneName", zones).given("crossZone", &spans),
            &enforcing(option),
        )?;
        let zones = zones.as_ref().map(|it| format!("\n  zones: {it}")).unwrap_or_default();
        let change = ctl.preview(format!("Create volume {name}:\n  owner: {owner}\n  capacity: {}\n  replicas: {replicas}{zones}{options}", gib(*capacity)));
        change.send(request).await?;
        change.done(format!("Created volume {name}."))
    }
}

impl Set {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        let Self { name, capacity, replicas, zones, option, owner, forbidden, wait, yes } = self;
        let (request, now) = update(ctl, name).await?;
        let follower_read = replicas.is_some_and(|it| it < 3).then_some(true);
        let request = match (owner, forbidden) {
            (Some(owner), _) => to("/user/transferVol")
                .posting(json!({"volume": name, "user_src": now.owner, "user_dst": owner})),
            (_, Some(on)) => to("/vol/forbidden").with("name", name).with("forbidden", on),
            _ => request
                .given("capacity", capacity)
                .given("replicaNum", replicas)
                .given("followerRead", &follower_read)
                .given("zoneName", zones),
        };
        let option = if capacity.is_some() { &enforcing(option) } else { option };
        let (request, options) = with_options(request, option)?;
        let lines = [
            capacity.map(|it| format!("\n  capacity: from {} to {}", size(now.total), gib(it))),
            replicas.map(|it| format!("\n  replicas: from {} to {it}", now.replicas)),
            follower_read.map(|_| "\n  follower reads: on".into()),
            zones.as_ref().map(|it| format!("\n  zones: from {:?} to {it:?}", now.zones)),
            owner.as_ref().map(|it| format!("\n  owner: from {} to {it}", now.owner)),
            forbidden.map(|it| format!("\n  forbidden: {it}")),
        ];
        let change = ctl.preview(format!(
            "Change volume {name}:{}{options}",
            lines.into_iter().flatten().collect::<String>()
        ));
        change.confirm(*yes || replicas.is_none_or(|it| it >= now.replicas))?;
        if change.send(request).await?.is_some() && *wait {
            await_replicas(ctl, name).await?;
        }
        change.done(format!("Changed volume {name}."))
    }
}

async fn await_replicas(ctl: &Ctl, name: &str) -> Result<(), String> {
    follow(async || {
        let it: VolumeRow = ctl.read(to("/status/volume").with("name", name)).await?;
        let work = ctl.read::<Summary>(to("/status")).await?.work;
        let work = work.into_iter().find(|it| it.kind == "replicas").unwrap_or_default();
        let (done, left) = (it.data_partitions - it.changing, it.changing);
        let progress = Some(done as f64 / it.data_partitions.max(1) as f64);
        Ok(match left {
            0 => Poll::Ended(()),
            _ => Poll::Working(Work { done, left, progress, note: work.note, ..Work::default() }),
        })
    })
    .await
}
