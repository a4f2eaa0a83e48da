//! Masters that speak TLS with each other and with callers.

use crate::ask::{get, leader, started};
use crate::masters::Masters;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use serde_json::{Map, Value, json};
use std::path::Path;
use std::process::Command;

const NET: u8 = 84;
const PORT: u16 = 17443;

/// Writes `ca`, and `NAME.cert` and `NAME.key` for each name with its host.
fn issue(dir: &Path, names: &[(String, String)]) {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    std::fs::write(dir.join("ca"), ca.pem()).unwrap();
    for (name, host) in names {
        let key = KeyPair::generate().unwrap();
        let params = CertificateParams::new(vec![host.clone()]).unwrap();
        let certificate = params.signed_by(&key, &ca).unwrap();
        std::fs::write(dir.join(format!("{name}.cert")), certificate.pem()).unwrap();
        std::fs::write(dir.join(format!("{name}.key")), key.serialize_pem()).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn masters_reach_each_other_and_callers_over_tls() {
    let mut masters = Masters::new(NET, 3, Map::new()).unwrap();
    let dir = masters.dir.path().to_owned();
    // One certificate would do for each; here all masters share theirs.
    let mut names = vec![("web".to_owned(), "web1.example".to_owned())];
    names.extend(masters.ids().map(|i| (format!("m{i}"), format!("127.0.{NET}.{i}"))));
    issue(&dir, &names);
    let at = |name: &str| Value::from(dir.join(name).display().to_string());
    let tls = |masters: &mut Masters, i: usize, how: &str| {
        let keys = json!({"tlsCert": at(&format!("m{i}.cert")), "tlsKey": at(&format!("m{i}.key")),
            "tlsCa": at("ca"), "tlsListen": PORT, "tlsMasters": how});
        masters.extra = keys.as_object().unwrap().clone();
    };
    for i in masters.ids() {
        tls(&mut masters, i, "on");
        masters.start(i).unwrap();
    }
    let first = leader(&masters).await;
    let follower = masters.ids().find(|i| *i != first).unwrap();
    let ctl = |port: u16, words: &[&str]| {
        let mut asked = Command::new(env!("CARGO_BIN_EXE_cfs-master"));
        asked
            .args(["ctl", "--addr", &format!("127.0.{NET}.{follower}:{port}"), "--ca"])
            .arg(dir.join("ca"));
        let done = asked.args(words).output().unwrap();
        String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned()
    };
    let (cert, key) = (dir.join("web.cert"), dir.join("web.key"));
    let web = ["--cert", cert.to_str().unwrap(), "--key", key.to_str().unwrap()];
    let granted = ctl(PORT, &["grant", "--certificate", "web1.example", "--role", "operator"]);
    assert!(granted.contains("now has the operator role"), "{granted}");
    for port in [PORT, 17010] {
        let said = ctl(port, &[&["whoami"][..], &web].concat());
        assert!(said.contains("credentials: certificate web1.example\nroles: operator"), "{said}");
    }
    let plain = format!("127.0.{NET}.{first}");
    assert_eq!(get(&format!("{plain}:17010"), "/admin/getIp").await["code"], 0);
    assert!(
        get(&format!("{plain}:{PORT}"), "/admin/getIp").await.to_string().contains("requires TLS")
    );

    // One after the other they take nothing else any more.
    for i in masters.ids() {
        masters.kill(i).await;
        tls(&mut masters, i, "only");
        masters.start(i).unwrap();
        leader(&masters).await;
    }
    let members = get(&masters.addr(first), "/get/raftStatus").await;
    assert_eq!(members["code"], 0, "{members}");
}

#[tokio::test]
async fn a_master_without_its_key_does_not_start() {
    let mut masters = Masters::new(NET + 1, 1, Map::new()).unwrap();
    issue(masters.dir.path(), &[("m1".to_owned(), "127.0.85.1".to_owned())]);
    let at = |name: &str| masters.dir.path().join(name).display().to_string();
    let keys = json!({"tlsCert": at("m1.cert"), "tlsKey": at("lost.key")});
    masters.extra = keys.as_object().unwrap().clone();
    masters.start(1).unwrap();
    let ended = masters.running.get_mut(&1).unwrap().wait().await.unwrap();
    assert!(!ended.success());
    assert!(masters.printed(1).contains("lost.key: "), "{}", masters.printed(1));
    masters.extra.clear();
    masters.running.clear();
    started(masters).await;
}
