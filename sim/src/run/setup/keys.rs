//! Keys of the masters' configuration that a seed sets, and the values that it draws from.

use crate::world::entropy::Stream;
use serde_json::{Map, Value};

/// One seed of ten sets each of these.
const DRAWN: [(&str, &[&str]); 28] = [
    ("allowMultipleReplicasOnSameMachine", &["false"]),
    ("autoMetaPartitionMigrate", &["true"]),
    ("disableAutoCreate", &["true"]),
    ("dpNoLeaderReportIntervalSec", &["1"]),
    ("electionTick", &["4"]),
    ("enableFollowerCache", &["false"]),
    ("enableSnapshot", &["false"]),
    ("exporterEnable", &["false"]),
    ("legacyDataMediaType", &["1", "2"]),
    ("maxQuotaNumPerVol", &["0", "1"]),
    ("maxWritableDataPartitionCnt", &["1", "20"]),
    ("missingDataPartitionInterval", &["10"]),
    ("mpNoLeaderReportIntervalSec", &["1"]),
    ("prof", &["17020"]),
    ("raftPartitionCanUseDifferentPort", &["true"]),
    ("tickInterval", &["310", "600"]),
    ("volDeletionDentryThreshold", &["1"]),
    ("volForceDeletion", &["false"]),
    ("dataNodeReportInterval", &["12"]),
    ("dataPartitionTimeOutSec", &["120"]),
    ("metaPartitionTimeOutSec", &["30", "120"]),
    ("faultDomainBuildAsPossible", &["true"]),
    ("faultDomainGrpBatchCnt", &["2"]),
    ("startLcScanTime", &["14"]),
    ("httpReversePoolSize", &["2048"]),
    ("exporterPort", &["17030"]),
    ("metaNodeMemoryHighPer", &["0.6"]),
    ("metaNodeMemoryLowPer", &["0.2"]),
];

/// Deletions wait for hours in one seed of four.
const DELAYS: &str = "enableDirectDeleteVol";

/// The keys that a seed sets.
pub fn draw(seed: u64) -> Map<String, Value> {
    let mut stream = Stream::new(seed, &["options", "config"]);
    let mut keys = Map::new();
    if stream.chance(250) {
        keys.insert(DELAYS.into(), false.into());
    }
    for (key, values) in DRAWN {
        if stream.chance(100) {
            let value = stream.pick::<&str>(values);
            keys.insert(key.into(), serde_json::from_str(value).expect("JSON"));
        }
    }
    keys
}

#[cfg(test)]
mod tests {
    use super::*;
    use cfs_master::config::Config;
    use serde_json::json;

    /// Keys that the run or a chore sets, keys of log files and scheduled backups, and keys without effect.
    const FIXED: &[&str] = &[
        "authNodeEnableHTTPS",
        "authNodeHost",
        "authenticate",
        "autopilot",
        "bStoreAddr",
        "bStoreServicePath",
        "backupDir",
        "backupInterval",
        "backupsKept",
        "bindIp",
        "clusterName",
        "ebsAddr",
        "ebsServicePath",
        "faultDomain",
        "heartbeatPort",
        "httpPoolSize",
        "id",
        "ip",
        "listen",
        "logDir",
        "logLeftSpaceLimitRatio",
        "logLevel",
        "logRotateHeadRoom",
        "logRotateSize",
        "masterServiceKey",
        "metaNodeReservedMem",
        "monitorPushAddr",
        "nodeSetCap",
        "peers",
        "replicaPort",
        "retainLogs",
        "protectionOff",
        "role",
        "secondsToFreeDataPartitionAfterLoad",
        "singleNodeMode",
        "storeDir",
        "tlsCa",
        "holdUnknownNodes",
        "tlsCert",
        "tlsKey",
        "tlsListen",
        "tlsMasters",
        "tlsOnly",
        "walDir",
        "authNodeCertFile",
        "buffersTotalLimit",
        "consulAddr",
        "consulMeta",
        "dataNodeBalanceByDPCountHigh",
        "dataNodeBalanceByDPCountLow",
        "dataNodeBalanceByDiskUsageHigh",
        "dataNodeBalanceByDiskUsageLow",
        "dataNodeBalanceInterval",
        "dataNodeBalanceOn",
        "enableLogPanicHook",
        "enablePid",
        "ipFilter",
        "localIP",
        "numberOfDataPartitionsToLoad",
        "pushAddr",
        "raftMonNoLeaderThrSec",
        "raftMonNoLeaderTooLongThrSec",
        "raftMonZombieThrSec",
        "raftMonZombieTooLongThrSec",
        "raftRecvBufSize",
        "subdir",
        "warnLogDir",
    ];

    #[test]
    fn every_key_is_drawn_or_left_out_on_purpose() {
        let drawn = DRAWN.iter().map(|(key, _)| *key).chain([DELAYS]);
        let known: Vec<&str> = drawn.chain(FIXED.iter().copied()).collect();
        let all = Config::keys();
        let new: Vec<_> = all.iter().filter(|key| !known.contains(key)).collect();
        let gone: Vec<_> = known.iter().filter(|key| !all.contains(*key)).collect();
        assert!(new.is_empty() && gone.is_empty(), "new: {new:?}; gone: {gone:?}");
    }

    #[test]
    fn a_master_takes_every_value() {
        for (key, values) in DRAWN {
            for value in values {
                let value: Value = serde_json::from_str(value).expect("JSON");
                let file = json!({"clusterName": "c", "id": 1, "listen": 1, "peers": "1:c:1", "walDir": "/w", "storeDir": "/s", key: value});
                let (_, warnings) =
                    Config::parse("m.json", &file.to_string()).expect("a configuration");
                assert_eq!(warnings, [], "{key}");
            }
        }
    }
}
