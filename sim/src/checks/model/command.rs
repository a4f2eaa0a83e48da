//! The commands of the model, and the requests that stand for them.

use super::{NODES, VOLUMES};
use crate::http::query;
use crate::world::entropy::Stream;
use serde_json::{Value, json};

/// The names that one generation of the model uses.
pub struct Names {
    pub volumes: Vec<String>,
    pub users: Vec<String>,
    pub keys: Vec<String>,
    pub tokens: Vec<String>,
    pub nodes: Vec<String>,
}

impl Names {
    pub fn of(generation: u32) -> Self {
        let names = |count: u32, name: &dyn Fn(u32) -> String| (0..count).map(name).collect();
        Self {
            volumes: names(2, &|n| format!("{VOLUMES}{generation}-{n}")),
            users: names(3, &|n| format!("model{generation}u{n}")),
            keys: names(2, &|n| format!("model{generation:08}k{n:02}")),
            tokens: names(2, &|n| format!("model{generation}t{n}")),
            nodes: names(2, &|n| {
                format!("{NODES}{}:{}", generation % 100 * 2 + n + 1, 17_310 - 100 * n)
            }),
        }
    }
}

/// The roles of the manual.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Anyone,
    Reader,
    Node,
    Owner,
    Object,
    Operator,
    Admin,
}

impl Role {
    /// Whether it has the permissions of `needed`. An owner has its own only on its volume.
    pub fn includes(self, needed: Self) -> bool {
        use Role::*;
        match (self, needed) {
            (Admin, _) | (_, Anyone) => true,
            (Anyone, _) => false,
            (_, Reader) | (Object, Node | Owner) | (Operator, Owner | Object) => true,
            _ => self == needed,
        }
    }

