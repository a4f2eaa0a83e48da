"""The faults. Each one that stops a node needs a yes from `ok-to-stop`."""

import contextlib
import os
import random
import signal
import threading
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from ..api import Json
from ..processes import GIB
from ..verdict import say
from .journal import TRANSIENT, count, fail, spawn, until
from .lab import WITH_PAIRS, Lab
from .nodes import DISK_GIB, Node
from .power import are_witnesses, cut, write_back
from .watch import Watch

Dice = random.Random
Fault = Callable[[Dice], None]
COPYING = ("joining", "creating", "priming", "repairing", "verifying", "electing", "leaving")
# Restarts that are further apart do not count as one outage.
APART_S = 110
# A stale replica is found and hidden, and clients have heard of that, within this time.
STALE_FOR_S = 200


class Faults:
    def __init__(self, lab: Lab, watch: Watch) -> None:
        self.lab, self.watch = lab, watch
        self.calm = threading.Event()  # The faults are to end.
        self.cancelled_from: set[str] = set()  # Nodes from which a move was cancelled.
        self.stale_until = 0.0
        self.deciding = threading.Lock()  # While it is held, no other fault begins.

    def long(self) -> list[Fault]:
        both: list[Callable[[str, Dice], None]] = [self.death, self.revenant, self.drain]
        return [
            *(partial(fault, kind) for fault in both for kind in ("data", "meta")),
            *(partial(self.bad_disk, how) for how in ("wipe", "break")),
            *(partial(self.ballast, share) for share in (0.88, 0.12)),
            *[self.power_loss] * 2,
            partial(self.drain, "data"),
            self.unheard,
            self.rack,
        ]

    def brief(self) -> list[Fault]:
        kinds = ["data"] * 3 + ["meta", "master", "master"]
        return [*(partial(self.blip, kind) for kind in kinds), self.cancel, *[self.snipe] * 4]

    def deal(self, deck: list[Fault], dice: Dice, pause_s: tuple[int, int], waits_s: int) -> None:
        """Deals the deck again and again. Goes on when a fault is over, or after `waits_s`."""

        def play(fault: Fault, seed: float) -> None:
            try:
                fault(Dice(seed))
            except TRANSIENT as error:
                say(f"a fault was skipped: {error}")

        while not self.calm.is_set():
            for fault in dice.sample(deck, len(deck)):
                if self.calm.wait(dice.uniform(*pause_s)):
                    return
                thread = spawn(partial(play, fault, dice.random()))
                until(partial(lambda it: not it.is_alive(), thread), waits_s, 1, self.calm)

    def _may_stop(self, node: Node, is_lasting: bool) -> bool:
        """Two replicas never allow a stop. One of them may go if the other can be healed from."""
        damaged = list(self.watch.damaged.values())
        if is_lasting and any(node.addr in it.right_hosts() for it in damaged):
            return False  # Only the master is to blame if the last right copy goes.
        hidden = [it.addr for it in self.lab.nodes + self.lab.masters if it.is_hidden]
        answer = self.lab.get(
            "/okToStop", addr=",".join({node.addr, *hidden}), keepWritable="false", format="json"
        )
        blocked = answer["Blocked"]
        if answer["MastersBlocked"] or any(it["VolName"] not in WITH_PAIRS for it in blocked):
            return False
        is_enough = bool(answer["Ok"] or (blocked and all(it["Left"] > 0 for it in blocked)))
        return is_enough and (not is_lasting or node.kind != "data" or self._is_scrubbed(node))

    def _is_scrubbed(self, node: Node) -> bool:
        """No node that shares a pair with it may have lost overwrites of its own."""
        pairs = [it for it in self.lab.data_partitions(*WITH_PAIRS).values() if node.addr in it]
        others = [
            it for it in self.lab.nodes if it is not node and any(it.addr in p for p in pairs)
        ]
        return all(time.monotonic() - it.restarted_at > APART_S for it in others)

    @contextlib.contextmanager
    def victim(
        self, candidates: list[Node], fault: str, stops: bool = True, is_lasting: bool = False
    ) -> Iterator[tuple[Node | None, Callable[[], None]]]:
        """The first candidate that may stop. No other fault begins until the body says `struck`."""
        with contextlib.ExitStack() as deciding:

            def choose() -> Node | None:
                with contextlib.ExitStack() as attempt:
                    attempt.enter_context(self.deciding)
                    for node in [it for it in candidates if not it.fault and not it.is_gone]:
                        if not self.calm.is_set() and (
                            not stops or self._may_stop(node, is_lasting)
                        ):
                            deciding.push(attempt.pop_all())
                            return node
                return None

            if chosen := until(choose, APART_S * is_lasting, 10, self.calm):
                chosen.fault = fault
                chosen.faults += 1
                count("faults", fault.split(",")[0])
            say(f"FAULT {fault}: {chosen.addr if chosen else 'no node may take it'}")
            try:
                yield chosen, deciding.close
            finally:
                if chosen:
                    chosen.fault = ""
                    say(f"over {fault}: {chosen.addr}")

    def _pick(self, kind: str, dice: Dice) -> list[Node]:
        if kind == "master":
            return [it for it in self.lab.masters if it.addr == self.lab.leader]
        found = [it for it in self.lab.nodes if it.kind == kind and not it.is_gone]
        return dice.sample(found, len(found))

    def holders(self, kind: str, dice: Dice) -> list[Node]:
        return [it for it in self._pick(kind, dice) if not it.fault and self.lab.held(it)]

    def _thaw(self, node: Node) -> None:
        """A frozen meta node is restarted, as `health` advises."""
        if node.kind == "meta":
            node.kill()
            node.start()
        else:
            node.send(signal.SIGCONT)
            node.is_back()

    def _outage(self, candidates: list[Node], how: str, seconds: int) -> None:
        with self.victim(candidates, f"{how}, {seconds} s") as (node, struck):
            if not node:
                return
            if how in ("kill", "freeze"):
                node.kill() if how == "kill" else node.send(signal.SIGSTOP)
                node.is_away()
                struck()
                self.calm.wait(seconds)
                node.start() if how == "kill" else self._thaw(node)
                return
            everyone = self.lab.masters + self.lab.nodes
            peers = [it for it in everyone if it.kind == node.kind]
            others = {"isolate": everyone, "cut-masters": self.lab.masters, "cut-peers": peers}[how]
            with self.lab.cut(node, others, from_clients=how == "isolate"):
                node.is_hidden = how == "cut-peers"
                if how == "isolate":
                    node.is_away()
                struck()
                self.calm.wait(seconds)
            node.is_back()
            self.calm.wait(10 * node.is_hidden)
            node.is_hidden = False

    def blip(self, kind: str, dice: Dice) -> None:
        how = dice.choice(["kill", "kill", "freeze", "isolate", "cut-peers"])
        self._outage(self._pick(kind, dice), how, dice.randint(5, 40))

    def unheard(self, dice: Dice) -> None:
        """Only the masters lose the node, for longer than the wait. Nothing is to be healed."""
        self._outage(self._pick("data", dice), "cut-masters", 130)

    def _moving(self, phases: tuple[str, ...], dice: Dice) -> Json:
        def find() -> Json:
            return dice.choice([it for it in self.lab.moves() if it["Phase"] in phases] or [None])

        return until(find, 150, 0.7, self.calm)

    def snipe(self, dice: Dice) -> None:
        """Strikes a party to a move."""
        if move := self._moving(COPYING[dice.choice([0, 2, 3]) :], dice):
            of_kind = self.lab.data_partitions if move["Kind"] == "dp" else self.lab.meta_partitions
            hosts = of_kind().get(move["PartitionID"], [])
            parties = sorted({move["To"], move["From"], self.lab.leader, *hosts})
            nodes = [it for it in map(self.lab.node, dice.sample(parties, len(parties))) if it]
            how = dice.choice(["kill", "kill", "freeze", "isolate"])
            self._outage(nodes, how, dice.randint(3, 35))

    def cancel(self, dice: Dice) -> None:
        if move := self._moving(COPYING, dice):
            count("faults", "cancel")
            if self.lab.ctl("move", "cancel", str(move["Number"])) == 0:
                self.cancelled_from.add(move["From"])

    def _heal(self, node: Node, is_healed: Callable[[], object]) -> None:
        """Waits, and approves where the fuse asks for that."""
        began = time.monotonic()

        def is_over() -> bool:
            is_held = self.watch.brakes.get(node.addr) == "fuse" and node.down_since
            if is_held and self.lab.ctl("autopilot", "approve", node.addr) == 0:
                count("approvals", node.kind)
            return bool(is_healed()) and all(it["From"] != node.addr for it in self.lab.moves())

        if until(is_over, 3600, 3, self.watch.finished):
            say(f"{node.addr} needs no more healing after {time.monotonic() - began:.0f} s")

    def death(self, kind: str, dice: Dice) -> None:
        holders = self.holders(kind, dice)
        with self.victim(holders, f"death of a {kind} node", is_lasting=True) as (node, struck):
            if node:
                node.kill()
                node.is_gone = node.may_heal = True
                struck()
                spawn(partial(self.lab.admit, self.lab.add(kind, node.zone)))
                self._heal(node, lambda: not self.lab.held(node))

    def revenant(self, kind: str, dice: Dice) -> None:
        """Returns with its old replicas once some or all have been replaced."""
        is_killed, is_early = dice.random() < 0.5, dice.random() < 0.5
        fault = f"return of a {kind} node, killed {is_killed}, early {is_early}"
        with self.victim(self.holders(kind, dice), fault, is_lasting=True) as (node, struck):
            if not node:
                return
            node.kill() if is_killed else node.send(signal.SIGSTOP)
            node.is_away()
            node.may_heal = True
            struck()
            if not is_killed:
                self._expect_frozen(node)

            def is_due() -> bool:
                moves = (it for it in self.lab.moves() if it["Phase"] != "waiting")
                has_begun = any(it["From"] == node.addr for it in moves)
                return (is_early and has_begun) or not self.lab.held(node)

            spawn(lambda: self._heal(node, lambda: not node.down_since or not self.lab.held(node)))
            until(is_due, 420 if is_killed else 60, 2, self.calm)
            node.start() if is_killed else self._thaw(node)

    def _expect_frozen(self, node: Node) -> None:
        def is_named() -> bool:
            return node.addr in self.watch.problems.get("NODE_FROZEN", [])

        if not until(is_named, 180, 1, self.calm) and not self.calm.is_set():
            fail("health", f"{node.addr} is not reported as frozen")

    def power_loss(self, dice: Dice) -> None:
        """Loses the last 15 s in the partitions that the other two hosts can decide about."""
        with self.victim(self.holders("data", dice), "power loss") as (node, _):
            if not node:
                return
            # No other fault begins until the scrub that follows is over.
            until(lambda: not self.lab.get("/scrub/status", format="json")["Overdue"], 20)
            before = self._decidable(node)
            write_back([node])
            time.sleep(15)
            losing = before & self._decidable(node)
            self.stale_until = time.monotonic() + STALE_FOR_S
            self.watch.stale |= {(partition, node.addr) for partition in losing}
            count("replicas that lost their last writes", "data", len(losing))
            node.may_heal = True  # A raft log can get a hole.
            cut([node], {replica for it in losing for replica in node.replicas(it)})
            node.start()
            self.calm.wait(45)

    def _decidable(self, node: Node) -> set[int]:
        """Its partitions of three replicas whose other hosts have long been up and unchanged."""
        now, pairs = time.monotonic(), self.lab.data_partitions(*WITH_PAIRS)
        steady = {
            it.addr
            for it in self.lab.nodes
            if not (it.fault or it.is_gone or it.broken) and now - it.up_since > APART_S
        }
        moving = {it["PartitionID"] for it in self.lab.moves() if it["Kind"] == "dp"}
        return {
            partition
            for partition, hosts in self.lab.data_partitions().items()
            if partition not in pairs.keys() | moving
            and node.replicas(partition)
            and len(hosts) == 3
            and set(hosts) - steady == {node.addr}
            and are_witnesses(set(hosts) & steady, partition)
        }

    def _used_disk(self, node: Node, dice: Dice) -> Path | None:
        disks = sorted({replica.parent for replica in node.replicas()})
        return dice.choice(disks) if disks else None

    def bad_disk(self, how: str, dice: Dice) -> None:
        whole = [it for it in self.holders("data", dice) if not it.broken]
        with self.victim(whole, f"{how} a disk", is_lasting=True) as (node, struck):
            if not node or not (disk := self._used_disk(node, dice)):
                return
            node.may_heal = node.has_lost_disk = True
            if how == "wipe":
                node.kill()
                node.format(disk)
                node.start()
            else:
                node.break_disk(disk)
                node.is_hidden = True
            struck()

            def is_known() -> bool:
                return any(node.addr in it for it in self.watch.problems.get("DISK_BROKEN", []))

            until(is_known, 240, 1, self.calm)
            node.is_hidden = False

    def drain(self, kind: str, dice: Dice) -> None:
        style = dice.choice(["undrain", "finish", "disk"] if kind == "data" else ["finish"])
        fault = f"drain of a {kind} node, {style}"
        with self.victim(self.holders(kind, dice), fault, stops=False) as (node, struck):
            struck()
            if not node:
                return
            disk = self._used_disk(node, dice) if style == "disk" else None
            noun, *names = ("disk", node.addr, str(disk)) if disk else ("node", node.addr)
            if style == "finish":
                self.lab.admit(self.lab.add(kind, node.zone))
            # Without a count, it refuses targets on a machine whose memory is 30 % used.
            limit = ["--count", str(len(self.lab.held(node)))] if kind == "meta" else []
            if self.lab.ctl(noun, "drain", *names, *limit):
                return

            def is_removed() -> bool:
                known = self.lab.get("/admin/getCluster")[f"{kind.title()}Nodes"]
                return all(it["Addr"] != node.addr for it in known)

            def has_failed() -> bool:
                if kind == "meta":
                    return all(it["From"] != node.addr for it in self.lab.moves())
                progress = self.lab.get("/dataNode/queryDecommissionProgress", addr=node.addr)
                return bool(progress["StatusMessage"] == "Failed")

            def is_over() -> bool:
                """A drain fails if one of its moves was cancelled, so it is requested again."""
                if is_removed():
                    return True
                is_due = style == "finish" and node.addr in self.cancelled_from
                if is_due and has_failed() and self.lab.ctl(noun, "drain", *names, *limit) == 0:
                    self.cancelled_from.discard(node.addr)
                return False

            if style != "finish":
                self.calm.wait(dice.randint(8, 30))
                undo = noun, "undrain", *names, *([] if disk else ["--yes"])
                until(lambda: is_removed() or self.lab.ctl(*undo) == 0, 60, 10)
            if until(is_over, 3600 if style == "finish" else 0, 5, self.watch.finished):
                node.is_gone = True
                node.kill()

    def ballast(self, share: float, dice: Dice) -> None:
        """Allocates a large file without writing it: work for `space` or `balance`."""
        disks = [self._used_disk(it, dice) for it in self.holders("data", dice)]
        if disk := next(filter(None, disks), None):
            count("faults", "ballast")
            with contextlib.suppress(OSError), (disk / "ballast").open("w") as file:
                os.posix_fallocate(file.fileno(), 0, int(share * DISK_GIB * GIB))
            self.calm.wait(240)
            with contextlib.suppress(OSError):
                (disk / "ballast").unlink()

    def rack(self, dice: Dice) -> None:
        """Two nodes share a rack for a while: work for `placement`."""
        first, *others = self._pick("data", dice)
        second = next(it for it in others if it.zone == first.zone)
        count("faults", "shared rack")
        self.lab.ctl("node", "set-rack", f"r{first.number}", second.addr)
        self.calm.wait(240)
        until(
            lambda: self.lab.ctl("node", "set-rack", f"r{second.number}", second.addr) == 0, 30, 10
        )
