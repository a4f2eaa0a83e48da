//! Turns healing and deep scrubs on wherever no operator has decided about them.

use crate::master::Master;
use crate::model::{Autopilot, Duty, DutyMode, GroupVersion, Key, Scrub};
use crate::state::State;

const DEEP_SCRUB_HOURS: u64 = 720;

fn lacks_healing(master: &Master, record: Option<&Autopilot>) -> bool {
    master.config.autopilot.contains(&Duty::Heal)
        && record.is_none_or(|it| !it.settings.modes.contains_key(Duty::Heal.text()))
}

/// A cluster that has had a scheduled deep scrub has no interval only by choice.
fn lacks_deep_scrubs(record: Option<&Scrub>) -> bool {
    record.is_none_or(|it| {
        it.settings.deep_interval_hours == 0 && it.deep_scheduled == 0 && !it.is_deep_chosen
    })
}

fn is_due(master: &Master, state: &State) -> bool {
    state.group_version() >= GroupVersion::AUTOPILOT
        && (lacks_healing(master, state.autopilot.as_deref())
            || lacks_deep_scrubs(state.scrub.as_deref()))
}

pub(crate) async fn turn_on_defaults(master: &Master) {
    if !is_due(master, &master.state()) {
        return;
    }
    let turned_on = master.commit("defaults", |_, txn| {
        let autopilot = txn.read::<Autopilot>(&Key::Autopilot.to_string());
        if lacks_healing(master, autopilot.as_deref()) {
            let mut record = Autopilot::clone(&autopilot.unwrap_or_default());
            record.settings.set_mode(&[Duty::Heal], DutyMode::On);
            txn.put(record);
        }
        let scrub = txn.read::<Scrub>(&Key::Scrub.to_string());
        if lacks_deep_scrubs(scrub.as_deref()) {
            let mut record = Scrub::clone(&scrub.unwrap_or_default());
            record.settings.deep_interval_hours = DEEP_SCRUB_HOURS;
            txn.put(record);
        }
        Ok(())
    });
    if let Err(why) = turned_on.await {
        tracing::info!(%why, "failed to turn on healing and deep scrubs: will retry");
    }
}
