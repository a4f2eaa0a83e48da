//! Damage that no replica can repair. The replicas agree, so it is not a difference, and it holds up no move.
//! It stays known until it is overwritten or deleted.

use crate::ids::PartitionId;
use crate::limits::PAGE;
use crate::{Damage, Finding, FindingKind};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// Extents that are kept of one partition, and in all. A partition's first one is always kept.
const PER_PARTITION_MAX: usize = 16;
const ALL_MAX: usize = 1_024;

/// What shows that the damage is still there.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Sign {
    /// The bytes contradict the CRCs that these hosts store; an empty name stands for those that have left.
    /// A copy computes its CRC from the damaged bytes.
    Crcs(BTreeMap<String, u32>),
    /// The page differed on a replica that is gone. With its CRC, once it has been read.
    Page(Option<u32>),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Corruption {
    pub extent: u64,
    pub offset: u64,
    pub sign: Sign,
    /// False: the CRC or the replica that is gone may have been the wrong one.
    pub certain: bool,
    /// Unix seconds.
    pub since: i64,
}

impl fmt::Display for Corruption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { extent, offset, .. } = self;
        match (&self.sign, self.certain) {
            // A CRC does not tell which block was wrong, so no overwrite can end this.
            (Sign::Crcs(hosts), _) if hosts.keys().all(String::is_empty) => {
                write!(f, "extent {extent} did not match its CRC before its replicas were moved")
            }
            (Sign::Crcs(_), _) => {
                write!(f, "extent {extent} does not match its CRC, and no replica has other bytes")
            }
            (_, true) => write!(f, "extent {extent} is damaged at offset {offset} on all replicas"),
            (_, false) => write!(
                f,
                "extent {extent} may be damaged at offset {offset}: a lost replica differed"
            ),
        }
    }
}

/// By partition.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Corrupt(pub BTreeMap<u64, Vec<Corruption>>);

impl Corrupt {
    pub fn iter(&self) -> impl Iterator<Item = (PartitionId, &Corruption)> {
        self.0.iter().flat_map(|(id, all)| all.iter().map(|it| (PartitionId(*id), it)))
    }

    pub fn add(&mut self, id: PartitionId, new: Corruption) {
        let is_full = self.iter().count() >= ALL_MAX;
        let all = self.0.entry(id.0).or_default();
        // A known page explains why its extent contradicts the CRC.
        let covers = |it: &Corruption| {
            it.extent == new.extent
                && (it.offset == new.offset || (it.certain && matches!(new.sign, Sign::Crcs(_))))
        };
        if all.is_empty() || (!is_full && all.len() < PER_PARTITION_MAX && !all.iter().any(covers))
        {
            all.push(new);
        }
    }

    /// `None` ends it.
    pub fn replace(&mut self, id: PartitionId, old: &Corruption, new: Option<Sign>) {
        let all = self.0.entry(id.0).or_default();
        match (all.iter().position(|it| it == old), new) {
            (Some(at), Some(sign)) => all[at].sign = sign,
            (Some(at), None) => drop(all.remove(at)),
            (None, _) => {}
        }
        self.0.retain(|_, all| !all.is_empty());
    }

    /// The node has lost its replica. The CRC of a later one there would prove nothing.
    pub fn forget(&mut self, id: PartitionId, addr: &str) {
        for it in self.0.get_mut(&id.0).into_iter().flatten() {
            if let Sign::Crcs(hosts) = &mut it.sign {
                let right = hosts.remove(addr);
                hosts.extend(right.map(|crc| (String::new(), crc)));
            }
        }
    }

    /// Takes over the findings whose right version leaves with the replica on `from`, so that `staying` will agree.
    /// `is_chosen`: an operator has picked that replica as the wrong one.
    pub fn inherit(
        &mut self,
        damage: &mut Damage,
        from: &str,
        staying: &[String],
        is_chosen: bool,
    ) {
        let (id, since) = (damage.partition, damage.since);
        damage.findings.retain(|Finding { extent, offset, kind, nodes, certain, .. }| {
            let are_all_named = staying.iter().all(|it| nodes.contains(it));
            let is_lost = *kind == FindingKind::Differs
                && match certain {
                    true => are_all_named,
                    false => !is_chosen && (are_all_named || nodes.iter().any(|it| it == from)),
                };
            if is_lost {
                let offset = offset - offset % PAGE as u64;
                self.add(
                    id,
                    Corruption {
                        extent: *extent,
                        offset,
                        sign: Sign::Page(None),
                        certain: *certain,
                        since,
                    },
                );
            }
            !(is_lost && *certain)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_is_bounded_but_names_every_partition() {
        let mut corrupt = Corrupt::default();
        for id in 0..70 {
            for extent in 0..20 {
                corrupt.add(
                    PartitionId(id),
                    Corruption {
                        extent,
                        offset: 0,
                        sign: Sign::Page(None),
                        certain: true,
                        since: 0,
                    },
                );
            }
        }
        assert_eq!((corrupt.0[&0].len(), corrupt.0[&69].len()), (PER_PARTITION_MAX, 1));
        assert_eq!(corrupt.iter().count(), ALL_MAX + 6);
    }
}
