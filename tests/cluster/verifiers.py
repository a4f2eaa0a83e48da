"""Verifiers beside the data nodes, and a count of the bytes that masters get from both."""

import contextlib
import re
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

MASTER_GID = 50998
METER = f"""table ip traffic {{
    set own {{ typeof ip daddr . tcp sport; flags dynamic; size 65535; }}
    chain out {{
        type filter hook output priority 0;
        tcp flags == syn meta skgid != {MASTER_GID} delete @own {{ ip daddr . tcp sport }}
        tcp flags == syn meta skgid {MASTER_GID} add @own {{ ip daddr . tcp sport }}
    }}
    chain in {{
        type filter hook input priority 0;
        tcp sport {{ 17310, 17350 }} ip saddr . tcp dport @own counter
    }}
}}
"""


def start_verifier(program: Path | None, node: str, key_file: Path) -> subprocess.Popen[bytes]:
    command = [str(program), "verifier", "--node", node, "--key-file", str(key_file)]
    return subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


@contextlib.contextmanager
def meter() -> Iterator[Callable[[], int]]:
    """Counts IP packets of the connections that processes with `MASTER_GID` open from now on."""

    def total() -> int:
        listed = subprocess.check_output(["nft", "list", "chain", "ip", "traffic", "in"], text=True)
        return int(re.findall(r"bytes (\d+)", listed)[0])

    subprocess.run(["nft", "-f", "-"], input=METER, text=True, check=True)
    try:
        yield total
    finally:
        subprocess.run(["nft", "delete", "table", "ip", "traffic"], check=True)
