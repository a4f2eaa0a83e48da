//! Everything that a seed decides, drawn before the first event. Each part has a stream of its own:
//! taking one fault out of the schedule leaves cluster and workload as they were.

use crate::run::faults::fault::{Fault, Loss, Planned, Target};
use crate::run::faults::{draw, worst};
use crate::run::setup::conditions::{self, Condition};
use crate::run::setup::workload::{self, Step};
use crate::run::setup::{chores, keys, parts, swarm, variants};
use crate::world::entropy::Stream;
use cfs_master::limits::NAMES;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::fmt;
use std::time::Duration;

/// The kind of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Profile {
    /// One fault of the masters at a time and one of the nodes: safety and progress.
    Survivable,
    /// Faults of all kinds overlap.
    Storm,
    /// A few kinds of faults in dense bursts, and a few routes at a high rate.
    Swarm,
    /// The planner of moves and the fake nodes alone, with many partitions.
    Moves,
    /// Raft, the state machine and the commit path alone.
    Raft,
    /// An operator follows the manual on a healthy cluster.
    Operations,
    /// One master without HTTP works on three partitions whose replicas get damaged.
    Bytes,
}

impl Profile {
    pub const ALL: [Self; 7] = [
        Self::Survivable,
        Self::Storm,
        Self::Swarm,
        Self::Moves,
        Self::Raft,
        Self::Operations,
        Self::Bytes,
    ];

    pub fn word(self) -> &'static str {
        match self {
            Profile::Survivable => "survivable",
            Profile::Storm => "storm",
            Profile::Swarm => "swarm",
            Profile::Moves => "moves",
            Profile::Raft => "raft",
            Profile::Operations => "operations",
            Profile::Bytes => "bytes",
        }
    }

    pub fn of_word(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|profile| profile.word() == word)
    }
}

/// A run of its own kind, in which operators have to act (`disaster.rs`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Disaster {
    /// All masters are lost, and there is a backup.
    Restore,
    /// There is none.
    Rebuild,
    /// Storage nodes or replicas are lost.
    Recover,
    /// All masters stop at some moment, and new ones import their stores.
    Import,
}

/// A survivable run needs this many acknowledged writes, and fewer if the leader is paused for a
/// part of it: nodes of v3.5.3 wait for its answer then, and no volume can be created.
const WRITES_MIN: usize = 50;

/// Any other run needs this many.
pub const WRITES_AT_WORST: usize = 8;

/// The options of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Options {
    pub seed: u64,
    pub profile: Profile,
    pub masters: usize,
    pub data_nodes: usize,
    /// The last so many of them have hard disks, and a zone of their own.
    pub hdd_nodes: usize,
    pub meta_nodes: usize,
    /// A mount writes beside whole masters. Every seed has one.
    pub mounts: bool,
    pub clients: usize,
    /// Data and meta nodes take turns over so many zones; three are fault domains.
    pub zones: usize,
    /// Size of send buffers and windows of the network, bytes.
    pub buffer: usize,
    /// Raft log entries kept: few, so that a master that was away needs a snapshot.
    pub retain_logs: u64,
    /// How long faults and clients go on, virtual time.
    pub length: Duration,
    /// When the last data node joins the cluster; zero: with the others.
    pub joins: Duration,
    /// The masters begin with the store that a master of v3.5.3 left.
    pub inherits: bool,
    /// That store has a volume with so many data partitions too. A run of moves has so many in all.
    pub large: usize,
    /// Clients make files, and one of them holds more than his limits allow.
    pub files: bool,
    /// Time that masters need for each record that they go through, as if there were thousands.
    pub work: Duration,
    /// Clients repeat a request at the next master when one does not answer.
    pub insist: bool,
    /// Further keys of the masters' configuration.
    pub config: Map<String, Value>,
    /// Limits of `cfs_master::limits` that are small.
    pub limits: Vec<String>,
    /// Connections that a master's process may have open; 0 for no limit.
    pub connections: usize,
    /// Acknowledged writes below which the run is too quiet.
    pub writes_min: usize,
    pub conditions: Vec<Condition>,
    pub faults: Vec<Planned>,
    /// What never comes back.
    pub loss: Option<Loss>,
    /// It takes the place of faults and operations.
    pub disaster: Option<Disaster>,
    /// The operations of the clients.
    pub steps: Vec<Step>,
}

