//! Requests that say more, or something else, than their route reads.

mod ecosystem;
mod graphql;

use crate::bench::{Bench, Sent};
use cfs_master::api::routing::route::{Effect, Route, Type};
use cfs_master::api::routing::table::routes;
use cfs_master::limits;
use http::{Method, StatusCode};
use md5::{Digest, Md5};
use serde_json::{Value, json};

const VOLUME: &str = "vol1";

fn sent(path: &str, params: &[(&str, &str)]) -> Sent {
    let params = params.iter().map(|(name, value)| (name.to_string(), value.to_string()));
    Sent { params: params.collect(), ..Sent::get(path) }
}

fn posted(path: &str, body: String) -> Sent {
    Sent { method: Method::POST, body: Some(body), ..Sent::get(path) }
}

fn auth_key(bench: &Bench) -> String {
    let owner = bench.running.master.state().volume_by_name(VOLUME).unwrap().owner.clone();
    Md5::digest(owner).iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Each change has an entry in the audit record.
async fn changes(bench: &Bench) -> Value {
    bench.ask(&sent("/audit", &[("format", "json")])).await.json()["data"].take()
}

async fn refusal(bench: &Bench, asked: &Sent) -> String {
    let before = changes(bench).await;
    let reply = bench.ask(asked).await.json();
    assert_ne!(reply["code"], 0, "{}: {reply}", asked.path);
    assert_eq!(changes(bench).await, before, "{}", asked.path);
    reply["msg"].as_str().unwrap().to_owned()
}

/// A request that the route would act on, as far as its table entry tells.
fn acting(bench: &Bench, route: &Route) -> Sent {
    let value = |name: &str, kind: Type| match (name, kind) {
        ("name", _) => VOLUME.to_owned(),
        ("authKey", _) => auth_key(bench),
        (_, Type::Bool) => "true".to_owned(),
        _ => "1".to_owned(),
    };
    let needed = route.params().filter(|it| it.required || Some(it.name) == route.acts_with);
    let params = needed.map(|it| (it.name.to_owned(), value(it.name, it.kind))).collect();
    Sent { method: route.methods[0].clone(), params, ..Sent::get(route.path) }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_route_acts_on_a_request_for_a_dry_run() {
    let bench = Bench::start(232, json!({})).await;
    let before = changes(&bench).await;
    let spellings = [
        ("plan", "true"),
        ("Plan", "1"),
        ("dryRun", "true"),
        ("dry-run", ""),
        ("DRY_RUN", "All"),
        ("preview", "yes"),
        ("simulate", "on"),
        ("noop", "1"),
        ("whatIf", "true"),
        ("checkOnly", "true"),
    ];
    let mut asked = 0;
    for route in routes().filter(|it| it.effect == Effect::Change && it.handler.is_some()) {
        let plain = acting(&bench, route);
        let mut forms = Vec::new();
        for (name, value) in spellings {
            let mut in_query = plain.clone();
            in_query.params.push((name.to_owned(), value.to_owned()));
            forms.push((in_query, None));
        }
        for body in [r#"{"dryRun": true}"#, "dry_run=true"] {
            forms.push((Sent { body: Some(body.to_owned()), ..plain.clone() }, None));
        }
        forms.push((plain, Some(("x-dry-run", "true"))));
        for (request, header) in forms {
            let shows_plan = ["plan", "dryRun"].iter().any(|offered| {
                route.params().any(|it| it.name == *offered)
                    && request.params.last().is_some_and(|(name, _)| name == offered)
            });
            let answer = bench.ask_with(&request, header.as_slice()).await;
            let said = String::from_utf8_lossy(&answer.body);
            let only_reads = route.unless.is_some_and(|it| it.values.contains(&""));
            assert!(shows_plan || only_reads || said.contains("dry run"), "{request:?}: {said}");
            asked += 1;
        }
    }
    assert!(asked > 1_000, "{asked}");
    assert_eq!(changes(&bench).await, before);
    assert!(!bench.running.master.state().volume_by_name(VOLUME).unwrap().is_deleted());
    bench.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_not_understood_is_refused_or_named() {
    let bench = Bench::start(233, json!({})).await;
    let key = auth_key(&bench);
    let update = |more| sent("/vol/update", &[("name", VOLUME), ("authKey", &key), more]);
    let said = refusal(&bench, &update(("capacty", "500"))).await;
    assert!(said.contains("did you mean capacity?"), "{said}");

    let freeze = sent("/cluster/freeze", &[("enable", "true"), ("colour", "red")]);
    let reply = bench.ask(&freeze).await.json();
    assert_eq!(reply["code"], 0, "{reply}");
    assert_eq!(reply["warning"], "ignored: the unknown parameter \"colour\"");
    let of_cubefs = bench.ask_with(&freeze, &[("user-agent", "cubefs-sdk/3.5.3")]).await.json();
    assert_eq!((&of_cubefs["code"], of_cubefs.get("warning")), (&json!(0), None));

    // Without its prefix the rule would expire every object.
    let rule =
        json!({"ID": "r", "Status": "Enabled", "Prefix": "logs/", "Expiration": {"Days": 1}});
    let rules = json!({"VolName": VOLUME, "Rules": [rule]}).to_string();
    let said = refusal(&bench, &posted("/s3/setLifecycle", rules)).await;
    assert!(said.contains("Rules.Prefix"), "{said}");
    bench.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lists_and_texts_are_bounded_and_texts_stay_text() {
    let bench = Bench::start(93, json!({})).await;
    let many = |item: &str| vec![item; 300_000].join(",");
    let rules = format!(r#"{{"VolName":"{VOLUME}","Rules":[{}]}}"#, many("{}"));
    let said = refusal(&bench, &posted("/s3/setLifecycle", rules)).await;
    assert!(said.contains("50000"), "{said}");

    let path = |n| json!({"FullPath": format!("/d{n}"), "RootInode": n + 2, "PartitionId": 1});
    let paths: Value = (0..=limits::QUOTA_PATHS_MAX).map(path).collect();
    let mut quota = posted("/quota/create", paths.to_string());
    quota.params.push(("name".to_owned(), VOLUME.to_owned()));
    let said = refusal(&bench, &quota).await;
    assert!(said.contains("100 directories"), "{said}");

    let mute = |reason| sent("/mute", &[("code", "NODE_DOWN"), ("for", "2d"), reason]);
    let long = "x".repeat(limits::TEXT_BYTES_MAX + 1);
    let said = refusal(&bench, &mute(("reason", &long))).await;
    assert!(said.contains("the limit is 4096"), "{said}");
    let zone = "z".repeat(limits::ZONE_NAME_BYTES_MAX + 1);
    let node = sent("/metaNode/add", &[("addr", "127.0.93.9:17210"), ("zoneName", &zone)]);
    assert!(refusal(&bench, &node).await.contains("the limit is 255"));

    bench.ask(&mute(("reason", "late\x1b[2J\nOK: forged"))).await;
    let health = bench.ask(&sent("/health", &[("format", "text")])).await.body;
    let health = String::from_utf8_lossy(&health);
    assert!(health.contains("forged"), "{health}");
    assert!(!health.contains('\x1b') && !health.contains("\nOK: forged"), "{health}");
    bench.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_backup_has_an_error_status() {
    let bench = Bench::start(94, json!({})).await;
    let grant = sent("/right/grant", &[("token", "anna"), ("role", "admin"), ("format", "json")]);
    let token = bench.ask(&grant).await.json()["data"].as_str().map(str::to_owned);
    let enforce = sent("/protection/set", &[("mode", "enforce"), ("force", "true")]);
    bench.ask(&Sent { token: token.clone(), ..enforce }).await;
    assert_eq!(bench.ask(&Sent::get("/backup")).await.status, StatusCode::FORBIDDEN);
    let given = bench.ask(&Sent { token, ..Sent::get("/backup") }).await;
    assert_eq!((given.status, &*given.content_type), (StatusCode::OK, "application/gzip"));
    bench.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_autopilot_of_an_import_does_not_balance_and_refuses_bad_orders() {
    let bench = Bench::start(96, json!({"autopilot": "all"})).await;
    let long = "x".repeat(257);
    let orders: [(&str, &[(&str, &str)]); 14] = [
        ("run", &[("format", "xml"), ("duty", "heal")]),
        ("set", &[("duty", "heel"), ("mode", "on")]),
        ("set", &[("mode", "yes"), ("duty", "heal")]),
        ("set", &[("wait", "59s"), ("duty", "balance"), ("mode", "on")]),
        ("set", &[("wait", "8d")]),
        ("set", &[("nodeCopies", "0")]),
        ("set", &[("diskCopies", "65")]),
        ("set", &[("balanceGiB", "1073741825")]),
        ("set", &[("window", "22:00-24:01")]),
        ("hold", &[("for", "31d")]),
        ("hold", &[("reason", &long)]),
        ("approve", &[("node", "127.0.0.1:1")]),
        ("plan", &[("add", "1001")]),
        ("plan", &[("zone", "nowhere"), ("add", "1")]),
    ];
    for (order, params) in orders {
        let said = refusal(&bench, &sent(&format!("/autopilot/{order}"), params)).await;
        assert!(said.contains(params[0].0), "{said}");
    }
    let status = bench.ask(&sent("/autopilot", &[("format", "json")])).await.json();
    assert_eq!(status["data"]["Settings"]["Modes"]["balance"], "advise", "{status}");

    bench.ask(&sent("/autopilot/hold", &[("reason", "a\x1b[2Jb")])).await;
    let shown = bench.ask(&sent("/autopilot", &[])).await.body;
    assert!(String::from_utf8_lossy(&shown).contains("2Jb") && !shown.contains(&0x1b), "{shown:?}");
    assert!(changes(&bench).await.to_string().contains("/autopilot/hold"));
    bench.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_permission_that_is_not_understood_erases_none() {
    let bench = Bench::start(98, json!({})).await;
    let user = json!({"id": "anna", "type": 3}).to_string();
    assert_eq!(bench.ask(&posted("/user/create", user)).await.json()["code"], 0);
    let update = |mut body: Value| {
        (body["user_id"], body["volume"]) = ("anna".into(), VOLUME.into());
        posted("/user/updatePolicy", body.to_string())
    };
    let read_only = "perm:builtin:ReadOnly";
    assert_eq!(bench.ask(&update(json!({"policy": [read_only]}))).await.json()["code"], 0);
    for body in [
        json!({"policy": ["perm:builtin:Readonly"]}),
        json!({"policy": ["perm:builtin:Readonly", "action:oss:GetObject"]}),
        json!({"policy": ["perm:builtin:NotWritable"]}),
        json!({"policy": ["perm:builtin:Writable"], "subdir": "/photos"}),
        json!({"polcy": [read_only]}),
    ] {
        refusal(&bench, &update(body)).await;
    }
    let query = r#"mutation{updateUserPolicy(userID:"anna",volume:"vol1",subdir:"/photos",policy:["perm:builtin:Writable"]){user_id}}"#;
    let asked = posted("/api/user", json!({ "query": query }).to_string());
    let reply = bench.ask_with(&asked, &[("_user_key", "root")]).await.json();
    assert!(reply["errors"].to_string().contains("subdir has no effect"), "{reply}");
    let reply = bench.ask(&update(json!({"policy": [read_only, "perm:new"]}))).await.json();
    assert_eq!(reply["data"]["policy"]["authorized_vols"][VOLUME], json!([read_only]));
    assert!(reply["warning"].as_str().unwrap().contains("perm:new"), "{reply}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_sdk_gets_its_own_code_for_an_existing_volume() {
    let bench = Bench::start(99, json!({})).await;
    let create =
        sent("/admin/createVol", &[("name", VOLUME), ("owner", "anna"), ("capacity", "10")]);
    for (agent, code) in [("curl/8.0", 1), ("cubefs-sdk/3.5.3 (commit 1)", 14)] {
        let reply = bench.ask_with(&create, &[("user-agent", agent)]).await.json();
        assert!(
            reply["code"] == code && reply["msg"].to_string().contains("duplicate vol"),
            "{reply}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_caller_without_the_role_may_not_send_a_large_body() {
    let bench = Bench::start(97, json!({})).await;
    let mut tokens = Vec::new();
    for role in ["reader", "node", "admin"] {
        let grant = sent("/right/grant", &[("token", role), ("role", role), ("format", "json")]);
        tokens.push(bench.ask(&grant).await.json()["data"].as_str().map(str::to_owned));
    }
    let enforce = sent("/protection/set", &[("mode", "enforce"), ("format", "json")]);
    let reply = bench.ask(&Sent { token: tokens[2].clone(), ..enforce }).await.json();
    assert_eq!(reply["code"], 0, "{reply}");
    let report = || posted("/dataNode/response", " ".repeat(limits::http_body_bytes_free() + 1));
    for (token, is_refused) in [(None, true), (tokens[0].clone(), true), (tokens[1].clone(), false)]
    {
        let status = bench.ask(&Sent { token, ..report() }).await.status;
        assert_eq!(status == StatusCode::FORBIDDEN, is_refused);
    }
}

#[tokio::test]
async fn a_zone_cannot_differ_from_another_only_in_case() {
    let bench = Bench::start(235, json!({})).await;
    let node = |addr, zone| sent("/metaNode/add", &[("addr", addr), ("zoneName", zone)]);
    assert_eq!(bench.ask(&node("127.0.235.250:17210", "east")).await.json()["code"], 0);
    let said = bench.ask(&node("127.0.235.251:17210", "East")).await.json();
    assert!(said["msg"].as_str().unwrap().contains("differs only in case"), "{said}");
}
