//! `cfs-master ctl delete`. A person confirms it by its name.

use super::change::prompt;
use super::drain::Source;
use super::request::to;
use super::{Ctl, Outcome};
use cfs_master::wire::reply::printable;
use clap::{Args, ValueEnum};
use serde::Deserialize;

#[derive(Args)]
pub struct Delete {
    thing: Thing,
    #[command(flatten)]
    named: Confirmed,
}

#[derive(Args)]
pub struct Confirmed {
    /// Name of the volume or user, or address of the node or master.
    name: String,
    /// Confirm without a prompt by repeating the name or address.
    #[arg(long, value_name = "NAME")]
    confirm: Option<String>,
    /// Cancel a delayed volume deletion or the decommission of a data node.
    #[arg(long, conflicts_with = "confirm")]
    undo: bool,
}

#[derive(Clone, Copy, ValueEnum)]
pub enum Thing {
    Volume,
    User,
    /// Decommission a data node or meta node: drain it, then remove it.
    Node,
    Master,
}

impl Thing {
    /// The parameter of `/deletion`.
    fn parameter(self) -> &'static str {
        match self {
            Self::Volume => "volume",
            Self::User => "user",
            Self::Node => "node",
            Self::Master => "master",
        }
    }
}

/// The answer of `/deletion`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Deletion {
    what: String,
    hits: Vec<String>,
    word: String,
    request: String,
    undo: String,
}

impl Delete {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        self.named.delete(ctl, self.thing).await
    }
}

impl Confirmed {
    pub async fn delete(&self, ctl: &Ctl, thing: Thing) -> Outcome {
        let plan: Deletion =
            ctl.read(to("/deletion?format=json").with(thing.parameter(), &self.name)).await?;
        let what = printable(&plan.what);
        if self.undo {
            if plan.undo.is_empty() {
                return Err(format!("the deletion of {what} cannot be undone"));
            }
            let change = ctl.preview(format!("Cancel the deletion of {what}."));
            change.send(to(&plan.undo)).await?;
            return change.done("The deletion is cancelled.".into());
        }
        let hits = plan.hits.iter().map(|it| format!("\n  {}", printable(it)));
        let mut change = ctl.preview(format!("Delete {what}:{}", hits.collect::<String>()));
        if !ctl.dry_run {
            self.confirm(&plan.word)?;
        } else if matches!(thing, Thing::Node) {
            change.moves = ctl.read(to(&plan.request).with("plan", true)).await?;
        }
        change.send(to(&plan.request)).await?;
        match thing {
            Thing::Node => {
                Source { node: &plan.word, disk: None, is_whole: true }
                    .report(ctl, change, false)
                    .await
            }
            Thing::Master => change.done(format!("Removed {what}.")),
            _ if plan.undo.is_empty() => change.done(format!("Deleted {what}.")),
            _ => {
                change.done(format!("Scheduled the deletion of {what}. To cancel it, use --undo."))
            }
        }
    }

    fn confirm(&self, word: &str) -> Result<(), String> {
        let typed = match &self.confirm {
            Some(typed) => Some(typed.trim().to_owned()),
            None => prompt(&format!("Type {word} to delete it:"))?,
        };
        match typed {
            Some(typed) if typed == word => Ok(()),
            Some(_) => Err(format!("nothing deleted: the confirmation does not match {word}")),
            None => Err(format!("nothing deleted; rerun with --confirm {word}")),
        }
    }
}
