"""Each procedure as the manual describes it, and the nearest one that the Go master has."""

import os
import shutil
import threading
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from random import Random

from ..processes import MASTERS, NEW_DATA_NODE, serial
from ..verdict import require, wait_for
from .site import PROCEDURE_S, VOLUMES, Site

# The Go master has noticed by then what has stopped or started.
NOTICED_S = 20


def restart(site: Site, _: Random) -> None:
    def serve() -> None:
        while addresses := requests.read_text().strip():
            site.restart(addresses.split(","))

    if site.is_go:
        for node in site.nodes():
            site.restart([node])
            time.sleep(NOTICED_S)
            site.await_nodes()
            site.await_partitions()
        return
    requests = site.root / "restarts"
    os.mkfifo(requests)
    threading.Thread(target=serve, daemon=True).start()
    command = ["sh", "-c", 'echo "$1" > "$0"', str(requests), "{addr}"]
    site.order("restart", "--all", "--machines", "--allow-stalls", "--yes", "--", *command)


def drain(site: Site, random: Random) -> None:
    def is_empty() -> bool:
        every = [it for name in VOLUMES for it in site.partitions(name)]
        return not any(data in it["Hosts"] or it["IsRecover"] for it in every)

    meta, data = random.choice(site.meta_nodes()), random.choice(site.ssd_nodes())
    if site.is_go:
        site.masters.get("/metaNode/decommission", 600, addr=meta)
        site.masters.get("/dataNode/decommission", addr=data)
        wait_for("the drain", is_empty, PROCEDURE_S, 5)
    else:
        site.order("node", "drain", meta, "--wait")
        site.order("node", "drain", data, "--wait")
    site.kill(meta)
    site.kill(data)


def remove_disputed(site: Site, volume: str) -> None:
    """A restart can leave different bytes that no file uses. While such a finding is uncertain,
    the operator has to choose the replica that goes."""
    hosts = {it["PartitionID"]: it["Hosts"] for it in site.partitions(volume)}
    for it in site.masters.get("/scrub/status", format="json")["Findings"]:
        partition, node = it["PartitionID"], it["Nodes"][0]
        if it["Certain"] or len(hosts.get(partition, [])) < 3 or node not in hosts[partition]:
            continue
        _, said = site.ctl("files", "--findings")
        require(said.startswith("0 of "), f"the replicas of a file differ: {said}")
        site.order("partition", "remove-replica", str(partition), node, "--force", "--yes")
        return


def counts(site: Site, _: Random) -> None:
    """Two volumes swap their replica counts. The Go master leaves their partitions as they are."""

    def are_reached() -> bool:
        if wanted:
            remove_disputed(site, "plain")
        return all(
            len(it["Hosts"]) == wanted[name] for name in wanted for it in site.partitions(name)
        )

    wanted = {} if site.is_go else {"plain": 2, "pair": 3}
    for name, count in wanted.items():
        site.order("volume", "set", name, "--replicas", str(count), "--yes")
    wait_for("the replica counts", are_reached, PROCEDURE_S, 5)


def add_node(site: Site, _: Random) -> None:
    site.start(NEW_DATA_NODE)
    site.await_nodes()


def replace_master(site: Site, _: Random) -> None:
    """Clients ask this one first."""
    master, number = MASTERS[0], str(serial(MASTERS[0]))
    site.running[master].terminate()
    site.running.pop(master).wait(120)
    if site.is_go:
        time.sleep(NOTICED_S)
        site.masters.get("/raftNode/remove", id=number, addr=master)
    else:
        site.order("master", "remove", master, "--yes")
    for name in ("wal", "store"):
        shutil.rmtree(site.directory(master) / name)
    if site.is_go:
        site.masters.get("/raftNode/add", id=number, addr=master)
    site.start(master)
    time.sleep(65)  # Each mount refreshes meanwhile, and two start.
    if not site.is_go:
        site.order("master", "add", number, master, "--wait")


def upgrade(site: Site, _: Random, before_leader: Callable[[], None] = lambda: None) -> None:
    if not site.is_go:
        site.programs = replace(site.programs, master=Path(os.environ["CFS_MASTER"]))
    leader = site.masters.leader()
    for master in sorted(MASTERS, key=lambda it: it == leader):
        if master == leader:
            before_leader()
        site.restart([master])
        if site.is_go:
            time.sleep(NOTICED_S)
        else:
            site.order("master", "list", "--wait")


def upgrade_in_drains(site: Site, random: Random) -> None:
    """The old leader is upgraded while a meta node, a data node and a disk are being drained."""

    def are_moving() -> bool:
        return {it["Kind"] for it in site.masters.get("/moves")} == {"dp", "mp"}

    def start_drains() -> None:
        require(site.masters.leader() == old_leader, "an upgraded master leads already")
        site.order("node", "drain", data)
        site.order("disk", "drain", other, disk)
        site.order("node", "drain", meta)
        wait_for("moves of both kinds", are_moving, 300, 0.2)

    old_leader = site.masters.leader()
    meta, (data, other) = random.choice(site.meta_nodes()), random.sample(site.ssd_nodes(), 2)
    disk = site.masters.get("/dataNode/get", addr=other)["AllDisks"][0]
    upgrade(site, random, start_drains)
    wait_for("the drains", lambda: not site.masters.get("/status")["Work"], PROCEDURE_S, 5)
    left = {it["Addr"] for it in site.masters.get("/status/nodes")}
    require(not left & {meta, data}, "a drained node has stayed")
    site.order("disk", "undrain", other, disk)
    site.kill(meta)
    site.kill(data)


def maintenance(site: Site, random: Random) -> None:
    node = random.choice(site.ssd_nodes())
    if site.is_go:
        site.restart([node], down_s=70)
        site.await_nodes()
        site.await_partitions()
        return
    site.order("maintenance", "node", node, "--for", "30m")
    site.order("prepare-restart", node, "--wait", "--allow-stalls")
    site.restart([node], down_s=70)
    site.order("ok-to-stop", node, "--wait", "--dry-run", "--allow-stalls")
    site.order("maintenance", "node", node, "--end")


PROCEDURES: dict[str, Callable[[Site, Random], None]] = {
    it.__name__.replace("_", "-"): it
    for it in (restart, drain, counts, add_node, replace_master, upgrade, maintenance)
}
