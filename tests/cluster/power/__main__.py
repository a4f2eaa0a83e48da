"""Cuts the power at random moments: of all machines, and of a random set in turn. Nobody helps.
An even seed begins with all machines.

Afterwards every file must take writes within 10 minutes, none of those may be lost or read stale,
and `health` may not be OK while a client fails. Needs loop devices and mkfs.ext4.
"""

import argparse
import os
import random
import time
from pathlib import Path

from ..command import main
from ..processes import OWNER, Programs
from ..verdict import Problems, say
from . import clients
from .cut import VOLUME, Cut
from .site import SERVERS, Site

# 10 minutes after its start, a meta node stores its second snapshots, and a data node begins to
# truncate its raft logs every minute. A cut comes within this time.
STRIKES_WITHIN_S = 120
WRITES_BEFORE_S = 75
HEADING = (
    "machines | writable after, s | lost before the cut | lost while starting | lost afterwards"
    " | stale reads | logs repaired by hand"
)


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("ci/cluster power", description=__doc__)
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000))
    parser.add_argument("--cuts", type=int, default=2)
    parser.add_argument(
        "--warm",
        type=int,
        default=600,
        help="seconds from a start to the next cut; below 600, no raft log is truncated",
    )
    return parser.parse_args(words)


def run(root: Path, options: argparse.Namespace) -> None:
    draw, problems, rows = random.Random(options.seed), Problems(), []
    say(f"seed {options.seed}")
    master = None if os.environ.get("MASTER") else Path(os.environ["CFS_MASTER"])
    site = Site(root, Programs(Path(os.environ["CUBEFS_BIN"]), master), draw)
    site.boot()
    site.masters.get("/admin/createVol", 60, name=VOLUME, owner=OWNER, capacity=100)
    started_at = time.time()
    clients.fill(site.mount(VOLUME))
    site.unmount(VOLUME)
    for number in range(options.cuts):
        time.sleep(max(0, started_at + options.warm - WRITES_BEFORE_S - time.time()))
        writers = clients.Writers(site.mount(VOLUME), root / "journal")
        time.sleep(WRITES_BEFORE_S + draw.uniform(0, STRIKES_WITHIN_S))
        site.require_alive()
        some = sorted(draw.sample(SERVERS, draw.randrange(2, len(SERVERS))), key=SERVERS.index)
        cut = Cut(site, some if (options.seed + number) % 2 else SERVERS, writers, problems)
        say(f"cut {number + 1}: {'all machines' if cut.victims == SERVERS else cut.victims}")
        cut.strike(draw)
        started_at = time.time()
        cut.watch()
        rows.append(cut.judge())
        say(f"{rows[-1]}; so far: {'; '.join(problems.found) or 'passed'}")
        if not cut.ready_at:
            break
    print(HEADING, *rows, sep="\n")
    problems.conclude()


if __name__ == "__main__":
    main("power", parse, run)
