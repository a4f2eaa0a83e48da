"""Behaviours that depend on a node's machine or its surroundings, as scripts like `behaviours`.

The stand-ins show these only on an order of the simulation, so the scripts run on real nodes alone.
"""

import contextlib
import ctypes
import json
import os
import signal
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

from . import api
from .api import Json
from .behaviours import NORMAL, SIZES, Observations
from .packets import OK, Op, Request, exchange
from .processes import DATA_NODES, MASTERS, META_NODES, OWNER, Cluster
from .scratch import Replica, Scratch, encode
from .verdict import Unavailable, comes_true, require, wait_for

SYS_CACHESTAT = 451
SLOW_SOURCE = "127.0.0.40", 17310
META_VOLUME = "snapshots"
# A meta node stores a changed partition every 300 s, and cuts its log up to the previous store.
META_LOG_CUT_S = 640


def dirty_pages(path: Path) -> int:
    """The pages of a file that a power loss would lose."""
    whole, stat = (ctypes.c_uint64 * 2)(), (ctypes.c_uint64 * 5)()
    with path.open("rb") as file:
        code = ctypes.CDLL(None).syscall(SYS_CACHESTAT, file.fileno(), whole, stat, 0)
    require(code == 0, "cachestat failed: it needs Linux 6.5")
    return int(stat[1])


def unsynced_writes(cluster: Cluster, s: Scratch) -> Observations:
    def file(replica: Replica, name: object) -> Path:
        disk = cluster.directory(replica.address) / "disk"
        return next(disk.glob(f"datapartition_{replica.partition}_*")) / str(name)

    def stores_only_the_index() -> bool:
        os.sync()
        s.overwrite(NORMAL)
        index, path = s.settle(), file(s.first, "APPLY")
        wait_for("the index", lambda: path.exists() and int(path.read_text()) >= index, 25, 0.1)
        return not dirty_pages(path) and dirty_pages(file(s.first, NORMAL)) > 0

    # Other processes can make the kernel write the page early.
    yield "only an overwrite's index is on disk", comes_true(stores_only_the_index, 60), True
    s.create_new(as_first_host=False)
    s.new.copy(s.first, SIZES)
    yield "the copy is complete", s.new.size_up_to(NORMAL), sum(SIZES.values())
    yield "the copy is on disk", dirty_pages(file(s.new, NORMAL)) == 0, False


def slow_copy(_: Cluster, s: Scratch) -> Observations:
    """The target reads through a relay that holds each connection."""

    def forward(source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                sink.sendall(data)

    s.create_new(as_first_host=False)
    slow = replace(s.first, address="{}:{}".format(*SLOW_SOURCE))
    with contextlib.ExitStack() as sockets:
        relay = sockets.enter_context(socket.create_server(SLOW_SOURCE))
        relay.settimeout(2)
        held = []
        for _order in range(2):
            with contextlib.suppress(Unavailable):
                s.new.copy(slow, {NORMAL: SIZES[NORMAL]}, timeout_s=2)
        with contextlib.suppress(TimeoutError):
            while True:
                target = sockets.enter_context(relay.accept()[0])
                target.settimeout(0.2)
                with contextlib.suppress(TimeoutError):  # A pool opens spare connections.
                    held.append((target, target.recv(1 << 16)))
        yield "reads of the extent after two orders", len(held), 2
        yield "bytes copied when the orders timed out", s.new.size_up_to(NORMAL), 0
        host, port = s.first.address.split(":")
        for target, request in held[:1]:
            source = sockets.enter_context(socket.create_connection((host, int(port)), 5))
            source.sendall(request)
            threading.Thread(target=forward, args=(source, target), daemon=True).start()
        goes_on = comes_true(lambda: s.new.size_up_to(NORMAL) == SIZES[NORMAL], 10)
        yield "the copy goes on without its caller", goes_on, True


def cut_meta_log(cluster: Cluster) -> threading.Thread:
    """Prepares `unstored_snapshot`, which must wait for the thread."""

    def write() -> None:
        for number in range(META_LOG_CUT_S // 5):
            (point / str(number)).mkdir()
            time.sleep(5)
        cluster.unmount(META_VOLUME)

    cluster.masters.get("/admin/createVol", 60, name=META_VOLUME, owner=OWNER, capacity=10)
    point = cluster.mount(META_VOLUME)
    thread = threading.Thread(target=write, daemon=True)
    thread.start()
    return thread


def unstored_snapshot(cluster: Cluster, _: Scratch) -> Observations:
    partitions = cluster.masters.get("/client/metaPartitions", name=META_VOLUME)
    root = min(partitions, key=lambda it: it["Start"])
    partition, hosts = root["PartitionID"], root["Members"]
    (target,) = set(META_NODES) - set(hosts)

    def load(address: str) -> Json:
        task = encode({"Request": {"PartitionID": partition}})
        (reply,) = exchange(address, Request(Op.LOAD_META_PARTITION, partition, body=task))
        return json.loads(reply.body) if reply.code == OK else None

    def complete() -> Json:
        new = load(target)
        is_equal = new and all(new[key] == old[key] for key in ("InodeCount", "DentryCount"))
        return new if is_equal and new["ApplyID"] >= old["ApplyID"] else None

    def is_restoring(replica: Json) -> bool:
        return bool(replica["RaftInfo"]["RaftStatus"]["RestoringSnapshot"])

    old = load(hosts[0])
    with ThreadPoolExecutor() as pool:
        path = "/metaPartition/decommission"
        pool.submit(cluster.masters.get, path, 120, id=partition, addr=hosts[-1])
        new = wait_for("the new replica's counts", complete, 60, 0.01)
        yield "it is still restoring when its counts are right", is_restoring(new), True
        yield "it is stored later", comes_true(lambda: not is_restoring(load(target)), 60), True


def hanging_report(cluster: Cluster, _: Scratch) -> Observations:
    """A node reports to the master that has last responded to it, which need not be the leader."""
    down: set[str] = set()
    late_s = [_freeze_as_leader(cluster, master, down) for master in MASTERS]
    yield "a report hangs for 30 s", max(late_s) > 30, True
    yield "health reports nodes as down", bool(down), False


def _freeze_as_leader(cluster: Cluster, silent: str, down: set[str]) -> float:
    """Returns after how many seconds the next leader has all reports. `down` gets false alarms."""
    other = next(it for it in MASTERS if it != silent)
    late_s: dict[str, float] = {}

    def leads() -> bool:
        if not cluster.is_go and cluster.masters.leader() != silent:
            cluster.ctl("master", "transfer-leader", silent)
        return cluster.is_go or cluster.masters.leader() == silent

    def all_report() -> bool:
        for node in set(DATA_NODES) - set(late_s):
            # A ping makes a node active too, but its size is 1 until it has reported.
            if api.get(other, "/dataNode/get", 2, addr=node)["TotalWeight"] > 1:
                late_s[node] = time.monotonic() - stopped
        if not cluster.is_go:
            problems = api.get(other, "/health", 2, format="json")["Problems"]
            down.update(it["Code"] for it in problems if it["Code"] == "NODE_DOWN")
        return len(late_s) == len(DATA_NODES)

    wait_for(f"{silent} to lead", leads, 60)
    cluster.running[silent].send_signal(signal.SIGSTOP)
    stopped = time.monotonic()
    try:
        wait_for("the reports of all data nodes", all_report, 120)
    finally:
        cluster.running[silent].send_signal(signal.SIGCONT)
    return max(late_s.values())


SCRIPTS = [unsynced_writes, slow_copy, unstored_snapshot, hanging_report]
