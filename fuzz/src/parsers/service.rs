//! Requests to a whole simulated master with nodes and volumes.

use super::parts;
use super::site::{self, Site, json_body, message};
use base64::prelude::{BASE64_STANDARD, Engine};
use cfs_master::api::access::auth;
use cfs_master::api::auth_key;
use cfs_master::state::invariants;
use cfs_sim::run::setup::options::Options;
use cfs_sim::run::{Cluster, master_addr};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use std::time::Duration;

/// The service key, and that of sessions.
const KEY: &[u8] = b"0123456789abcdef";
/// After a change the leader's rounds get this long to act on it.
const SETTLING: Duration = Duration::from_millis(500);

async fn get(site: &Site, target: &str) -> Value {
    let request = format!("GET {target} HTTP/1.1\r\n\r\n");
    json_body(&site.exchange(&master_addr(0), request.as_bytes(), true).await)
}

async fn start(site: &Site) -> Cluster {
    let options = Options { masters: 1, data_nodes: 4, meta_nodes: 4, ..Options::calm() };
    let cluster = Cluster::new(site.world.clone(), &options);
    cluster.configure(&json!({"masterServiceKey": BASE64_STANDARD.encode(KEY)}));
    cluster.start_all();
    site.world.sleep(Duration::from_secs(20)).await;
    for volume in ["vol1&enableQuota=true", "locked&authenticate=true"] {
        let reply =
            get(site, &format!("/admin/createVol?owner=owner1&capacity=20&name={volume}")).await;
        assert_eq!(reply["code"], 0, "{reply}");
    }
    site.world.sleep(Duration::from_secs(7)).await;
    cluster
}

/// After the request the master still runs, and its records are consistent.
async fn survives(site: &Site, request: impl AsyncFnOnce() -> String) -> String {
    let cluster = site.cluster.get_or_init(|| start(site)).await;
    let state = || cluster.master(0).expect("the master runs").state();
    let before = state().applied;
    let response = request().await;
    assert!(!response.contains("the handler of /"), "it has panicked: {response}");
    if state().applied != before {
        site.world.sleep(SETTLING).await;
        for check in [
            invariants::counters_cover_ids,
            invariants::references_hold,
            invariants::hosts_are_distinct,
            invariants::meta_ranges_tile,
            invariants::keys_belong_to_users,
            invariants::indexes_equal_recount,
        ] {
            check(&state()).expect("consistent records");
        }
    }
    response
}

/// The bytes of a connection. Two line feeds stand for the end of a head with the right length.
pub fn http(input: &[u8]) {
    site::run(input, |site, input| Box::pin(send(site, input)));
}

async fn send(site: &Site, input: &[u8]) {
    let request = match input.windows(2).position(|it| it == b"\n\n") {
        Some(at) => message(&input[..at], &input[at + 2..]),
        None => input.to_vec(),
    };
    let response =
        survives(site, async || site.exchange(&master_addr(0), &request, true).await).await;
    // An operation that outlasts the timeout has sent only the probe.
    assert!(response.bytes().zip(*b"HTTP/1.").all(|(a, b)| a == b), "{response}");
}

/// A line of variables, then a query. Both schemas give data or errors.
pub fn graphql(input: &[u8]) {
    site::run(input, |site, input| Box::pin(query(site, input)));
}

async fn query(site: &Site, input: &[u8]) {
    let [variables, query] = parts(input);
    let variables: Value = serde_json::from_slice(variables).unwrap_or_default();
    let body = json!({"query": String::from_utf8_lossy(query), "variables": variables}).to_string();
    for path in ["/api/cluster", "/api/user"] {
        let post =
            async || site.post(&master_addr(0), path, "_user_key: root", body.as_bytes()).await;
        let reply = json_body(&survives(site, post).await);
        assert!(!reply["data"].is_null() || !reply["errors"].is_null(), "{reply}");
    }
}

/// Lines with capabilities, a ticket and a request. Each is encoded, and replaces the `$` of the next.
/// A ticket opens a volume only if it has the master's key and names the volume.
pub fn ticket(input: &[u8]) {
    site::run(input, |site, input| Box::pin(present(site, input)));
}

async fn present(site: &Site, input: &[u8]) {
    let sealed =
        |payload: &[u8], key| auth::message::encode(payload, key, 1, [2; 16]).expect("a valid key");
    assert_eq!(auth::message::decode(&sealed(input, KEY), KEY).unwrap_or_default(), input);
    let [caps, ticket, request] = parts(input).map(String::from_utf8_lossy);
    let ticket = ticket.replacen('$', &BASE64_STANDARD.encode(&*caps), 1);
    for key in [KEY, b"fedcba9876543210"] {
        let open = async || {
            let now = sealed(&site.caller.wall().secs().to_le_bytes(), KEY);
            let request =
                request.replacen("NOW", &now, 1).replacen('$', &sealed(ticket.as_bytes(), key), 1);
            let token =
                utf8_percent_encode(&BASE64_STANDARD.encode(request), NON_ALPHANUMERIC).to_string();
            let form = format!("name=locked&authKey={}&Token={token}", auth_key("owner1"));
            let header = "Content-Type: application/x-www-form-urlencoded";
            site.post(&master_addr(0), "/client/vol", header, form.as_bytes()).await
        };
        let reply = json_body(&survives(site, open).await);
        let may_name_it = caps.contains(":locked:") || caps.contains("\\u");
        assert!(reply["code"] != 0 || (key == KEY && may_name_it), "{reply}");
        if key == KEY && input == include_bytes!("../../corpus/ticket/valid") {
            assert_eq!(reply["code"], 0, "{reply}");
        }
    }
}
