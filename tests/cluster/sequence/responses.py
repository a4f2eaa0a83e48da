"""Turns a response into named fields. Everything is kept, except for these normalisations:

* Error prose: it names addresses and Go functions. The phrases in `PHRASES` remain.
* Listing order: a real node iterates over a map. The order of JSON keys is ignored too.
* Modification times: only whether one is set remains.
* Applied index: it counts from the start of the sequence, because elections use up indexes.
* Used bytes: a real node caches them, and refreshes them on a timer.
* Addresses: an argument that equals the request's list of followers is marked as such.
* Reused buffers: a real node does not clear them. They show in the CRC of a read that fails, and
  beyond the end of the file in an EXTENT_REPAIR_READ of a tiny extent.

The header's lengths are left out with the prose, the listings and the addresses.
"""

import hashlib
import json
import zlib

from ..packets import OK, TINY_EXTENTS, Op, Reply
from .steps import READS, Step

Fields = dict[str, object]
PHRASES = (b"extent does not exist", b"extent has been deleted")
SHOWN_BYTES_MAX = 32


def fields(step: Step, reply: Reply, applied_at_start: int) -> Fields:
    found: Fields = {**reply.header._asdict(), "argument": reply.argument}
    request, body = step.request, reply.body
    op = request.op
    if request.followers and reply.argument == request.argument:
        found["argument"] = found["argument_size"] = "as in the request"
    if op in READS and reply.code != OK:
        del found["crc"]
    elif op == Op.EXTENT_REPAIR_READ and request.extent in TINY_EXTENTS:
        found["crc"] = reply.header.crc == zlib.crc32(body)
        body = body[: max(0, step.file_size - reply.header.offset)]

    if reply.code != OK:
        del found["size"]
        found["phrases"] = [phrase for phrase in PHRASES if phrase in body]
    elif op == Op.GET_ALL_WATERMARKS:
        del found["size"]
        found |= _listing(body)
    elif op == Op.GET_APPLIED_ID:
        found["applied"] = int.from_bytes(body) - applied_at_start
    elif op == Op.GET_PARTITION_SIZE:
        found["logical size"] = int.from_bytes(body[:8])
    else:
        found["body"] = body if len(body) <= SHOWN_BYTES_MAX else hashlib.sha256(body).hexdigest()
    return found


def _listing(body: bytes) -> Fields:
    if not (extents := json.loads(body)):
        return {"body": body}
    columns: dict[str, list[object]] = {}
    for extent in sorted(extents, key=lambda it: it["fileId"]):
        for key, value in extent.items():
            columns.setdefault(key, []).append(value > 0 if key == "modTime" else value)
    return {f"listed {key}": values for key, values in columns.items()}
