"""Injects random overlapping faults into real nodes under load, with every duty on.

It waits for truncated raft logs, injects faults, and then gives the cluster time to become whole.
The seed fixes the order of the faults and the workload's choices, not their timing. The last line
is the verdict. Besides what `ci/cluster` needs: loop devices, nft, mkfs.ext4 and 4 GB of memory.
"""

import argparse
import json
import os
import random
import sys
import time
import traceback
from functools import partial
from pathlib import Path
from typing import TypeVar

from ..processes import Programs
from ..verdict import require, say
from .archive import Archive
from .changes import CHANGES, Changes, delete_and_undo
from .counts import COUNT_CHANGE, change_counts
from .damage import JOINT_LOSS, ROT, Damage
from .faults import Faults
from .journal import count, fail, figures, is_news, spawn, until, violations
from .lab import ARCHIVE, VOLUMES, Lab
from .open_file import LONG_OPEN, OpenFile
from .truth import Truth
from .verifiers import harass_verifiers
from .watch import Watch
from .worker import PAUSES, Worker

# The nodes' own repair and the retried deletions get at least this long at the end.
QUIET_WITHIN_S = 180
# A v3.5.3 client retries an overwrite for 600 s. Each pause is up to twice the previous one,
# without a limit, so its last one can take twice that time.
CLIENT_GIVES_UP_WITHIN_S = 1800
# A run of so many minutes fails unless each of these has occurred.
ALL_EVENTS_MINUTES = 10
EVENTS = (JOINT_LOSS, ROT, LONG_OPEN, COUNT_CHANGE, *CHANGES)
W = TypeVar("W", bound=Worker)


