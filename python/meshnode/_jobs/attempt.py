"""Collects the results of one job of the mesh: a durable job's first attempt, or one of its retries."""

from __future__ import annotations

import base64
import contextlib
import functools
import itertools
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from .._client import api
from .._files.file_receiver import Receiver
from .._files.file_watch import Stamp
from .._system.output import report_once
from ..errors import MeshError, WorkerDiedError
from . import records, submission, task, written
from .records import Record


class RemoteTraceback(Exception):
    """The cause of an item's exception. Its text is the traceback on the node."""

    def __str__(self) -> str:
        return f'\n"""\n{self.args[0]}"""'


class Attempt:
    """One job of the mesh, and the outcomes of its items that have been collected.

    sent has the versions of the files that its tasks got, which only the submitting program knows. That
    program also has the key of the job's code, which any other gets from its node.
    """

    def __init__(self, job: str, sent: Mapping[str, Stamp | None] = {}, key: bytes | None = None) -> None:
        self.id = job
        self._key = functools.cache(lambda: key or fetch_key(job))
        self._sent = sent
        with contextlib.closing(self.record()) as lines:
            first = next(lines, b"")
        self.header = records.parse(first) if first.startswith(b'{"python_job":') else {}
        if self.header.get("python_job") != submission.FORMAT:
            raise MeshError(f"job {job} was not submitted by this version of meshnode.submit")
        self.number: int = self.header["retry"]
        self.indexes: Sequence[int] = self.header["indexes"] if self.number else range(self.header["count"])
        self.outcomes: dict[int, Record] = {}  # in the order of their arrival
        self.is_cut_short = False  # whether the job has ended before some of its items
        self._decoder = self.new_decoder()
        self._tasks: set[int] = set()  # those that have been collected

    def new_decoder(self) -> records.Decoder:
        """Returns a decoder for the job's record, or for its results."""
        return records.Decoder(self._key)

    def record(self) -> Any:
        """Returns a generator of the lines of the job's record."""
        return api.lines(api.read(f"/v1/jobs/{self.id}/record"))

    def status(self, idle: api.Idle | None = None) -> dict[str, Any]:
        status: dict[str, Any] = api.call(f"/v1/jobs/{self.id}", idle=idle)
        status.update({key: api.with_names(status[key]) for key in ("error", "waiting")})
        return status

    def status_while_waiting(self, idle: api.Idle) -> dict[str, Any]:
        """Is like status, but during an outage returns only that the job is pending, and why."""
        try:
            return self.status(idle)
        except api.NodeError as e:
            if e.cause != api.CUT_OFF:
                raise
        return {"state": "pending", "waiting": "this node is cut off from the nodes that know the job"}

    def collect(self, files: Receiver, idle: api.Idle) -> Iterator[list[int]]:
        """Yields each item once, in batches, when it has an outcome. Several of these generators can be active."""
        position = 0
        for _ in itertools.chain([None], self._fetch(files, idle), [None]):
            while new := len(self.outcomes) - position:  # another generator may add some while this one is suspended
                position += new
                yield list(itertools.islice(reversed(self.outcomes), new))[::-1]

    def _fetch(self, files: Receiver, idle: api.Idle) -> Iterator[None]:
        """Records outcomes until all items have one, and yields after each step."""
        status = self.status_while_waiting(idle) if self._missing() else {}
        if self._missing() and status["state"] != "final":
            for message in api.stream(f"/v1/jobs/{self.id}/done", idle=idle):
                done = message.get("report")
                if done is not None and done["index"] not in self._tasks:
                    if "content" in done or not done["size"]:
                        self._receive([base64.b64decode(done.get("content", ""))], files)
                    else:
                        self._receive(api.read(f"/v1/files/{done['result']}", idle=idle), files)
                    self._tasks.add(done["index"])
                    yield
                    if not self._missing():
                        return
                    if status["state"] in ("pending", "running"):
                        idle()  # a steady stream of results must not postpone a timeout
            status = self.status(idle) if self._missing() else status
        if self._missing() and status["state"] in ("final", "provisional"):
            self._receive(api.read(f"/v1/jobs/{self.id}/result", idle=idle), files)
        if self._missing():
            self._abandon(status)

    def value(self, index: int) -> Any:
        try:
            return self._decoder.value(self.outcomes[index])
        except MeshError as e:
            raise MeshError(f"the result of item {index} cannot be unpickled here: {e}") from e
        except Exception as e:
            raise MeshError(
                f"the result of item {index} cannot be unpickled here ({type(e).__name__}: {e}): "
                "collect it with the packages and modules that the job uses"
            ) from e

    def error(self, index: int) -> Exception | None:
        """Returns the exception of an item that has failed, or None."""
        outcome = self.outcomes[index]
        if "error" not in outcome:
            return None
        error = None
        if "pickle" in outcome:
            with contextlib.suppress(Exception):  # many exception classes cannot be rebuilt from their arguments
                error = self._decoder.value(outcome)
        if not isinstance(error, Exception):
            text = outcome["error"] + (f" (on {outcome['node']})" if "node" in outcome else "")
            error = WorkerDiedError(text) if outcome.get("cause") == task.DIED else MeshError(text)
        if "traceback" in outcome:
            error.__cause__ = RemoteTraceback(outcome["traceback"])
        return error

    def _missing(self) -> bool:
        return len(self.outcomes) < len(self.indexes)

    def _receive(self, pieces: Iterable[bytes], files: Receiver) -> None:
        """Handles the output of tasks. If that is interrupted, no outcome is recorded."""
        arrived, reader = {}, written.Reader(files, self.number, self._sent)
        try:
            for record in map(records.parse, api.lines(pieces)):
                if "define" in record:
                    self._decoder.define(record)
                elif "file" in record or "lost" in record:
                    reader.read(record)
                elif "warning" in record:
                    report_once((self.id, record["warning"]), f"warning: {record['warning']}")
                elif record["item"] not in self.outcomes:
                    arrived[record["item"]] = record
        finally:
            reader.close()
        self.outcomes.update(arrived)

    def _abandon(self, status: dict[str, Any]) -> None:
        """Fails the items that an ended job has no result for."""
        if status["state"] not in ("cancelled", "failed"):
            raise MeshError(f"job {self.id} is {status['state']}, but some of its results cannot be read: try again")
        why = "the job was cancelled" if status["state"] == "cancelled" else f"the job failed: {status['error']}"
        missing = [index for index in self.indexes if index not in self.outcomes]
        outcome = {"error": f"the item has no result, because {why}"}
        self.is_cut_short = True
        self.outcomes.update(dict.fromkeys(missing, outcome))


def fetch_key(job: str) -> bytes | None:
    """Returns the key of the code in a job's record and results, or None if this node may not have it."""
    try:
        return bytes.fromhex(api.call(f"/v1/jobs/{job}/record-key"))
    except api.NodeError as e:
        if e.code == "no_access":
            return None
        raise
