"""The cluster of a soak: two zones, five volumes, and a packet filter."""

import contextlib
import subprocess
import threading
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from .. import api
from ..api import Json
from ..processes import OWNER, Programs
from ..verdict import Unavailable, require, say
from .journal import until
from .nodes import Node, launch, shell

ZONES = ("z1", "z2")
PAIRS, FOLLOWERS = "pairs", "followers"
RESIZED, ARCHIVE = "resized", "archive"
WITH_PAIRS = (PAIRS, RESIZED)  # The volumes whose partitions may have two replicas.
VOLUMES: dict[str, dict[str, int]] = {
    "plain": {"dpCount": 6},
    FOLLOWERS: {"dpCount": 4, "followerRead": True},
    PAIRS: {"dpCount": 3, "followerRead": True},
    RESIZED: {"dpCount": 3, "mpCount": 1, "followerRead": True},
    ARCHIVE: {"dpCount": 3, "mpCount": 1},
}
CLIENT_GID = 50999
FILTER = """table ip soak {
    set cut { typeof meta skgid . ip daddr; }
    chain out { type filter hook output priority 0; meta skgid . ip daddr @cut meta mark set 1; }
    chain in { type filter hook input priority 0; meta mark 1 drop; }
}
"""


class Lab:
    def __init__(self, root: Path, programs: Programs, resized_count: int) -> None:
        self.root, self.programs = root, programs
        self.masters = [Node(root, programs, "master", number, "") for number in (1, 2, 3)]
        self.nodes: list[Node] = []
        self.clients: dict[str, subprocess.Popen[bytes]] = {}
        self.leader = ""
        self.replica_counts = dict.fromkeys(VOLUMES, 3) | {PAIRS: 2, RESIZED: resized_count}
        self._cuts: Counter[tuple[int, str]] = Counter()
        self._lock = threading.Lock()

    def boot(self) -> None:
        (self.root / "images").mkdir()
        shell("mount", "-t", "tmpfs", "-o", "size=8G", "none", self.root / "images")
        shell("nft", "-f", "-", stdin=FILTER)
        for master in self.masters:
            master.start()
        require(until(lambda: self.get("/admin/getCluster")["LeaderAddr"], 90), "no leader")
        for node in [self.add(kind, zone) for kind in ("meta", "data") for zone in ZONES * 3]:
            self.admit(node)

        def are_writable() -> bool:
            view = self.get("/admin/getCluster")
            return all(it["IsWritable"] for it in view["MetaNodes"] + view["DataNodes"])

        require(until(are_writable, 180, 2), "the nodes are not writable")
        self.ctl("settings", "set", "RackAwareLevel", "1")
        common = {"owner": OWNER, "capacity": 100, "dpSize": 11, "crossZone": True}
        for name, own in VOLUMES.items():
            shape = common | own | {"replicaNum": self.replica_counts[name]}
            self.get("/admin/createVol", 90, name=name, zoneName=",".join(ZONES), **shape)
        self.ctl("autopilot", "set", "all", "on", "--wait", "1m", "--heal-pairs", "true")
        self.ctl("scrub", "--interval-hours", "1", "--deep-interval-hours", "1")

    def add(self, kind: str, zone: str) -> Node:
        with self._lock:
            number = 1 + sum(it.kind == kind for it in self.nodes)
            node = Node(self.root, self.programs, kind, number, zone)
            node.fault = "joining"
            self.nodes.append(node)
        node.start()
        return node

    def admit(self, node: Node) -> None:
        until(lambda: self.view(node)["IsActive"], 120, 2)
        if node.kind == "data":
            self.ctl("node", "set-rack", f"r{node.number}", node.addr, is_quiet=True)
        node.fault = ""

    def node(self, addr: str) -> Node | None:
        return next((it for it in self.masters + self.nodes if it.addr == addr), None)

    def _reachable(self) -> list[str]:
        ranked = sorted(self.masters, key=lambda it: (bool(it.fault), it.addr != self.leader))
        return [it.addr for it in ranked]

    def get(self, path: str, timeout_s: float = 25, **params: object) -> Json:
        first, second, _ = self._reachable()
        try:
            return api.get(first, path, timeout_s, **params)
        except Unavailable:
            return api.get(second, path, timeout_s, **params)

    def ctl(self, *words: str, is_quiet: bool = False, timeout_s: float = 120) -> int:
        command = [str(self.programs.master), "ctl", "--addr", ",".join(self._reachable()), *words]
        try:
            done = subprocess.run(
                command,
                capture_output=True,
                text=True,
                timeout=timeout_s,
                stdin=subprocess.DEVNULL,
                check=False,
            )
            code, text = done.returncode, (done.stderr + done.stdout).strip()
        except subprocess.TimeoutExpired:
            code, text = 124, "no answer"
        if not is_quiet:
            say(f"$ ctl {' '.join(words)}: exit code {code}\n{text}".replace("\n", "\n    "))
        return code

    def view(self, node: Node) -> Json:
        return self.get(f"/{node.kind}Node/get", addr=node.addr)

    def held(self, node: Node) -> list[int]:
        return list(self.view(node)[f"Persistence{node.kind.title()}Partitions"] or [])

    def moves(self) -> list[Json]:
        return list(self.get("/moves", 8, count=1000) or [])

    def data_moves(self, partition: int) -> list[Json]:
        return [it for it in self.moves() if (it["Kind"], it["PartitionID"]) == ("dp", partition)]

    def data_partitions(self, *volumes: str) -> dict[int, list[str]]:
        """The hosts that clients are told."""
        views = [self.get("/client/partitions", name=name) for name in volumes or VOLUMES]
        return {it["PartitionID"]: it["Hosts"] for view in views for it in view["DataPartitions"]}

    def data_hosts(self, partition: int) -> list[str]:
        """All hosts, also those that clients are not told."""
        return list(self.get("/dataPartition/get", id=partition)["Hosts"])

    def meta_partitions(self) -> dict[int, list[str]]:
        views = [self.get("/client/metaPartitions", name=name) for name in VOLUMES]
        return {it["PartitionID"]: it["Members"] for view in views for it in view}

    def replica(self, addr: str, partition: int) -> Path | None:
        node = self.node(addr)
        return next(iter(node.replicas(partition)), None) if node else None

    def serves(self, addr: str, partition: int) -> bool:
        """The node has the replica, and no fault other than a drain."""
        node = self.node(addr)
        if not node or node.down_since or (node.fault and not node.fault.startswith("drain")):
            return False
        return bool(node.replicas(partition))

    def are_hosts_up(self, partition: int) -> bool:
        return all(self.serves(host, partition) for host in self.data_hosts(partition))

    def is_steady(self, partition: int) -> bool:
        return self.are_hosts_up(partition) and not self.data_moves(partition)

    def mount(self, volume: str, name: str) -> Path:
        home = self.root / name
        (home / "mnt").mkdir(parents=True)
        config = {
            "masterAddr": ",".join(it.addr for it in self.masters),
            "mountPoint": f"{home}/mnt",
            "volName": volume,
            "owner": OWNER,
            "logDir": f"{home}/log",
            "logLevel": "warn",
            "profPort": str(17600 + len(self.clients)),
            "enableAudit": False,
            "nearRead": False,
        }
        self.clients[name] = launch(self.programs.cubefs / "cfs-client", home, config, CLIENT_GID)
        is_mounted = until(lambda: f" {home}/mnt " in Path("/proc/mounts").read_text(), 120, 0.5)
        require(is_mounted, f"{volume} cannot be mounted")
        return home / "mnt"

    def unmount(self, name: str) -> None:
        self.clients[name].kill()
        point = self.root / name / "mnt"
        subprocess.run(["umount", "--lazy", point], capture_output=True, check=False)

    @contextlib.contextmanager
    def cut(self, node: Node, others: list[Node], from_clients: bool) -> Iterator[None]:
        """Drops the packets between them."""
        others = [it for it in others if it is not node]
        pairs = [(node.gid, it.ip) for it in others] + [(it.gid, node.ip) for it in others]
        pairs += [(CLIENT_GID, node.ip)] * from_clients
        self._filter(Counter(pairs), 1)
        try:
            yield
        finally:
            self._filter(Counter(pairs), -1)

    def _filter(self, pairs: Counter[tuple[int, str]], sign: int) -> None:
        with self._lock:
            self._cuts = self._cuts + pairs if sign > 0 else self._cuts - pairs
            elements = ", ".join(f"{gid} . {ip}" for gid, ip in self._cuts)
            add = f"add element ip soak cut {{ {elements} }}\n" if elements else ""
            shell("nft", "-f", "-", stdin=f"flush set ip soak cut\n{add}")
