"""Runs the steps in order on one cluster. Each leaves it to the Go masters again."""

import os
import shutil
import sys
from pathlib import Path

from ..__main__ import describe
from ..processes import Cluster, Programs
from ..verdict import say
from ..volume import MIB, Layout, Volume
from . import inspection, takeover

# `moving` and `stale` need a cut raft log, and the others use up the wait for it.
STEPS = {
    "quiet": inspection.quiet,
    "trial": takeover.trial,
    "unready": takeover.unready,
    "takeover": takeover.undisturbed,
    "killed": takeover.killed,
    "moving": takeover.moving,
    "stale": inspection.stale,
    "serve": inspection.serve,
}


def run(root: Path, names: list[str]) -> int:
    cluster = Cluster(root, Programs(Path(os.environ["CUBEFS_BIN"]), None))
    cluster.boot()
    volume = Volume(cluster, Layout("switched", 1, 400 * MIB, aged=True))
    cluster.masters.get("/cluster/freeze", enable=True)
    volume.fill()
    cluster.masters.get("/cluster/freeze", enable=False)
    steps = [name for name in STEPS if name in names or not names]
    failed = 0
    for name in steps:
        try:
            STEPS[name](volume)
            cluster.require_alive()
            say(f"{name}: passed")
        except Exception as error:  # noqa: BLE001 - The other steps still run.
            say(f"{name}: FAILED: {describe(error)}")
            failed += 1
    print(f"{len(steps) - failed} passed, {failed} failed")
    return int(bool(failed))


def main(command: str, *words: str) -> int:
    if command == "run":
        return run(Path(words[0]), list(words[2:]))
    if command == "check" and set(words[1:]) <= STEPS.keys() and shutil.which("strace"):
        return 0
    print(f"usage: ci/cluster switch [{'|'.join(STEPS)}]...; it needs strace", file=sys.stderr)
    return 2


if __name__ == "__main__":
    status = main(*sys.argv[1:])
    sys.stdout.flush()
    os._exit(status)  # A thread may hang in a write. The PID namespace ends with this process.
