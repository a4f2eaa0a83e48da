//! Two stores of format 3 with all optional parts of records. e13ceffe has led the one in `upgrade/format-3-parts`, and 1.0.0
//! the one in `upgrade/format-3-1.0.0`. Requests set some parts, and the others were committed through that
//! release's library.

use super::{Records, copy, get, master_of_format_3, records};
use crate::masters::Masters;
use cfs_master::model::{
    Autopilot, Damage, DataNode, Key, Leftover, MetaNode, Move, Record, Right, Scrub, Silence,
    Volume,
};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// A folder, and the parts of its records by the start of their keys.
struct Fixture {
    folder: &'static str,
    parts: &'static [(&'static str, &'static [&'static str])],
}

const E13CEFFE: Fixture = Fixture {
    folder: "format-3-parts",
    parts: &[
        ("~autopilot", &["handover", "kept", "slow"]),
        ("~damage#", &["proven"]),
        ("~move#", &["displaced", "hidden-source", "origin", "paused", "settling"]),
        ("#dn#", &["running-id"]),
        ("#mn#", &["running-id"]),
        ("~grant#", &["relays-browsers"]),
        ("~integrity", &["meta", "overdue", "reading", "starts", "windows"]),
        ("~quiet#", &["muted"]),
        ("#vol#", &["RemovesReplicas"]),
    ],
};

const V1_0_0: Fixture = Fixture {
    folder: "format-3-1.0.0",
    parts: &[
        ("~autopilot", &["handover", "kept", "last-sizes", "local-clients", "slow"]),
        ("~damage#", &["fence", "proven", "unlisted"]),
        ("~left#", &["undoable"]),
        ("~move#", &["displaced", "fence", "forced", "hidden-source", "origin", "paused"]),
        ("~move#", &["proof", "settling"]),
        ("#dn#", &["running-id"]),
        ("#mn#", &["running-id"]),
        ("~grant#", &["relays-browsers"]),
        ("~integrity", &["backups", "corrupt", "meta", "overdue", "reading", "restored-at"]),
        ("~integrity", &["starts", "windows"]),
        ("~quiet#", &["muted"]),
        ("#vol#", &["RemovesReplicas"]),
    ],
};

impl Fixture {
    fn file(&self, name: &str) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/upgrade").join(self.folder).join(name)
    }

    fn backup(&self) -> String {
        let packed = std::fs::File::open(self.file("records.backup.gz")).unwrap();
        std::io::read_to_string(flate2::read::GzDecoder::new(packed)).unwrap()
    }

    fn parts(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        self.parts.iter().flat_map(|(kind, names)| names.iter().map(move |name| (*kind, *name)))
    }
}

fn find<'a>(records: &'a Records, kind: &str, name: &str) -> Option<&'a Value> {
    records.iter().filter(|(key, _)| key.starts_with(kind)).find_map(|(_, it)| it.get(name))
}

fn daemon() -> Command {
    Command::new(env!("CARGO_BIN_EXE_cfs-master"))
}

fn restore(lab: &Masters, backup: &Path, flags: &[&str]) -> Output {
    let config = lab.configure(1).unwrap();
    daemon()
        .args(["restore", "--from"])
        .arg(backup)
        .arg("-c")
        .arg(config)
        .args(flags)
        .output()
        .unwrap()
}

/// The backup, unpacked, with one part edited.
fn edited(lab: &Masters, (kind, name): (&str, &str), edit: fn(&mut Value)) -> PathBuf {
    let text = V1_0_0.backup();
    let line = text.lines().find(|it| it.starts_with(kind) && it.contains(&format!("{name:?}:")));
    let (_, old) = line.unwrap().split_once('\t').unwrap();
    let mut record: Value = serde_json::from_str(old).unwrap();
    edit(&mut record[name]);
    let file = lab.dir.path().join("edited");
    std::fs::write(&file, text.replace(old, &record.to_string())).unwrap();
    file
}

/// Starts the master, which shows the settings as that release did and keeps what operators have stored.
/// `ended`: the kinds of record that a restore leaves out.
async fn assert_is_whole(fixture: &Fixture, lab: &mut Masters, store: &Path, ended: &[&str]) {
    let then: Value =
        serde_json::from_slice(&std::fs::read(fixture.file("answers.json")).unwrap()).unwrap();
    let before = records(store).await;
    lab.start(1).unwrap();
    let history = "/moves?history=true";
    assert_eq!(get(lab, history).await, then[history]);
    for target in ["/scrub/status?format=json", "/autopilot?format=json"] {
        assert_eq!(get(lab, target).await["Settings"], then[target]["Settings"]);
    }
    lab.kill(1).await;
    let after = records(store).await;
    // The leader's rounds advance these.
    let changing = ["kept", "last-sizes", "muted", "overdue", "slow", "starts"];
    let stays = |(kind, name): &(&str, &str)| !ended.contains(kind) && !changing.contains(name);
    for (kind, name) in fixture.parts().filter(stays) {
        let [old, new] = [&before, &after].map(|it| find(it, kind, name).expect(name));
        assert!(keeps(new, old), "{name} was {old}, and is {new}");
    }
}

