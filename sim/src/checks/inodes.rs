//! G9: no inode number is given out twice. Ranges do not meet (G4), so each number that a meta
//! partition has given out must lie in its range.

use super::Violation;
use crate::checks::Invariant;
use cfs_master::model::MetaPartition;

/// `last`: the highest inode number that the partition has given out.
pub fn check(partition: &MetaPartition, last: u64) -> Result<(), Violation> {
    super::ran("inodes");
    let MetaPartition { partition_id: id, vol_name, end, .. } = partition;
    if last <= *end {
        return Ok(());
    }
    let text =
        format!("meta partition {id} of {vol_name} gave out inode {last}, and ends at {end}");
    Err(Violation::new(Invariant::G9, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_inode_of_the_next_partition_is_seen() {
        let partition = MetaPartition { end: 100, ..MetaPartition::default() };
        assert!(check(&partition, 100).is_ok());
        assert!(check(&partition, 101).is_err());
    }
}
