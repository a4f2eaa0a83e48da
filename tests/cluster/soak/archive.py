"""Files that are written once, so that no later write covers up damage to them."""

from ..workload import BLOCK
from .journal import spawn
from .oracle import File
from .worker import MIB, Worker, detach_descriptors

FILES = 16
# A node stores one CRC for so many pages.
PAGES_PER_CRC = 32
# The first page of each such group in a file's second MiB, which is stored in a normal extent.
GROUPS = range(MIB // BLOCK, 2 * MIB // BLOCK, PAGES_PER_CRC)


class Archive(Worker):
    def run(self) -> None:
        detach_descriptors()
        (self.point / self.folder).mkdir()
        for _ in range(FILES):
            if file := self._create(MIB):
                self._append(file, MIB)
        self.is_ready = True

    def overwrite(self, file: File, indexes: range) -> bool:
        """Returns whether the write was acknowledged."""

        def write() -> None:
            detach_descriptors()
            self._overwrite_blocks(file, indexes)

        before = file.versions[indexes.start]
        spawn(write).join()
        return file.versions[indexes.start] != before
