//! One file as each replica has it, read from the data nodes.

use super::search::extents_of;
use crate::cli::ctl::Ctl;
use crate::cli::ctl::namespace::Namespace;
use crate::cli::ctl::request::to;
use cfs_master::env::tokio::production;
use cfs_master::features::status::views::PartitionRow;
use cfs_master::ids::PartitionId;
use cfs_master::nodes::read::{ReadError, Reader};
use cfs_master::nodes::{CallError, NodeClient, Shared, write};
use cfs_master::wire::extent_keys::{Extents, Key};
use cfs_master::wire::reply::printable;
use futures::future::join_all;
use rangemap::RangeSet;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

const PAGE: u64 = cfs_master::limits::PAGE as u64;
pub const PIECE_BYTES: u64 = 1 << 20;

pub struct File {
    pub size: u64,
    /// The hosts that would not apply an overwrite.
    pub stuck: Vec<String>,
    keys: Vec<Key>,
    /// The hosts of each partition, those without findings first. A replica that is being copied is left out.
    hosts: BTreeMap<u64, Vec<String>>,
}

/// Some bytes of the file on each host of their partition.
pub struct Piece<'a> {
    pub place: Key,
    pub copies: Vec<(&'a str, Result<Vec<u8>, String>)>,
}

impl File {
    pub async fn open(ctl: &Ctl, namespace: &Namespace, path: &str) -> Result<Self, String> {
        let listed = extents_of(namespace, namespace.find_file(path).await?).await?;
        let Extents { size, eks } = listed.ok_or("the file has just been deleted")?;
        let (keys, mut hosts, mut stuck) = (eks.unwrap_or_default(), BTreeMap::new(), Vec::new());
        if keys.is_empty() && size > 0 {
            return Err("no data partition has bytes of this file".into());
        }
        for id in keys.iter().map(|it| it.partition_id) {
            if hosts.contains_key(&id) {
                continue;
            }
            let row: PartitionRow = ctl.read(to("/status/partition").with("id", id)).await?;
            stuck.extend(
                row.replicas.iter().filter(|it| it.state == "stuck").map(|it| it.node.clone()),
            );
            let complete = row.replicas.into_iter().filter(|it| it.state != "copying");
            let mut all = Vec::from_iter(complete);
            all.sort_by_key(|it| (it.state == "damaged", it.state == "differs", it.node.clone()));
            hosts.insert(id, all.into_iter().map(|it| it.node).collect());
        }
        Ok(Self { size, stuck, keys, hosts })
    }

    pub fn most_replicas(&self) -> usize {
        self.hosts.values().map(Vec::len).max().unwrap_or(1)
    }

    pub fn places(&self) -> impl Iterator<Item = Key> {
        self.keys.iter().flat_map(|key| {
            let starts = (0..key.size).step_by(PIECE_BYTES as usize);
            starts.map(|at| key.part(at..key.size.min(at + PIECE_BYTES)))
        })
    }

    /// The ranges of the file that no extent has.
    pub fn holes(&self) -> Vec<Range<u64>> {
        let keys = self.keys.iter().filter(|it| it.size > 0);
        let written = RangeSet::from_iter(keys.map(|it| it.file_offset..it.file_offset + it.size));
        written.gaps(&(0..self.size)).collect()
    }

    pub async fn read(&self, place: Key) -> Piece<'_> {
        let (env, lead) = (production(), place.extent_offset % PAGE);
        let range = place.extent_offset - lead..place.extent_offset + place.size;
        let read = async |host: &String| {
            let mut reader = Reader::new(&env, host, PartitionId(place.partition_id));
            let contents = reader.read(place.extent_id, range.clone()).await;
            // What a tiny extent lacks at its end is filled with zeros.
            let holes =
                contents.iter().flat_map(|it| &it.holes).map(|it| it.end - it.start).sum::<u64>();
            match contents? {
                it if it.received + holes < lead + place.size => Err(ReadError::Missing),
                it => Ok(it.bytes[lead as usize..][..place.size as usize].to_vec()),
            }
        };
        let hosts = &self.hosts[&place.partition_id];
        let all = join_all(hosts.iter().map(read)).await.into_iter();
        let named = hosts.iter().zip(all).map(|(host, bytes)| {
            let of = format!("extent {} of partition {}", place.extent_id, place.partition_id);
            (host.as_str(), bytes.map_err(|why| format!("cannot read {of} on {host}: {why}")))
        });
        Piece { place, copies: named.collect() }
    }

    pub async fn overwrite(&self, place: Key, bytes: Vec<u8>) -> Result<(), String> {
        let id = PartitionId(place.partition_id);
        let request = write::overwrite(id, place.extent_id, place.extent_offset, bytes.into());
        let (env, mut refusals) = (production(), Vec::new());
        let shared = Arc::new(Shared::new(&env, env.wall().secs(), || true));
        for host in &self.hosts[&place.partition_id] {
            let node = NodeClient::start(env.clone(), host.clone(), shared.clone());
            let written = node.call_plain(request.clone()).await;
            node.stop();
            match written {
                Ok(_) => return Ok(()),
                Err(CallError::Refused { message, .. }) => {
                    refusals.push(format!("{host}: {message}"))
                }
                Err(why) => refusals.push(format!("{host}: {why}")),
            }
        }
        Err(format!("partition {id} takes no overwrite: {}", refusals.join("; ")))
    }
}

impl Piece<'_> {
    pub fn readable(&self) -> impl Iterator<Item = &[u8]> + Clone {
        self.copies.iter().filter_map(|it| it.1.as_deref().ok())
    }

    /// The bytes on each host.
    pub fn all(&self) -> Result<Vec<&[u8]>, String> {
        self.copies.iter().map(|it| it.1.as_deref().map_err(|why| printable(why))).collect()
    }

    /// The pages of the extent in which copies differ, as offsets in the piece.
    pub fn differences(&self) -> Vec<Range<usize>> {
        let (lead, size) = (self.place.extent_offset % PAGE, self.place.size);
        let pages = (0..lead + size).step_by(PAGE as usize);
        let pages =
            pages.map(|at| at.saturating_sub(lead) as usize..size.min(at + PAGE - lead) as usize);
        let differs = |page: &Range<usize>| {
            let mut all = self.readable().map(|it| &it[page.clone()]);
            all.next().is_some_and(|first| all.any(|it| it != first))
        };
        pages.filter(differs).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_are_pages_of_the_extent_within_the_piece() {
        let of = |extent_offset, size: usize, changed: &[usize]| {
            let mut other = vec![0; size];
            changed.iter().for_each(|at| other[*at] = 1);
            let place = Key { extent_offset, size: size as u64, ..Key::default() };
            let copies =
                vec![("a", Ok(vec![0; size])), ("b", Err("down".into())), ("c", Ok(other))];
            Vec::from_iter(
                Piece { place, copies }.differences().iter().map(|it| (it.start, it.end)),
            )
        };
        assert_eq!(of(0, 9_000, &[]), []);
        assert_eq!(of(8_192, 9_000, &[0, 8_999]), [(0, 4_096), (8_192, 9_000)]);
        assert_eq!(of(4_000, 5_000, &[95, 96]), [(0, 96), (96, 4_192)]);
        assert_eq!(of(4_000, 10, &[9]), [(0, 10)]);
    }
}
