"""Runs cfs-master beside the cluster."""

import os
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

from ..verdict import comes_true, require


class Program:
    """A running command. `under` is a program that starts it."""

    def __init__(self, home: Path, *words: str | Path, under: Sequence[str | Path] = ()) -> None:
        with tempfile.NamedTemporaryFile(dir=home, suffix=".log", delete=False) as output:
            self._output = Path(output.name)
            command = [*under, os.environ["CFS_MASTER"], *words]
            self.process = subprocess.Popen(command, stdout=output, stderr=output)

    def said(self) -> str:
        return self._output.read_text()

    def says(self, text: str) -> bool:
        """Waits for the text, or for the end of the process."""
        comes_true(lambda: self.process.poll() is not None or text in self.said(), 120, 0.05)
        return text in self.said()

    def expect(self, text: str) -> None:
        require(self.says(text), f"expected {text!r}: {self.said()}")

    def ends(self, *codes: int) -> str:
        code = self.process.wait(600)
        require(code in codes, f"exit code {code}: {self.said()}")
        return self.said()
