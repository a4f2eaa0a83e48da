"""`ctl status` names the cause of each failure, and its command helps."""

import contextlib
import json
import os
import shlex
import signal
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from ..api import Json
from ..processes import GIB, MASTERS, OWNER, Cluster, ip
from ..run import Run
from ..verdict import require, say, wait_for
from ..volume import MIB, Volume

RECOVERS_WITHIN_S = 180
SAMPLE_S = 20


def ctl(cluster: Cluster, *words: str) -> str:
    code, output = cluster.ctl(*words)
    require(code == 0, f"ctl {words} exited with {code}: {output}")
    return output


def _incidents(cluster: Cluster) -> list[Json]:
    return list(json.loads(ctl(cluster, "status", "--json"))["Health"]["Incidents"])


def told(cluster: Cluster, code: str, node: str) -> Json:
    """Waits for the incident, and prints what an operator sees."""

    def find() -> Json:
        return next((it for it in _incidents(cluster) if it["Code"] == code), None)

    wait_for(code, find, 120, 2)
    time.sleep(6)  # The next check of the partitions.
    say(ctl(cluster, "status"))
    incident, apart = find(), [it for it in _incidents(cluster) if "PARTITION" in it["Code"]]
    require(
        incident["Nodes"] == [node] and not apart, f"{node} is not the cause: {incident} {apart}"
    )
    return incident


def failures(run: Run, volume: Volume) -> None:
    cluster, node = run.cluster, volume.hosts()[1]
    cluster.kill(node)
    told(cluster, "NODE_DOWN", node)
    listed = ctl(cluster, "files", "--node", ip(node), "--volume", volume.name)
    require(f"degraded\t{volume.name}\t/0\n" in listed, f"files lists {listed}")

    other = cluster.directory(node) / "other"
    other.mkdir()
    cluster.start(node, disks=[f"{other}:{GIB}"])
    ctl(cluster, *shlex.split(told(cluster, "DISK_BROKEN", node)["Command"])[2:])
    require(node not in volume.hosts() and not volume.difference(volume.hosts()), "not rebuilt")
    cluster.kill(node)
    cluster.restore()
    ctl(cluster, "disk", "undrain", node, str(cluster.directory(node) / "disk"))

    _lose_quorum(cluster)
    events = ctl(cluster, "events", "--about", ip(node))
    say(events)
    kinds = ["node-down", "node-up", "disk-failed", "request", "move-begun", "move-done"]
    require(all(kind in events for kind in kinds), f"the events lack one of {kinds}")


def _lose_quorum(cluster: Cluster) -> None:
    leader = cluster.masters.leader()
    frozen = next(it for it in MASTERS if it != leader)
    cluster.running[frozen].send_signal(signal.SIGSTOP)
    cluster.kill(leader)
    began = time.monotonic()
    code, output = cluster.command("ctl", "--addr", ",".join(MASTERS), "status")
    say(f"without a quorum, after {time.monotonic() - began:.1f} s:\n{output}")
    require(code == 2 and "1 of 3 can vote" in output and "Last known" in output, "not explained")
    cluster.kill(frozen)
    cluster.restore()


def slow_node(run: Run, _: Volume) -> None:
    cluster = run.cluster
    ctl(cluster, "settings", "set", "DisableAutoAllocate", "false")
    shape = ["--owner", OWNER, "--capacity", "1T", "--option", "dpCount=10"]
    ctl(cluster, "volume", "create", "busy", *shape)
    ctl(cluster, "autopilot", "set", "slow", "on")
    mount = cluster.mount("busy")
    hosts = cluster.masters.get("/client/partitions", name="busy")["DataPartitions"][0]["Hosts"]
    usual = [files_written(mount) for _ in range(4)][-1]
    top = json.loads(ctl(cluster, "top", "--json"))["Volumes"][0]
    require(top["Name"] == "busy" and top["Writes"] > 0, f"the busiest volume is {top}")
    say(ctl(cluster, "top", "--count", "3"))
    with _stuttering(cluster.running[hosts[0]]):
        began, rates = time.monotonic(), {}
        while (at := round(time.monotonic() - began)) <= RECOVERS_WITHIN_S:
            rates[at] = files_written(mount)
        say(f"slow: {usual} files in {SAMPLE_S} s; from these seconds on: {rates}")
        told(cluster, "NODE_SLOW", hosts[0])
    require(min(rates.values()) < usual / 2, "the client did not notice the slow node")
    require(rates[max(rates)] >= 0.8 * usual, "the client has not recovered")
    wait_for("its recovery", lambda: "steered-back" in ctl(cluster, "events"), 200, 5)
    say(ctl(cluster, "events", "--about", hosts[0]))
    cluster.unmount("busy")
    ctl(cluster, "autopilot", "set", "slow", "advise")
    ctl(cluster, "settings", "set", "DisableAutoAllocate", "true")


def files_written(mount: Path) -> int:
    deadline, count = time.monotonic() + SAMPLE_S, 0
    while time.monotonic() < deadline:
        with (mount / f"{deadline}-{count}").open("wb") as file:
            file.write(bytes(2 * MIB))
            file.flush()
            os.fsync(file.fileno())
        count += 1
        time.sleep(0.2)
    return count


@contextlib.contextmanager
def _stuttering(process: subprocess.Popen[bytes]) -> Iterator[None]:
    """The process is stopped for 2 s of every 3."""
    done = threading.Event()

    def stutter() -> None:
        while not done.wait(1):
            process.send_signal(signal.SIGSTOP)
            time.sleep(2)
            process.send_signal(signal.SIGCONT)

    thread = threading.Thread(target=stutter)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
