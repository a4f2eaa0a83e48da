//! Planted bugs: switches that prove that the simulation finds what it must find (`ci/sim
//! mutants`). Without the feature `mutants`, which no release has, [`mutant!`] is `false` and
//! nothing of this is compiled.

pub(crate) use cfs_master_base::mutants::mutant;
#[cfg(feature = "mutants")]
pub use cfs_master_base::mutants::on;

/// A planted bug and the invariant that is expected to catch it.
pub struct Mutant {
    pub name: &'static str,
    pub caught_by: &'static str,
}

/// All of them, by the direction of the simulated world that shows them.
pub const DIRECTIONS: [(&str, &[Mutant]); 12] = [
    ("core", CORE),
    ("moves", MOVES),
    ("nodes", NODES),
    ("clients", CLIENTS),
    ("losses", LOSSES),
    ("machines", MACHINES),
    ("clocks", CLOCKS),
    ("damage", DAMAGE),
    ("work", WORK),
    ("upgrades", UPGRADES),
    ("disasters", DISASTERS),
    ("autopilot", AUTOPILOT),
];

const CORE: &[Mutant] = &[
    Mutant { name: "vote not synced", caught_by: "R1, R7 or R8" },
    Mutant { name: "entry not synced", caught_by: "R4" },
    Mutant { name: "messages before the sync", caught_by: "R4 or R8" },
    Mutant { name: "what an earlier process wrote is taken for synced", caught_by: "R7 or R8" },
    Mutant { name: "disk of another master", caught_by: "R8" },
    Mutant { name: "log compacted before the state is synced", caught_by: "L1" },
    Mutant { name: "install without a mark", caught_by: "L1" },
    Mutant { name: "snapshot index one too low", caught_by: "L1" },
    Mutant { name: "snapshot without its last pair", caught_by: "D2, R12 or L1" },
    Mutant { name: "store cleared before a snapshot is complete", caught_by: "L1" },
    Mutant { name: "answer to a snapshot awaited for minutes", caught_by: "L1" },
    Mutant { name: "applied index in another batch", caught_by: "D1" },
    Mutant { name: "revision not stored", caught_by: "D2 or R12" },
    Mutant { name: "deleted record stays in the store", caught_by: "D2 or R12" },
    Mutant { name: "deleted record stays in the indexes", caught_by: "G6" },
    Mutant { name: "id counter not persisted", caught_by: "G1 or R12" },
    Mutant { name: "id given without an expectation", caught_by: "G1 or C1" },
    Mutant { name: "an id follows a lower raise", caught_by: "C1" },
    Mutant { name: "expectations ignored", caught_by: "A1, C1 or G1" },
    Mutant { name: "a merged entry keeps the first write", caught_by: "C1" },
    Mutant { name: "a follower confirms reads of any term", caught_by: "A1, C1 or an assertion" },
    Mutant { name: "ranges overlap", caught_by: "G4" },
    Mutant { name: "same host twice", caught_by: "G3" },
    Mutant { name: "acknowledge before commit", caught_by: "A1 or C1" },
    Mutant { name: "unknown outcome answered as done", caught_by: "A1 or C1" },
    Mutant { name: "conflict answered as done", caught_by: "A1 or C1" },
    Mutant { name: "volume acknowledged before it is complete", caught_by: "A1 or T4" },
    Mutant { name: "stale read after losing leadership", caught_by: "A1 or C1" },
    Mutant { name: "follower answers for the leader", caught_by: "A1 or A8" },
    Mutant { name: "refusal without a body", caught_by: "A2" },
    Mutant { name: "known node gets a new id", caught_by: "A3, G2 or L1" },
    Mutant { name: "time-out read as created", caught_by: "T2" },
    Mutant { name: "answer of another request", caught_by: "T2 or an assertion" },
    Mutant { name: "task sent without end", caught_by: "T1 or an assertion" },
    Mutant { name: "a node may stop by old reports", caught_by: "A4" },
    Mutant { name: "a node may stop although another is down", caught_by: "A4" },
    Mutant { name: "checks doubt no partition", caught_by: "A6" },
    Mutant { name: "a former leader goes on sending", caught_by: "T1" },
    Mutant { name: "task sent again in every round", caught_by: "T1, an assertion" },
    Mutant { name: "time-out read as deleted", caught_by: "T4" },
    Mutant { name: "the neighbour is deleted", caught_by: "T3 or T4" },
    Mutant { name: "creation given up without a tombstone", caught_by: "T4" },
    Mutant { name: "tombstone goes at once", caught_by: "T4" },
    Mutant { name: "unfinished volume stays", caught_by: "T4" },
    Mutant { name: "volume's record removed first", caught_by: "G2" },
    Mutant { name: "two moves of a partition at once", caught_by: "G3, T4 or T6" },
    Mutant { name: "rollback of a move forgets peers", caught_by: "G3" },
    Mutant { name: "lost answer to a step of a move read as no", caught_by: "T3 or T4" },
    Mutant {
        name: "a replica that its node reports no more counts as live",
        caught_by: "T4 or O10",
    },
    Mutant { name: "what has changed is checked late", caught_by: "A1 or A11" },
    Mutant { name: "a new leader postpones every change", caught_by: "A1" },
    Mutant { name: "rights are not asked for", caught_by: "A5" },
    Mutant { name: "the leader takes a follower for the caller", caught_by: "A5" },
];

