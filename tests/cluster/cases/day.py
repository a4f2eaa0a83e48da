"""A day's work with `ctl` alone, as the manual describes it, under a writing mount."""

import json
import shutil
import time

from ..api import Json
from ..processes import MASTERS, NEW_DATA_NODE, Cluster
from ..run import Run
from ..verdict import Problems, require, say, wait_for
from ..volume import Volume
from .restarts import check_bytes


def work(run: Run, volume: Volume) -> None:
    cluster, problems = run.cluster, Problems()
    # Meta nodes report the whole machine's memory, and a drain takes no target above this share.
    cluster.masters.get("/admin/setConfig", metaNodeMemoryLowPer=0.7)
    cluster.masters.get("/cluster/freeze", enable=False)  # A restart may need other partitions.
    errors_before = len(volume.workload.errors)
    with volume.workload.running():
        cluster.start(NEW_DATA_NODE)
        wait_for("the new node", lambda: NEW_DATA_NODE in _up(cluster), 120)
        _drain(cluster, _replica(cluster, volume, "data")["Node"])
        _replace_disk(cluster, _replica(cluster, volume, "data"))
        _drain(cluster, _replica(cluster, volume, "meta")["Node"])
        _replace_master(cluster, MASTERS[0])
        _restart_everything(cluster)
        _back_up_and_restore(cluster)
    _ctl(cluster, "scrub", volume.name, "--deep", "--wait")
    _ctl(cluster, "status")
    check_bytes(volume, problems)
    problems.check(len(volume.workload.errors) == errors_before, "writes have failed")
    cluster.masters.get("/cluster/freeze", enable=True)
    problems.conclude()


def _command(cluster: Cluster, *words: str) -> None:
    began = time.monotonic()
    code, said = cluster.command(*words)
    say(f"day: {' '.join(words)} ({time.monotonic() - began:.0f} s)\n{said}")
    require(code == 0, f"exit code {code}")


def _ctl(cluster: Cluster, *words: str) -> None:
    _command(cluster, "ctl", *words, "--addr", ",".join(MASTERS))


def _read(cluster: Cluster, *words: str) -> Json:
    return json.loads(cluster.ctl(*words, "--json")[1])


def _up(cluster: Cluster) -> list[str]:
    return [
        it["Addr"] for it in _read(cluster, "node", "list") if it["State"] == "up" and it["Total"]
    ]


def _replica(cluster: Cluster, volume: Volume, kind: str) -> Json:
    listed = _read(cluster, "partition", "list", "--volume", volume.name)["Partitions"]
    return next(it for it in listed if it["Kind"] == kind)["Replicas"][0]


def _wipe(cluster: Cluster, address: str, *directories: str) -> None:
    cluster.kill(address)
    for name in directories:
        shutil.rmtree(cluster.directory(address) / name, ignore_errors=True)


def _drain(cluster: Cluster, node: str) -> None:
    _ctl(cluster, "node", "drain", node)
    _ctl(cluster, "node", "undrain", node, "--yes")
    wait_for(
        "the rollback of the cancelled moves",
        lambda: "retry when" not in cluster.ctl("node", "drain", node, "--dry-run")[1],
        300,
    )
    _ctl(cluster, "node", "drain", node, "--wait")
    _wipe(cluster, node, "disk", "meta", "raft")


def _replace_disk(cluster: Cluster, replica: Json) -> None:
    node, disk = replica["Node"], replica["Disk"]
    _ctl(cluster, "disk", "drain", node, disk, "--wait")
    _ctl(cluster, "prepare-restart", node, "--wait")
    _wipe(cluster, node, "disk")
    cluster.start(node)
    _ctl(cluster, "ok-to-stop", node, "--wait", "--dry-run")
    _ctl(cluster, "disk", "undrain", node, disk)
    _ctl(cluster, "node", "show", node)
    wait_for(
        "the new disk",
        lambda: _read(cluster, "node", "show", node)["Why"]["State"] == "accepts new partitions",
        120,
    )


def _replace_master(cluster: Cluster, master: str) -> None:
    _wipe(cluster, master, "wal", "store")
    _ctl(cluster, "master", "remove", master, "--yes")
    cluster.start(master)
    _ctl(cluster, "master", "add", str(MASTERS.index(master) + 1), master, "--wait")


def _restart_everything(cluster: Cluster) -> None:
    nodes = _up(cluster)
    for node in nodes:
        _ctl(cluster, "prepare-restart", node, "--wait")
        cluster.kill(node)
        cluster.start(node)
    _ctl(cluster, "ok-to-stop", nodes[-1], "--wait", "--dry-run", "--allow-failed-writes")
    for master in MASTERS:
        cluster.kill(master)
        cluster.start(master)
        _ctl(cluster, "master", "list", "--wait")


def _back_up_and_restore(cluster: Cluster) -> None:
    backup, config = cluster.root / "day.backup.gz", cluster.directory(MASTERS[0]) / "config.json"
    _command(cluster, "backup", str(backup), "--addr", ",".join(MASTERS))
    for master in MASTERS:
        _wipe(cluster, master, "wal", "store")
    _command(cluster, "restore", "--from", str(backup), "-c", str(config))
    for master in MASTERS:
        cluster.start(master)
    _ctl(cluster, "master", "list", "--wait")
    _ctl(cluster, "adopt", "--yes")