/// Size of send buffers and windows of a healthy network, bytes.
pub const BUFFER_BYTES: usize = 64 << 10;

/// Before the first fault: the cluster is founded and its nodes register.
pub const QUIET_START: Duration = Duration::from_secs(12);

/// Operations that all clients together have time for, at least. Clients leave some out when they
/// wait.
const STEPS_MIN: u32 = 340;

/// A storage node is down for this long before it starts with a master's fault.
const DOWN_FOR: Duration = Duration::from_secs(1);

/// So many runs in a thousand are long.
const LONG_PER_MILLE: u64 = 15;
/// How much longer they are: most last longer than masters remember what was deleted.
const LONG_STRETCH: u32 = 8;

impl Options {
    /// What the seed says.
    pub fn draw(seed: u64, profile: Profile) -> Self {
        crate::run::faults::aims::correct(Self {
            mounts: true,
            ..conditions::add(Self::of_kind(seed, profile))
        })
    }

    pub fn has(&self, condition: Condition) -> bool {
        self.conditions.contains(&condition)
    }

    fn of_kind(seed: u64, profile: Profile) -> Self {
        let mut options = match profile {
            Profile::Moves => return variants::with_autopilot(parts::of_moves(seed)),
            Profile::Raft => return parts::of_raft(seed),
            Profile::Operations => return chores::draw(seed),
            Profile::Bytes => return super::incidents::draw(seed),
            _ => Self::plain(seed, profile),
        };
        if profile == Profile::Swarm {
            swarm::add(&mut options);
        } else {
            worst::add(&mut options);
            variants::add(&mut options);
        }
        worst::scrub_after_rot(&mut options);
        // After a jump only the length of the history keeps the record of a move that has just ended.
        if options.faults.iter().any(|it| matches!(it.fault, Fault::Jump { .. })) {
            options.limits.retain(|it| it != "moves_remembered");
        }
        variants::with_autopilot(options)
    }

