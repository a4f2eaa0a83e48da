//! A1 for the contents of replies: what a reply says of a record, the record said at some time
//! between the request and the answer. A reply that is kept ready may be older by its age.

use super::Violation;
use crate::checks::Invariant;
use cfs_master::env::{Batch, Op};
use cfs_master::ids::PartitionId;
use cfs_master::model::{Damage, Key, Move, PartitionKind, Phase, key};
use cfs_master::plan::volumes::fence;
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A kind of record, as stores and replies have it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Volume,
    DataPartition,
    MetaPartition,
    DataNode,
    MetaNode,
    User,
}

const KINDS: [Kind; 6] = [
    Kind::Volume,
    Kind::DataPartition,
    Kind::MetaPartition,
    Kind::DataNode,
    Kind::MetaNode,
    Kind::User,
];

impl Kind {
    /// What the keys of these records begin with.
    fn prefix(self) -> &'static [u8] {
        match self {
            Kind::Volume => b"#vol#",
            Kind::DataPartition => b"#dp#",
            Kind::MetaPartition => b"#mp#",
            Kind::DataNode => b"#dn#",
            Kind::MetaNode => b"#mn#",
            Kind::User => b"#user#",
        }
    }

    /// A record of this kind in a sentence.
    fn call(self, name: &str) -> String {
        match self {
            Kind::DataPartition => format!("data partition {name}"),
            Kind::MetaPartition => format!("meta partition {name}"),
            Kind::Volume | Kind::DataNode | Kind::MetaNode | Kind::User => name.to_owned(),
        }
    }

    /// The field by which replies name one.
    fn name(self) -> &'static str {
        match self {
            Kind::Volume => "Name",
            Kind::DataPartition | Kind::MetaPartition => "PartitionID",
            Kind::DataNode | Kind::MetaNode => "Addr",
            Kind::User => "user_id",
        }
    }

    /// Fields that replies compute from reports of the nodes, under the name of a stored one.
    fn computed(self) -> &'static [&'static str] {
        match self {
            Kind::DataPartition | Kind::MetaPartition => {
                &["Status", "Replicas", "IsRecover", "Forbidden", "Freeze", "LastDelReplicaTime"]
            }
            // Texts for people.
            Kind::Volume => &["CreateTime", "EnableTransaction"],
            Kind::DataNode | Kind::MetaNode | Kind::User => &[],
        }
    }
}

/// A record from when to when.
struct Version {
    since: Duration,
    until: Option<Duration>,
    record: Map<String, Value>,
}

impl Version {
    fn is_alive(&self, from: Duration, to: Duration) -> bool {
        self.since <= to && self.until.is_none_or(|until| until >= from)
    }
}

/// All versions of all records, by the name that replies give them.
#[derive(Default)]
pub struct Records {
    /// The last entry that changed a store, and the last one that any master has written.
    applied: u64,
    written: u64,
    /// From when to when the first write of a batch hung: nobody was told of it meanwhile.
    hangs: Vec<(Duration, Duration)>,
    /// Records of replies that were judged.
    pub compared: u64,
    versions: BTreeMap<(Kind, String), Vec<Version>>,
    /// The names of what is there, by key.
    names: BTreeMap<Vec<u8>, (Kind, String)>,
    /// By the key of a move or of findings: the hosts that it hides from clients, from each time on.
    hidden: BTreeMap<String, Vec<(Duration, Vec<String>)>>,
    /// Volumes in which a user has had a space limit. Their views may show quotas as enabled.
    with_limits: BTreeSet<u64>,
}

/// Records that a reply shows, and the time in which they must have been so.
pub struct Shown<'a> {
    pub kind: Kind,
    pub records: Vec<&'a Value>,
    /// The reply shows all records of the kind in which this field has this value.
    pub all_where: Option<(&'static str, &'a str)>,
    pub from: Duration,
    pub to: Duration,
}

impl Records {
    /// Follows a batch that a master writes to its state store. The first master that writes an
    /// entry decides: it is committed then.
    pub fn observe(&mut self, now: Duration, batch: &Batch, hangs_for: Duration) {
        let number = |value: &[u8]| std::str::from_utf8(value).ok()?.parse().ok();
        let applied = batch.ops.iter().rev().find_map(|op| match op {
            Op::Put { key, value } if key == key::APPLIED.as_bytes() => number(value),
            _ => None,
        });
        let Some(applied) = applied.filter(|it: &u64| *it > self.applied) else { return };
        // A master whose store has lost a record rejects entries that the others apply.
        let is_change = |op: &Op| !matches!(op, Op::Put { key, .. } if [key::APPLIED, key::SEAL].iter().any(|it| it.as_bytes() == key));
        if batch.ops.iter().any(is_change) {
            self.applied = applied;
        }
        if applied > self.written && !hangs_for.is_zero() {
            self.hangs.push((now, now + hangs_for));
        }
        self.written = self.written.max(applied);
        for op in &batch.ops {
            match op {
                Op::Put { key, value } => {
                    self.follow_hidden(now, key, value);
                    self.put(now, key, value);
                }
                Op::Delete { key } => {
                    self.follow_hidden(now, key, b"");
                    self.end(now, key);
                }
                Op::DeleteRange { .. } => {}
            }
        }
    }

