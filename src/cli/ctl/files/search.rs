//! Finds the paths of one volume that use certain partitions or extents.

use crate::cli::ctl::namespace::{Entry, Namespace, Page, Walk};
use cfs_master::wire::extent_keys::{Extents, Key};
use cfs_master::wire::opcode::Opcode;
use futures::stream::{self, StreamExt};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

const REQUESTS_IN_FLIGHT: usize = 16;

/// A path is listed with the worst one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Effect {
    Stored,
    /// It has bytes in an extent that was written since some time. Small files share extents.
    Written,
    Degraded,
    Unavailable,
    Lost,
    /// Its bytes lie behind a finding. Small files share extents, and a finding names only the first difference.
    Suspect,
    Differs,
}

#[derive(Default)]
pub struct Wanted {
    /// By partition.
    pub data: BTreeMap<u64, Effect>,
    pub meta: BTreeMap<u64, Effect>,
    /// The offsets of findings, by partition and extent.
    pub extents: BTreeMap<(u64, u64), Vec<u64>>,
    /// By partition and extent.
    pub written: BTreeSet<(u64, u64)>,
}

/// `None`: the file does not exist.
pub async fn extents_of(namespace: &Namespace, inode: u64) -> Result<Option<Extents>, String> {
    namespace.call(Opcode::META_EXTENTS_LIST, inode, Extents::request(inode)).await
}

impl Wanted {
    /// Calls `found` with each path that is affected or cannot be read, and its inode. Returns how many it has searched.
    pub async fn search(
        &self,
        namespace: &Namespace,
        top: &str,
        mut found: impl FnMut(&str, u64, Result<Effect, String>),
    ) -> Result<usize, String> {
        let (mut walk, mut searched) = (Walk::new(namespace, top, namespace.find(top).await?), 0);
        // The directories that could no longer be looked up.
        let mut cut_off = BTreeMap::from_iter(self.cut_off_above(namespace, top).await?);
        while let Some(Page { path, directory, entries }) = walk.next().await {
            let above = cut_off.get(&directory).copied();
            let Ok(entries) = entries.map_err(|why| found(&path, directory, Err(why))) else {
                continue;
            };
            searched += entries.len();
            let each = stream::iter(&entries)
                .map(|it| async move { (it, self.effect_on(namespace, directory, it).await) });
            let mut each = each.buffered(REQUESTS_IN_FLIGHT);
            while let Some((it, effect)) = each.next().await {
                let own = self.cut_by(namespace, directory).max(above);
                cut_off.extend(own.filter(|_| it.is_directory()).map(|effect| (it.ino, effect)));
                effect
                    .map(|it| it.max(above))
                    .transpose()
                    .into_iter()
                    .for_each(|effect| found(&format!("{path}{}", it.name), it.ino, effect));
            }
        }
        Ok(searched)
    }

    /// The effect on all names in this directory, if it is that they cannot be looked up.
    fn cut_by(&self, namespace: &Namespace, directory: u64) -> Option<Effect> {
        let effect = self.meta.get(&namespace.partition_of(directory).id);
        effect.copied().filter(|it| *it >= Effect::Unavailable)
    }

    /// The inode of `top`, if one of the directories above it cuts it off.
    async fn cut_off_above(
        &self,
        namespace: &Namespace,
        top: &str,
    ) -> Result<Option<(u64, Effect)>, String> {
        let (mut path, mut worst) = (String::from("/"), None);
        for name in top.split('/').filter(|it| !it.is_empty() && !self.meta.is_empty()) {
            worst = worst.max(self.cut_by(namespace, namespace.find(&path).await?));
            path += &format!("{name}/");
        }
        let Some(worst) = worst else { return Ok(None) };
        Ok(Some((namespace.find(top).await?, worst)))
    }

    async fn effect_on(
        &self,
        namespace: &Namespace,
        directory: u64,
        entry: &Entry,
    ) -> Result<Option<Effect>, String> {
        // A name is stored with its directory.
        let of_meta = [directory, entry.ino]
            .iter()
            .filter_map(|it| self.meta.get(&namespace.partition_of(*it).id))
            .max()
            .copied();
        if !entry.is_file()
            || (self.data.is_empty() && self.extents.is_empty() && self.written.is_empty())
        {
            return Ok(of_meta);
        }
        let listed = extents_of(namespace, entry.ino).await?;
        Ok(listed
            .and_then(|it| it.eks)
            .iter()
            .flatten()
            .filter_map(|it| self.effect_of(it))
            .chain(of_meta)
            .max())
    }

    fn effect_of(&self, key: &Key) -> Option<Effect> {
        let offsets = self.extents.get(&(key.partition_id, key.extent_id)).into_iter().flatten();
        let reached = offsets.filter(|it| **it < key.extent_offset.saturating_add(key.size));
        let found = reached
            .map(|it| if *it < key.extent_offset { Effect::Suspect } else { Effect::Differs });
        let written =
            self.written.contains(&(key.partition_id, key.extent_id)).then_some(Effect::Written);
        found.chain(written).chain(self.data.get(&key.partition_id).copied()).max()
    }
}
