"""The manual's rolling restart, and its way back from an old backup, under a writing mount."""

import os
import shutil
import time

from .. import api
from ..processes import (
    AUTH_KEY,
    DATA_NODES,
    LATE_DATA_NODE,
    MASTERS,
    META_NODES,
    OWNER,
    Cluster,
    status_address,
)
from ..run import Run
from ..verdict import Problems, Unavailable, require, say, wait_for
from ..volume import MIB, Volume


def rolling(run: Run, volume: Volume) -> None:
    problems, began = Problems(), time.monotonic()
    with volume.workload.running():
        _restart_in_turn(run.cluster, volume, META_NODES + DATA_NODES, problems)
    count, pause_s = volume.workload.acknowledged_between(began, time.monotonic())
    say(f"rolling: {count} overwrites, longest pause {pause_s:.1f} s")
    check_bytes(volume, problems)
    problems.conclude()


def old_backup(run: Run, volume: Volume) -> None:
    """After the backup volumes come and go, a name is used again, a node joins, a replica moves."""
    cluster, problems = run.cluster, Problems()
    backup = cluster.root / "old.backup.gz"
    for name in ("gone", "again"):
        _create(cluster, name)
    _delete(cluster, "again")  # The backup has it marked as deleted.
    _succeed(cluster.command("backup", "--addr", cluster.masters.leader(), backup))

    with volume.workload.running():
        cluster.start(LATE_DATA_NODE)
        _delete(cluster, "gone")
        wait_for("the deletions", lambda: not {"gone", "again"} & _volumes(cluster), 180)
        files = {name: _create_with_file(cluster, name) for name in ("again", "later")}
        _move_to_late_node(volume)

        for master in MASTERS:
            cluster.kill(master)
            for name in ("wal", "store"):
                shutil.rmtree(cluster.directory(master) / name)
        config = cluster.directory(MASTERS[0]) / "config.json"
        _succeed(cluster.command("restore", "--from", backup, "-c", config))
        for address in [*MASTERS, LATE_DATA_NODE, META_NODES[0]]:
            cluster.kill(address)
            cluster.start(address)
        wait_for("a leading master", cluster.masters.leader, 90)
        _adopt(cluster, problems)
        _restart_in_turn(cluster, volume, [*META_NODES, *DATA_NODES, LATE_DATA_NODE], problems)

    for name, content in files.items():
        problems.check((cluster.mount(name) / "file").read_bytes() == content, f"{name} differs")
        cluster.unmount(name)
    cluster.unmount(volume.name)
    cluster.mount(volume.name)
    check_bytes(volume, problems)
    problems.check(LATE_DATA_NODE in volume.hosts(), "the move after the backup is not recorded")
    problems.check("gone" not in _volumes(cluster), "the deleted volume is back")
    code, said = cluster.ctl("fsck")
    problems.check(code == 0, f"fsck: {said}")
    problems.conclude()


def _adopt(cluster: Cluster, problems: Problems) -> None:
    code, said = cluster.ctl("adopt", "--yes")
    say(f"backup: adopt without decisions: {said}")
    advice = ("--owner again=", "--owner later=", "--drop gone")
    problems.check(code == 1 and all(word in said for word in advice), "decisions are not named")
    decisions = ("--owner", f"again={OWNER}", "--owner", f"later={OWNER}", "--drop", "gone")
    code, said = cluster.ctl("adopt", "--yes", *decisions)
    say(f"backup: adopt with decisions: {said}")
    if "restart those" in said:  # It started while a volume had no record.
        cluster.kill(META_NODES[0])
        cluster.start(META_NODES[0])
        code, said = cluster.ctl("adopt", "--yes")
    _succeed((code, said))


