//! How a follower gets the leader's views of partitions: it fetches those that have changed about
//! every 5 s. A leader of v3.5.3 pushes its views instead.
//!
//! Invariant: an answer from such a view says how old it is.

use super::deltas::{Deltas, Known};
use crate::api::access::guard;
use crate::api::connection::client::Client;
use crate::api::routing::reply::{Reply, success};
use crate::env::Mono;
use crate::ids::VolumeId;
use crate::master::Master;
use crate::master::leadership::Leadership;
use crate::master::volumes::cached::ChangedViews;
use crate::model::{PartitionKind, Volume};
use crate::mutants::mutant;
use crate::plan::integrity::copies::VIEWS_RENEWED_SECS;
use crate::view::data_partition::DataPartitionsView;
use crate::wire::gzip::Ready;
use crate::wire::reply::{ApiError, code, errors};
use crate::{go, limits};
use axum::body::Body;
use bytes::Bytes;
use http::header::HOST;
use http::{HeaderName, HeaderValue, Request, StatusCode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Timeout of fetching the leader's views.
pub const FOLLOWER_FETCH_TIMEOUT: Duration = Duration::from_secs(30);

/// A client uses a view for a minute, and a master without a leader may hold its next request twice.
const USED_FOR_SECS: u64 = 60 + 2 * limits::WAITING_FOR_LEADER.as_secs();
/// An older view could still be in use when moves assume that all clients know the new hosts.
const SERVED_FOR: Duration = Duration::from_secs(VIEWS_RENEWED_SECS.unsigned_abs() - USED_FOR_SECS);

/// Where the leader gives the views that have changed.
pub const CHANGED: &str = "/client/changedPartitions";
/// The age of the view, milliseconds since the leader gave it.
pub const VIEW_AGE_MS: HeaderName = HeaderName::from_static("x-cfs-view-age-ms");

/// What the leader answers at [`CHANGED`].
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Changed {
    /// The count of changes restarts in each term.
    term: u64,
    /// The last change among these.
    until: u64,
    is_all: bool,
    /// The data of `/client/partitions` by volume.
    views: BTreeMap<VolumeId, Box<RawValue>>,
    /// The same of `/client/metaPartitions`.
    meta_views: BTreeMap<VolumeId, Box<RawValue>>,
    deltas: Deltas,
}

/// The leader's answer, which copies the views that are ready.
pub fn encode(term: u64, changed: &ChangedViews) -> Bytes {
    encode_with(term, changed, &Deltas::default())
}

pub(in crate::api) fn encode_with(term: u64, changed: &ChangedViews, deltas: &Deltas) -> Bytes {
    const BEFORE: &[u8] = br#"{"code":0,"msg":"success","data":"#;
    let ChangedViews { replies, until, is_all } = changed;
    let mut body = BEFORE.to_vec();
    body.extend(format!(r#"{{"Term":{term},"Until":{until},"IsAll":{is_all}"#).bytes());
    for (kind, name) in [(PartitionKind::Data, "Views"), (PartitionKind::Meta, "MetaViews")] {
        body.extend(format!(r#","{name}":{{"#).bytes());
        let of_kind = replies.iter().filter(|((of, _), _)| *of == kind);
        let views = of_kind.filter_map(|((_, volume), reply)| {
            Some((volume, reply.plain.strip_prefix(BEFORE)?.strip_suffix(b"}")?))
        });
        for (n, (volume, view)) in views.enumerate() {
            body.extend(format!(r#"{}"{volume}":"#, if n == 0 { "" } else { "," }).bytes());
            body.extend(view);
        }
        body.push(b'}');
    }
    if !deltas.is_empty() {
        body.extend(br#","Deltas":"#);
        body.extend(go::json::to_vec(deltas).expect("it has no floats"));
    }
    body.extend(b"}}");
    body.into()
}

/// A reply as the leader sends it.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Received<T> {
    code: i32,
    msg: String,
    data: Option<T>,
}

/// A follower's reply to `/client/partitions`, if it has a view of the volume.
pub fn reply(master: &Master, volume: VolumeId, as_gzip: bool) -> Option<Reply> {
    let (ready, given) =
        master.followed.prepared((PartitionKind::Data, volume), master.env.now())?;
    let is_recent =
        master.env.now().since(given) <= SERVED_FOR || mutant!("a follower serves old hosts");
    is_recent.then(|| with_age(master, Reply::view(ready, as_gzip), Some(given)))
}

/// The reply with its age, if it is made from a view that a leader gave at this time.
pub fn with_age(master: &Master, reply: Reply, given: Option<Mono>) -> Reply {
    let Some(given) = given else { return reply };
    let age_ms = u64::try_from(master.env.now().since(given).as_millis()).unwrap_or(u64::MAX);
    reply.with_header(VIEW_AGE_MS, HeaderValue::from(age_ms))
}

/// Takes in what the leader was asked for at this time.
fn take(master: &Master, changed: Changed, known: Known, asked: Mono) -> Result<(), ApiError> {
    let Changed { term, is_all, views, meta_views, deltas, .. } = changed;
    for (volume, view) in deltas.views(known).ok_or(errors::MARSHAL_DATA)? {
        master.followed.put_prepared((PartitionKind::Data, volume), view, term, asked);
    }
    for (kind, views) in [(PartitionKind::Data, views), (PartitionKind::Meta, meta_views)] {
        for (volume, view) in views {
            // It is kept: without the room that it grew into.
            let reply = Bytes::copy_from_slice(&success(&view).ok_or(errors::MARSHAL_DATA)?);
            master.followed.put((kind, volume), Ready::new(reply), term, asked);
        }
    }
    if is_all {
        master.followed.confirm(term, asked);
    }
    Ok(())
}

/// The view in a reply of a leader of v3.5.3.
///
/// # Errors
/// Code 2 with the text of v3.5.3 when the reply cannot be read or is no success.
pub fn received(reply: &[u8]) -> Result<DataPartitionsView, ApiError> {
    go::json::check(reply).map_err(|e| ApiError::param(format!("httpreply unmarshal [{e}]")))?;
    data_of(reply)
}

fn data_of<T: Default + DeserializeOwned>(reply: &[u8]) -> Result<T, ApiError> {
    let received: Received<T> = go::json::from_untrusted(reply)
        .map_err(|e| ApiError::param(format!("httpreply unmarshal [{e}]")))?;
    if received.code != code::SUCCESS {
        let named = errors::of_code(received.code).unwrap_or(errors::INTERNAL_ERROR);
        return Err(ApiError::param(format!(
            "httpreply code[{}] err[{named}] msg[{}]",
            received.code, received.msg
        )));
    }
    Ok(received.data.unwrap_or_default())
}

/// Fetches what has changed again and again while this master is a follower. Runs until it is aborted.
pub async fn keep_fresh(master: Arc<Master>, client: Arc<Client>) {
    master.env.sleep(FIRST_ROUND_AFTER).await;
    // Term and number of the last change.
    let mut last = (0, 0);
    // The request for deltas has a body, for which an overloaded leader may have no room.
    let mut wants_deltas = true;
    loop {
        let began = master.env.now();
        match master.leadership() {
            Leadership::Leader { ready, .. } => {
                if ready && !master.live().reports.presumes(began.0) {
                    master.followed.retain(began, |_| false);
                }
                last = (0, 0);
            }
            Leadership::Follower { leader: Some(leader) } => {
                // A request to a frozen leader would outlast the views that this master serves.
                let fetched = tokio::select! {
                    biased;
                    fetched = fetch(&master, &client, &leader, &mut last, wants_deltas) => fetched,
                    () = is_replaced(&master, &leader) => continue,
                };
                wants_deltas = fetched.is_ok();
                if let Err(why) = fetched {
                    tracing::debug!(leader, why, "failed to fetch partition views from the leader");
                }
            }
            Leadership::Follower { leader: None } => {}
        }
        let (state, wall) = (master.state(), master.env.wall().0);
        let stays = |id| state.volumes.get(&id).is_some_and(|volume| is_shown(volume, wall));
        master.followed.retain(began, stays);
        master.env.clock.sleep_until(began + limits::CHECK_INTERVAL).await;
    }
}

/// Returns when another master is known to lead.
async fn is_replaced(master: &Master, old: &str) {
    let has_successor = |it: &Leadership| match it {
        _ if mutant!("a follower waits for a frozen leader") => false,
        Leadership::Leader { .. } => true,
        Leadership::Follower { leader } => leader.as_ref().is_some_and(|it| it != old),
    };
    if master.watch_leadership().wait_for(has_successor).await.is_err() {
        std::future::pending().await
    }
}

const FIRST_ROUND_AFTER: Duration = Duration::from_secs(1);

async fn fetch(
    master: &Master,
    client: &Client,
    leader: &str,
    last: &mut (u64, u64),
    wants_deltas: bool,
) -> Result<(), String> {
    loop {
        let (term, since) = *last;
        let target = format!("{CHANGED}?term={term}&since={since}");
        let asked = master.env.now();
        let mut request = Request::get(&target).header(HOST, leader);
        if let Some(vouched) = guard::vouch_for_this_master(&master.state(), &target) {
            request = request.header(guard::VOUCHED, vouched);
        }
        let large = if wants_deltas { master.followed.large() } else { Vec::new() };
        let known = Known::from_iter(
            large.iter().flat_map(|it| it.pieces()).map(|it| (it.hash(), it.clone())),
        );
        let hashes = match large.is_empty() {
            true => Body::empty(),
            false => serde_json::Value::from_iter(known.keys().copied()).to_string().into(),
        };
        let request = request.body(hashes).map_err(|e| e.to_string())?;
        let deadline = asked + FOLLOWER_FETCH_TIMEOUT;
        let (status, body) = client
            .ask(leader, request, limits::HTTP_REPORT_BYTES_MAX, deadline)
            .await
            .map_err(|e| e.to_string())?;
        if status != StatusCode::OK {
            return Err(format!("status {status}"));
        }
        let changed: Changed = data_of(&body).map_err(|fault| fault.to_string())?;
        let Changed { term, until, is_all, .. } = changed;
        take(master, changed, known, asked).map_err(|fault| fault.to_string())?;
        *last = (term, until);
        if is_all {
            return Ok(());
        }
    }
}

/// Whether followers show a volume: a deleted one only after its deletion delay, as in v3.5.3.
fn is_shown(volume: &Volume, wall_nanos: i64) -> bool {
    !volume.is_deleted() || (volume.forbidden && volume.delete_exec_time.unix_nanos() < wall_nanos)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_no_view_is_refused_with_the_text_of_v3_5_3() {
        let error = |reply: &[u8]| received(reply).unwrap_err();
        assert_eq!(
            error(b"x"),
            ApiError::param(
                "httpreply unmarshal [invalid character 'x' looking for beginning of value]"
            )
        );
        assert_eq!(
            error(br#"{"code":7,"msg":"vol not exists","data":null}"#),
            ApiError::param("httpreply code[7] err[vol not exists] msg[vol not exists]")
        );
    }
}
