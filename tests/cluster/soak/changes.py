"""Ordinary changes, after which nodes would destroy data if the masters let them."""

import time

from ..processes import AUTH_KEY
from .faults import Dice, Fault, Faults
from .journal import count, fail, until
from .lab import Lab
from .nodes import Node

REMOUNT, READDRESS = "change of mount paths", "change of address"
SPLIT, META_MOVE = "split of a meta partition", "move of a meta replica"
UNDELETE = "undone deletion of a volume"
CHANGES = (REMOUNT, READDRESS, SPLIT, META_MOVE, UNDELETE)
VOLUME = "plain"
# Every node has had a heartbeat by then.
TOLD_WITHIN_S = 20


class Changes:
    def __init__(self, faults: Faults) -> None:
        self.faults, self.lab = faults, faults.lab

    def deck(self) -> list[Fault]:
        return [self.remount, self.readdress, self.split, self.move_meta]

    def _restart(self, node: Node, event: str, ip: str = "") -> None:
        """Starts a node that is down. It must load every replica that the masters have on it."""
        wanted = {it for it in self.lab.held(node) if node.replicas(it)}
        addr, started = node.addr.replace(node.ip, ip or node.ip), time.time()
        node.start(ip)

        def has_reported() -> bool:
            view = self.lab.get("/dataNode/get", addr=addr)
            return bool(view["IsActive"] and time.time() > started + TOLD_WITHIN_S / 2)

        until(has_reported, 90)
        wanted &= set(self.lab.held(node))
        if lost := sorted(it for it in wanted if not node.replicas(it)):
            fail("set-aside", f"after a {event}, {node.addr} lacks the replicas {lost}")

    def _whole_nodes(self, dice: Dice) -> list[Node]:
        return [it for it in self.faults.holders("data", dice) if not it.has_lost_disk]

    def remount(self, dice: Dice) -> None:
        with self.faults.victim(self._whole_nodes(dice), REMOUNT) as (node, _):
            if node:
                node.kill()
                renamed = [it.with_name(f"{it.name}x") for it in node.disks]
                node.remount(dice.choice([renamed, node.disks[::-1]]))
                self._restart(node, REMOUNT)
                count("events", REMOUNT)

    def readdress(self, dice: Dice) -> None:
        """A node starts with a wrong address, and then with its own again."""
        with self.faults.victim(self._whole_nodes(dice), READDRESS) as (node, _):
            if not node:
                return
            other = node.ip.replace("127.0.1.", "127.0.2.")
            node.may_heal = True
            node.kill()
            self._restart(node, READDRESS, other)
            node.kill()
            self._restart(node, READDRESS)
            addr = node.addr.replace(node.ip, other)
            until(lambda: self.lab.ctl("node", "drain", addr) == 0, 60, 10)
            count("events", READDRESS)

    def split(self, _: Dice) -> None:
        def ranges() -> int:
            return len(self.lab.get("/client/metaPartitions", name=VOLUME))

        before = ranges()
        self.lab.get("/metaPartition/create", name=VOLUME, count=1)
        if until(lambda: ranges() > before, 60):
            count("events", SPLIT)

    def move_meta(self, dice: Dice) -> None:
        partition, hosts = dice.choice(sorted(self.lab.meta_partitions().items()))
        self.lab.get("/metaPartition/decommission", 60, id=partition, addr=dice.choice(hosts))
        count("events", META_MOVE)


def delete_and_undo(lab: Lab) -> None:
    """The volume must not be mounted: a FUSE client exits when its volume is deleted."""
    for deletes in (True, False):
        lab.get("/vol/delete", name=VOLUME, authKey=AUTH_KEY, delete=deletes)
        time.sleep(TOLD_WITHIN_S)
    count("events", UNDELETE)
