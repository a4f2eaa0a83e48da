//! A8: an acknowledged change is seen afterwards, and nothing changes without a request.

use super::Violation;
use crate::checks::Invariant;
use crate::run::clients::history::Outcome;
use serde_json::Value;

/// What the only client that changes a setting may be shown of it.
#[derive(Default)]
pub struct Setting {
    /// `None` before the first change that was acknowledged.
    sure: Option<Value>,
    /// Changes without a clear answer. Each may be made once, at any time.
    in_doubt: Vec<Value>,
}

impl Setting {
    /// He asked for this value.
    pub fn asked(&mut self, value: Value, outcome: &Outcome) {
        match outcome {
            Outcome::Done(_) => self.sure = Some(value),
            Outcome::Refused { .. } => {}
            Outcome::Pending | Outcome::Unknown(_) | Outcome::Failed(_) => {
                self.in_doubt.push(value)
            }
        }
    }

    /// A read that began after his last change has ended shows this value.
    pub fn shown(&mut self, what: &str, value: &Value) -> Result<(), Violation> {
        super::ran("settings");
        let Some(sure) = self.sure.as_mut().filter(|sure| *sure != value) else { return Ok(()) };
        let Some(made) = self.in_doubt.iter().position(|asked| asked == value) else {
            let text = format!("{what} was set to {sure}, and is shown as {value}");
            return Err(Violation::new(Invariant::A8, text));
        };
        *sure = self.in_doubt.swap_remove(made);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_change_that_is_lost_refused_or_made_twice_is_seen() {
        let mut setting = Setting::default();
        setting.asked(json!(1), &Outcome::Done(Vec::new()));
        setting.asked(json!(2), &Outcome::Unknown("no answer".into()));
        setting.asked(json!(3), &Outcome::Refused { code: 2, text: String::new() });
        let mut may_be = |value: u64| setting.shown("it", &json!(value)).is_ok();
        assert_eq!([0, 3, 1, 2, 1].map(&mut may_be), [false, false, true, true, false]);
        setting.asked(json!(4), &Outcome::Done(Vec::new()));
        assert!(setting.shown("it", &json!(2)).is_err());
    }
}
