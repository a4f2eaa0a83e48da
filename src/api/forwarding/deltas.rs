//! Large views reach followers without the pieces that those have already.
//!
//! A follower lists the hashes of its pieces in the body of its request. An older leader ignores them.
//! An older follower sends no body, and gets whole views.

use crate::ids::VolumeId;
use crate::master::volumes::followed::Of;
use crate::model::PartitionKind;
use crate::wire::spliced::{Piece, Prepared};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A follower's pieces by their hashes.
pub type Known = BTreeMap<u64, Arc<Piece>>;

/// Replies of `/client/partitions`.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Deltas {
    /// The hashes of each one's pieces.
    views: BTreeMap<VolumeId, Vec<u64>>,
    /// The pieces that the follower lacks.
    texts: BTreeMap<u64, String>,
}

impl Deltas {
    pub fn is_empty(&self) -> bool {
        self.views.is_empty()
    }

    /// False: the view has to be sent whole.
    pub fn add(&mut self, (kind, volume): Of, view: &Prepared, known: &BTreeSet<u64>) -> bool {
        let pieces = view.pieces();
        if kind != PartitionKind::Data || pieces.is_empty() {
            return false;
        }
        self.views.insert(volume, pieces.iter().map(|it| it.hash()).collect());
        let new = pieces.iter().filter(|it| !known.contains(&it.hash()));
        self.texts.extend(new.map(|it| (it.hash(), String::from_utf8_lossy(it.text()).into())));
        true
    }

    /// `None`: a piece is missing or damaged.
    pub fn views(self, mut known: Known) -> Option<Vec<(VolumeId, Prepared)>> {
        let new = self.texts.into_values().map(|text| Piece::new(text.into_bytes()));
        known.extend(new.map(|it| (it.hash(), it)));
        let whole = |(volume, hashes): (VolumeId, Vec<u64>)| {
            let pieces = Option::from_iter(hashes.iter().map(|it| known.get(it).cloned()))?;
            Some((volume, Prepared::of_pieces(pieces)))
        };
        self.views.into_iter().map(whole).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::go;
    use crate::wire::spliced::SPLICED_BYTES_MIN;

    #[test]
    fn a_follower_is_sent_only_what_it_lacks() {
        let long = Piece::new(vec![b'1'; SPLICED_BYTES_MIN]);
        let items = [long.clone(), Piece::new(r#""\u003c é""#.as_bytes())];
        let view = Prepared::filled(br#"{"A":[]}"#, &[("A", &items)]);
        let mut deltas = Deltas::default();
        assert!(deltas.add((PartitionKind::Data, VolumeId(1)), &view, &[long.hash()].into()));
        let sent = go::json::to_vec(&deltas).unwrap();
        assert!(sent.len() < 1_000);
        let received = || go::json::from_untrusted::<Deltas>(&sent).unwrap();
        assert!(received().views(Known::new()).is_none());
        let views = received().views([(long.hash(), long)].into()).unwrap();
        assert_eq!(views[0].1.whole().plain, view.whole().plain);
    }
}
