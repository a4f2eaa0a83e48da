//! A screen that is refreshed until the command is interrupted.

use super::answer::Failure;
use super::output::{print, while_read};
use super::{Ctl, Outcome};
use cfs_master::wire::reply::printable;
use serde_json::json;
use std::io::{IsTerminal, stdout};
use std::time::{Duration, SystemTime};

pub const INTERVAL: Duration = Duration::from_secs(2);
const CLEAR_SCREEN: &str = "\x1b[H\x1b[J";

pub async fn refresh(ctl: &Ctl, screen: impl AsyncFn() -> Result<String, Failure>) -> Outcome {
    while_read(async {
        loop {
            let screen = match screen().await {
                Ok(screen) => screen,
                Err(it) if it.is_final() => return Err(it.text),
                Err(it) if ctl.json => json!({"Error": it.text}).to_string(),
                Err(it) => format!("no status: {}", printable(&it.text)),
            };
            let now = humantime::format_rfc3339_seconds(SystemTime::now());
            _ = match (ctl.json, stdout().is_terminal()) {
                (true, _) => print(&screen),
                (_, true) => print(&format!("{CLEAR_SCREEN}{now}\n{screen}")),
                _ => print(&format!("{now}\n{screen}")).and(print("")),
            }?;
            tokio::time::sleep(INTERVAL).await;
        }
    })
    .await
}
