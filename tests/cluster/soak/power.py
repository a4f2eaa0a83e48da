"""A power loss of a data node: it keeps its applied index, but not its last overwrites."""

import contextlib
from pathlib import Path

from ..disks import extent_sizes
from ..packets import TINY_EXTENTS

# Each extent has a page of block CRCs in this file, at its number.
CRC_FILE, CRC_PAGE = "EXTENT_CRC", 4096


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
