"""One master or storage node, and its disks."""

import json
import signal
import subprocess
import time
from pathlib import Path

from .. import images
from ..api import Json
from ..processes import GIB, Programs

DISK_GIB = 400
PORTS = {"master": 17010, "meta": 17210, "data": 17310}
FIRST_SERIAL = {"master": 0, "meta": 10, "data": 100}
MASTERS = [f"127.0.1.{number}:17010" for number in (1, 2, 3)]
# An outage this long may be healed: the autopilot waits a minute.
HEALED_AFTER_S = 55


def shell(*words: str | Path, stdin: str | None = None) -> None:
    subprocess.run(words, input=stdin, text=True, check=True, stdout=subprocess.DEVNULL)


def launch(program: Path, home: Path, config: Json, gid: int) -> subprocess.Popen[bytes]:
    """The group ID lets the packet filter tell which process sends."""
    (home / "config.json").write_text(json.dumps(config))
    with (home / "output.log").open("ab") as output:
        return subprocess.Popen(
            [program, "-f", "-c", home / "config.json"],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            cwd=home,
            group=gid,
            start_new_session=True,
        )


class Node:
    def __init__(self, root: Path, programs: Programs, kind: str, number: int, zone: str) -> None:
        self.programs, self.kind, self.number, self.zone = programs, kind, number, zone
        serial = FIRST_SERIAL[kind] + number
        self.ip = f"127.0.1.{serial}"
        self.addr, self.status = f"{self.ip}:{PORTS[kind]}", f"{self.ip}:{18000 + serial}"
        self.gid, self.home, self.images = 50000 + serial, root / self.ip, root / "images"
        self.disks = [self.home / "d0", self.home / "d1"] if kind == "data" else []
        self.image_of = {disk: self.images / f"{self.ip}-{disk.name}" for disk in self.disks}
        self.process: subprocess.Popen[bytes] | None = None
        self.fault = ""  # The one that owns it.
        self.is_gone = False  # For good.
        self.faults = 0  # So far.
        self.is_hidden = False  # It has a fault that the masters cannot know of yet.
        self.may_heal = False  # It has had a fault that justifies healing.
        self.has_lost_disk = False
        self.has_lost_power = False
        self.broken: set[Path] = set()
        self.down_since: float | None = None
        self.up_since, self.restarted_at = time.monotonic(), float("-inf")
        self.home.mkdir()
        for disk in self.disks:
            self.format(disk)

    def format(self, disk: Path) -> None:
        image = self.image_of[disk]
        if image.exists():
            shell("umount", "--lazy", disk)
            image.unlink()
        images.create(image, DISK_GIB * GIB)
        images.mount(image, disk)

    def remount(self, paths: list[Path]) -> None:
        """Mounts the disks of a node that is down at these paths."""
        files = [self.image_of[disk] for disk in self.disks]
        for disk in self.disks:
            shell("umount", "--lazy", disk)
        for image, path in zip(files, paths, strict=True):
            images.mount(image, path)
        self.disks, self.image_of = paths, dict(zip(paths, files, strict=True))

    def break_disk(self, disk: Path) -> None:
        """Every access fails with EIO from now on."""
        images.shut_down(disk)
        self.broken.add(disk)

    def working_disks(self) -> list[Path]:
        return [disk for disk in self.disks if disk not in self.broken]

    def replicas(self, partition: int | str = "*") -> list[Path]:
        disks = self.working_disks()
        return [it for disk in disks for it in disk.glob(f"datapartition_{partition}_*[0-9]")]

    def start(self, ip: str = "") -> None:
        """`ip`: a storage node takes this address instead of its own."""
        program = self.programs.server(self.addr, self.kind == "master")
        if self.down_since:
            self.restarted_at = time.monotonic()
        config = self._config() | ({"localIP": ip} if ip else {})
        self.process = launch(program, self.home, config, self.gid)
        self.is_back()

    def kill(self) -> None:
        process, self.process = self.process, None
        self.is_away()
        if process:
            process.kill()
            process.wait()

    def send(self, number: signal.Signals) -> None:
        if self.process:
            self.process.send_signal(number)

    def is_away(self) -> None:
        self.down_since = self.down_since or time.monotonic()

    def is_back(self) -> None:
        now = time.monotonic()
        self.may_heal |= now - (self.down_since or now) > HEALED_AFTER_S
        self.down_since, self.up_since = None, now

    def _config(self) -> Json:
        home = self.home
        common = {
            "bindIp": True,
            "listen": str(PORTS[self.kind]),
            "prof": self.status.split(":")[1],
            "logDir": f"{home}/log",
        }
        if self.kind == "master":
            return common | {
                "role": "master",
                "ip": self.ip,
                "id": str(self.number),
                "clusterName": "soak",
                "logLevel": "info",
                "peers": ",".join(f"{n}:{addr}" for n, addr in enumerate(MASTERS, 1)),
                "walDir": f"{home}/wal",
                "storeDir": f"{home}/store",
                "exporterPort": 9500 + self.number,
                "defaultStorageClass": 1,
                "metaNodeReservedMem": str(64 << 20),
            }
        common |= {
            "localIP": self.ip,
            "masterAddr": MASTERS,
            "logLevel": "warn",
            "raftDir": f"{home}/raft",
            "zoneName": self.zone,
        }
        if self.kind == "meta":
            return common | {
                "role": "metanode",
                "raftHeartbeatPort": "17230",
                "raftReplicaPort": "17240",
                "warnLogDir": f"{home}/log",
                "metadataDir": f"{home}/meta",
                "retainLogs": "100",  # So that a new replica gets a snapshot.
                "totalMem": str(8 * GIB),
            }
        return common | {
            "role": "datanode",
            "raftHeartbeat": "17330",
            "raftReplica": "17340",
            "mediaType": 1,
            "disks": [f"{disk}:{GIB}" for disk in self.disks],
        }
