"""Meta nodes return with older raft logs, as after a power cut, or never."""

import os
import shutil
import time
from collections.abc import Iterable
from pathlib import Path

from .. import api
from ..api import Json
from ..processes import META_NODES, status_address
from ..run import Run
from ..verdict import require, say, wait_for
from ..volume import Volume
from .autopilot import duty_on
from .incidents import ctl

SNAPSHOT_EVERY_S = 300


class Scene:
    """A volume whose files are all kept, but for those of `lose`."""

    def __init__(self, run: Run, volume: Volume) -> None:
        self.cluster, self.name = run.cluster, volume.name
        self.ids = [it["PartitionID"] for it in self._partitions()]
        self.kept: set[str] = set()
        self.create(30)

    def hosts(self) -> list[str]:
        """Of the partition with the root directory."""
        return list(min(self._partitions(), key=lambda it: it["Start"])["Members"])

    def create(self, count: int) -> set[str]:
        self.cluster.unmount(self.name)
        point = self.cluster.mount(self.name)
        names = {os.urandom(8).hex() for _ in range(count)}
        for name in names:
            (point / name).touch()
        self.cluster.unmount(self.name)
        self.kept |= names
        return names

    def lose(self, count: int, on: Iterable[str], until_stored: bool = False) -> None:
        """Creates files, and kills all nodes. The logs of some end before those files."""
        logs = [it for host in on for id in self.ids if (it := self._raft(host, id)).exists()]
        for log in logs:
            shutil.copytree(log, self._copy(log))
        self.kept -= self.create(count)
        if until_stored:
            since = time.time()
            home = self.cluster.directory(self.hosts()[0]) / f"meta/partition_{min(self.ids)}"
            stamp = home / "snapshot/apply"
            wait_for("a snapshot", lambda: stamp.stat().st_mtime > since, SNAPSHOT_EVERY_S + 30)
            time.sleep(1)
        for host in META_NODES:
            self.cluster.kill(host)
        for log in logs:
            shutil.rmtree(log)
            self._copy(log).rename(log)

    def start(self, hosts: Iterable[str]) -> None:
        for host in hosts:
            self.cluster.start(host)
        time.sleep(15)

    def is_whole(self) -> bool:
        """Each partition has three replicas that know each other, and are at one index."""

        def state(host: str, id: int) -> tuple[int, tuple[str, ...]]:
            peers = api.get(status_address(host), "/getPartitionById", 5, pid=id)["peers"]
            raft = api.get(status_address(host), "/getRaftStatus", 5, id=id)
            return raft["Applied"], tuple(sorted(it["addr"] for it in peers))

        def agree(partition: Json) -> bool:
            hosts = tuple(sorted(partition["Members"]))
            states = {state(host, partition["PartitionID"]) for host in hosts}
            return len(hosts) == 3 and [it[1] for it in states] == [hosts]

        return all(map(agree, self._partitions()))

    def heals(self) -> None:
        with duty_on(self.cluster, "heal"):
            wait_for("three equal replicas", self.is_whole, 600, 2)
        self.create(10)
        wait_for("the new files on all replicas", self.is_whole, 30)
        self.has_all()

    def has_all(self) -> None:
        missing = self.kept - set(os.listdir(self.cluster.mount(self.name)))
        require(not missing, f"{len(missing)} files are lost")

    def _partitions(self) -> list[Json]:
        return list(self.cluster.masters.get("/client/metaPartitions", name=self.name))

    def _raft(self, host: str, id: int) -> Path:
        return self.cluster.directory(host) / "raft" / str(id)

    def _copy(self, log: Path) -> Path:
        return log.parent.with_name(f"log_{log.name}")


def _others(*hosts: str) -> list[str]:
    return [it for it in META_NODES if it not in hosts]


def _fork(scene: Scene, late: str, later_files: int) -> None:
    scene.lose(40, _others(late))
    scene.start(_others(late))
    scene.create(later_files)
    scene.cluster.start(late)


def fork(run: Run, volume: Volume, later_files: int = 3) -> None:
    scene = Scene(run, volume)
    _fork(scene, scene.hosts()[0], later_files)
    scene.heals()
    told = run.cluster.ctl("health")[1]
    require("POWER_LOSS" in told and "meta partitions" in told, told)
    require("--at-risk-since 2" in told, f"the window has no start: {told}")


def passed_fork(run: Run, volume: Volume) -> None:
    fork(run, volume, 200)


def two_forks(run: Run, volume: Volume) -> None:
    """Before v3.6.0, this takes the step of docs/operating/power.md."""
    scene, cluster = Scene(run, volume), run.cluster
    first, second, _ = scene.hosts()
    _fork(scene, first, 100)
    wait_for("a stuck replica", lambda: "REPLICA_STUCK" in cluster.ctl("health")[1], 90, 2)
    time.sleep(45)
    scene.lose(100, _others(first, second))
    scene.start(_others(second))
    scene.start([second])
    time.sleep(45)
    if "needs CubeFS v3.6.0" in (told := cluster.ctl("recover", first, second)[1]):
        say(told)
        cluster.kill(first)
        for id in scene.ids:
            shutil.rmtree(cluster.directory(first) / f"raft/{id}", ignore_errors=True)
            shutil.rmtree(cluster.directory(first) / f"meta/partition_{id}/snapshot", True)
        cluster.start(first)
    else:
        ctl(cluster, "recover", first, second, "--yes")
    scene.heals()


def snapshot(run: Run, volume: Volume) -> None:
    scene = Scene(run, volume)
    scene.lose(100, META_NODES, until_stored=True)
    scene.start(META_NODES)
    if not run.cluster.is_go:
        wait_for("the probes", lambda: "PROBES_PENDING" not in run.cluster.ctl("health")[1], 300)
    scene.create(10)
    scene.lose(0, [])
    scene.start(META_NODES)
    scene.has_all()


def recover(run: Run, volume: Volume) -> None:
    """One of the lost replicas has joined by an entry that a new replica may replay."""
    scene, cluster = Scene(run, volume), run.cluster
    old, survivor, other = scene.hosts()
    cluster.masters.get("/metaPartition/decommission", 90, id=min(scene.ids), addr=old)
    wait_for("the move", lambda: old not in scene.hosts(), 120)
    lost = [other, *_others(old, survivor, other)]
    time.sleep(10)
    for host in lost:
        cluster.kill(host)
    wait_for("a preview", lambda: "meta partitions" in cluster.ctl("recover", *lost)[1], 90, 2)
    say(told := cluster.ctl("recover", *lost)[1])
    if "needs CubeFS v3.6.0" not in told:

        def has_two() -> bool:
            cluster.masters.get("/recover", addr=",".join(lost), yes=True, format="json")
            return sorted(scene.hosts()) == sorted([survivor, old])

        wait_for("a second replica", has_two, 180, 5)
        time.sleep(15)
        scene.create(10)
    scene.start(lost)
    wait_for("recover", lambda: cluster.ctl("recover", *lost, "--yes")[0] != 1, 300, 5)
    scene.heals()
