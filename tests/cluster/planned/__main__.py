"""Does planned work in a random order. No operation may fail, and no mount may take over 5 s.

With an even seed, the mounts share a machine with a data node and a master.
"""

import argparse
import os
import random
import time
from pathlib import Path

from ..command import main
from ..processes import Programs
from ..verdict import Failure, Problems, say
from .procedures import PROCEDURES, upgrade_in_drains
from .site import Site
from .users import Users

MOUNTS_WITHIN_S = 5
AFTERMATH_S = 70


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("ci/cluster planned", description=__doc__)
    parser.add_argument("steps", nargs="*", metavar="STEP", help=f"any of {', '.join(PROCEDURES)}")
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000))
    parser.add_argument("--old", type=Path, help="a released cfs-master, which is upgraded first")
    parser.add_argument(
        "--in-drains", action="store_true", help="only upgrade from --old, in the middle of drains"
    )
    options = parser.parse_intermixed_args(words)
    if unknown := set(options.steps) - set(PROCEDURES):
        parser.error(f"no step {unknown.pop()!r}")
    if options.old and (os.environ.get("MASTER") or not os.access(options.old, os.X_OK)):
        parser.error("--old needs a program, and cannot be combined with MASTER")
    if options.in_drains and (options.steps or not options.old):
        parser.error("--in-drains needs --old, and no steps")
    return options


def run(root: Path, options: argparse.Namespace) -> None:
    draw, problems = random.Random(options.seed), Problems()
    steps = list(dict.fromkeys(options.steps or PROCEDURES))
    draw.shuffle(steps)
    master = None if os.environ.get("MASTER") else Path(os.environ["CFS_MASTER"])
    if options.old:
        master = options.old.resolve()
        steps = ["upgrade", *(it for it in steps if it != "upgrade")]
    procedures = PROCEDURES
    if options.in_drains:
        steps = ["upgrade"]
        procedures = {"upgrade": upgrade_in_drains}
    say(f"seed {options.seed}: {' '.join(steps)}")
    site = Site(root, Programs(Path(os.environ["CUBEFS_BIN"]), master))
    site.open(has_local_node=options.seed % 2 == 0)
    users = Users(site)
    for step in steps:
        say(f"step {step}")
        try:
            procedures[step](site, draw)
            site.require_alive()
        except Failure as error:
            say(f"{step}: FAILED: {error}")
            problems.found.append(f"{step} failed")
    time.sleep(AFTERMATH_S)
    users.stop()
    for tally in users.tallies:
        print(tally)
        problems.check(tally.count.value and not tally.failed.value, f"{tally.name} failed")
    problems.check(users.mounts.longest_s.value <= MOUNTS_WITHIN_S, "a mount was slow")
    problems.conclude()


if __name__ == "__main__":
    main("planned", parse, run)
