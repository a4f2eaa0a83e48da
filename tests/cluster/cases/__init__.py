"""The cases, in the order in which they run.

Cases that need no cut raft log come first and use up the wait for it. Cases that restart a data
node come last, because that wait then begins again.
"""

from collections.abc import Callable
from dataclasses import dataclass

from ..run import Run
from ..volume import MIB, Layout, Volume
from . import (
    autopilot,
    data_logs,
    day,
    failures,
    incidents,
    leader,
    meta,
    meta_logs,
    meta_scrub,
    moves,
    overload,
    restarts,
    scrub,
    tenants,
    traffic,
    versions,
)

YOUNG = Layout("young", 1, 100 * MIB)
IDLE = Layout("idle", 1, 1100 * MIB)
FULL = Layout("full", 1, 100 * MIB)
META = Layout("meta", 1, 2 * MIB)
FORKED = Layout("forked", 1, 2 * MIB)
PASSED = Layout("passed", 1, 2 * MIB)
TWICE = Layout("twice", 1, 2 * MIB)
STORED = Layout("stored", 1, 2 * MIB)
ALONE = Layout("alone", 1, 2 * MIB)
HOLES = Layout("holes", 1, 16 * MIB)
LATE = Layout("late", 1, 16 * MIB)
REJOINED = Layout("rejoined", 1, 16 * MIB)
LEADER = Layout("leader", 1, 16 * MIB)
ROLLING = Layout("rolling", 1, 16 * MIB)
SCRUB = Layout("scrub", 8, 8 * MIB)
SMALL = Layout("small", 6, 64 << 10)
VERSIONS = Layout("versions", 1, 3 * MIB)
SINGLE = Layout("single", 1, 50 * MIB, replicas=1)
PILOTED = Layout("piloted", 1, 100 * MIB, aged=True)
LARGE = Layout("large", 1, 1100 * MIB, aged=True)
MEDIUM = Layout("medium", 1, 800 * MIB, aged=True)
FILES = Layout("files", 600, 64 << 10, aged=True)
# Above 2 GiB, a move waits for the nodes' CRCs instead of reading all replicas.
EXTENTS = Layout("extents", 100, 22 * MIB, aged=True)
FAULTS = Layout("faults", 1, 500 * MIB, aged=True)


@dataclass(frozen=True)
class Case:
    name: str
    summary: str
    layout: Layout | None
    body: Callable[[Run, Volume], None] | None  # None: the comparison with the stand-ins.
    with_go: bool = True  # False: it needs an interface that the Go master lacks.


CASES = [
    Case("young", "move 100 MiB under overwrites, log never cut", YOUNG, moves.young),
    Case("idle", "move 1,100 MiB without writes", IDLE, moves.idle),
    Case("full", "move 100 MiB with verify=full", FULL, moves.full, False),
    Case("kept", "a moved replica stays for 10 minutes", FULL, moves.kept, False),
    Case("meta", "move a meta replica while files are created", META, meta.decommission),
    Case("leader-kill", "kill the leading master under writes", LEADER, leader.kill),
    Case("scrub-writes", "no false alarm under writes", SCRUB, scrub.no_false_alarm, False),
    Case("scrub-flipped", "find and repair flipped bytes", SCRUB, scrub.flipped_bytes, False),
    Case("undo", "restore a removed replica from its backup", SCRUB, scrub.restored_backup, False),
    Case("versions", "keep one version of a file", VERSIONS, versions.export_and_keep, False),
    Case("versions-small", "the same for a small file", SMALL, versions.export_and_keep, False),
    Case("scrub-meta", "find an inode that a replica lacks", META, meta_scrub.lost_inode, False),
    Case("quota", "a quota set by ctl stops a client", LEADER, tenants.quota, False),
    Case("held-reports", "new mounts write without reports", LEADER, overload.held_reports, False),
    Case("grow", "raise a volume from 1 replica to 3", SINGLE, autopilot.grow, False),
    Case("memory", "a full meta node loses a replica", META, autopilot.memory, False),
    Case("fake-random", "send random packets to real and fake nodes", None, None, False),
    Case("fake", "compare real data nodes with the stand-ins", None, None),
    Case("large", "move 1,100 MiB under overwrites", LARGE, moves.under_overwrites),
    Case("medium", "move 800 MiB under overwrites", MEDIUM, moves.under_overwrites),
    Case("files", "move small files under overwrites", FILES, moves.under_overwrites),
    Case("traffic", "count the bytes into the masters", EXTENTS, traffic.side_by_side, False),
    Case("join", "two empty nodes receive data", PILOTED, autopilot.join, False),
    Case("kill-master", "kill the leading master in each phase", FAULTS, failures.master, False),
    Case("kill-target", "kill the target during the copy", FAULTS, failures.target, False),
    Case("kill-host", "kill an old host during the copy", FAULTS, failures.old_host, False),
    Case("meta-fork", "a replica returns with a longer log", FORKED, meta_logs.fork, False),
    Case("meta-fork-busy", "the others have passed it", PASSED, meta_logs.passed_fork, False),
    Case("meta-forks", "two cuts fork two logs", TWICE, meta_logs.two_forks, False),
    Case("meta-snapshot", "all logs end before a snapshot", STORED, meta_logs.snapshot),
    Case("meta-recover", "two meta nodes are lost", ALONE, meta_logs.recover, False),
    Case("data-holes", "both followers stop at a hole", HOLES, data_logs.holes, False),
    Case("data-fork", "one stops, and one has a longer log", LATE, data_logs.fork, False),
    Case("data-rejoin", "a snapshot ends a fork", REJOINED, data_logs.rejoin, False),
    Case("heal", "a data and a meta node stay dead", PILOTED, autopilot.heal, False),
    Case("scrub-removed", "find and repair a removed extent", SCRUB, scrub.removed_file, False),
    Case("incidents", "lose a node, a disk and the quorum", SCRUB, incidents.failures, False),
    Case("rolling", "restart all nodes as the manual says", ROLLING, restarts.rolling, False),
    Case("backup", "lose the masters, restore an old backup", ROLLING, restarts.old_backup, False),
    Case("day", "a day's work with ctl alone", ROLLING, day.work, False),
    Case("slow", "writes avoid a slow node", ROLLING, incidents.slow_node, False),
]
