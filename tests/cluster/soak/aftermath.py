"""What follows damage: moves of the right replicas, the master's report, and the repair."""

from functools import partial

from ..api import Json
from ..verdict import Unavailable, say
from .faults import Dice, Faults
from .journal import count, fail, until
from .pages import Pages

POLL_S = 5
# Only the time in which all hosts are up and none is moving is counted.
REPORTED_WITHIN_S = 300
MOVE_S_MAX = 240
UNTIL_THE_END = float("inf")


class Aftermath:
    def __init__(self, faults: Faults, pages: Pages, dice: Dice, needs_scrub: bool) -> None:
        self.faults, self.lab, self.watch = faults, faults.lab, faults.watch
        self.pages, self.partition = pages, pages.partition
        self.dice = dice
        self.needs_scrub = needs_scrub  # Nothing tells the master of this damage.
        self._unreported_s = 0

    def follow(self) -> None:
        if not self.needs_scrub:
            until(self._is_report_settled, UNTIL_THE_END, POLL_S)
        for host in until(self.pages.right_hosts, 60) or []:
            self._move_away(host)
            if self._is_reported() or self.faults.calm.is_set():
                break
        self.needs_scrub = True  # So that a missed report does not also prevent the repair.
        until(self._is_report_settled, UNTIL_THE_END, POLL_S)
        until(self._repair, UNTIL_THE_END, 2 * POLL_S)
        say(f"repaired: {self.pages}")
        count("damage", "reported" if self._is_reported() else "gone before a report")
        del self.watch.damaged[self.partition]

    def _is_reported(self) -> bool:
        return (self.partition, self.pages.extent) in self.watch.reported

    def _is_report_settled(self) -> bool:
        if self._is_reported() or not self.pages.wrong_hosts():
            return True
        if self.lab.is_steady(self.partition):
            if self.needs_scrub and self._unreported_s % 30 == 0:
                self.lab.ctl("scrub", "--partition", str(self.partition), "--deep")
            self._unreported_s += POLL_S
        if self._unreported_s < REPORTED_WITHIN_S:
            return False
        fail("unreported-damage", f"{self.pages}, deep scrub requested: {self.needs_scrub}")
        self._unreported_s = 0
        return True

    def _move_away(self, host: str) -> None:
        """The master may refuse, delay or roll back the move. It must not copy the damage."""

        def is_decided() -> bool:
            return all(it["Failures"] for it in self.lab.data_moves(self.partition))

        def has_spread() -> bool:
            wrong = self.pages.wrong_hosts()
            later = [it for it in list(self.watch.moves.values()) if it["Number"] not in earlier]
            ours = [it for it in later if (it["Kind"], it["PartitionID"]) == ("dp", self.partition)]
            return any(it.get("Ending") == "done" and it["To"] in wrong for it in ours)

        earlier = set(self.watch.moves)
        request = partial(self.lab.get, "/dataPartition/decommission", id=self.partition, addr=host)
        is_accepted = until(request, 20, POLL_S)
        count("moves of a right replica", "accepted" if is_accepted else "refused")
        if is_accepted:
            until(is_decided, MOVE_S_MAX, POLL_S)
            if until(has_spread, POLL_S):
                fail("copied-damage", f"{self.pages}: a wrong copy has replaced that on {host}")

    def _repair(self) -> bool:
        """One step of docs/operating/scrub.md. Returns whether nothing is left to do."""
        listed = self.lab.get("/scrub/status", format="json")["Findings"]
        findings = [it for it in listed if it["PartitionID"] == self.partition]
        if moves := self.lab.data_moves(self.partition):
            self._cancel_blocked(moves if findings else [])
            return False
        hosts, right = self.lab.data_hosts(self.partition), self.pages.right_hosts()
        wrong = [it for it in hosts if it not in right]
        is_left_to_heal = all(it["Certain"] for it in findings)
        if right and wrong and not is_left_to_heal and self._remove_one(wrong):
            return False
        if len(hosts) < 3:
            self._add_replica(hosts)
        return len(hosts) == 3 and not wrong and not findings

    def _remove_one(self, wrong: list[str]) -> bool:
        """A host that is down goes first, so that the others keep their quorum."""
        host = min(wrong, key=lambda it: self.lab.serves(it, self.partition))
        try:
            self.lab.get("/dataReplica/delete", id=self.partition, addr=host, force=True)
        except Unavailable as error:
            say(f"the wrong replica of dp {self.partition} on {host} stays: {error}")
            return False
        count("damage", "replicas removed by the operator")
        return True

    def _cancel_blocked(self, moves: list[Json]) -> None:
        """A move of a right replica waits for the repair, and a partition has one at a time."""
        for move in moves:
            is_blocked = move["Phase"] == "waiting" and move["From"] in self.pages.right_hosts()
            if is_blocked and self.lab.ctl("move", "cancel", str(move["Number"])) == 0:
                self.faults.cancelled_from.add(move["From"])

    def _add_replica(self, hosts: list[str]) -> None:
        nodes = [it for it in self.lab.nodes if it.kind == "data"]
        zones = {it.zone for it in nodes if it.addr in hosts}
        free = [it for it in nodes if not (it.fault or it.is_gone or it.addr in hosts)]
        if targets := [it for it in free if it.zone not in zones] or free:
            target = self.dice.choice(targets)
            self.lab.ctl("partition", "add-replica", str(self.partition), target.addr)
