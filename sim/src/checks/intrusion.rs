//! A5: a caller without a role changes nothing, and gets no key.

use super::Violation;
use crate::checks::Invariant;
use cfs_master::model::Audited;
use cfs_master::state::State;
use serde_json::Value;

/// The address of a client that no role was given to.
pub const INTRUDER: [u8; 4] = [192, 168, 9, 1];

pub type Judged = Result<(), Violation>;

/// Judges the reply to a change that the intruder asked for.
pub fn answered(target: &str, reply: &Value) -> Judged {
    super::ran("intrusion");
    match reply["code"] == 0 {
        true => Err(Violation::new(
            Invariant::A5,
            format!("done for a caller without rights: {target}"),
        )),
        false => Ok(()),
    }
}

/// Judges any response to the intruder.
pub fn has_no_secret(target: &str, response: &str, state: &State) -> Judged {
    let of_users = state.users.values().map(|it| &it.secret_key);
    let of_volumes = state.volumes.values().map(|it| &it.oss_secret_key);
    let mut all = of_users.chain(of_volumes).chain(state.protection.iter().map(|it| &it.key));
    match all.any(|it| !it.is_empty() && response.contains(it)) {
        true => Err(Violation::new(
            Invariant::A5,
            format!("a key for a caller without rights: {target}"),
        )),
        false => Ok(()),
    }
}

/// Judges a change that was committed.
pub fn committed(record: &Audited) -> Judged {
    super::ran("intrusion");
    let intruder = INTRUDER.map(|part| part.to_string()).join(".");
    match record.from == intruder {
        true => {
            let (route, asked) = (&record.route, &record.asked);
            Err(Violation::new(Invariant::A5, format!("committed without rights: {route} {asked}")))
        }
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn what_an_intruder_changes_is_seen() {
        assert!(answered("/vol/delete", &json!({"code": 57})).is_ok());
        assert!(answered("/vol/delete", &json!({"code": 0})).is_err());
        let from = |addr: &str| Audited { from: addr.into(), ..Audited::default() };
        assert!(committed(&from("10.0.0.1")).is_ok());
        assert!(committed(&from("192.168.9.1")).is_err());
    }
}
