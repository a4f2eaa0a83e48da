"""The behaviours of a data node that moves rely on, each as a script of raw packets.

A script yields what it asked, what it saw and what the master expects. `ANY` marks an answer
that the master does not rely on; real nodes and stand-ins must still agree on it.
"""

import time
import zlib
from collections.abc import Callable, Iterator

from .packets import Op
from .scratch import MARKER_PEER, PAGE, Scratch
from .verdict import comes_true

ANY = object()
Observations = Iterator[tuple[str, object, object]]
NORMAL, TINY = Scratch.NORMAL, Scratch.TINY
SIZES = dict(Scratch.SIZES)
# A node cuts a log 600 s after the replica starts. The margin covers a busy machine.
FIRST_CUT_S = 615


def repairing_flag(s: Scratch) -> Observations:
    data = s.overwrite(NORMAL, 3)
    s.settle()
    yield (
        "an overwrite is on all",
        [r.read(NORMAL, 3 * PAGE, PAGE) == data for r in s.old],
        [True] * 3,
    )
    s.first.remove_member(MARKER_PEER, force=False, repairing=True)
    s.settle()
    yield "append, flag set", s.first.append(NORMAL, SIZES[NORMAL], data), "error"
    yield "deletion, flag set", s.first.delete_range(NORMAL), "error"
    yield "new extent, flag set", s.first.create_extent(NORMAL + 1), "ok"
    yield "overwrite, flag set", bool(s.try_overwrite(NORMAL)), True
    s.first.remove_member(MARKER_PEER, force=False, repairing=False)
    s.settle()
    yield "append, flag clear", s.first.append(NORMAL, SIZES[NORMAL], data), "ok"
    yield "deletion, flag clear", s.first.delete_range(NORMAL), "ok"
    yield "read of the deleted extent", s.first.read(NORMAL, 0, PAGE), ANY


def watermarks(s: Scratch) -> Observations:
    total = sum(SIZES.values())
    yield "fresh normal extents listed", s.first.sizes(), {}
    yield "fresh tiny extents listed", s.first.sizes(tiny=True), {TINY: SIZES[TINY]}
    yield "largest extent and size", s.first.largest_extent_and_size(), (NORMAL, total)
    yield "size up to the extent", s.first.size_up_to(NORMAL), total
    yield "size below the extent", s.first.size_up_to(NORMAL - 1), SIZES[TINY]
    time.sleep(63)
    yield "listed after a minute", s.first.sizes(), {NORMAL: SIZES[NORMAL]}
    s.overwrite(NORMAL)
    s.settle()
    yield "listed after an overwrite", s.first.sizes(), {NORMAL: SIZES[NORMAL]}


def first_host_starts_raft(s: Scratch) -> Observations:
    s.create_new()
    time.sleep(2)
    yield "applied after 2 s", s.new.applied(), 0
    yield "raft starts", s.new_catches_up(), True


def later_host_waits(s: Scratch) -> Observations:
    s.create_new(as_first_host=False)
    yield "raft starts", s.new_catches_up(), False
    yield "probe", s.new.probe(), "recovering"


def stopped_repair(s: Scratch) -> Observations:
    s.create_new(as_first_host=False)
    s.new.stop_repair(True)
    s.new.copy(s.first, SIZES)
    yield "bytes copied while stopped", s.new.size_up_to(NORMAL), 0
    s.new.reload(s.all)
    s.new.copy(s.first, SIZES)
    yield "bytes copied after a reload", s.new.size_up_to(NORMAL), 0
    s.new.stop_repair(False)
    s.new.copy(s.first, SIZES)
    yield "bytes copied afterwards", s.new.size_up_to(NORMAL), sum(SIZES.values())


def uncut_log(s: Scratch) -> Observations:
    s.first.add_member(s.new)
    s.create_new()
    s.new.copy(s.first, SIZES)
    data = s.overwrite(NORMAL, 5)
    yield "raft starts", s.new_catches_up(), True
    yield "an earlier overwrite is replayed", s.new.read(NORMAL, 5 * PAGE, PAGE) == data, True
    s.new.reload(s.all)
    yield "probe after a reload", s.new.probe(), "error"
    s.overwrite(NORMAL)
    yield "raft runs after a reload", s.new_catches_up(4), True


def cut_log(s: Scratch) -> Observations:
    for _ in range(30):
        s.overwrite(NORMAL)
    time.sleep(FIRST_CUT_S)
    s.first.add_member(s.new)
    s.create_new()
    s.new.copy(s.first, SIZES)
    data = s.overwrite(NORMAL, 5)
    time.sleep(12)
    yield "the snapshot raises the applied index", s.new.applied() > 0, ANY
    later = s.overwrite(NORMAL, 6)
    yield "raft starts", s.new_catches_up(), True
    yield "an earlier overwrite is replayed", s.new.read(NORMAL, 5 * PAGE, PAGE) == data, False
    yield "a later overwrite is applied", s.new.read(NORMAL, 6 * PAGE, PAGE) == later, True
    s.new.stop_repair(True)
    s.new.reload(s.all)
    yield "probe after a reload", s.new.probe(), "recovering"
    s.overwrite(NORMAL)
    yield "raft runs after a reload", s.new_catches_up(8), False


