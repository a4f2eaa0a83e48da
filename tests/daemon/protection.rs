//! Rights are switched on step by step, on a running group of masters.

use crate::ask::{leader, started};
use crate::http::{Request, call};
use crate::masters::Masters;
use cfs_master::env::tokio::production;
use serde_json::{Map, Value, json};
use std::process::Command;
use std::time::Duration;

const NET: u8 = 83;

/// `cfs-master ctl`: whether it succeeds, and what it prints.
fn ctl(addr: &str, token: &str, words: &[&str]) -> (bool, String) {
    let program = env!("CARGO_BIN_EXE_cfs-master");
    let mut asked = Command::new(program);
    asked.args(["ctl", "--addr", addr]).args(words).env("CFS_TOKEN", token);
    let done = asked.output().unwrap();
    let said = [done.stdout, done.stderr].concat();
    (done.status.success(), String::from_utf8_lossy(&said).trim().to_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rights_are_enforced_behind_every_master_and_changes_have_a_name() {
    let masters =
        Masters::new(NET, 3, Map::from_iter([("prof".to_owned(), json!(17020))])).unwrap();
    let mut masters = started(masters).await;
    let first = leader(&masters).await;
    let follower = masters.addr(masters.ids().find(|i| *i != first).unwrap());
    let done = |token: &str, words: &[&str]| {
        let (good, said) = ctl(&follower, token, words);
        assert!(good, "{words:?}: {said}");
        said
    };
    let token = done("", &["token", "create", "anna", "--role", "admin", "--days", "9"]);
    assert!(done(&token, &["whoami"]).contains("credentials: token anna\nroles: admin"));
    assert!(!ctl(&follower, "", &["protect", "enforce"]).0, "nobody could take it back");
    done(&token, &["protect", "warn"]);
    done("", &["settings"]);
    assert!(done(&token, &["protect"]).starts_with("warn: "));
    done(&token, &["protect", "enforce"]);
    let env = production();
    for i in masters.ids() {
        let request = |target, token: &str| {
            let headers = match token {
                "" => vec![
                    // What anybody can write is no proof.
                    ("x-forwarded-for".to_owned(), format!("127.0.{NET}.{first}")),
                    ("x-cfs-vouched".to_owned(), "00\tmaster".to_owned()),
                ],
                token => vec![
                    ("authorization".to_owned(), format!("Bearer {token}")),
                    ("x-forwarded-for".to_owned(), "10.9.8.7".to_owned()),
                ],
            };
            Request { method: "GET", target, headers, body: None }
        };
        let answer = |target, token| {
            let (env, addr) = (env.clone(), masters.addr(i));
            let request = request(target, token);
            async move { call(&env, &addr, &request, Duration::from_secs(20)).await }
        };
        let freeze = "/cluster/freeze?enable=true";
        assert_eq!(answer(freeze, "").await["body"]["code"], 57, "master {i}");
        assert_eq!(answer(freeze, &token).await["body"]["code"], 0, "master {i}");
        for (token, status) in [("", 403), (&token, 200)] {
            let (prof, asked) =
                (format!("127.0.{NET}.{i}:17020"), request("/loglevel/set?level=info", token));
            assert_eq!(call(&env, &prof, &asked, Duration::from_secs(20)).await["status"], status);
        }
        assert_eq!(answer("/dataNode/get?addr=127.0.0.1:17310", "").await["body"]["code"], 12);
    }
    let said = ctl(&follower, &token, &["token", "withdraw", "anna"]).1;
    assert!(said.contains("without an admin"), "{said}");
    done(&token, &["grant", "--address", "127.0.0.0/8", "--role", "reader"]);
    assert!(
        done("", &["settings", "--changed"]).contains("by token anna from 10.9.8.7, as 127.0.")
    );
    let audit = done("", &["whoami"]) + &done(&token, &["audit", "--who", "anna"]);
    assert!(audit.contains("token anna from 127.0."), "{audit}");
    assert!(audit.contains("/cluster/freeze enable=true"), "{audit}");
    assert!(done(&token, &["audit", "--who", "10.9.8.7"]).contains("/cluster/freeze"));

    // Who lost all tokens says so in the configuration of the masters.
    masters.extra.insert("protectionOff".into(), Value::from("true"));
    for i in masters.ids() {
        masters.kill(i).await;
        masters.start(i).unwrap();
    }
    leader(&masters).await;
    done("", &["token", "create", "ben", "--role", "admin"]);
    let file = masters.dir.path().join(format!("m{first}/log/master/audit.log"));
    let lines = std::fs::read_to_string(file).unwrap();
    assert!(lines.contains("token anna from 127.0.") && lines.contains("ERR: nil"), "{lines}");
    assert!(!lines.contains(&token), "{lines}");
}
