//! An ordinary user aims every top-level field of GraphQL at what belongs to others.

use super::{VOLUME, posted};
use crate::bench::Bench;
use cfs_master::master::access::users::password_hash;
use regex::{Captures, Regex};
use serde_json::{Value, json};

const SCHEMAS: [(&str, &str); 2] = [
    ("/api/cluster", include_str!("../../../src/api/graphql/cluster.graphql")),
    ("/api/user", include_str!("../../../src/api/graphql/user.graphql")),
];
const ACCESS_KEY: &str = "GuestAccessKey01";
const PASSWORD: &str = "of guests";
const SECRET_KEY: &str = "GuestSecretKey012345678901234567";

/// The name, path and document of each field.
fn fields() -> Vec<(String, &'static str, String)> {
    let argument = |it: &Captures| {
        let value = match (&it[1], &it[2]) {
            ("volume", _) => json!(VOLUME),
            ("accessKey", _) => json!(ACCESS_KEY),
            ("password", _) => json!(password_hash(PASSWORD)),
            ("subdir", _) => json!(""),
            ("policy", _) => json!(["perm:builtin:Writable"]),
            (_, "string!") => json!("guest"),
            (_, "bool!") => json!(true),
            _ => json!(1),
        };
        format!("{}: {value}", &it[1])
    };
    let declared = Regex::new(r"(\w+): ([^,)]+)").unwrap();
    let mut all = Vec::new();
    for (path, schema) in SCHEMAS {
        for root in ["Query", "Mutation"] {
            let (_, rest) = schema.split_once(&format!("type {root} {{\n")).unwrap();
            for line in rest.lines().take_while(|it| *it != "}") {
                let (call, result) = line.trim().rsplit_once(": ").unwrap();
                let keys = if result.contains("UserInfo") { "access_key secret_key" } else { "" };
                let name = call.split('(').next().unwrap().to_owned();
                let call = declared.replace_all(call, argument);
                all.push((
                    name,
                    path,
                    format!("{}{{{call}{{__typename {keys}}}}}", root.to_lowercase()),
                ));
            }
        }
    }
    all
}

/// The fields that the user may call. None shows a key of the guest.
async fn allowed(bench: &Bench, user: &str) -> Vec<String> {
    let refusal = Regex::new("permission|onwer|not found by you").unwrap();
    let mut allowed = Vec::new();
    for (name, path, query) in fields() {
        let request = posted(path, json!({ "query": query }).to_string());
        let reply = bench.ask_with(&request, &[("_user_key", user)]).await.json();
        let text = reply.to_string();
        assert!(!text.contains(ACCESS_KEY) && !text.contains(SECRET_KEY), "{query}: {text}");
        match &reply["errors"] {
            Value::Null => allowed.push(name),
            _ => assert!(refusal.is_match(&text), "{query}: {text}"),
        }
    }
    allowed
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_ordinary_user_sees_no_foreign_key_and_changes_only_its_own_volumes() {
    let bench = Bench::start(231, json!({})).await;
    for user in [
        json!({"id": "guest", "type": 3, "ak": ACCESS_KEY, "sk": SECRET_KEY, "pwd": PASSWORD}),
        json!({"id": "stranger", "type": 3}),
    ] {
        assert_eq!(bench.ask(&posted("/user/create", user.to_string())).await.json()["code"], 0);
    }
    assert_eq!(allowed(&bench, "stranger").await, ["validatePassword"]);
    let owner = bench.running.master.state().volume_by_name(VOLUME).unwrap().owner.clone();
    assert_eq!(
        allowed(&bench, &owner).await,
        ["validatePassword", "removeUserPolicy", "updateUserPolicy"]
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_chosen_password_opens_the_console() {
    let bench = Bench::start(230, json!({})).await;
    let post = async |path, body: Value| bench.ask(&posted(path, body.to_string())).await.json();
    let is_valid = async |user: &str, password| {
        let hash = password_hash(password);
        let query = format!("{{validatePassword(userID:{user:?},password:{hash:?}){{user_id}}}}");
        let request = posted("/api/user", json!({"query": query}).to_string());
        bench.ask_with(&request, &[("_user_key", "root")]).await.json()["errors"].is_null()
    };
    assert_eq!(post("/user/create", json!({"id": "guest", "type": 3})).await["code"], 0);
    for (user, default) in [("root", "CubeFSRoot"), ("guest", "CubeFSUser")] {
        assert!(!is_valid(user, default).await);
        let changed = post("/user/update", json!({"user_id": user, "password": PASSWORD})).await;
        assert_eq!(changed["code"], 0);
        assert!(is_valid(user, PASSWORD).await && !is_valid(user, default).await);
    }
    let more = json!({"user_id": "root", "password": PASSWORD, "type": 3});
    assert_ne!(post("/user/update", more).await["code"], 0);
}