    /// The store has these records before the first batch.
    pub fn begin_with(&mut self, pairs: &[(Vec<u8>, Vec<u8>)]) {
        pairs.iter().for_each(|(key, value)| self.put(Duration::ZERO, key, value));
    }

    fn follow_hidden(&mut self, now: Duration, key: &[u8], value: &[u8]) {
        let key = std::str::from_utf8(key).unwrap_or_default();
        let hosts = match Key::parse(key) {
            Some(Key::Move(PartitionKind::Data, _)) => {
                let mv = serde_json::from_slice::<Move>(value).ok();
                let lacks_proof = |it: &Move| match it.phase {
                    Phase::Waiting | Phase::Deleting => false,
                    phase => phase == Phase::Retracting || it.transfer.evidence.is_none(),
                };
                Vec::from_iter(mv.filter(lacks_proof).map(|it| it.to.addr))
            }
            Some(Key::Damage(_)) => {
                let findings = serde_json::from_slice::<Damage>(value).unwrap_or_default().findings;
                findings.into_iter().filter(|it| it.certain).flat_map(|it| it.nodes).collect()
            }
            _ => return,
        };
        self.hidden.entry(key.to_owned()).or_default().push((now, hosts));
    }

    /// The hosts of a data partition that were unverified or condemned at some time between the two.
    fn hidden(&self, partition: &str, from: Duration, to: Duration) -> Vec<&str> {
        let id = PartitionId(partition.parse().unwrap_or_default());
        let keys = [Key::Move(PartitionKind::Data, id), Key::Damage(id)];
        let meanwhile =
            keys.iter().filter_map(|key| self.hidden.get(&key.to_string())).flat_map(|all| {
                let first = all.partition_point(|(since, _)| *since < from).saturating_sub(1);
                all[first..].iter().take_while(|(since, _)| *since <= to)
            });
        meanwhile.flat_map(|(_, hosts)| hosts).map(String::as_str).collect()
    }

    fn put(&mut self, now: Duration, key: &[u8], value: &[u8]) {
        if let Some(Key::UidSpace(volume)) = str::from_utf8(key).ok().and_then(Key::parse) {
            self.with_limits.insert(volume.0);
        }
        let Some(kind) = KINDS.into_iter().find(|kind| key.starts_with(kind.prefix())) else {
            return;
        };
        let Ok(Value::Object(record)) = serde_json::from_slice(value) else { return };
        let name = (kind, text(&record[kind.name()]));
        let last = self.versions.get(&name).and_then(|versions| versions.last());
        if last.is_some_and(|last| last.until.is_none() && last.record == record) {
            return;
        }
        self.end(now, key);
        self.names.insert(key.to_vec(), name.clone());
        let version = Version { since: now, until: None, record };
        self.versions.entry(name).or_default().push(version);
    }

    fn end(&mut self, now: Duration, key: &[u8]) {
        let Some(name) = self.names.remove(key) else { return };
        if let Some(last) = self.versions.get_mut(&name).and_then(|versions| versions.last_mut()) {
            last.until.get_or_insert(now);
        }
    }

    /// The partitions, volumes and users that a text names, with the volumes of the partitions; and
    /// every change of them.
    pub fn lives(&self, text: &str) -> (BTreeSet<String>, Vec<(Duration, String)>) {
        let called = |(kind, name): &(Kind, String)| kind.call(name);
        let mut names: BTreeSet<String> =
            self.versions.keys().map(called).filter(|name| names_it(text, name)).collect();
        for (record, versions) in &self.versions {
            if names.contains(&called(record)) {
                names.extend(
                    versions
                        .iter()
                        .filter_map(|it| Some(it.record.get("VolName")?.as_str()?.to_owned())),
                );
            }
        }
        let mut lines = Vec::new();
        for (record, versions) in self.versions.iter().filter(|(it, _)| names.contains(&called(it)))
        {
            let name = called(record);
            for (n, version) in versions.iter().enumerate() {
                let before = n.checked_sub(1).map(|n| &versions[n]);
                let changes = match before.filter(|before| before.until == Some(version.since)) {
                    Some(before) => changes(&before.record, &version.record),
                    None => "is made".to_owned(),
                };
                lines.push((version.since, format!("{name}: {changes}")));
                let next = versions.get(n + 1).map(|next| next.since);
                let gone = version.until.filter(|until| next != Some(*until));
                lines.extend(gone.map(|at| (at, format!("{name}: is gone"))));
            }
        }
        (names, lines)
    }

