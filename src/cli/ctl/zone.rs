//! `cfs-master ctl zone`.

use super::output::{number, state, table, text, usage};
use super::request::to;
use super::{Ctl, Outcome};
use cfs_master::features::status::views::ZoneRow;
use cfs_master::view::units::age;
use clap::Subcommand;

#[derive(Subcommand)]
pub enum Command {
    /// List the space and meta memory of each zone, and when they will be full.
    #[command(after_help = example!("zone list"))]
    List,
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        ctl.render(to("/status/zones"), |all: Vec<ZoneRow>| {
            let pools =
                all.iter().flat_map(|it| [(it, "data", &it.space), (it, "meta", &it.memory)]);
            let rows = pools.map(|(zone, kind, it)| {
                let [used, size, percent] = usage(it.used, it.total).map(number);
                let full = it
                    .full_in_secs
                    .map_or(if it.measured_secs > 0 { "not growing" } else { "" }.into(), age);
                [
                    text(&zone.name),
                    text(kind),
                    number(format!("{} of {}", it.up, it.nodes)),
                    used,
                    size,
                    percent,
                    text(full),
                    state(&zone.state),
                ]
            });
            table(
                ["ZONE", "KIND", "NODES UP", "USED", "SIZE", "USE", "FULL IN", "STATE"],
                rows,
                "No zones.",
            )
        })
        .await
    }
}
