"""Plays the scripts of `behaviours` on real data nodes and on the stand-ins of `cfs-master dev`."""

import subprocess
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from . import behaviours, machines
from .api import Masters
from .behaviours import ANY, SCRIPTS, Observations
from .processes import Cluster
from .scratch import Scratch
from .sequence import lockstep
from .verdict import Failure, Problems, require, say, wait_for

PARTITION_ID_MIN = 900_000
DEV_MASTERS = [f"127.0.7.{i}:17010" for i in range(1, 4)]
Script = Callable[[Scratch], Observations]


@dataclass
class Play:
    """One script on one kind of node, in a thread: most of a script is waiting."""

    seen: dict[str, object] = field(default_factory=dict)
    expected: dict[str, object] = field(default_factory=dict)
    error: str = "has not ended"

    def start(self, script: Script, scratch: Scratch) -> threading.Thread:
        thread = threading.Thread(target=self._play, args=(script, scratch), daemon=True)
        thread.start()
        return thread

    def _play(self, script: Script, scratch: Scratch) -> None:
        try:
            with scratch:
                for question, seen, expected in script(scratch):
                    self.seen[question], self.expected[question] = seen, expected
            self.error = ""
        except Failure as failure:
            self.error = str(failure)


def start_stand_ins(cluster: Cluster) -> dict[str, int]:
    """Returns the id of each stand-in data node, by address."""
    assert cluster.programs.master is not None
    home = cluster.directory("stand-ins")
    home.mkdir()
    with (home / "output.log").open("wb") as output:
        cluster.running["stand-ins"] = subprocess.Popen(
            [cluster.programs.master, "dev", "--dir", home / "data"],
            stdin=subprocess.PIPE,
            stdout=output,
            stderr=output,
        )

    def registered() -> dict[str, int] | None:
        nodes = Masters(DEV_MASTERS).data_node_ids()
        return nodes if len(nodes) >= 4 else None

    return wait_for("the stand-in data nodes", registered, 60)


class Comparison:
    """Both kinds of node, and the plays on them."""

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.seed = seed
        self.nodes = {"real": cluster.masters.data_node_ids()}
        if not cluster.is_go:
            self.nodes["stand-in"] = start_stand_ins(cluster)
        self.cluster = cluster
        self.plays: dict[str, dict[str, Play]] = {}
        self.threads: list[threading.Thread] = []

    def begin(self) -> None:
        """Starts the scripts that wait for ten minutes, so that other cases can run meanwhile."""
        self.threads.append(machines.cut_meta_log(self.cluster))
        self._start(behaviours.cut_log)
        self._start(behaviours.cleared_crcs)

    def play_sequence(self) -> None:
        found = lockstep.deviations(self.nodes["real"], self.nodes["stand-in"], self.seed)
        for line in found:
            say(f"fake: {line}")
        require(not found, f"{len(found)} kinds of difference with --seed {self.seed}")

    def finish(self) -> None:
        for script in SCRIPTS:
            if script.__name__ not in self.plays:
                self._start(script)
        for thread in self.threads:
            thread.join(behaviours.FIRST_CUT_S + 300)
        self._play_on_machines()
        problems = Problems()
        for name, plays in self.plays.items():
            deviations = self._deviations(plays)
            for line in deviations or [f"as expected on {' and '.join(plays)} nodes"]:
                say(f"fake: {name}: {line}")
            problems.check(not deviations, f"{name} deviates")
        problems.conclude()

    def _play_on_machines(self) -> None:
        """One at a time: each disturbs the whole cluster."""
        for script in machines.SCRIPTS:
            scratch = Scratch(self.nodes["real"], PARTITION_ID_MIN + len(self.plays), founding=True)
            play = Play()
            self.plays[script.__name__] = {"real": play}
            play.start(partial(script, self.cluster), scratch).join(300)

    def _start(self, script: Script) -> None:
        partition = PARTITION_ID_MIN + len(self.plays)
        self.plays[script.__name__] = {kind: Play() for kind in self.nodes}
        for kind, play in self.plays[script.__name__].items():
            scratch = Scratch(self.nodes[kind], partition, founding=SCRIPTS[script])
            self.threads.append(play.start(script, scratch))

    @staticmethod
    def _deviations(plays: dict[str, Play]) -> list[str]:
        found = [f"{kind} nodes: {play.error}" for kind, play in plays.items() if play.error]
        real, stand_in = plays["real"], plays.get("stand-in", Play())
        for question, seen in real.seen.items():
            if (expected := real.expected[question]) not in (ANY, seen):
                found.append(f"{question}: real {seen!r:.200}, expected {expected!r}")
            if (imitated := stand_in.seen.get(question, seen)) != seen:
                found.append(f"{question}: real {seen!r:.200}, stand-in {imitated!r:.200}")
        return found
