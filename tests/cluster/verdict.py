"""How a case reports progress, waits and fails."""

import sys
import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")
STARTED = time.monotonic()


class Failure(Exception):
    """The cluster did not do what the case requires."""


class Unavailable(Failure):
    """A request was refused or got no answer. `wait_for` tries again."""


class Problems:
    """Collects failed checks, so that one does not hide the others or the figures."""

    def __init__(self) -> None:
        self.found: list[str] = []

    def check(self, holds: object, problem: str) -> None:
        if not holds:
            self.found.append(problem)

    def conclude(self) -> None:
        if self.found:
            raise Failure("; ".join(self.found))


def say(text: str) -> None:
    sys.stdout.write(f"{time.monotonic() - STARTED:5.0f} s  {text}\n")
    sys.stdout.flush()


def require(holds: object, problem: str) -> None:
    if not holds:
        raise Failure(problem)


def wait_for(what: str, probe: Callable[[], T | None], within_s: float, every_s: float = 0.5) -> T:
    """Returns the first true result of `probe`. Raises `Failure` after `within_s`."""
    deadline = time.monotonic() + within_s
    while True:
        cause = ""
        try:
            if result := probe():
                return result
        except Unavailable as error:
            cause = f" ({error})"
        if time.monotonic() > deadline:
            raise Failure(f"waited {within_s:.0f} s for {what}{cause}")
        time.sleep(every_s)


def comes_true(probe: Callable[[], object], within_s: float, every_s: float = 0.2) -> bool:
    try:
        wait_for("", probe, within_s, every_s)
    except Failure:
        return False
    return True
