"""Runs cases on one cluster. `ci/cluster` calls it, inside namespaces of its own."""

import argparse
import os
import random
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from . import table
from .cases import CASES, Case
from .comparison import Comparison
from .processes import Cluster, Programs
from .run import Run
from .verdict import Failure, say, wait_for
from .volume import Volume


def prepare(run: Run, cases: list[Case]) -> None:
    cluster = run.cluster
    cluster.boot()
    say("the cluster is up")
    if any(case.body is None for case in cases):
        run.comparison = Comparison(cluster, run.seed)
        if any(case.name == "fake" for case in cases):
            run.comparison.begin()
    layouts = list(dict.fromkeys(case.layout for case in cases if case.layout))
    # The first volume creates the owner. A Go master fails if two requests do that at once.
    volumes = [Volume(cluster, layout) for layout in layouts[:1]]
    with ThreadPoolExecutor(len(layouts) or 1) as pool:
        volumes += pool.map(lambda layout: Volume(cluster, layout), layouts[1:])
    run.volumes = dict(zip(layouts, volumes, strict=True))
    cluster.masters.get("/cluster/freeze", enable=True)  # No further partitions are created.
    if not cluster.is_go:  # Most cases repair by hand what they have broken.
        cluster.masters.get("/autopilot/set", duty="heal", mode="advise", format="json")
    for volume in sorted(volumes, key=lambda volume: volume.layout.is_tiny):
        volume.fill()


def play(run: Run, case: Case, aged: set[Volume]) -> None:
    run.cluster.restore()
    if case.body is None or case.layout is None:
        assert run.comparison is not None
        if case.name == "fake":
            run.comparison.finish()
        else:
            run.comparison.play_sequence()
        return
    volume = run.volumes[case.layout]
    if case.layout.aged and volume not in aged:
        say(f"{case.name}: waiting for the first cut of the raft log")
        wait_for("a cut raft log", lambda: all(map(volume.log_is_cut, volume.hosts())), 900, 2)
        aged.add(volume)
    case.body(run, volume)


def describe(error: Exception) -> str:
    return str(error) if isinstance(error, Failure) else traceback.format_exc()


def run_cases(root: Path, names: list[str], seed: int) -> int:
    is_go = os.environ.get("MASTER") == "go"
    master = None if is_go else Path(os.environ["CFS_MASTER"])
    cluster = Cluster(root, Programs(Path(os.environ["CUBEFS_BIN"]), master))
    run = Run(cluster, int(os.environ.get("ROUNDS", "1")), seed)
    if "fake" in names:
        names = [*names, "fake-random"]
    cases = [case for case in CASES if case.name in names or not names]
    for case in cases:
        if is_go and not case.with_go:
            say(f"{case.name}: skipped, it needs cfs-master")
    cases = [case for case in cases if case.with_go or not is_go]
    try:
        prepare(run, cases)
    except (Failure, OSError) as error:
        say(f"no case ran, the cluster could not be prepared: {describe(error)}")
        print(f"0 passed, {len(cases)} failed")
        return 1
    failed = []
    aged: set[Volume] = set()
    for case in cases:
        try:
            play(run, case, aged)
            cluster.require_alive()
            say(f"{case.name}: passed")
        except Exception as error:  # noqa: BLE001 - The other cases still run.
            say(f"{case.name}: FAILED: {describe(error)}")
            failed.append(case.name)
    if run.rows:
        print(f"\n{table.render(run.rows)}\n")
    if failed:
        print(f"failed: {' '.join(failed)}")
    print(f"{len(cases) - len(failed)} passed, {len(failed)} failed")
    return int(bool(failed))


def check_names(names: list[str]) -> int:
    known = {case.name: case for case in CASES}
    for name in names:
        if name not in known:
            print(f"ci/cluster: no case {name!r}; `ci/cluster list` names them", file=sys.stderr)
            return 2
        if os.environ.get("MASTER") == "go" and not known[name].with_go:
            print(f"ci/cluster: {name} cannot run with MASTER=go", file=sys.stderr)
            return 2
    return 0


def parse(words: tuple[str, ...]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("ci/cluster", add_help=False)
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000))
    return parser.parse_intermixed_args(words)


def main(command: str, *arguments: str) -> int:
    if command == "list":
        print("\n".join(f"{case.name:14} {case.summary}" for case in CASES))
        return 0
    if command == "check":
        return check_names(parse(arguments).names)
    options = parse(arguments[1:])
    return run_cases(Path(arguments[0]), options.names, options.seed)


if __name__ == "__main__":
    status = main(*sys.argv[1:])
    sys.stdout.flush()
    os._exit(status)  # A thread may hang in a write. The PID namespace ends with this process.
