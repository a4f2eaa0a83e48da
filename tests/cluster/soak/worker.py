"""One client thread. It has a directory of its own, so that its operations have one order."""

import contextlib
import ctypes
import os
import random
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from ..verdict import say
from ..workload import BLOCK
from .journal import count, fail, figures
from .oracle import File, block

MIB = 1 << 20
CLONE_FILES = 0x400
# Seconds between operations, by role: overwrites of large files, appends, and small files.
PAUSES = {"large": 0.3, "log": 1.0, "small": 0.6}
STALL_S = 15


def detach_descriptors() -> None:
    """Gives this thread a descriptor table of its own.

    A child process would inherit the open files, and closing one waits for its stalled write: the
    command that ends a fault would wait for its end.
    """
    assert ctypes.CDLL(None).unshare(CLONE_FILES) == 0
    os.closerange(3, 1024)


class Worker:
    stop = threading.Event()

    def __init__(
        self,
        volume: str,
        role: str,
        number: int,
        seed: int,
        may_lag: Callable[[], bool],
        may_fail: Callable[[float], bool],
    ) -> None:
        self.volume, self.role, self.folder = volume, role, f"{role}{number}"
        self.may_lag = may_lag
        self.may_fail = may_fail  # It takes the time at which the operation began.
        self.random = random.Random(f"{seed} {number}")
        self.counter = number * 1_000_000
        self.files: list[File] = []
        self.doubtful: list[File] = []  # After a failed operation; they are only read at the end.
        self.dirs = [self.folder]
        self.maybe_dirs: list[str] = []
        self.point = Path()
        self.is_ready = False

    def run(self) -> None:
        detach_descriptors()
        (self.point / self.folder).mkdir()
        for _ in range(6 * (self.role == "large")):
            if file := self._create(MIB):
                self._append(file, MIB)
        self.is_ready = True
        while not self.stop.wait(self.random.uniform(0.5, 1.5) * PAUSES[self.role]):
            self._step(self.random.random())

    def _step(self, dice: float) -> None:
        pick = self.random.choice
        if self.role == "log" and len(self.files) < 6:
            self._create(pick([8, 300]) * BLOCK)
        elif not self.files or (self.role == "small" and dice < 0.3):
            self._create(self.random.randint(1, 60_000))
        elif self.role == "large":
            (self._overwrite if dice < 0.8 else self._read)(pick(self.files))
        elif self.role == "log":
            file = pick(self.files)
            if file.size > 2 * MIB:
                pick([self._delete, self._truncate])(file)
            elif dice < 0.7:
                self._append(file, self.random.randint(1, 40) * BLOCK)
            else:
                pick([self._overwrite, self._read])(file)
        elif dice < 0.32:
            name = f"{pick(self.dirs[:6])}/d{self._next()}"
            is_made = self._attempt("mkdir", (self.point / name).mkdir)
            (self.dirs if is_made else self.maybe_dirs).append(name)
        else:
            actions = [self._delete, self._rename, self._overwrite, self._truncate, self._read]
            self.random.choices(actions, [6, 3, 6, 1, 4])[0](pick(self.files))

    def _next(self) -> int:
        self.counter += 1
        return self.counter

    def _attempt(self, what: str, action: Callable[[], object]) -> bool:
        began = time.monotonic()
        try:
            action()
        except OSError as error:
            count("failed operations", f"{self.volume} {what}")
            say(f"client: {self.volume} {what} failed: {error.strerror}")
            if not self.may_fail(began):
                fail("failed-operation", f"{self.volume} {what}, without a fault")
            time.sleep(1)
            return False
        finally:
            if (took := round(time.monotonic() - began)) > STALL_S:
                stalls = figures["longest stalls, s"]
                stalls[f"{self.volume} {what}"] = max(took, stalls[f"{self.volume} {what}"])
        count("acknowledged", what)
        return True

    @contextlib.contextmanager
    def _open(self, file: File, flags: int) -> Iterator[int]:
        descriptor = os.open(self.point / file.names[0], flags)
        try:
            yield descriptor
            if flags != os.O_RDONLY:
                os.fsync(descriptor)
        finally:
            with contextlib.suppress(OSError):
                os.close(descriptor)

    def _write(self, file: File, offset: int, data: bytes, flags: int = 0) -> None:
        with self._open(file, os.O_WRONLY | flags) as descriptor:
            if os.pwrite(descriptor, data, offset) != len(data):
                raise OSError(5, "short write")

    def _doubt(self, file: File) -> None:
        self.files.remove(file)
        self.doubtful.append(file)

    def _create(self, size: int) -> File | None:
        number = self._next()
        file = File(number, [f"{self.random.choice(self.dirs)}/f{number}"])
        self.files.append(file)
        return file if self._append(file, size, os.O_CREAT | os.O_EXCL) else None

    def _append(self, file: File, size: int, flags: int = 0) -> bool:
        first, blocks, version = len(file.versions), -(-size // BLOCK), self._next()
        data = b"".join(block(file.number, first + i, version) for i in range(blocks))[:size]
        what = "create" if flags else "append"
        if self._attempt(what, lambda: self._write(file, file.size, data, flags)):
            file.size += size
            file.versions += [version] * blocks
            return True
        file.may_be_longer, file.may_be_absent = True, bool(flags)
        self._doubt(file)
        return False

    def _overwrite(self, file: File) -> None:
        if not (whole := file.size // BLOCK):
            return
        first = self.random.randrange(whole)
        indexes = range(first, min(whole, first + self.random.choice([1, 1, 1, 4])))
        self._overwrite_blocks(file, indexes)

    def _overwrite_blocks(self, file: File, indexes: range) -> None:
        first, version = indexes.start, self._next()
        data = b"".join(block(file.number, index, version) for index in indexes)
        is_acknowledged = self._attempt("overwrite", lambda: self._write(file, first * BLOCK, data))
        file.recent = [*file.recent[-20:], first]
        for index in indexes:
            if is_acknowledged:
                file.versions[index] = version
            else:
                file.maybe[index].add(version)

    def _read(self, file: File) -> None:
        """Prefers a recent block. Opening a file drops its cached pages."""
        if not file.size:
            return
        recent = [index for index in file.recent if index < len(file.versions)]
        index = self.random.choice([*recent, self.random.randrange(len(file.versions))])

        def read() -> None:
            with self._open(file, os.O_RDONLY) as descriptor:
                os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_RANDOM)
                data = os.pread(descriptor, BLOCK, index * BLOCK)
            if problem := file.wrong(index, data):
                if self.may_lag() and file.is_earlier(index, data):
                    count("reads of a lagging replica", self.volume)
                else:
                    fail("stale-read", f"{self.volume}/{problem}")

        self._attempt("read", read)

    def _truncate(self, file: File) -> None:
        size = self.random.randrange(file.size // BLOCK + 1) * BLOCK

        def truncate() -> None:
            with self._open(file, os.O_WRONLY) as descriptor:
                os.ftruncate(descriptor, size)

        is_acknowledged = self._attempt("truncate", truncate)
        file.size, file.versions = size, file.versions[: size // BLOCK]
        if not is_acknowledged:
            file.may_be_longer = True
            self._doubt(file)

    def _delete(self, file: File) -> None:
        if self._attempt("delete", (self.point / file.names[0]).unlink):
            self.files.remove(file)
        else:
            file.may_be_absent = True
            self._doubt(file)

    def _rename(self, file: File) -> None:
        name = f"{self.random.choice(self.dirs)}/r{self._next()}"
        if self._attempt("rename", lambda: (self.point / file.names[0]).rename(self.point / name)):
            file.names = [name]
        else:
            file.names.append(name)
            self._doubt(file)

    def verify(self, point: Path) -> None:
        """Reads everything from a fresh mount."""
        found = {str(it.relative_to(point)) for it in (point / self.folder).rglob("*")}
        everything = self.files + self.doubtful
        known = {name for file in everything for name in file.names}
        for name in set(self.dirs[1:]) - found:
            fail("lost-name", f"{self.volume}/{name}")
        for name in found - known - set(self.dirs + self.maybe_dirs):
            fail("extra-name", f"{self.volume}/{name}")
        for file in (it for it in everything if not it.may_be_absent):
            names = [name for name in file.names if name in found] or file.names
            try:
                data = (point / names[0]).read_bytes()
            except OSError as error:
                fail("unreadable", f"{self.volume}/{names[0]}: {error.strerror}")
                continue
            count("read back", "files")
            count("read back", "bytes", len(data))
            if len(data) < file.size or (len(data) > file.size and not file.may_be_longer):
                fail("wrong-size", f"{self.volume}/{names[0]}: {len(data)}, not {file.size}")
            for index in range(len(file.versions)):
                if problem := file.wrong(index, data[index * BLOCK : (index + 1) * BLOCK]):
                    fail("lost-write", f"{self.volume}/{problem}")
