"""Clients keep working while the leader gets no reports."""

import contextlib
import subprocess
import time
from collections.abc import Iterator

from ..processes import OWNER, Cluster
from ..run import Run
from ..verdict import require, say, wait_for
from ..volume import Volume
from .incidents import ctl, files_written

HELD_FOR_S = 120
CODE = "LEADER_OVERLOADED"
# Drops the first segment of each report. The node retransmits it, and retries after its timeout.
FILTER = f"""table ip reports {{
    chain in {{
        type filter hook input priority 0;
        tcp dport 17010 @ih,80,104 0x{b"Node/response".hex()} drop
    }}
}}
"""


def held_reports(run: Run, _: Volume) -> None:
    cluster = run.cluster
    ctl(cluster, "settings", "set", "DisableAutoAllocate", "false")
    shape = ["--owner", OWNER, "--capacity", "1T", "--option", "dpCount=10"]
    ctl(cluster, "volume", "create", "held", *shape)
    time.sleep(30)  # A younger volume counts as writable without reports.
    before = _census(cluster)
    with _reports_held():
        began = time.monotonic()
        while (at := round(time.monotonic() - began)) < HELD_FOR_S:
            count = files_written(cluster.mount("held", f"held-{at}"))
            cluster.unmount(f"held-{at}")
            say(f"held-reports: a mount made after {at} s has written {count} files")
            require((now := _census(cluster)) == before, f"{before} has become {now}")
        health = cluster.ctl("health")[1]
        require(CODE in health, f"health does not name the leader: {health}")
    wait_for("the end of the incident", lambda: CODE not in cluster.ctl("health")[1], 60, 2)
    require((now := _census(cluster)) == before, f"{before} has become {now}")
    ctl(cluster, "settings", "set", "DisableAutoAllocate", "true")


def _census(cluster: Cluster) -> tuple[list[str], int, int]:
    """The nodes that count as down, and the volume's numbers of partitions."""
    view = cluster.masters.get("/admin/getCluster")
    down = [it["Addr"] for it in view["DataNodes"] + view["MetaNodes"] if not it["Status"]]
    volume = cluster.masters.get("/admin/getVol", name="held")
    return down, volume["DpCnt"], volume["MpCnt"]


@contextlib.contextmanager
def _reports_held() -> Iterator[None]:
    subprocess.run(["nft", "-f", "-"], input=FILTER, text=True, check=True)
    try:
        yield
    finally:
        subprocess.run(["nft", "delete", "table", "ip", "reports"], check=True)
