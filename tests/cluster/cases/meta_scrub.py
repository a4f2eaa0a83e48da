"""The scrubber finds an inode that one meta replica has lost, and nothing under writes."""

import contextlib
import itertools
import os
import socket
import socketserver
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from ..packets import Op, Request, exchange
from ..processes import META_NODES, ip, status_address
from ..run import Run
from ..verdict import require, say, wait_for
from ..volume import Volume
from .incidents import ctl

HTTP_PORT = 17220
UNDER_WRITES_S = 60


class _Forward(socketserver.BaseRequestHandler):
    """Nodes on one machine need different HTTP ports. This gives each the usual one."""

    def handle(self) -> None:
        host, port = status_address(self.request.getsockname()[0]).split(":")
        with contextlib.suppress(OSError), socket.create_connection((host, int(port))) as node:
            node.sendall(self.request.recv(1 << 16)[:-2] + b"Connection: close\r\n\r\n")
            while piece := node.recv(1 << 16):
                self.request.sendall(piece)


@contextlib.contextmanager
def _usual_ports() -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for node in META_NODES:
            server = socketserver.ThreadingTCPServer((ip(node), HTTP_PORT), _Forward)
            threading.Thread(target=stack.enter_context(server).serve_forever, daemon=True).start()
            stack.callback(server.shutdown)
        yield


def _churn(directory: Path, deadline: float) -> int:
    """Also returns to the same names, modes and link counts again and again."""
    directory.mkdir()
    for turn in itertools.count():
        file = directory / f"f {turn % 200} &ü]}}"
        file.touch()
        os.truncate(file, turn % 3)
        file.chmod(0o600 + turn % 2)
        (directory / "link").hardlink_to(file)
        (directory / "link").rename(directory / "renamed")
        (directory / "renamed").unlink()
        if time.monotonic() > deadline:
            break
    return turn


def lost_inode(run: Run, volume: Volume) -> None:
    cluster, mount, scrub = run.cluster, volume.workload.mount, ["scrub", volume.name, "--wait"]
    with _usual_ports(), ThreadPoolExecutor() as pool:
        ctl(cluster, "scrub", "--meta-http-port", str(HTTP_PORT))
        deadline, outputs = time.monotonic() + UNDER_WRITES_S, []
        writers = [pool.submit(_churn, mount / f"d{n}", deadline) for n in range(3)]
        while time.monotonic() < deadline:
            outputs.append(ctl(cluster, *scrub))
        turns = sum(it.result() for it in writers)
        say(f"scrub-meta: {len(outputs)} scrubs during {turns} rounds of writes: {outputs[-1]}")
        require(not any("skipped" in it for it in outputs), f"it skips: {outputs}")

        inode = next((mount / "d0").iterdir()).stat().st_ino
        partitions = volume.masters.get("/client/metaPartitions", name=volume.name)
        partition = next(it for it in partitions if it["Start"] <= inode <= it["End"])
        victim = next(it for it in partition["Members"] if it != partition["LeaderAddr"])
        exchange(victim, Request(Op.FREE_INODES, partition["PartitionID"], body=inode.to_bytes(8)))
        for port, said in ((HTTP_PORT, f"{victim} lacks it"), (0, "dentries and cursor")):
            ctl(cluster, "scrub", "--meta-http-port", str(port))
            code, output = cluster.ctl(*scrub)
            require(code == 1 and said in output, f"scrub exited with {code}: {output}")
            say(output)
    say(ctl(cluster, "status"))
    volume.masters.get("/metaPartition/decommission", 60, id=partition["PartitionID"], addr=victim)
    wait_for("the move", lambda: not volume.masters.get("/moves"), 120)
    ctl(cluster, *scrub)
