//! What a lifecycle node is told to scan.

use crate::support::led;
use crate::support::partition::{AGED, OnPartition, on_single_master};
use cfs_master::model::LcConfiguration;
use cfs_sim::nodes::Helper;
use serde_json::{Value, json};
use std::net::IpAddr;

/// Stores a rule as an import does, unchecked.
async fn store(it: &OnPartition, prefix: &str, (name, action): (&str, Value)) {
    let rule = json!({"ID": "r", "Status": "Enabled", "Filter": {"Prefix": prefix}, name: action});
    let stored = json!({"VolName": "vol1", "Rules": [rule]}).to_string();
    let stored: LcConfiguration = serde_json::from_str(&stored).unwrap();
    let master = it.cluster.master(led(&it.cluster).await.0).unwrap();
    let committed = master.commit("test", |_, txn| {
        txn.put(stored.clone());
        Ok(())
    });
    committed.await.unwrap();
}

fn transition() -> (&'static str, Value) {
    ("Transition", json!([{"Days": 1, "StorageClass": "HDD"}]))
}

async fn queue_scans(it: &OnPartition) {
    crate::support::reply(&it.cluster, &it.env, "/admin/lcnode?op=start").await;
}

/// Starts a lifecycle node, and returns the prefixes that it scans.
async fn scanned(it: &OnPartition) -> Vec<Value> {
    let (world, fleet) = (it.cluster.world(), it.cluster.fleet().clone());
    let host = world.add_host("lc", IpAddr::from([10, 0, 7, 1]));
    world.boot(host, move |env| fleet.help(env, Helper::Lc, "10.0.7.1:17510".into()));
    it.pass(660).await;
    assert_eq!(it.cluster.fleet().breaches(), []);
    let mut rules = it.cluster.fleet().scans();
    // A task is repeated until its response comes.
    rules.dedup();
    rules.iter().map(|rule| rule["Filter"]["Prefix"].clone()).collect()
}

#[test]
fn a_waiting_scan_uses_the_current_rule() {
    on_single_master(AGED, |it| async move {
        store(&it, "old/", transition()).await;
        queue_scans(&it).await;
        store(&it, "new/", transition()).await;
        assert_eq!(scanned(&it).await, ["new/"]);
    });
}

#[test]
fn a_stored_expiration_is_not_scanned() {
    on_single_master(AGED, |it| async move {
        store(&it, "old/", ("Expiration", json!({"Days": 1}))).await;
        queue_scans(&it).await;
        assert_eq!(scanned(&it).await, [""; 0]);
    });
}

#[test]
fn a_forbidden_volume_is_not_scanned() {
    on_single_master(AGED, |it| async move {
        store(&it, "old/", transition()).await;
        queue_scans(&it).await;
        it.ask("/vol/forbidden?name=vol1&forbidden=true").await;
        it.pass(10).await;
        assert_eq!(scanned(&it).await, [""; 0]);
    });
}
