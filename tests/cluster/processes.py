"""Starts and kills the programs of one cluster. Each has its own loopback address."""

import hashlib
import json
import os
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from .api import Json, Masters
from .verdict import Failure, wait_for

MASTERS = [f"127.0.0.{i}:17010" for i in range(1, 4)]
META_NODES = [f"127.0.0.{i}:17210" for i in range(11, 15)]
DATA_NODES = [f"127.0.0.{i}:17310" for i in range(21, 26)]
LATE_DATA_NODE = "127.0.0.26:17310"  # It joins after a backup.
EMPTY_DATA_NODES = ["127.0.0.27:17310", "127.0.0.28:17310"]  # They join to be filled.
NEW_DATA_NODE = "127.0.0.29:17310"  # It takes the place of a drained one.
OWNER = "owner1"
AUTH_KEY = hashlib.md5(OWNER.encode(), usedforsecurity=False).hexdigest()
GIB = 1 << 30
# A restarted master that cannot load its store or a snapshot exits within this time.
MASTER_REJOINS_WITHIN_S = 5


def ip(address: str) -> str:
    return address.split(":")[0]


def serial(address: str) -> int:
    return int(ip(address).split(".")[3])


def status_address(address: str) -> str:
    """The HTTP status port listens on all addresses, so each process needs another one."""
    return f"{ip(address)}:{17500 + serial(address)}"


@dataclass(frozen=True)
class Programs:
    cubefs: Path
    master: Path | None  # None: the Go master

    def server(self, address: str, is_master: bool) -> Path:
        """Storage nodes take the directories in NODE_BINS in turn."""
        if is_master:
            return self.master or self.cubefs / "cfs-server"
        directories = os.environ.get("NODE_BINS", "").split(":")
        return Path(directories[serial(address) % len(directories)] or self.cubefs) / "cfs-server"


