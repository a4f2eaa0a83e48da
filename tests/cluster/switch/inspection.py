"""`cfs-master inspect` beside Go masters."""

import codecs
import itertools
import json
import re
import time
from collections import Counter
from collections.abc import Callable

from .. import api, disks
from ..api import Json
from ..move import Move
from ..processes import MASTERS, OWNER
from ..verdict import require, say, wait_for
from ..volume import Volume
from ..workload import BLOCK
from .program import Program

# Checked against v3.5.3's handlers.
READS = {
    *("/admin/getCluster", "/admin/getClusterValue", "/get/raftStatus", "/topo/get"),
    *("/nodeSet/list", "/vol/list", "/admin/getVol", "/client/partitions"),
    *("/client/metaPartitions", "/dataNode/get", "/metaNode/get", "/disk/detail"),
    *("0x07", "0x09", "0x15", "0x17", "0x44", "0x10", "0x11", "0x16"),
}
SERVED = "127.0.0.40:17010"


def quiet(volume: Volume) -> None:
    """Nothing is reported while clients write and volumes are created."""
    names = (f"new{n}" for n in range(6))

    def create() -> None:
        if name := next(names, None):
            volume.masters.get("/admin/createVol", name=name, owner=OWNER, capacity=10, dpCount=1)

    time.sleep(60)  # Nodes list an extent only a minute after its last append.
    with volume.workload.running():
        report = _inspect(volume, create)
    problems = [it for it in report["Health"]["Problems"] if it["Code"] != "AUTOPILOT_ADVICE"]
    is_quiet = report["Fsck"]["Ok"] and report["Scrub"]["Ok"] and not report["Obstacles"]
    problems += report["UnreachedMetaNodes"]
    require(is_quiet and not problems, f"a false alarm: {report}")
    require(report["Scrub"]["Ended"][0]["BytesRead"] >= 3 * volume.layout.size, str(report))


def stale(volume: Volume) -> None:
    """The Go master moves a partition under overwrites. The findings must match the disks."""
    wait_for("a cut raft log", lambda: all(map(volume.log_is_cut, volume.hosts())), 900, 2)
    move = Move(volume)
    with volume.workload.running():
        move.start()
        move.wait()
        time.sleep(5)
    findings = _inspect(volume, lambda: None)["Scrub"]["Findings"]
    (new,) = set(volume.hosts()) - set(move.old_hosts)
    replicas = [volume.replica(host) for host in (move.old_hosts[0], new)]
    on_disk = set()
    for extent in disks.extent_sizes(replicas[0]):
        right, copy = (disks.read_extent(replica, extent) for replica in replicas)
        pages = (slice(at, at + BLOCK) for at in range(0, min(len(right), len(copy)), BLOCK))
        wrong = (it for it in pages if right[it] != copy[it] and any(right[it]) and any(copy[it]))
        on_disk |= {(volume.partition, extent, it.start) for it in itertools.islice(wrong, 1)}
    found = {(it["PartitionID"], it["Extent"], it["Offset"] // BLOCK * BLOCK) for it in findings}
    say(f"{disks.compare(replicas)}; inspect found {findings}")
    require(on_disk, "the Go master's move has left no stale block")
    require(found == on_disk, f"the first stale blocks on disk are {on_disk}")
    require(all(new in it["Nodes"] for it in findings), f"{new} is not named")


def serve(volume: Volume) -> None:
    """The view follows the loss of a node, and then that of the Go leader."""
    cluster, (first, second, _) = volume.cluster, volume.hosts()

    def is_measured() -> bool:
        """Nodes measure a partition every one or two minutes."""
        return all(it["UsedSize"] >= volume.layout.size for it in volume.record()["Replicas"])

    wait_for("the partition's size", is_measured, 200, 2)
    inspect = Program(cluster.root, "inspect", MASTERS[0], "--serve", SERVED)

    def ctl(code: int, *words: str) -> str:
        return Program(cluster.root, "ctl", "--addr", SERVED, *words).ends(code)

    def shows(code: str) -> None:
        wait_for(code, lambda: code in str(api.get(SERVED, "/health", format="json")), 150, 2)

    try:
        inspect.expect("== Takeover")
        say(inspect.said())
        verdict = ctl(0, "ok-to-stop", second, "--allow-failed-writes")
        require(" s old" in verdict, "no age of the evidence")
        for thing in ("node", "disk", "volume", "partition", "move", "master"):
            ctl(0, thing, "list")
        loss = "--lose", f"node={first}", "--set", "heal=on", "--json"
        rehearsal = json.loads(Program(cluster.root, "rehearse", "--addr", SERVED, *loss).ends(0))
        say(f"rehearsed: {rehearsal}")
        require(rehearsal["BytesMoved"] >= volume.layout.size, "the rehearsal moves too few bytes")
        cluster.kill(first)
        ctl(1, "ok-to-stop", second)
        shows("NODE_DOWN")
        one, other = (it for it in MASTERS if it != volume.masters.leader())
        cluster.kill(one)
        ctl(1, "ok-to-stop", other)
        cluster.start(one)
        cluster.kill(volume.masters.leader())
        shows("MASTER_DOWN")
        say(ctl(1, "health"))
    finally:
        inspect.process.kill()
        cluster.restore()


def _inspect(volume: Volume, meanwhile: Callable[[], None]) -> Json:
    """The report of a deep inspection. All that it writes to a socket must be a read."""
    root = volume.cluster.root
    calls = "trace=write,writev,sendto,sendmsg"
    strace = ["strace", "-f", "--seccomp-bpf", "-yy", "-s64", "-e", calls, "-o", f"{root}/sent"]
    inspect = Program(root, "inspect", MASTERS[0], "--deep", "--json", under=strace)
    deadline = time.monotonic() + 600
    while inspect.process.poll() is None:
        require(time.monotonic() < deadline, f"inspect does not end: {inspect.said()}")
        meanwhile()
        time.sleep(4)
    sent: Counter[str] = Counter()
    for text in re.findall(r'<TCP[^"]*"((?:\\.|[^"])*)"', (root / "sent").read_text()):
        data = codecs.decode(text, "unicode_escape")
        sent[f"{ord(data[2]):#04x}" if data[0] == "\xff" else re.split("[ ?]", data)[1]] += 1
    say(f"inspect sent {dict(sent)}")
    require(sent and sent.keys() <= READS, f"inspect sent {sent.keys() - READS}")
    return json.loads(inspect.ends(0, 1).splitlines()[-1])