class Soak:
    def __init__(self, root: Path, options: argparse.Namespace) -> None:
        programs = Programs(Path(os.environ["CUBEFS_BIN"]), Path(os.environ["CFS_MASTER"]))
        self.options = options
        # A short run may have time for one change only, so the seed decides its direction.
        self.lab = Lab(root, programs, resized_count=3 - options.seed % 2)
        self.workers: list[Worker] = []
        self.truth = Truth(self.lab, self.workers)
        self.watch = Watch(self.lab, self.truth)
        self.faults = Faults(self.lab, self.watch)

    def run(self) -> None:
        options = self.options
        self.lab.boot()
        spawn(self.watch.run)
        spawn(self.watch.scrub)
        spawn(partial(harass_verifiers, self.lab, random.Random(options.seed), self.watch.finished))
        points = {volume: self.lab.mount(volume, f"client-{volume}") for volume in VOLUMES}
        archive = self._add_worker(Archive, ARCHIVE, "cold", points.pop(ARCHIVE))
        for volume, point in points.items():
            for role in PAUSES:
                self._add_worker(Worker, volume, role, point)
            self._add_worker(OpenFile, volume, "open", point)
        threads = [spawn(worker.run) for worker in self.workers]
        require(
            until(lambda: all(it.is_ready for it in self.workers), 300), "no files were written"
        )
        are_cut = until(self._are_logs_truncated, options.warm * 60, 10)
        say(f"the faults begin; most raft logs are truncated: {bool(are_cut)}")
        self._inject(Damage(self.faults, archive))
        began = time.monotonic()
        if until(self._is_whole, options.settle * 60, 10):
            count("whole after, s", "the last fault", round(time.monotonic() - began))
        Worker.stop.set()
        if not until(lambda: not any(it.is_alive() for it in threads), CLIENT_GIVES_UP_WITHIN_S):
            fail("hang", "a client operation does not end")
        for volume in VOLUMES:
            self.lab.unmount(f"client-{volume}")
        until(
            self._is_quiet, max(QUIET_WITHIN_S, began + options.settle * 60 - time.monotonic()), 10
        )
        delete_and_undo(self.lab)
        self._read_back()
        self._judge()

    def _add_worker(self, kind: type[W], volume: str, role: str, point: Path) -> W:
        may_lag, may_fail = partial(self._may_lag, volume), partial(self.watch.may_fail, volume)
        worker = kind(volume, role, len(self.workers), self.options.seed, may_lag, may_fail)
        worker.point = point
        self.workers.append(worker)
        return worker

    def _inject(self, damage: Damage) -> None:
        """Damage comes first, because it needs healthy hosts, which are rare later."""

        def dice(lane: str) -> random.Random:
            return random.Random(f"{self.options.seed} {lane}")

        faults, end = self.faults, time.monotonic() + self.options.minutes * 60
        for event, strike in ((JOINT_LOSS, damage.joint_loss), (ROT, damage.rot)):
            spawn(partial(damage.repeat, strike, dice(event)))
            until(partial(figures["events"].get, event), min(180, end - time.monotonic()))
        spawn(lambda: change_counts(faults, dice("counts")))
        lanes = [
            spawn(lambda: faults.deal(faults.long(), dice("long"), (5, 15), 75)),
            spawn(lambda: faults.deal(faults.brief(), dice("brief"), (20, 60), 45)),
            spawn(lambda: faults.deal(Changes(faults).deck(), dice("changes"), (5, 20), 60)),
        ]
        time.sleep(max(0, end - time.monotonic()))
        faults.calm.set()
        for lane in lanes:
            lane.join()
        with faults.deciding:  # Waits for a power loss that has begun.
            say("the faults end")

    def _unrepaired(self) -> list[str]:
        return [f"{it} is not repaired" for it in list(self.watch.damaged.values())]

    def _may_lag(self, volume: str) -> bool:
        """A follower serves reads without asking its leader, and so does a stale replica."""
        return "followerRead" in VOLUMES[volume] or time.monotonic() < self.faults.stale_until

    def _are_logs_truncated(self) -> bool:
        replicas = [it for node in self.lab.nodes for it in node.replicas()]
        cut = [json.loads((it / "META").read_text())["LastTruncateID"] > 10 for it in replicas]
        return sum(cut) * 3 >= len(cut)

    def _is_whole(self) -> bool:
        defects = self._unrepaired() + self.truth.defects()
        if is_news("defects", defects):
            say(f"not whole: {defects[:8]}" if defects else "whole")
        return not defects and not any(it.fault for it in self.lab.nodes if not it.is_gone)

    def _is_quiet(self) -> bool:
        if self.lab.moves() or self.truth.defects() or self._unexpected_problems():
            return False
        return not any(it.is_used for it in self.truth.disk_differences())

    def _unexpected_problems(self) -> dict[str, list[str]]:
        """Those of `health`, without the ones that rightly outlast the faults."""
        dead = {
            "NODE_DOWN": [it.addr for it in self.lab.nodes if it.is_gone],
            # It lasts an hour. A joint power loss can be the third outage.
            "NODE_FLAPPING": [it.addr for it in self.lab.nodes if it.faults >= 2],
            "DISK_BROKEN": [it.addr for it in self.lab.nodes if it.has_lost_disk],
        }
        was_cut = any(it.has_lost_power for it in self.lab.nodes)
        return {
            code: names
            for code, names in self.watch.health().items()
            if not all(name.split()[0] in dead.get(code, []) for name in names)
            and not (was_cut and code == "POWER_LOSS")
        }

    def _read_back(self) -> None:
        def verify(volume: str, point: Path) -> None:
            for worker in (it for it in self.workers if it.volume == volume):
                worker.verify(point)

        points = {volume: self.lab.mount(volume, f"fresh-{volume}") for volume in VOLUMES}
        for thread in [spawn(partial(verify, *it)) for it in points.items()]:
            thread.join(300)
            if thread.is_alive():
                fail("unreadable", "reading a volume takes more than 300 s")

    def _judge(self) -> None:
        self.lab.ctl("scrub", "--deep", "--wait", timeout_s=240)
        defects = self.truth.defects()
        differences = [it.text for it in self.truth.disk_differences() if it.is_used]
        found = {
            "not-whole": defects,
            "unrepaired": self._unrepaired(),
            "replicas-differ": differences,
            "stuck-drain": [it.addr for it in self.lab.nodes if it.fault and not it.is_gone],
        }
        if self.options.minutes >= ALL_EVENTS_MINUTES:
            found["missing-event"] = [it for it in EVENTS if not figures["events"][it]]
        if not defects and not until(lambda: not self.truth.meta_differences(), 30, 5):
            found["meta-differs"] = self.truth.meta_differences()
        for kind, texts in found.items():
            for text in texts:
                fail(kind, text)
        is_sound, problems = not defects and not differences, self._unexpected_problems()
        if is_sound == bool(problems):
            fail("health", f"sound: {is_sound}, but health reports {problems or 'nothing'}")
        if (self.lab.ctl("fsck") == 0) != is_sound and not self.lab.moves():
            fail("fsck", f"sound: {is_sound}, but fsck says otherwise")
        for words in (
            ["health"],
            ["status"],
            ["autopilot"],
            ["move", "list"],
            ["verifier", "list"],
        ):
            self.lab.ctl(*words)


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("ci/cluster soak", description=__doc__)
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000))
    parser.add_argument("--minutes", type=float, default=20, help="of faults (20)")
    parser.add_argument("--warm", type=float, default=12, help="minutes before them, at most (12)")
    parser.add_argument("--settle", type=float, default=15, help="minutes after them, at most (15)")
    options = parser.parse_args(words)
    if not all(0 <= it <= 10_000 for it in (options.minutes, options.warm, options.settle)):
        parser.error("times must be from 0 to 10,000 minutes")
    return options


def main(command: str, *words: str) -> int:
    """`ci/cluster` passes `check soak OPTION...`, and then `run ROOT soak OPTION...`."""
    if command != "run":
        parse(list(words[1:]) if command == "check" else [command])
        return 0
    options = parse(list(words[2:]))
    say(f"seed {options.seed}")
    soak = Soak(Path(words[0]), options)
    try:
        soak.run()
    except Exception:  # noqa: BLE001 - The figures are still shown.
        fail("harness", traceback.format_exc())
    soak.watch.finished.set()
    soak.watch.judge_moves()
    for figure, counts in sorted(figures.items()):
        print(f"{figure}: {dict(sorted(counts.items()))}")
    print(f"seed {options.seed}: {f'FAILED {dict(violations)}' if violations else 'passed'}")
    return int(bool(violations))


if __name__ == "__main__":
    status = main(*sys.argv[1:])
    sys.stdout.flush()
    os._exit(status)  # A thread may hang in a write. The PID namespace ends with this process.
