"""The autopilot moves replicas while a mount appends and overwrites."""

import contextlib
import json
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from .. import disks
from ..processes import EMPTY_DATA_NODES, Cluster
from ..run import Run
from ..verdict import Problems, require, say, wait_for
from ..volume import Volume

# It includes 150 s for each of three moves from a single source.
DONE_WITHIN_S = 1350


def heal(run: Run, volume: Volume) -> None:
    """Kills the volume's first host, and a meta node of its root directory.

    Appends may fail: the dead node can be a host of all partitions, and none is created.
    """
    cluster, masters = run.cluster, volume.masters
    partitions = masters.get("/client/metaPartitions", name=volume.name)
    data, meta = volume.hosts()[0], min(partitions, key=lambda p: p["Start"])["Members"][0]

    def are_empty() -> bool:
        return not (
            masters.get("/dataNode/get", addr=data)["PersistenceDataPartitions"]
            or masters.get("/metaNode/get", addr=meta)["PersistenceMetaPartitions"]
        )

    def replicas() -> set[Path]:
        nodes = masters.data_node_ids()
        return {it for node in nodes for it in cluster.directory(node).glob("disk/datapartition_*")}

    with duty_on(cluster, "heal"), _checked(volume, 3, may_fail=True):
        losses = "--lose", f"node={data},{meta}"
        rehearsal = json.loads(cluster.command("rehearse", *losses, "--json")[1])
        earlier, began = replicas(), time.monotonic()
        cluster.kill(data)
        cluster.kill(meta)
        _until(volume, "both nodes to be healed", are_empty)
        copied = sum(map(disks.used_bytes, replicas() - earlier))
        real = {"BytesMoved": copied, "ReducedSecs": round(time.monotonic() - began)}
    for key, error_max in (("BytesMoved", 0.1), ("ReducedSecs", 0.3)):
        say(f"{key}: rehearsed {rehearsal[key]}, real {real[key]}")
        require(abs(rehearsal[key] / real[key] - 1) <= error_max, f"it was rehearsed: {rehearsal}")
    for partition in masters.get("/client/metaPartitions", name=volume.name):
        require(len(partition["Members"]) == 3, f"a meta partition is not whole: {partition}")
    cluster.restore()
    disk = cluster.directory(data) / "disk"
    kept = f"*_datapartition_{volume.partition}_*"
    wait_for("the returned node to set its replica aside", lambda: list(disk.glob(kept)), 120)


def join(run: Run, volume: Volume) -> None:
    """Nodes report the use of their file system, so each new one gets an empty one."""
    cluster, masters = run.cluster, volume.masters

    def have_data() -> bool:
        nodes = (masters.get("/dataNode/get", addr=node) for node in EMPTY_DATA_NODES)
        return all(node["PersistenceDataPartitions"] for node in nodes) and any(
            volume.bytes_on(node) >= volume.layout.size for node in EMPTY_DATA_NODES
        )

    with _checked(volume, 3), duty_on(cluster, "balance"):
        for node in EMPTY_DATA_NODES:
            disk = cluster.directory(node) / "disk"
            disk.mkdir(parents=True)
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=500G", "none", disk], check=True)
            cluster.start(node)
        _until(volume, "both nodes to receive data", have_data)
    for node in EMPTY_DATA_NODES:
        masters.get("/dataNode/decommission", addr=node)
    _until(volume, "both to be drained", lambda: not _any_is_registered(cluster))
    for node in EMPTY_DATA_NODES:
        cluster.kill(node)


def memory(run: Run, volume: Volume) -> None:
    """A meta node restarts with less memory than its process uses."""
    cluster, masters = run.cluster, volume.masters
    node = masters.get("/client/metaPartitions", name=volume.name)[0]["Members"][0]
    names = [f"kept-{n}" for n in range(300)]
    for name in names:
        (volume.workload.mount / name).touch()

    def held() -> set[int]:
        return set(masters.get("/metaNode/get", addr=node)["PersistenceMetaPartitions"] or [])

    before = held()
    cluster.kill(node)
    cluster.start(node, totalMem=str(32 << 20))
    try:
        with duty_on(cluster, "space"):
            _until(volume, f"{node} to lose a replica", lambda: bool(before - held()))
    finally:
        cluster.kill(node)
        cluster.restore()
    for partition in before - held():
        replicas = masters.get("/metaPartition/get", id=partition)["Replicas"]
        counts = {(it["InodeCount"], it["DentryCount"]) for it in replicas}
        require(len(replicas) == 3 and len(counts) == 1, f"the replicas differ: {replicas}")
    cluster.unmount(volume.name)  # A new client has nothing cached.
    mount = cluster.mount(volume.name)
    require(all((mount / name).is_file() for name in names), "files are missing")


def grow(_: Run, volume: Volume) -> None:
    for count in (2, 3):
        _grow_to(volume, count)


def _grow_to(volume: Volume, count: int) -> None:
    def have_grown() -> bool:
        # The master may have added partitions since the volume was filled.
        records = volume.masters.get("/client/partitions", name=volume.name)["DataPartitions"]
        return all(len(record["Hosts"]) == record["ReplicaNum"] == count for record in records)

    with _checked(volume, count):
        volume.update(replicaNum=count)
        _until(volume, f"{count} replicas", have_grown)


def _any_is_registered(cluster: Cluster) -> bool:
    return bool(cluster.masters.data_node_ids().keys() & EMPTY_DATA_NODES)


def _until(volume: Volume, what: str, holds: Callable[[], bool]) -> None:
    started = time.monotonic()
    try:
        wait_for(what, lambda: holds() and not volume.masters.get("/moves"), DONE_WITHIN_S, 2)
    finally:
        say(f"{volume.name}: waited {time.monotonic() - started:.0f} s for {what}")


@contextlib.contextmanager
def duty_on(cluster: Cluster, duty: str) -> Iterator[None]:
    code, output = cluster.ctl("autopilot", "set", duty, "on", "--wait", "1m")
    require(code == 0, output)
    try:
        yield
    finally:
        say(cluster.ctl("autopilot")[1])
        cluster.ctl("autopilot", "set", duty, "advise")


@contextlib.contextmanager
def _checked(volume: Volume, replicas: int, may_fail: bool = False) -> Iterator[None]:
    """Writes all the time, then compares the replicas and reads everything from each."""
    problems, workload = Problems(), volume.workload
    errors_before, started = len(workload.errors), time.monotonic()
    with workload.running():
        time.sleep(5)
        yield
        time.sleep(5)
    count, pause_s = workload.acknowledged_between(started, time.monotonic())
    failed = len(workload.errors) - errors_before
    say(f"{volume.name}: {count} overwrites, longest pause {pause_s:.0f} s, {failed} failed writes")
    hosts = volume.hosts()
    problems.check(count, "no overwrite was acknowledged")
    problems.check(may_fail or not failed, f"writes failed: {workload.errors[-3:]}")
    problems.check(len(hosts) == replicas, f"the hosts are {hosts}")
    difference = volume.difference(hosts)
    problems.check(not difference, str(difference))
    misread = volume.misread_blocks(hosts, set(hosts))
    problems.check(not misread, f"{misread} blocks were read wrongly")
    problems.conclude()