def locked_tiny_extents(s: Scratch) -> Observations:
    s.create_new()
    s.new.stop_repair(True)
    s.new.lock_tiny_extents()
    yield "raft starts", s.new_catches_up(), True
    before = s.new.applied()
    s.overwrite(TINY, 3)
    s.overwrite(NORMAL)
    yield "raft goes on after a tiny overwrite", s.new_catches_up(4), False
    yield "entries applied since", s.new.applied() - before, 0
    yield "tiny extents", s.new.sizes(tiny=True), {}
    yield "read of the tiny extent", s.new.read(TINY, 0, 1), "recovering"
    s.new.reload(s.all)
    yield "tiny extents after a reload", s.new.sizes(tiny=True), {}
    s.new.stop_repair(False)
    s.new.copy(s.first, SIZES)
    yield "tiny extents after the copy", s.new.sizes(tiny=True), {TINY: SIZES[TINY]}
    s.overwrite(TINY, 4)
    yield "raft starts by itself when complete", s.new_catches_up(), True
    yield "equal", s.new_is_equal(), True


def unlocked_tiny_extents(s: Scratch) -> Observations:
    s.create_new()
    s.new.stop_repair(True)
    yield "raft starts", s.new_catches_up(), True
    s.overwrite(TINY, 3)
    yield "raft goes on after a tiny overwrite", s.new_catches_up(4), True
    yield "the file has grown", s.new.read(TINY, 0, PAGE) == bytes(PAGE), True
    yield "tiny extents", s.new.sizes(tiny=True), ANY
    s.new.reload(s.all)
    yield "tiny extents after a reload", s.new.sizes(tiny=True), {}


def reload(s: Scratch) -> Observations:
    s.create_new()
    s.new.stop_repair(True)
    yield "probe before raft starts", s.new.probe(), "recovering"
    yield "raft starts", s.new_catches_up(), True
    yield "probe while raft runs", s.new.probe(), ANY
    before = s.new.applied()
    s.new.reload(s.all)
    yield "probe after a reload", s.new.probe(), "recovering"
    s.overwrite(NORMAL)
    yield "raft runs after a reload", s.new_catches_up(8), False
    yield "entries applied since", s.new.applied() - before, 0
    yield "probe of an ordinary replica", s.first.probe(), "error"
    s.old[1].reload(s.all)
    yield "probe of a reloaded ordinary replica", s.old[1].probe(), "error"
    time.sleep(65)
    yield "probe after the node's status update", s.new.probe(), ANY


def copy_with_holes(s: Scratch) -> Observations:
    for replica in s.old:
        replica.delete_range(TINY, 2 * PAGE, 2 * PAGE)
        replica.delete_range(TINY, 7 * PAGE, PAGE)
    s.create_new(as_first_host=False)
    s.new.copy(s.first, SIZES)
    yield "tiny extents", s.new.sizes(tiny=True), {TINY: SIZES[TINY]}
    yield "the hole is zeros", s.new.read(TINY, 2 * PAGE, PAGE) == bytes(PAGE), True
    yield "equal", s.new_is_equal(), True
    parts = s.new.stream(Op.TINY_EXTENT_REPAIR_READ, TINY, 0, 7 * PAGE)
    yield "holes of the copy", [part.hole_size for part in parts], [0, 2 * PAGE, 0]


def forced_marker(s: Scratch) -> Observations:
    s.create_new()
    s.new.stop_repair(True)
    yield "raft starts", s.new_catches_up(), True
    s.new.reload(s.all)
    s.new.stop_repair(False)
    s.new.copy(s.first, SIZES)
    s.new.stop_repair(True)
    s.overwrite(NORMAL, 2)
    s.overwrite(TINY, 2)
    before = s.new.applied()
    s.new.remove_member(MARKER_PEER, force=True, repairing=True)
    yield "entries applied by the marker", s.new.applied() - before, 0
    yield "equal before the reload", s.new_is_equal(), False
    s.new.reload(s.all)
    yield "raft runs at once", s.new_catches_up(4), True
    yield "equal", s.new_is_equal(), True
    yield "probe", s.new.probe(), "error"


def marker_through_raft(s: Scratch) -> Observations:
    page = bytes(PAGE)
    for turn, sender in enumerate(s.old):  # The leader and both followers.
        repairing = turn != 2
        before = s.settle()
        sender.remove_member(MARKER_PEER, force=False, repairing=repairing)
        yield f"marker {turn}: entries applied", s.settle() - before, 1
        appends = [replica.append(NORMAL, SIZES[NORMAL], page) for replica in s.old]
        yield f"marker {turn}: appends", appends, ["error" if repairing else "ok"] * 3
    yield "overwrite afterwards", bool(s.try_overwrite(NORMAL)), True


