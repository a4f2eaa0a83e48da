//! Every route with every role and without one, in each mode, and what is kept of the changes.

use crate::bench::{Bench, Sent};
use cfs_master::api::access::guard::vouch_for_this_master;
use cfs_master::api::routing::route::{Effect, Route};
use cfs_master::api::routing::table::routes;
use cfs_master::model::{Counter, Volume};
use http::Method;
use md5::{Digest, Md5};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// Code of `no permission`.
const REFUSED: i64 = 57;

/// The table of docs/operating/access-control.md: each role, and the roles of the routes that it may ask.
const MAY: [(&str, &str); 7] = [
    ("", "anyone"),
    ("reader", "anyone reader"),
    ("node", "anyone reader node"),
    ("owner", "anyone reader owner"),
    ("operator", "anyone reader owner object operator"),
    ("admin", "anyone reader node owner object operator admin"),
    ("object", "anyone reader node owner object"),
];
/// The volume of the owner, and one of another.
const OWN: &str = "vol1";
const OTHER: &str = "uc";

fn sent(path: &str, params: &[(&str, &str)], token: Option<&str>) -> Sent {
    Sent {
        params: params.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect(),
        token: token.map(str::to_owned),
        ..Sent::get(path)
    }
}

async fn data(bench: &Bench, path: &str, params: &[(&str, &str)], token: Option<&str>) -> Value {
    let mut params = params.to_vec();
    params.push(("format", "json"));
    let reply = bench.ask(&sent(path, &params, token)).await.json();
    assert_eq!(reply["code"], 0, "{path}: {reply}");
    reply["data"].clone()
}

