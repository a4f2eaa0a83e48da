"""A data partition that no master knows, driven by raw packets."""

import contextlib
import json
import struct
import time
from dataclasses import dataclass

from .api import Json
from .packets import OK, TINY_EXTENTS, Op, Reply, Request, exchange
from .verdict import Unavailable, comes_true, require, wait_for

PAGE = 4096
EXTENT_SIZE_MAX = 128 << 20
MARKER_PEER = {"id": (1 << 53) - 1, "addr": "marker"}


def encode(value: Json) -> bytes:
    return json.dumps(value).encode()


@dataclass(frozen=True)
class Replica:
    """The requests to one replica. Appends go to it alone, as they do to a follower."""

    address: str
    node_id: int
    partition: int

    @property
    def peer(self) -> Json:
        ports = {"raftHeartbeat": "17330", "raftReplica": "17340"}
        return {"id": self.node_id, "addr": self.address} | ports

    def send(
        self, op: Op, extent: int = 0, offset: int = 0, body: bytes = b"", timeout_s: float = 60
    ) -> Reply:
        request = Request(op, self.partition, extent, offset, body)
        return exchange(self.address, request, timeout_s)[0]

    def query(self, op: Op, extent: int = 0, body: bytes = b"", timeout_s: float = 60) -> bytes:
        reply = self.send(op, extent, body=body, timeout_s=timeout_s)
        if reply.code != OK:
            raise Unavailable(f"{op.name} to {self.address}: {reply.code:#x} {reply.body!r}")
        return reply.body

    def task(self, op: Op, **request: Json) -> None:
        task = {
            "ID": f"test_{op.name}",
            "PartitionID": self.partition,
            "OpCode": op,
            "OperatorAddr": self.address,
            "Request": {"PartitionId": self.partition} | request,
        }
        self.query(op, body=encode(task))

    def create(self, hosts: list["Replica"], recovering: bool = False) -> None:
        self.task(
            Op.CREATE_DATA_PARTITION,
            PartitionSize=11 << 30,
            ReplicaNum=3,
            VolumeId="scratch",
            Members=[host.peer for host in hosts],
            Hosts=[host.address for host in hosts],
            CreateType=int(recovering),
        )

    def delete(self) -> None:
        self.task(Op.DELETE_DATA_PARTITION)

    def reload(self, hosts: list["Replica"]) -> None:
        self.task(
            Op.RECOVER_DATA_REPLICA_META,
            Peers=[host.peer for host in hosts],
            Hosts=[host.address for host in hosts],
        )

    def stop_repair(self, stop: bool) -> None:
        self.task(Op.STOP_DATA_PARTITION_REPAIR, Stop=stop)

    def add_member(self, member: "Replica") -> None:
        self.task(Op.ADD_RAFT_MEMBER, AddPeer=member.peer, RepairingStatus=True)

    def remove_member(self, peer: Json, force: bool, repairing: bool) -> None:
        self.task(
            Op.REMOVE_RAFT_MEMBER,
            RemovePeer=peer,
            Force=force,
            AutoRemove=not force,
            RepairingStatus=repairing,
        )

    def lock_tiny_extents(self) -> None:
        keys = [{"ExtentId": extent} for extent in TINY_EXTENTS]
        lock = {"IsCreate": True, "Flag": 2, "Eks": keys}
        self.query(Op.BATCH_LOCK_NORMAL_EXTENT, body=encode(lock))

    def create_extent(self, extent: int) -> str:
        return self.send(Op.CREATE_EXTENT, extent, body=bytes(8)).outcome

    def append(self, extent: int, offset: int, data: bytes) -> str:
        return self.send(Op.WRITE, extent, offset, data).outcome

    def overwrite(self, extent: int, offset: int, data: bytes) -> str:
        try:
            return self.send(Op.RANDOM_WRITE, extent, offset, data, timeout_s=5).outcome
        except Unavailable:
            return "no answer"

    def delete_range(self, extent: int, offset: int = 0, size: int = 0) -> str:
        key = {"PartitionId": self.partition, "ExtentId": extent}
        keys = [key | {"ExtentOffset": offset, "Size": size}]
        return self.send(Op.BATCH_DELETE_EXTENT, body=encode(keys)).outcome

    def stream(self, op: Op, extent: int, offset: int, size: int) -> list[Reply]:
        return exchange(
            self.address,
            Request(op, self.partition, extent, offset, read_size=size),
            is_complete=lambda parts: sum(len(p.body) + p.hole_size for p in parts) >= size,
        )

    def read(self, extent: int, offset: int, size: int) -> bytes | str:
        """The bytes, or the class of the error."""
        parts = self.stream(Op.STREAM_FOLLOWER_READ, extent, offset, size)
        return b"".join(p.body for p in parts) if parts[-1].code == OK else parts[-1].outcome

    def probe(self) -> bytes | str:
        """Reads beyond the end of a tiny extent. The error says whether the replica recovers."""
        return self.read(1, 1 << 40, 1)

    def applied(self) -> int:
        return int.from_bytes(self.query(Op.GET_APPLIED_ID))

    def sizes(self, tiny: bool = False) -> dict[int, int]:
        """The listed extents that are not empty."""
        body = encode(list(TINY_EXTENTS)) if tiny else b""
        listed = json.loads(self.query(Op.GET_ALL_WATERMARKS, int(tiny), body)) or []
        return {extent["fileId"]: extent["size"] for extent in listed if extent["size"]}

    def stored_crc(self, extent: int) -> int:
        """0 if the extent has none, or is not listed."""
        listed = json.loads(self.query(Op.GET_ALL_WATERMARKS)) or []
        return next((it["Crc"] for it in listed if it["fileId"] == extent), 0)

    def largest_extent_and_size(self) -> tuple[int, ...]:
        return struct.unpack(">QQ", self.query(Op.GET_MAX_EXTENT_ID_AND_PARTITION_SIZE))

    def size_up_to(self, extent: int) -> int:
        return int.from_bytes(self.query(Op.GET_PARTITION_SIZE, extent)[:8])

    def copy(self, source: "Replica", sizes: dict[int, int], timeout_s: float = 60) -> None:
        for tiny in (False, True):
            # With another value a normal extent is read as one with snapshots. That leaves an
            # unread reply on a pooled connection, of which the node dies later.
            snapshot_size = 0 if tiny else EXTENT_SIZE_MAX
            extents = [
                {"fileId": extent, "size": size, "snapSize": snapshot_size, "src": source.address}
                for extent, size in sizes.items()
                if (extent in TINY_EXTENTS) == tiny
            ]
            task = {
                "TaskType": int(not tiny),
                "ExtentsToBeCreated": [] if tiny else extents,
                "ExtentsToBeRepaired": extents,
                "LeaderAddr": source.address,
            }
            self.query(Op.NOTIFY_REPLICAS_TO_REPAIR, body=encode(task), timeout_s=timeout_s)


