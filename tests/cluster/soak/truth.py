"""The state of the cluster by its nodes and disks, not by the masters' records."""

import json
import re
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass

from .. import api
from ..api import Json
from ..disks import extent_sizes, read_extent
from ..verdict import Unavailable
from ..workload import BLOCK
from .journal import TRANSIENT
from .lab import Lab
from .oracle import HEAD, describe, head
from .worker import Worker

# A replica that has applied so many entries less than its leader does not follow.
LAG_MAX = 200


@dataclass(frozen=True)
class Difference:
    text: str
    is_used: bool  # A file still uses a block that differs.
    wrong: frozenset[str]  # The hosts that lack such a block.


def is_healing(move: Json) -> bool:
    return bool(move["Actor"] == "autopilot: heal")


class Truth:
    def __init__(self, lab: Lab, workers: list[Worker]) -> None:
        self.lab, self.workers = lab, workers

    def live_blocks(self) -> set[bytes]:
        files = [it for worker in self.workers for it in worker.files + worker.doubtful]
        kept = [file for file in files if not file.may_be_absent]
        return {head(it.number, i, version) for it in kept for i, version in enumerate(it.versions)}

    def difference(
        self, partition: int, hosts: list[str], extent: int, live: set[bytes]
    ) -> Difference | None:
        paths = {host: self.lab.replica(host, partition) for host in hosts}
        copies = {host: read_extent(path, extent) for host, path in paths.items() if path}
        if len(set(copies.values())) < 2:
            return None
        ends = range(0, max(map(len, copies.values())), BLOCK)
        differing = [at for at in ends if len({it[at : at + BLOCK] for it in copies.values()}) > 1]
        right = {
            at: {host for host, it in copies.items() if it[at : at + HEAD.size] in live}
            for at in differing
        }
        used = [at for at in differing if right[at]]
        at = (used or differing)[0]
        sides = "; ".join(f"{h} has {describe(it[at : at + BLOCK])}" for h, it in copies.items())
        text = f"dp {partition} extent {extent}, {len(used)} blocks in use, at {at}: {sides}"
        wrong = frozenset(host for at in used for host in copies if host not in right[at])
        return Difference(text, bool(used), wrong)

    def disk_differences(self) -> list[Difference]:
        """A client repeats a failed append elsewhere, and a file uses the copy that is whole."""
        live = self.live_blocks()
        found = [self.difference(*place, live) for place in self._extents()]
        if any(it and it.is_used for it in found):
            live -= self._whole_blocks()
            found = [self.difference(*place, live) for place in self._extents()]
        return [it for it in found if it]

    def _extents(self) -> Iterator[tuple[int, list[str], int]]:
        for partition in self.lab.data_partitions():
            hosts = self.lab.data_hosts(partition)
            paths = [path for host in hosts if (path := self.lab.replica(host, partition))]
            for extent in sorted({it for path in paths for it in extent_sizes(path)}):
                yield partition, hosts, extent

    def _whole_blocks(self) -> set[bytes]:
        """The heads of the blocks that are equal on all hosts of their partition."""
        whole = set()
        for partition, hosts, extent in self._extents():
            paths = [self.lab.replica(host, partition) for host in hosts]
            first, *others = (read_extent(path, extent) if path else b"" for path in paths)
            for at in range(0, len(first), BLOCK):
                if all(it[at : at + BLOCK] == first[at : at + BLOCK] for it in others):
                    whole.add(first[at : at + HEAD.size])
        return whole

    def meta_differences(self) -> list[str]:
        def contents(addr: str, partition: int) -> set[str]:
            node = self.lab.node(addr)
            assert node is not None
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            dentries, inodes = (
                opener.open(f"http://{node.status}/{path}?pid={partition}", timeout=10).read()
                for path in ("getAllDentry", "getAllInodes")
            )
            # Not `Generation`: a node truncates an inode in place, also in a snapshot that it is
            # storing or sending, and whoever loads that snapshot counts the truncation twice.
            keys = "Inode", "Size", "NLink"
            rows = (json.loads(line) for line in inodes.splitlines())
            shown = {str({key: row[key] for key in keys}) for row in rows}
            # Releases print a dentry's keys in different orders.
            entries = (json.loads(it) for it in re.findall(r"\{[^{}]*\}", dentries.decode()))
            return shown | {json.dumps(it, sort_keys=True) for it in entries}

        found = []
        for partition, hosts in self.lab.meta_partitions().items():
            held = {host: contents(host, partition) for host in hosts}
            common = set.intersection(*held.values())
            if own := {host: sorted(it - common)[:5] for host, it in held.items() if it != common}:
                found.append(f"mp {partition} on {hosts}, not on all hosts: {own}")
        return found

    def defects(self) -> list[str]:
        """What keeps the cluster from being whole."""
        found = [
            f"move {it['Number']} of {it['Kind']} {it['PartitionID']} is {it['Phase']}"
            for it in self.lab.moves()
            if is_healing(it) or it["Task"] != "relay" or it["Failures"]
        ]
        for volume, wanted in self.lab.replica_counts.items():
            for partition, hosts in self.lab.data_partitions(volume).items():
                found += self._group_defects("dp", partition, hosts, wanted)
        for partition, hosts in self.lab.meta_partitions().items():
            found += self._group_defects("mp", partition, hosts, 3)
        return found

    def _group_defects(self, kind: str, partition: int, hosts: list[str], wanted: int) -> list[str]:
        name = f"{kind} {partition} on {hosts}"
        try:
            states = [self._raft_state(kind, partition, host) for host in hosts]
        except TRANSIENT as error:
            return [f"{name}: {error}"]
        leader = next((it for it in states if it["Leader"] == it["NodeID"]), None)
        if len(hosts) != wanted or not leader:
            return [f"{name}: {'another number of hosts' if leader else 'no leader'}"]
        if set(map(int, leader["Replicas"])) != {it["NodeID"] for it in states}:
            return [f"{name}: the raft members are {list(leader['Replicas'])}"]
        is_behind = any(it["Applied"] < leader["Applied"] - LAG_MAX for it in states)
        return [f"{name}: applied {[it['Applied'] for it in states]}"] * is_behind

    def _raft_state(self, kind: str, partition: int, host: str) -> Json:
        node = self.lab.node(host)
        if not node or node.is_gone or (kind == "dp" and not node.replicas(partition)):
            raise Unavailable(f"{host} has no replica")
        if kind == "dp":
            state = api.get(node.status, "/raftStatus", 5, raftID=partition)
        else:
            state = api.get(node.status, "/getRaftStatus", 5, id=partition)
        if not state or state["Stopped"]:
            raise Unavailable(f"raft is stopped on {host}")
        return state
