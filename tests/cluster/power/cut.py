"""One power cut, and what it has cost."""

import contextlib
import random
import time
from dataclasses import dataclass, field
from pathlib import Path

from .. import raft_logs
from ..api import Json
from ..processes import MASTERS
from ..verdict import Failure, Problems, Unavailable, say, wait_for
from . import clients
from .clients import Write, Writers
from .site import SERVERS, WRITTEN_BACK_EVERY_S, Site

VOLUME = "power"
DARK_S = 30
WRITABLE_WITHIN_S = 600
# Writes go on for so long afterwards, and replicas that take no part in raft have left by then.
AFTERMATH_S = 150
# A master has found out by then that a write hangs.
NOTICED_WITHIN_S = 25
NOT_READY = ("CLUSTER_STARTING", "NEW_LEADER", "NODE_DOWN", "PARTITION_NO_", "PROBES_PENDING")


@dataclass
class Cut:
    site: Site
    victims: list[str]
    writers: Writers
    problems: Problems
    cut_at: float = 0
    restarted_at: float = 0
    ready_at: float | None = None
    # When `health` had no problem.
    ok_at: list[float] = field(default_factory=list)
    codes: set[str] = field(default_factory=set)
    repaired: int = 0

    def strike(self, draw: random.Random) -> None:
        site, is_total = self.site, self.victims == SERVERS
        self.cut_at = time.time()
        site.cut(self.victims)
        if is_total:
            self.writers.kill()
            site.unmount(VOLUME)
        time.sleep(DARK_S)
        self.restarted_at = time.time()
        # A storage node exits if it finds no master.
        for address in (it for it in self.victims if it in MASTERS):
            site.start(address)
        wait_for("a leading master", site.masters.leader, 90)
        for address in draw.sample(self.victims, len(self.victims)):
            if address not in MASTERS:
                site.start(address)
                time.sleep(draw.uniform(0, 3))
        if is_total:
            self.writers = Writers(self._mount(), site.root / "journal")

    def _mount(self) -> Path:
        """A client exits while its meta partitions have no leader."""
        while True:
            self._supervise()
            try:
                return self.site.mount(VOLUME, within_s=10)
            except Failure:
                self.site.unmount(VOLUME)
                if time.time() > self.restarted_at + WRITABLE_WITHIN_S:
                    raise

    def watch(self) -> None:
        while time.time() < (
            self.ready_at + AFTERMATH_S if self.ready_at else self.restarted_at + WRITABLE_WITHIN_S
        ):
            self._supervise()
            is_ready = self._ask_health()
            if not self.ready_at and is_ready and not self._unwritten():
                self.ready_at = time.time()
                say("all files take writes")
            time.sleep(1)
        self.problems.check(
            self.ready_at, f"files {self._unwritten()} take no writes, or health is not ready"
        )

    def _supervise(self) -> None:
        """Starts what has exited. No master can keep a v3.6.0 data node from exiting at a hole."""
        for address in self.site.exited():
            holes = raft_logs.repair(self.site.directory(address), [self.site.disk(address)])
            say(f"{address} has exited; holes in the raft logs of {sorted(holes)}")
            self.repaired += len(holes)
            self.site.start(address)
            self.ready_at = None if holes else self.ready_at

    def _ask_health(self) -> bool:
        if self.site.is_go:
            return True
        with contextlib.suppress(Unavailable):
            found = self.site.masters.get("/health", 5, format="json")["Problems"]
            codes = {it["Code"] for it in found}
            if codes != self.codes:
                say(f"health: {' '.join(sorted(codes)) or 'OK'}")
            self.codes = codes
            self.ok_at += [] if codes else [time.time()]
            return not any(it.startswith(NOT_READY) for it in codes)
        return False

    def _unwritten(self) -> list[int]:
        """The files whose last write has not succeeded within the last seconds."""
        since = max(self.restarted_at, time.time() - 5)
        writes = self.writers.writes()
        done = {it.file for it in writes if it.is_acknowledged and it.began > since}
        return sorted({clients.CREATIONS, *range(clients.FILES)} - done)

    def judge(self) -> str:
        """Ends the writers. Returns a row of the table."""
        site, ended_at = self.site, time.time()
        self.writers.kill()
        writes = self.writers.writes()
        ready_at, safe_at = self.ready_at or ended_at, self.cut_at - WRITTEN_BACK_EVERY_S - 10

        def read_back(counts_since: float, **keys: Json) -> list[Write]:
            site.unmount(VOLUME)
            point = site.mount(VOLUME, **keys)
            return clients.lost(point, writes, lambda it: (it.ended or 0) > counts_since)

        # Without a leader, each read would wait for minutes.
        lost = read_back(safe_at - 60) if self.ready_at else []
        stale = read_back(ready_at, followerRead=True) if self.ready_at else []
        site.unmount(VOLUME)
        old, before, starting, after = (
            [it for it in lost if since < (it.ended or 0) <= until]
            for since, until in zip(
                (0, safe_at, self.restarted_at, ready_at),
                (safe_at, self.restarted_at, ready_at, ended_at),
                strict=True,
            )
        )
        failed = [
            it for it in writes if not it.is_acknowledged and it.ended and it.began > ready_at
        ]

        def hangs(at: float) -> bool:
            return any(
                self.restarted_at < it.began < at - NOTICED_WITHIN_S and at < (it.ended or ended_at)
                for it in writes
            )

        untrue = [
            at for at in self.ok_at if hangs(at) or any(at < it.began for it in starting + after)
        ]
        for wrong, what in [
            (old, "writes from long before the cut are lost"),
            (after, "writes after the recovery are lost"),
            (stale, "follower reads are stale"),
            (failed, "writes after the recovery have failed"),
        ]:
            self.problems.check(not wrong, f"{len(wrong)} {what}, such as {wrong[:1]}")
        self.problems.check(not untrue, f"health was OK {len(untrue)} times while a client failed")
        self._check_listing(before, safe_at)
        ready = f"{ready_at - self.restarted_at:.0f}" if self.ready_at else "never"
        counts = [len(it) for it in (before, starting, after, stale)]
        return " | ".join(map(str, [len(self.victims), ready, *counts, self.repaired]))

    def _check_listing(self, lost: list[Write], since: float) -> None:
        """`ctl files` names each file that has lost an overwrite from before the cut."""
        wanted = {f"/{it.file}" for it in lost if it.file != clients.CREATIONS}
        if wanted and not self.site.is_go:
            moment = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(since))
            code, output = self.site.ctl("files", "--at-risk-since", moment)
            missed = wanted - set(output.split())
            say(f"{len(wanted)} files have lost overwrites; ctl files misses {len(missed)}")
            self.problems.check(not code and not missed, f"ctl files misses {missed}")
