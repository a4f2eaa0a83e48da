//! `check-config` passes the files with which a master starts, and no others.

use crate::ask::{PAUSE, READY_WITHIN, done, get, started, until};
use crate::masters::Masters;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, ExtendedKeyUsagePurpose, IsCa, KeyPair,
    date_time_ymd,
};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Whether `check-config` passes master 1's file, and what it prints.
fn check(lab: &Masters) -> (bool, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cfs-master"));
    let ended = command.arg("check-config").arg(lab.configure(1).unwrap()).output().unwrap();
    (ended.status.success(), String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into())
}

/// Whether master 1 comes to listen.
async fn starts(lab: &mut Masters) -> bool {
    lab.start(1).unwrap();
    loop {
        if lab.running.get_mut(&1).unwrap().try_wait().unwrap().is_some() {
            lab.running.clear();
            return false;
        }
        if get(&lab.addr(1), "/admin/getIp").await["code"] == 0 {
            lab.kill(1).await;
            return true;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Writes `NAME.cert`, `NAME.key` and `NAME.ca`, each after `lead`. Returns the keys that name them.
fn issue(dir: &Path, name: &str, lead: &str, change: impl Fn(&mut CertificateParams)) -> Value {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let (key, mut params) =
        (KeyPair::generate().unwrap(), CertificateParams::new(vec!["localhost".into()]).unwrap());
    change(&mut params);
    let file = |end: &str, pem: String| {
        let path = dir.join(format!("{name}.{end}"));
        fs::write(&path, format!("{lead}{}", pem.replace('\n', "\r\n"))).unwrap();
        path
    };
    json!({
        "tlsCert": file("cert", params.signed_by(&key, &ca).unwrap().pem()),
        "tlsKey": file("key", key.serialize_pem()),
        "tlsCa": file("ca", ca.pem()),
    })
}

fn keys(base: &Value, more: Value) -> Map<String, Value> {
    [base, &more].into_iter().flat_map(|it| it.as_object().unwrap().clone()).collect()
}

#[tokio::test]
async fn check_config_and_the_start_agree() {
    let mut lab = Masters::new(95, 2, Map::new()).unwrap();
    let dir = lab.dir.path().to_owned();
    let (good, none) = (issue(&dir, "good", "\u{feff}", |_| ()), json!({}));
    let other = issue(&dir, "other", "", |_| ());
    let server = issue(&dir, "server", "", |it| {
        it.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth]
    });
    let locked = dir.join("locked.key");
    let label = "ENCRYPTED PRIVATE KEY";
    fs::write(&locked, format!("-----BEGIN {label}-----\nAAAA\n-----END {label}-----\n")).unwrap();
    for (extra, cause) in [
        (keys(&good, json!({"tlsMasters": "on"})), ""),
        (keys(&server, json!({})), ""),
        (keys(&server, json!({"tlsMasters": "on"})), "clientAuth"),
        (keys(&good, json!({"tlsCert": dir.join("lost.cert")})), "lost.cert"),
        (keys(&good, json!({"tlsKey": other["tlsKey"]})), "other.key"),
        (keys(&good, json!({"tlsKey": locked})), "openssl pkey"),
        (keys(&good, json!({"tlsOnly": "yes please"})), "tlsOnly"),
        (keys(&none, json!({"authenticate": "maybe"})), "authenticate"),
        (keys(&none, json!({"storeDir": locked.join("store")})), "is not a directory"),
        (keys(&none, json!({"replicaPort": 17010})), "the same port as"),
    ] {
        lab.extra = extra;
        let (passes, said) = check(&lab);
        assert!(passes == cause.is_empty() && said.contains(cause), "{:?}: {said}", lab.extra);
        assert_eq!(starts(&mut lab).await, passes, "{:?}: {}", lab.extra, lab.printed(1));
    }
}

fn contents(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    paths.map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

#[tokio::test]
async fn the_store_of_a_go_master_is_refused_and_not_written() {
    let mut lab = Masters::new(96, 1, Map::new()).unwrap();
    let store = PathBuf::from(lab.config(1)["storeDir"].as_str().unwrap());
    fs::create_dir_all(&store).unwrap();
    let of_go = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/vectors/store");
    for (path, bytes) in contents(&of_go) {
        fs::write(store.join(path.file_name().unwrap()), bytes).unwrap();
    }
    let before = contents(&store);
    assert!(!check(&lab).0 && !starts(&mut lab).await);
    assert!(lab.printed(1).contains("cfs-master import"), "{}", lab.printed(1));
    assert!(contents(&store) == before, "the store was written");
}

#[tokio::test]
async fn health_names_a_failing_backup_an_expired_certificate_and_another_name() {
    let lab = Masters::new(97, 1, Map::new()).unwrap();
    let tls = issue(lab.dir.path(), "old", "", |it| it.not_after = date_time_ymd(2020, 1, 1));
    let mut lab = started(lab).await;
    done(&lab, "/cluster/freeze?enable=true").await;
    lab.kill(1).await;
    let below_a_file = lab.dir.path().join("old.key/backups");
    lab.extra = keys(&tls, json!({"backupDir": below_a_file, "clusterName": "renamed"}));
    let lab = started(lab).await;
    let names_all = || async {
        let health = done(&lab, "/health?format=json").await.to_string();
        let codes = ["BACKUP_OLD", "CERTIFICATE_EXPIRED", "CLUSTER_NAME"];
        codes.iter().all(|code| health.contains(code)).then_some(())
    };
    until(READY_WITHIN, || "health names all three".into(), names_all).await;
    let metrics = get(&lab.addr(1), "/metrics").await.to_string();
    for name in ["certificate_end", "last_backup"] {
        assert!(metrics.contains(&format!("cfs_master_{name}_timestamp_seconds")), "{metrics}");
    }
}

#[tokio::test]
async fn keys_of_the_first_start_and_a_closed_zone_outlive_a_restart() {
    let first = keys(&json!({"dataPartitionTimeOutSec": "77"}), json!({}));
    let mut lab = started(Masters::new(98, 1, first).unwrap()).await;
    done(&lab, "/metaNode/add?addr=127.0.98.201:17210&zoneName=z1").await;
    done(&lab, "/zone/update?name=z1&enable=false").await;
    lab.kill(1).await;
    lab.extra.clear();
    let lab = started(lab).await;
    assert_eq!(done(&lab, "/admin/getCluster").await["data"]["DpTimeout"], "1m17s");
    let zones = done(&lab, "/zone/list").await;
    assert!(zones.to_string().contains("unavailable"), "{zones}");
}

#[tokio::test]
#[ignore = "needs IPv6; ci/check runs it where it can"]
async fn a_master_runs_on_an_ipv6_address() {
    let own =
        json!({"ip": "::1", "listen": 17099, "replicaPort": 15999, "peers": "1:[::1]:17099,"});
    let mut lab = Masters::new(99, 1, keys(&own, json!({}))).unwrap();
    lab.start(1).unwrap();
    let leads = || async {
        let cluster = get("[::1]:17099", "/admin/getCluster").await;
        (cluster["data"]["LeaderAddr"] == "[::1]:17099").then_some(())
    };
    until(READY_WITHIN, || format!("a leader: {}", lab.printed(1)), leads).await;
}
