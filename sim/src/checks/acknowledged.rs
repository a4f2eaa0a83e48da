//! A1, at the end: after healing every acknowledged volume is there, and none that no client asked
//! for.

use super::Violation;
use crate::checks::Invariant;
use crate::run::clients::history::{Event, Op, Outcome};
use std::collections::BTreeMap;

/// The volumes at the end, with their status (1: marked deleted).
pub type Present = BTreeMap<String, u64>;

/// Judges the volumes that exist in the end against what the clients were told.
pub fn check(history: &[Event], present: &Present) -> Result<(), Violation> {
    super::ran("acknowledged");
    let mut asked: BTreeMap<&str, (Vec<&Event>, Vec<&Event>)> = BTreeMap::new();
    for event in history {
        match &event.op {
            Op::Create { volume } => asked.entry(volume).or_default().0.push(event),
            Op::Delete { volume } => asked.entry(volume).or_default().1.push(event),
            _ => {}
        }
    }
    for (volume, (creates, deletes)) in &asked {
        let status = present.get(*volume).copied();
        let created = creates.iter().find(|event| event.is_done());
        if let (Some(created), true, None | Some(1)) = (created, deletes.is_empty(), status) {
            let text = format!(
                "volume {volume} was acknowledged and is {}: {created}",
                if status.is_none() { "gone" } else { "marked deleted" }
            );
            return Err(Violation::new(Invariant::A1, text));
        }
        let is_last = |deleted: &&&Event| {
            // It may have been created again, by the same client too.
            let revives = |create: &&Event| {
                let later = create.is_done() && create.ended > Some(deleted.begun);
                let may_be_later = create.client != deleted.client || create.begun > deleted.begun;
                later || create.is_unknown() && may_be_later
            };
            deleted.is_done() && !creates.iter().any(revives)
        };
        if let (Some(deleted), Some(0)) = (deletes.iter().find(is_last), status) {
            return Err(Violation::new(
                Invariant::A1,
                format!(
                    "the deletion of volume {volume} was acknowledged and it is there: {deleted}"
                ),
            ));
        }
        let refused = creates.iter().all(|event| matches!(event.outcome, Outcome::Refused { .. }));
        if refused && status == Some(0) {
            return Err(Violation::new(
                Invariant::A1,
                format!("volume {volume} was refused and is there: {}", creates[0]),
            ));
        }
    }
    match present.keys().find(|volume| !asked.contains_key(volume.as_str())) {
        Some(volume) => {
            Err(Violation::new(Invariant::A1, format!("no client asked for volume {volume}")))
        }
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn event(op: Op, outcome: Outcome) -> Event {
        Event {
            client: 0,
            master: 0,
            op,
            begun: Duration::ZERO,
            ended: Some(Duration::ZERO),
            outcome,
        }
    }

    fn create(outcome: Outcome) -> Event {
        event(Op::Create { volume: "v".into() }, outcome)
    }

    fn delete(outcome: Outcome) -> Event {
        event(Op::Delete { volume: "v".into() }, outcome)
    }

    fn present(status: Option<u64>) -> Present {
        status.map(|status| ("v".to_owned(), status)).into_iter().collect()
    }

    #[test]
    fn what_was_acknowledged_must_be_there() {
        let done = || Outcome::Done(Vec::new());
        let unknown = || Outcome::Unknown("time-out".into());
        let good = |history: &[Event], status| {
            assert_eq!(check(history, &present(status)), Ok(()), "{history:?}")
        };
        let bad = |history: &[Event], status| {
            assert!(check(history, &present(status)).is_err(), "{history:?}")
        };
        good(&[create(done())], Some(0));
        bad(&[create(done())], None);
        bad(&[create(done())], Some(1));
        good(&[create(unknown())], Some(0));
        good(&[create(unknown())], None);
        good(&[create(done()), delete(unknown())], None);
        good(&[create(done()), delete(unknown())], Some(0));
        good(&[create(done()), delete(done())], Some(1));
        bad(&[create(done()), delete(done())], Some(0));
        bad(&[create(Outcome::Refused { code: 2, text: String::new() })], Some(0));
        bad(&[], Some(0));
        let second = Duration::from_secs(1);
        let again = |outcome| Event { begun: second, ended: Some(second), ..create(outcome) };
        good(&[create(done()), delete(done()), again(done())], Some(0));
        good(&[create(done()), delete(done()), again(unknown())], Some(0));
        bad(&[create(unknown()), delete(done())], Some(0));
    }
}
