//! An operation as a request, and what a client knows after the answer. Pure.

use crate::checks::{envelope, model};
use crate::http::{self, Answer, CallError};
use crate::nodes::LIMITED_VOLUME;
use crate::run::clients::history::{NO_CODE, Op, Outcome, Seen};
use ::http::{Method, StatusCode};
use bytes::Bytes;
use serde_json::{Value, json};

/// The volume whose settings only its owner changes.
pub const OWNED_VOLUME: &str = "open-owned";

/// Owner of all volumes, and the MD5 of it that deleting one needs.
pub const OWNER: &str = "owner1";
pub const AUTH_KEY: &str = "4ef5ba0c918c537fadba2ada54e3dd68";
/// Codes with which the creation of a volume is refused before it has begun: bad parameter, name in use,
/// no leader.
const NOT_BEGUN: [i64; 3] = [2, 14, 33];
/// The code of a user that does not exist.
const USER_NOT_EXISTS: i64 = 46;

/// Replicas of a volume's data, by its name: one in four has fewer than three.
pub fn data_replicas(volume: &str) -> u32 {
    match volume.bytes().map(u32::from).sum::<u32>() % 8 {
        0 => 1,
        1 => 2,
        _ => 3,
    }
}

/// Whether the shared history has the volume's operations. Three clients judge their own volumes.
pub fn is_in_history(volume: &str) -> bool {
    !model::is_its(volume) && ![OWNED_VOLUME, LIMITED_VOLUME].contains(&volume)
}

/// Path and query. With several zones a volume lies in one of them or in all.
pub fn target(op: &Op, zones: usize) -> String {
    let (path, pairs) = match op {
        Op::Create { volume } => {
            let mut pairs = vec![("name", volume.as_str()), ("owner", OWNER), ("capacity", "10")];
            match (zones, volume.len() % 3) {
                (0..=1, _) => {}
                // Zones of fault domains cannot be asked for.
                (3, _) | (_, 0) => pairs.push(("crossZone", "true")),
                (_, 1) => pairs.push(("zoneName", "z1")),
                _ => pairs.push(("zoneName", "z2")),
            }
            match data_replicas(volume) {
                1 => pairs.push(("replicaNum", "1")),
                2 => pairs.push(("replicaNum", "2")),
                _ => {}
            }
            ("/admin/createVol", pairs)
        }
        Op::Delete { volume } => {
            ("/vol/delete", vec![("name", volume.as_str()), ("authKey", AUTH_KEY)])
        }
        Op::Get { volume } => ("/admin/getVol", vec![("name", volume.as_str())]),
        Op::List => ("/vol/list", vec![("keywords", "")]),
        Op::Grow { volume } => {
            ("/dataPartition/create", vec![("name", volume.as_str()), ("count", "1")])
        }
        Op::View { volume } => ("/client/partitions", vec![("name", volume.as_str())]),
        Op::Expand { volume, capacity } => {
            let pairs = [
                ("name", volume.as_str()),
                ("authKey", AUTH_KEY),
                ("capacity", &capacity.to_string()),
            ];
            return format!("/vol/expand?{}", http::query(&pairs));
        }
        Op::CreateUser { .. } => ("/user/create", vec![]),
        Op::DeleteUser { user } => ("/user/delete", vec![("user", user.as_str())]),
        Op::GetUser { user } => ("/user/info", vec![("user", user.as_str())]),
        Op::Other { target } => return target.clone(),
        Op::Transact { .. }
        | Op::Alter { .. }
        | Op::ReadRecords
        | Op::Chore { .. }
        | Op::Churn(_)
        | Op::Job { .. } => {
            unreachable!("an operation of another kind of run")
        }
        Op::Move { .. }
        | Op::MoveBack { .. }
        | Op::EmptyDisk { .. }
        | Op::EndMove { .. }
        | Op::Any(_) => {
            unreachable!("`moving` and `routes` say what is asked for")
        }
    };
    format!("{path}?{}", http::query(&pairs))
}

/// Method and body of the request.
pub fn body(op: &Op) -> (Method, Bytes) {
    match op {
        Op::CreateUser { user } => {
            (Method::POST, json!({"id": user, "pwd": "password", "type": 3}).to_string().into())
        }
        Op::Any(request) => request.method_and_body(),
        _ => (Method::GET, Bytes::new()),
    }
}

/// What the client knows after an answer, or the lack of one.
pub fn outcome(op: &Op, answer: Result<Answer, CallError>) -> Outcome {
    let answer = match answer {
        Ok(answer) => answer,
        Err(CallError::NotSent(error)) => {
            return Outcome::Refused { code: NO_CODE, text: error.to_string() };
        }
        Err(CallError::NoAnswer(reason)) => return Outcome::Unknown(reason),
    };
    let text = || String::from_utf8_lossy(&answer.body).trim().to_owned();
    match answer.status {
        StatusCode::OK => {}
        StatusCode::BAD_REQUEST | StatusCode::TOO_MANY_REQUESTS => {
            return Outcome::Refused { code: NO_CODE, text: text() };
        }
        status => return Outcome::Unknown(format!("status {status}: {}", text())),
    }
    if is_success(&answer) && matches!(op, Op::Any(it) if envelope::has_another_form(&it.path)) {
        return Outcome::Done(Vec::new());
    }
    let Ok(reply) = serde_json::from_slice::<Value>(&answer.body) else {
        return Outcome::Unknown(format!("no envelope: {}", text()));
    };
    let msg = reply["msg"].as_str().unwrap_or_default().to_owned();
    match (envelope::sdk_code(&reply), op) {
        (Some(0), Op::Get { volume }) => Outcome::Done(vec![seen(volume.clone(), &reply["data"])]),
        (Some(0), Op::List) => {
            let volumes = reply["data"].as_array().map(Vec::as_slice).unwrap_or_default();
            let shown = volumes
                .iter()
                .map(|volume| seen(volume["Name"].as_str().unwrap_or_default().to_owned(), volume));
            Outcome::Done(shown.filter(|seen| is_in_history(&seen.volume)).collect())
        }
        (Some(0), Op::GetUser { user }) => {
            Outcome::Done(vec![Seen { volume: user.clone(), id: None, status: 0 }])
        }
        (Some(USER_NOT_EXISTS), Op::GetUser { .. }) => Outcome::Done(Vec::new()),
        (Some(0), _) => Outcome::Done(Vec::new()),
        (Some(7), Op::Get { .. }) => Outcome::Done(Vec::new()),
        (Some(code), _) if !may_have_changed(op, code, &msg) => {
            Outcome::Refused { code, text: msg }
        }
        (code, _) => Outcome::Failed(format!("code {code:?}: {msg}")),
    }
}

/// Every error promises that nothing was changed, unless it says otherwise. A volume whose creation fails
/// exists for a while.
fn may_have_changed(op: &Op, code: i64, msg: &str) -> bool {
    is_in_doubt(msg) || (matches!(op.as_judged(), Op::Create { .. }) && !NOT_BEGUN.contains(&code))
}

/// The error says that the master does not know the outcome.
pub fn is_in_doubt(msg: &str) -> bool {
    msg.contains("may have been applied") || msg.contains("the operation is still running")
}

fn seen(volume: String, view: &Value) -> Seen {
    Seen { volume, id: view["ID"].as_u64(), status: view["Status"].as_u64().unwrap_or_default() }
}

/// The answer reports no error.
pub fn is_success(answer: &Answer) -> bool {
    let has_error =
        answer.body.starts_with(b"{\"code\":") && !answer.body.starts_with(b"{\"code\":0,");
    answer.status == StatusCode::OK && !has_error
}
