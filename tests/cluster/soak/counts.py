"""Changes the replica count of one volume between two and three."""

import time

from .faults import Dice, Faults
from .journal import count, until
from .lab import RESIZED

COUNT_CHANGE = "change of the replica count"
PAUSE_S = (30, 90)


def change_counts(faults: Faults, dice: Dice) -> None:
    lab, watch = faults.lab, faults.watch

    def request(wanted: int) -> None:
        """Reads the count back, because a command can take effect although it fails."""
        lab.ctl("volume", "set", RESIZED, "--replicas", str(wanted), "--yes")
        if view := until(lambda: lab.get("/admin/getVol", name=RESIZED), 120):
            lab.replica_counts[RESIZED] = view["DpReplicaNum"]

    def is_complete() -> bool:
        return all(
            len(hosts) == lab.replica_counts[RESIZED] and not lab.data_moves(partition)
            for partition, hosts in lab.data_partitions(RESIZED).items()
        )

    while not faults.calm.wait(dice.uniform(*PAUSE_S)):
        wanted = 3 if lab.replica_counts[RESIZED] == 2 else 2
        watch.resized_at = float("inf")
        request(wanted)
        if lab.replica_counts[RESIZED] == wanted:
            count("events", COUNT_CHANGE)
            until(is_complete, float("inf"), 5)
            count("replica counts reached", str(wanted))
        watch.resized_at = time.monotonic()
