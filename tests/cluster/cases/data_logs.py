"""Data nodes return with older raft logs, as after a power cut. The replica that is left leads."""

import shutil
import struct
import time
from dataclasses import dataclass
from pathlib import Path

from ..api import has_nodes_of
from ..run import Run
from ..verdict import comes_true, require, say, wait_for
from ..volume import Volume
from .autopilot import duty_on

# The file META of a raft log: term, commit index and vote, then index and term of the truncation.
RAFT_META = struct.Struct(">5Q")
APPLIED_STORED_EVERY_S = 10
FIRST_TRUNCATION_S = 600


@dataclass(frozen=True)
class Saved:
    """A raft log as it once was."""

    log: Path
    copy: Path

    @classmethod
    def of(cls, volume: Volume, host: str) -> "Saved":
        log = volume.replica(host) / f"wal_{volume.partition}"
        return cls(log, shutil.copytree(log, volume.cluster.directory(host) / log.name))

    def restore(self) -> None:
        shutil.rmtree(self.log)
        self.copy.rename(self.log)

    def restore_with_hole(self, truncated: int, term: int) -> None:
        self.restore()
        meta = RAFT_META.pack(term, truncated, 0, truncated, term)
        (self.log / "META").write_bytes(meta)


def _overwrite(volume: Volume) -> None:
    with volume.workload.running(appends=False):
        time.sleep(3)
    time.sleep(1)


def _strand(run: Run, volume: Volume, has_fork: bool) -> None:
    cluster = run.cluster
    if has_nodes_of("v3.6.0", cluster.masters.get):
        say("left out: a v3.6.0 node exits at a hole")
        return
    survivor, voter, late = hosts = volume.hosts()
    holes = [Saved.of(volume, it) for it in ([voter] if has_fork else [voter, late])]
    _overwrite(volume)
    status, own = volume.raft_status(survivor), Saved.of(volume, survivor)
    if has_fork:
        _overwrite(volume)
    time.sleep(APPLIED_STORED_EVERY_S)
    for host in hosts:
        cluster.kill(host)
    own.restore()
    for log in holes:
        log.restore_with_hole(status["Commit"] - 5, status["Term"])
    cluster.start(survivor)
    cluster.start(voter)
    wait_for("the survivor's election", lambda: volume.leads(survivor), 60)
    cluster.start(late)
    with duty_on(cluster, "heal"):
        wait_for("the others to leave", lambda: volume.hosts() == [survivor], 300)
        since = time.monotonic()
        _overwrite(volume)
        require(volume.workload.first_acknowledged_after(since), "no overwrite succeeds")
        wrong = volume.workload.wrong_blocks(everything=True)
        require(not wrong, f"{len(wrong)} blocks are wrong")


def holes(run: Run, volume: Volume) -> None:
    _strand(run, volume, has_fork=False)


def fork(run: Run, volume: Volume) -> None:
    _strand(run, volume, has_fork=True)


def rejoin(run: Run, volume: Volume) -> None:
    cluster = run.cluster
    *others, late = hosts = volume.hosts()

    def is_shown() -> bool:
        view = cluster.masters.get("/client/partitions", name=volume.name)["DataPartitions"]
        return any(it["PartitionID"] == volume.partition and late in it["Hosts"] for it in view)

    def has_rejoined() -> bool:
        _overwrite(volume)
        require(not is_shown(), "clients are told of the stuck replica")
        return bool(volume.raft_status(late)["Commit"] > forked)

    _overwrite(volume)
    logs = [Saved.of(volume, it) for it in others]
    acknowledged = volume.workload.acknowledged
    saved = set(acknowledged.items())
    _overwrite(volume)
    # The logs lose these. v3.6.0 then replays older overwrites of the same blocks when it starts.
    dropped = set(acknowledged.items()) - saved
    forked = volume.raft_status(late)["Commit"]
    for host in hosts:
        cluster.kill(host)
    for log, host in zip(logs, others, strict=True):
        log.restore()
        cluster.start(host)
    wait_for("an election", lambda: any(map(volume.leads, others)), 60)
    cluster.start(late)
    wait_for("the late replica to be hidden", lambda: not is_shown(), 180)
    wait_for("its snapshot", has_rejoined, FIRST_TRUNCATION_S + 180, 20)
    require(not comes_true(is_shown, 120), "it is shown, and lacks overwrites")
    wrong = volume.workload.wrong_blocks(everything=True)
    wrong -= {block for block, _ in dropped & set(acknowledged.items())}
    require(not wrong, f"{len(wrong)} blocks are wrong")