    fn plain(seed: u64, profile: Profile) -> Self {
        let mut shape = Stream::new(seed, &["options", "shape"]);
        let mut work = Stream::new(seed, &["options", "work"]);
        // Only long runs reach the end of what masters keep for ten minutes. Everything else is
        // slower in them.
        let stretch = if shape.chance(LONG_PER_MILLE) && profile != Profile::Swarm {
            LONG_STRETCH
        } else {
            1
        };
        let length =
            QUIET_START + shape.millis(Duration::from_secs(60), Duration::from_secs(150)) * stretch;
        let (between_masters, between_nodes, between_clients) = match profile {
            Profile::Survivable => ((1, 12), (1, 11), (10, 50)),
            _ => ((0, 4), (0, 5), (5, 30)),
        };
        let overlap = profile != Profile::Survivable;
        // In a calm run the leader stays for long, so that work that depends on a change of leader
        // shows.
        let is_calm = shape.chance(200);
        let between_masters = if is_calm { (15, 45) } else { between_masters };
        // Work that a leader does only after ten minutes needs one that stays.
        let between_masters =
            if stretch > 1 && shape.chance(400) { (1_000, 1_000) } else { between_masters };
        let of_masters = match (stretch > 1, is_calm) {
            (true, _) => draw::of_masters_at_length,
            (_, true) => draw::of_masters_in_calm,
            _ => draw::of_masters,
        };
        let between =
            |(from, to)| (Duration::from_secs(from) * stretch, Duration::from_secs(to) * stretch);
        let mut faults =
            schedule(seed, "masters", length, between(between_masters), overlap, of_masters);
        faults.extend(schedule(
            seed,
            "nodes",
            length,
            between(between_nodes),
            overlap,
            draw::of_nodes,
        ));
        faults.extend(schedule(
            seed,
            "clients",
            length,
            between(between_clients),
            true,
            draw::of_clients,
        ));
        faults.extend(starts_at_the_worst(seed, &faults));
        faults.sort_by_key(|planned| planned.at);
        // A single master shows each takeover of its own work in a third of the time.
        let is_one = Stream::new(seed, &["options", "masters"]).chance(500);
        if is_one {
            let of_one =
                |planned: Planned| planned.fault.of_one().map(|fault| Planned { fault, ..planned });
            faults = faults.into_iter().filter_map(of_one).collect();
        }
        let mut world = Stream::new(seed, &["options", "world"]);
        // A survivable run has to create many volumes, and its operator expects three masters.
        let (is_scarce, is_five) = (world.chance(500) && overlap, world.chance(150) && overlap);
        let masters = match (is_one, is_five) {
            (true, _) => 1,
            (_, true) => 5,
            _ => 3,
        };
        let clients = work.range(3, 6) as usize;
        let think_max =
            work.millis(Duration::from_millis(800), Duration::from_millis(3_500)) * stretch;
        let clients = clients.max(clients_min(think_max, length));
        // A replica of a meta partition moves only where there is a fourth node.
        let (data_nodes, meta_nodes) = (shape.range(4, 7) as usize, *shape.pick(&[3, 4, 4, 5]));
        let retain_logs = *shape.pick(&[1, 1, 1, 5, 20, 20_000]);
        let zones = *shape.pick(&[1, 1, 1, 1, 1, 1, 1, 2, 2, 3]);
        let mut config = keys::draw(seed);
        let (data_nodes, meta_nodes) = match is_scarce {
            // Two small node sets. Nodes join the emptier one, so it takes five for one set to have three.
            true if zones == 1 && world.chance(500) => {
                config.insert("nodeSetCap".to_owned(), world.range(3, 4).into());
                (data_nodes.clamp(5, 6), 5)
            }
            true => (world.range(3, 4) as usize, meta_nodes),
            false => (data_nodes, meta_nodes),
        };
        let mut steps = workload::draw(seed, clients, masters, length, think_max);
        steps.extend(workload::waited_for(seed, &faults, clients, masters));
        steps.sort_by_key(|step| (step.at, step.client));
        let inherits = Stream::new(seed, &["options", "inherits"]).chance(100);
        let joins = match zones == 1 && data_nodes > 4 && !inherits {
            true => joins(seed, &faults),
            false => Duration::ZERO,
        };
        // Clients that ask one master after the other do less.
        let insist = Stream::new(seed, &["options", "insist"]).chance(500);
        let buffer =
            if shape.chance(200) { shape.range(200, 4_000) as usize } else { BUFFER_BYTES };
        Self {
            seed,
            profile,
            masters,
            // A volume wants three nodes of each kind in one zone.
            data_nodes: match zones {
                1 => data_nodes,
                2 => data_nodes.max(6),
                _ => 9,
            },
            meta_nodes: if zones == 1 { meta_nodes } else { meta_nodes.max(6) },
            zones,
            buffer,
            clients: clients + 1,
            retain_logs,
            length,
            joins,
            inherits,
            insist,
            work: match Stream::new(seed, &["options", "work costs"]).below(16) {
                0 => Duration::from_millis(1),
                1 => Duration::from_millis(2),
                _ => Duration::ZERO,
            },
            config,
            limits: small_limits(seed),
            connections: match Stream::new(seed, &["options", "connections"]).below(10) {
                0 => 100,
                1 => 150,
                _ => 0,
            },
            // Where clients fight over a few names, most changes are refused.
            writes_min: if profile == Profile::Survivable && !workload::names_are_shared(seed) {
                writes_min(&faults, length) / if insist || is_one { 2 } else { 1 }
            } else {
                WRITES_AT_WORST
            },
            loss: if profile == Profile::Survivable {
                loss(seed, is_one, (data_nodes, meta_nodes), zones)
            } else {
                None
            },
            faults,
            steps,
            ..Self::empty()
        }
    }

    /// The raft log or the buffers of the network are small (FR1).
    pub fn is_small(&self) -> bool {
        self.retain_logs == 1 || self.buffer < BUFFER_BYTES
    }

    /// In a third of the runs copies go wrong on purpose.
    pub fn spoils_copies(&self) -> bool {
        Stream::new(self.seed, &["options", "copies"]).chance(333)
    }

