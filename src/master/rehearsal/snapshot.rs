//! The copy of a cluster that a rehearsal begins with.
//!
//! Its file is gzipped JSON lines: the head, then the key and the value of each record. It holds no secrets.

use super::traffic::Speeds;
use super::world::World;
use crate::model::{Record, Volume};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::settings::Rules;
use crate::state::{Loader, State};
use flate2::{Compression, bufread::GzDecoder, write::GzEncoder};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::io::{self, BufRead, BufReader, BufWriter, ErrorKind::UnexpectedEof, Write};

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];
const HEAD: &[u8] = br#"{"rules":"#;

#[derive(Clone, Serialize, Deserialize)]
pub struct Snapshot {
    #[serde(skip, default = "State::new")]
    pub state: State,
    pub rules: Rules,
    pub wall_secs: i64,
    pub speeds: Speeds,
    pub world: World,
}

impl Snapshot {
    pub(crate) fn of(cluster: &Cluster<'_>, speeds: Speeds) -> Self {
        let Cluster { state, rules, wall_secs, .. } = *cluster;
        Self {
            state: state.clone(),
            rules: rules.clone(),
            wall_secs,
            speeds,
            world: World::of(cluster),
        }
    }

    /// A backup has neither sizes nor the masters' configuration.
    pub fn of_records(state: State, wall_secs: i64, disk_bytes: u64, partition_bytes: u64) -> Self {
        let rules = state.cluster.iter().fold(Rules::default(), |rules, it| rules.with_cluster(it));
        let world = World::assumed(&state, disk_bytes, partition_bytes);
        Self { speeds: Speeds::of(&state, 3), state, rules, wall_secs, world }
    }

    pub fn write(&self) -> Vec<u8> {
        const IN_MEMORY: &str = "memory takes what is written";
        let (mut file, state) =
            (BufWriter::new(GzEncoder::new(Vec::new(), Compression::fast())), &self.state);
        serde_json::to_writer(&mut file, self).expect(IN_MEMORY);
        let volumes = state.volumes.values().map(|it| {
            let (owner, auth_key, oss_access_key, oss_secret_key) = Default::default();
            Volume { owner, auth_key, oss_access_key, oss_secret_key, ..Volume::clone(it) }
        });
        macro_rules! write_all {
            ($($records:expr),*) => {$(for it in $records {
                writeln!(file, "\n{}", Value::from(it.key())).expect(IN_MEMORY);
                // Unknown fields keep their white space.
                let value = it.encode().into_iter().map(|it| if it == b'\n' { b' ' } else { it });
                file.write_all(&Vec::from_iter(value)).expect(IN_MEMORY);
            })*};
        }
        write_all!(state.counters.values(), state.clusters.values(), state.version.iter());
        write_all!(state.zones.values(), state.zone_domain.iter(), state.node_set_groups.values());
        write_all!(state.node_sets.values(), state.data_nodes.values(), state.meta_nodes.values());
        write_all!(volumes, state.data_partitions.values(), state.meta_partitions.values());
        write_all!(state.moves.values(), state.past_moves.values(), state.leftovers.values());
        write_all!(state.autopilot.iter(), state.quiets.values(), state.damage.values());
        write_all!(state.decommission_disks.values(), state.restored.iter(), state.survey.iter());
        write_all!(state.imported.iter(), state.balance_plan.iter(), state.empty_nodes.values());
        file.into_inner().expect(IN_MEMORY).finish().expect(IN_MEMORY)
    }

    /// # Errors
    /// It is no whole snapshot.
    pub fn read(file: &[u8]) -> io::Result<Self> {
        let mut plain: Box<dyn BufRead> = match file.starts_with(&GZIP_MAGIC) {
            true => Box::new(BufReader::new(GzDecoder::new(file))),
            false => Box::new(file),
        };
        // Another kind of file may unpack to one endless line.
        if !plain.fill_buf()?.starts_with(HEAD) {
            return Err(io::Error::other("not a saved copy of a cluster"));
        }
        let mut lines = plain.split(b'\n');
        let head = serde_json::from_slice(&lines.next().ok_or(UnexpectedEof)??)?;
        let mut loader = Loader::default();
        while let Some(key) = lines.next() {
            let key: String = serde_json::from_slice(&key?)?;
            let pair = (key.into_bytes(), lines.next().ok_or(UnexpectedEof)??);
            loader.load(pair.into()).map_err(io::Error::other)?;
        }
        Ok(Self { state: loader.finish(), ..head })
    }
}