    /// Whether a partition lacked this host at some time between the two.
    pub fn lacked(
        &self,
        kind: Kind,
        id: u64,
        host: &str,
        (from, to): (Duration, Duration),
    ) -> bool {
        let versions = self.versions.get(&(kind, id.to_string())).into_iter().flatten();
        let has_it = |it: &Version| text(&it.record["Hosts"]).split('_').any(|other| other == host);
        versions.filter(|it| it.is_alive(from, to)).any(|it| !has_it(it))
    }

    /// Judges what a reply shows.
    pub fn judge(&mut self, shown: &Shown<'_>) -> Result<(), Violation> {
        super::ran("records");
        let Shown { kind, records, all_where, from, to } = shown;
        let hang = self.hangs.iter().find(|(begun, ended)| (begun..=ended).contains(&from));
        let from = &hang.map_or(*from, |(begun, _)| begun.saturating_sub(Duration::from_nanos(1)));
        self.compared += records.len() as u64;
        let violation = |text: String| Err(Violation::new(Invariant::A1, text));
        for record in records {
            let name = text(&record[kind.name()]);
            let versions = self.versions.get(&(*kind, name.clone()));
            let alive = versions.into_iter().flatten().filter(|it| it.is_alive(*from, *to));
            let mut unlike = vec!["it was not there".to_owned()];
            // Clients are not told of a host that is unverified or condemned.
            let is_for_clients = *kind == Kind::DataPartition && record.get("Epoch").is_some();
            if is_for_clients && record["IsDiscard"] == true && record["Status"] == 2 {
                return violation(format!("clients may write to discarded data partition {name}"));
            }
            let hidden = if is_for_clients { self.hidden(&name, *from, *to) } else { vec![] };
            let has_limits = record["ID"].as_u64().is_some_and(|id| self.with_limits.contains(&id));
            for version in alive {
                let mut stored = Cow::Borrowed(&version.record);
                if has_limits && record["EnableQuota"] == true {
                    stored.to_mut().insert("EnableQuota".into(), true.into());
                }
                unlike = differences(*kind, &stored, record, &hidden);
                if unlike.is_empty() {
                    break;
                }
            }
            if !unlike.is_empty() {
                let unlike = unlike.join(", ");
                return violation(format!(
                    "{} was not from {from:?} to {to:?} what a reply shows: {unlike}",
                    kind.call(&name)
                ));
            }
        }
        let Some((field, value)) = all_where else { return Ok(()) };
        for ((_, name), versions) in self.versions.iter().filter(|((of, _), _)| of == kind) {
            let there = |it: &Version| {
                it.since <= *from
                    && it.until.is_none_or(|until| until >= *to)
                    && text(&it.record[*field]) == *value
            };
            let is_shown = || records.iter().any(|record| text(&record[kind.name()]) == *name);
            if versions.iter().any(there) && !is_shown() {
                return violation(format!("a reply about {value} lacks {}", kind.call(name)));
            }
        }
        Ok(())
    }
}

fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// The fields that differ between two versions of a record.
fn changes(before: &Map<String, Value>, now: &Map<String, Value>) -> String {
    let differs = |(name, value): (&String, &Value)| {
        let before = before.get(name).unwrap_or(&Value::Null);
        (before != value).then(|| format!("{name} {before} becomes {value}"))
    };
    now.iter().filter_map(differs).collect::<Vec<_>>().join(", ")
}

/// Whether a text has this name as a whole word.
pub fn names_it(text: &str, name: &str) -> bool {
    let is_part = |c: char| c.is_alphanumeric() || "-_".contains(c);
    text.match_indices(name).any(|(at, _)| {
        !text[..at].ends_with(is_part) && !text[at + name.len()..].starts_with(is_part)
    })
}

/// A fenced list has an unreachable address in second place, and each host twice.
fn without_fence(mut hosts: Vec<String>) -> Vec<String> {
    if hosts.get(1).is_some_and(|it| it == fence::ADDRESS) {
        hosts.remove(1);
        let (once, again) = hosts.split_at(hosts.len() / 2);
        if once == again {
            return once.to_vec();
        }
    }
    hosts
}

