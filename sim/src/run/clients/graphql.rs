//! Requests to the GraphQL endpoints: every top-level field, except those that remove masters or
//! whole nodes.

use crate::world::entropy::Stream;
use serde_json::json;

const CLUSTER: [&str; 8] = [
    "query { clusterView { name leaderAddr dataNodeStatInfo { totalGB } volStatInfo { name usedRatio } masterNodes { addr }
        metaNodes { addr toMetaNode { iD zoneName } } dataNodes { addr reportDisks toDataNode { iD total } } badPartitionIDs { path } } }",
    "{ dataNodeList { ...Node } metaNodeList { iD maxMemAvailWeight } } fragment Node on DataNode { iD addr zoneName }",
    "query Some($n: int64 = 3) { dataNodeListTest(num: $n) { iD __typename } masterList { index addr isLeader } }",
    "{ getTopology { message code } alarmList(size: 5) { time @skip(if: true) key } }",
    "{ one: dataNodeGet(addr: \"127.0.7.101:17310\") { addr badDisks } other: metaNodeGet(addr: \"127.0.7.201:17210\") { addr ratio } }",
    "mutation { clusterFreeze(status: false) { message code } }",
    "mutation { loadMetaPartition(partitionID: 2) { code } }",
    "mutation { decommissionMetaPartition(partitionID: 2, nodeAddr: \"127.0.7.201:17210\") { message } }",
];

const USER: [&str; 7] = [
    "{ listUserInfo { user_id policy { own_vols authorizedVols { vol authorized } } userStatistical { data volumeCount } } }",
    "{ topNUser(n: 3) { name size ratio } getUserInfo(userID: \"user1\") { user_id access_key user_type } }",
    "mutation { createUser(iD: \"user2\", password: \"\", accessKey: \"\", secretKey: \"\", type: 3, description: \"one\") { user_id } }",
    "mutation { updateUser(userID: \"user2\", accessKey: \"\", secretKey: \"\", type: 3, password: \"p\", description: \"two\") { eMPTY } }",
    "mutation { updateUserPolicy(userID: \"user1\", volume: \"VOLUME\", subdir: \"\", policy: [\"perm:builtin:ReadOnly\"]) { user_id } }",
    "mutation { removeUserPolicy(userID: \"user1\", volume: \"VOLUME\") { user_id } deleteUser(userID: \"user2\") { message } }",
    "mutation { transferUserVol(volume: \"VOLUME\", userSrc: \"owner1\", userDst: \"user1\", force: true) { user_id } }",
];

/// A body for an endpoint, about this volume.
pub fn body(stream: &mut Stream, path: &str, volume: &str) -> String {
    let queries: &[&str] = if path == "/api/user" { &USER } else { &CLUSTER };
    json!({"query": stream.pick(queries).replace("VOLUME", volume)}).to_string()
}
