//! Reads the end of a stopped master's log. Only the log is synced, so after a power loss it alone has the last changes.

use super::{BASE, ENTRY_END, INSTALLING, damaged, decode_point, entry_key};
use crate::env::{StoreError, View};
use crate::ids::Index;
use bytes::Bytes;
use prost::Message as _;
use raft::eraftpb::Entry;
use std::ops::Bound;

/// What a log has beyond an applied index, committed or not.
pub struct Tail {
    /// The term and index of its last entry. Among a majority of logs, the greatest has every committed entry.
    pub end: (u64, u64),
    /// `None`: the log does not continue the state.
    pub commands: Option<Vec<(Index, Bytes)>>,
}

impl Tail {
    /// `None`: the log holds nothing of a group.
    ///
    /// # Errors
    /// It cannot be read.
    pub fn read(log: &dyn View, Index(applied): Index) -> Result<Option<Self>, StoreError> {
        let point = |key| log.get(key).map(|it| decode_point(&it?));
        if let Some(snapshot) = point(INSTALLING)?.filter(|it| it.index == applied) {
            return Ok(Some(Self { end: (snapshot.term, applied), commands: Some(Vec::new()) }));
        }
        let Some(base) = point(BASE)? else { return Ok(None) };
        let (mut end, mut commands) = ((base.term, base.index), Vec::new());
        for (_, value) in
            log.scan(Bound::Excluded(&entry_key(base.index)), ENTRY_END, usize::MAX)?
        {
            let entry = Entry::decode(&value[..]).ok().filter(|it| it.index == end.1 + 1);
            let entry =
                entry.ok_or_else(|| damaged(format!("log entry {} cannot be read", end.1 + 1)))?;
            end = (entry.term, entry.index);
            if entry.index > applied && entry.context.is_empty() && !entry.data.is_empty() {
                commands.push((Index(entry.index), entry.data.into()));
            }
        }
        Ok(Some(Self {
            end,
            commands: (base.index..=end.1).contains(&applied).then_some(commands),
        }))
    }
}