const MOVES: &[Mutant] = &[
    Mutant { name: "a replica gets its snapshot after the copy", caught_by: "T6" },
    Mutant { name: "a replica applies the log during the copy", caught_by: "T6" },
    Mutant { name: "tiny extents are not locked", caught_by: "T6" },
    Mutant { name: "the old replica leaves first", caught_by: "T7" },
    Mutant { name: "appends resume before clients know the new replica", caught_by: "T6" },
    Mutant { name: "an empty meta replica counts as complete", caught_by: "T6" },
    Mutant { name: "a meta snapshot is stored at once", caught_by: "T6" },
];

/// Those that only a test of `sim/tests` finds, whose file `caught_by` names. Sweeps leave them out.
pub const OF_TESTS: &[Mutant] = &[
    Mutant { name: "a guessed index is trusted", caught_by: "torn" },
    Mutant { name: "a follower waits for a frozen leader", caught_by: "forwarding" },
    Mutant { name: "a silent member stays when a host dies", caught_by: "data_moves" },
    Mutant { name: "each extent comes from its source", caught_by: "data_moves" },
    Mutant { name: "applied indexes prove every copy", caught_by: "data_moves" },
    Mutant { name: "an unseen snapshot is trusted", caught_by: "data_moves" },
    Mutant { name: "any CRC proves an extent untouched", caught_by: "data_moves" },
    Mutant { name: "a lower count removes the largest replica", caught_by: "pairs" },
    Mutant { name: "verifiers are trusted", caught_by: "scrub" },
    Mutant { name: "log begins behind an unsynced state", caught_by: "masters" },
    Mutant { name: "role of a raft that stands still", caught_by: "masters" },
    Mutant { name: "nodes obey who may lead no more", caught_by: "masters" },
    Mutant { name: "the version rises during an addition", caught_by: "masters" },
    Mutant { name: "requests go round between masters", caught_by: "forwarding" },
    Mutant { name: "no leader is said at once", caught_by: "forwarding" },
    Mutant { name: "a report waits as long as a question", caught_by: "forwarding" },
    Mutant { name: "doubts of the leader before are forgotten", caught_by: "late_effects" },
    Mutant {
        name: "a node hosts again before its old replica is settled",
        caught_by: "late_effects",
    },
    Mutant { name: "a move forces a future host out", caught_by: "late_effects" },
    Mutant { name: "a disk that is not known is listed", caught_by: "late_effects" },
    Mutant { name: "a drain succeeds with replicas left", caught_by: "late_effects" },
    Mutant { name: "clients refresh from an overloaded leader", caught_by: "overload" },
    Mutant { name: "a removal trusts outdated reports", caught_by: "overload" },
    Mutant { name: "a repeated report is not compared again", caught_by: "reports" },
    Mutant { name: "a report of ports brings old members back", caught_by: "reports" },
    Mutant { name: "a split leaves no inodes to spare", caught_by: "reports" },
    Mutant { name: "views wait for silent nodes", caught_by: "reports" },
    Mutant { name: "a new member does not count", caught_by: "data_moves" },
    Mutant { name: "a dead host stays the source of repairs", caught_by: "data_moves" },
    Mutant { name: "last healthy replica drained", caught_by: "data_moves" },
    Mutant { name: "nodes that fail together are given up", caught_by: "dead_node" },
    Mutant { name: "adopted ids are given again", caught_by: "restores" },
    Mutant { name: "a node that came after the backup gets a new id", caught_by: "restores" },
    Mutant { name: "adoption forgets the replicas of a restarting node", caught_by: "restores" },
    Mutant { name: "the inodes of a missing partition are given again", caught_by: "restores" },
    Mutant { name: "recent moves go by the wall clock", caught_by: "scenarios" },
];

