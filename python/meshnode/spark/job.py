"""The job of an action: waiting for it, explaining its failure, and reading its result."""

from __future__ import annotations

import base64
import contextlib
import itertools
import json
import re
import time
from collections.abc import Iterator
from typing import Any, Callable

from .._client import api
from .._files import stray_files
from .._files.outside_writes import Left
from .._jobs import cipher, resolving
from .._jobs.attempt import fetch_key
from .._jobs.progress import Progress
from .._system.output import show
from ..errors import MeshError, NotRunningError, UnknownJobError
from . import _batches, _closures, _program

_TRACEBACK = "Traceback (most recent call last):"
_FILES = re.compile(f"\n{re.escape(_program.FILES)}({{.*}})\n")

# How long a driver waits for its node to return, and the pause between its attempts, in seconds.
_RESTART_SECONDS, _RETRY_SECONDS = 60, 0.25

# The part of an action that runs in the driver.
Finish = Callable[["Job"], Any]


class SparkException(MeshError):
    """A job has failed. The message names the operation, and includes the traceback of a user's function."""


class TaskFailedError(SparkException):
    """A task has failed. reason is the end of its log, which has the exception."""

    def __init__(self, message: str, reason: str = "") -> None:
        super().__init__(message)
        self.reason = reason


class Job:
    """The job of one action. It runs on the mesh whether or not a program waits for it."""

    def __init__(self, job: str, name: str, described: _program.Program, folder: str | None = None) -> None:
        self.id = job
        self.name = name
        self.folder = folder  # of the private node, if there is one
        self._program = described
        self._ambiguous = False  # whether attach found another member's job by its bare name
        self._status: dict[str, Any] = {}

    def __repr__(self) -> str:
        return f"<Job {self.name!r}, {self.id}>"

    def result(self) -> Any:
        """Waits for the job, and returns what its action returns. For saveAsTextFile, it creates the directory."""
        if self._program.finish is None:
            raise SparkException(
                f"the newest job named {self.name!r} only prepared an action, such as by filling a cache: "
                "run the program again, or use RDD.submit, which needs a single job"
            )
        self.wait()
        with api.at(self.folder):
            return _closures.loads(self._unsealed(self._program.finish))(self)

    def _unsealed(self, finish: bytes) -> bytes:
        if not finish.startswith(cipher.MARK):
            return finish
        key = fetch_key(self.id)
        if key is None:
            raise SparkException(
                f"the action of job {self.name!r} has a function that is encrypted for other nodes: "
                "attach on a machine of the job's owner, or on one of its workers"
            )
        return cipher.unseal(key, finish)

    def cancel(self) -> None:
        """Stops the job, unless it has already ended."""
        if self._ambiguous:
            raise resolving.ambiguous_cancel(self.name)
        with api.at(self.folder):
            api.cancel(self.id)

    def wait(self) -> None:
        """Waits until the job has ended. It raises SparkException unless the job has succeeded."""
        progress, status = None, self._status

        def update() -> None:
            if progress is not None:
                progress.update(status["done"], 0, status["waiting"] and api.with_names(status["waiting"]))

        with api.at(self.folder), contextlib.ExitStack() as stack:
            for message in self._follow(update):
                status.update(message.get("report") or message["result"])
                if progress is None:
                    progress = Progress(self.name, status["total"], "tasks")
                    stack.callback(progress.close)
                update()
            if status["state"] != "final":
                raise self._failure()

    @property
    def root(self) -> str:
        return str(self._status["root"])

    def partitions(self) -> Iterator[list[Any]]:
        """Returns the partitions of the result, which are read as they are needed."""
        with api.at(self.folder):
            chunks = api.read(f"/v1/jobs/{self.id}/result")
            first = next(chunks, b"")  # the request starts here
        return self._complete(_batches.partitions(itertools.chain([first], chunks), _closures.loads))

    def elements(self) -> Iterator[Any]:
        return itertools.chain.from_iterable(self.partitions())

    def read_logs(self) -> dict[tuple[str, int], dict[str, Any]]:
        """Prints what the tasks printed, and returns their updates of accumulators by stage and index."""
        updates, tasks, seen = {}, dict.fromkeys(self._program.stages, 1), set()
        files = stray_files.Report("Return the data, or use saveAsTextFile or a mesh:// URL.")
        unsent = stray_files.Unsent("", lambda path: "use addFile, or a mesh:// URL")
        for run in self._runs():
            if run["failed"] or run["task"] in seen:
                continue
            text = run["log"]
            if self._program.accumulates and run["stage"] in tasks:
                text, found, line = text.rpartition("\n" + _program.UPDATES)
                if not found:
                    continue  # another run may have its log
                count, data = line.split()[:2]
                tasks[run["stage"]] = int(count)
                updates[run["stage"], int(run["task"].partition("/")[2])] = _closures.loads(base64.b64decode(data))
            seen.add(run["task"])
            for fields in map(json.loads, _FILES.findall(text)):
                left = [Left(*file) for file in fields.get("left", ())]
                files.update(None, "", fields["lost"] + left, [])
                unsent.check(fields["missed"], self._program.files)
            if text := _FILES.sub("", text):
                show("stderr", text)
        files.warn()
        if self._program.accumulates and len(updates) != sum(tasks.values()):
            raise SparkException(
                f"the accumulators of job {self.id} are incomplete, because the logs of some tasks were lost "
                "with their nodes: run the action again"
            )
        return dict(sorted(updates.items()))

    def _follow(self, idle: Callable[[], None]) -> Iterator[dict[str, Any]]:
        """Yields the job's statuses until it ends, also across a restart of the local node."""
        deadline = None
        while True:
            try:
                for message in api.stream(f"/v1/jobs/{self.id}/wait", idle=idle):
                    deadline = None
                    yield message
                return
            except (NotRunningError, api.NodeError) as e:
                if deadline is None:
                    if self.folder is not None or not isinstance(e, NotRunningError):
                        raise
                    deadline = time.monotonic() + _RESTART_SECONDS
                    show("stderr", f"meshnode: the local node has stopped; waiting {_RESTART_SECONDS} s for it\n")
                elif time.monotonic() > deadline:  # until then, a new node may not have found the job
                    raise NotRunningError(f"job {self.id} continues, but this program cannot follow it: {e}") from None
            time.sleep(_RETRY_SECONDS)

    def _runs(self) -> list[dict[str, Any]]:
        with api.at(self.folder):
            return [message["report"] for message in api.stream(f"/v1/jobs/{self.id}/logs") if "report" in message]

    def _complete(self, partitions: Iterator[list[Any]]) -> Iterator[list[Any]]:
        count = 0
        for count, partition in enumerate(partitions, 1):  # noqa: B007
            yield partition
        if count != self._status["parts"]:
            raise SparkException(
                f"job {self.id} returned {count} of {self._status['parts']} partitions: update all nodes"
            )

    def _failure(self) -> SparkException:
        if self._status["state"] == "cancelled":
            return SparkException(f"job {self.id} was cancelled")
        reason = api.with_names(self._status["error"].partition("\n")[0])
        failed = [run for run in self._runs() if run["failed"] and run["stage"] in self._program.stages]
        named = [run for run in failed if f"task {run['task']}" in reason] or failed
        if not named:
            return SparkException(f"the job failed: {reason}")
        run = named[-1]
        where = f"partition {run['task'].partition('/')[2]} of the stage for {self._program.stages[run['stage']].site}"
        log = run["log"][max(0, run["log"].find(_TRACEBACK)) :].strip()
        return TaskFailedError(f"{where} failed: {reason}\n\n{log}".strip(), log or reason)


def attach(name: str) -> Job:
    """Returns a job by its ID or its name, which is an appName or the argument of RDD.submit.

    It chooses between the jobs of several members as meshnode.attach does, and accepts MEMBER/NAME.
    """
    found = resolving.resolve(name)
    try:
        described, _ = _program.decode(b"".join(api.read(f"/v1/jobs/{found.job}/record")))
    except (api.NodeError, ValueError):
        raise UnknownJobError(
            f"the job {name!r} has expired, or was not submitted by this version of meshnode.spark"
        ) from None
    job = Job(found.job, found.name, described)
    job._ambiguous = found.ambiguous
    return job
