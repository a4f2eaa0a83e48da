//! Requests to every route of the masters, as values. They concern volumes and users of their own.
//! None of them keeps the cluster from its work after
//! healing, when everything must succeed.

use crate::http::query;
use crate::nodes::Kind;
use crate::run::clients::graphql;
use crate::run::clients::moving::one_of;
use crate::run::clients::request::{AUTH_KEY, OWNER};
use crate::world::entropy::Stream;
use ::http::Method;
use bytes::Bytes;
use cfs_master::api::routing::route::{Effect, Input, Route, Type};
use cfs_master::api::routing::table::{find, routes};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Prefix of the volumes that any request may concern.
const OPEN: &str = "open-";
/// Routes that only the operator and registering nodes call. Another id for a node would look like
/// a violation of A3. Nodes are given up permanently, and here they come back. Rights that are taken
/// from all clients keep the run from going on.
const LEFT_OUT: [&str; 9] = [
    "/protection/set",
    "/right/grant",
    "/right/revoke",
    "/raftNode/add",
    "/raftNode/remove",
    "/dataNode/add",
    "/metaNode/add",
    "/metaNode/update",
    "/recover",
];
/// Changing routes that succeed in no run, and why.
pub const NEVER_SUCCEED: &[(&str, &str)] = &[
    ("/disk/restoreStoppedAutoDecommissionDisk", "it always fails, as in v3.5.3"),
    ("/dataPartition/recoverBackupDataReplica", "only runs of bytes restore backups"),
    ("/multiVer/del", "only a strategy creates versions, later than a run lasts"),
    ("/admin/updateNodeSetId", "only rare restores send it with two node sets in a zone"),
];

/// Parameters that are never given: nodes without room, partitions given up at once, disabled
/// disks, volumes that cannot be deleted, raft groups changed by force while their nodes answer.
/// Only the model of the API cancels deletions. A dry run would count as a change.
const UNSAID: [&str; 14] = [
    "dryRun",
    "delete",
    "maxDpCntLimit",
    "maxMpCntLimit",
    "loadFactor",
    "dpTimeout",
    "mpTimeout",
    "dpRepairTimeOut",
    "autoDecommissionDisk",
    "diskDisable",
    "deleteLockTime",
    "raftForceDel",
    "force",
    "forceDelVol",
];

/// Parameters of a request besides those that its route needs. With many, most requests are
/// refused.
const OTHERS: u64 = 2;
/// Requests that are sent before one to a path with this prefix, so that it finds something to act
/// on.
const BEFORE: [(&str, &[&str]); 12] = [
    ("/admin/setClusterUuidEnable", &["/admin/generateClusterUuid"]),
    ("/vol/shrink", &["/vol/expand"]),
    ("/disk/pauseDecommission", &["/disk/decommission"]),
    ("/disk/cancelDecommission", &["/disk/decommission"]),
    ("/user/", &["/user/create"]),
    ("/api/user", &["/user/create"]),
    ("/vol/users", &["/user/create", "/user/updatePolicy"]),
    ("/admin/qosUpload", &["/qos/update"]),
    ("/qos/getClientsInfo", &["/qos/update", "/admin/qosUpload"]),
    ("/quota/", &["/vol/update", "/quota/create"]),
    ("/flashNode/", &["/flashNode/add"]),
    ("/flashGroup/", &["/flashNode/add", "/flashGroup/create"]),
];

/// A request to any route. A parameter that is `KIND:NUMBER` or `KIND:VOLUME:NUMBER` stands for one
/// of what there is when it is sent: see [`place`] and [`Sought`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    pub path: String,
    pub params: Vec<(String, String)>,
    pub body: String,
}

fn drawn() -> impl Iterator<Item = &'static Route> {
    routes().filter(|route| !LEFT_OUT.contains(&route.path))
}

/// Any request.
pub fn draw(stream: &mut Stream) -> Request {
    draw_among(stream, drawn().collect())
}

/// Any request for a change.
pub fn draw_change(stream: &mut Stream) -> Request {
    draw_among(stream, drawn().filter(|route| route.effect == Effect::Change).collect())
}

/// The path of any route, mostly of one that changes something.
pub fn draw_path(stream: &mut Stream) -> &'static str {
    let any = stream.chance(200);
    pick(stream, drawn().filter(|route| any || route.effect == Effect::Change).collect()).path
}

