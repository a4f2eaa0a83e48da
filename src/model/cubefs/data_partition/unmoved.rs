//! Reads a data partition that never moved. Its text repeats pieces of other records, and each is parsed once.

use super::{DataPartition, ReplicaDisk, never_moved};
use crate::go::json;
use crate::ids::PartitionId;
use crate::interned::{InternedList, Parsed};
use crate::key::number;
use crate::wire::peer::Peer;
use std::cell::RefCell;
use std::sync::LazyLock;

const AFTER_USUAL: &str = r#","MediaType":"#;

/// The fields from `IsRecover` to `RestoreReplica` of a new partition.
static USUAL: LazyLock<String> = LazyLock::new(|| {
    let text = json::to_string(&never_moved(DataPartition::default())).expect("finite numbers");
    let at = |field: &str| text.find(field).expect("every field is written");
    text[at(r#","IsRecover":"#)..at(AFTER_USUAL)].to_owned()
});

#[derive(Default)]
struct Known {
    hosts: Parsed<String>,
    peers: Parsed<Peer>,
    disks: Parsed<ReplicaDisk>,
    /// The other fields of the last record, with their text. A store has a volume's partitions in a row.
    last: Option<([String; 3], DataPartition)>,
}

/// `None`: the text has another form.
pub(super) fn read(text: &str) -> Option<DataPartition> {
    thread_local!(static KNOWN: RefCell<Known> = RefCell::default());
    KNOWN.with_borrow_mut(|known| known.read(text))
}

impl Known {
    fn read(&mut self, text: &str) -> Option<DataPartition> {
        let (rest, end) = text.split_at(text.rfind(',')?);
        number(end.strip_prefix(AFTER_USUAL)?.strip_suffix('}')?)?;
        let rest = rest.strip_suffix(&*USUAL)?;
        let (id, rest) = rest.strip_prefix(r#"{"PartitionID":"#)?.split_once(',')?;
        let (count, rest) = rest.strip_prefix(r#""ReplicaNum":"#)?.split_once(',')?;
        let (hosts, rest) = rest.strip_prefix(r#""Hosts":""#)?.split_once('"')?;
        let (peers, rest) = self.peers.list(rest.strip_prefix(r#","Peers":["#)?)?;
        let (middle, rest) = rest.split_once('[')?;
        let (replicas, "") = self.disks.list(rest)? else { return None };
        let (partition_id, hosts) = (PartitionId(number(id)?), self.hosts(hosts)?);
        let others = self.others([count, middle.strip_suffix(r#","Replicas":"#)?, end])?;
        Some(DataPartition { partition_id, hosts, peers, replicas, ..others })
    }

    fn hosts(&mut self, joined: &str) -> Option<InternedList<String>> {
        let is_plain = |it: &str| !it.is_empty() && it.bytes().all(|it| it >= b' ' && it != b'\\');
        let mut hosts = InternedList::default();
        for host in joined.split('_') {
            self.hosts.push(&mut hosts, host, || is_plain(host).then(|| host.to_owned()))?;
        }
        Some(hosts)
    }

    fn others(&mut self, pieces: [&str; 3]) -> Option<DataPartition> {
        if self.last.as_ref().is_none_or(|(known, _)| *known != pieces) {
            let text = format!(r#"{{"ReplicaNum":{}"#, pieces.concat());
            let it: DataPartition = json::from_str(&text).ok()?;
            let is_usual = it.extra == Default::default() && pieces[1].starts_with(',');
            self.last = is_usual.then(|| (pieces.map(str::to_owned), never_moved(it)));
        }
        Some(self.last.as_ref()?.1.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::JsonRecord;
    use crate::{MediaType, Record, Volume};

    #[test]
    fn a_text_means_the_same_with_its_usual_part_left_unread() {
        let new = DataPartition::new(
            PartitionId(7),
            &Volume::default(),
            vec!["a:1".into(), "b:1".into()],
            vec![],
            MediaType::HDD,
        );
        let peers = ["a:1", "b:1"]
            .map(|addr| Peer { addr: addr.into(), ..Peer::default() })
            .to_vec()
            .into();
        let new =
            DataPartition { peers, replicas: vec![ReplicaDisk::new("a:1", "/d")].into(), ..new };
        let text = String::from_utf8(new.encode()).unwrap();
        assert!(text.contains(&*USUAL) && read(&text).is_some());
        for text in [
            text.clone(),
            text.replace("a:1", "[::1]:1"),
            text.replace("a:1_", r"a\u005f"),
            text.replace("a:1_b:1", ""),
            text.replace(":7,", ":07,"),
            text.replace(r#""ReplicaNum":0"#, r#""ReplicaNum":3"#),
            text.replace(r#""VolName":"""#, r#""VolName":"v[1]""#),
            text.replace(r#""VolID":0"#, r#""VolID":5"#),
            text.replace("/d", "/d}],"),
            text.replace("},{", "} , {"),
            text.replace(r#","Peers":"#, r#","New":{"a":1,"Peers":"#)
                .replace(r#"],"Status""#, r#"]},"Status""#),
            text.replace(r#""RdOnly":false"#, r#""RdOnly":true"#),
            text.replace(r#""MediaType":2"#, r#""MediaType":2,"New":1"#),
            text.replace(r#""MediaType":2"#, r#""MediaType":"x""#),
            format!(r#"{{"New":{text}}}"#),
        ] {
            let shown = |read: Result<DataPartition, json::Error>| format!("{read:?}");
            assert_eq!(shown(DataPartition::read(&text)), shown(json::from_str(&text)), "{text}");
        }
    }
}
