"""Compares the extent files of replicas on disk."""

import contextlib
from dataclasses import dataclass
from pathlib import Path

from .packets import TINY_EXTENTS
from .workload import BLOCK


@dataclass
class Difference:
    blocks: int = 0  # With other bytes than in the first replica.
    holes: int = 0  # Pages of tiny extents that only some replicas have deleted.
    lengths: int = 0  # Extents that are missing or have another length.

    def __bool__(self) -> bool:
        return bool(self.blocks or self.holes or self.lengths)

    def __str__(self) -> str:
        return f"{self.blocks} blocks, {self.holes} holes and {self.lengths} lengths differ on disk"


def extent_sizes(replica: Path) -> dict[int, int]:
    sizes = {}
    for path in replica.glob("[0-9]*"):
        try:
            sizes[int(path.name)] = path.stat().st_size
        except (ValueError, FileNotFoundError):
            continue
    return sizes


def used_bytes(replica: Path) -> int:
    """Of its extents, without the holes of deleted files."""
    used = 0
    for path in replica.glob("[0-9]*"):
        with contextlib.suppress(FileNotFoundError):
            used += path.stat().st_blocks * 512
    return used


def has_holes(replica: Path) -> bool:
    stats = [(replica / str(extent)).stat() for extent in TINY_EXTENTS]
    return any(stat.st_blocks * 512 < stat.st_size for stat in stats)


def compare(replicas: list[Path]) -> Difference:
    found = Difference()
    for extent in {extent for replica in replicas for extent in extent_sizes(replica)}:
        first, *others = (read_extent(replica, extent) for replica in replicas)
        if any(other != first for other in others):  # A deletion may have come between the reads.
            first, *others = (read_extent(replica, extent) for replica in replicas)
        for other in others:
            if other != first:
                common = min(len(first), len(other))
                blocks = (slice(at, min(at + BLOCK, common)) for at in range(0, common, BLOCK))
                pairs = [(first[at], other[at]) for at in blocks if first[at] != other[at]]
                holes = sum(extent in TINY_EXTENTS and bytes(BLOCK) in pair for pair in pairs)
                found.holes += holes
                found.blocks += len(pairs) - holes
                found.lengths += len(first) != len(other)
    return found


def read_extent(replica: Path, extent: int) -> bytes:
    """A missing extent equals an empty one: a refused append leaves such files."""
    try:
        data = (replica / str(extent)).read_bytes()
    except FileNotFoundError:
        return b""
    return data + bytes(-len(data) % BLOCK) if extent in TINY_EXTENTS else data
