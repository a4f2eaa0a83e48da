//! What callers without a credential can do in a cluster that nobody has configured.

use crate::support::partition::{AGED, OnPartition, on_partition, on_single_master};
use crate::support::{led, reply};
use ::http::Method;
use cfs_master::api::auth_key;
use cfs_master::env::Env;
use cfs_master::master::access::stages::LEARNS_FOR_SECS;
use cfs_master::model::{Autopilot, Duty, DutyMode, Mode, Protection, Scrub};
use cfs_master::wire::reply::code::{NO_LEADER, NO_PERMISSION};
use cfs_sim::http;
use cfs_sim::run::master_addr;
use cfs_sim::world::Crash;
use serde_json::{Value, json};
use std::net::IpAddr;
use std::time::Duration;

const SDK: (&str, &str) = ("User-Agent", "cubefs-sdk/v3.5.3");
const GO: (&str, &str) = ("User-Agent", "Go-http-client/1.1");
const BUCKET: &str = "/admin/createVol?owner=alice&capacity=10&name=";
const CLAIM: &str = "/admin/createVol?owner=csi_1&capacity=10&enableToken=&name=";

/// A program at an address without a role.
struct Caller {
    env: Env,
    headers: Vec<(&'static str, String)>,
}

impl Caller {
    async fn new(it: &OnPartition, host: u8, (name, value): (&'static str, &str)) -> Self {
        let world = it.cluster.world();
        let host = world.add_host(&format!("caller {host}"), IpAddr::from([192, 168, 1, host]));
        Self { env: world.enter(host).await, headers: vec![(name, value.to_owned())] }
    }

    /// Asks the first master, which may have to forward it.
    async fn post(&self, target: &str, body: String) -> Value {
        let headers = Vec::from_iter(self.headers.iter().map(|(name, it)| (*name, it.as_str())));
        let method = if body.is_empty() { Method::GET } else { Method::POST };
        let (to, by) = (master_addr(0), self.env.now() + Duration::from_secs(60));
        let sent = http::call_with(&self.env, &to, (method, &headers), target, body.into(), by, by);
        serde_json::from_slice(&sent.await.unwrap().body).unwrap()
    }

    async fn get(&self, target: &str) -> Value {
        self.post(target, String::new()).await
    }

    async fn code(&self, target: &str) -> i32 {
        self.get(target).await["code"].as_i64().unwrap() as i32
    }
}

async fn with_token(it: &OnPartition, host: u8, role: &str) -> Caller {
    let token = it.ask(&format!("/right/grant?token=t{host}&role={role}&format=json")).await;
    Caller::new(it, host, ("Authorization", &format!("Bearer {}", token.as_str().unwrap()))).await
}

async fn key_of_alice(it: &OnPartition) -> String {
    format!("/user/akInfo?ak={}", led(&it.cluster).await.1.users["alice"].access_key)
}

/// Leaves the records as release 1.0.0 has them by default, and restarts the masters.
async fn upgrade(it: &OnPartition) {
    let master = it.cluster.master(led(&it.cluster).await.0).unwrap();
    let emptied = master.commit("test", |_, txn| {
        txn.remove(&Protection::default());
        txn.put(Autopilot::default());
        txn.put(Scrub::default());
        Ok(())
    });
    emptied.await.unwrap();
    (0..it.cluster.masters().len()).for_each(|n| it.cluster.kill_master(n, Crash::Process));
    it.cluster.start_all();
    it.pass(30).await;
}

async fn end_the_week(it: &OnPartition) {
    for host in it.cluster.masters() {
        it.cluster.world().clock(*host).jump(LEARNS_FOR_SECS * 1_000_000_000);
    }
    it.pass(60).await;
    assert_eq!(led(&it.cluster).await.1.access_mode(), Mode::Learn, "some may not have polled yet");
    it.pass(620).await;
    assert_eq!(led(&it.cluster).await.1.access_mode(), Mode::Standard);
}

#[test]
fn a_stranger_can_mount_and_nothing_else() {
    on_partition(AGED, |it| async move {
        let stranger = Caller::new(&it, 1, SDK).await;
        let view =
            stranger.get(&format!("/client/vol?name=vol1&authKey={}", auth_key("alice"))).await;
        assert_eq!(view["code"], 0);
        let state = led(&it.cluster).await.1;
        let secret = &state.volume_by_name("vol1").unwrap().oss_secret_key;
        assert!(!view.to_string().contains(secret), "a key is served");
        stranger.get("/s3/qos/get").await;
        for target in [
            "/user/list",
            &key_of_alice(&it).await,
            &format!("{BUCKET}new"),
            "/cluster/freeze?enable=true",
        ] {
            let refusal = stranger.get(target).await;
            assert_eq!(refusal["code"], NO_PERMISSION, "{target} is served");
            assert!(refusal["msg"].as_str().unwrap().contains("To get access"), "{refusal}");
        }
    });
}

#[test]
fn a_new_node_waits_for_its_admission() {
    on_partition(AGED, |it| async move {
        let [node, other] = [Caller::new(&it, 1, SDK).await, Caller::new(&it, 2, SDK).await];
        for (path, port) in
            [("dataNode", 17310), ("metaNode", 17210), ("lcNode", 17510), ("flashNode", 18510)]
        {
            let add = format!("/{path}/add?addr=192.168.1.1:{port}&mediaType=1");
            assert_eq!(other.code(&add.replace("1.1:", "1.2:")).await, NO_LEADER, "it has joined");
            let held = it.ask("/admit?format=json").await.to_string();
            assert!(held.contains(&format!("192.168.1.2:{port}")), "{held}");
            it.ask(&format!("/admit?addr=192.168.1.1:{port}&format=json")).await;
            assert_eq!(other.code(&add).await, NO_LEADER);
            assert_eq!(node.code(&add).await, 0, "{add}");
        }
        let known = format!("/dataNode/add?addr={}&mediaType=1", it.hosts().await[0]);
        assert_eq!(other.code(&known).await, NO_LEADER);
    });
}

#[test]
fn an_upgraded_cluster_keeps_its_programs_and_shuts_out_the_rest() {
    on_partition(AGED, |it| async move {
        upgrade(&it).await;
        let key = key_of_alice(&it).await;
        let [gateway, mount, cli] = [
            Caller::new(&it, 1, SDK).await,
            Caller::new(&it, 2, SDK).await,
            Caller::new(&it, 3, SDK).await,
        ];
        let script = Caller::new(&it, 4, GO).await;
        assert_eq!([gateway.code("/s3/qos/get").await, mount.code(&key).await], [0, 0]);
        assert_eq!(cli.code(&format!("{BUCKET}early")).await, 0);
        for target in ["/user/list", "/user/delete?user=alice", "/cluster/freeze?enable=true"] {
            assert_eq!(gateway.code(target).await, NO_PERMISSION, "{target}");
        }
        assert_eq!(script.code(&format!("{BUCKET}new")).await, NO_PERMISSION);
        let report = json!({"OpCode": 99, "OperatorAddr": it.hosts().await[0]}).to_string();
        assert_eq!(cli.post("/dataNode/response", report).await["code"], NO_PERMISSION);
        let early = reply(&it.cluster, &it.env, "/protection/set?mode=standard").await;
        assert!(early["msg"].as_str().unwrap().contains("every object node"), "{early}");
        it.pass(300).await;
        assert_eq!([gateway.code("/s3/qos/get").await, cli.code("/s3/qos/get").await], [0, 0]);
        end_the_week(&it).await;
        assert_eq!([gateway.code(&key).await, mount.code(&key).await], [0, 0], "they are cut off");
        assert_eq!(gateway.code(&format!("{BUCKET}late")).await, 0);
        for caller in [&mount, &cli, &script] {
            assert_eq!(caller.code(&format!("{BUCKET}new")).await, NO_PERMISSION);
        }
        it.ask("/right/revoke?address=192.168.1.2&format=json").await;
        assert_eq!(mount.code(&key).await, NO_PERMISSION);
    });
}

#[test]
fn polls_alone_open_the_keys_of_volumes_only_at_first() {
    on_single_master(AGED, |it| async move {
        upgrade(&it).await;
        let secret =
            led(&it.cluster).await.1.volume_by_name("vol1").unwrap().oss_secret_key.clone();
        let gets_keys =
            async |by: &Caller| by.get("/client/vol?name=vol1").await.to_string().contains(&secret);
        let mut callers = [Caller::new(&it, 1, SDK).await, Caller::new(&it, 2, SDK).await];
        for caller in &mut callers {
            caller.headers.push(("Skip-Owner-Validation", "true".into()));
            for _ in 0..7 {
                caller.get("/s3/qos/get").await;
                it.pass(300).await;
            }
        }
        let [early, late] = &callers;
        assert!(gets_keys(early).await && !gets_keys(late).await);
        late.get(&key_of_alice(&it).await).await;
        late.get("/s3/qos/get").await;
        assert!(gets_keys(late).await);
    });
}

#[test]
fn an_upgraded_cluster_heals_and_scrubs_unless_told_otherwise() {
    on_single_master(AGED, |it| async move {
        let duties = async || {
            let state = led(&it.cluster).await.1;
            let heal = state.autopilot.as_ref().unwrap().mode(Duty::Heal);
            (heal, state.scrub.as_ref().unwrap().settings.deep_interval_hours)
        };
        upgrade(&it).await;
        assert_eq!(duties().await, (DutyMode::On, 720));
        it.stop_healing().await;
        it.ask("/scrub/set?deepIntervalHours=0").await;
        it.pass(30).await;
        assert_eq!(duties().await, (DutyMode::Advise, 0));
    });
}

#[test]
fn a_csi_driver_is_served_at_any_address_until_an_operator_ends_that() {
    on_single_master(AGED, |it| async move {
        it.ask(&format!("{CLAIM}pvc-1")).await;
        upgrade(&it).await;
        end_the_week(&it).await;
        let driver = Caller::new(&it, 1, GO).await;
        assert_eq!(driver.code(&format!("{CLAIM}pvc-2")).await, 0);
        assert_eq!(it.ask("/admin/getVol?name=pvc-2").await["DpReadOnlyWhenVolFull"], true);
        let of = |name, owner| format!("name={name}&authKey={}&capacity=20", auth_key(owner));
        assert_eq!(driver.code(&format!("/vol/expand?{}", of("pvc-2", "csi_1"))).await, 0);
        assert_eq!(
            driver.code(&format!("/vol/expand?{}", of("vol1", "alice"))).await,
            NO_PERMISSION
        );
        it.ask("/protection/set?mode=standard&format=json").await;
        assert_eq!(driver.code(&format!("{CLAIM}pvc-3")).await, NO_PERMISSION);
    });
}

#[test]
fn a_permission_on_a_path_is_hidden_from_object_nodes() {
    on_single_master(AGED, |it| async move {
        let admin = with_token(&it, 1, "admin").await;
        let user = admin.post("/user/create", json!({"id": "guest", "type": 3}).to_string()).await;
        let key = format!("/user/akInfo?ak={}", user["data"]["access_key"].as_str().unwrap());
        let grant = async |policy: &str| {
            let body = json!({"user_id": "guest", "volume": "vol1", "policy": [policy]});
            admin.post("/user/updatePolicy", body.to_string()).await["code"] == 0
        };
        assert!(!grant("perm:builtin:/public::Writable").await);
        it.ask("/right/grant?address=192.168.1.0/24&role=node&format=json").await;
        let [mount, polling] = [Caller::new(&it, 2, SDK).await, Caller::new(&it, 3, SDK).await];
        let by_role = with_token(&it, 4, "object").await;
        polling.get("/s3/qos/get").await;
        for (path, is_whole) in [("/public:", false), ("/a/b:", false), ("/:", true), ("", true)] {
            assert!(grant(&format!("perm:builtin:{path}Writable")).await);
            for (caller, expected) in [(&mount, true), (&polling, is_whole), (&by_role, is_whole)] {
                let is_shown = caller.get(&key).await.to_string().contains("Writable");
                assert_eq!(is_shown, expected, "the wrong callers get {path:?}");
            }
        }
    });
}

#[test]
fn an_owner_tightens_limits_and_lifts_none() {
    on_single_master(AGED, |it| async move {
        let volume = format!("name=vol1&authKey={}", auth_key("alice"));
        it.ask(&format!("/vol/update?{volume}&dpReadOnlyWhenVolFull=true&enableQuota=true&capacity=500&deleteLockTime=2")).await;
        it.ask("/admin/uidOp?name=vol1&op=1&uid=7&capacity=100").await;
        it.ask("/admin/aclOp?name=vol1&op=1&ip=10.9.9.9").await;
        let owner = with_token(&it, 1, "owner&volume=vol1").await;
        let paths = json!([{"FullPath": "/d", "RootInode": 2, "PartitionId": 1}]).to_string();
        let quota = owner.post("/quota/create?name=vol1&maxBytes=100", paths).await["data"].take();
        let update = |what: &str| format!("/vol/update?{volume}&{what}");
        assert_eq!(owner.code(&update("capacity=400")).await, 0);
        assert_eq!(
            owner
                .code(&format!("/quota/update?name=vol1&quotaId={quota}&maxBytes=50&maxFiles=9"))
                .await,
            0
        );
        assert_eq!(owner.code("/vol/forbidden?name=vol1&forbidden=true").await, 0);
        for target in [
            update("capacity=401"),
            update("dpReadOnlyWhenVolFull=false"),
            update("enableQuota=false"),
            update("deleteLockTime=1"),
            format!("/vol/expand?{volume}&capacity=900"),
            format!("/quota/update?name=vol1&quotaId={quota}&maxBytes=51&maxFiles=9"),
            format!("/quota/delete?name=vol1&quotaId={quota}"),
            "/admin/uidOp?name=vol1&op=1&uid=7&capacity=101".into(),
            "/admin/uidOp?name=vol1&op=2&uid=7".into(),
            "/admin/aclOp?name=vol1&op=2&ip=10.9.9.9".into(),
            "/vol/forbidden?name=vol1&forbidden=false".into(),
        ] {
            let response = owner.get(&target).await;
            assert!(
                response["msg"].as_str().unwrap().contains("only an operator can"),
                "{target} lifts it: {response}"
            );
        }
    });
}

#[test]
fn a_client_that_would_lose_writes_cannot_mount() {
    on_single_master(AGED, |it| async move {
        let client = Caller::new(&it, 1, SDK).await;
        assert_eq!(client.code("/client/volStat?name=vol1&clientVer=v3.5.3").await, 0);
        assert_ne!(client.code("/client/volStat?name=vol1").await, 0, "it has mounted");
    });
}
