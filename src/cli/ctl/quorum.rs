//! What `status`, `health` and `master list` show while the masters have no quorum.

use super::answer::{ask, parse};
use super::output::{fields, number, print, sections, state, table, text};
use super::request::{Request, to};
use super::status::{counts, incident};
use super::{Ctl, Outcome};
use cfs_master::features::status::views::{ClusterStatus, GroupStatus, MasterRow};
use cfs_master::view::units::age;
use comfy_table::Cell;
use futures::future::join_all;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::future::Future;
use std::process::ExitCode;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// A leader has usually responded by then.
const SUSPECT_AFTER: Duration = Duration::from_millis(300);
/// A master waits 0.8 s for the others.
const RESPONDS_WITHIN: Duration = Duration::from_millis(1_200);

/// Runs `work`, which waits for a leader. The error is a screen that says why there will be none.
pub async fn unless_lost<T, E>(
    ctl: &Ctl,
    work: impl Future<Output = Result<T, E>>,
) -> Result<Result<T, E>, String> {
    let watch = async {
        loop {
            sleep(SUSPECT_AFTER).await;
            if let Some(screen) = lost(ctl).await {
                return screen;
            }
        }
    };
    tokio::select! {
        biased;
        done = work => match done {
            Err(why) => lost(ctl).await.map_or(Ok(Err(why)), Err),
            done => Ok(done),
        },
        screen = watch => Err(screen),
    }
}

/// The same for a whole command. Without a quorum it exits 2, as for any request that no leader answers.
pub async fn or_explain(ctl: &Ctl, command: impl Future<Output = Outcome>) -> Outcome {
    unless_lost(ctl, command)
        .await
        .unwrap_or_else(|screen| print(&screen).map(|_| ExitCode::from(2)))
}

/// The responses of the masters that give one at once.
pub async fn ask_each<T: DeserializeOwned>(ctl: &Ctl, request: &Request) -> Vec<T> {
    let asked = ctl.client.masters().unwrap_or_default().into_iter().map(|addr| async move {
        let answer = timeout(RESPONDS_WITHIN, ask(&ctl.client.only(&addr).ok()?, request)).await;
        parse(&answer.ok()?.ok()?).ok()
    });
    join_all(asked).await.into_iter().flatten().collect()
}

/// All masters are asked, because one may be cut off from a working majority.
async fn lost(ctl: &Ctl) -> Option<String> {
    let it = ask_each::<GroupStatus>(ctl, &to("/status/masters"))
        .await
        .into_iter()
        .max_by_key(|it| (it.incident.is_none(), it.voting, it.last_known.is_some()))?;
    let told = it.incident.as_ref()?;
    if ctl.json {
        return Some(json!({"Error": told.cause, "Group": it}).to_string());
    }
    let rows = it.masters.iter().map(|it| {
        let [version, term, index] = details(Some(it));
        [text(it.id), text(&it.addr), state(&it.state), version, term, index]
    });
    let last = it.last_known.as_ref().map_or(
        "This master has not heard a leader since its start.".into(),
        |it| {
            let problems = it.problems.iter().map(|it| ("problem", text(it)));
            let all =
                counts(&ClusterStatus { summary: it.summary.clone(), ..ClusterStatus::default() })
                    .into_iter()
                    .chain(problems);
            format!("Last known state, {} ago:\n{}", age(it.age_secs), fields(all))
        },
    );
    Some(sections([
        fields([("cluster", text(&it.name)), ("seen from", text(&it.seen_from))]),
        incident(told),
        table(["ID", "ADDRESS", "STATE", "VERSION", "TERM", "INDEX"], rows, ""),
        last,
    ]))
}

/// Version, term and index.
pub fn details(master: Option<&MasterRow>) -> [Cell; 3] {
    let it = master.cloned().unwrap_or_default();
    let [term, index] =
        [it.term, it.index].map(|it| number(it.map(|it| it.to_string()).unwrap_or_default()));
    [text(it.version), term, index]
}
