"""A cluster with SSD and HDD nodes, and a plain, a two-replica and a tiered volume."""

import time
from pathlib import Path

from ..api import Json
from ..processes import DATA_NODES, MASTERS, META_NODES, OWNER, Cluster, ip
from ..verdict import require, say, wait_for
from ..volume import READ_WRITE

HDD_NODES = [f"127.0.0.{i}:17310" for i in range(31, 34)]
# Mounts connect from this address too, so they prefer the partitions of this node.
LOCAL_NODE = f"{ip(MASTERS[0])}:17310"
PARTITIONS = 10
# A partition that is overwritten needs a whole partition size free on the disk that it moves to.
# The third volume keeps the default of 120 GiB, and is only appended to.
OVERWRITTEN = ("plain", "pair")
VOLUMES: dict[str, Json] = {
    "plain": {"followerRead": True, "dpSize": 15},
    "pair": {"replicaNum": 2, "followerRead": True, "dpSize": 15},
    "tiered": {"allowedStorageClass": "1,2", "crossZone": True},
}
PROCEDURE_S = 3600


class Site(Cluster):
    def open(self, has_local_node: bool) -> None:
        self.boot()
        for address in HDD_NODES + [LOCAL_NODE] * has_local_node:
            self.start(address)
        self.await_nodes()
        # Meta nodes report the whole machine's memory, and older releases drain to no fuller node.
        self.masters.get("/admin/setConfig", metaNodeMemoryLowPer=0.7)
        common = {"owner": OWNER, "capacity": 100, "dpCount": PARTITIONS, "volStorageClass": 1}
        for name, shape in VOLUMES.items():
            self.masters.get("/admin/createVol", 120, name=name, **common, **shape)
        self.await_partitions()

    def directory(self, name: str) -> Path:
        return self.root / "local" if name == LOCAL_NODE else super().directory(name)

    def start(self, address: str, **keys: object) -> None:
        if address in HDD_NODES:
            keys |= {"mediaType": 2, "zoneName": "hdd"}
        elif address == LOCAL_NODE:
            keys |= {"prof": "17500"}
        super().start(address, **keys)

    def restart(self, addresses: list[str], down_s: float = 5) -> None:
        """As a service manager does."""
        for address in addresses:
            self.running[address].terminate()
        for address in addresses:
            self.running.pop(address).wait(120)
        time.sleep(down_s)
        for address in addresses:
            self.start(address)

    def nodes(self) -> list[str]:
        return sorted(it for it in list(self.running) if ":" in it and it not in MASTERS)

    def ssd_nodes(self) -> list[str]:
        return [it for it in self.nodes() if it in DATA_NODES]

    def meta_nodes(self) -> list[str]:
        return [it for it in self.nodes() if it in META_NODES]

    def partitions(self, volume: str) -> list[Json]:
        return list(self.masters.get("/client/partitions", name=volume)["DataPartitions"] or [])

    def await_nodes(self) -> None:
        def are_up() -> bool:
            view = self.masters.get("/admin/getCluster")
            up = {it["Addr"] for it in view["MetaNodes"] + view["DataNodes"] if it["IsWritable"]}
            return up >= set(self.nodes())

        wait_for("all nodes", are_up, 180, 2)

    def await_partitions(self) -> None:
        def are_writable() -> bool:
            every = [it for name in VOLUMES for it in self.partitions(name)]
            return all(it["Status"] == READ_WRITE and it["LeaderAddr"] for it in every)

        wait_for("writable partitions", are_writable, 900, 2)

    def order(self, *words: str) -> None:
        code, said = self.command("ctl", "--addr", ",".join(MASTERS), *words, timeout_s=PROCEDURE_S)
        say(f"ctl {' '.join(words)}\n{said}")
        require(code == 0, f"exit code {code}")
