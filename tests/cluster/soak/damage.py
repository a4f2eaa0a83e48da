"""Rot and joint power losses. Each hits a partition of the archive that has no other damage."""

import time
from collections.abc import Callable
from functools import partial

from ..api import has_nodes_of
from ..verdict import say
from .aftermath import Aftermath
from .archive import GROUPS, PAGES_PER_CRC, Archive
from .faults import Dice, Faults
from .journal import count, until
from .lab import ARCHIVE
from .pages import Pages, locate
from .power import cut, write_back

ROT, JOINT_LOSS = "rot", "joint power loss"
ROTTEN_BYTES = 4
# A node has stored its applied index by then, so that it does not replay the overwrite.
APPLIED_STORED_S = 15
# Restarted nodes have elected leaders and reported them by then.
QUORUM_WITHIN_S = 90
PAUSE_S = (60, 180)


class Damage:
    def __init__(self, faults: Faults, archive: Archive) -> None:
        self.faults, self.archive = faults, archive
        self.lab, self.watch = faults.lab, faults.watch

    def repeat(self, strike: Callable[[Dice], Aftermath | None], dice: Dice) -> None:
        """Follows each damage to its repair, also after the faults have ended."""

        def attempt(seed: float) -> Aftermath | None:
            with self.faults.deciding:
                return None if self.faults.calm.is_set() else strike(Dice(seed))

        while not self.faults.calm.wait(5):
            if aftermath := until(partial(attempt, dice.random()), 0):
                aftermath.follow()
                self.faults.calm.wait(dice.uniform(*PAUSE_S))

    def rot(self, dice: Dice) -> Aftermath | None:
        """Prefers the first host, which is the usual source of a copy."""
        if not (pages := self._choose(1, dice)):
            return None
        hosts = self.lab.data_hosts(pages.partition)
        victim = dice.choice([hosts[0], hosts[0], *hosts])
        data = bytearray(pages.acknowledged)
        start = dice.randrange(len(data) - ROTTEN_BYTES)
        for at in range(start, start + ROTTEN_BYTES):
            data[at] ^= 0xFF
        pages.replace(victim, bytes(data))
        self._expect_damage(pages, [victim])
        say(f"FAULT {ROT}: {pages} on {victim}")
        count("events", ROT)
        return Aftermath(self.faults, pages, dice, needs_scrub=True)

    def joint_loss(self, dice: Dice) -> Aftermath | None:
        """An overwrite of a whole group leaves its CRC behind; that of one page leaves none."""
        pages = self._choose(dice.choice([1, PAGES_PER_CRC]), dice)
        if not pages or not self._may_lose_power():
            return None
        write_back(self.lab.nodes)
        if not self.archive.overwrite(pages.file, pages.indexes):
            return None
        time.sleep(APPLIED_STORED_S)
        hosts = pages.right_hosts()
        if len(hosts) != 3 or not self.lab.is_steady(pages.partition):
            return None
        down = dice.sample(hosts, dice.randint(2, 3))
        losers = down[: dice.randint(1, 2)]
        say(f"FAULT {JOINT_LOSS}: {down}; {losers} lose an overwrite of {pages}")
        nodes = [it for it in self.lab.nodes if it.addr in down]
        outage_s = dice.randint(2, 25)
        self.watch.quorum_due = time.monotonic() + outage_s + QUORUM_WITHIN_S
        replicas = [
            it for node in nodes if node.addr in losers for it in node.replicas(pages.partition)
        ]
        try:
            cut(nodes, {it / str(pages.extent) for it in replicas})
            self._expect_damage(pages, losers)
            time.sleep(outage_s)
        finally:
            for node in nodes:
                node.start()
        time.sleep(30)  # Until `ok-to-stop` knows of the restarts, and the logs are replayed.
        is_lost = until(pages.wrong_hosts, 10)
        # A node of v3.6.0 replays its log from the last truncation, so it hardly ever keeps a loss.
        replays = has_nodes_of("v3.6.0", self.lab.get)
        count("events", JOINT_LOSS if is_lost or replays else "replayed power loss")
        return Aftermath(self.faults, pages, dice, needs_scrub=False)

    def _may_lose_power(self) -> bool:
        """No partition of another volume depends on these nodes to outvote or replace a replica."""
        status = self.lab.get("/scrub/status", format="json")
        return (
            time.monotonic() > self.faults.stale_until
            and all(it["VolName"] == ARCHIVE for it in status["Findings"])
            and not any(it["Deep"] for it in status["Running"])
            and all(map(self.lab.are_hosts_up, self.lab.data_partitions()))
        )

    def _choose(self, page_count: int, dice: Dice) -> Pages | None:
        files = [it for it in self.archive.files if not any(it.maybe.values())]
        file, first = dice.choice(files), dice.choice(GROUPS)
        first += dice.randint(0, PAGES_PER_CRC - page_count)
        for partition in self.lab.data_partitions(ARCHIVE).keys() - set(self.watch.damaged):
            pages = locate(self.lab, partition, file, range(first, first + page_count))
            if pages and self.lab.is_steady(partition) and len(pages.right_hosts()) == 3:
                return pages
        return None

    def _expect_damage(self, pages: Pages, hosts: list[str]) -> None:
        self.watch.reported.discard((pages.partition, pages.extent))
        self.watch.stale |= {(pages.partition, host) for host in hosts}
        self.watch.damaged[pages.partition] = pages