/// The master refuses the caller, not the request.
async fn is_refused(bench: &Bench, route: &Route, volume: &str, token: Option<&str>) -> bool {
    let mut asked = sent(route.path, &[("name", volume)], token);
    asked.method = route.methods[0].clone();
    if let Some(member) = route.volume_in_body {
        // A parameter that the handler does not read gives no right.
        asked.params[0].1 = OWN.to_owned();
        asked.body = Some(json!({member: volume}).to_string());
    }
    let answer = bench.ask(&asked).await;
    let is_json = answer.content_type == "application/json";
    let reply = if is_json { answer.json() } else { Value::Null };
    reply["code"] == REFUSED && reply["msg"].as_str().is_some_and(|msg| msg.contains("role, which"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_role_may_do_what_the_manual_says() {
    let bench = Bench::start(71, json!({})).await;
    let mut tokens = Vec::new();
    for (role, _) in MAY {
        tokens.push(match role {
            "" => None,
            role => {
                let mut params = vec![("token", role), ("role", role)];
                params.extend((role == "owner").then_some(("volume", OWN)));
                let token = data(&bench, "/right/grant", &params, None).await;
                Some(token.as_str().unwrap().to_owned())
            }
        });
    }
    let admin = tokens[5].clone();
    let unaided = bench.ask(&sent("/protection/set", &[("mode", "enforce")], None)).await.json();
    assert_eq!(unaided["code"], 2, "who enforces rights must be an admin: {unaided}");
    // A storage node reports from another address than its own.
    let node = bench.running.master.state().data_nodes.values().next().unwrap().addr.clone();
    let mut report = sent("/dataNode/response", &[], None);
    report.body =
        Some(json!({"ID": "1", "OpCode": 64, "OperatorAddr": node, "Status": 2}).to_string());
    report.method = Method::POST;
    bench.ask(&report).await;
    let mut enforce = sent("/protection/set", &[("mode", "enforce")], admin.as_deref());
    enforce.params.push(("format".into(), "json".into()));
    let cut_off = bench.ask(&enforce).await.json();
    assert!(cut_off["msg"].as_str().unwrap().contains(&node), "{cut_off}");
    let here = ("address", "127.0.0.1");
    data(&bench, "/right/grant", &[here, ("role", "node")], None).await;
    assert_eq!(bench.ask(&enforce).await.json()["code"], 0);
    let cut_off = bench.ask(&sent("/right/revoke", &[here], admin.as_deref())).await.json();
    assert!(cut_off["msg"].as_str().unwrap().contains(&node), "{cut_off}");
    data(&bench, "/right/revoke", &[here, ("force", "true")], admin.as_deref()).await;
    let mut asked = 0;
    for mode in ["off", "warn", "enforce"] {
        let set = [("mode", mode), ("force", "true")];
        data(&bench, "/protection/set", &set, admin.as_deref()).await;
        // The first would end the mode, the second the only master's membership.
        let left_out = ["/protection/set", "/raftNode/remove"];
        for route in routes().filter(|route| !left_out.contains(&route.path)) {
            for ((role, may), token) in MAY.iter().zip(&tokens) {
                let may = may.split(' ').any(|one| one == route.role.text());
                let role_of_some = route
                    .unless
                    .filter(|it| !it.values.contains(&""))
                    .map(|unless| unless.role.text());
                // Without the parameter, the other role counts.
                let may = role_of_some.map_or(may, |needed| {
                    MAY.iter().any(|(name, all)| name == role && all.contains(needed))
                });
                let refused = is_refused(&bench, route, OWN, token.as_deref()).await;
                assert_eq!(
                    refused,
                    mode == "enforce" && !may,
                    "{mode}: {} by {role:?}",
                    route.path
                );
                asked += 1;
            }
            if route.role.text() == "owner" && mode == "enforce" {
                assert!(is_refused(&bench, route, OTHER, tokens[3].as_deref()).await, "{route:?}");
            }
        }
    }
    println!("{asked} requests with and without rights");
    let unentitled = data(&bench, "/protection", &[], admin.as_deref()).await;
    let callers = unentitled["Unentitled"].as_array().unwrap().iter();
    assert!(callers.filter(|it| it["Route"] == "/vol/delete").count() >= 3, "{unentitled}");
    bench.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_audit_record_has_each_change_and_no_secret() {
    let bench = Bench::start(72, json!({})).await;
    let grant = [("token", "anna"), ("role", "admin"), ("days", "30")];
    let anna = data(&bench, "/right/grant", &grant, None).await;
    let anna = anna.as_str().unwrap();
    let secret = anna.strip_prefix("anna.").unwrap();
    data(&bench, "/cluster/freeze", &[("enable", "true")], Some(anna)).await;
    let params = [("name", OWN), ("authKey", "cafecafecafe"), ("capacity", "900")];
    bench.ask(&sent("/vol/expand", &params, Some(anna))).await;
    let mut user = sent("/user/create", &[], Some(anna));
    user.method = http::Method::POST;
    user.body = Some(json!({"id": "ben", "type": 3, "pwd": "Pa55word", "ak": "AK00000000000001", "sk": "SK000000000000000000000000000001"}).to_string());
    assert_eq!(bench.ask(&user).await.json()["code"], 0);
    user.path = "/api/user".into();
    user.body = Some(
        json!({"query": "mutation { updateUser(password: \"Pa55word\") { user_id } }"}).to_string(),
    );
    bench.ask(&user).await;

    let all = data(&bench, "/audit", &[("since", "1h")], None).await;
    let routes: Vec<&str> =
        all.as_array().unwrap().iter().map(|it| it["Route"].as_str().unwrap()).collect();
    assert_eq!(
        routes,
        ["/right/grant", "/cluster/freeze", "/user/create"],
        "what was refused changed nothing"
    );
    assert_eq!(all[1]["By"], "token anna");
    assert_eq!((&all[1]["From"], &all[1]["Asked"]), (&json!("127.0.0.1"), &json!("enable=true")));
    let of_ben = data(&bench, "/audit", &[("who", "ben")], None).await;
    assert_eq!(of_ben, json!([]));
    let mut said = all.to_string();
    for path in ["/audit", "/right/list", "/protection", "/metrics", "/settings"] {
        said += &String::from_utf8_lossy(&bench.ask(&sent(path, &[], Some(anna))).await.body);
    }
    for secret in [secret, "Pa55word", "SK000000", "cafecafe"] {
        assert!(!said.contains(secret), "{secret} is shown: {said}");
    }
    bench.running.stop().await;
}

async fn token(bench: &Bench, role: &str, volume: &str) -> String {
    let grant = [("token", role), ("role", role), ("volume", volume)];
    data(bench, "/right/grant", &grant, None).await.as_str().unwrap().to_owned()
}

fn auth_key(volume: &Volume) -> String {
    cfs_master::go::text::hex(&Md5::digest(&volume.owner))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_read_shows_a_secret_key_to_readers_or_nodes() {
    let bench = Bench::start(236, json!({})).await;
    let others = [token(&bench, "reader", "").await, token(&bench, "node", "").await];
    let admin = token(&bench, "admin", "").await;
    let before = bench.running.master.state();
    data(&bench, "/protection/set", &[("mode", "enforce")], Some(&admin)).await;
    let state = bench.running.master.state();
    let [old_key, key] = [&before, &state].map(|state| &state.protection.as_ref().unwrap().key);
    assert_ne!(old_key, key, "anybody could read the old one");
    let volume = state.volume_by_name(OWN).unwrap();
    let params = [("name", OWN), ("authKey", &auth_key(volume)), ("user", "root")];
    let shown = data(&bench, "/client/vol", &params, Some(&admin)).await;
    assert_eq!(shown["OSSSecure"]["SecretKey"], volume.oss_secret_key);
    for route in routes().filter(|route| route.effect == Effect::Read) {
        for token in &others {
            let said = bench.ask(&sent(route.path, &params, Some(token))).await.body;
            let said = String::from_utf8_lossy(&said);
            for secret in [&volume.oss_secret_key, &state.users["root"].secret_key, key] {
                assert!(!said.contains(secret), "{route:?} shows {secret} to {token}");
            }
        }
    }
    bench.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn where_tickets_are_asked_for_nobody_gives_himself_a_role() {
    let config = json!({"authenticate": true, "masterServiceKey": "AAECAwQFBgcICQoLDA0ODw=="});
    let bench = Bench::start(237, config).await;
    let params = [("token", "eve"), ("role", "admin"), ("mode", "warn")];
    for path in ["/right/grant", "/protection/set", "/backup", "/settings/undo", "/recover"] {
        assert_eq!(bench.ask(&sent(path, &params, None)).await.json()["code"], 42, "{path}");
    }
    bench.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_role_of_an_owner_goes_with_his_volume() {
    let bench = Bench::start(238, json!({})).await;
    let master = &bench.running.master;
    let made = master.commit("test", |state, txn| {
        let model = Volume::clone(state.volume_by_name(OWN).unwrap());
        let volume =
            Volume { id: txn.alloc(Counter::Common).into(), name: "empty".into(), ..model };
        txn.put(volume.clone());
        Ok(volume)
    });
    let volume = made.await.unwrap();
    token(&bench, "admin", "").await;
    let owner = token(&bench, "owner", "empty").await;
    data(
        &bench,
        "/vol/delete",
        &[("name", "empty"), ("authKey", &auth_key(&volume))],
        Some(&owner),
    )
    .await;
    let end = Instant::now() + Duration::from_secs(120);
    while master.state().volumes.contains_key(&volume.id) {
        assert!(Instant::now() < end, "the volume stays");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let left: Vec<String> = master.state().rights.values().map(|it| it.name.clone()).collect();
    assert_eq!(left, ["admin"]);
    bench.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_audit_record_has_what_commits_nothing_and_each_request_in_one_line() {
    let bench = Bench::start(239, json!({})).await;
    let id = bench.running.master.state().data_partitions.keys().next().unwrap().to_string();
    data(&bench, "/dataPartition/load", &[("id", &id)], None).await;
    let user = json!({"id": "ben", "type": 3, "description": "a line\n".repeat(100)});
    let policy = json!({"user_id": "ben", "volume": OWN, "policy": ["perm:builtin:ReadOnly"]});
    for (path, body) in [("/user/create", user), ("/user/updatePolicy", policy)] {
        let asked = Sent { method: Method::POST, body: Some(body.to_string()), ..Sent::get(path) };
        assert_eq!(bench.ask(&asked).await.json()["code"], 0, "{path}");
    }
    let all = bench.ask(&Sent::get("/audit")).await.body;
    let all = String::from_utf8_lossy(&all);
    assert!(all.lines().count() == 3 && all.contains("/dataPartition/load"), "{all}");
    let of_volume = data(&bench, "/audit", &[("volume", OWN)], None).await;
    assert_eq!(of_volume[0]["Route"], "/user/updatePolicy");
    bench.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_warn_list_names_the_cure_and_a_browser_gets_no_role_by_its_address() {
    let bench = Bench::start(102, json!({})).await;
    let admin = token(&bench, "admin", "").await;
    let admin = Some(admin.as_str());
    data(&bench, "/protection/set", &[("mode", "warn")], admin).await;
    let freeze = sent("/cluster/freeze", &[("enable", "true")], None);
    for count in 1..=3 {
        assert_eq!(bench.ask(&freeze).await.json()["code"], 0);
        let shown = data(&bench, "/protection", &[], admin).await;
        let counted = shown["Unentitled"].as_array().unwrap();
        assert!(
            counted.iter().any(|it| it["Route"] == "/cluster/freeze" && it["Count"] == count),
            "{shown}"
        );
    }
    let cure = "cfs-master ctl grant --address 127.0.0.1 --role operator";
    assert_eq!(data(&bench, "/protection", &[], admin).await["Lacking"][0]["Cure"], cure);
    let said = data(&bench, "/protection/set", &[("mode", "enforce"), ("force", "1")], admin).await;
    assert!(said.as_str().unwrap().contains(cure), "{said}");
    data(&bench, "/right/grant", &[("address", "127.0.0.1"), ("role", "admin")], admin).await;
    assert_eq!(data(&bench, "/protection", &[], admin).await["Lacking"], json!([]));

    assert_eq!(bench.ask(&freeze).await.json()["code"], 0);
    for header in [("user-agent", "Mozilla/5.0"), ("origin", "http://other.example")] {
        for asked in [&freeze, &Sent::get("/backup")] {
            assert_eq!(bench.ask_with(asked, &[header]).await.json()["code"], REFUSED);
        }
        let read = bench.ask_with(&Sent::get("/admin/getCluster"), &[header]).await;
        assert_eq!(read.json()["code"], 0);
        let with_token = sent("/cluster/freeze", &[("enable", "true")], admin);
        assert_eq!(bench.ask_with(&with_token, &[header]).await.json()["code"], 0);
    }
    bench.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_audit_record_has_no_reads_and_names_the_real_sender() {
    let bench = Bench::start(103, json!({})).await;
    assert_eq!(bench.ask(&sent("/admin/lcnode", &[("op", "info")], None)).await.json()["code"], 0);
    data(&bench, "/protection/set", &[("mode", "off")], None).await;
    let claims = [("x-cfs-passed-on-by", "1"), ("x-forwarded-for", "10.9.9.9")];
    bench.ask_with(&sent("/cluster/freeze", &[("enable", "true")], None), &claims).await;
    let all = data(&bench, "/audit", &[], None).await;
    assert_eq!(all.as_array().unwrap().len(), 2, "{all}");
    assert!(all[1]["From"].as_str().unwrap().contains("127.0.0.1"), "{all}");
    bench.running.stop().await;
}

/// Otherwise anybody could sign a header that names another caller.
#[tokio::test(flavor = "multi_thread")]
async fn no_two_clusters_vouch_with_the_same_key_in_any_mode() {
    let mut vouchers = [Vec::new(), Vec::new()];
    for (host, vouchers) in (104..).zip(&mut vouchers) {
        let bench = Bench::start(host, json!({})).await;
        let admin = token(&bench, "admin", "").await;
        for mode in ["off", "warn", "enforce"] {
            data(&bench, "/protection/set", &[("mode", mode)], Some(&admin)).await;
            vouchers.push(vouch_for_this_master(&bench.running.master.state(), "/").unwrap());
        }
        bench.running.stop().await;
    }
    assert!(vouchers[0].iter().all(|it| !vouchers[1].contains(it)), "{vouchers:?}");
}
