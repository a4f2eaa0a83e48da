//! What users of 1.0.0 rely on: configuration keys, routes, flags, the JSON of tasks, and stored data.

mod flags;
mod format_2;
mod formats;
#[path = "../support/http.rs"]
mod http;
mod import;
#[allow(dead_code, reason = "shared with tests that run several masters")]
#[path = "../support/masters.rs"]
mod masters;
mod routes;
mod tasks;

use cfs_master::config::{Config, ConfigError, LogLevel, ServiceKey, Warning};
use cfs_master::ids::MasterId;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// A file that has every key of the first release, each with a value that is not its default.
const CONFIG: &str = include_str!("config.json");

fn parse(text: &str) -> Config {
    let (config, warnings): (Config, Vec<Warning>) = Config::parse("master.json", text).unwrap();
    assert_eq!(warnings, []);
    config
}

#[test]
fn every_key_of_the_configuration_has_its_meaning() {
    let config = parse(CONFIG);
    let peers =
        [(MasterId(1), "127.0.0.1:17010".to_owned()), (MasterId(2), "127.0.0.2:17011".to_owned())];
    assert_eq!((config.id, &config.peers), (MasterId(2), &BTreeMap::from(peers)));
    assert_eq!((config.ip, config.bind_ip), (Some([127, 0, 0, 2].into()), true));
    assert_eq!((config.listen, config.heartbeat_port, config.replica_port), (17011, 6901, 6902));
    assert_eq!(
        (config.exporter_enable, config.exporter_port, config.prof),
        (false, Some(17021), Some(17020))
    );
    assert_eq!((config.own_addr(), config.bind_addr()), ("127.0.0.2:17011", config.ip));
    assert_eq!(config.cluster_name, "released");
    assert_eq!(
        (config.wal_dir.as_path(), config.store_dir.as_path()),
        (Path::new("/data/wal"), Path::new("/data/store"))
    );

    assert_eq!(config.log_dir.as_deref(), Some(Path::new("/data/log")));
    assert_eq!((config.log_level, config.log_rotate_size_mib), (LogLevel::Warn, 512));
    assert_eq!(
        (config.retain_logs, config.tick_interval, config.election_tick),
        (30_000, Duration::from_millis(400), 6)
    );

    assert_eq!((config.node_set_cap, config.meta_node_reserved_mem), (24, 64 << 20));
    assert_eq!(
        (config.fault_domain, config.fault_domain_zones, config.fault_domain_build_as_possible),
        (true, 2, true)
    );
    assert_eq!((config.http_reverse_pool_size, config.http_pool_size), (2048, 256));
    assert_eq!(
        (config.enable_follower_cache, config.enable_snapshot, config.disable_auto_create),
        (false, true, true)
    );

    assert_eq!(config.missing_data_partition_interval, Duration::from_secs(3600));
    assert_eq!(config.data_partition_no_leader_interval, Duration::from_secs(11));
    assert_eq!(config.meta_partition_no_leader_interval, Duration::from_secs(12));
    assert_eq!(config.data_partition_timeout, Duration::from_secs(301));
    assert_eq!(config.meta_partition_timeout, Duration::from_secs(61));
    assert_eq!(config.free_data_partition_after_load, Duration::from_secs(302));
    assert_eq!((config.lifecycle_scan_hour, config.quotas_per_volume_max), (3, 101));
    assert_eq!(config.monitor_push_addr, "http://127.0.0.9/push");

    assert_eq!((config.volume_force_deletion, config.volume_deletion_dentry_threshold), (false, 7));
    assert_eq!(config.enable_direct_delete_volume, Some(false));
    assert!(
        config.raft_partition_can_use_different_port
            && !config.allow_multiple_replicas_on_same_machine
    );
    assert_eq!((config.meta_node_memory_high, config.meta_node_memory_low), (0.8, 0.4));
    assert!(config.auto_meta_partition_migrate && config.single_node_mode);
    assert_eq!((config.legacy_data_media_type, config.writable_data_partitions_max), (2, 900));

    assert_eq!(
        (config.blobstore_addr.as_str(), config.blobstore_service_path.as_str()),
        ("127.0.0.8:8500", "access")
    );
    let key: &ServiceKey = &config.service_key;
    assert_eq!((config.authenticate, key.bytes()), (true, &(0..16).collect::<Vec<u8>>()[..]));
    assert_eq!(config.auth_node_hosts, ["127.0.0.3:8080", "127.0.0.4:8080"]);
}

#[test]
fn a_key_with_two_names_has_both() {
    let mut keys: Value = serde_json::from_str(CONFIG).unwrap();
    for newer in ["bStoreAddr", "bStoreServicePath"] {
        keys.as_object_mut().unwrap().remove(newer);
    }
    let config = parse(&keys.to_string());
    assert_eq!(
        (config.blobstore_addr.as_str(), config.blobstore_service_path.as_str()),
        ("127.0.0.7:8500", "access/old")
    );
}

#[test]
fn a_configuration_that_cannot_be_used_is_an_error_with_file_and_key() {
    let error: ConfigError = Config::parse("master.json", "{\"id\": \"one\"}").unwrap_err();
    assert_eq!((error.file.as_str(), error.key.as_str()), ("master.json", "id"));
    assert!(error.to_string().contains(&error.reason));
}
