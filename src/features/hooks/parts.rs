//! Lists every [`Extension`] part with the record that has it. `tests/suite/arrows.rs` checks that none
//! is missing.

use super::diagnostics::rules::health::Muted;
use super::scrub::rules::unlisted::Unlisted;
use super::scrub::rules::{restarts::Starts, window::Windows};
use super::scrub::run::findings::Proven;
use crate::master::rights::RelaysBrowsers;
use crate::model::own::Handover;
use crate::model::record::Extension;
use crate::model::{Extra, Record, Unreadable};
use crate::plan::adoption::RunningId;
use crate::plan::autopilot::{Kept, LastSizes, Lowered};
use crate::plan::backups::{Backups, RestoredAt, Undoable};
use crate::plan::copies::HiddenSource;
use crate::plan::corrupt::Corrupt;
use crate::plan::fence::Fence;
use crate::plan::local_clients::LastSeen;
use crate::plan::meta_scrub::MetaScrubs;
use crate::plan::moves::attempts::Paused;
use crate::plan::moves::gate::{Forced, Proof};
use crate::plan::moves::origin::Origin;
use crate::plan::moves::precedence::Displaced;
use crate::plan::moves::settling::Settling;
use crate::plan::overdue::Overdue;
use crate::plan::power_loss::PowerLoss;
use crate::plan::reading::Reading;
use crate::plan::slow::Marks;
use crate::state::State;
use std::sync::Arc;

type Check = fn(&Extra) -> Result<(), Unreadable>;

const AUTOPILOT: &[Check] =
    &[part::<Handover>, part::<Kept>, part::<LastSeen>, part::<LastSizes>, part::<Marks>];
const DAMAGE: &[Check] = &[part::<Fence>, part::<Proven>, part::<Unlisted>];
const LEFTOVER: &[Check] = &[part::<Undoable>];
const MOVE: &[Check] = &[
    part::<Fence>,
    part::<Forced>,
    part::<HiddenSource>,
    part::<Origin>,
    part::<Paused>,
    part::<Proof>,
    part::<Settling>,
    displaced,
];
const NODE: &[Check] = &[part::<RunningId>];
const RIGHT: &[Check] = &[part::<RelaysBrowsers>];
const SCRUB: &[Check] = &[
    part::<Backups>,
    part::<Corrupt>,
    part::<MetaScrubs>,
    part::<Overdue>,
    part::<PowerLoss>,
    part::<Reading>,
    part::<RestoredAt>,
    part::<Starts>,
    part::<Windows>,
];
const SILENCE: &[Check] = &[part::<Muted>];
const VOLUME: &[Check] = &[part::<Lowered>];

/// The key of each record that has an unreadable part, and the reason.
///
/// Ignoring such a record, or using the part's default, could skip a verification or lift a limit.
/// So a master neither starts nor leads with one.
pub(crate) fn unreadable_parts(state: &State) -> Vec<(String, String)> {
    [
        failures(&state.autopilot, |it| check(&it.extra, AUTOPILOT)),
        failures(state.damage.values(), |it| check(&it.extra, DAMAGE)),
        failures(state.leftovers.values(), |it| check(&it.extra, LEFTOVER)),
        failures(state.moves.values(), |it| check(&it.extra, MOVE)),
        failures(state.past_moves.values(), |it| check(&it.last.extra, MOVE)),
        failures(state.data_nodes.values(), |it| check(&it.extra, NODE)),
        failures(state.meta_nodes.values(), |it| check(&it.extra, NODE)),
        failures(state.rights.values(), |it| check(&it.extra, RIGHT)),
        failures(&state.scrub, |it| check(&it.extra, SCRUB)),
        failures(state.quiets.values(), |it| check(&it.extra, SILENCE)),
        failures(state.volumes.values(), |it| check(&it.extra, VOLUME)),
    ]
    .concat()
}

fn failures<'a, R: Record>(
    records: impl IntoIterator<Item = &'a Arc<R>>,
    check: fn(&R) -> Result<(), Unreadable>,
) -> Vec<(String, String)> {
    records.into_iter().filter_map(|it| check(it).err().map(|why| (it.key(), why.0))).collect()
}

fn check(extra: &Extra, parts: &[Check]) -> Result<(), Unreadable> {
    parts.iter().try_for_each(|part| part(extra))
}

fn part<T: Extension>(extra: &Extra) -> Result<(), Unreadable> {
    extra.try_part::<T>().map(drop)
}

/// It holds another move, which has parts of its own.
fn displaced(extra: &Extra) -> Result<(), Unreadable> {
    if extra.get(Displaced::NAME).is_null() {
        return Ok(());
    }
    check(&extra.try_part::<Displaced>()?.mv.extra, MOVE)
}