    /// A cluster to which nothing happens, for tests of one thing.
    pub fn calm() -> Self {
        Self {
            masters: 3,
            clients: 1,
            zones: 1,
            joins: Duration::ZERO,
            faults: Vec::new(),
            config: Map::new(),
            ..Self::plain(1, Profile::Survivable)
        }
    }

    /// Empty options, to be filled by the lines of a scenario.
    pub fn empty() -> Self {
        Self {
            seed: 0,
            profile: Profile::Survivable,
            masters: 0,
            data_nodes: 0,
            hdd_nodes: 0,
            mounts: false,
            meta_nodes: 0,
            clients: 0,
            zones: 1,
            buffer: BUFFER_BYTES,
            retain_logs: 1,
            length: Duration::ZERO,
            joins: Duration::ZERO,
            inherits: false,
            large: 0,
            files: false,
            insist: false,
            work: Duration::ZERO,
            config: Map::new(),
            limits: Vec::new(),
            connections: 0,
            conditions: Vec::new(),
            writes_min: 0,
            faults: Vec::new(),
            loss: None,
            disaster: None,
            steps: Vec::new(),
        }
    }
}

/// In one run of four a third of the limits that only long runs and large clusters reach are small.
pub(super) fn small_limits(seed: u64) -> Vec<String> {
    let mut stream = Stream::new(seed, &["options", "limits"]);
    if !stream.chance(250) {
        return Vec::new();
    }
    // Whole masters would spend most of their time waiting for CRCs.
    let names = NAMES.iter().filter(|it| **it != super::incidents::AWAITS_CRCS);
    names.filter(|_| stream.chance(333)).map(|name| (*name).to_owned()).collect()
}

/// Storage nodes that start in the very moment in which a master's fault begins: one for every third
/// fault.
fn starts_at_the_worst(seed: u64, faults: &[Planned]) -> Vec<Planned> {
    let mut stream = Stream::new(seed, &["options", "starts"]);
    let of_masters = faults.iter().filter(|it| it.fault.is_of_masters() && it.aim.is_none());
    let mut starts = Vec::new();
    for planned in of_masters {
        let after = stream.millis(Duration::ZERO, Duration::from_millis(600));
        let fault = Fault::KillNode { node: stream.below(1_000), power: false };
        if stream.chance(333) {
            starts.push(Planned {
                at: planned.at - DOWN_FOR,
                lasts: DOWN_FOR + after,
                fault,
                aim: None,
            });
        }
    }
    starts
}

/// In four of 15 survivable runs, and so in one of five of a sweep, something never comes back. Enough
/// nodes for a new volume stay. `is_one`: there is a single master.
fn loss(
    seed: u64,
    is_one: bool,
    (data_nodes, meta_nodes): (usize, usize),
    zones: usize,
) -> Option<Loss> {
    let mut stream = Stream::new(seed, &["options", "loss"]);
    if !stream.chance(267) {
        return None;
    }
    if !is_one && stream.chance(700) {
        let who = stream.below(3) as usize;
        return Some(match stream.below(10) {
            0..=2 => Loss::Disk { who },
            3..=5 => Loss::Link { from: who, to: (who + stream.range(1, 2) as usize) % 3 },
            _ => Loss::Master { who, errs: stream.chance(500) },
        });
    }
    if zones > 1 {
        return Some(Loss::Zone { zone: stream.below(zones as u64) });
    }
    if stream.chance(700) {
        return Some(Loss::InMove { number: stream.below(1_000) });
    }
    let nodes = if meta_nodes > 3 { data_nodes + meta_nodes } else { data_nodes };
    Some(Loss::Node { node: stream.below(nodes as u64) as usize })
}

/// In half of the runs the last data node joins while a fault of the masters is at work.
fn joins(seed: u64, faults: &[Planned]) -> Duration {
    let mut stream = Stream::new(seed, &["options", "joins"]);
    let of_masters: Vec<_> =
        faults.iter().filter(|planned| planned.fault.is_of_masters()).collect();
    if of_masters.is_empty() || stream.chance(500) {
        return Duration::ZERO;
    }
    stream.pick(&of_masters).at + stream.millis(Duration::ZERO, Duration::from_secs(2))
}