fn pick(stream: &mut Stream, mut all: Vec<&'static Route>) -> &'static Route {
    // A seed means the same wherever a route is declared.
    all.sort_by_key(|route| route.path);
    stream.pick::<&Route>(&all)
}

fn draw_among(stream: &mut Stream, all: Vec<&'static Route>) -> Request {
    let path = pick(stream, all).path;
    draw_for(stream, path)
}

/// Any request to this path.
pub fn draw_for(stream: &mut Stream, path: &str) -> Request {
    let route = find(path).expect("a path of the table");
    let volume = format!("{OPEN}{}", stream.range(1, 4));
    request(stream, route, &volume, OTHERS)
}

/// A request with these parameters.
pub fn named(path: &str, params: &[(&str, &str)]) -> Request {
    let params =
        params.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    Request { path: path.to_owned(), params, body: String::new() }
}

/// A request with what the route asks for, and about so many of the other parameters.
fn request(stream: &mut Stream, route: &Route, volume: &str, others: u64) -> Request {
    let others = others * 1_000 / route.params().count().max(8) as u64;
    let mut params = Vec::new();
    for input in route.params() {
        if is_needed(route.path, input) || (!UNSAID.contains(&input.name) && stream.chance(others))
        {
            params.push((input.name.to_owned(), value(stream, route.path, input, volume)));
        }
    }
    let body = match route.body {
        Some(_) if route.path.starts_with("/api/") => graphql::body(stream, route.path, volume),
        Some(body) => body.example.replace("vol1", volume),
        None => String::new(),
    };
    Request { path: route.path.to_owned(), params, body }
}

/// Parameters that are given even if the route does not ask for them. Some keep a request from
/// emptying a whole node or disk: there are only few.
fn is_needed(path: &str, input: &Input) -> bool {
    let of_nodes = path.starts_with("/dataNode/") || path.starts_with("/metaNode/");
    let also = match input.name {
        "duty" | "mode" => path == "/autopilot/set",
        "plan" => of_nodes,
        "addr" => path == "/okToStop",
        "zone" => path == "/maintenance",
        "count" => path == "/disk/decommission",
        "enableQuota" => path == "/vol/update",
        "qosEnable" => path == "/qos/update",
        "qosLimit" | "capacity" | "opLogDimension" => true,
        _ => false,
    };
    input.required || also
}

fn value(stream: &mut Stream, path: &str, input: &Input, volume: &str) -> String {
    let number = stream.below(1_000);
    let word =
        |words: &[&str]| one_of(words, number).map(|word| (*word).to_owned()).unwrap_or_default();
    let is_about = |what: &str| path.to_lowercase().starts_with(what);
    match (path, input.name) {
        ("/admin/setApiQpsLimit" | "/admin/rmApiQpsLimit", "name") => {
            word(&["clientvolstat", "userlist"])
        }
        ("/zone/update", "name") | (_, "zoneName") => word(&["default", "z1", "z2"]),
        (_, "name" | "vol" | "volName") => volume.to_owned(),
        (_, "authKey") => AUTH_KEY.to_owned(),
        (_, "owner") => OWNER.to_owned(),
        (_, "user") => word(&["user1", "user2"]),
        // Parameters that would hold up volumes, partitions or moves.
        (
            "/cluster/freeze"
            | "/cluster/forbidMetaPartitionDecommission"
            | "/admin/enableAutoDecommissionDisk",
            "enable",
        ) => "false".into(),
        ("/zone/update", "enable") | (_, "plan" | "enableQuota" | "qosEnable") => "true".into(),
        ("/admin/setNodeRdOnly", "rdOnly") => "false".into(),
        ("/metaNode/offline", "addr") => "10.0.9.210:17210".into(),
        (_, "volDeletionDelayTime") => "0".into(),
        (_, "maxDpCntLimit" | "maxMpCntLimit") => "3000".into(),
        (_, "addr" | "srcAddr" | "targetAddr") if is_about("/flash") => {
            word(&["10.0.9.211:18510", "10.0.9.212:18510"])
        }
        ("/lcNode/add", _) => "10.0.9.213:17510".into(),
        (_, "addr" | "srcAddr" | "targetAddr") => {
            format!("{}:{number}", if is_about("/meta") { "meta" } else { "data" })
        }
        (_, "disk" | "diskName") => "/disk1".into(),
        (_, "id")
            if is_about("/metapartition")
                || is_about("/metareplica")
                || path == "/metaNode/migratePartition" =>
        {
            format!("mp:{volume}:{number}")
        }
        (_, "id")
            if is_about("/datapartition")
                || is_about("/datareplica")
                || is_about("/admin/setdp")
                || is_about("/admin/reset") =>
        {
            format!("dp:{volume}:{number}")
        }
        (_, "id") if is_about("/flashgroup") => format!("group:{number}"),
        (_, "id") if is_about("/admin/updatenodeset") => format!("set:{number}"),
        (_, "nodesetId") => format!("set:{number}"),
        ("/maintenance", "zone") => word(&["default", "z1", "z2"]),
        ("/maintenance", "node") => format!("data:{number}"),
        (_, "duty") => word(&["all", "heal", "leaders", "placement,balance"]),
        ("/autopilot/set", "mode") => word(&["on", "on", "advise", "off"]),
        ("/autopilot/set", "window") => word(&["always", "22:00-06:00"]),
        ("/verifier/set", "port") => cfs_master::verifier::PORT_DEFAULT.to_string(),
        ("/autopilot/set", "wait") => "1m".into(),
        ("/autopilot/approve", "node") | (_, "without") => format!("data:{number}"),
        (_, "rack") => word(&["default", "r1", "r2"]),
        (_, "rackAware") => word(&["0", "1"]),
        ("/mute", "code") => "NODE_DOWN".into(),
        (_, "for") => word(&["1m", "2h"]),
        (_, "format") => word(&["json", "text"]),
        (_, "dataPartition") => format!("dp:{volume}:{number}"),
        (_, "metaPartition") => format!("mp:{volume}:{number}"),
        (_, "volume") => volume.to_owned(),
        ("/why", "node") => format!("data:{number}"),
        ("/why", "move") => format!("move:{number}"),
        ("/moves/cancel", "number") => format!("move:{number}"),
        ("/settings/undo", "number") => format!("change:{number}"),
        ("/vol/shrink", "capacity") => "20".into(),
        (_, "qosLimit") => "3000".into(),
        ("/admin/updateNodeSetCapcity", "count") => "18".into(),
        (_, "op") if input.kind == Type::Text => word(&["info", "start", "stop"]),
        (_, "opLogDimension") => word(&["dpop", "diskop", "datanodeop", "volop"]),
        (_, "capacity" | "metaNodeGOGC" | "dataNodeGOGC") => (30 + number % 50).to_string(),
        (_, "flowRKey" | "flowWKey") => "1073741824".into(),
        (_, "dpRepairBlockSize") => "524288".into(),
        _ => match input.kind {
            Type::Bool => number.is_multiple_of(2).to_string(),
            Type::F64 => "0.9".into(),
            Type::U32 | Type::U64 | Type::I32 | Type::I64 => (1 + number % 3).to_string(),
            Type::Text => {
                word(&["1", "10.0.9.1", "RoundRobin", "metaPartitionInodeIdStep", "create|mkdir"])
            }
        },
    }
}

/// Random requests may change anything of this volume.
pub fn is_open(volume: &str) -> bool {
    volume.starts_with(OPEN)
}

/// A thing to be chosen from a reply.
pub struct Sought {
    /// Path and query of the request for it.
    pub look: String,
    field: &'static str,
    number: u64,
}

impl Sought {
    /// The thing that a parameter stands for, if it has to be looked up.
    pub fn of(value: &str) -> Option<Self> {
        let (kind, rest) = value.split_once(':')?;
        let (volume, number) = rest.split_once(':').unwrap_or(("", rest));
        let (look, field) = match kind {
            "dp" => ("/client/partitions", "PartitionID"),
            "mp" => ("/client/metaPartitions", "PartitionID"),
            "group" => ("/flashGroup/list", "ID"),
            "set" => ("/nodeSet/list", "ID"),
            "move" => ("/moves", "Number"),
            "change" => ("/settings?changed=true&format=json", "Number"),
            "discarded" => ("/admin/getDiscardDp", "PartitionID"),
            _ => return None,
        };
        let look = if volume.is_empty() {
            look.to_owned()
        } else {
            format!("{look}?{}", query(&[("name", volume)]))
        };
        Some(Self { look, field, number: number.parse().ok()? })
    }

    /// The one that the number chooses.
    pub fn choose(&self, reply: &[u8]) -> Option<String> {
        let mut found = Vec::new();
        collect(&serde_json::from_slice(reply).ok()?, self.field, &mut found);
        one_of(&found, self.number).map(u64::to_string)
    }
}

fn collect(value: &Value, field: &str, found: &mut Vec<u64>) {
    match value {
        Value::Array(list) => list.iter().for_each(|value| collect(value, field, found)),
        // The operator's change makes room for the clients' volumes.
        Value::Object(fields) if fields.get("Name").is_some_and(|it| it == "MaxMpCntLimit") => {}
        Value::Object(fields) => {
            found.extend(fields.get(field).and_then(Value::as_u64));
            fields.values().for_each(|value| collect(value, field, found));
        }
        _ => {}
    }
}

/// The address that `data:NUMBER` or `meta:NUMBER` stands for.
pub fn place<'a>(value: &str, nodes: &'a [(Kind, String)]) -> Option<&'a str> {
    let (kind, number) = value.split_once(':')?;
    let kind = [("data", Kind::Data), ("meta", Kind::Meta)]
        .into_iter()
        .find_map(|(name, of)| (name == kind).then_some(of))?;
    let of_kind: Vec<&String> =
        nodes.iter().filter(|(of, _)| *of == kind).map(|(_, addr)| addr).collect();
    one_of(&of_kind, number.parse().ok()?).map(|addr| addr.as_str())
}

