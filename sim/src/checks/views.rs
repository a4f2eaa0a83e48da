//! A11: at rest, clients are told the real leader of each partition, that exactly those data partitions are
//! writable that take appends, and the bytes that the nodes really hold.

use super::Violation;
use crate::checks::Invariant;
use serde_json::Value;
use std::collections::BTreeMap;

/// The status of a partition that takes writes.
const READ_WRITE: u64 = 2;

/// A partition as its nodes have it.
pub struct Truth {
    pub id: u64,
    pub leader: Option<String>,
    /// `None`: not judged.
    pub is_writable: Option<bool>,
}

/// Judges the list of a volume's partitions of one kind.
pub fn partitions(volume: &str, shown: &Value, truths: &[Truth]) -> Result<(), Violation> {
    super::ran("views");
    let views = shown.as_array().into_iter().flatten();
    let views: BTreeMap<_, _> = views.map(|it| (it["PartitionID"].as_u64(), it)).collect();
    for truth in truths {
        let view = views.get(&Some(truth.id)).copied();
        let leader = truth.leader.as_deref().unwrap_or_default();
        let is_true = view.is_some_and(|view| {
            view["LeaderAddr"] == leader
                && truth.is_writable.is_none_or(|is| is == (view["Status"] == READ_WRITE))
        });
        if !is_true {
            let (id, writable, view) = (truth.id, truth.is_writable, view.unwrap_or(&Value::Null));
            let text = format!(
                "partition {id} of {volume} has leader {leader:?}, writable: {writable:?}; clients see {view}"
            );
            return Err(Violation::new(Invariant::A11, text));
        }
    }
    Ok(())
}

/// Judges the statistics of a volume that holds so many bytes.
pub fn usage(volume: &str, shown: &Value, bytes: u64) -> Result<(), Violation> {
    super::ran("views");
    match shown["UsedSize"] == bytes {
        true => Ok(()),
        false => Err(Violation::new(
            Invariant::A11,
            format!("{volume} holds {bytes} bytes; clients see {}", shown["UsedSize"]),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_wrong_leader_status_or_size_is_seen() {
        let truth = [Truth { id: 7, leader: Some("a".into()), is_writable: Some(false) }];
        let shown = |leader: &str, status: u64| json!([{"PartitionID": 7, "LeaderAddr": leader, "Status": status}]);
        assert!(partitions("v", &shown("a", 1), &truth).is_ok());
        for wrong in [shown("b", 1), shown("a", 2), json!([])] {
            assert!(partitions("v", &wrong, &truth).is_err());
        }
        assert!(
            usage("v", &json!({"UsedSize": 5}), 5).is_ok()
                && usage("v", &json!({"UsedSize": 5}), 6).is_err()
        );
    }
}
