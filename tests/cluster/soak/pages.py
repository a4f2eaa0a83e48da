"""Finds, reads and changes pages of a file in the extent files of its replicas."""

import os
from dataclasses import dataclass

from ..disks import extent_sizes, read_extent
from ..verdict import Unavailable
from .lab import Lab
from .oracle import File, block


def contents(file: File, indexes: range) -> bytes:
    return b"".join(block(file.number, index, file.versions[index]) for index in indexes)


@dataclass(frozen=True)
class Pages:
    lab: Lab
    file: File
    indexes: range
    partition: int
    extent: int
    offset: int

    def __str__(self) -> str:
        return f"dp {self.partition} extent {self.extent} at {self.offset}"

    @property
    def acknowledged(self) -> bytes:
        return contents(self.file, self.indexes)

    def read(self, host: str) -> bytes:
        """Empty if the host lacks them. A backup does not count."""
        replica = self.lab.replica(host, self.partition)
        data = read_extent(replica, self.extent) if replica else b""
        return data[self.offset : self.offset + len(self.acknowledged)]

    def right_hosts(self) -> list[str]:
        hosts = self.lab.data_hosts(self.partition)
        return [it for it in hosts if self.read(it) == self.acknowledged]

    def wrong_hosts(self) -> list[str]:
        hosts = self.lab.data_hosts(self.partition)
        return [it for it in hosts if self.read(it) not in (b"", self.acknowledged)]

    def replace(self, host: str, data: bytes) -> None:
        """Keeps the file's times and the stored CRCs."""
        if not (replica := self.lab.replica(host, self.partition)):
            raise Unavailable(f"{host} has no replica of dp {self.partition}")
        path = replica / str(self.extent)
        before = path.stat()
        with path.open("r+b") as file:
            os.pwrite(file.fileno(), data, self.offset)
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def locate(lab: Lab, partition: int, file: File, indexes: range) -> Pages | None:
    if replica := lab.replica(lab.data_hosts(partition)[0], partition):
        wanted = contents(file, indexes)
        for extent in extent_sizes(replica):
            if (offset := read_extent(replica, extent).find(wanted)) >= 0:
                return Pages(lab, file, indexes, partition, extent, offset)
    return None
