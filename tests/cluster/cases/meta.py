"""A meta replica moves while a mount creates files."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from ..api import Json
from ..run import Run
from ..verdict import Failure, Problems, comes_true, say, wait_for
from ..volume import Volume


def decommission(run: Run, volume: Volume) -> None:
    """Moves the partition of the root directory, which holds the entry of every file."""
    masters, problems = volume.masters, Problems()
    partitions = masters.get("/client/metaPartitions", name=volume.name)
    partition = min(partitions, key=lambda p: p["Start"])["PartitionID"]

    def record() -> Json:
        return masters.get("/metaPartition/get", id=partition)

    old_hosts = record()["Hosts"]
    source = old_hosts[-1]
    host_counts = {len(old_hosts)}
    stop = threading.Event()
    pool = ThreadPoolExecutor()
    creator = pool.submit(_create_files, volume.workload.mount, stop)

    def has_moved() -> bool:
        now = record()
        host_counts.add(len(now["Hosts"]))
        if not request.done():
            return False
        if error := request.exception():
            raise Failure(str(error))
        under_way = not run.cluster.is_go and any(
            move["Kind"] != "dp" for move in masters.get("/moves", id=partition) or []
        )
        return source not in now["Hosts"] and not now["IsRecover"] and not under_way

    try:
        time.sleep(5)
        started = time.monotonic()
        path = "/metaPartition/decommission"
        request = pool.submit(masters.get, path, 300, id=partition, addr=source)
        wait_for("the meta replica to move", has_moved, 420, 0.005)
        took_s = time.monotonic() - started
        time.sleep(3)
    finally:
        stop.set()
        pool.shutdown(wait=False)
    names = creator.result(120)
    say(f"meta: the move took {took_s:.1f} s; {len(names)} files were created")

    hosts = record()["Hosts"]
    problems.check(min(host_counts) >= 3, f"the partition had only {min(host_counts)} hosts")
    problems.check(len(hosts) == 3, f"the hosts are {hosts}")
    for host in set(hosts) - set(old_hosts):
        _make_leader(volume, partition, host)
    run.cluster.unmount(volume.name)  # A new client has nothing cached.
    mount = run.cluster.mount(volume.name)
    missing = [name for name in names if not (mount / name).is_file()]
    problems.check(not missing, f"{len(missing)} files are missing: {missing[:3]}")
    problems.conclude()


def _create_files(mount: Path, stop: threading.Event) -> list[str]:
    names: list[str] = []
    while not stop.wait(0.01):
        name = f"created-{len(names)}"
        (mount / name).touch(exist_ok=False)
        names.append(name)
    return names


def _make_leader(volume: Volume, partition: int, host: str) -> None:
    def leads() -> bool:
        replicas = volume.masters.get("/metaPartition/get", id=partition)["Replicas"]
        return any(replica["IsLeader"] and replica["Addr"] == host for replica in replicas)

    def takes_over() -> bool:
        volume.masters.get("/metaPartition/changeleader", id=partition, addr=host)
        return comes_true(leads, 15)

    wait_for(f"{host} to lead meta partition {partition}", takes_over, 90)
