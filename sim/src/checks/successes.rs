//! A9: "successfully" is true. A replica that was added is on its node, and one that was deleted is
//! off the record.

use super::Violation;
use crate::checks::Invariant;
use crate::nodes::Kind;

/// A request to add or delete a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Command {
    pub adds: bool,
    pub kind: Kind,
    pub partition: u64,
    pub addr: String,
}

impl Command {
    /// The command with this path and query, if it is one.
    pub fn of(target: &str) -> Option<Self> {
        let (path, query) = target.split_once('?')?;
        let (kind, adds) = match path {
            "/dataReplica/add" => (Kind::Data, true),
            "/dataReplica/delete" => (Kind::Data, false),
            "/metaReplica/add" => (Kind::Meta, true),
            "/metaReplica/delete" => (Kind::Meta, false),
            _ => return None,
        };
        let value = |name| query.split('&').find_map(|pair| pair.strip_prefix(name));
        let (partition, addr) = (value("id=")?.parse().ok()?, value("addr=")?.replace("%3A", ":"));
        Some(Self { adds, kind, partition, addr })
    }

    /// Judges one that was answered with success. At some time between request and answer its node
    /// `held` the replica, and the record `lacked` the node.
    pub fn succeeded(&self, held: bool, lacked: bool) -> Result<(), Violation> {
        super::ran("successes");
        let Self { adds, kind, partition, addr } = self;
        let untrue = match adds {
            true if !held => "was added successfully, and the node does not have it",
            false if !lacked => "was deleted successfully, and is still in the record",
            _ => return Ok(()),
        };
        let kind = if *kind == Kind::Data { "data" } else { "meta" };
        let text = format!("the replica of {kind} partition {partition} on {addr} {untrue}");
        Err(Violation::new(Invariant::A9, text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_success_that_is_none_is_seen() {
        let add = Command::of("/dataReplica/add?id=7&addr=a%3A1").expect("a command");
        assert_eq!((add.partition, add.addr.as_str()), (7, "a:1"));
        assert!(add.succeeded(true, true).is_ok() && add.succeeded(false, false).is_err());
        let delete = Command::of("/metaReplica/delete?addr=a%3A1&id=7").expect("a command");
        assert!(delete.succeeded(true, true).is_ok() && delete.succeeded(false, false).is_err());
        assert_eq!(Command::of("/dataPartition/get?id=7"), None);
    }
}
