//! Records restarts of data nodes and finished copies, which make partitions due for a scrub.

use super::{awaits_reports, change};
use crate::master::Master;
use crate::model::Scrub;
use crate::plan::integrity::overdue;
use crate::plan::integrity::scrub::restarts::Watch;
use crate::state::State;
use crate::wire::reply::ApiError;

pub(crate) async fn round(master: &Master) {
    {
        let (moment, live) = (master.moment(), &mut *master.live());
        live.scrubber.restarts.begin(&moment.view(&live.reports));
    }
    if !awaits_reports(master)
        && let Err(why) = record(master).await
    {
        tracing::info!(%why, "could not record the starts of data nodes: will retry");
    }
}

/// Commits what the last reports say.
pub(crate) async fn record(master: &Master) -> Result<(), ApiError> {
    let follow = |state: &State, scrub: &mut Scrub| -> Watch {
        let (moment, reports) = (master.moment_of(state), master.reports());
        let mut watch = master.live().scrubber.restarts.clone();
        watch.follow(&moment.view(&reports), &mut scrub.starts, &mut scrub.overdue);
        overdue::add_copies(&mut scrub.overdue, state, moment.wall_secs);
        watch
    };
    let state = master.state();
    let stored = state.scrub.clone().unwrap_or_default();
    let mut scrub = Scrub::clone(&stored);
    let mut watch = follow(&state, &mut scrub);
    if scrub != *stored {
        watch = change(master, "scrub", |state, scrub| Ok(follow(state, scrub))).await?;
    }
    master.live().scrubber.restarts = watch;
    Ok(())
}
