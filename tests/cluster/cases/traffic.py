"""The bytes that masters receive for a move and for a deep scrub, without and with verifiers."""

import contextlib
import subprocess
import time
from collections.abc import Callable, Iterator

from .. import api
from ..move import MOVE_S_MAX, Move
from ..packets import TINY_EXTENTS
from ..processes import DATA_NODES, MASTERS, Cluster, status_address
from ..run import Run
from ..verdict import Problems, require, say, wait_for
from ..verifiers import MASTER_GID, meter, start_verifier
from ..volume import MIB, Volume
from .incidents import ctl

# A node computes the CRCs of a new replica after about 11 minutes.
CRCS_WITHIN_S = 780
Work = Callable[[Volume], int]  # Returns the bytes that it has moved or compared.


def side_by_side(run: Run, volume: Volume) -> None:
    cluster, problems = run.cluster, Problems()
    wait_for("the nodes to compute their CRCs", lambda: _have_crcs(volume), 1200)
    rows: list[tuple[str, Work, bool, float]] = [
        ("move under overwrites", _move, False, 5),
        ("move under overwrites", _move, True, 5),
        ("deep scrub", _scrub, False, 105),
        ("deep scrub", _scrub, True, 0.2),
    ]
    with meter() as received:
        cluster.master_gid = MASTER_GID
        for master in MASTERS:
            cluster.kill(master)
        cluster.restore()
        for name, work, has_verifiers, percent_max in rows:
            with _verifiers(cluster) if has_verifiers else contextlib.nullcontext():
                before, began = received(), time.monotonic()
                size = work(volume)
                got, took = received() - before, time.monotonic() - began
            line = (
                f"{name} {'with' if has_verifiers else 'without'} verifiers: {size // MIB} MiB in"
                f" {took:.0f} s, {got / MIB:.1f} MiB into the masters ({100 * got / size:.2f} %)"
            )
            say(line)
            problems.check(0 < 100 * got <= percent_max * size, line)
    _scrub_on_a_full_link(volume, problems)
    difference = volume.difference(volume.hosts())
    problems.check(not difference, f"at the end, {difference}")
    problems.conclude()


def _have_crcs(volume: Volume) -> bool:
    time.sleep(5)
    hosts = map(status_address, volume.hosts())
    lists = [api.get(host, "/partition", 5, id=volume.partition)["extents"] for host in hosts]
    normal = [it for each in lists for it in each if it["fileId"] not in TINY_EXTENTS]
    return all(it["Crc"] for it in normal if it["size"])


@contextlib.contextmanager
def _verifiers(cluster: Cluster) -> Iterator[None]:
    def are_used() -> bool:
        rows = cluster.masters.get("/verifier/list")
        return not any(it["Error"] for it in rows if it["Node"] in DATA_NODES)

    ctl(cluster, "verifier", "enable")
    key = cluster.root / "verifier.key"
    key.write_text(ctl(cluster, "verifier", "key"))
    running = [start_verifier(cluster.programs.master, node, key) for node in DATA_NODES]
    try:
        wait_for("the verifiers", are_used, 60)
        yield
        say(ctl(cluster, "verifier", "list"))
    finally:
        for process in running:
            process.kill()
            process.wait()
        ctl(cluster, "verifier", "disable")


def _move(volume: Volume) -> int:
    """One file in a hundred is overwritten, but none while the new replica takes its snapshot.

    Masters read each changed extent four times: twice on the copy, and on two old replicas.
    The limit is for 1 % of the extents, so nothing is appended.
    """
    workload, move, files = volume.workload, Move(volume), volume.workload.files
    workload.files = files[::100]
    move.start()
    wait_for("the copy", lambda: move.status().get("Phase") == "repairing", MOVE_S_MAX)
    with workload.running(appends=False):
        move.wait(MOVE_S_MAX + CRCS_WITHIN_S)
    workload.files = files
    require(move.source not in volume.hosts(), f"the move has failed: {move.result}")
    require(move.result["Proof"] == "bytes", f"no overwrite has met the copy: {move.result}")
    return volume.bytes_on(volume.hosts()[-1])


def _scrub(volume: Volume) -> int:
    ctl(volume.cluster, "scrub", "--partition", str(volume.partition), "--deep", "--wait")
    return sum(map(volume.bytes_on, volume.hosts()))


def _scrub_on_a_full_link(volume: Volume, problems: Problems) -> None:
    """All masters and nodes share 1 Gbit/s, and only the limit of each master is left."""

    def outages() -> tuple[int, int]:
        term = volume.masters.get("/get/raftStatus")["Term"]
        return term, ctl(volume.cluster, "events", "--json").count('-down"')

    ctl(volume.cluster, "scrub", "--scrub-mib", "5000", "--disk-mib", "5000")
    link = ["dev", "lo", "root", "tbf", "rate", "1gbit", "burst", "1mb", "latency", "100ms"]
    subprocess.run(["tc", "qdisc", "add", *link], check=True)
    try:
        before, began = outages(), time.monotonic()
        rate = _scrub(volume) / MIB / (time.monotonic() - began)
        say(f"deep scrub on 1 Gbit/s: {rate:.0f} MiB/s")
        problems.check(outages() == before, "the scrub has caused an election or an outage")
    finally:
        subprocess.run(["tc", "qdisc", "delete", *link], check=True)
        ctl(volume.cluster, "scrub", "--scrub-mib", "100", "--disk-mib", "150")
