"""Clients that write through a mount and remember what was acknowledged."""

import contextlib
import itertools
import os
import random
import struct
import threading
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path

from .verdict import require

BLOCK = 4096
BLOCKS_PER_CHUNK = 256
OVERWRITES_PER_S_MAX = 100
APPENDED_FILES_MAX = 20
Block = tuple[int, int]  # The file, and the block in it.


def content(file: int, block: int, version: int = 0) -> bytes:
    return struct.pack(">IIII", 0xC0FFEE, file, block, version) * (BLOCK // 16)


def first_version(file: int, blocks: range) -> bytes:
    return b"".join(content(file, block) for block in blocks)


class Workload:
    """One thread overwrites random blocks with fsync. Another appends to files and deletes them."""

    def __init__(self, mount: Path, file_count: int, file_size: int) -> None:
        self.mount = mount
        self.files = list(range(file_count))
        self.block_count = file_size // BLOCK
        self.appended: dict[int, int] = {}  # File: acknowledged blocks.
        self.acknowledged: dict[Block, int] = {}
        # Versions whose write has failed or not returned. Each may or may not be stored.
        self.doubtful: dict[Block, set[int]] = defaultdict(set)
        self.overwrites: list[tuple[float, float]] = []  # Sent, acknowledged.
        self.errors: list[str] = []
        self._versions = itertools.count(1)
        self._new_files = itertools.count(1_000_000)
        self._random = random.Random(file_count)

    def fill(self) -> None:
        for file in self.files:
            with self._path(file).open("wb") as out:
                for first in range(0, self.block_count, BLOCKS_PER_CHUNK):
                    last = min(first + BLOCKS_PER_CHUNK, self.block_count)
                    out.write(first_version(file, range(first, last)))
                    time.sleep(0.01)  # A client that times out goes on in another partition.
                out.flush()
                os.fsync(out.fileno())

    def delete_a_third(self) -> None:
        for file in self.files[1::3]:
            self._path(file).unlink()
        del self.files[1::3]

    @contextlib.contextmanager
    def running(self, appends: bool = True) -> Iterator[None]:
        stop = threading.Event()
        jobs = [self._overwrite, self._append_and_delete] if appends else [self._overwrite]
        threads = [threading.Thread(target=job, args=(stop,), daemon=True) for job in jobs]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stop.set()
        for thread in threads:
            thread.join(120)
            require(not thread.is_alive(), "a write has not returned for 120 s")

    def acknowledged_between(self, start: float, end: float) -> tuple[int, float]:
        """The number of overwrites in that time, and the longest pause between two, in seconds."""
        times = [start, *(t for _, t in self.overwrites if start < t < end), end]
        return len(times) - 2, max(b - a for a, b in itertools.pairwise(times))

    def first_acknowledged_after(self, sent_after: float) -> float | None:
        return next((t for sent, t in self.overwrites if sent > sent_after), None)

    def wrong_blocks(self, everything: bool) -> set[Block]:
        """Reads the appended files, and all blocks or the overwritten blocks of the others."""
        wanted: dict[int, Iterable[int]] = {f: range(n) for f, n in self.appended.items()}
        for file in self.files:
            overwritten = (block for f, block in self.acknowledged if f == file)
            wanted[file] = range(self.block_count) if everything else sorted(overwritten)
        return {key for file, blocks in wanted.items() for key in self._misread(file, blocks)}

    def _misread(self, file: int, blocks: Iterable[int]) -> Iterator[Block]:
        # Opening drops what the kernel has cached of the file.
        with self._path(file).open("rb", buffering=0) as source:
            for block in blocks:
                key = file, block
                versions = {self.acknowledged.get(key, 0), *self.doubtful.get(key, ())}
                data = os.pread(source.fileno(), BLOCK, block * BLOCK)
                if all(data != content(file, block, version) for version in versions):
                    yield key

    def _path(self, file: int) -> Path:
        return self.mount / str(file)

    def _overwrite(self, stop: threading.Event) -> None:
        descriptors: dict[int, int] = {}
        while not stop.is_set():
            sent = time.monotonic()
            file, block = self._random.choice(self.files), self._random.randrange(self.block_count)
            version = next(self._versions)
            self.doubtful[file, block].add(version)
            try:
                if file not in descriptors:
                    descriptors[file] = os.open(self._path(file), os.O_WRONLY)
                os.pwrite(descriptors[file], content(file, block, version), block * BLOCK)
                os.fsync(descriptors[file])
            except OSError as error:
                self.errors.append(f"overwrite of file {file}: {error}")
            else:
                self.acknowledged[file, block] = version
                self.doubtful[file, block].remove(version)
                self.overwrites.append((sent, time.monotonic()))
            stop.wait(sent + 1 / OVERWRITES_PER_S_MAX - time.monotonic())
        for descriptor in descriptors.values():
            with contextlib.suppress(OSError):
                os.close(descriptor)

    def _append_and_delete(self, stop: threading.Event) -> None:
        while not stop.wait(1):
            file = next(self._new_files)
            try:
                with self._path(file).open("ab") as out:
                    # Every fourth file outgrows the tiny extents.
                    for first in range(0, 8 if file % 4 else 320, 8):
                        out.write(first_version(file, range(first, first + 8)))
                        out.flush()
                        os.fsync(out.fileno())
                        self.appended[file] = first + 8
                if len(self.appended) > APPENDED_FILES_MAX:
                    victim = self._random.choice(list(self.appended))
                    del self.appended[victim]
                    self._path(victim).unlink()
            except OSError as error:
                self.errors.append(f"append or deletion at file {file}: {error}")
