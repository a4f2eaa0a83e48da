"""What a run has seen: violations, figures, and the threads that report them."""

import contextlib
import threading
import time
import traceback
from collections import Counter, defaultdict
from collections.abc import Callable
from typing import TypeVar

from ..verdict import Unavailable, say

T = TypeVar("T")
SHOWN_MAX = 25
# A process or file can vanish at any moment of a run.
TRANSIENT = (Unavailable, OSError)

violations: Counter[str] = Counter()
figures: defaultdict[str, Counter[str]] = defaultdict(Counter)
_last: dict[object, object] = {}


def fail(kind: str, text: str) -> None:
    violations[kind] += 1
    if violations[kind] <= SHOWN_MAX:
        say(f"VIOLATION {kind}: {text}")


def count(figure: str, what: str, times: int = 1) -> None:
    figures[figure][what] += times


def is_news(key: object, value: object) -> bool:
    differs = _last.get(key) != value
    _last[key] = value
    return differs


def spawn(work: Callable[[], object]) -> threading.Thread:
    def guarded() -> None:
        try:
            work()
        except Exception:  # noqa: BLE001 - The run goes on, and fails.
            fail("harness", traceback.format_exc())

    thread = threading.Thread(target=guarded, daemon=True)
    thread.start()
    return thread


def until(
    probe: Callable[[], T | None],
    within_s: float,
    every_s: float = 1,
    unless: threading.Event | None = None,
) -> T | None:
    """The first true result of `probe`; None after `within_s`, or once `unless` is set."""
    deadline = time.monotonic() + within_s
    while True:
        with contextlib.suppress(*TRANSIENT):
            if result := probe():
                return result
        if time.monotonic() > deadline or (unless and unless.is_set()):
            return None
        time.sleep(every_s)
