"""An operator chooses between the versions of a file whose replicas all differ."""

import os
from pathlib import Path

from .. import disks
from ..run import Run
from ..verdict import Failure, Problems, require, wait_for
from ..volume import Volume
from ..workload import BLOCK
from .incidents import ctl


def _spoil(replica: Path, block: bytes) -> None:
    for extent in disks.extent_sizes(replica):
        if (at := disks.read_extent(replica, extent).find(block)) >= 0:
            with (replica / str(extent)).open("r+b") as file:
                os.pwrite(file.fileno(), os.urandom(16), at + 100)
            return
    raise Failure(f"{replica} lacks the block")


def _refuses_bytes_in_a_hole(run: Run, volume: Volume) -> bool:
    cluster, sparse = run.cluster, volume.workload.mount / "sparse"
    with sparse.open("wb") as file:
        file.seek(BLOCK)
        file.write(b"end")
    saved = cluster.root / f"{volume.name}.sparse"
    ctl(cluster, "files", "export", volume.name, "/sparse", str(saved))
    keep = ["files", "keep", volume.name, "/sparse", str(saved / "1"), "--yes"]
    ctl(cluster, *keep)
    (saved / "1").write_bytes(b"x".ljust(BLOCK, b"\0") + b"end")
    code, _ = cluster.ctl(*keep)
    sparse.unlink()
    return code == 2


def export_and_keep(run: Run, volume: Volume) -> None:
    cluster, problems = run.cluster, Problems()
    path = next(it for it in sorted(volume.workload.mount.iterdir()) if it.is_file())
    right = path.read_bytes()
    blocks = [right[at : at + BLOCK] for at in (0, len(right) - BLOCK)]
    for host in volume.hosts()[:2]:
        for block in blocks:
            _spoil(volume.replica(host), block)
    scrub = ["scrub", "--partition", str(volume.partition), "--wait", "--deep"]
    require(cluster.ctl(*scrub)[0] == 1, "the scrub finds nothing")

    saved = cluster.root / f"{volume.name}.versions"
    ctl(cluster, "files", "export", volume.name, f"/{path.name}", str(saved))
    versions = {it.read_bytes(): it for it in saved.iterdir()}
    require(len(versions) == 3 and right in versions, f"{len(versions)} versions")
    (saved / "foreign").write_bytes(bytes(len(right)))
    keep = ["files", "keep", volume.name, f"/{path.name}"]
    for words, wanted in [
        ([str(saved / "foreign"), "--yes"], 2),
        ([str(versions[right])], 2),
        ([str(versions[right]), "--dry-run"], 0),
    ]:
        code, output = cluster.ctl(*keep, *words)
        differ = disks.compare([volume.replica(host) for host in volume.hosts()])
        problems.check(code == wanted and differ, f"keep {words} exits {code}: {output}")

    ctl(cluster, *keep, str(versions[right]), "--yes")
    difference = volume.difference(volume.hosts())
    problems.check(not difference, f"afterwards, {difference}")
    problems.check(
        not volume.misread_blocks(volume.hosts(), set(volume.hosts())), "a read is wrong"
    )
    wait_for("a clean scrub", lambda: cluster.ctl(*scrub)[0] == 0, 180, 5)
    problems.check(_refuses_bytes_in_a_hole(run, volume), "keep takes bytes in a hole")
    problems.conclude()
