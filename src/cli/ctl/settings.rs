//! `cfs-master ctl settings`.

use super::output::{sections, table, text};
use super::request::{encoded, to};
use super::{Ctl, Outcome};
use cfs_master::api::routing::typed;
use cfs_master::go::GoTime;
use cfs_master::view::settings::SettingView;
use cfs_master::view::units::size;
use cfs_master::wire::reply::printable;
use clap::{Args, Subcommand};
use std::time::Duration;

#[derive(Args)]
pub struct Settings {
    /// List only settings that were changed or differ from the default.
    #[arg(long)]
    changed: bool,
    /// Revert the change with this number.
    #[arg(long, value_name = "CHANGE", conflicts_with = "changed")]
    undo: Option<u64>,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand)]
enum Command {
    /// Change a setting.
    #[command(after_help = example!("settings set DecommissionLimit 20", "settings set DpRepairTimeOut 4h"))]
    Set {
        /// As `settings` lists it, in upper or lower case.
        name: String,
        /// A number, a size, true or false. A duration needs a unit, such as 90s or 4h.
        value: String,
    },
}

impl Settings {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match (&self.command, self.undo) {
            (Some(_), Some(_)) => Err("--undo cannot be used with set".into()),
            (Some(Command::Set { name, value }), _) => set(ctl, name, value.trim()).await,
            (_, Some(number)) => undo(ctl, number).await,
            _ => ctl.render(to("/settings?format=json").with("changed", self.changed), list).await,
        }
    }
}

/// The nanoseconds in a unit of time.
fn nanos(unit: &str) -> Option<u64> {
    humantime::parse_duration(&format!("1{unit}")).ok().map(|it| it.as_nanos() as u64)
}

/// A stored value, for people.
fn shown(value: &str, unit: &str) -> String {
    match (value.parse::<u64>(), nanos(unit), unit) {
        _ if ["", "null"].contains(&value) => "unset".into(),
        (Ok(it), Some(nanos), _) => {
            humantime::format_duration(Duration::from_nanos(it.saturating_mul(nanos))).to_string()
        }
        (Ok(it), _, "bytes/s") => format!("{}/s", size(it)),
        (Ok(it), _, "disks") if it == u64::from(u32::MAX) => "unlimited".into(),
        (Ok(1), _, "disks" | "moves") => format!("1 {}", unit.trim_end_matches('s')),
        (.., "" | "ratio") => value.into(),
        _ => format!("{value} {unit}"),
    }
}

/// What people type, as it is stored. Some routes would ignore a bad value, or replace it.
fn stored(typed: &str, setting: &SettingView) -> Result<String, String> {
    let wrong = |what: &str| format!("{} must be {what}, found {typed:?}", setting.name);
    let bytes = |it: &str| typed::size(it, 1).map(|it| it.to_string()).map_err(wrong);
    let most = if setting.name == "LoadFactor" { f64::MAX } else { 1.0 };
    let (is_valid, what) = match (setting.unit.as_str(), nanos(&setting.unit)) {
        (unit, Some(nanos)) => {
            let time = typed::duration(typed).map_err(wrong)?;
            let (count, rest) =
                (time.as_nanos() / u128::from(nanos), time.as_nanos() % u128::from(nanos));
            return (rest == 0)
                .then(|| count.to_string())
                .ok_or_else(|| wrong(&format!("a multiple of 1{unit}")));
        }
        _ if setting.value.parse::<bool>().is_ok() => {
            return typed::switch(typed).map(|it| it.to_string()).map_err(wrong);
        }
        ("ratio", _) => {
            (typed.parse().is_ok_and(|it| (0.0..=most).contains(&it)), "a ratio, such as 0.75")
        }
        ("bytes", _) => {
            return typed::list(typed)
                .map(bytes)
                .collect::<Result<Vec<_>, _>>()
                .map(|it| it.join(","));
        }
        ("bytes/s", _) => return bytes(typed.trim_end_matches("/s")),
        _ => (typed.parse::<u64>().is_ok(), "a non-negative integer"),
    };
    is_valid.then(|| typed.to_owned()).ok_or_else(|| wrong(what))
}

fn list(all: Vec<SettingView>) -> String {
    let rows = all.iter().map(|it| {
        let default = (it.value != it.default)
            .then(|| format!(" (default: {})", shown(&it.default, &it.unit)));
        [
            text(&it.name),
            text(shown(&it.value, &it.unit)),
            text(it.meaning.clone() + &default.unwrap_or_default()),
        ]
    });
    let changes = all.iter().filter_map(|it| {
        let change = it.changed.as_ref()?;
        let (before, at) = (shown(&change.before, &it.unit), GoTime::of_secs(change.at));
        let by = if change.by.is_empty() { "the masters" } else { &change.by };
        Some(format!(
            "change {}: {} was {} until {at}\n  by {} via {}\n",
            change.number,
            it.name,
            printable(&before),
            printable(by),
            printable(&change.route)
        ))
    });
    sections([
        table(["NAME", "VALUE", "MEANING"], rows, "No setting was changed."),
        changes.collect(),
    ])
}

async fn all(ctl: &Ctl) -> Result<Vec<SettingView>, String> {
    Ok(ctl.read(to("/settings?format=json")).await?)
}

async fn find(ctl: &Ctl, name: &str) -> Result<SettingView, String> {
    let distance =
        |it: &SettingView| strsim::levenshtein(&it.name.to_lowercase(), &name.to_lowercase());
    match all(ctl).await?.into_iter().min_by_key(distance) {
        Some(it) if distance(&it) == 0 => Ok(it),
        Some(it) if distance(&it) < it.name.len() / 2 => {
            Err(format!("there is no setting {name:?}; did you mean {}?", it.name))
        }
        _ => Err(format!("there is no setting {name:?}; see cfs-master ctl settings")),
    }
}

async fn set(ctl: &Ctl, name: &str, typed: &str) -> Outcome {
    let before = find(ctl, name).await?;
    let SettingView { name, unit, meaning, set_by, .. } = &before;
    if set_by.is_empty() {
        return Err(format!("{name} cannot be changed with this command"));
    }
    let value = stored(typed, &before)?;
    let change = ctl.preview(format!(
        "Set {name} from {} to {}.\n  {meaning}",
        shown(&before.value, unit),
        shown(&value, unit)
    ));
    change.send(to(&format!("{set_by}{}", encoded(&value)))).await?;
    // The master raises some values to their minimum.
    let after = find(ctl, name)
        .await
        .map_err(|why| format!("{name} was sent, but could not be read back: {why}"))?;
    let undo = after
        .changed
        .filter(|_| after.value != before.value)
        .map(|it| format!(" To revert: cfs-master ctl settings --undo {}", it.number));
    change.done(format!("{name} is now {}.{}", shown(&after.value, unit), undo.unwrap_or_default()))
}

async fn undo(ctl: &Ctl, number: u64) -> Outcome {
    let effect = all(ctl).await?.iter().find_map(|it| {
        let change = it.changed.as_ref().filter(|it| it.number == number)?;
        Some(format!(
            ": set {} from {} to {}",
            it.name,
            shown(&it.value, &it.unit),
            shown(&change.before, &it.unit)
        ))
    });
    ctl.preview(format!("Revert change {number}{}.", effect.unwrap_or_default()))
        .show(to("/settings/undo").with("number", number))
        .await
}