const NODES: &[Mutant] = &[
    Mutant { name: "partitions under way are not listed", caught_by: "T3 or A4" },
    Mutant { name: "every refusal ends a data node", caught_by: "T3" },
    Mutant { name: "a node takes any id", caught_by: "T3 or A1" },
    Mutant { name: "a replica is added where most are down", caught_by: "T3" },
    Mutant { name: "a discard is taken back without replicas", caught_by: "T4" },
    Mutant { name: "a new replica is the first host", caught_by: "G10" },
    Mutant { name: "a part of the reports lifts a limit", caught_by: "T5" },
    Mutant { name: "the next leader forgets who is over his limit", caught_by: "T5" },
];

const CLIENTS: &[Mutant] = &[
    Mutant { name: "a changed partition of a large volume is missed", caught_by: "A1 or A11" },
    Mutant { name: "ready views are built once", caught_by: "A1 or A11" },
    Mutant { name: "taking a deletion back deletes", caught_by: "A1 or A12" },
    Mutant { name: "a script gets the SDK's code for a name that is taken", caught_by: "A2" },
    Mutant { name: "a reply waits as long as the nodes take", caught_by: "A7" },
    Mutant { name: "the key of a deleted user stays", caught_by: "G6" },
    Mutant { name: "a repeated request begins anew", caught_by: "A7" },
    Mutant { name: "a success stays true", caught_by: "A9" },
    Mutant { name: "a setting is put into an old record", caught_by: "A8" },
];

const LOSSES: &[Mutant] = &[
    Mutant { name: "a replica goes on counting a member that left", caught_by: "T4" },
    Mutant { name: "a master is removed while another is down", caught_by: "L1" },
    Mutant { name: "a move is answered when it begins", caught_by: "A9" },
];

const MACHINES: &[Mutant] = &[
    Mutant { name: "a task that panics is not missed", caught_by: "L1" },
    Mutant { name: "idle connections keep their places", caught_by: "L1" },
    Mutant { name: "a body keeps its room", caught_by: "L1" },
    Mutant { name: "bodies take any room", caught_by: "L2" },
    Mutant { name: "a report stays in memory", caught_by: "L2" },
    Mutant { name: "a master that stands still says that it leads", caught_by: "L3" },
];

const CLOCKS: &[Mutant] = &[
    Mutant { name: "a jump of the clock ends a delay", caught_by: "G7" },
    Mutant { name: "rounds go by the wall clock", caught_by: "L1 or L5" },
];

const DAMAGE: &[Mutant] = &[
    Mutant { name: "masters do not compare their states", caught_by: "R12" },
    Mutant { name: "a damaged store is trusted", caught_by: "R12" },
];

const WORK: &[Mutant] = &[
    Mutant { name: "raft shares a thread with requests", caught_by: "L1" },
    Mutant { name: "each reported replica has its volume checked", caught_by: "L1" },
    Mutant { name: "commits wait while a snapshot is read", caught_by: "L4" },
];

const UPGRADES: &[Mutant] = &[
    Mutant { name: "a raised version is required too late", caught_by: "R13" },
    Mutant { name: "v3.5.3's unfinished deletion is forgotten", caught_by: "T4" },
    Mutant { name: "an old replica that has left is awaited", caught_by: "T4 or T6" },
    Mutant { name: "what an older release wrote counts as damage", caught_by: "L1" },
    Mutant { name: "messages of an older release are ignored", caught_by: "L1" },
];

const DISASTERS: &[Mutant] = &[
    Mutant { name: "a backup lacks its last ID", caught_by: "B3" },
    Mutant { name: "one timeout means no Go leader", caught_by: "B4" },
    Mutant { name: "a restored list has the records alone", caught_by: "B1" },
    Mutant { name: "partitions join the record of their name", caught_by: "B1 or B2" },
    Mutant { name: "a replica that was being moved counts", caught_by: "B2" },
    Mutant { name: "an uncertain id is shown", caught_by: "B1" },
    Mutant { name: "a move holds up the recovery", caught_by: "B2" },
];

