"""Applications on the mounts. Each is a process, so that one that stalls holds up nothing else."""

import itertools
import multiprocessing
import os
import random
import threading
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from ..verdict import Failure, require, say
from .site import OVERWRITTEN, VOLUMES, Site

PAGE = 4096
PAUSE_S = 0.5
MOUNTS_EVERY_S = 30
RETRIED_S = 700  # A client has given up any operation by then.
Operations = Iterator[Callable[[], None]]


def write(fd: int, data: bytes, offset: int) -> None:
    os.pwrite(fd, data, offset)
    os.fsync(fd)
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)


def write_file(path: Path, size: int) -> None:
    data = random.randbytes(size)
    path.unlink(missing_ok=True)
    with path.open("wb", 0) as file:
        write(file.fileno(), data, 0)
    require(path.read_bytes() == data, f"{path.name} differs")


def new_files(point: Path) -> Operations:
    for number in itertools.count():
        # A large file needs an extent of its own.
        yield partial(write_file, point / str(number % 50), PAGE * (5 if number % 10 else 300))


def open_file(overwrites: bool, point: Path) -> Operations:
    def read(offset: int) -> None:
        require(len(os.pread(fd, PAGE, offset)) == PAGE, "a short read")

    fd = os.open(point / f"open-{time.monotonic_ns()}", os.O_RDWR | os.O_CREAT)
    yield partial(write, fd, bytes(300 * PAGE), 0)
    for pages in itertools.count(300):
        yield partial(write, fd, random.randbytes(PAGE), pages * PAGE)
        if overwrites:
            yield partial(write, fd, random.randbytes(PAGE), random.randrange(pages) * PAGE)
        yield partial(read, random.randrange(pages) * PAGE)


class Tally:
    """Shared with the process that counts."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.count = multiprocessing.Value("i")
        self.failed = multiprocessing.Value("i")
        self.longest_s = multiprocessing.Value("d")

    def time(self, operation: Callable[[], object]) -> None:
        began = time.monotonic()
        try:
            operation()
        except (OSError, Failure) as error:
            self.failed.value += 1
            say(f"{self.name}: FAILED: {error}")
        took_s = time.monotonic() - began
        if took_s > max(2, self.longest_s.value):
            say(f"{self.name}: took {took_s:.1f} s")
        self.count.value += 1
        self.longest_s.value = max(self.longest_s.value, took_s)

    def __str__(self) -> str:
        failed = f"{self.failed.value} of {self.count.value} failed"
        return f"{self.name:24} {failed:22} longest {self.longest_s.value:.1f} s"


class Users:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.stopping = multiprocessing.Event()
        self.mounts = Tally("new mounts")
        self.first_files = Tally("new mounts: first file")
        self.tallies = [self.mounts, self.first_files]
        self.workers: list[multiprocessing.Process | threading.Thread] = []
        for volume in VOLUMES:
            point = site.mount(volume)
            opened = partial(open_file, volume in OVERWRITTEN)
            for name, operations in (("new files", new_files), ("open file", opened)):
                self.tallies.append(Tally(f"{volume}: {name}"))
                work = partial(self._work, self.tallies[-1], partial(operations, point))
                self.workers.append(multiprocessing.Process(target=work, daemon=True))
        self.workers.append(threading.Thread(target=self._mount_repeatedly, daemon=True))
        for worker in self.workers:
            worker.start()

    def stop(self) -> None:
        require(all(it.is_alive() for it in self.workers), "an application has crashed")
        self.stopping.set()
        for worker in self.workers:
            worker.join(RETRIED_S)
            require(not worker.is_alive(), "an operation hangs")

    def _work(self, tally: Tally, start: Callable[[], Operations]) -> None:
        operations = start()
        while not self.stopping.wait(PAUSE_S):
            before = tally.failed.value
            tally.time(next(operations))
            if tally.failed.value > before:  # An open file stays broken, which would count again.
                operations = start()

    def _mount_repeatedly(self) -> None:
        path, volumes = self.site.directory("new") / "mnt" / "first", itertools.cycle(VOLUMES)
        while not self.stopping.wait(MOUNTS_EVERY_S):
            self.mounts.time(partial(self.site.mount, next(volumes), "new"))
            if path.parent.is_mount():  # A file in the bare directory would fail all later mounts.
                self.first_files.time(partial(write_file, path, PAGE))
            self.site.unmount("new")
