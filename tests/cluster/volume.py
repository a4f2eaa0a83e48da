"""A mounted volume whose files lie in one data partition."""

import json
import time
from dataclasses import dataclass
from pathlib import Path

from . import api, disks
from .api import Json
from .processes import AUTH_KEY, MASTERS, OWNER, Cluster, status_address
from .verdict import Unavailable, comes_true, require, say, wait_for
from .workload import Workload

MIB = 1 << 20
READ_WRITE = 2
TINY_FILE_SIZE_MAX = MIB
# A data node opens the tiny extents of a partition for writes in its second repair round.
TINY_EXTENTS_OPEN_AFTER_S = 130
# Raft keeps this many entries when it cuts its log.
RETAINED_ENTRIES = 10
# A meta node fetches the hosts every 120 s, and retries failed deletions within 160 s.
RETRIED_S = 300
# Every follower has applied an overwrite by then.
APPLIED_S = 10


@dataclass(frozen=True)
class Layout:
    name: str
    file_count: int
    file_size: int
    aged: bool = False  # Its raft log is cut before a case uses it.
    replicas: int = 3

    @property
    def size(self) -> int:
        return self.file_count * self.file_size

    @property
    def is_tiny(self) -> bool:
        return self.file_size < TINY_FILE_SIZE_MAX


class Volume:
    """Two more partitions take the appends while the filled one refuses them."""

    workload: Workload

    def __init__(self, cluster: Cluster, layout: Layout) -> None:
        self.cluster = cluster
        self.masters = cluster.masters
        self.layout = layout
        self.name = layout.name
        shape = {"capacity": 100, "dpCount": 3, "mpCount": 1}
        if layout.replicas < 3:
            shape |= {"replicaNum": layout.replicas, "followerRead": True}
        self.masters.get("/admin/createVol", 60, name=self.name, owner=OWNER, **shape)
        self.created = time.monotonic()
        wait_for("three writable partitions", lambda: len(self._writable(MASTERS[0])) >= 3, 180)
        self.partition, *self.others = self._writable(MASTERS[0])
        self._close_others(True)

    def fill(self) -> None:
        def is_the_only_one() -> bool:  # Followers may answer with an older view.
            return all(self._writable(master) == [self.partition] for master in MASTERS)

        def others_are_open() -> bool:
            return all(set(self.others) <= set(self._writable(master)) for master in MASTERS)

        wait_for("one writable partition", is_the_only_one, 180)
        layout = self.layout
        self.workload = Workload(self.cluster.mount(self.name), layout.file_count, layout.file_size)
        if layout.is_tiny:
            time.sleep(max(0, self.created + TINY_EXTENTS_OPEN_AFTER_S - time.monotonic()))
        self.workload.fill()
        held = self.bytes_on(self.hosts()[0])
        require(held >= layout.size, f"only {held} bytes went to partition {self.partition}")
        if layout.is_tiny:
            self.workload.delete_a_third()
        self._close_others(False)
        wait_for("the other partitions to be writable", others_are_open, 180)
        self.cluster.unmount(self.name)  # A running client would learn of them a minute later.
        self.cluster.mount(self.name)
        if layout.aged:
            with self.workload.running():
                wait_for("log entries", lambda: len(self.workload.overwrites) > 50, 60)
        say(f"{self.name}: {held // MIB} MiB in partition {self.partition}")

    def update(self, **changes: object) -> None:
        self.masters.get("/vol/update", 60, name=self.name, authKey=AUTH_KEY, **changes)

    def record(self) -> Json:
        return self.masters.get("/dataPartition/get", id=self.partition)

    def hosts(self) -> list[str]:
        return list(wait_for("the hosts", lambda: self.record()["Hosts"], 60))

    def replica(self, host: str) -> Path:
        disk = self.cluster.directory(host) / "disk"
        for path in disk.glob(f"datapartition_{self.partition}_*[0-9]"):
            return path
        raise Unavailable(f"{host} has no replica of partition {self.partition}")

    def bytes_on(self, host: str) -> int:
        try:
            return sum(disks.extent_sizes(self.replica(host)).values())
        except Unavailable:
            return 0

    def log_is_cut(self, host: str) -> bool:
        meta = json.loads((self.replica(host) / "META").read_text())
        return bool(meta["LastTruncateID"] > RETAINED_ENTRIES)

    def raft_status(self, host: str) -> Json:
        return api.get(status_address(host), "/raftStatus", 5, raftID=self.partition)

    def leads(self, host: str) -> bool:
        status = self.raft_status(host)
        return bool(status["Leader"] and status["Leader"] == status["NodeID"])

    def make_leader(self, host: str) -> None:
        def takes_over() -> bool:
            if not self.leads(host):
                self.masters.get("/dataPartition/changeleader", id=self.partition, addr=host)
            return comes_true(lambda: self.leads(host), 3)

        wait_for(f"{host} to lead partition {self.partition}", takes_over, 90)

    def difference(self, hosts: list[str], patience_s: int = RETRIED_S) -> disks.Difference:
        """Compares after writes have stopped. Holes and lengths get `patience_s` to become equal.

        An append or deletion that is sent to the hosts from before a move fails on the old replica,
        and succeeds on those that stay. The new one gets it by a retry or by the nodes' repair.
        """
        start = time.monotonic()
        first = found = disks.compare([self.replica(host) for host in hosts])
        while found:
            if time.monotonic() - start > (APPLIED_S if found.blocks else patience_s):
                return found
            time.sleep(10)
            found = disks.compare([self.replica(host) for host in hosts])
        if first:
            say(f"{self.name}: {first}; equal after {time.monotonic() - start:.0f} s")
        return found

    def misread_blocks(self, hosts: list[str], new_hosts: set[str]) -> int:
        """Reads through the mount while each host leads in turn: all of a new host's blocks."""
        wrong = set()
        for host in hosts:
            self.make_leader(host)
            wrong |= self.workload.wrong_blocks(everything=host in new_hosts)
            require(self.leads(host), f"{host} lost the lead while it was read")
        return len(wrong)

    def _writable(self, master: str) -> list[int]:
        view = api.get(master, "/client/partitions", name=self.name)["DataPartitions"] or []
        return sorted(
            p["PartitionID"] for p in view if p["Status"] == READ_WRITE and p["LeaderAddr"]
        )

    def _close_others(self, closed: bool) -> None:
        for partition in self.others:
            self.masters.get("/admin/setDpRdOnly", id=partition, rdOnly=closed)
