//! How a mount of v3.5.3 chooses the data partition for a new file, with its selectors and retries.

use crate::nodes::Fleet;
use crate::world::entropy::Stream;
use serde::Deserialize;
use std::collections::BTreeSet;

/// Tries to create an extent, and to write a packet. Neither has a pause.
const CREATIONS_MAX: usize = 32;
const APPENDS_MAX: usize = 128;
const READ_WRITE: i64 = 2;

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Partition {
    #[serde(rename = "PartitionID")]
    pub id: u64,
    pub hosts: Vec<String>,
    status: i64,
    media_type: u64,
}

pub struct Selector {
    /// The volume's storage class, whose number is that of its media type.
    class: u64,
    /// The IP address of its machine, with a colon.
    machine: String,
    /// The selector is `kfaster` with its smallest share. Lower IDs count as faster.
    pub takes_fastest: bool,
    pub partitions: Vec<Partition>,
    stream: Stream,
}

impl Selector {
    pub fn new(class: u64, ip: &str, stream: Stream) -> Self {
        Self {
            class,
            machine: format!("{ip}:"),
            takes_fastest: false,
            partitions: Vec::new(),
            stream,
        }
    }

    /// A view without a writable partition is ignored. The list shrinks by at most a third.
    pub fn refresh(&mut self, view: Vec<Partition>) {
        let (mut writable, mut others): (Vec<_>, Vec<_>) =
            view.into_iter().partition(|it| it.status == READ_WRITE);
        if writable.is_empty() {
            return;
        }
        others.retain(|it| self.partitions.iter().any(|old| old.id == it.id));
        while writable.len() < self.partitions.len() * 2 / 3 && !others.is_empty() {
            writable.push(others.swap_remove(self.stream.below(others.len() as u64) as usize));
        }
        self.partitions = writable;
    }

    /// The partition that takes the bytes. `None`: the application gets EIO.
    pub fn write(&mut self, fleet: &Fleet) -> Option<Partition> {
        let mut extents = (0..APPENDS_MAX).map_while(|_| self.create_extent(fleet));
        extents.find(|it| fleet.takes_append(it.id, &it.hosts))
    }

    /// A partition that fails is dropped until the next refresh, unless it is the last one.
    fn create_extent(&mut self, fleet: &Fleet) -> Option<Partition> {
        let mut down = BTreeSet::new();
        for _ in 0..CREATIONS_MAX {
            let Some(chosen) = self.choose(&down) else {
                down.clear();
                continue;
            };
            if fleet.takes_extent(chosen.id, &chosen.hosts)
                && fleet.has_free_space(chosen.id, &chosen.hosts)
            {
                return Some(chosen);
            }
            if self.partitions.len() > 1 {
                self.partitions.retain(|it| it.id != chosen.id);
            }
            down.extend(chosen.hosts.into_iter().filter(|it| fleet.down_for(it).is_some()));
        }
        None
    }

    /// The first suitable one from a random position. Those whose first host is on its machine go first.
    fn choose(&mut self, down: &BTreeSet<String>) -> Option<Partition> {
        let is_suitable = |it: &&Partition| {
            it.media_type == self.class && !it.hosts.iter().any(|it| down.contains(it))
        };
        if self.takes_fastest {
            return self.partitions.iter().filter(is_suitable).min_by_key(|it| it.id).cloned();
        }
        let local = self
            .partitions
            .iter()
            .filter(|it| it.hosts.first().is_some_and(|it| it.starts_with(&self.machine)));
        [Vec::from_iter(local), Vec::from_iter(&self.partitions)].into_iter().find_map(|all| {
            let start = self.stream.below(all.len().max(1) as u64) as usize;
            let mut all = all.iter().copied().cycle().skip(start).take(all.len());
            all.find(is_suitable).cloned()
        })
    }
}
