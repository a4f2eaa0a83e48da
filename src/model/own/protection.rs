//! Who may do what, and who did it. Our own records.

use crate::Volume;
use crate::record::{is_unset, record};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// Declares an enum whose values have names.
macro_rules! named {
    ($(#[$meta:meta])* pub enum $Name:ident { $($(#[$vmeta:meta])* $value:ident = $text:literal,)* }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $Name { $($(#[$vmeta])* $value,)* }

        impl $Name {
            pub const ALL: &'static [Self] = &[$(Self::$value),*];

            /// Its name, in requests and keys.
            pub fn text(self) -> &'static str {
                match self { $(Self::$value => $text,)* }
            }

            pub fn parse(text: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|value| value.text() == text)
            }
        }
    };
}

named! {
    /// What somebody may do, and what a route asks for.
    pub enum Role {
        /// Everybody has it.
        #[default]
        Anyone = "anyone",
        /// Reads everything but the keys of users.
        Reader = "reader",
        /// What storage nodes do: register, report, read the user of an access key.
        Node = "node",
        /// Reads, and changes one volume.
        Owner = "owner",
        /// What object nodes do: as a node, and creates and changes volumes.
        ObjectNode = "object",
        /// Changes everything but users, masters and rights.
        Operator = "operator",
        Admin = "admin",
    }
}

impl Role {
    /// Whether who has this role may do what `needed` may, where no single volume is concerned.
    pub fn covers(self, needed: Role) -> bool {
        match needed {
            Role::Anyone => true,
            Role::Reader => self != Role::Anyone,
            Role::Node => matches!(self, Role::Node | Role::ObjectNode | Role::Admin),
            Role::Owner | Role::ObjectNode => self >= Role::ObjectNode,
            Role::Operator => matches!(self, Role::Operator | Role::Admin),
            Role::Admin => self == Role::Admin,
        }
    }
}

/// The least role that meets all these needs, and the volume of an owner.
pub fn least_role(needs: &[(Role, String)]) -> (Role, &str) {
    let owned =
        needs.iter().find(|(role, _)| *role == Role::Owner).map_or("", |(_, volume)| volume);
    let meets = |role: &Role| {
        let owns = |volume: &str| *role == Role::Owner && !owned.is_empty() && volume == owned;
        needs.iter().all(|(needed, volume)| {
            role.covers(*needed) || (*needed == Role::Owner && owns(volume))
        })
    };
    let role = Role::ALL.iter().copied().find(meets).unwrap_or(Role::Admin);
    (role, if role == Role::Owner { owned } else { "" })
}

named! {
    /// What becomes of a request without the right to it.
    pub enum Mode {
        #[default]
        Off = "off",
        /// It is done, logged and counted.
        Warn = "warn",
        /// As `Standard`, but CubeFS programs need no role, and their addresses are remembered.
        Learn = "learn",
        /// It is refused. Everybody may read, and root on a master's machine is an admin.
        Standard = "standard",
        /// It is refused, and only grants count.
        Enforce = "enforce",
    }
}

named! {
    /// What a caller shows.
    pub enum Proof {
        #[default]
        Token = "token",
        /// An address or a range of them, such as 10.0.1.0/24.
        Address = "address",
        /// A name in a certificate.
        Certificate = "certificate",
    }
}

impl Mode {
    /// A request without the right to it is refused.
    pub fn refuses(self) -> bool {
        self > Self::Warn
    }

    /// Everybody may read, and root on a master's machine is an admin.
    pub fn has_default_roles(self) -> bool {
        matches!(self, Self::Learn | Self::Standard)
    }
}

/// How far a cluster has protected itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// Release 1.0.0 wrote the record.
    #[default]
    Undecided,
    Learning,
    /// Only what looks like the CSI driver still needs no role.
    AwaitsCsi,
    Protected,
    /// An operator has set the stored mode.
    Chosen,
}

/// A CubeFS program that needs more than the reader role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Program {
    /// One with an access key.
    Mount,
    /// One that reports from another address than its own.
    Node,
    ObjectNode,
    Csi,
}

impl Program {
    pub fn text(self) -> &'static str {
        match self {
            Self::Mount => "mount with an access key",
            Self::Node => "node",
            Self::ObjectNode => "object node",
            Self::Csi => "CSI driver",
        }
    }
}

/// Addresses of programs that a cluster remembers.
pub const PROGRAM_ADDRESSES_MAX: usize = 10_000;

/// The CSI driver has named the volume or its owner.
pub fn is_of_csi(volume: &Volume) -> bool {
    volume.name.starts_with("pvc-") || volume.owner.starts_with("csi_")
}

record! {
    /// `~protection`: whether rights are asked for.
    pub struct Protection at Key::Protection {
        /// `off`, `warn` or `enforce`. See [`Protection::mode`].
        mode: String = "mode";
        /// By which masters know each other's requests.
        key: String = "key";
        stage: Stage = "stage", unless is_unset;
        /// Unix seconds; 0: no leader has begun to learn.
        learns_until: i64 = "learns-until", unless is_unset;
        /// By address. They may use those programs' routes without a role.
        programs: BTreeMap<String, BTreeSet<Program>> = "programs", unless is_unset;
        /// The credentials, or else the addresses, with which object nodes have called, in any mode.
        object_nodes: BTreeSet<String> = "object-nodes", unless is_unset;
    }
}

impl Protection {
    pub fn mode(&self) -> Mode {
        match (self.mode.as_str(), self.stage) {
            // Release 1.0.0 stored `off` without being asked to.
            ("" | "off", Stage::Undecided | Stage::Learning) => Mode::Learn,
            ("off", Stage::AwaitsCsi | Stage::Protected) => Mode::Standard,
            // That of a newer release asks for more, not for less.
            (stored, _) => Mode::parse(stored).unwrap_or(Mode::Enforce),
        }
    }

