//! A2: every reply is one envelope `{code, msg, data}`, perhaps with a `warning`, or one of the plain replies that v3.5.3
//! has.

use super::Violation;
use crate::checks::Invariant;
use crate::http::Answer;
use cfs_master::api::routing::route::{Route, Text};
use cfs_master::api::routing::table::find;
use cfs_master::master::rehearsal::Snapshot;
use cfs_master::state::Backup;
use http::StatusCode;
use serde_json::Value;

/// Statuses of replies without an envelope: bad request, no route, wrong method, body too large,
/// too slow, too many, behind a proxy.
const PLAIN: [StatusCode; 8] = [
    StatusCode::BAD_REQUEST,
    StatusCode::FORBIDDEN,
    StatusCode::NOT_FOUND,
    StatusCode::METHOD_NOT_ALLOWED,
    StatusCode::REQUEST_TIMEOUT,
    StatusCode::PAYLOAD_TOO_LARGE,
    StatusCode::TOO_MANY_REQUESTS,
    StatusCode::BAD_GATEWAY,
];

/// Routes whose good reply has a form of its own.
const OTHER_FORM: [&str; 5] = ["/", "/metrics", "/openapi.json", "/api/cluster", "/api/user"];
const INTERNAL_ERROR: i64 = 1;
const DUPLICATE_VOL: i64 = 14;
const BACKUP: &str = "/backup";
const SNAPSHOT: &str = "/autopilot/snapshot";

/// Is the good reply of this path no envelope? Some routes answer in text too.
pub fn has_another_form(path: &str) -> bool {
    let has_text =
        |route: &Route| route.params().any(|input| input.name == "format" && input.kind == Text);
    [BACKUP, SNAPSHOT].contains(&path)
        || OTHER_FORM.contains(&path)
        || find(path).is_some_and(has_text)
}

/// Judges an answer of the HTTP service.
pub fn check(target: &str, answer: &Answer) -> Result<(), Violation> {
    super::ran("envelope");
    let text = || String::from_utf8_lossy(&answer.body[..answer.body.len().min(300)]).into_owned();
    if answer.status != StatusCode::OK {
        let is_refused_file =
            target.starts_with(BACKUP) && answer.status == StatusCode::SERVICE_UNAVAILABLE;
        return match PLAIN.contains(&answer.status) || is_refused_file {
            true => Ok(()),
            false => Err(Violation::new(
                Invariant::A2,
                format!("{target} is answered with status {}: {}", answer.status, text()),
            )),
        };
    }
    let path = target.split('?').next().unwrap_or_default();
    let value: Option<Value> = serde_json::from_slice(&answer.body).ok();
    if path == BACKUP && value.is_none() {
        let read = Backup::read(&answer.body).map(|_| ());
        return read.map_err(|why| {
            Violation::new(Invariant::A2, format!("a backup cannot be read: {why}"))
        });
    }
    if path == SNAPSHOT && value.is_none() {
        let read = Snapshot::read(&answer.body).map(|_| ());
        return read.map_err(|why| {
            Violation::new(Invariant::A2, format!("a snapshot cannot be read: {why}"))
        });
    }
    if has_another_form(path) {
        return Ok(());
    }
    // The callers are scripts, which expect the code of v3.5.3.
    let hides_code = |reply: &Value| is_duplicate(reply) && reply["code"] != INTERNAL_ERROR;
    if value.as_ref().is_some_and(hides_code) {
        return Err(Violation::new(
            Invariant::A2,
            format!("{target} has a wrong code: {}", text()),
        ));
    }
    let keys = value
        .as_ref()
        .and_then(Value::as_object)
        .map(|object| object.keys().map(String::as_str).collect::<Vec<_>>());
    let good = keys.is_some_and(|keys| {
        keys == ["code", "data", "msg"] || keys == ["code", "data", "msg", "warning"]
    }) && value.is_some_and(|value| value["code"].is_i64() && value["msg"].is_string());
    match good {
        true => Ok(()),
        false => Err(Violation::new(
            Invariant::A2,
            format!("{target} is answered with no envelope: {}", text()),
        )),
    }
}

fn is_duplicate(reply: &Value) -> bool {
    reply["msg"]
        .as_str()
        .is_some_and(|msg| msg.contains("duplicate vol") || msg.contains("vol name in use"))
}

/// The code of a reply as the SDK would get it. A script tells a name that is taken by the text.
pub fn sdk_code(reply: &Value) -> Option<i64> {
    reply["code"].as_i64().map(|code| if is_duplicate(reply) { DUPLICATE_VOL } else { code })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn what_is_no_envelope_is_seen() {
        let judge = |status: u16, body: &str| {
            let answer = Answer {
                status: StatusCode::from_u16(status).expect("a status"),
                body: body.to_owned().into(),
                view_age: Duration::ZERO,
            };
            check("/x", &answer).map_err(|violation| violation.invariant)
        };
        assert_eq!(judge(200, r#"{"code":0,"msg":"success","data":null}"#), Ok(()));
        assert_eq!(judge(404, "404 page not found"), Ok(()));
        assert_eq!(judge(200, ""), Err(Invariant::A2));
        assert_eq!(
            judge(
                200,
                r#"{"code":0,"msg":"success","data":null}{"code":0,"msg":"success","data":null}"#
            ),
            Err(Invariant::A2)
        );
        assert_eq!(judge(200, r#"{"code":"0","msg":"","data":null}"#), Err(Invariant::A2));
        assert_eq!(judge(500, "oops"), Err(Invariant::A2));
    }
}
