"""Sends each step to both kinds of node, and collects the differences of their responses."""

import time
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace

from ..packets import OK, Op, exchange, exchange_all
from ..scratch import PAGE, Scratch
from ..verdict import require, say, wait_for
from .responses import Fields, fields
from .steps import READS, Generator, Step

PARTITION_ID = 910_000
ROUNDS = 2
OPERATIONS_PER_ROUND = 400
# A node lists a normal extent 60 s after its last append. Rounds are shorter and the pause between
# them is longer, so that no listing depends on timing.
ROUND_S_MAX = 55
PAUSE_S = 63
THROUGH_RAFT = (Op.RANDOM_WRITE, Op.SYNC_RANDOM_WRITE, Op.REMOVE_RAFT_MEMBER)


class Side:
    """A partition on one kind of node, led by its first host."""

    def __init__(self, scratch: Scratch) -> None:
        self.scratch = scratch
        wait_for("the first host to lead", self._takes_lead, 60, 2)
        self.applied_at_start = scratch.settle()

    def _takes_lead(self) -> bool:
        first = self.scratch.first
        first.send(Op.TRY_TO_LEADER)
        return first.overwrite(Scratch.NORMAL, 0, bytes(PAGE)) == "ok"

    def send(self, step: Step) -> list[Fields]:
        hosts, op = self.scratch.old, step.request.op
        request = replace(step.request, followers=tuple(hosts[it].address for it in step.followers))
        address = hosts[step.host].address
        replies = exchange_all(address, request) if op in READS else exchange(address, request)
        if op in THROUGH_RAFT and replies[0].code == OK:
            self.scratch.settle(every_s=0.02)
        if step.followers and replies[0].code != OK:
            time.sleep(0.1)  # A node reports an error without waiting for all followers.
        sent = replace(step, request=request)
        return [fields(sent, reply, self.applied_at_start) for reply in replies]


def deviations(real_nodes: dict[str, int], fake_nodes: dict[str, int], seed: int) -> list[str]:
    """One line per operation and field that differs, with its first example."""
    found: defaultdict[str, list[str]] = defaultdict(list)
    generator, number = Generator(seed, PARTITION_ID), 0
    with Scratch(real_nodes, PARTITION_ID) as one, Scratch(fake_nodes, PARTITION_ID) as other:
        real, fake = Side(one), Side(other)
        for _ in range(ROUNDS):
            time.sleep(PAUSE_S)
            deadline = time.monotonic() + ROUND_S_MAX
            for step in generator.steps(OPERATIONS_PER_ROUND):
                number += 1
                for name, values in _differences(real.send(step), fake.send(step)):
                    found[f"{step.what}: {name}"].append(f"step {number} ({step}): {values}")
            require(time.monotonic() < deadline, "the machine is too slow to compare listings")
    say(f"fake: seed {seed}: compared the responses to {number} packets")
    return [f"{name}, {len(seen)} times, first at {seen[0]}" for name, seen in found.items()]


def _differences(real: list[Fields], fake: list[Fields]) -> Iterator[tuple[str, str]]:
    codes = [[f"{it['code']:#x}" for it in side] for side in (real, fake)]
    if codes[0] != codes[1]:
        name = f"results that end in {codes[0][-1:]} and {codes[1][-1:]}"
        yield name, f"real {codes[0]}, fake {codes[1]}"
        return
    for one, other in zip(real, fake, strict=True):
        for name in one | other:
            if one.get(name) != other.get(name):
                values = f"real {one.get(name)!r:.200}, fake {other.get(name)!r:.200}"
                yield f"{name} with result {one['code']:#x}", values