const AUTOPILOT: &[Mutant] = &[
    Mutant { name: "advice is carried out", caught_by: "P1" },
    Mutant { name: "a node is given up at once", caught_by: "P3" },
    Mutant { name: "moves in flight take no budget", caught_by: "P5" },
    Mutant { name: "a running copy takes no slot", caught_by: "G13, P5 or P6" },
    Mutant { name: "new partitions ignore racks", caught_by: "G11" },
    Mutant { name: "a decommission ignores racks", caught_by: "G12" },
    Mutant { name: "the autopilot ignores machines", caught_by: "G12" },
    Mutant { name: "a drain ignores zones", caught_by: "G12" },
    Mutant { name: "a drain fills any node", caught_by: "P6 or O1" },
    Mutant { name: "a drain has no budgets", caught_by: "P5" },
    Mutant { name: "every duty fills like a repair", caught_by: "P6" },
    Mutant { name: "balance has no daily budget", caught_by: "P7" },
    Mutant { name: "a window over midnight never closes", caught_by: "P7" },
    Mutant { name: "a shared rack is blamed on zones", caught_by: "P8" },
    Mutant { name: "a drain fails behind another move", caught_by: "G15" },
    Mutant { name: "a rotten majority is right", caught_by: "O2" },
    Mutant { name: "an unreachable node has restarted", caught_by: "O10" },
    Mutant { name: "ok-to-stop counts an unverified replica", caught_by: "O11" },
    Mutant { name: "a target survives a power loss", caught_by: "O11 or T6" },
    Mutant { name: "a quota may contain another", caught_by: "O12" },
    Mutant { name: "nodes lose power one by one", caught_by: "T10" },
    Mutant { name: "a repaired replica is a witness", caught_by: "T10" },
    Mutant { name: "a copy is compared with its source alone", caught_by: "T6 or T11" },
    Mutant { name: "any CRC proves a copy", caught_by: "T6 or T11" },
    Mutant { name: "a removal compares nothing", caught_by: "T11" },
    Mutant { name: "a proof survives an overwrite", caught_by: "T11" },
    Mutant { name: "a copy vouches for its source", caught_by: "T11" },
    Mutant { name: "a hole hides a difference", caught_by: "T10" },
    Mutant { name: "clients write to any storage class", caught_by: "O17" },
    Mutant { name: "clients know new hosts at once", caught_by: "O17" },
    Mutant { name: "clients use a restarted node at once", caught_by: "O17" },
    Mutant { name: "moves disturb all writable partitions", caught_by: "O17" },
    Mutant { name: "an empty master holds requests", caught_by: "O17" },
    Mutant { name: "a follower serves old hosts", caught_by: "O18" },
    Mutant { name: "a copy's CRC clears its source", caught_by: "T14" },
    Mutant { name: "copies prove their source", caught_by: "T12" },
    Mutant { name: "a pair and its copy are three", caught_by: "T11" },
    Mutant { name: "a refused removal waits", caught_by: "L6" },
    Mutant { name: "hosts with an unknown past vouch for each other", caught_by: "T6" },
    Mutant { name: "reservations never add up", caught_by: "O17" },
    Mutant { name: "an idle replica is primed on a small disk", caught_by: "O17" },
    Mutant { name: "a slow leader blames its nodes", caught_by: "O19" },
    Mutant { name: "an overloaded leader finds no dead node", caught_by: "O19" },
    Mutant { name: "reports are requested without room", caught_by: "O19" },
    Mutant { name: "an old report replaces a newer one", caught_by: "O19" },
    Mutant { name: "a move surprises local clients", caught_by: "O17" },
    Mutant { name: "no partition is created for a restart", caught_by: "O17" },
    Mutant { name: "clients drop any number of partitions", caught_by: "O17" },
    Mutant { name: "a cold start is an outage", caught_by: "O17" },
    Mutant { name: "health ignores the views of clients", caught_by: "O18" },
    Mutant { name: "a restore forgets backups", caught_by: "T12" },
    Mutant { name: "the larger replica of a pair is forced out", caught_by: "T11" },
    Mutant { name: "a slow disk gets no backup", caught_by: "T12" },
    Mutant { name: "nodes delete backups by themselves", caught_by: "T12" },
    Mutant { name: "the only live replica is hidden", caught_by: "T13" },
    Mutant { name: "equal CRCs settle a restart", caught_by: "T14" },
    Mutant { name: "equal replicas are right", caught_by: "T14" },
    Mutant { name: "damage ends with its witness", caught_by: "T14" },
    Mutant { name: "an absence is damage", caught_by: "T10" },
    Mutant { name: "an uncertain version is removed", caught_by: "T11" },
    Mutant { name: "clients read a condemned replica", caught_by: "T13" },
    Mutant { name: "a queued move holds up healing", caught_by: "L5 or O10" },
    Mutant { name: "a copy is on disk at once", caught_by: "T12" },
    Mutant { name: "a replica returns to its node at once", caught_by: "O11" },
    Mutant { name: "a replica on a failed disk is reloaded", caught_by: "T3" },
    Mutant { name: "a slow copy is ordered again", caught_by: "O11" },
    Mutant { name: "a move waits longer than it says", caught_by: "L5" },
    Mutant { name: "a late report means a dead node", caught_by: "O3" },
    Mutant { name: "a slow node oscillates", caught_by: "O15" },
    Mutant { name: "a slow node takes the last partitions", caught_by: "O15" },
    Mutant { name: "many slow nodes are avoided", caught_by: "O15" },
    Mutant { name: "nodes are slow without peers", caught_by: "O15" },
    Mutant { name: "events end with their leader", caught_by: "O16" },
];