class Scratch:
    """Three replicas with one normal and one tiny extent, and `new` on a fourth node.

    With `founding`, `new` is a member from the start, so its log holds no entry that adds it. It
    then stays a recovering replica, as it does after a snapshot, with no wait for a cut log.
    """

    NORMAL, TINY = 1025, 7
    SIZES = ((NORMAL, 80 * PAGE), (TINY, 8 * PAGE))

    def __init__(self, nodes: dict[str, int], partition: int, founding: bool = False) -> None:
        self.all = [Replica(a, nodes[a], partition) for a in sorted(nodes)[:4]]
        *self.old, self.new = self.all
        self.first = self.old[0]
        self.founding = founding
        self.version = 0

    def __enter__(self) -> "Scratch":
        for replica in self.old:
            replica.create(self.all if self.founding else self.old)
            outcomes = {replica.create_extent(self.NORMAL)}
            for extent, size in self.SIZES:
                for offset in range(0, size, 8 * PAGE):
                    outcomes.add(replica.append(extent, offset, b"\xff" * 8 * PAGE))
            require(outcomes == {"ok"}, f"filling {replica.address}: {outcomes}")
        self.overwrite(self.NORMAL)
        return self

    def __exit__(self, *_: object) -> None:
        for replica in self.all:
            with contextlib.suppress(Unavailable):
                replica.delete()

    def try_overwrite(self, extent: int, page: int = 0) -> bytes | None:
        """Offers a new version of a page to each old host. Returns it if one acknowledges."""
        self.version += 1
        data = self.version.to_bytes(4) * (PAGE // 4)
        for replica in self.old:
            if replica.overwrite(extent, page * PAGE, data) == "ok":
                return data
        return None

    def overwrite(self, extent: int, page: int = 0) -> bytes:
        return wait_for("an overwrite", lambda: self.try_overwrite(extent, page), 60)

    def settle(self, every_s: float = 0.3) -> int:
        """Waits until the old replicas have applied the same index, and returns it."""

        def common() -> int | None:
            time.sleep(every_s)
            indexes = {replica.applied() for replica in self.old}
            return indexes.pop() if len(indexes) == 1 else None

        return wait_for("equal applied indexes", common, 30, 0)

    def create_new(self, as_first_host: bool = True) -> None:
        self.new.create([self.new, *self.old] if as_first_host else self.all, recovering=True)

    def new_catches_up(self, within_s: float = 15) -> bool:
        index = self.settle()
        return comes_true(lambda: self.new.applied() >= index, within_s)

    def new_is_equal(self) -> bool:
        return all(self.new.read(e, 0, n) == self.first.read(e, 0, n) for e, n in self.SIZES)
