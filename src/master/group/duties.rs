//! Turns on what protects data, wherever no operator has decided about it.

use crate::master::Master;
use crate::model::{Autopilot, Duty, DutyMode, Key, Scrub};
use crate::mutants::mutant;
use crate::state::State;

const DEEP_SCRUB_HOURS: u64 = 720;

/// `placement` separates data replicas on one IP address, which can miss overwrites.
fn lacking_duties(master: &Master, state: &State, record: Option<&Autopilot>) -> Vec<Duty> {
    if !master.config.autopilot.contains(&Duty::Heal) {
        return Vec::new();
    }
    let separates = state.has_shared_machine() && !mutant!("replicas stay on one machine");
    let needed = [Duty::Heal].into_iter().chain(separates.then_some(Duty::Placement));
    needed
        .filter(|duty| record.is_none_or(|it| !it.settings.modes.contains_key(duty.text())))
        .collect()
}

/// A cluster that has had a scheduled deep scrub has no interval only by choice.
fn lacks_deep_scrubs(record: Option<&Scrub>) -> bool {
    record.is_none_or(|it| {
        it.settings.deep_interval_hours == 0 && it.deep_scheduled == 0 && !it.is_deep_chosen
    })
}

fn is_due(master: &Master, state: &State) -> bool {
    !lacking_duties(master, state, state.autopilot.as_deref()).is_empty()
        || lacks_deep_scrubs(state.scrub.as_deref())
}

pub(crate) async fn turn_on_defaults(master: &Master) {
    if !is_due(master, &master.state()) {
        return;
    }
    let turned_on = master.commit("defaults", |state, txn| {
        let autopilot = txn.read::<Autopilot>(&Key::Autopilot.to_string());
        let duties = lacking_duties(master, state, autopilot.as_deref());
        if !duties.is_empty() {
            let mut record = Autopilot::clone(&autopilot.unwrap_or_default());
            record.settings.set_mode(&duties, DutyMode::On);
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
