"""Commands, addresses and expected words all come from the README's own text."""

import json
import re
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
import urllib.request
from pathlib import Path

README = Path("README.md").read_text()
POLLS_MAX = 300


def version(text):
    return tuple(map(int, text.split(".")[:2]))


class FirstSteps(unittest.TestCase):
    def until(self, read, wanted):
        for _ in range(POLLS_MAX):
            if wanted in (text := read()):
                return
            self.assertIsNone(self.dev.poll(), text)
            time.sleep(2)
        self.fail(f"{wanted!r} is not in: {text}")

    def test_a_failure_is_healed(self):
        walk = README.split("### Watch it heal")[1].split("\n#")[0]
        export, enable = re.findall(r"^    (.*)", walk, re.M)
        start, console, failure, _, health, problem, why, healed = re.findall("`(.*?)`", walk)

        def run(command):
            shell = ["bash", "-c", f"{export}\n{command} 2>&1"]
            return subprocess.run(shell, capture_output=True, text=True, timeout=60)

        out = self.enterContext(tempfile.NamedTemporaryFile())
        dev = subprocess.Popen(start, stdin=subprocess.PIPE, stdout=out, stderr=out, text=True)
        self.dev = self.enterContext(dev)
        self.addCleanup(dev.send_signal, signal.SIGINT)
        self.until(Path(out.name).read_text, f"the console is at {console}")
        with urllib.request.urlopen(console, timeout=60) as page:
            self.assertEqual(page.headers.get_content_type(), "text/html")
        run(enable).check_returncode()
        print(failure, file=dev.stdin, flush=True)
        self.until(lambda: run(health).stdout, problem)
        self.until(lambda: run(why).stdout, healed)
        self.until(lambda: "whole" if problem not in run(health).stdout else problem, "whole")
        self.until(lambda: run("cfs-master ctl fsck").stdout, "OK")

    def test_no_dependency_needs_a_newer_rust(self):
        command = "cargo metadata --locked --format-version=1"
        command += " --filter-platform=x86_64-unknown-linux-gnu"
        packages = json.loads(subprocess.check_output(command.split()))["packages"]
        # The metadata also lists optional dependencies that are never built.
        tree = subprocess.check_output(["cargo", "tree", "--workspace"], text=True)
        built = [it for it in packages if f"{it['name']} v{it['version']}" in tree]
        needed = max(version(it["rust_version"] or "1.0") for it in built)
        self.assertEqual(version(re.search(r"Rust ([\d.]+) or newer", README)[1]), needed)

    def test_setup_names_what_it_cannot_install(self):
        path = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for program in "bash", "dirname", "grep", "sed", "sort":
            (path / program).symlink_to(shutil.which(program))
        for fake, prints, message in [
            ("id", "1000", "cargo is missing"),
            ("cargo", "cargo 1.63.0", "Rust 1.63.0 is too old"),
            ("cargo", "cargo 1.100.0", "these Debian packages provide: g++ make"),
            ("apt-get", "", "As root, run: apt-get install g++ make"),
        ]:
            (path / fake).write_text(f"#!/bin/sh\necho {prints}\n")
            (path / fake).chmod(0o755)
            ran = subprocess.run("ci/setup", env={"PATH": path}, capture_output=True, text=True)
            self.assertEqual(ran.returncode, 1)
            self.assertIn(message, ran.stderr)
