"""Asks for the move of a data replica, follows it, and judges what it leaves."""

import time

from .api import Json
from .verdict import Problems, Unavailable, say, wait_for
from .volume import Volume

# A dead target is given up after 300 s, and the next attempt begins 300 s later.
MOVE_S_MAX = 720


def history(volume: Volume) -> list[Json]:
    """The ended moves of the volume's filled partition, newest first."""
    moves = volume.masters.get("/moves", history=True, id=volume.partition) or []
    return [move for move in moves if move["Kind"] == "dp"]


class Move:
    """A decommission of the last host, while the first host leads."""

    def __init__(self, volume: Volume) -> None:
        self.volume = volume
        self.is_go = volume.cluster.is_go
        self.old_hosts = volume.hosts()
        self.source = self.old_hosts[-1]
        self.earlier = set() if self.is_go else {move["Number"] for move in history(volume)}
        self.result: Json = {}  # Its entry in the history. The Go master has none.
        self.host_count_min = len(self.old_hosts)
        self.started = 0.0
        self.ended: float | None = None
        volume.make_leader(self.old_hosts[0])

    def start(self, **options: object) -> None:
        self.started = time.monotonic()
        self.volume.masters.get(
            "/dataPartition/decommission", 60, id=self.volume.partition, addr=self.source, **options
        )

    def status(self) -> Json:
        """Its entry in /moves, or an empty one."""
        moves = self.volume.masters.get("/moves", id=self.volume.partition) or []
        return next((move for move in moves if move["Kind"] == "dp"), {})

    def has_ended(self) -> bool:
        record = self.volume.record()
        self.host_count_min = min(self.host_count_min, len(record["Hosts"]))
        if self.is_go:
            return self._has_ended_in(record)
        ended = (move for move in history(self.volume) if move["Number"] not in self.earlier)
        self.result = next(ended, {})
        return bool(self.result)

    def wait(self, within_s: float = MOVE_S_MAX) -> None:
        deadline = time.monotonic() + within_s
        while time.monotonic() < deadline:
            try:
                if self.has_ended():
                    self.ended = time.monotonic()
                    return
            except Unavailable:
                pass
            time.sleep(0.25)
        if not self.is_go:
            say(f"{self.volume.name}: has not ended: {wait_for('/moves', self.status, 30)}")

    def judge(self, problems: Problems, ending: str = "done") -> int:
        """Checks the outcome after writes have stopped. Returns the blocks read wrongly."""
        hosts = self.volume.hosts()
        problems.check(self.ended, f"the move has not ended after {MOVE_S_MAX} s")
        problems.check(len(hosts) == len(self.old_hosts), f"the hosts are {hosts}")
        if self.result:
            for attempt in self.result.get("Attempts") or []:
                say(f"{self.volume.name}: attempt on {attempt['To']} failed: {attempt['Error']}")
            problems.check(self.result["Ending"] == ending, f"the move ended as {self.result}")
        if ending == "done":
            problems.check(self.source not in hosts, f"{self.source} is still a host")
        difference = self.volume.difference(hosts)
        problems.check(not difference, str(difference))
        if not self.ended:
            problems.conclude()  # An incomplete replica cannot be made the leader.
        misread = self.volume.misread_blocks(hosts, set(hosts) - set(self.old_hosts))
        problems.check(not misread, f"{misread} blocks were read wrongly")
        return misread

    def _has_ended_in(self, record: Json) -> bool:
        new = [r["Addr"] for r in record["Replicas"] if r["Addr"] not in self.old_hosts]
        return bool(
            len(record["Hosts"]) == len(self.old_hosts)
            and self.source not in record["Hosts"]
            and not record["IsRecover"]
            and new
            and self.volume.raft_status(new[0])["Leader"]
        )
