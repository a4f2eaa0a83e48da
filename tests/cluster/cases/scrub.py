"""The scrubber finds damage that was done on disk, and nothing else."""

import os
import re
import time

from .. import disks
from ..api import Json
from ..move import MOVE_S_MAX, history
from ..packets import TINY_EXTENTS
from ..run import Run
from ..verdict import Problems, require, say, wait_for
from ..volume import MIB, Volume
from .incidents import ctl, told

FLIPPED_OFFSET = MIB + 100
FLIPPED_SIZE = 16
# Longer than a node hides an appended extent, so that scrubs meet extents of every age.
UNDER_WRITES_S = 90


def no_false_alarm(run: Run, volume: Volume) -> None:
    problems, count = Problems(), 0
    with volume.workload.running():
        deadline = time.monotonic() + UNDER_WRITES_S
        while time.monotonic() < deadline and not problems.found:
            for depth in ([], ["--deep"]):
                code, output = run.cluster.ctl("scrub", volume.name, "--wait", *depth)
                problems.check(code == 0, f"scrub {depth} exited with {code}: {output}")
                count += 1
            time.sleep(1)
    say(f"scrub-writes: {count} scrubs under overwrites, appends and deletions")
    problems.check(not _findings(volume), f"findings: {_findings(volume)}")
    problems.conclude()


def flipped_bytes(run: Run, volume: Volume) -> None:
    victim = volume.hosts()[1]
    extent = _extents_by_size(volume, victim)[0]
    with (volume.replica(victim) / str(extent)).open("r+b") as file:
        file.seek(FLIPPED_OFFSET)
        flipped = bytes(byte ^ 0xFF for byte in file.read(FLIPPED_SIZE))
        file.seek(FLIPPED_OFFSET)
        file.write(flipped)
    volume.make_leader(victim)
    _find_and_repair(run, volume, victim, extent, "differs", ["--deep"])


def removed_file(run: Run, volume: Volume) -> None:
    """One extent file goes while the node is down, which looks like a deletion and proves nothing.

    Another goes after its start, before it is opened: the node then lists an extent that it lacks.
    """
    victim = volume.hosts()[2]
    listed, unlisted, *_ = _extents_by_size(volume, victim)
    directory = volume.replica(victim)
    run.cluster.kill(victim)
    (directory / str(unlisted)).unlink()
    # At its start a node opens each extent that is ten minutes old and has no CRC.
    modified = time.time() - 300
    os.utime(directory / str(listed), (modified, modified))
    run.cluster.start(victim)
    wait_for(f"{victim} to load its replica", lambda: volume.raft_status(victim), 120)
    (directory / str(listed)).unlink()
    run.cluster.restore()
    wait_for(f"{victim} to know its leader", lambda: volume.raft_status(victim)["Leader"], 120)
    _find_and_repair(run, volume, victim, listed, "missing", ["--deep"])


def restored_backup(run: Run, volume: Volume) -> None:
    """The manual's way to undo a removal. The backup has missed overwrites in the meantime."""
    masters, victim = run.cluster.masters, volume.hosts()[2]
    masters.get("/dataReplica/delete", id=volume.partition, addr=victim, force="true")
    with volume.workload.running():
        time.sleep(5)

    def is_restored() -> bool:
        masters.get("/dataPartition/recoverBackupDataReplica", id=volume.partition, addr=victim)
        return victim in volume.hosts()

    wait_for("the restore", is_restored, 180, 5)
    wait_for(f"{victim} to know its leader", lambda: volume.raft_status(victim)["Leader"], 120)
    scrub = ["scrub", "--partition", str(volume.partition), "--wait", "--deep", "--repair"]
    wait_for("a clean scrub", lambda: run.cluster.ctl(*scrub)[0] == 0, MOVE_S_MAX, 5)
    hosts, problems = volume.hosts(), Problems()
    problems.check(len(hosts) == 3, f"the hosts are {hosts}")
    misread = volume.misread_blocks(hosts, {victim} & set(hosts))
    problems.check(not misread, f"{misread} blocks were read wrongly")
    problems.conclude()


def _find_and_repair(
    run: Run, volume: Volume, victim: str, extent: int, kind: str, depth: list[str]
) -> None:
    problems = Problems()
    scrub = ["scrub", "--partition", str(volume.partition), "--wait", *depth]
    code, output = run.cluster.ctl(*scrub)
    require(code == 1, f"scrub exited with {code}: {output}")
    findings = _findings(volume)
    seen = {(f["Extent"], f["Kind"], tuple(f["Nodes"]), f["Certain"]) for f in findings}
    problems.check(seen == {(extent, kind, (victim,), True)}, f"the findings are {findings}")
    _check_is_named(run, "health", ["REPLICA_DAMAGED", volume.partition, victim, extent], problems)
    _check_is_named(run, "fsck", [volume.partition, victim, extent], problems)
    told(run.cluster, "REPLICA_DAMAGED", victim)
    _check_file(run, volume, victim, extent, problems)
    wait_for("the damaged replica to stop leading", lambda: not volume.leads(victim), 30)

    old_hosts, earlier = volume.hosts(), len(history(volume))
    run.cluster.ctl(*scrub, "--repair")
    # The nodes' periodic repair can copy a missing extent first. The bytes are checked either way.
    is_restored = kind == "missing" and not _findings(volume) and victim in volume.hosts()
    if is_restored:
        say(f"the nodes have restored extent {extent} on {victim}")
    else:
        wait_for("the move that repairs", lambda: len(history(volume)) > earlier, MOVE_S_MAX)
    hosts = volume.hosts()
    problems.check((victim in hosts) == is_restored and len(hosts) == 3, f"the hosts are {hosts}")
    difference = volume.difference(hosts)
    problems.check(not difference, f"after the repair, {difference}")
    misread = volume.misread_blocks(hosts, set(hosts) - set(old_hosts))
    problems.check(not misread, f"{misread} blocks were read wrongly")
    code, output = run.cluster.ctl(*scrub)
    problems.check(code == 0, f"after the repair, scrub exited with {code}: {output}")
    problems.conclude()


def _check_file(run: Run, volume: Volume, victim: str, extent: int, problems: Problems) -> None:
    """The listed file is the one that has the extent's bytes."""
    listed = re.findall(r"^differs\t\w+\t/(.*)", ctl(run.cluster, "files", "--findings"), re.M)
    intact = next(host for host in volume.hosts() if host != victim)
    with (volume.replica(intact) / str(extent)).open("rb") as file:
        start = file.read(4096)
    has_them = [start in (volume.workload.mount / name).read_bytes() for name in listed]
    problems.check(has_them == [True], f"files lists {listed}")


def _check_is_named(run: Run, command: str, words: list[object], problems: Problems) -> None:
    code, output = run.cluster.ctl(command)
    missing = [word for word in words if not re.search(rf"\b{re.escape(str(word))}\b", output)]
    problems.check(code == 1 and not missing, f"{command} exits {code}, lacks {missing}: {output}")


def _findings(volume: Volume) -> list[Json]:
    findings = volume.masters.get("/scrub/status", format="json")["Findings"] or []
    return [finding for finding in findings if finding["VolName"] == volume.name]


def _extents_by_size(volume: Volume, host: str) -> list[int]:
    """The normal extents, largest first."""
    sizes = disks.extent_sizes(volume.replica(host))
    return sorted(sizes.keys() - set(TINY_EXTENTS), key=lambda extent: -sizes[extent])
