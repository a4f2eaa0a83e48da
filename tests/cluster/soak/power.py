"""A power loss of a data node: it keeps its applied index, but not its last overwrites."""

import contextlib
import json
from collections.abc import Iterable
from pathlib import Path

from ..disks import extent_sizes
from ..packets import OK, TINY_EXTENTS, Op, Request, exchange
from ..verdict import Unavailable

# Each extent has a page of block CRCs in this file, at its number.
CRC_FILE, CRC_PAGE = "EXTENT_CRC", 4096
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


class Synced:
    """The normal extents of a replica as they are now."""

    def __init__(self, replica: Path) -> None:
        self.replica = replica
        self.extents: dict[int, tuple[bytes, bytes]] = {}
        with (replica / CRC_FILE).open("rb") as crcs:
            for extent in set(extent_sizes(replica)) - set(TINY_EXTENTS):
                crcs.seek(extent * CRC_PAGE)
                with contextlib.suppress(FileNotFoundError):
                    data = (replica / str(extent)).read_bytes()
                    self.extents[extent] = data, crcs.read(CRC_PAGE)

    def restore(self) -> int:
        """Undoes the overwrites since then, while the node is down. Returns in how many extents."""
        changed = 0
        for extent, size in extent_sizes(self.replica).items():
            data, crc = self.extents.get(extent, (b"", b""))
            path = self.replica / str(extent)
            if size == len(data) > 0 and path.read_bytes() != data:
                changed += 1
                with path.open("r+b") as file, (self.replica / CRC_FILE).open("r+b") as crcs:
                    file.write(data)
                    crcs.seek(extent * CRC_PAGE)
                    crcs.write(crc)
        return changed