impl Request {
    /// The present volume that the request concerns, if there is one.
    pub fn volume(&self) -> Option<&str> {
        let words =
            self.params.iter().flat_map(|(_, value)| value.split(':')).chain(self.body.split('"'));
        words.into_iter().find(|word| is_open(word)).filter(|_| self.path != "/admin/createVol")
    }

    /// Requests about the same things that must come first.
    pub fn before(&self) -> Vec<Request> {
        let volume = self.volume().unwrap_or(OPEN);
        let paths = BEFORE
            .iter()
            .filter(|(start, _)| self.path.starts_with(start))
            .flat_map(|(_, paths)| *paths);
        let needs = paths.take_while(|path| **path != self.path).filter_map(|path| find(path));
        let same = |mut before: Request| {
            for (name, value) in &mut before.params {
                let said =
                    self.params.iter().find(|(other, _)| other == name && name != "capacity");
                *value = said.map_or(std::mem::take(value), |(_, said)| said.clone());
            }
            before
        };
        needs
            .map(|route| same(request(&mut Stream::new(0, &[route.path]), route, volume, 0)))
            .collect()
    }

    /// It takes back that a partition was discarded.
    pub fn takes_back(&self) -> bool {
        self.params.iter().any(|(name, value)| name == "dpDiscard" && value == "false")
    }

