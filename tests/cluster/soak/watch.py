"""Follows what the masters say during a run, and checks it against the truth."""

import contextlib
import threading
import time

from .. import raft_logs
from ..api import Json
from ..verdict import say
from .journal import TRANSIENT, count, fail, is_news
from .lab import ARCHIVE, RESIZED, VOLUMES, WITH_PAIRS, Lab
from .pages import Pages
from .truth import Truth, is_healing
from .worker import Worker

# A raft group may lack its quorum while a move is rolled back.
NO_MAJORITY_FOR_S = 12
SCRUB_EVERY_S = 45
# Partitions take appends again, and clients have heard of that, this long after a disturbance.
WRITABLE_WITHIN_S = 200


class Watch:
    def __init__(self, lab: Lab, truth: Truth) -> None:
        self.lab, self.truth = lab, truth
        self.finished = threading.Event()
        self.problems: dict[str, list[str]] = {}
        self.brakes: dict[str, str | None] = {}
        self.moves: dict[int, Json] = {}
        self.stale: set[tuple[int, str]] = set()  # Replicas that have really lost a write.
        self.damaged: dict[int, Pages] = {}  # By partition, until it is repaired.
        self.reported: set[tuple[int, int]] = set()  # The partition and extent of each finding.
        self.quorum_due = 0.0  # After a joint power loss, which `ok-to-stop` has not allowed.
        self.resized_at = float("-inf")  # The end of the last count change; infinite during one.
        self._disturbed_at = float("-inf")
        self._no_majority: dict[str, float] = {}

    def run(self) -> None:
        looks = self._processes, self._pages, self._health, self._moves, self._pilot, self._findings
        while not self.finished.wait(2):
            if self._is_disturbed():
                self._disturbed_at = time.monotonic()
            for look in looks:
                with contextlib.suppress(*TRANSIENT):
                    look()

    def scrub(self) -> None:
        """Spares a damaged archive, so that moves and automatic scrubs meet the damage first."""
        others = [it for it in VOLUMES if it != ARCHIVE]
        turn = 0
        while not Worker.stop.wait(SCRUB_EVERY_S):
            with contextlib.suppress(*TRANSIENT):
                if not self.lab.get("/scrub/status", format="json")["Running"]:
                    turn += 1
                    volume = others[(turn + turn // 4) % len(others)]
                    scope = {"volume": volume} if self.damaged else {}
                    self.lab.get("/scrub/start", 25, deep=turn % 4 == 0, format="json", **scope)
                    count("scrubs", "deep" if turn % 4 == 0 else "plain")

    def may_fail(self, volume: str, began: float) -> bool:
        """A fault excuses a failed operation. A count change does so only in its own volume."""
        since = began - WRITABLE_WITHIN_S
        is_resized = volume == RESIZED and self.resized_at > since
        return is_resized or self._disturbed_at > since or self._is_disturbed()

    def _is_disturbed(self) -> bool:
        nodes = self.lab.masters + self.lab.nodes
        has_fault = any(it.fault or (it.down_since and not it.is_gone) for it in nodes)
        moves = list(self.moves.values())
        return has_fault or any(is_healing(it) and "Ending" not in it for it in moves)

    def health(self) -> dict[str, list[str]]:
        reply = self.lab.get("/health", 8, format="json")
        return {it["Code"]: it["Names"] for it in reply["Problems"]}

    def judge_moves(self) -> None:
        for move in self.moves.values():
            actor = move["Actor"] if "autopilot" in move["Actor"] else "operator"
            count("moves", f"{actor} {move.get('Ending', 'open')}")
            source = self.lab.node(move["From"])
            is_justified = not source or source.may_heal or source.down_since
            if "damaged" in move["Why"]:
                is_justified = (move["PartitionID"], move["From"]) in self.stale
            if is_healing(move) and not is_justified:
                fail("needless-move", f"{move['Number']} from {move['From']}: {move['Why']}")

    def _processes(self) -> None:
        for node in self.lab.masters + self.lab.nodes:
            if (process := node.process) and process.poll() is not None and node.process:
                if node.has_lost_power and raft_logs.repair(node.home, node.working_disks()):
                    count("exits at a hole in a raft log", "data")
                else:
                    fail("exit", f"{node.addr} exited by itself with {process.returncode}")
                node.is_away()
                node.start()
        self.lab.leader = self.lab.get("/admin/getCluster", 8)["LeaderAddr"]
        if is_news("leader", self.lab.leader):
            say(f"leader: {self.lab.leader}")

    def _pages(self) -> None:
        for partition, pages in list(self.damaged.items()):
            self.stale |= {(partition, host) for host in pages.wrong_hosts()}
            # The hosts can change between the request for them and the reads.
            is_lost = not any(pages.right_hosts() for _ in range(2))
            if is_lost and is_news(pages, "lost"):
                fail("last-copy", f"no host has the acknowledged bytes of {pages}")

    def _health(self) -> None:
        asked = time.monotonic()
        self.problems = self.health()
        if is_news("health", self.problems):
            say(f"health: {self.problems}")
        # Two replicas have no quorum without either.
        names = self.problems.get("PARTITION_NO_MAJORITY", []) if asked > self.quorum_due else []
        names = [it for it in names if not any(volume in it for volume in WITH_PAIRS)]
        self._no_majority = {name: self._no_majority.get(name, asked) for name in names}
        for name, since in self._no_majority.items():
            if asked - since > NO_MAJORITY_FOR_S and is_news(name, since):
                fail("no-majority", f"{name}, although ok-to-stop allowed every fault")
        for node in self.lab.nodes:
            is_named = node.addr in self.problems.get("NODE_DOWN", [])
            since = node.down_since or node.up_since
            if node.is_gone or asked - since < 90 or (node.fault and not node.down_since):
                continue
            is_wrong = not self.problems if node.down_since else is_named
            if is_wrong and is_news(node.addr, since):
                state = "down" if node.down_since else "up"
                fail("health", f"{node.addr} has been {state} for {asked - since:.0f} s")

    def _moves(self) -> None:
        for move in self.lab.moves() + (self.lab.get("/moves", 8, history=True, count=40) or []):
            if "Ending" not in self.moves.get(move["Number"], {}):
                self.moves[move["Number"]] = move
                state = move.get("Ending") or move["Phase"]
                if is_news(move["Number"], (state, move["Failures"])):
                    keys = "Number", "Kind", "PartitionID", "From", "To", "Actor", "Why", "Error"
                    say(f"move {' '.join(str(move[key]) for key in keys)}: {state}")

    def _pilot(self) -> None:
        pilot = self.lab.get("/autopilot", 8, format="json")
        self.brakes = {it["Addr"]: it["Brake"] for it in pilot["Unreachable"]}
        blocked = {it["Duty"]: it["Blocked"] for it in pilot["Duties"] if it["Blocked"]}
        if is_news("pilot", (self.brakes, blocked)):
            say(f"autopilot: unreachable {self.brakes}, blocked {blocked}")
        if any(it["Obstacle"] == "no-healthy-copy" for it in blocked.get("heal", [])):
            self._recover_pairs()

    def _recover_pairs(self) -> None:
        """Accepts the survivor, as `health` advises. Under appends its reported size may lag."""
        names = self.problems.get("REPLICA_LOST", []) + self.problems.get("DISK_BROKEN", [])
        lost = {it.split()[0] for it in names} - {it.addr for it in self.lab.nodes if it.down_since}
        lost |= {it.addr for it in self.lab.nodes if it.is_gone}
        stalled = self.problems.get("PARTITION_NO_MAJORITY", [])
        for partition, hosts in self.lab.data_partitions(*WITH_PAIRS).items():
            if any(f"dp {partition} of {volume}" in stalled for volume in WITH_PAIRS):
                for host in lost.intersection(hosts):
                    count("recover commands", "data")
                    self.lab.ctl("recover", host, "--yes")

    def _findings(self) -> None:
        for it in self.lab.get("/scrub/status", 8, format="json")["Findings"]:
            partition, extent = it["PartitionID"], it["Extent"]
            self.reported.add((partition, extent))
            hosts = self.lab.data_hosts(partition)
            if not is_news((partition, extent), (it["Kind"], it["Certain"], it["Nodes"])):
                continue
            real = self.truth.difference(partition, hosts, extent, self.truth.live_blocks())
            self.stale |= {(partition, host) for host in (real.wrong if real else [])}
            stale = {host for of, host in self.stale if of == partition}
            text = f"{it}; on disk: {real.text if real else 'equal'}"
            if stale and (not it["Certain"] or set(it["Nodes"]) <= stale):
                count("true findings", "certain" if it["Certain"] else "uncertain")
                say(f"finding: {text}")
            else:
                fail("false-finding", text)
