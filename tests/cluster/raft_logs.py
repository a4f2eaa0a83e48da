"""The step of docs/operating/power.md for a v3.6.0 data node that has exited at a hole in a log."""

import re
import time
from pathlib import Path

HOLE = re.compile(r"append discontinuous log.*partitionId:(\d+)")


def repair(home: Path, disks: list[Path]) -> set[int]:
    """`home` has the node's own logs. Returns the partitions that had a hole."""
    named: set[int] = set()
    for log in (home / "log").rglob("*.log"):
        named |= set(map(int, HOLE.findall(log.read_text(errors="replace"))))
        log.rename(log.with_suffix(f".{time.time_ns()}.old"))
    repaired = set()
    for partition in named:
        for disk in disks:
            for path in disk.glob(f"datapartition_{partition}_*/wal_{partition}/*.log"):
                path.unlink()
                repaired.add(partition)
    return repaired
