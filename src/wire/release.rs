//! Tells the release of a storage node from the keys that it sends.
//!
//! The version in its `User-Agent` is no evidence: it is empty or wrong in many builds. Go writes
//! every field of a structure, even an empty one, so a missing key is.

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The newest release that a node may have. Those from v3.5.2 on behave alike.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Release {
    V3_3_2,
    V3_4_0,
    V3_5_0,
    V3_5_1,
    #[default]
    V3_5_2,
}

type Keys = BTreeMap<String, IgnoredAny>;

/// The keys of a posted heartbeat and its response, with their first releases; newest first.
pub const HEARTBEAT_KEYS: [(&str, Release); 6] = [
    ("Disk", Release::V3_5_2),
    ("LostDisks", Release::V3_5_2),
    ("DiskStats", Release::V3_5_1),
    ("NodeMemTotal", Release::V3_5_1),
    ("ReceivedForbidWriteOpOfProtoVer0", Release::V3_5_0),
    ("RequestID", Release::V3_4_0),
];

impl Release {
    /// From a posted heartbeat. `None`: it is not a whole task, so no node has written it.
    pub fn of_heartbeat(body: &[u8]) -> Option<Self> {
        #[derive(Deserialize)]
        struct Posted {
            #[serde(rename = "Response")]
            response: Keys,
            #[serde(flatten)]
            task: Keys,
        }
        // A current node shows itself before the first nested object, so its body is not read twice.
        let head = body.split(|byte| *byte == b'{').nth(1)?;
        if memchr::memmem::find(head, br#""Disk":"#).is_some() {
            return Some(Self::V3_5_2);
        }
        let Posted { response, task } = serde_json::from_slice(body).ok()?;
        let has = |key: &str| task.contains_key(key) || response.contains_key(key);
        let newest = HEARTBEAT_KEYS.into_iter().find(|(key, _)| has(key));
        has("CreateTime").then(|| newest.map_or(Self::V3_3_2, |(_, release)| release))
    }

    /// From a meta node's response to loading a partition.
    pub fn of_meta_load(body: &[u8]) -> Option<Self> {
        let keys: Keys = serde_json::from_slice(body).ok()?;
        Some(match (keys.contains_key("CommittedID"), keys.contains_key("RaftInfo")) {
            (_, true) => Self::V3_5_2,
            (true, false) => Self::V3_5_1,
            (false, false) => Self::V3_3_2,
        })
    }

    /// From a data node's list of extents.
    pub fn of_extents(body: &[u8]) -> Option<Self> {
        let keys = serde_json::from_slice::<Vec<Keys>>(body).ok()?.pop()?;
        Some(match (keys.contains_key("applyID"), keys.contains_key("src")) {
            (true, false) => Self::V3_5_2,
            (true, true) => Self::V3_5_1,
            (false, _) => Self::V3_3_2,
        })
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::V3_3_2 => "v3.3.2",
            Self::V3_4_0 => "v3.4.0",
            Self::V3_5_0 => "v3.5.0",
            Self::V3_5_1 => "v3.5.1",
            Self::V3_5_2 => "v3.5.2",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Release::{self, *};

    #[test]
    fn a_key_counts_even_if_it_is_empty_but_not_if_it_is_nested() {
        for (rest, release) in [
            (r#""Response":{}"#, V3_3_2),
            (r#""Response":{"BackupDataPartitions":[{"Disk":"/d"}]},"RequestID":"""#, V3_4_0),
            (r#""Response":{"ReceivedForbidWriteOpOfProtoVer0":false}"#, V3_5_0),
            (r#""Response":{"DiskStats":null}"#, V3_5_1),
            (r#""Response":{"NodeMemTotal":0}"#, V3_5_1),
            (r#""Disk":"","Response":{}"#, V3_5_2),
            (r#""Response":{},"Disk":"""#, V3_5_2),
        ] {
            let body = format!(r#"{{"CreateTime":1,{rest}}}"#);
            assert_eq!(Release::of_heartbeat(body.as_bytes()), Some(release), "{body}");
        }
        assert_eq!(Release::of_heartbeat(br#"{"Response":{}}"#), None);
    }

    #[test]
    fn a_read_shows_whether_a_node_is_older_than_v3_5_2() {
        assert_eq!(Release::of_meta_load(br#"{"CommittedID":0}"#), Some(V3_5_1));
        assert_eq!(Release::of_meta_load(br#"{"RaftInfo":{}}"#), Some(V3_5_2));
        assert_eq!(Release::of_extents(br#"[{"applyID":0,"src":""}]"#), Some(V3_5_1));
        assert_eq!(Release::of_extents(br#"[{"applyID":0}]"#), Some(V3_5_2));
        assert_eq!(Release::of_extents(b"[]"), None);
    }
}
