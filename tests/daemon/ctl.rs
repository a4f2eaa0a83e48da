//! A day's work with `cfs-master ctl`, on the cluster of `cfs-master dev`.

use crate::ask::{READY_WITHIN, get, leader, started, until};
use crate::masters::{Masters, nets};
use crate::signal::signal;
use serde_json::{Map, Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

const PROGRAM: &str = env!("CARGO_BIN_EXE_cfs-master");

struct Ran {
    code: i32,
    out: String,
    err: String,
}

/// Runs a line with one variable that names the masters.
fn run(variable: (&str, &str), line: &str) -> Ran {
    let mut command = Command::new(PROGRAM);
    let done = command
        .env_clear()
        .envs([variable])
        .arg("ctl")
        .args(shlex::split(line).unwrap())
        .output()
        .unwrap();
    let [out, err] = [done.stdout, done.stderr].map(|it| String::from_utf8(it).unwrap());
    assert!(!out.contains('\x1b') && !err.contains(['\x1b', '\r']), "{line}: {out}{err}");
    Ran { code: done.status.code().unwrap(), out, err }
}

struct Dev {
    process: Child,
    net: u8,
    _dir: tempfile::TempDir,
}

impl Drop for Dev {
    fn drop(&mut self) {
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

impl Dev {
    fn start(net: u8) -> Self {
        nets::check(net);
        let (dir, mut command) = (tempfile::tempdir().unwrap(), Command::new(PROGRAM));
        command.args(["dev", "--net", &net.to_string(), "--dir"]).arg(dir.path());
        let mut dev = Self {
            process: command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap(),
            net,
            _dir: dir,
        };
        let mut lines = BufReader::new(dev.process.stdout.as_mut().unwrap()).lines();
        assert!(lines.any(|it| it.unwrap().ends_with("is the leader")));
        dev.ok("ok-to-stop --wait --dry-run @101");
        dev
    }

    /// `@` stands for the network.
    fn run(&self, line: &str) -> Ran {
        let net = format!("127.0.{}.", self.net);
        run(("CFS_MASTER_ADDR", &"@1,@2,@3".replace('@', &net)), &line.replace('@', &net))
    }

    fn ok(&self, line: &str) -> Ran {
        let ran = self.run(line);
        assert_eq!(ran.code, 0, "{line}: {}{}", ran.err, ran.out);
        ran
    }

    fn await_output(&self, line: &str, text: &str) {
        let has_appeared = (0..120).any(|attempt| {
            std::thread::sleep(std::time::Duration::from_secs(attempt.min(1)));
            self.run(line).out.contains(text)
        });
        assert!(has_appeared, "{line} never printed {text}");
    }

    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.ok(&format!("{line} --json")).out).expect(line)
    }

    /// The header that `ctl` takes its exit code from, as this master sends or forwards it.
    fn verdict(&self, master: u8, target: &str) -> String {
        let mut stream = TcpStream::connect(format!("127.0.{}.{master}:17010", self.net)).unwrap();
        write!(stream, "GET {target} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n").unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        let header = response.lines().find_map(|it| it.strip_prefix("X-Cfs-Verdict: "));
        header.expect(&response).to_owned()
    }

    /// A host of data partition 1, its disk there, and the node that is no host.
    fn places(&self) -> [String; 3] {
        let replicas = self.json("partition show 1")["Replicas"].take();
        let spare =
            (101..=104).find(|it| !replicas.to_string().contains(&format!(".{it}:"))).unwrap();
        let [host, disk] =
            ["Node", "Disk"].map(|key| replicas[0][key].as_str().unwrap().to_owned());
        [host, disk, format!("@{spare}:17310")]
    }
}

#[test]
fn a_dry_run_changes_nothing_and_bad_input_is_refused() {
    let dev = Dev::start(111);
    let [host, disk, spare] = dev.places();
    let masters = "/okToStop?addr=127.0.111.1,127.0.111.2";
    for master in 1..=3 {
        assert_eq!(dev.verdict(master, "/okToStop?addr=127.0.111.101"), "yes");
        assert_eq!(dev.verdict(master, masters), "no");
        assert_eq!(dev.verdict(master, &format!("/recover?addr={host}")), "no");
    }
    for line in
        ["token create old --role reader", "settings set DecommissionLimit 5", "scrub --wait"]
    {
        dev.ok(line);
    }
    let state = || {
        let all = [
            "audit",
            "settings",
            "token list",
            "move list",
            "move history",
            "user list",
            "quota list demo",
        ]
        .map(|it| dev.json(it));
        let states = |line| {
            dev.json(line)
                .as_array()
                .unwrap()
                .iter()
                .map(|it| json!([it["ID"], it["Flags"], it["Drain"], it["Total"]]))
                .collect::<Value>()
        };
        let autopilot = dev.json("autopilot");
        let others = [
            &autopilot["Settings"],
            &autopilot["HoldSecs"],
            &dev.json("status")["Health"]["Quiet"],
            &dev.json("protect")["Mode"],
        ];
        json!([all, others, (["master list", "node list", "disk list", "volume list"].map(states))])
    };
    let before = state();
    let changes = format!(
        "node drain {host} --wait; node drain {host} --to {spare}; node set-rack r1 @101; disk drain {host} {disk};
        disk undrain {host} {disk}; volume set demo --capacity 200; partition add-replica 1 {spare} --wait;
        partition remove-replica 1 {host} --yes; master add 4 @4 --wait; master remove 3 --yes; master transfer-leader;
        master log-level @1:17020 debug; settings set LoadFactor 2; settings --undo 1; autopilot set all on;
        autopilot run balance --wait; autopilot hold; scrub --repair --wait; scrub --stop 1; scrub --disk-mib 5;
        prepare-restart {host}; maintenance node {host}; mute NODE_DOWN; admit @120:17310; protect warn;
        token create new --role admin; token withdraw old; grant --address 10.0.0.1 --role node;
        volume create new --owner web --capacity 2T; user create web; volume set demo --owner root;
        quota create demo / --max-size 1G; node set @101 --read-only ON; disk drain {host} {disk} --to {spare};
        autopilot set Heal,slow ON --window 00:00-24:00; maintenance NODE @101; scrub --interval-hours 2d --disk-mib 1G;
        delete volume demo --confirm demo; delete node {host}; delete master @3:17010"
    );
    for line in changes.split(';') {
        let shown = dev.json(&format!("{line} --dry-run"));
        assert!(shown["DryRun"] == true && shown["Preview"] != "", "{line}: {shown}");
    }
    for (line, why) in [
        ("settings set DecomissionLimit 1", "did you mean DecommissionLimit?"),
        ("settings set DpRepairTimeOut 5", "with a unit"),
        ("settings set VolDeletionDelayTimeHour 90m", "multiple of 1h"),
        ("settings set MarkDiskBrokenThreshold 50", "ratio"),
        ("settings set MetaNodeGOGC 5 --dry-run", "30"),
        ("token create old --role admin --dry-run", "already exists"),
        ("master add 2 @4 --dry-run", "member"),
        ("master remove 3", "--yes"),
        ("volume set demo --replicas 2", "--yes"),
        ("node drain @201 --count 1 --dry-run", "cannot move"),
        ("settings set RackAwareLevel 2", "needs 3 racks"),
        ("settings set RackAwareLevel 3", "cannot be"),
        (&format!("node set-rack {} @101", "r".repeat(129)), "128 bytes"),
        ("node set-rack r1 @101 @9", "no storage node"),
        ("ok-to-stop --rack r1", "no storage node"),
        ("maintenance rack r1", "no storage node"),
        ("node drain @10", "no node"),
        ("node drain @101 --count 0", "invalid value"),
        ("node undrain @101", "not being drained"),
        ("disk drain @101 '/disk1&count=1'", "no disk"),
        ("autopilot hold --for ''", "is empty"),
        ("scrub ' '", "is empty"),
        ("volume set demo --capacity 100M", "whole number of GiB"),
        ("volume set demo --option folowerRead=true", "unknown option"),
        ("volume create demo --owner web --capacity 1 --dry-run", "duplicate"),
        ("user grant root demo perm:builtin:Readonly", "known policy"),
        ("quota create demo /none --max-files 1", "no directory"),
        ("events --count 10001", "at most 10000"),
        ("autopilot approve --rack= --zone default", "rack"),
        ("ok-to-stop --zone nowhere", "no storage node is in zone"),
        ("files --node @9", "no node"),
        ("partition list --count 10001", "at most 10000"),
    ] {
        let Ran { code, err, .. } = dev.run(line);
        assert!(code == 2 && err.contains(why), "{line}: {err}");
    }
    assert_eq!(state(), before);
}

#[test]
fn a_token_manages_volumes_users_and_quotas() {
    let dev = Dev::start(231);
    let token = dev._dir.path().join("token");
    std::fs::write(&token, dev.ok("token create anna --role ADMIN").out).unwrap();
    let anna = |line: &str| dev.json(&format!("--token-file {} {line}", token.display()));
    anna("grant --address 127.0.0.0/8 --role node");
    anna("protect enforce --force");
    assert_eq!(dev.run("user create guest").code, 2);

    anna("volume create Logs-2024 --owner web --capacity '1.5 TiB' --option dpcount=4");
    assert_eq!(anna("volume show Logs-2024")["Total"], 3u64 << 39);
    let secret = anna("user create guest")["Data"]["secret_key"].take();
    assert!(!anna("user list").to_string().contains(secret.as_str().unwrap()));
    anna("user set guest --description 'a&b=c'");
    for (path, warns) in [("", false), ("--path pub/", true)] {
        let granted = anna(&format!("user grant guest Logs-2024 read-only {path}"));
        assert_eq!(granted["Preview"].to_string().contains("mounts only"), warns);
    }
    let guest = anna("user show guest --secret");
    assert_eq!(
        json!([guest["secret_key"], guest["description"], guest["policy"]["authorized_vols"]]),
        json!([secret, "a&b=c", {"Logs-2024": ["perm:builtin:/pub:ReadOnly"]}])
    );
    anna("user revoke guest Logs-2024");
    anna("quota create Logs-2024 / --max-size 2G");
    anna("quota set Logs-2024 / --max-files 7");
    let quota = anna("quota list Logs-2024")["Quotas"][0].take();
    assert_eq!(json!([quota["MaxBytes"], quota["MaxFiles"]]), json!([2u64 << 30, 7]));
    anna("quota delete Logs-2024 /");
    anna("volume set Logs-2024 --owner guest");
    anna("user delete web --confirm web");
    assert!(
        anna("events --about logs-2024")[0]["Text"].as_str().unwrap().starts_with("token anna")
    );
    assert_eq!(dev.json("events --about request"), json!([]));
}

#[test]
fn all_commands_read_the_same_forms_and_end_with_their_reader() {
    let dev = Dev::start(232);
    dev.ok("node set-rack r1 @101");
    dev.ok("node set-rack R1 'http://@102:17310/, @103'");
    assert_eq!(dev.run("ok-to-stop --rack r1").code, 1);
    dev.ok("maintenance rack R1 --for 10M");
    let quiet = dev.json("status")["Health"]["Quiet"].take();
    assert!(
        quiet.as_array().unwrap().len() == 3 && quiet[0]["LeftSecs"].as_u64() <= Some(600),
        "{quiet}"
    );
    assert!(dev.ok("settings set DpRepairTimeOut 10M").out.contains("now 10m."));
    for command in [
        "why node",
        "node show",
        "disk list",
        "partition list --node",
        "files --node",
        "autopilot plan --without",
        "events --about",
    ] {
        for node in ["@104", "http://@104:17310/"] {
            let Ran { code, err, .. } = dev.run(&format!("{command} {node}"));
            assert!(code == 0 || err.contains("leader is new"), "{command} {node}: {err}");
        }
    }
    for line in [
        "ctl events --watch",
        "ctl status --watch",
        "ctl top --watch",
        "ctl settings",
        "completion bash",
    ] {
        let mut command = Command::new(PROGRAM);
        command.env("CFS_MASTER_ADDR", "127.0.232.1").args(line.split(' '));
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        drop(child.stdout.take());
        let done = child.wait_with_output().unwrap();
        assert!(done.status.success() && done.stderr.is_empty(), "{line}: {done:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lone_master_says_what_a_quorum_needs() {
    let mut masters = started(Masters::new(233, 3, Map::new()).unwrap()).await;
    let ctl = |line| run(("CFS_MASTER_ADDR", "127.0.233.1,127.0.233.2,127.0.233.3"), line);
    ctl("master list --wait");
    // A follower fetches the leader's events beside the raft log.
    let knows_election = || async {
        let events = get(&masters.addr(3), "/status/ownEvents").await;
        events["data"].to_string().contains("election").then_some(())
    };
    until(READY_WITHIN, || "master 3 knows of the election".into(), knows_election).await;
    signal(&masters.running[&1], "STOP");
    masters.kill(2).await;
    for line in ["status", "health", "master list"] {
        let Ran { code, out, err } = ctl(line);
        assert!(code == 2 && out.contains("1 of 3 can vote, and 2 must"), "{line}: {out}{err}");
    }
    let Ran { code, out, err } = ctl("events");
    assert!(code == 0 && out.contains("election") && err.contains("no quorum"), "{out}{err}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_survive_a_stop_of_all_masters() {
    let mut masters = started(Masters::new(197, 1, Map::new()).unwrap()).await;
    let elections = || run(("CFS_MASTER_ADDR", "127.0.197.1"), "events --about election").out;
    let file = masters.dir.path().join("m1/wal/events.json");
    while !file.exists() {
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
    }
    let before = elections();
    assert!(before.contains("leads in term"), "{before}");
    masters.kill(1).await;
    let _masters = started(masters).await;
    // A master may serve before it has loaded the file.
    let are_back = || async { elections().starts_with(&before).then_some(()) };
    until(READY_WITHIN, || format!("{before} in {}", elections()), are_back).await;
}

#[test]
fn a_rack_is_named_in_the_same_way_in_every_command() {
    let dev = Dev::start(239);
    let [host, ..] = dev.places();
    let meta = dev.json("partition show 1 --meta")["Replicas"][0]["Node"].take();
    let meta = meta.as_str().unwrap();
    dev.ok(&format!("node set-rack r1 {host} {meta}"));
    let names_both = |Ran { out, err, .. }: Ran| {
        [&*host, meta].iter().all(|it| out.contains(it) || err.contains(it))
    };
    for line in ["node show", "why node", "node set --read-only false"] {
        assert!(names_both(dev.ok(&format!("{line} rack=r1"))), "{line}");
    }
    dev.ok("ok-to-stop rack=default/r1 --dry-run");
    assert_eq!(dev.run("ok-to-stop zone=default").code, 1);
    // The leader collects events in rounds.
    dev.await_output("events --about 'node-started rack=r1'", &host);
    for line in [
        "node drain rack=r2",
        "node drain rack=",
        "node drain zone=z",
        "node drain ''",
        "node drain rack=r1 --count 1",
    ] {
        assert_eq!(dev.run(line).code, 2, "{line}");
    }
    assert!(
        dev.run("node drain rack=r1").err.contains("not enough resource"),
        "no meta node is spare"
    );
    assert_eq!(dev.json("status")["Work"], json!([]));

    writeln!(dev.process.stdin.as_ref().unwrap(), "add").unwrap();
    dev.await_output("why node @105", "accepts new partitions");
    dev.ok(&format!("node set-rack default {meta}"));
    dev.ok(&format!(
        "node set-rack r1 {}",
        dev.json("partition show 1")["Replicas"][1]["Node"].as_str().unwrap()
    ));
    assert_eq!(dev.ok("node drain rack=r1").out.matches("Draining node").count(), 2);
    assert_eq!(dev.ok("node undrain rack=r1").out.matches("Returned node").count(), 2);
    assert_eq!(
        dev.ok("node drain rack=r1 --wait").out.matches("removed from the cluster").count(),
        2
    );
}

#[test]
fn a_failed_disk_is_replaced_by_the_manual() {
    let mut dev = Dev::start(248);
    let [host, disk, _] = dev.places();
    writeln!(dev.process.stdin.as_mut().unwrap(), "break {host} {disk}").unwrap();
    dev.await_output(&format!("disk list {host}"), "broken");
    dev.ok(&format!("disk drain {host} {disk} --wait"));
    dev.ok(&format!("disk undrain {host} {disk} --dry-run"));
    assert!(dev.ok(&format!("disk list {host}")).out.contains("broken"));
    dev.ok(&format!("disk undrain {host} {disk}"));
    let disks = dev.json(&format!("disk list {host}"));
    assert!(disks.as_array().unwrap().iter().all(|it| it["State"] == "ok"), "{disks}");
}

#[test]
fn disks_and_nodes_are_drained_and_shown() {
    let dev = Dev::start(112);
    let [host, disk, _] = dev.places();
    let row = || {
        dev.json(&format!("disk list {host}"))
            .as_array()
            .unwrap()
            .iter()
            .find(|it| it["Path"] == disk)
            .cloned()
            .unwrap()
    };
    let Ran { out, err, .. } = dev.ok(&format!("disk drain {host} {disk} --wait"));
    assert!(err.starts_with("Drain disk") && out.ends_with("can be replaced.\n"), "{err}{out}");
    assert_eq!(
        json!([row()["State"], row()["Partitions"], row()["Drain"]["Progress"]]),
        json!(["drained", 0, 1.0])
    );
    dev.ok(&format!("disk undrain {host} {disk}"));
    assert_eq!(row()["State"], "ok");

    let [host, ..] = dev.places();
    // A paused drain keeps its count. Whoever asked for all replicas learns that some stayed.
    dev.ok(&format!("node drain {host} --count 1"));
    dev.ok(&format!("node drain {host} --pause"));
    let Ran { code, out, .. } = dev.run(&format!("node drain {host} --wait"));
    assert!(code == 1 && out.contains("still in use"), "{out}");
    assert!(dev.run(&format!("node undrain {host}")).err.contains("not being drained"));
    assert!(dev.ok(&format!("node drain {host}")).out.starts_with("Draining"));
    let work = dev.json("status")["Work"].take();
    assert!(work.as_array().unwrap().iter().any(|it| it["Node"] == host), "{work}");
    assert!(dev.ok(&format!("node drain {host} --wait")).out.contains("removed from the cluster"));
    assert_eq!(dev.json("node list --kind data").as_array().unwrap().len(), 3);
    assert!(!dev.ok("partition list").out.contains(&host));

    // No node is left to take these replicas.
    let [host, ..] = dev.places();
    dev.ok(&format!("node drain {host}"));
    dev.ok(&format!("node drain {host} --pause"));
    assert_eq!(dev.json(&format!("node show {host}"))["Flags"], json!(["drain paused"]));
    dev.ok(&format!("node undrain {host}"));
    assert_eq!(dev.json(&format!("node show {host}"))["Why"]["State"], "accepts new partitions");

    let reads = format!(
        "status,node list,node show {host},disk list,volume list,volume show demo,partition list,\
        partition show 1 --meta,move history,move show 1 --wait,master list,settings,zone list,user list"
    );
    for line in reads.split(',') {
        let out = dev.ok(line).out;
        assert!(out.lines().count() > 1 && out.lines().all(|it| it.len() <= 100), "{out}");
        assert!(!dev.json(line).is_null());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_setting_has_a_meaning_and_is_set_by_its_name() {
    let masters = started(Masters::new(113, 1, Map::new()).unwrap()).await;
    let ctl = |line: &str| run(("CFS_MASTER_ADDR", &masters.addr(1)), line);
    let all = || serde_json::from_str::<Vec<Value>>(&ctl("settings --json").out).unwrap();
    for (at, it) in all().iter().enumerate() {
        let [name, unit, value] = ["Name", "Unit", "Value"].map(|key| it[key].as_str().unwrap());
        assert_ne!(it["Meaning"], "", "{name}");
        let (typed, stored) = match (name, unit) {
            // These two need a UUID, and a key in the configuration.
            ("ClusterUuidEnable" | "LegacyDataMediaType", _) => continue,
            _ if it["SetBy"] == "" => continue,
            _ if value == "false" => ("true", "true"),
            ("MetaNodeMemoryLowPer", _) => ("0.25", "0.25"),
            ("RackAwareLevel", _) => ("2", "2"),
            ("FollowerReadLeaseTime", _) => ("2s", "2"),
            (_, "ratio") => ("0.5", "0.5"),
            (_, "%") => ("50", "50"),
            (_, "bytes") => ("1,2", "[1,2]"),
            (_, "ns") => ("2m", "120000000000"),
            (_, "ms") => ("2m", "120000"),
            (_, "s") => ("2m", "120"),
            (_, "h") => ("3d", "72"),
            _ => ("2000000", "2000000"),
        };
        assert_eq!(ctl(&format!("settings set {name} {typed} --dry-run")).code, 0, "{name}");
        assert_eq!(all()[at]["Value"], value, "{name}");
        let err = ctl(&format!("settings set {name} {typed}")).err;
        assert_eq!(all()[at]["Value"], stored, "{name}: {err}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_master_that_hangs_is_skipped_and_replaced() {
    let mut masters = started(Masters::new(114, 3, Map::new()).unwrap()).await;
    let config = masters.configure(1).unwrap();
    let ctl = |line: &str| {
        let ran = run(("CFS_MASTER_CONFIG", config.to_str().unwrap()), line);
        assert_eq!(ran.code, 0, "{line}: {}{}", ran.err, ran.out);
    };
    ctl("master list --wait");
    ctl("master transfer-leader 2");
    signal(&masters.running[&1], "STOP");
    ctl("master remove 1 --yes");
    masters.kill(1).await;
    std::fs::remove_dir_all(masters.dir.path().join("m1")).unwrap();
    masters.start(1).unwrap();
    ctl("master add 1 127.0.114.1 --wait");
    ctl("--addr 127.0.114.9 --addr 127.0.114.3 master transfer-leader 1");
    assert_eq!(leader(&masters).await, 1);
}

#[test]
fn a_rehearsal_repeats_exactly_from_its_copy_and_changes_nothing() {
    let (dev, dir) = (Dev::start(234), tempfile::tempdir().unwrap());
    let program = |line: &str| {
        let mut command = Command::new(PROGRAM);
        let done = command.env("CFS_MASTER_ADDR", "127.0.234.1").current_dir(&dir);
        let done = done.args(line.replace('@', "127.0.234.").split(' ')).output().unwrap();
        (
            done.status.code().unwrap(),
            String::from_utf8([done.stdout, done.stderr].concat()).unwrap(),
        )
    };
    dev.ok("volume create rehearsed --owner anna --capacity 10");
    while program("rehearse").1.contains("leader is new") {
        std::thread::sleep(std::time::Duration::from_secs(1));
    }
    let death = "rehearse --lose node=@101 --set heal=on";
    let first = program(&format!("{death} --save copy"));
    assert!(first.0 == 0 && first.1.contains("heal starts"), "{first:?}");
    assert_eq!(program(&format!("{death} --from copy")), first);
    assert_eq!(dev.json("move list"), json!([]));
    assert_eq!(program("backup backup").0, 0);
    let copy = flate2::read::GzDecoder::new(std::fs::File::open(dir.path().join("copy")).unwrap());
    let copy = std::io::read_to_string(copy).unwrap();
    assert!(copy.contains(r#"OSSSecretKey":"""#) && !copy.contains("anna"));
    for (more, code, said) in [
        ("--lose node=@102,@103", 1, "several nodes have failed together"),
        (
            "--lose node=@102,@103 --then 2h restore node=@101,@102,@103",
            1,
            "unavailable:        for 2:00:00",
        ),
        ("--then 5m restore node=@101 --set wait=10M", 0, "reduced redundancy: for 0:05:00"),
        ("--from backup --disk-size 8TiB --partition-size 60", 0, "GiB copied"),
        ("--from backup", 2, "a backup has no sizes"),
        ("--save backup", 2, "is not a saved copy"),
        ("--lose node=@1,@2", 1, "THE MASTERS HAVE NO QUORUM"),
        // Only the resolver reads this name.
        ("--lose node=0x7f.0.234.102", 1, "several nodes have failed together"),
        ("--lose zone=nowhere", 2, "the cluster has no zone nowhere"),
        ("--then 1h burn node=@102", 2, "expected lose WHAT"),
        ("--set node-copies=0", 2, "expected 1 to 64"),
    ] {
        let ran = program(&format!("{death} {more}"));
        assert!(ran.0 == code && ran.1.contains(said), "{more}: {ran:?}");
    }
}

#[test]
fn a_rolling_restart_stops_at_the_first_problem_and_resumes() {
    let (dev, dir) = (Dev::start(118), tempfile::tempdir().unwrap());
    let [state, log, script] = ["state", "log", "a b.sh"].map(|it| dir.path().join(it));
    let text = format!(
        r#"[ "$1" = "$CFS_ADDR" ] && [ "$1" != "$2" ] || exit 3
        echo "$CFS_ROLE $CFS_HOST" >> {log:?}
        id=${{CFS_HOST##*.}}
        case $CFS_ROLE in
            master) printf 'stop %s\nstart %s\n' $id $id ;;
            *) printf 'down %s\nup %s\n' $1 $1 ;;
        esac > /proc/{}/fd/0"#,
        dev.process.id()
    );
    std::fs::write(&script, text).unwrap();
    dev.ok("volume create pair --owner a --capacity 10 --replicas 2");
    for (line, code, said) in [
        ("-- /bin/true", 2, "required"),
        ("--all -- /bin/sh -c 'ssh {host}'", 2, "an argument of its own"),
        ("--zone none -- /bin/true", 2, "no storage node is in zone"),
        (&format!("--all --state {script:?} -- /bin/true"), 2, "not the state file"),
        ("--all --yes -- /bin/true", 1, "in volumes: pair. To accept that"),
        ("--zone default --allow-stalls --dry-run -- /bin/false", 0, "pair. Accepted"),
        ("@201 -- /bin/false", 2, "rerun with --yes"),
        ("@201 --yes --timeout 20s -- /bin/true", 1, "it did not restart"),
    ] {
        let ran = dev.run(&format!("restart {line}"));
        let text = ran.err + &ran.out;
        assert!(ran.code == code && text.contains(said), "{line}: {} {text}", ran.code);
    }

    let line = format!(
        "restart @1 @2 @3 @101 @201 --allow-stalls --yes --timeout 4m --state {state:?} -- /bin/sh {script:?} {{addr}}"
    );
    let failed = dev.run(&format!("{line} @201:17210"));
    assert!(
        failed.code == 1 && failed.out.contains("exit status: 3"),
        "{}{}",
        failed.err,
        failed.out
    );
    assert!(dev.ok(&line).err.contains("4 steps, after 1 already done"));
    let log = std::fs::read_to_string(log).unwrap();
    let roles = Vec::from_iter(log.lines().filter_map(|it| it.split(' ').next()));
    assert_eq!(roles, ["data", "meta", "master", "master", "master"]);
    assert!(!state.exists());
}

#[test]
fn a_fake_node_can_start_right_after_it_has_stopped() {
    let mut dev = Dev::start(109);
    let node = "127.0.109.201:17210";
    let lines = format!("down {node}\nup {node}\n").repeat(20) + "quit\n";
    dev.process.stdin.as_mut().unwrap().write_all(lines.as_bytes()).unwrap();
    let printed = std::io::read_to_string(dev.process.stdout.as_mut().unwrap()).unwrap();
    assert!(printed.contains("stopping") && !printed.contains("storage nodes:"), "{printed}");
}

#[test]
fn health_names_a_client_whose_writes_the_nodes_refuse() {
    let dev = Dev::start(119);
    for (parameters, is_named) in [("&clientVer=", false), ("", true)] {
        let mut stream = TcpStream::connect("127.0.119.1:17010").unwrap();
        let headers = "Host: a\r\nUser-Agent: cubefs-sdk/ (commit )\r\nConnection: close";
        write!(stream, "GET /client/volStat?name=demo{parameters} HTTP/1.1\r\n{headers}\r\n\r\n")
            .unwrap();
        stream.read_to_end(&mut Vec::new()).unwrap();
        assert_eq!(dev.run("health --json").out.contains("VOLUME_OLD_CLIENT"), is_named);
    }
}