    pub fn word(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

macro_rules! verbs {
    ($($verb:ident $role:ident $changes:literal,)*) => {
        /// What a command does.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Verb { $($verb,)* }

        impl Verb {
            pub const ALL: &[Verb] = &[$(Verb::$verb),*];

            /// The role that it needs, by the manual.
            pub fn role(self) -> Role {
                match self { $(Verb::$verb => Role::$role,)* }
            }

            pub fn changes(self) -> bool {
                match self { $(Verb::$verb => $changes,)* }
            }
        }
    };
}

verbs! {
    CreateVolume Object true,
    DeleteVolume Owner true,
    Undelete Owner true,
    Expand Owner true,
    Shrink Owner true,
    Forbid Owner true,
    Describe Owner true,
    GetVolume Reader false,
    UsersOfVolume Reader false,
    CreateUser Admin true,
    DeleteUser Admin true,
    UpdateUser Admin true,
    Permit Admin true,
    Withdraw Admin true,
    WithdrawAll Admin true,
    Transfer Admin true,
    GetUser Admin false,
    GetKey Node false,
    AddNode Node true,
    RemoveNode Operator true,
    SetNodeReadOnly Operator true,
    LimitNode Operator true,
    GetNode Anyone false,
    SetPartitionReadOnly Operator true,
    GetPartition Reader false,
    CreateToken Admin true,
    RevokeToken Admin true,
    WhoAmI Anyone false,
}

/// A verb with all that it may need.
#[derive(Clone, Debug)]
pub struct Command {
    pub verb: Verb,
    pub volume: String,
    /// Also the one whose name makes the `authKey`.
    pub user: String,
    pub other_user: String,
    pub key: String,
    pub token: String,
    pub node: String,
    pub role: Role,
    pub number: u64,
    pub flag: bool,
    /// The token with which a stranger sends it; `None`: an admin does.
    pub caller: Option<String>,
}

impl Command {
    pub fn draw(stream: &mut Stream, names: &Names) -> Self {
        use Role::*;
        Self {
            verb: *stream.pick(Verb::ALL),
            volume: stream.pick(&names.volumes).clone(),
            user: stream.pick(&names.users).clone(),
            other_user: stream.pick(&names.users).clone(),
            key: stream.pick(&names.keys).clone(),
            token: stream.pick(&names.tokens).clone(),
            node: stream.pick(&names.nodes).clone(),
            role: *stream.pick(&[Reader, Node, Owner, Owner, Object, Operator, Admin]),
            number: stream.range(48, 53),
            flag: stream.chance(500),
            caller: None,
        }
    }

    pub fn is_of_data_node(&self) -> bool {
        self.node.ends_with(":17310")
    }

    pub fn permission(&self) -> &'static str {
        if self.flag { "perm:builtin:Writable" } else { "perm:builtin:ReadOnly" }
    }

    /// Path and query, and the body of a POST. `zone`: where new volumes and nodes go. `partition`: the
    /// first data partition that the volume has or had.
    pub fn request(&self, zone: &str, partition: u64) -> (String, Option<Value>) {
        let Self { volume, user, other_user, key, token, node, .. } = self;
        let (number, flag, role) =
            (self.number.to_string(), self.flag.to_string(), self.role.word());
        let (auth_key, partition) = (md5_hex(user), partition.to_string());
        let get = |path: &str, pairs: &[(&str, &str)]| (format!("{path}?{}", query(pairs)), None);
        let post = |path: &str, body: Value| (path.to_owned(), Some(body));
        let as_owner =
            |path, more: (&str, &str)| get(path, &[("name", volume), ("authKey", &auth_key), more]);
        let (of_node, kind, limit) = match self.is_of_data_node() {
            true => ("/dataNode", "2", ("setDpCntLimit", "maxDpCntLimit")),
            false => ("/metaNode", "1", ("setMpCntLimit", "maxMpCntLimit")),
        };
        match self.verb {
            Verb::CreateVolume => get(
                "/admin/createVol",
                &[
                    ("name", volume),
                    ("owner", user),
                    ("capacity", "50"),
                    ("dpCount", "3"),
                    ("zoneName", zone),
                ],
            ),
            Verb::DeleteVolume => as_owner("/vol/delete", ("delete", "true")),
            Verb::Undelete => as_owner("/vol/delete", ("delete", "false")),
            Verb::Expand => as_owner("/vol/expand", ("capacity", &number)),
            Verb::Shrink => as_owner("/vol/shrink", ("capacity", &number)),
            Verb::Describe => as_owner("/vol/update", ("description", &number)),
            Verb::Forbid => get("/vol/forbidden", &[("name", volume), ("forbidden", &flag)]),
            Verb::GetVolume => get("/admin/getVol", &[("name", volume)]),
            Verb::UsersOfVolume => get("/vol/users", &[("name", volume)]),
            Verb::CreateUser => post(
                "/user/create",
                json!({"id": user, "type": 3, "ak": if self.flag { key } else { "" }}),
            ),
            Verb::DeleteUser => get("/user/delete", &[("user", user)]),
            Verb::UpdateUser => post(
                "/user/update",
                json!({"user_id": user, "access_key": if self.flag { key } else { "" }, "description": number}),
            ),
            Verb::Permit => post(
                "/user/updatePolicy",
                json!({"user_id": other_user, "volume": volume, "policy": [self.permission()]}),
            ),
            Verb::Withdraw => {
                post("/user/removePolicy", json!({"user_id": other_user, "volume": volume}))
            }
            Verb::WithdrawAll => get("/user/deleteVolPolicy", &[("name", volume)]),
            Verb::Transfer => post(
                "/user/transferVol",
                json!({"volume": volume, "user_src": user, "user_dst": other_user, "force": self.flag}),
            ),
            Verb::GetUser => get("/user/info", &[("user", other_user)]),
            Verb::GetKey => get("/user/akInfo", &[("ak", key)]),
            Verb::AddNode => get(
                &format!("{of_node}/add"),
                &[
                    ("addr", node),
                    ("zoneName", zone),
                    ("mediaType", "1"),
                    ("heartbeatPort", "17330"),
                    ("replicaPort", "17340"),
                ],
            ),
            Verb::RemoveNode => get(&format!("{of_node}/decommission"), &[("addr", node)]),
            Verb::SetNodeReadOnly => get(
                "/admin/setNodeRdOnly",
                &[("addr", node), ("nodeType", kind), ("rdOnly", &flag)],
            ),
            Verb::LimitNode => {
                get(&format!("{of_node}/{}", limit.0), &[("addr", node), (limit.1, &number)])
            }
            Verb::GetNode => get(&format!("{of_node}/get"), &[("addr", node)]),
            Verb::SetPartitionReadOnly => {
                get("/admin/setDpRdOnly", &[("id", &partition), ("rdOnly", &flag)])
            }
            Verb::GetPartition => get("/dataPartition/get", &[("id", &partition)]),
            Verb::CreateToken => {
                let owned = if self.role == Role::Owner { volume } else { "" };
                get(
                    "/right/grant",
                    &[("token", token), ("role", &role), ("volume", owned), ("format", "json")],
                )
            }
            Verb::RevokeToken => get("/right/revoke", &[("token", token), ("format", "json")]),
            Verb::WhoAmI => get("/whoami", &[("format", "json")]),
        }
    }
}

/// The `authKey` of an owner.
fn md5_hex(owner: &str) -> String {
    use md5::Digest;
    cfs_master::go::text::hex(&md5::Md5::digest(owner))
}