    pub fn learn(&mut self, addr: &str, program: Program) {
        if self.programs.len() < PROGRAM_ADDRESSES_MAX || self.programs.contains_key(addr) {
            self.programs.entry(addr.to_owned()).or_default().insert(program);
        }
    }

    /// Once the list is full, any caller may be missing from it.
    pub fn may_be_object_node(&self, caller: &str) -> bool {
        self.object_nodes.contains(caller) || self.object_nodes.len() >= PROGRAM_ADDRESSES_MAX
    }
}

record! {
    /// `~grant#<proof>#<name>`: who shows this has a role.
    pub struct Right at Key::Right keyed(proof: Proof, name: String) {
        role: String = "role";
        /// That of an owner.
        volume: String = "volume";
        /// Of a token: SHA-256 of its secret, hexadecimal.
        hash: String = "hash";
        /// Unix seconds, as the next one; 0: it has no end.
        until: i64 = "until";
        since: i64 = "since";
        /// Who gave it.
        by: String = "by";
        /// The address is that of a server which forwards its users' headers, so the role also applies to
        /// requests that look like a browser's.
        relays_browsers: bool = "relays-browsers", unless std::ops::Not::not;
    }
}

impl Right {
    /// That of a newer release gives nothing.
    pub fn role(&self) -> Role {
        Role::parse(&self.role).unwrap_or_default()
    }

    pub fn is_valid(&self, wall_secs: i64) -> bool {
        self.until == 0 || wall_secs < self.until
    }

    /// `volume` is the one that the request names, if any.
    pub fn allows(&self, needed: Role, volume: &str) -> bool {
        let owns = !volume.is_empty() && self.volume == volume;
        self.role().covers(needed) || (needed == Role::Owner && self.role() == Role::Owner && owns)
    }
}

/// Whether `range`, an address or `ADDRESS/BITS`, has this address. `None`: it is no range.
pub fn contains(range: &str, addr: IpAddr) -> Option<bool> {
    let (first, bits) = range.split_once('/').map_or((range, None), |(a, b)| (a, Some(b)));
    let first: IpAddr = first.parse().ok()?;
    let number = |ip: IpAddr| match ip {
        IpAddr::V4(ip) => (u128::from(ip.to_bits()) << 96, 32),
        IpAddr::V6(ip) => (ip.to_bits(), 128),
    };
    let ((from, width), (asked, other)) = (number(first), number(addr));
    let bits: u32 = bits.map_or(Some(width), |bits| bits.parse().ok())?;
    if bits > width {
        return None;
    }
    let mask = u128::MAX.checked_shl(128 - bits).unwrap_or(0);
    Some(width == other && (from ^ asked) & mask == 0)
}

record! {
    /// `~audit#<number>`: somebody changed something.
    pub struct Audited at Key::Audited keyed(number: u64) {
        /// Unix seconds.
        at: i64 = "at";
        /// The caller's credential, such as `token anna`; "" if only its address is known.
        by: String = "by";
        /// The caller's address.
        from: String = "from";
        route: String = "route";
        /// The parameters, without secrets.
        asked: String = "asked";
        volume: String = "volume";
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn roles_cover_what_the_manual_says() {
        let covered = |role: Role| -> Vec<&str> {
            let needed = Role::ALL.iter().filter(|needed| role.covers(**needed));
            needed.map(|needed| needed.text()).collect()
        };
        assert_eq!(covered(Role::Anyone), ["anyone"]);
        assert_eq!(covered(Role::Reader), ["anyone", "reader"]);
        assert_eq!(covered(Role::Node), ["anyone", "reader", "node"]);
        assert_eq!(covered(Role::Owner), ["anyone", "reader"]);
        assert_eq!(covered(Role::Operator), ["anyone", "reader", "owner", "object", "operator"]);
        assert_eq!(covered(Role::ObjectNode), ["anyone", "reader", "node", "owner", "object"]);
        assert_eq!(covered(Role::Admin).len(), Role::ALL.len());
    }

    #[test]
    fn an_owner_changes_his_volume_only() {
        let right =
            |role: &str| Right { role: role.into(), volume: "mine".into(), ..Right::default() };
        assert!(right("owner").allows(Role::Owner, "mine"));
        assert!(!right("owner").allows(Role::Owner, "other"));
        assert!(!right("owner").allows(Role::Operator, "mine"));
        let nobody = Right { role: "owner".into(), ..Right::default() };
        assert!(!nobody.allows(Role::Owner, ""), "a request that names no volume");
        assert!(!right("emperor").allows(Role::Reader, "mine"), "a role of a newer release");
    }

    #[test]
    fn ranges_hold_their_addresses() {
        let holds = |range: &str, addr: &str| contains(range, addr.parse().unwrap());
        assert_eq!(holds("10.0.1.0/24", "10.0.1.255"), Some(true));
        assert_eq!(holds("10.0.1.0/24", "10.0.2.0"), Some(false));
        assert_eq!(holds("10.0.1.7", "10.0.1.7"), Some(true));
        assert_eq!(holds("0.0.0.0/0", "10.0.1.7"), Some(true));
        assert_eq!(holds("0.0.0.0/0", "::1"), Some(false));
        assert_eq!(holds("fd00::/8", "fdff::1"), Some(true));
        for no_range in ["10.0.1.0/33", "10.0.1", "10.0.1.0/x", "", "node1"] {
            assert_eq!(holds(no_range, "10.0.1.7"), None, "{no_range}");
        }
    }
}