/// The fields of a reply that say something else than those of the same name in the record. It may
/// leave out `hidden` hosts, but not all hosts.
fn differences(
    kind: Kind,
    record: &Map<String, Value>,
    shown: &Value,
    hidden: &[&str],
) -> Vec<String> {
    let fields = shown.as_object().into_iter().flatten();
    let differs = |(name, said): (&String, &Value)| {
        let name = if name == "Members" { "Hosts" } else { name };
        let stored = record.get(name).filter(|_| !kind.computed().contains(&name))?;
        let is_same = match (stored, said) {
            // Stored as one text.
            (Value::String(hosts), Value::Array(shown)) => {
                let shown = without_fence(shown.iter().map(text).collect());
                let is_shown =
                    |host: &&str| shown.iter().any(|it| it == host) || !hidden.contains(host);
                hosts.split('_').filter(is_shown).collect::<Vec<_>>().join("_") == shown.join("_")
                    && shown.is_empty() == hosts.is_empty()
            }
            _ => stored == said,
        };
        (!is_same).then(|| format!("{name} is {said}, was {stored}"))
    };
    fields.filter_map(differs).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const SECOND: Duration = Duration::from_secs(1);

    fn write(records: &mut Records, second: u32, key: &str, record: Option<Value>) {
        let mut batch = Batch::default();
        match record {
            Some(record) => batch.put(key, record.to_string()),
            None => batch.delete(key),
        }
        batch.put(key::APPLIED, second.to_string());
        records.observe(SECOND * second, &batch, Duration::ZERO);
    }

    /// A partition that moves from host a to host b at 20 s, and goes at 40 s.
    fn moved() -> Records {
        let mut records = Records::default();
        let partition = |host| Some(json!({"PartitionID": 7, "VolName": "v", "Hosts": host}));
        write(&mut records, 10, "#dp#1#7", partition("a_c"));
        write(&mut records, 20, "#dp#1#7", partition("b_c"));
        let mv = json!({"phase": "repairing", "to": {"addr": "c"}});
        write(&mut records, 26, "~move#dp#7", Some(mv));
        write(&mut records, 30, "~move#dp#7", None);
        write(&mut records, 40, "#dp#1#7", None);
        records
    }

    fn judge(shown: &Value, (from, to): (u32, u32)) -> Result<(), Violation> {
        let records = shown.as_array().expect("a list").iter().collect();
        let (kind, all_where) = (Kind::DataPartition, Some(("VolName", "v")));
        let (from, to) = (SECOND * from, SECOND * to);
        moved().judge(&Shown { kind, records, all_where, from, to })
    }

    #[test]
    fn a_client_s_view_may_lack_a_host_only_while_that_is_unverified() {
        let only = |host: &str| json!([{"PartitionID": 7, "Epoch": 1, "Hosts": [host]}]);
        assert!(judge(&only("b"), (27, 28)).is_ok());
        assert!(judge(&only("c"), (27, 28)).is_err(), "another one is missing");
        assert!(judge(&only("b"), (21, 25)).is_err() && judge(&only("b"), (31, 35)).is_err());
    }

    #[test]
    fn a_reply_shows_what_was_so_meanwhile() {
        let on = |host: &str| json!([{"PartitionID": 7, "Hosts": [host, "c"]}]);
        assert!(judge(&on("a"), (12, 15)).is_ok());
        assert!(judge(&on("a"), (15, 25)).is_ok() && judge(&on("b"), (15, 25)).is_ok());
        assert!(judge(&on("a"), (25, 30)).is_err(), "it has moved");
        assert!(judge(&on("b"), (12, 15)).is_err(), "it has not moved yet");
        assert!(judge(&on("b"), (41, 42)).is_err(), "it is gone");
    }

    #[test]
    fn the_life_of_a_partition_is_told() {
        let (names, lines) = moved().lives("data partition 7 lies nowhere");
        assert_eq!(names.into_iter().collect::<Vec<_>>(), ["data partition 7", "v"]);
        let lines: Vec<_> = lines.iter().map(|(at, text)| (at.as_secs(), text.as_str())).collect();
        let moves = "data partition 7: Hosts \"a_c\" becomes \"b_c\"";
        let ends = (40, "data partition 7: is gone");
        assert_eq!(lines, [(10, "data partition 7: is made"), (20, moves), ends]);
        assert!(moved().lives("data partition 77 lies nowhere").1.is_empty());
    }

    #[test]
    fn a_list_lacks_nothing() {
        assert!(judge(&json!([]), (25, 30)).is_err());
        assert!(judge(&json!([]), (5, 30)).is_ok(), "it came meanwhile");
        assert!(judge(&json!([]), (25, 45)).is_ok(), "it went meanwhile");
    }
}
