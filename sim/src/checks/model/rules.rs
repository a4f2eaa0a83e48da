//! The sequential model: what each command does in each stage of a thing's life, and what it answers.

use super::command::{Command, Role, Verb};
use cfs_master::wire::reply::code::*;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Where a thing is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    Absent,
    Present,
    /// A volume whose deletion can be cancelled.
    Delayed,
    /// Its delay is over, and the masters have not acted on that yet.
    Due,
    /// The masters remove it at any time.
    Leaving,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Volume {
    stage: Stage,
    owner: String,
    capacity: u64,
    is_forbidden: bool,
    description: String,
    /// `None`: it has no list of users.
    users: Option<BTreeSet<String>>,
    /// Whether its first data partition is read-only; `None`: that is deleted.
    partition: Option<bool>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct User {
    /// `None`: a random one.
    key: Option<String>,
    description: String,
    owns: BTreeSet<String>,
    permissions: BTreeMap<String, [&'static str; 1]>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Node {
    is_leaving: bool,
    /// Its drain has ended, and can be requested again.
    is_drained: bool,
    is_read_only: bool,
    limit: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Model {
    /// The cluster delays the deletion of volumes.
    pub delays: bool,
    /// Another client sets that delay to zero.
    pub expires: bool,
    /// It asks the meta nodes whether a volume is empty before it deletes it.
    pub counts_files: bool,
    volumes: BTreeMap<String, Volume>,
    users: BTreeMap<String, User>,
    nodes: BTreeMap<String, Node>,
    /// Role, and the volume of an owner.
    tokens: BTreeMap<String, (Role, String)>,
}

/// A reply.
#[derive(Debug, Default)]
pub struct Expected {
    pub code: i32,
    /// JSON pointers into `data`, with their values.
    pub shows: Vec<(&'static str, Value)>,
    /// It fails with any code if storage nodes do.
    pub needs_nodes: bool,
}

type Reply = Result<Expected, i32>;

fn done() -> Reply {
    Ok(Expected::default())
}

fn shows<const N: usize>(values: [(&'static str, Value); N]) -> Reply {
    Ok(Expected { shows: values.into(), ..Expected::default() })
}

fn require(holds: bool, code: i32) -> Result<(), i32> {
    holds.then_some(()).ok_or(code)
}

impl Model {
    pub fn owner_of(&self, volume: &str) -> Option<&String> {
        self.volumes.get(volume).map(|it| &it.owner)
    }

    /// The stage of the thing that a command is about.
    pub fn stage(&self, command: &Command) -> Stage {
        use Verb::*;
        let of = |is_there: bool| if is_there { Stage::Present } else { Stage::Absent };
        match command.verb {
            CreateUser | DeleteUser | UpdateUser => of(self.users.contains_key(&command.user)),
            GetUser => of(self.users.contains_key(&command.other_user)),
            GetKey => of(self.user_with(&command.key).is_some()),
            CreateToken | RevokeToken => of(self.tokens.contains_key(&command.token)),
            WhoAmI => of(command.caller.as_ref().is_some_and(|it| self.tokens.contains_key(it))),
            AddNode | RemoveNode | SetNodeReadOnly | LimitNode | GetNode => {
                match self.nodes.get(&command.node) {
                    Some(node) if node.is_leaving => Stage::Leaving,
                    node => of(node.is_some()),
                }
            }
            _ => self.volumes.get(&command.volume).map_or(Stage::Absent, |it| it.stage),
        }
    }

    /// The states after one step of the masters' background work.
    pub fn drifts(&self) -> Vec<Self> {
        let volumes = self.volumes.iter().filter(|(_, it)| it.stage == Stage::Leaving).map(
            |(name, volume)| {
                let mut next = self.clone();
                if volume.partition.is_some() {
                    next.volumes.insert(name.clone(), Volume { partition: None, ..volume.clone() });
                } else {
                    next.take_from_users(name);
                    next.volumes.remove(name);
                    next.tokens.retain(|_, (_, owned)| owned != name);
                }
                next
            },
        );
        let nodes = self.nodes.iter().filter(|(_, it)| it.is_leaving).map(|(addr, node)| {
            let mut next = self.clone();
            match node.is_drained {
                true => next.nodes.remove(addr),
                false => next.nodes.insert(addr.clone(), Node { is_drained: true, ..node.clone() }),
            };
            next
        });
        let waits =
            |it: &Volume| it.stage == Stage::Due || (self.expires && it.stage == Stage::Delayed);
        let released = self.volumes.iter().filter(|(_, it)| waits(it)).map(|(name, volume)| {
            let mut next = self.clone();
            let stage = if volume.stage == Stage::Due { Stage::Leaving } else { Stage::Due };
            let is_forbidden = stage == Stage::Due;
            next.volumes.insert(name.clone(), Volume { stage, is_forbidden, ..volume.clone() });
            if !is_forbidden {
                next.take_from_users(name);
            }
            next
        });
        volumes.chain(nodes).chain(released).collect()
    }

    /// Executes a command. One that is refused changes nothing.
    pub fn apply(&mut self, command: &Command) -> Expected {
        let mut next = self.clone();
        let reply =
            require(self.allows(command), NO_PERMISSION).and_then(|()| next.execute(command));
        let reply = reply
            .and_then(|it| require(!self.owner_lifts(&next, command), NO_PERMISSION).map(|()| it));
        let needs_nodes =
            self.counts_files && command.verb == Verb::DeleteVolume && self.allows(command);
        match reply {
            Ok(expected) => {
                *self = next;
                Expected { needs_nodes: needs_nodes || expected.needs_nodes, ..expected }
            }
            Err(code) => Expected { code, needs_nodes, ..Expected::default() },
        }
    }

    /// By the manual, an owner can neither raise the capacity nor get around a ban.
    fn owner_lifts(&self, next: &Self, command: &Command) -> bool {
        let token = command.caller.as_ref().and_then(|it| self.tokens.get(it));
        let volumes = self.volumes.get(&command.volume).zip(next.volumes.get(&command.volume));
        let is_banned = |it: &Volume| it.is_forbidden && it.stage == Stage::Present;
        token.is_some_and(|it| it.0 == Role::Owner)
            && volumes.is_some_and(|(old, new)| {
                new.capacity > old.capacity || (is_banned(old) && !is_banned(new))
            })
    }

    fn allows(&self, command: &Command) -> bool {
        use Role::*;
        let Some(caller) = &command.caller else { return true };
        let (role, owned) = self.tokens.get(caller).cloned().unwrap_or((Anyone, String::new()));
        match (role, command.verb.role()) {
            (Owner, Owner) => owned == command.volume,
            (role, needed) => role.includes(needed),
        }
    }

    fn execute(&mut self, command: &Command) -> Reply {
        use Verb::*;
        match command.verb {
            CreateVolume => self.create_volume(command),
            DeleteVolume | Undelete | Expand | Shrink | Forbid | Describe | GetVolume => {
                self.on_volume(command)
            }
            UsersOfVolume | Permit | Withdraw | WithdrawAll | Transfer => {
                self.on_permissions(command)
            }
            CreateUser | DeleteUser | UpdateUser | GetUser | GetKey => self.on_user(command),
            AddNode | RemoveNode | SetNodeReadOnly | LimitNode | GetNode => self.on_node(command),
            SetPartitionReadOnly | GetPartition => self.on_partition(command),
            CreateToken | RevokeToken | WhoAmI => self.on_token(command),
        }
    }

    fn create_volume(&mut self, Command { volume, user, .. }: &Command) -> Reply {
        require(!self.volumes.contains_key(volume), DUPLICATE_VOL)?;
        let new = Volume {
            stage: Stage::Present,
            owner: user.clone(),
            capacity: 50,
            is_forbidden: false,
            description: String::new(),
            users: Some([user.clone()].into()),
            partition: Some(false),
        };
        self.volumes.insert(volume.clone(), new);
        self.users.entry(user.clone()).or_default().owns.insert(volume.clone());
        Ok(Expected { needs_nodes: true, ..Expected::default() })
    }

    fn on_volume(&mut self, command: &Command) -> Reply {
        let it = self.volumes.get_mut(&command.volume).ok_or(VOL_NOT_EXISTS)?;
        let (is_present, number) = (it.stage == Stage::Present, command.number);
        let has_key = require(it.owner == command.user, VOL_AUTH_KEY_NOT_MATCH);
        // As in v3.5.3, an update wraps the refusal of a deleted volume.
        let may_update = require(is_present, INTERNAL_ERROR).and(has_key);
        match command.verb {
            Verb::DeleteVolume if !is_present && has_key.is_ok() => {}
            Verb::DeleteVolume if self.delays => {
                require(is_present, VOL_HAS_DELETED).and(has_key)?;
                (it.stage, it.is_forbidden) = (Stage::Delayed, true);
            }
            Verb::DeleteVolume => {
                has_key?;
                // In v3.5.3's records, a forbidden volume that is deleted is one with a delay.
                it.stage = if it.is_forbidden { Stage::Due } else { Stage::Leaving };
                self.take_from_users(&command.volume);
            }
            Verb::Undelete => {
                require(it.stage == Stage::Delayed, VOL_NOT_DELETE).and(has_key)?;
                (it.stage, it.is_forbidden) = (Stage::Present, false);
            }
            Verb::Expand | Verb::Shrink => {
                let is_right_way = if command.verb == Verb::Expand {
                    number >= it.capacity.max(1)
                } else {
                    number < it.capacity
                };
                require(is_right_way, PARAM_ERROR).and(may_update)?;
                it.capacity = number;
            }
            Verb::Describe => it.description = may_update.map(|()| number.to_string())?,
            Verb::Forbid => {
                it.is_forbidden = require(is_present, VOL_HAS_DELETED).map(|()| command.flag)?
            }
            _ => {
                return shows([
                    ("/Owner", json!(it.owner)),
                    ("/Status", json!(u8::from(!is_present))),
                    ("/Capacity", json!(it.capacity)),
                    ("/Forbidden", json!(it.is_forbidden)),
                    ("/Description", json!(it.description)),
                ]);
            }
        }
        done()
    }

    fn take_from_users(&mut self, volume: &str) {
        self.volumes.get_mut(volume).into_iter().for_each(|it| it.users = None);
        for user in self.users.values_mut() {
            user.owns.remove(volume);
            user.permissions.remove(volume);
        }
    }

    fn on_permissions(&mut self, command: &Command) -> Reply {
        let Command { verb, volume, other_user, .. } = command;
        let of_list = matches!(verb, Verb::UsersOfVolume | Verb::WithdrawAll);
        let it = self.volumes.get_mut(volume).ok_or(if of_list {
            HAVE_NO_POLICY
        } else {
            VOL_NOT_EXISTS
        })?;
        match verb {
            Verb::UsersOfVolume => {
                return shows([("", json!(it.users.as_ref().ok_or(HAVE_NO_POLICY)?))]);
            }
            Verb::WithdrawAll => {
                it.users.as_ref().ok_or(HAVE_NO_POLICY)?;
                self.take_from_users(volume);
            }
            Verb::Transfer => return self.transfer(command),
            _ => {
                let user = self.users.get_mut(other_user).ok_or(USER_NOT_EXISTS)?;
                require(!user.owns.contains(volume), IS_OWNER)?;
                if *verb == Verb::Permit {
                    user.permissions.insert(volume.clone(), [command.permission()]);
                    it.users.get_or_insert_default().insert(other_user.clone());
                } else {
                    user.permissions.remove(volume);
                    it.users.as_mut().ok_or(HAVE_NO_POLICY)?.remove(other_user);
                }
            }
        }
        done()
    }

    fn transfer(
        &mut self,
        Command { volume, user: from, other_user: to, flag: force, .. }: &Command,
    ) -> Reply {
        let it = self.volumes.get_mut(volume).ok_or(VOL_NOT_EXISTS)?;
        if !force {
            require(it.owner == *from, HAVE_NO_POLICY)?;
            let giver = self.users.get(from).ok_or(USER_NOT_EXISTS)?;
            require(giver.owns.contains(volume) || from == to, HAVE_NO_POLICY)?;
        }
        let users = it.users.get_or_insert_default();
        for (name, user) in &mut self.users {
            if user.owns.remove(volume) {
                users.remove(name);
            }
        }
        let taker = self.users.get_mut(to).ok_or(USER_NOT_EXISTS)?;
        taker.owns.insert(volume.clone());
        taker.permissions.remove(volume);
        users.insert(to.clone());
        it.owner.clone_from(to);
        done()
    }

    fn user_with(&self, key: &str) -> Option<&String> {
        self.users.iter().find(|(_, it)| it.key.as_deref() == Some(key)).map(|(name, _)| name)
    }

    fn on_user(&mut self, command: &Command) -> Reply {
        let (name, wished) = (&command.user, command.flag.then(|| command.key.clone()));
        let is_taken = self.user_with(&command.key).is_some();
        match command.verb {
            Verb::CreateUser => {
                // A key that is in use is replaced by a random one.
                let new = User { key: wished.filter(|_| !is_taken), ..User::default() };
                require(self.users.insert(name.clone(), new).is_none(), DUPLICATE_USER_ID)?;
            }
            Verb::DeleteUser => {
                require(
                    self.users.remove(name).ok_or(USER_NOT_EXISTS)?.owns.is_empty(),
                    OWN_VOL_EXISTS,
                )?;
                self.volumes
                    .values_mut()
                    .flat_map(|it| &mut it.users)
                    .for_each(|users| users.retain(|it| it != name));
            }
            Verb::UpdateUser => {
                let user = self.users.get_mut(name).ok_or(USER_NOT_EXISTS)?;
                require(wished.is_none() || !is_taken, DUPLICATE_ACCESS_KEY)?;
                (user.key, user.description) =
                    (wished.or(user.key.take()), command.number.to_string());
            }
            Verb::GetKey => {
                return shows([(
                    "/user_id",
                    json!(self.user_with(&command.key).ok_or(ACCESS_KEY_NOT_EXISTS)?),
                )]);
            }
            _ => {
                let user = self.users.get(&command.other_user).ok_or(USER_NOT_EXISTS)?;
                return shows([
                    ("/description", json!(user.description)),
                    ("/policy/own_vols", json!(user.owns)),
                    ("/policy/authorized_vols", json!(user.permissions)),
                ]);
            }
        }
        done()
    }

    fn on_node(&mut self, command: &Command) -> Reply {
        let is_data = command.is_of_data_node();
        if command.verb == Verb::AddNode {
            self.nodes.entry(command.node.clone()).or_default();
            return done();
        }
        let unknown = match command.verb {
            Verb::SetNodeReadOnly => PARAM_ERROR,
            _ if is_data => DATA_NODE_NOT_EXISTS,
            _ => META_NODE_NOT_EXISTS,
        };
        let node = self.nodes.get_mut(&command.node).ok_or(unknown)?;
        match command.verb {
            // A data node is drained in the background, even an empty one.
            Verb::RemoveNode if is_data => {
                require(!node.is_leaving || node.is_drained, INTERNAL_ERROR)?;
                (node.is_leaving, node.is_drained) = (true, false);
            }
            Verb::RemoveNode => drop(self.nodes.remove(&command.node)),
            Verb::SetNodeReadOnly => node.is_read_only = command.flag,
            Verb::LimitNode => node.limit = Some(command.number),
            _ => {
                let limit = node.limit.map(|it| {
                    (if is_data { "/maxDpCntLimit" } else { "/maxMpCntLimit" }, json!(it))
                });
                let shows =
                    limit.into_iter().chain([("/RdOnly", json!(node.is_read_only))]).collect();
                return Ok(Expected { shows, ..Expected::default() });
            }
        }
        done()
    }

    fn on_partition(&mut self, command: &Command) -> Reply {
        let is_read_only =
            self.volumes.get_mut(&command.volume).and_then(|it| it.partition.as_mut());
        if command.verb == Verb::GetPartition {
            return shows([("/RdOnly", json!(is_read_only.ok_or(DATA_PARTITION_NOT_EXISTS)?))]);
        }
        *is_read_only.ok_or(PARAM_ERROR)? = command.flag;
        done()
    }

    fn on_token(&mut self, command: &Command) -> Reply {
        let Command { token, role, volume, .. } = command;
        match command.verb {
            Verb::CreateToken => {
                let owned = if *role == Role::Owner { volume.clone() } else { String::new() };
                require(self.tokens.insert(token.clone(), (*role, owned)).is_none(), PARAM_ERROR)?;
                let is_present =
                    self.volumes.get(volume).is_some_and(|it| it.stage == Stage::Present);
                require(*role != Role::Owner || is_present, VOL_NOT_EXISTS)?;
            }
            Verb::RevokeToken => drop(self.tokens.remove(token).ok_or(PARAM_ERROR)?),
            _ => {
                let Some(caller) = &command.caller else { return done() };
                let role = self.tokens.get(caller).map(|(role, owned)| match role {
                    Role::Owner => format!("owner of {owned}"),
                    _ => role.word(),
                });
                // Without a token, the roles depend on the mode.
                let granted =
                    role.as_ref().map_or(("/Name", json!("")), |it| ("/Roles", json!([it])));
                return shows([("/HasInvalidToken", json!(role.is_none())), granted]);
            }
        }
        done()
    }
}