def election(s: Scratch) -> Observations:
    before = s.settle()
    for replica in s.old[:2]:  # At least one of them does not lead.
        replica.send(Op.TRY_TO_LEADER)
        time.sleep(3)
    yield "entries applied by elections", s.settle() - before, 0
    s.first.remove_member(MARKER_PEER, force=False, repairing=False)
    yield "the next entry skips an index", s.settle() - before > 1, True


def repair_reads(s: Scratch) -> Observations:
    s.first.delete_range(TINY, 2 * PAGE, 2 * PAGE)
    for op in (Op.STREAM_FOLLOWER_READ, Op.EXTENT_REPAIR_READ):
        parts = s.first.stream(op, NORMAL, 0, SIZES[NORMAL])
        yield f"{op.name}: chunks", [(p.outcome, p.header.offset, len(p.body)) for p in parts], ANY
        yield f"{op.name}: CRCs", all(p.header.crc == zlib.crc32(p.body) for p in parts), True
        beyond = s.first.stream(op, NORMAL, SIZES[NORMAL], PAGE)
        yield f"{op.name}: beyond the end", beyond[-1].outcome, ANY
        yield f"{op.name}: unknown extent", s.first.stream(op, 2000, 0, PAGE)[-1].outcome, ANY
    parts = s.first.stream(Op.TINY_EXTENT_REPAIR_READ, TINY, 0, SIZES[TINY])
    expected = [(0, 2 * PAGE, 0), (2 * PAGE, 0, 2 * PAGE), (4 * PAGE, 4 * PAGE, 0)]
    yield (
        "tiny: offset, bytes, hole",
        [(p.header.offset, len(p.body), p.hole_size) for p in parts],
        expected,
    )
    yield "tiny: arguments", [p.argument.hex() for p in parts], ANY


def silent_fourth_member(s: Scratch) -> Observations:
    s.first.add_member(s.new)
    yield "overwrite with three of four", bool(s.try_overwrite(NORMAL)), True
    s.settle()
    s.old.pop().delete()
    yield "overwrite with two of four", bool(s.try_overwrite(NORMAL)), False
    for replica in s.old:
        replica.remove_member(s.new.peer, force=True, repairing=False)
    yield "overwrite with two of three", comes_true(lambda: s.try_overwrite(NORMAL), 30), True
    s.settle()
    yield "equal", len({replica.read(NORMAL, 0, PAGE) for replica in s.old}), 1


def partial_deletion(s: Scratch) -> Observations:
    s.old[1].delete_range(NORMAL)
    s.old[1].delete_range(TINY, 2 * PAGE, PAGE)
    sizes = [replica.size_up_to(NORMAL) - SIZES[TINY] for replica in s.old]
    yield "bytes of the extent", sizes, [SIZES[NORMAL], 0, SIZES[NORMAL]]
    reply = s.old[1].stream(Op.EXTENT_REPAIR_READ, NORMAL, 0, PAGE)[-1]
    yield "a deleted extent reads as a lost file", b"does not exist" in reply.body, False
    reads = [r.stream(Op.TINY_EXTENT_REPAIR_READ, TINY, 0, SIZES[TINY]) for r in s.old]
    yield "holes", [sum(part.hole_size for part in parts) for parts in reads], [0, PAGE, 0]
    yield "the retry", [replica.delete_range(NORMAL) for replica in s.old], ["ok"] * 3


def follower_reads(s: Scratch) -> Observations:
    s.create_new(as_first_host=False)
    yield "an empty replica serves bytes", isinstance(s.new.read(NORMAL, 0, PAGE), bytes), False
    s.new.copy(s.first, SIZES)
    s.new.stop_repair(True)
    before = s.first.read(NORMAL, 5 * PAGE, PAGE)
    s.overwrite(NORMAL, 5)
    yield "an unverified one serves stale bytes", s.new.read(NORMAL, 5 * PAGE, PAGE) == before, True


def cleared_crcs(s: Scratch) -> Observations:
    def has_crc() -> bool:
        return s.first.stored_crc(NORMAL) != 0

    yield "a CRC at first", has_crc(), False
    yield "a CRC after ten minutes", comes_true(has_crc, FIRST_CUT_S + 150, 5), True
    s.first.reload(s.old)
    s.first.stream(Op.EXTENT_REPAIR_READ, NORMAL, 0, PAGE)
    yield "a CRC after the extent was opened", has_crc(), False


# Each script, and whether the fourth replica is a founding member.
SCRIPTS: dict[Callable[[Scratch], Observations], bool] = {
    repairing_flag: False,
    watermarks: False,
    first_host_starts_raft: True,
    later_host_waits: True,
    stopped_repair: True,
    uncut_log: False,
    cut_log: False,
    locked_tiny_extents: True,
    unlocked_tiny_extents: True,
    reload: True,
    copy_with_holes: True,
    forced_marker: True,
    marker_through_raft: False,
    election: False,
    repair_reads: False,
    silent_fourth_member: False,
    partial_deletion: False,
    follower_reads: True,
    cleared_crcs: False,
}
