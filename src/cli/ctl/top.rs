//! `cfs-master ctl top`.

use super::answer::{Failure, ask, parse};
use super::output::{number, print, sections, table, text};
use super::request::to;
use super::{Ctl, Outcome, watch};
use cfs_master::features::status::views::{Busy, Top};
use clap::Args;

#[derive(Args)]
pub struct Command {
    /// Refresh every 2 seconds until interrupted.
    #[arg(long, short)]
    watch: bool,
    /// Rows of each table.
    #[arg(long, default_value_t = 10)]
    count: u32,
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match self.watch {
            true => watch::refresh(ctl, async || self.screen(ctl).await).await,
            false => print(&self.screen(ctl).await?),
        }
    }

    async fn screen(&self, ctl: &Ctl) -> Result<String, Failure> {
        let json = ask(&ctl.client, &to("/status/top").with("count", self.count)).await?;
        if ctl.json {
            return Ok(json);
        }
        let Top { volumes, partitions, disks } = parse(&json)?;
        let cells = |it: &Busy| {
            let [reads, writes, others] =
                [it.reads, it.writes, it.others].map(|it| number(format!("{it:.1}")));
            [
                text(&it.name),
                text(&it.of),
                reads,
                writes,
                others,
                number(format!("{:.0}%", it.busy_percent)),
            ]
        };
        let volumes = volumes
            .iter()
            .map(cells)
            .map(|[name, _, reads, writes, others, _]| [name, reads, writes, others]);
        Ok(sections([
            table(
                ["VOLUME", "READS/S", "WRITES/S", "OTHER/S"],
                volumes,
                "The data nodes report no operations.",
            ),
            table(
                ["PARTITION", "VOLUME", "READS/S", "WRITES/S", "OTHER/S"],
                partitions.iter().map(cells).map(|[row @ .., _]| row),
                "",
            ),
            table(
                ["DISK", "NODE", "READS/S", "WRITES/S", "OTHER/S", "BUSY"],
                disks.iter().map(cells),
                "",
            ),
        ]))
    }
}