class Cluster:
    """Three masters, four meta nodes, five data nodes, and the clients of its volumes."""

    def __init__(self, root: Path, programs: Programs) -> None:
        self.root = root
        self.programs = programs
        self.masters = Masters(MASTERS)
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        self.mount_count = 0
        self.master_gid: int | None = None  # It lets a packet filter tell who sends.

    @property
    def is_go(self) -> bool:
        return self.programs.master is None

    def boot(self) -> None:
        for address in MASTERS:
            self.start(address)

        def has_leader() -> str:
            self.require_alive()
            return self.masters.leader()

        wait_for("a leading master", has_leader, 90)
        self.restore()

    def restore(self) -> None:
        """Starts every master and node that is down, and waits until all nodes are writable."""
        is_master_down = not all(map(self._runs, MASTERS))
        for address in MASTERS + META_NODES + DATA_NODES:
            if not self._runs(address):
                self.start(address)
        if is_master_down:
            time.sleep(MASTER_REJOINS_WITHIN_S)

        def are_writable() -> bool:
            self.require_alive()
            view = self.masters.get("/admin/getCluster")
            nodes = (view["MetaNodes"] or []) + (view["DataNodes"] or [])
            return sum(node["IsWritable"] for node in nodes) >= len(META_NODES + DATA_NODES)

        wait_for("all nodes to be writable", are_writable, 180)

    def directory(self, name: str) -> Path:
        return self.root / ip(name)

    def start(self, address: str, **keys: object) -> None:
        """`keys` replace those of its usual configuration."""
        program = self.programs.server(address, address in MASTERS)
        self._spawn(address, program, self._server_config(address) | keys)

    def kill(self, name: str) -> None:
        """Sends SIGKILL to a server, by its address, or to a client, by its volume."""
        if process := self.running.pop(name, None):
            process.kill()
            process.wait()

    def mount(self, volume: str, name: str = "", *, within_s: float = 90, **keys: Json) -> Path:
        """`name` tells a second client of the volume from the first. `keys` configure it."""
        name = name or volume
        point = self.directory(name) / "mnt"
        point.mkdir(parents=True, exist_ok=True)
        self.mount_count += 1
        config = {
            "masterAddr": ",".join(MASTERS),
            "mountPoint": str(point),
            "volName": volume,
            "owner": OWNER,
            "logDir": str(self.directory(name) / "log"),
            "logLevel": "warn",
            "profPort": str(17600 + self.mount_count),
        }
        self._spawn(name, self.programs.cubefs / "cfs-client", config | keys)
        mounts = Path("/proc/mounts")
        wait_for(
            f"the mount of {volume}", lambda: f" {point} " in mounts.read_text(), within_s, 0.2
        )
        return point

    def unmount(self, volume: str) -> None:
        self.kill(volume)  # First: a write that hangs would hold up umount.
        point = self.directory(volume) / "mnt"
        subprocess.run(["umount", "--lazy", point], capture_output=True, check=False)

    def command(self, *arguments: str | Path, timeout_s: float = 600) -> tuple[int, str]:
        """Runs `cfs-master`. Returns its exit code and its output."""
        assert self.programs.master is not None
        done = subprocess.run(
            [self.programs.master, *arguments],
            capture_output=True,
            text=True,
            timeout=timeout_s,
            check=False,
        )
        return done.returncode, done.stderr + done.stdout

    def ctl(self, *arguments: str) -> tuple[int, str]:
        return self.command("ctl", "--addr", self.masters.leader(), *arguments)

    def require_alive(self) -> None:
        """Fails if a master or node has exited without being killed."""
        for name in MASTERS + META_NODES + DATA_NODES:
            if name in self.running and (code := self.running[name].poll()) is not None:
                logs = self.directory(name).rglob("output.log")
                lines = [line for log in logs for line in log.read_text().splitlines()[-1:]]
                raise Failure(f"{name} exited with {code}: {' '.join(lines)}")

    def _runs(self, name: str) -> bool:
        return name in self.running and self.running[name].poll() is None

    def _spawn(self, name: str, program: Path, config: Json) -> None:
        directory = self.directory(name)
        directory.mkdir(parents=True, exist_ok=True)
        path = directory / "config.json"
        path.write_text(json.dumps(config, indent=1))
        with (directory / "output.log").open("ab") as output:
            self.running[name] = subprocess.Popen(
                [program, "-f", "-c", path],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                cwd=directory,
                group=self.master_gid if name in MASTERS else None,
                start_new_session=True,
            )

    def _server_config(self, address: str) -> Json:
        home = self.directory(address)
        common = {
            "bindIp": True,
            "listen": address.split(":")[1],
            "prof": status_address(address).split(":")[1],
            "logDir": f"{home}/log",
        }
        if address in MASTERS:
            return common | {
                "role": "master",
                "ip": ip(address),
                "id": str(serial(address)),
                "peers": ",".join(f"{serial(peer)}:{peer}" for peer in MASTERS),
                "clusterName": "test",
                "logLevel": "warn" if self.is_go else "info",
                "walDir": f"{home}/wal",
                "storeDir": f"{home}/store",
                "retainLogs": "20000",
                "exporterPort": 9500 + serial(address),
                "metaNodeReservedMem": str(64 << 20),
                "defaultStorageClass": 1,
            }
        common |= {
            "localIP": ip(address),
            "masterAddr": MASTERS,
            "logLevel": "warn",
            "raftDir": f"{home}/raft",
        }
        if address in META_NODES:
            return common | {
                "role": "metanode",
                "raftHeartbeatPort": "17230",
                "raftReplicaPort": "17240",
                "warnLogDir": f"{home}/log",
                "metadataDir": f"{home}/meta",
                "retainLogs": "10",  # So that a new replica gets a snapshot.
                "totalMem": str(4 * GIB),
            }
        (home / "disk").mkdir(parents=True, exist_ok=True)
        return common | {
            "role": "datanode",
            "raftHeartbeat": "17330",
            "raftReplica": "17340",
            "disks": [f"{home}/disk:{GIB}"],
            "mediaType": 1,
        }
