"""Undisturbed moves of a data replica: the rows of the table."""

import contextlib
import time

from .. import disks
from ..move import Move
from ..run import Run
from ..table import Row
from ..verdict import Problems, require, say, wait_for
from ..volume import MIB, Volume

# Shortly before the masters release the backup of a proven copy.
BACKUP_HELD_S = 540


def under_overwrites(run: Run, volume: Volume) -> None:
    problems = Problems()
    if volume.layout.is_tiny:
        first = volume.replica(volume.hosts()[0])
        wait_for("deleted files to leave holes", lambda: disks.has_holes(first), 300)
    for _ in range(run.rounds):
        _measure(run, volume, problems, writes=True)
    problems.conclude()


def young(run: Run, volume: Volume) -> None:
    problems = Problems()
    for done in range(run.rounds):
        if any(map(volume.log_is_cut, volume.hosts())):
            require(done, "the raft log was cut before the case began")
            say(f"{volume.name}: the raft log has been cut; stopping after {done} rounds")
            break
        _measure(run, volume, problems, writes=True)
    problems.conclude()


def idle(run: Run, volume: Volume) -> None:
    """The copy needs no comparison, but the replicas are compared before one leaves."""
    problems = Problems()
    for _ in range(run.rounds):
        row = _measure(run, volume, problems, writes=False)
        problems.check(
            run.cluster.is_go or (row.proof == "applied-index" and row.bytes_read),
            f"the proof is {row.proof!r} with {row.bytes_read} bytes read",
        )
    problems.conclude()


def full(run: Run, volume: Volume) -> None:
    problems = Problems()
    for _ in range(run.rounds):
        row = _measure(run, volume, problems, writes=False, verify="full")
        problems.check(
            row.proof == "bytes" and (row.bytes_read or 0) >= 2 * volume.layout.size,
            f"the proof is {row.proof!r} with {row.bytes_read} bytes read",
        )
    problems.conclude()


def kept(run: Run, volume: Volume) -> None:
    """By itself a node deletes a backup within five minutes."""
    move = Move(volume)
    disk = run.cluster.directory(move.source) / "disk"

    def has_backup() -> bool:
        return any(disk.glob(f"backup_datapartition_{volume.partition}_*"))

    move.start()
    move.wait()
    wait_for("the backup", has_backup, 30)
    time.sleep(BACKUP_HELD_S)
    require(has_backup(), "the node has deleted a backup that is still needed")
    wait_for("the deletion of the backup", lambda: not has_backup(), 300, 2)


def _measure(run: Run, volume: Volume, problems: Problems, writes: bool, **options: str) -> Row:
    move = Move(volume)
    workload = volume.workload
    errors_before = len(workload.errors)
    margin_s = 3 if writes else 0
    with workload.running() if writes else contextlib.nullcontext():
        time.sleep(margin_s)
        move.start(**options)
        move.wait()
        end = move.ended or time.monotonic()
        time.sleep(margin_s)
    row = Row(
        partition=f"{volume.name}, {volume.layout.size // MIB:,} MiB",
        master="Go" if move.is_go else "cfs-master",
        took_s=end - move.started if move.ended else None,
        proof=move.result.get("Proof"),
        bytes_read=move.result.get("BytesRead"),
    )
    run.rows.append(row)
    if writes:
        row.overwrites, row.pause_s_max = workload.acknowledged_between(move.started, end)
        problems.check(row.overwrites, "no overwrite was acknowledged during the move")
    errors = workload.errors[errors_before:]
    problems.check(not errors, f"{len(errors)} writes failed: {errors[:3]}")
    problems.check(
        move.is_go or move.host_count_min >= len(move.old_hosts),
        f"the partition had only {move.host_count_min} hosts",
    )
    row.misread_blocks = move.judge(problems)
    say(" | ".join(row.cells()))
    return row
