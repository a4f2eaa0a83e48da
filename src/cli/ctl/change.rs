//! The course of every change: preview, request, result.

use super::answer::{ask, show};
use super::output::{note, print};
use super::request::Request;
use super::{Ctl, Outcome};
use crate::cli::client::ClientOptions;
use cfs_master::api::routing::route::DRY_RUN;
use cfs_master::api::routing::table;
use cfs_master::view::moves::PlannedMove;
use cfs_master::wire::reply::inert;
use serde_json::{Value, json};
use std::io::{IsTerminal, stdin};
use std::process::ExitCode;

/// A change whose preview has been shown.
pub struct Change<'a> {
    ctl: &'a Ctl,
    preview: String,
    /// JSON lists all planned moves, where the preview has only their totals.
    pub moves: Vec<PlannedMove>,
    /// What it has created, for JSON.
    pub data: Value,
}

impl Ctl {
    /// In a dry run the preview is the result, so it goes to standard output.
    pub(super) fn preview(&self, preview: String) -> Change<'_> {
        if !self.dry_run {
            note(&inert(&preview));
        }
        Change { ctl: self, preview, moves: Vec::new(), data: Value::Null }
    }
}

impl Change<'_> {
    /// Requires `--yes`, or a yes on the terminal.
    pub fn confirm(&self, yes: bool) -> Result<(), String> {
        if yes || self.ctl.dry_run {
            return Ok(());
        }
        match prompt("Continue? [y/N]")?.map(|it| it.to_lowercase()).as_deref() {
            Some("y" | "yes") => Ok(()),
            Some(_) => Err("nothing was changed".into()),
            None => Err("nothing was changed; rerun with --yes".into()),
        }
    }

    /// The answer; `None` in a dry run, in which the master only checks the request, if its route can.
    pub async fn send(&self, request: Request) -> Result<Option<String>, String> {
        self.send_to(&self.ctl.client, request).await
    }

    pub async fn send_to(
        &self,
        client: &ClientOptions,
        request: Request,
    ) -> Result<Option<String>, String> {
        if !self.ctl.dry_run {
            return Ok(Some(ask(client, &request).await?));
        }
        if table::find(request.path()).is_some_and(|it| it.has_dry_run) {
            ask(client, &request.with(DRY_RUN.name, true)).await?;
        }
        Ok(None)
    }

    /// Sends a request to a route that words its own result, and prints that.
    pub async fn show(self, request: Request) -> Outcome {
        match self.send(self.ctl.formatted(request)).await? {
            Some(answer) => show(&answer),
            None => self.previewed(),
        }
    }

    /// Ends a dry run.
    pub fn previewed(self) -> Outcome {
        self.done(String::new())
    }

    pub fn done(self, result: String) -> Outcome {
        self.ended(Ok(result))
    }

    /// An error is work that was started and has failed: the exit code is 1.
    pub fn ended(self, result: Result<String, String>) -> Outcome {
        let (Self { ctl, preview, moves, data }, is_ok) = (self, result.is_ok());
        let (Ok(text) | Err(text)) = &result;
        let text = if ctl.dry_run { "Dry run: nothing was changed." } else { text };
        _ = print(&match (ctl.json, ctl.dry_run) {
            (true, _) => json!({"Ok": is_ok, "DryRun": ctl.dry_run, "Preview": preview, "Moves": moves, "Result": text, "Data": data}).to_string(),
            (_, true) => format!("{}\n{text}", inert(preview.trim_end())),
            _ => inert(text).into_owned(),
        })?;
        Ok(ExitCode::from(u8::from(!is_ok)))
    }
}

/// What the user types; `None` without a terminal.
pub fn prompt(question: &str) -> Result<Option<String>, String> {
    if !stdin().is_terminal() {
        return Ok(None);
    }
    eprint!("{} ", inert(question));
    let mut line = String::new();
    stdin().read_line(&mut line).map_err(|why| why.to_string())?;
    Ok(Some(line.trim().to_owned()))
}

/// `a to 1, b to 2`, of the values that are given.
pub fn assignments<T: std::fmt::Display>(all: &[(&str, &Option<T>)]) -> String {
    let given =
        all.iter().filter_map(|(name, value)| Some(format!("{name} to {}", value.as_ref()?)));
    given.collect::<Vec<_>>().join(", ")
}
