"""Shared memory in which the node leaves verified blocks; see docs/reference/fsspec.md for the protocol."""

from __future__ import annotations

import array
import io
import mmap
import os
import socket
from typing import NamedTuple

from . import api
from .connection import Connection

_SLOT = 1 << 20

# The most slots of one request, and of one copy. The node's memory has room for both at once.
_BATCH = 4

# For this many blocks that were read in order, the node may fetch one more ahead of the reader.
_BLOCKS_PER_GUESS = 4


class ClosedError(Exception):
    """The node has closed a window's connection, as it does when it stops."""


class _Extent(NamedTuple):
    """The range of some content that a slot holds."""

    cid: str
    start: int
    end: int
    size: int  # of all the content


_EMPTY = _Extent("", 0, 0, 0)


class Window:
    """A ring of slots that hold the blocks read last. One thread uses it at a time, and closes it after any error."""

    def __init__(self, connection: Connection) -> None:
        """Takes over a new connection. It raises OSError or MeshError if the node or the system has no windows."""
        self.directory = connection.directory
        try:
            connection.upgrade("/v1/window", "meshnode-window/1")
            self._memory = _receive_memory(connection.socket)
        except BaseException:
            connection.socket.close()
            raise
        self._socket = connection.socket
        self._exchange = api.Exchange(self._socket)
        self._extents = [_EMPTY] * (len(self._memory) // _SLOT)
        self._next = 0  # the slot that is overwritten next
        self._run = _EMPTY  # what the latest requests have read without a gap

    def close(self) -> None:
        self._socket.close()
        self._memory = memoryview(b"")  # the mapping ends with its last view, which a traceback may hold

    def holds(self, cid: str, offset: int) -> bool:
        return self._find(cid, offset) is not None

    def read(self, cid: str, start: int, end: int) -> bytes:
        """Returns a range that is not empty, cut off at the end of the content."""
        views, at, end = self._views(cid, start, end)
        if at >= end:
            return b"".join(views)
        result = io.BytesIO(bytes(end - start))  # unlike a bytearray, it becomes bytes without a copy
        result.writelines(views)
        while at < end:
            views, at, end = self._views(cid, at, end)
            result.writelines(views)
        return result.getvalue()

    def _views(self, cid: str, start: int, end: int) -> tuple[list[memoryview], int, int]:
        """Returns the first pieces of a range, which are valid until the next call, and the range that remains."""
        views: list[memoryview] = []
        used: list[int] = []
        while start < end and len(used) < _BATCH:
            if (slot := self._find(cid, start)) is None:
                end = min(end, self._request(cid, start, end, used))
                continue
            extent = self._extents[slot]
            end = min(end, extent.size)
            shift, stop = slot * _SLOT - extent.start, min(end, extent.end)
            views.append(self._memory[shift + start : shift + stop])
            used.append(slot)
            start = stop
        return views, start, end

    def _find(self, cid: str, offset: int) -> int | None:
        for slot, (held, start, end, _) in enumerate(self._extents):
            if start <= offset < end and held == cid:
                return slot
        return None

    def _request(self, cid: str, start: int, end: int, used: list[int]) -> int:
        """Has the node put the beginning of a range into the oldest unused slots. Returns the size of the content."""
        run = self._run
        continues = run.cid == cid and run.end <= start < run.end + _SLOT
        guessed = (run.end - run.start) // _SLOT // _BLOCKS_PER_GUESS if continues else 0
        until = end + guessed * _SLOT
        count = min((end - 1) // _SLOT - start // _SLOT + 1, _BATCH)
        ring = [*range(self._next, len(self._extents)), *range(self._next)]
        slots = [slot for slot in ring if slot not in used][:count]
        for slot in slots:
            self._extents[slot] = _EMPTY
        reply = self._exchange.converse({"cid": cid, "offset": start, "end": end, "until": until, "slots": slots})
        if reply is None:
            raise ClosedError
        size: int = reply["size"]
        for slot, (first, last) in zip(slots, reply.get("extents", ())):
            self._extents[slot] = _Extent(cid, first, last, size)
            self._next = slot + 1
            self._run = _Extent(cid, run.start if continues else start, last, size)
        return size


def _receive_memory(connection: socket.socket) -> memoryview:
    """Maps the memory whose descriptor the node sends. The kernel drops that if this process has too many."""
    descriptors = array.array("i")
    _, messages, _, _ = connection.recvmsg(1, socket.CMSG_LEN(descriptors.itemsize), socket.MSG_CMSG_CLOEXEC)
    if not messages:
        raise OSError("the node's shared memory has not arrived")
    descriptors.frombytes(messages[0][2])
    try:
        size = os.fstat(descriptors[0]).st_size
        os.posix_fallocate(descriptors[0], 0, size)  # the node insists that the pages are charged to this process
        return memoryview(mmap.mmap(descriptors[0], size, prot=mmap.PROT_READ))
    finally:
        os.close(descriptors[0])
