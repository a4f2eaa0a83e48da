"""The entry point of a `ci/cluster` command that has options and one verdict."""

import os
import sys
from argparse import Namespace
from collections.abc import Callable
from pathlib import Path
from typing import NoReturn

from .verdict import Failure


def main(
    name: str, parse: Callable[[list[str]], Namespace], run: Callable[[Path, Namespace], None]
) -> NoReturn:
    """`ci/cluster` passes `check NAME OPTION...`, and then `run ROOT NAME OPTION...`."""
    words, status = sys.argv[1:], 0
    options = parse(words[words.index(name) + 1 :] if name in words else words)
    if words[0] == "run":
        try:
            run(Path(words[1]), options)
            print(f"{name}: passed")
        except Failure as error:
            print(f"{name}: FAILED: {error}")
            status = 1
    sys.stdout.flush()
    os._exit(status)  # An operation may hang. The PID namespace ends with this process.
