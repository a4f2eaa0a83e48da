"""A client that keeps one file open, and with it the hosts that its last extent had."""

import contextlib
import os
from collections.abc import Iterator

from ..workload import BLOCK
from .journal import count, figures
from .oracle import File
from .worker import MIB, Worker, detach_descriptors

LONG_OPEN = "append to a long-open file"
IDLE_S = (60, 240)
APPENDS = (5, 45)
APPEND_EVERY_S = 2


class OpenFile(Worker):
    _descriptor: int | None = None

    def run(self) -> None:
        detach_descriptors()
        (self.point / self.folder).mkdir()
        while not self.stop.is_set():
            # Only bytes beyond the first MiB are certain to go to a normal extent.
            if (file := self._create(MIB)) and self._append(file, BLOCK):
                self.is_ready = True
                self._idle_and_append(file)
            if self._descriptor is not None:
                with contextlib.suppress(OSError):
                    os.close(self._descriptor)
                self._descriptor = None

    def _idle_and_append(self, file: File) -> None:
        """Returns when an append fails, or after a last one at the end of the run."""
        while not self.stop.is_set():
            faults_before = figures["faults"].total()
            self.stop.wait(self.random.uniform(*IDLE_S))
            has_met_fault = figures["faults"].total() > faults_before
            for _ in range(self.random.randint(*APPENDS)):
                if not self._append(file, self.random.randint(1, 32) * BLOCK):
                    return
                count("events", LONG_OPEN, has_met_fault)
                if self.stop.wait(APPEND_EVERY_S):
                    return

    @contextlib.contextmanager
    def _open(self, file: File, flags: int) -> Iterator[int]:
        if self._descriptor is None:
            self._descriptor = os.open(self.point / file.names[0], flags | os.O_SYNC)
        yield self._descriptor
        os.fsync(self._descriptor)