    /// Path and query.
    pub fn target(&self) -> String {
        let pairs: Vec<(&str, &str)> =
            self.params.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        format!("{}?{}", self.path, query(&pairs))
    }

    /// A method that the route takes, one with a body where there is one and the route takes such;
    /// and the body.
    pub fn method_and_body(&self) -> (Method, Bytes) {
        let methods = find(&self.path).map(|route| route.methods).unwrap_or_default();
        let wanted = if self.body.is_empty() { Method::GET } else { Method::POST };
        let method = methods
            .iter()
            .find(|method| **method == wanted)
            .or(methods.first())
            .cloned()
            .unwrap_or_default();
        (method, self.body.clone().into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_route_is_drawn_with_what_it_asks_for() {
        let mut stream = Stream::new(7, &["test"]);
        let mut met = BTreeSet::new();
        for _ in 0..5_000 {
            let request = draw(&mut stream);
            for request in request.before().into_iter().chain([request]) {
                let route = find(&request.path).expect("a route");
                let said =
                    |input: &Input| request.params.iter().any(|(name, _)| name == input.name);
                assert!(route.params().filter(|input| input.required).all(said), "{request:?}");
                assert!(route.methods.contains(&request.method_and_body().0), "{request:?}");
                met.insert(request.path);
            }
        }
        assert_eq!(met.len(), routes().count() - LEFT_OUT.len());
    }

    #[test]
    fn what_there_is_takes_the_place_of_a_number() {
        let nodes = [
            (Kind::Data, "a:1".to_owned()),
            (Kind::Meta, "b:1".to_owned()),
            (Kind::Meta, "c:1".to_owned()),
        ];
        assert_eq!(
            (place("meta:3", &nodes), place("data:0", &nodes), place("x:0", &nodes)),
            (Some("c:1"), Some("a:1"), None)
        );
        let sought = Sought::of("dp:open-2:5").expect("a partition");
        assert_eq!(sought.look, "/client/partitions?name=open-2");
        let reply = br#"{"data": {"DataPartitions": [{"PartitionID": 7}, {"PartitionID": 9}]}}"#;
        assert_eq!((sought.choose(reply).as_deref(), sought.choose(b"{}")), (Some("9"), None));
        let request = Request {
            path: "/quota/get".into(),
            params: vec![("id".into(), "mp:open-3:1".into())],
            body: String::new(),
        };
        assert_eq!(request.volume(), Some("open-3"));
        assert_eq!(
            request.before().iter().map(|before| before.path.as_str()).collect::<Vec<_>>(),
            ["/vol/update", "/quota/create"]
        );
    }
}
