"""Real power cuts of data nodes, which cost only writes that the soak can judge."""

import json
import os
import signal
from collections.abc import Collection, Iterable
from pathlib import Path

from .. import images
from ..packets import OK, Op, Request, exchange
from ..verdict import Unavailable
from .nodes import Node

# A host that got an extent this much later than another one may have copied it from there.
REPAIRED_AFTER_S = 30


def are_witnesses(hosts: Iterable[str], partition: int) -> bool:
    """Whether the times of their extents rule out that one has repaired itself from the other.

    A node lists the time of an extent's last append. After a restart it lists that of the last
    overwrite, which looks like such a repair.
    """
    times: dict[int, list[int]] = {}
    for host in hosts:
        try:
            reply = exchange(host, Request(Op.GET_ALL_WATERMARKS, partition), 5)[0]
        except Unavailable:
            return False
        if reply.code != OK:
            return False
        for extent in json.loads(reply.body) or []:
            times.setdefault(extent["fileId"], []).append(extent["modTime"])
    return all(max(it) - min(it) <= REPAIRED_AFTER_S for it in times.values())


def write_back(nodes: Iterable[Node]) -> None:
    for disk in (disk for node in nodes for disk in node.working_disks()):
        images.write_back(disk)


def cut(nodes: list[Node], unwritten: Collection[Path]) -> None:
    """The nodes lose their power just after the kernel has written all but these paths."""
    for node in nodes:
        node.has_lost_power = True
        node.send(signal.SIGSTOP)
    for node in nodes:
        for disk in node.working_disks():
            _write_all(disk, unwritten)
            images.shut_down(disk)
        node.kill()
        for disk in node.working_disks():
            images.mount_again(node.image_of[disk], disk)


def _write_all(path: Path, unwritten: Collection[Path]) -> None:
    if path in unwritten:
        return
    for inner in path.iterdir() if path.is_dir() else []:
        _write_all(inner, unwritten)
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
