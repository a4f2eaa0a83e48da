//! A6: `/fsck` and `/health` name what is wrong with partitions, and nothing else.

use serde_json::Value;
use std::collections::BTreeSet;

/// A kind of partition as the replies write it, and an id.
pub type Partition = (String, u64);

/// What is wrong with partitions.
#[derive(Clone, Debug, Default)]
pub struct Truth {
    /// A host has no replica, or is lost.
    pub lacking: BTreeSet<Partition>,
    /// Operators have added or taken away replicas.
    pub uneven: BTreeSet<Partition>,
    /// Fewer live replicas than there should be, also of those that are being moved; or no leader.
    pub short: BTreeSet<Partition>,
    /// A fault has destroyed a page of a replica. Whether that has to be found is for T14 to judge.
    pub damaged: BTreeSet<Partition>,
    /// A replica contradicts its CRC, or one that is gone did. Nothing shows in which block.
    pub with_wrong_crc: BTreeSet<Partition>,
    pub had_wrong_crc: BTreeSet<Partition>,
    /// With a lost node raft groups may keep members that the record has no more.
    pub are_members_known: bool,
}

/// What the answers say wrongly; empty when they are right.
pub fn wrong(truth: &Truth, fsck: &Value, health: &Value) -> Vec<String> {
    super::ran("diagnosis");
    let mut wrong = Vec::new();
    let (mut lacking, mut uneven, mut others) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
    for mismatch in fsck["Found"].as_array().into_iter().flatten() {
        let id = mismatch["PartitionID"].as_u64().unwrap_or_default();
        let partition = (mismatch["Kind"].as_str().unwrap_or_default().to_owned(), id);
        match mismatch["What"].as_str().unwrap_or_default() {
            what if what.starts_with("has no live replica") => drop(lacking.insert(partition)),
            what if what.contains(" replicas instead of ") => drop(uneven.insert(partition)),
            what if truth.damaged.contains(&partition) && what.contains("extent") => {}
            what if truth.with_wrong_crc.contains(&partition)
                && what.contains("does not match its CRC") => {}
            what if truth.had_wrong_crc.contains(&partition)
                && what.contains("did not match its CRC") => {}
            what => others.push(format!("{partition:?} {what}")),
        }
    }
    let shown = fsck["Found"].as_array().map_or(0, Vec::len) as u64;
    let is_cut_short = shown > 0 && fsck["Mismatches"].as_u64() > Some(shown);
    for (what, named, are) in
        [("live replicas", lacking, &truth.lacking), ("their number", uneven, &truth.uneven)]
    {
        if let Some(partition) = named.difference(are).next() {
            wrong.push(format!("/fsck misses {what} of {partition:?} without a reason"));
        }
        if let Some(partition) = are.difference(&named).next().filter(|_| !is_cut_short) {
            wrong.push(format!("/fsck does not miss {what} of {partition:?}"));
        }
    }
    if truth.are_members_known && !others.is_empty() {
        wrong.push(format!("/fsck says: {}", others.join("; ")));
    }
    let problems = health["Problems"].as_array().into_iter().flatten();
    let is_of_partitions =
        |problem: &&Value| problem["Code"].as_str().is_some_and(|it| it.starts_with("PARTITION_"));
    let is_damaged = |name: &Value| {
        let name = name.as_str().unwrap_or_default();
        truth.damaged.iter().any(|(kind, id)| name.starts_with(&format!("{kind} {id} ")))
    };
    let named: Vec<String> = problems
        .filter(is_of_partitions)
        .filter(|it| {
            !truth.short.is_empty()
                || !it["Names"].as_array().is_some_and(|all| all.iter().all(is_damaged))
        })
        .map(|problem| format!("{} {}", problem["Code"], problem["Names"]))
        .collect();
    // Somebody may have asked to leave something out.
    let says_all = health["Quiet"].as_array().is_some_and(Vec::is_empty);
    let is_well = truth.short.is_empty();
    if named.is_empty() != is_well && (says_all || is_well) {
        wrong.push(format!("/health says {named:?} while {:?} are short", truth.short));
    }
    wrong
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn what_is_not_named_and_what_is_not_so_is_seen() {
        let said = |whats: &[&str], codes: &[&str]| {
            let found = |what| json!({"Kind": "dp", "PartitionID": 7, "What": what});
            let problem = |code| json!({"Code": code});
            [
                json!({"Found": whats.iter().map(found).collect::<Vec<_>>()}),
                json!({"Problems": codes.iter().map(problem).collect::<Vec<_>>(), "Quiet": []}),
            ]
        };
        let errors = |truth: &Truth, [fsck, health]: [Value; 2]| wrong(truth, &fsck, &health).len();
        let (lacks, number) = ("has no live replica on a:1", "has 4 replicas instead of 3");
        let seven = BTreeSet::from([("dp".to_owned(), 7)]);
        let well = Truth { are_members_known: true, ..Truth::default() };
        assert_eq!(errors(&well, said(&[], &["NODE_CLOCK"])), 0);
        assert_eq!(errors(&well, said(&[lacks], &["PARTITION_SHORT"])), 2);
        assert_eq!(errors(&well, said(&["has raft members a:1"], &[])), 1);
        let uneven = Truth { uneven: seven.clone(), ..well.clone() };
        assert_eq!(errors(&uneven, said(&[number], &[])), 0);
        assert_eq!(errors(&uneven, said(&[], &[])), 1);
        let ill = Truth { lacking: seven.clone(), short: seven, ..well };
        assert_eq!(errors(&ill, said(&[lacks], &["PARTITION_SHORT"])), 0);
        assert_eq!(errors(&ill, said(&[], &[])), 2);
        let mut many = ill.clone();
        many.lacking.insert(("dp".to_owned(), 8));
        let [mut fsck, health] = said(&[lacks], &["PARTITION_SHORT"]);
        assert_eq!(errors(&many, [fsck.clone(), health.clone()]), 1);
        fsck["Mismatches"] = json!(2);
        assert_eq!(errors(&many, [fsck, health]), 0, "it shows the first ones");
        let [fsck, mut health] = said(&[lacks], &[]);
        health["Quiet"] = json!([{"What": "PARTITION_SHORT is muted"}]);
        assert_eq!(errors(&ill, [fsck, health]), 0);
    }
}
