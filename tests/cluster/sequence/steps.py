"""Generates the steps. They depend on the seed alone, never on a response."""

import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from ..packets import TINY_EXTENTS, Op, Request
from ..scratch import MARKER_PEER, PAGE, Scratch, encode

HOSTS = (0, 1, 2)  # The first one leads.
READS = (Op.STREAM_FOLLOWER_READ, Op.EXTENT_REPAIR_READ, Op.TINY_EXTENT_REPAIR_READ)
TINY = (1, Scratch.TINY, 64)
UNKNOWN_EXTENT = 9_000
PACKET_SIZE_MAX = 128 << 10


@dataclass(frozen=True)
class Step:
    what: str
    host: int
    request: Request
    followers: tuple[int, ...] = ()  # The hosts to which the packet is forwarded.
    file_size: int = 0  # Of the tiny extent that is read.

    def __str__(self) -> str:
        it = self.request
        size = it.read_size or len(it.body)
        place = f"extent {it.extent}, offset {it.offset}, size {size}"
        return f"{it.op.name} to hosts {[self.host, *self.followers]}, {place}"


Steps = Iterator[Step]


class Generator:
    """Tracks the sizes that it expects, so that most requests are valid or just beyond a bound."""

    def __init__(self, seed: int, partition: int) -> None:
        self.dice = random.Random(seed)
        self.partition = partition
        sizes = dict.fromkeys(TINY, 0) | dict(Scratch.SIZES)
        self.sizes = {extent: [size] * len(HOSTS) for extent, size in sizes.items()}
        # They differ from the sizes, which are rounded up to pages and ignore overwrites.
        self.file_sizes = {(it, host): sizes[it] for it in TINY for host in HOSTS}
        self.absent = [UNKNOWN_EXTENT]  # On at least one host.
        self.extent_max = Scratch.NORMAL
        self.is_repairing = False

    def steps(self, operations: int) -> Steps:
        weights: dict[Callable[[], Steps], int] = {
            self._create: 4,
            self._append: 20,
            self._invalid_write: 4,
            self._overwrite: 10,
            self._delete: 6,
            self._read: 35,
            self._list: 8,
            self._measure: 10,
            self._set_flag: 4,
        }
        for operation in self.dice.choices(list(weights), list(weights.values()), k=operations):
            yield from operation()

    def _request(self, op: Op, extent: int = 0, offset: int = 0, body: bytes = b"") -> Request:
        return Request(op, self.partition, extent, offset, body)

    def _extent(self) -> int:
        return self.dice.choice(list(self.sizes))

    def _hosts(self) -> list[int]:
        return sorted(self.dice.sample(HOSTS, self.dice.choice([1, 2, 3, 3, 3, 3])))

    def _length(self) -> int:
        return self.dice.choice([1, PAGE, 3 * PAGE, self.dice.randint(1, 40_000), PACKET_SIZE_MAX])

    def _extend_file(self, extent: int, host: int, end: int) -> None:
        if extent in TINY:
            self.file_sizes[extent, host] = max(self.file_sizes[extent, host], end)

    def _create(self) -> Steps:
        self.extent_max += 1
        self.sizes[self.extent_max] = [0] * len(HOSTS)
        if self.dice.random() < 0.5:
            request = self._request(Op.CREATE_EXTENT, body=bytes(8))
            yield Step("forwarded creation", 0, request, HOSTS[1:])
        else:
            request = self._request(Op.CREATE_EXTENT, self.extent_max, body=bytes(8))
            yield from (Step("creation", host, request) for host in HOSTS)

    def _append(self) -> Steps:
        """Tiny extents are never forwarded: a node opens them only if a master knows them."""
        extent, hosts = self._extent(), self._hosts()
        op = self.dice.choice([Op.WRITE, Op.SYNC_WRITE])
        data, sizes = self.dice.randbytes(self._length()), self.sizes[extent]
        is_tiny = extent in TINY_EXTENTS
        if not is_tiny and len({sizes[host] for host in hosts}) == 1:
            request = self._request(op, extent, sizes[hosts[0]], data)
            yield Step("forwarded append", hosts[0], request, tuple(hosts[1:]))
        else:
            for host in hosts:
                yield Step("append", host, self._request(op, extent, sizes[host], data))
        if not self.is_repairing:
            for host in hosts:
                self._extend_file(extent, host, sizes[host] + len(data))
                sizes[host] += len(data) + (-len(data) % PAGE if is_tiny else 0)

    def _invalid_write(self) -> Steps:
        extent, host = self._extent(), self.dice.choice(HOSTS)
        beyond = self.sizes[extent][host] + PAGE
        requests = {
            "append after a gap": self._request(Op.WRITE, extent, beyond, b"x"),
            "append to no extent": self._request(Op.WRITE, UNKNOWN_EXTENT, 0, b"x"),
            "second creation": self._request(Op.CREATE_EXTENT, extent, body=bytes(8)),
            "append to no partition": Request(Op.WRITE, self.partition + 1, extent, 0, b"x"),
        }
        what = self.dice.choice(list(requests))
        yield Step(what, host, requests[what])

    def _overwrite(self) -> Steps:
        """The range exists on some host. Masters send empty overwrites to advance the index."""
        extent = self._extent()
        if size := max(self.sizes[extent]):
            offset = self.dice.randrange(size)
            length = min(self._length(), size - offset) if self.dice.random() < 0.9 else 0
            op = self.dice.choice([Op.RANDOM_WRITE, Op.SYNC_RANDOM_WRITE])
            request = self._request(op, extent, offset, self.dice.randbytes(length))
            receiver = self.dice.choice([0] * 8 + [1, 2])
            yield Step("overwrite", receiver, request)
            if receiver == 0 and length:
                for host in HOSTS:
                    self._extend_file(extent, host, offset + length)

    def _delete(self) -> Steps:
        extent = self.dice.choice([*self.sizes, *TINY, self.dice.choice(self.absent)])
        key = {"PartitionId": self.partition, "ExtentId": extent}
        if extent in TINY_EXTENTS:
            page = self.dice.randint(0, max(self.sizes[extent]) // PAGE)
            key |= {"ExtentOffset": page * PAGE, "Size": self._length()}
        elif not self.is_repairing and extent in self.sizes:
            del self.sizes[extent]
            self.absent.append(extent)
        first, *followers = self._hosts()
        request = self._request(Op.BATCH_DELETE_EXTENT, body=encode([key]))
        yield Step("deletion", first, request, tuple(followers))

    def _read(self) -> Steps:
        dice = self.dice
        op, host = dice.choice(READS), dice.choice(HOSTS)
        extent = self._extent() if dice.random() < 0.9 else dice.choice(self.absent)
        if op == Op.TINY_EXTENT_REPAIR_READ and dice.random() < 0.9:
            extent = dice.choice(TINY)
        size = self.sizes[extent][host] if extent in self.sizes else 0
        inside = dice.randint(0, size)
        offset = dice.choice([0, 0, inside, inside - inside % PAGE, size, size + self._length()])
        rest = max(1, size - offset)
        length = dice.choice([rest, rest, rest + 1, dice.randint(1, rest), self._length()])
        what = f"{op.name} of a {'tiny' if extent in TINY_EXTENTS else 'normal'} extent"
        request = Request(op, self.partition, extent, offset, read_size=length)
        yield Step(what, host, request, file_size=self.file_sizes.get((extent, host), 0))

    def _list(self) -> Steps:
        host = self.dice.choice(HOSTS)
        yield Step("normal listing", host, self._request(Op.GET_ALL_WATERMARKS))
        wanted = encode(self.dice.sample([*TINY, 2], self.dice.randint(0, 4)))
        yield Step("tiny listing", host, self._request(Op.GET_ALL_WATERMARKS, 1, body=wanted))

    def _measure(self) -> Steps:
        host, extent = self.dice.choice(HOSTS), self._extent()
        yield Step("applied index", host, self._request(Op.GET_APPLIED_ID))
        yield Step("size", host, self._request(Op.GET_PARTITION_SIZE, extent))
        yield Step("largest extent", host, self._request(Op.GET_MAX_EXTENT_ID_AND_PARTITION_SIZE))

    def _set_flag(self) -> Steps:
        self.is_repairing = not self.is_repairing and self.dice.random() < 0.3
        change = {
            "PartitionId": self.partition,
            "RemovePeer": MARKER_PEER,
            "AutoRemove": True,
            "RepairingStatus": self.is_repairing,
        }
        op = Op.REMOVE_RAFT_MEMBER
        task = {"ID": "flag", "PartitionID": self.partition, "OpCode": op, "Request": change}
        yield Step("repairing flag", self.dice.choice(HOSTS), self._request(op, body=encode(task)))