/// They are equal, except that the leader may have added to lists, such as a leftover's backup.
fn keeps(new: &Value, old: &Value) -> bool {
    match (new, old) {
        (Value::Array(new), Value::Array(old)) => new.starts_with(old),
        (Value::Object(new), Value::Object(old)) => {
            new.keys().eq(old.keys()) && old.iter().all(|(name, it)| keeps(&new[name], it))
        }
        _ => new == old,
    }
}

#[tokio::test]
async fn a_master_continues_with_every_part() {
    assert_eq!(BTreeSet::from_iter(V1_0_0.parts().map(|(_, name)| name)).len(), 28);
    for fixture in [E13CEFFE, V1_0_0] {
        let (mut lab, store) = master_of_format_3(241);
        copy(fixture.file("store"), &store);
        copy(fixture.file("wal"), Path::new(lab.config(1)["walDir"].as_str().unwrap()));
        let stored = records(&store).await;
        for (kind, name) in fixture.parts() {
            assert!(find(&stored, kind, name).is_some(), "{name}");
        }
        assert_is_whole(&fixture, &mut lab, &store, &[]).await;
    }
}

#[tokio::test]
async fn a_master_starts_on_a_backup_with_every_part() {
    for fixture in [E13CEFFE, V1_0_0] {
        let (mut lab, store) = master_of_format_3(242);
        let ended = restore(&lab, &fixture.file("records.backup.gz"), &[]);
        assert!(ended.status.success(), "{ended:?}");
        assert_is_whole(&fixture, &mut lab, &store, &["~damage#", "~left#", "~move#"]).await;
    }
}

#[test]
fn every_part_is_written_as_1_0_0_wrote_it() {
    let text = V1_0_0.backup();
    let own = text.lines().filter(|line| V1_0_0.parts().any(|(kind, _)| line.starts_with(kind)));
    for (key, value) in own.filter_map(|line| line.split_once('\t')) {
        let place = Key::parse(key).unwrap();
        let written = match place {
            Key::Autopilot => rewritten::<Autopilot>(&place, value),
            Key::Damage(_) => rewritten::<Damage>(&place, value),
            Key::DataNode(..) => rewritten::<DataNode>(&place, value),
            Key::Leftover(..) => rewritten::<Leftover>(&place, value),
            Key::MetaNode(..) => rewritten::<MetaNode>(&place, value),
            Key::Move(..) => rewritten::<Move>(&place, value),
            Key::Quiet(..) => rewritten::<Silence>(&place, value),
            Key::Right(..) => rewritten::<Right>(&place, value),
            Key::Scrub => rewritten::<Scrub>(&place, value),
            _ => rewritten::<Volume>(&place, value),
        };
        let read: Value = serde_json::from_str(&with_defaults(value)).unwrap();
        for (_, name) in V1_0_0.parts().filter(|(kind, _)| key.starts_with(kind)) {
            assert_eq!(written.get(name), read.get(name), "{name} of {key}");
        }
    }
}

/// The backup leaves out these members.
fn with_defaults(record: &str) -> String {
    record
        .replace(r#""starts":{"#, r#""starts":{"checked":null,"silent":{},"#)
        .replace(r#""relapses":"#, r#""last-partition":0,"relapses":"#)
}

fn rewritten<R: Record>(key: &Key, value: &str) -> Value {
    serde_json::from_slice(&R::decode(key, value.as_bytes()).unwrap().encode()).unwrap()
}

#[test]
fn check_names_the_record_of_every_unreadable_part() {
    let (lab, _) = master_of_format_3(243);
    for part @ (kind, name) in V1_0_0.parts() {
        let file = edited(&lab, part, |it| *it = json!("x"));
        let ended = daemon().arg("check").arg(file).output().unwrap();
        let said = String::from_utf8_lossy(&ended.stdout);
        assert_eq!(ended.status.code(), Some(1), "{name}: {ended:?}");
        assert!(
            said.contains(&format!("unreadable: {kind}")) && said.contains(" 1 unreadable"),
            "{said}"
        );
    }
}

#[tokio::test]
async fn no_master_starts_with_an_unreadable_part() {
    let (mut lab, _) = master_of_format_3(244);
    let file = edited(&lab, ("~integrity", "reading"), |it| it["verifier-port"] = json!("x"));
    assert!(!restore(&lab, &file, &[]).status.success());
    assert!(restore(&lab, &file, &["--keep-unreadable"]).status.success());
    lab.start(1).unwrap();
    let exit = tokio::time::timeout(super::DONE_WITHIN, lab.running.get_mut(&1).unwrap().wait());
    assert!(!exit.await.unwrap().unwrap().success());
    assert!(lab.printed(1).contains("~integrity"), "{}", lab.printed(1));
}