/// Clients that have time for [`STEPS_MIN`] operations, as each thinks for half of `think_max` on
/// average.
fn clients_min(think_max: Duration, length: Duration) -> usize {
    (think_max * (STEPS_MIN / 2)).as_millis().div_ceil(length.as_millis()) as usize
}

/// [`WRITES_MIN`] for the part of `length` in which no fault keeps all clients waiting.
fn writes_min(faults: &[Planned], length: Duration) -> usize {
    let holds_up = |planned: &&Planned| {
        matches!(
            planned.fault,
            Fault::AsleepAndCut { who: Target::Leader }
                | Fault::OneWay { who: Target::Leader, .. }
                | Fault::Stall { .. }
        )
    };
    let waited: Duration = faults.iter().filter(holds_up).map(|planned| planned.lasts).sum();
    WRITES_MIN * length.saturating_sub(waited).as_millis() as usize / length.as_millis() as usize
}

/// A schedule of one family of faults. Without `overlap` each begins after the one before has
/// ended.
fn schedule(
    seed: u64,
    family: &str,
    length: Duration,
    between: (Duration, Duration),
    overlap: bool,
    draw: fn(&mut Stream) -> (Fault, Duration),
) -> Vec<Planned> {
    let mut gaps = Stream::new(seed, &["options", "faults", family]);
    let mut planned = Vec::new();
    let mut at = QUIET_START;
    loop {
        let gap = gaps.millis(between.0, between.1);
        at += gap;
        // Each fault has a stream of its own, by its number.
        let number = planned.len().to_string();
        let mut stream = Stream::new(seed, &["options", "fault", family, &number]);
        let (fault, mut lasts) = draw(&mut stream);
        if draw::is_outage(fault) && stream.chance(300) {
            lasts = draw::around_a_timeout(&mut stream, length.saturating_sub(at).min(length / 2))
                .unwrap_or(lasts);
        }
        if at + lasts >= length {
            return planned;
        }
        planned.push(draw::aim(
            &mut stream,
            Planned { at, lasts, fault, aim: None },
            gap - between.0,
        ));
        if !overlap {
            at += lasts;
        }
    }
}

impl fmt::Display for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "seed {} {:?}: {} masters, {} data nodes, {} meta nodes in {} zones, {} clients with {} operations, retainLogs {}, buffers of {} bytes, {:.0} s of faults",
            self.seed,
            self.profile,
            self.masters,
            self.data_nodes,
            self.meta_nodes,
            self.zones,
            self.clients,
            self.steps.len(),
            self.retain_logs,
            self.buffer,
            self.length.as_secs_f64(),
        )?;
        self.conditions.iter().try_for_each(|it| writeln!(f, "  {it:?}"))?;
        self.faults.iter().try_for_each(|planned| writeln!(f, "  {planned}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_always_draws_the_same() {
        assert_eq!(Options::draw(7, Profile::Storm), Options::draw(7, Profile::Storm));
        assert_ne!(Options::draw(7, Profile::Storm), Options::draw(8, Profile::Storm));
    }

    #[test]
    fn fewer_writes_are_asked_for_where_the_leader_sleeps() {
        let sleeping = |secs| Planned {
            at: QUIET_START,
            lasts: Duration::from_secs(secs),
            fault: Fault::AsleepAndCut { who: Target::Leader },
            aim: None,
        };
        let length = Duration::from_secs(100);
        assert_eq!((writes_min(&[], length), writes_min(&[sleeping(40)], length)), (50, 30));
    }

    #[test]
    fn survivable_faults_of_masters_follow_each_other() {
        let all = (0..100).map(|seed| Options::draw(seed, Profile::Survivable));
        // A disaster promises no service meanwhile, and its faults count from the recovery.
        for options in all.filter(|it| it.disaster.is_none()) {
            let masters: Vec<_> =
                options.faults.iter().filter(|planned| planned.fault.is_of_masters()).collect();
            assert!(
                masters.windows(2).all(|pair| pair[0].at + pair[0].lasts <= pair[1].at),
                "{options}"
            );
            assert!(
                options.faults.iter().all(|planned| planned.at + planned.lasts < options.length)
            );
        }
    }
}
