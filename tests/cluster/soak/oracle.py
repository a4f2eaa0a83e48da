"""What each file must hold. Every block says what it is, so that a wrong one can be explained."""

import hashlib
import struct
from collections import defaultdict
from dataclasses import dataclass, field

from ..workload import BLOCK

HEAD = struct.Struct("<4sIII")


def head(file: int, index: int, version: int) -> bytes:
    return HEAD.pack(b"SOAK", file, index, version)


def block(file: int, index: int, version: int) -> bytes:
    first = head(file, index, version)
    return first + hashlib.md5(first, usedforsecurity=False).digest() * (BLOCK // 16 - 1)


def describe(data: bytes) -> str:
    if not any(data):
        return "zeros" if data else "nothing"
    if data[:4] != b"SOAK" or len(data) < HEAD.size:
        return "garbage"
    _, file, index, version = HEAD.unpack_from(data)
    torn = "" if block(file, index, version).startswith(data) else " (torn)"
    return f"file {file} block {index} version {version}{torn}"


@dataclass(eq=False)
class File:
    number: int
    names: list[str]  # Several after a failed rename.
    size: int = 0
    versions: list[int] = field(default_factory=list)  # Of each block, as acknowledged.
    # Versions whose write failed, by block.
    maybe: defaultdict[int, set[int]] = field(default_factory=lambda: defaultdict(set))
    recent: list[int] = field(default_factory=list)  # The last blocks that were overwritten.
    may_be_longer: bool = False
    may_be_absent: bool = False

    def wrong(self, index: int, data: bytes) -> str | None:
        length = min(BLOCK, self.size - index * BLOCK)
        allowed = {self.versions[index]} | self.maybe[index]
        if any(data[:length] == block(self.number, index, it)[:length] for it in allowed):
            return None
        wanted = f"block {index} version {self.versions[index]}"
        return f"{self.names[0]} (file {self.number}): wrote {wanted}, read {describe(data)}"

    def is_earlier(self, index: int, data: bytes) -> bool:
        """The bytes are an intact earlier version of the block."""
        if len(data) < BLOCK:
            return False
        version = HEAD.unpack_from(data)[3]
        return version < self.versions[index] and data == block(self.number, index, version)
