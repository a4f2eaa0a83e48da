"""The TCP packet format of data nodes."""

import socket
import struct
import zlib
from collections.abc import Callable
from dataclasses import dataclass
from enum import IntEnum
from typing import BinaryIO, NamedTuple

from .verdict import Unavailable

HEADER = struct.Struct(">BBBBBIIIQQQQQ")
MAGIC = 0xFF
TINY_EXTENTS = range(1, 65)


class Op(IntEnum):
    CREATE_EXTENT = 0x01
    WRITE = 0x03
    STREAM_FOLLOWER_READ = 0x06
    GET_ALL_WATERMARKS = 0x07
    NOTIFY_REPLICAS_TO_REPAIR = 0x08
    EXTENT_REPAIR_READ = 0x09
    RANDOM_WRITE = 0x0F
    GET_APPLIED_ID = 0x10
    GET_PARTITION_SIZE = 0x11
    SYNC_RANDOM_WRITE = 0x12
    SYNC_WRITE = 0x13
    TINY_EXTENT_REPAIR_READ = 0x15
    GET_MAX_EXTENT_ID_AND_PARTITION_SIZE = 0x16
    LOAD_META_PARTITION = 0x44
    BATCH_LOCK_NORMAL_EXTENT = 0x57
    CREATE_DATA_PARTITION = 0x60
    DELETE_DATA_PARTITION = 0x61
    ADD_RAFT_MEMBER = 0x67
    REMOVE_RAFT_MEMBER = 0x68
    TRY_TO_LEADER = 0x69
    STOP_DATA_PARTITION_REPAIR = 0x6B
    RECOVER_DATA_REPLICA_META = 0x6C
    BATCH_DELETE_EXTENT = 0x75
    FREE_INODES = 0x32  # A meta node deletes them without raft.


OK = 0xF0
# The result codes that a master tells apart. All others are "error".
OUTCOMES = {OK: "ok", 0xB6: "recovering", 0xF5: "not found", 0xFC: "try another host"}


class Header(NamedTuple):
    magic: int
    extent_type: int
    op: int
    code: int
    followers: int
    crc: int
    size: int
    argument_size: int
    partition: int
    extent: int
    offset: int
    request_id: int
    kernel_offset: int


@dataclass(frozen=True)
class Request:
    op: Op
    partition: int
    extent: int = 0
    offset: int = 0
    body: bytes = b""
    read_size: int = 0
    followers: tuple[str, ...] = ()  # The addresses to which the node forwards it.
    request_id: int = 1

    @property
    def argument(self) -> bytes:
        return "".join(f"{it}/" for it in self.followers).encode()

    def encode(self) -> bytes:
        extent_type = int(self.extent not in TINY_EXTENTS)
        argument = self.argument
        kind = extent_type, self.op, 0, len(self.followers)
        sizes = zlib.crc32(self.body), self.read_size or len(self.body), len(argument)
        place = self.partition, self.extent, self.offset
        return HEADER.pack(MAGIC, *kind, *sizes, *place, self.request_id, 0) + argument + self.body


@dataclass(frozen=True)
class Reply:
    header: Header
    argument: bytes
    body: bytes

    @property
    def code(self) -> int:
        return self.header.code

    @property
    def outcome(self) -> str:
        return OUTCOMES.get(self.code, "error")

    @property
    def hole_size(self) -> int:
        """The length of the hole that this part of a tiny extent stands for, or 0."""
        return int.from_bytes(self.argument[1:9]) if self.argument[:1] == b"E" else 0


def exchange(
    address: str,
    request: Request,
    timeout_s: float = 30,
    is_complete: Callable[[list[Reply]], bool] = bool,
) -> list[Reply]:
    """Reads replies until one is an error or `is_complete`. Raises `Unavailable` on silence."""
    host, port = address.split(":")
    replies: list[Reply] = []
    try:
        with socket.create_connection((host, int(port)), timeout_s) as connection:
            connection.sendall(request.encode())
            with connection.makefile("rb") as stream:
                while not replies or (replies[-1].code == OK and not is_complete(replies)):
                    replies.append(_read_reply(stream))
    except OSError as error:
        raise Unavailable(f"{request.op.name} to {address}: {error}") from error
    return replies


def exchange_all(address: str, request: Request) -> list[Reply]:
    """All replies to a read, which may be none. The reply to a second request marks their end."""
    host, port = address.split(":")
    marker = Request(Op.GET_APPLIED_ID, request.partition, request_id=request.request_id + 1)
    replies: list[Reply] = []
    try:
        with socket.create_connection((host, int(port)), 30) as connection:
            connection.sendall(request.encode() + marker.encode())
            with connection.makefile("rb") as stream:
                while (reply := _read_reply(stream)).header.request_id != marker.request_id:
                    replies.append(reply)
                    if reply.code != OK:
                        break  # After an error, a real node abandons the connection.
    except OSError as error:
        raise Unavailable(f"{request.op.name} to {address}: {error}") from error
    return replies


def _read_reply(stream: BinaryIO) -> Reply:
    def take(size: int) -> bytes:
        data = stream.read(size)
        if len(data) < size:
            raise ConnectionError("connection closed")
        return data

    header = Header(*HEADER.unpack(take(HEADER.size)))
    flags = header.extent_type
    take(12 if flags & 0x10 else 8 if flags & 0x80 else 0)  # Version fields.
    return Reply(header, take(header.argument_size), take(header.size))