def _restart_in_turn(
    cluster: Cluster, volume: Volume, nodes: list[str], problems: Problems
) -> None:
    aside = _set_aside(cluster)
    terms = "--allow-failed-writes"  # The cluster is frozen, and a node can have all partitions.
    for node in nodes:
        _succeed(cluster.ctl("ok-to-stop", "--wait", node, terms))
        code, said = cluster.ctl("prepare-restart", node, terms)
        problems.check(code == 0, f"prepare-restart {node}: {said}")
        for what, hosts in _partitions(volume).items():
            left = [host for host in hosts if host != node and _has_loaded(host, *what)]
            problems.check(len(left) * 2 > len(hosts), f"without {node}, {what} is left on {left}")
        cluster.kill(node)
        cluster.start(node)
    _succeed(cluster.ctl("ok-to-stop", "--wait", "--dry-run", nodes[-1], terms))
    for what, hosts in _partitions(volume).items():
        problems.check(all(_has_loaded(host, *what) for host in hosts), f"{what} is not loaded")
    problems.check(_set_aside(cluster) <= aside, f"set aside: {_set_aside(cluster) - aside}")


def _partitions(volume: Volume) -> dict[tuple[str, int], list[str]]:
    data = volume.masters.get("/client/partitions", name=volume.name)["DataPartitions"]
    meta = volume.masters.get("/client/metaPartitions", name=volume.name)
    return {("data", p["PartitionID"]): p["Hosts"] for p in data} | {
        ("meta", p["PartitionID"]): p["Members"] for p in meta
    }


def _has_loaded(host: str, kind: str, partition: int) -> bool:
    """By the node's own word."""
    try:
        if kind == "data":
            return not api.get(status_address(host), "/raftStatus", 5, raftID=partition)["Stopped"]
        return bool(api.get(status_address(host), "/getPartitionById", 5, pid=partition))
    except Unavailable:
        return False


def _set_aside(cluster: Cluster) -> set[str]:
    nodes = [*META_NODES, *DATA_NODES, LATE_DATA_NODE]
    return {str(path) for node in nodes for path in cluster.directory(node).glob("*/expired_*")}


def check_bytes(volume: Volume, problems: Problems) -> None:
    misread = volume.workload.wrong_blocks(everything=True)
    say(f"{volume.name}: {len(volume.workload.errors)} writes failed, {len(misread)} wrong blocks")
    for error in volume.workload.errors[:3]:
        say(error)
    problems.check(volume.workload.overwrites, "no overwrite was acknowledged")
    problems.check(not misread, f"{len(misread)} blocks were read wrongly")


def _move_to_late_node(volume: Volume) -> None:
    def ask(route: str, addr: str) -> bool:
        return bool(volume.masters.get(route, 60, id=volume.partition, addr=addr))

    def has_added() -> bool:
        if LATE_DATA_NODE not in volume.hosts():
            ask("/dataReplica/add", LATE_DATA_NODE)
        return not volume.masters.get("/moves") and LATE_DATA_NODE in volume.hosts()

    old = volume.hosts()[-1]
    wait_for("a verified new replica", has_added, 400, 2)
    wait_for("the old one to go", lambda: ask("/dataReplica/delete", old), 120, 3)


def _create(cluster: Cluster, name: str) -> None:
    cluster.masters.get("/cluster/freeze", enable=False)
    cluster.masters.get("/admin/createVol", 60, name=name, owner=OWNER, capacity=100, dpCount=3)
    cluster.masters.get("/cluster/freeze", enable=True)


def _create_with_file(cluster: Cluster, name: str) -> bytes:
    _create(cluster, name)
    content = os.urandom(4 * MIB)
    with (cluster.mount(name) / "file").open("wb") as out:
        out.write(content)
        out.flush()
        os.fsync(out.fileno())
    cluster.unmount(name)
    return content


def _delete(cluster: Cluster, name: str) -> None:
    cluster.masters.get("/vol/delete", name=name, authKey=AUTH_KEY)


def _volumes(cluster: Cluster) -> set[str]:
    return {volume["Name"] for volume in cluster.masters.get("/vol/list", keywords="") or []}


def _succeed(done: tuple[int, str]) -> None:
    require(done[0] == 0, done[1])
