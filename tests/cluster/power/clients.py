"""Overwrites and creates files, and finds out afterwards which of that is lost."""

import contextlib
import itertools
import json
import mmap
import multiprocessing
import os
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass
from pathlib import Path

PAGE = 4096
FILES, PAGES = 16, 1024
# Files begin in extents that they share with others.
START = 1 << 20
PAUSE_S = 0.5
CREATIONS = -1
READ_WITHIN_S = 60


@dataclass(frozen=True)
class Write:
    file: int  # Or CREATIONS.
    number: int  # Unique in a run.
    began: float
    ended: float | None  # None: it has not returned.
    is_acknowledged: bool


def _contents(number: int) -> bytes:
    return number.to_bytes(8) * (PAGE // 8)


def _offset(number: int) -> int:
    return START + number % PAGES * PAGE


def fill(point: Path) -> None:
    for file in range(FILES):
        with (point / str(file)).open("wb") as out:
            os.pwrite(out.fileno(), bytes(PAGES * PAGE), START)
            os.fsync(out.fileno())
    (point / "created").mkdir()


def _write(point: Path, file: int, number: int) -> None:
    is_new = file == CREATIONS
    path = point / "created" / str(number) if is_new else point / str(file)
    with path.open("xb" if is_new else "r+b", buffering=0) as out:
        os.pwrite(out.fileno(), _contents(number), 0 if is_new else _offset(number))
        os.fsync(out.fileno())


def _work(point: Path, journal: Path) -> None:
    first = time.time_ns() // 1_000

    def note(*fields: object) -> None:
        out.write(json.dumps([*fields, time.time()]).encode() + b"\n")

    def repeat(file: int) -> None:
        for number in itertools.count(first):
            note(file, number, None)
            try:
                _write(point, file, number)
                note(file, number, True)
            except OSError:
                note(file, number, False)
            time.sleep(PAUSE_S)

    with journal.open("ab", buffering=0) as out:
        for file in range(FILES):
            threading.Thread(target=repeat, args=(file,), daemon=True).start()
        repeat(CREATIONS)


class Writers:
    """A process of their own, because a write can hang."""

    def __init__(self, point: Path, journal: Path) -> None:
        journal.touch()
        self._journal = journal
        self._process = multiprocessing.get_context("spawn").Process(
            target=_work, args=(point, journal), daemon=True
        )
        self._process.start()

    def kill(self) -> None:
        self._process.kill()

    def writes(self) -> list[Write]:
        """In the order of their beginnings."""
        writes: dict[tuple[int, int], Write] = {}
        for line in self._journal.read_text().split("\n")[:-1]:
            file, number, outcome, at = json.loads(line)
            began = writes[file, number].began if outcome is not None else at
            ended = None if outcome is None else at
            writes[file, number] = Write(file, number, began, ended, bool(outcome))
        return list(writes.values())


def _read(path: Path, offset: int, size: int) -> bytes:
    """Past the page cache. Empty if that fails."""
    with contextlib.suppress(OSError), mmap.mmap(-1, size) as buffer:
        descriptor = os.open(path, os.O_RDONLY | os.O_DIRECT)
        try:
            return buffer[: os.preadv(descriptor, [buffer], offset)]
        finally:
            os.close(descriptor)
    return b""


def lost(point: Path, writes: list[Write], counts: Callable[[Write], bool]) -> list[Write]:
    """Those of the acknowledged writes that `counts` selects, and that no read returns."""
    files = [_read(point / str(file), START, PAGES * PAGE) for file in range(FILES)]
    last = {(it.file, _offset(it.number)): it for it in writes if it.file != CREATIONS}

    def is_kept(write: Write) -> bool:
        if write.file == CREATIONS:
            return _read(point / "created" / str(write.number), 0, PAGE) == _contents(write.number)
        held = files[write.file][_offset(write.number) - START :][:PAGE]
        return last[write.file, _offset(write.number)] != write or held == _contents(write.number)

    wanted = [it for it in writes if it.is_acknowledged and counts(it)]
    # A client looks for the bytes of a lost append for minutes. Its end frees these threads.
    pool = ThreadPoolExecutor(len(wanted) + 1)
    reads = [pool.submit(is_kept, it) for it in wanted]
    wait(reads, READ_WITHIN_S)
    pool.shutdown(wait=False)
    kept = [it.done() and it.result() for it in reads]
    return [write for write, is_there in zip(wanted, kept, strict=True) if not is_there]
