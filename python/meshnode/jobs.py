"""The public interface of durable jobs."""

from __future__ import annotations

import contextlib
import functools
import os
import time
from collections.abc import Generator, Iterable, Iterator
from multiprocessing import TimeoutError
from typing import Any, Callable, NamedTuple

from ._client import api
from ._files.contents import is_inside
from ._files.file_receiver import Receiver
from ._files.project_files import expand, hint, in_tree
from ._files.stray_files import Unsent
from ._jobs import lookup, naming, records, resolving, submission
from ._jobs.attempt import Attempt
from ._jobs.progress import Progress
from ._pickling import unpickling
from .errors import JobError, MeshError

__path__: list[str] = []  # so that importing an earlier submodule, such as jobs.job, reaches _aliases

# Seconds between two requests for the reason that a job is not running.
_STATUS_SECONDS = 2


class Status(NamedTuple):
    """The progress of a job. The counts are of items, and include all retries.

    The state is pending, running, finished, cancelled or failed. Items can fail in a finished job.
    """

    state: str
    total: int
    succeeded: int
    failed: int
    unfinished: int
    reason: str  # why the job is waiting or has failed, or ""


def submit(function: Callable[[Any], Any], items: Iterable[Any], *, name: str | None = None, **options: Any) -> Job:
    """Starts a job that calls function(item) for each item, and returns once the mesh has it.

        job = meshnode.submit(train, [0.1, 0.01], name="sweep")
        print(job.results())

    The job continues if this program exits or its machine leaves, and attach finds it again. If a
    node is lost, its items run again, so the function should be safe to repeat.

    The options are env, files, cpus, memory, require, nodes, gpus, gpu_memory, resources, network,
    secrets, mounts and variables, as for a Pool, and the last three below.

    Args:
        name: The name for attach and meshnode job ls. The default is the function's.
        packages: Distributions or modules to send in addition to those that the program imports.
        chunksize: The most items that one task runs. Their results arrive together.
        checkpoint: Gives each item the path os.environ["MESHNODE_CHECKPOINT"]. If its node is lost, the
            item starts again with what it last saved there, and with the files that it had written by then.

    Raises:
        NotRunningError: No node is running on this machine. A private one would exit with the program.
    """
    if unpickling.received.replaying:
        raise MeshError('a task must not submit a job while it creates a global: use if __name__ == "__main__"')
    name = naming.check_name(_default_name(function) if name is None else name)
    return Job([_start(function, submission.encode(items), options, {"name": name, "retry": 0})])


def attach(name_or_id: str) -> Job:
    """Returns a job that any member of the mesh has submitted, with all its retries.

        job = meshnode.attach("sweep")
        print(job.status())

    A name selects this node's newest job with that name, or else that of the only other member
    with one. MEMBER/NAME and a prefix of an ID work too. Canceling another member's job needs one
    of these two, and so does a member that has only the role submit, since results are unpickled.
    It raises UnknownJobError if no job matches.
    """
    if not isinstance(name_or_id, str):
        raise TypeError(f"attach takes the name or ID of a job, not {name_or_id!r}")
    found = resolving.resolve(name_or_id)
    return Job(lookup.attempts(found), ambiguous=found.ambiguous)


class Job:
    """A durable job and its retries. Get one from submit or attach, which accepts its id or its name.

    An item is identified by its index in the submitted list, and fails without affecting the others:

        if job.errors():
            job.retry(corrected)
        values = job.results()

    The methods that return results or errors also save the files that the items wrote, below the
    directory in which this object was created. Their timeout raises meshnode.TimeoutError, and does
    not stop the job. A Job is not safe for concurrent use.
    """

    def __init__(self, attempts: list[Attempt], *, ambiguous: bool = False) -> None:
        self._attempts = attempts
        self._ambiguous = ambiguous
        self._root = os.getcwd()
        self._files = Receiver(self._root, attempts[0].id)
        self._unsent = Unsent(self._root, functools.partial(hint, self._root, ()))
        self.id = attempts[0].id
        self.name: str = attempts[0].header["name"]
        self._total = len(attempts[0].indexes)

    def __repr__(self) -> str:
        return f"<Job {self.name!r} of {self._total:,} items, {self.id}>"

    def results(self, timeout: float | None = None, *, return_exceptions: bool = False) -> list[Any]:
        """Waits for all items and returns their values in order.

        If any has failed, it raises JobError, or with return_exceptions puts its exception in the list.
        """
        owners = dict(self._completed(timeout))
        if not return_exceptions:
            self._raise_if_failed(owners)
        return [_outcome(owners[index], index) for index in range(self._total)]

    def as_completed(
        self, timeout: float | None = None, *, return_exceptions: bool = False
    ) -> Iterator[tuple[int, Any]]:
        """Yields the index and value of each item as it finishes, starting with those that already have.

        If any has failed, it raises JobError after all the others, or with return_exceptions yields its exception.
        """
        failed = {}
        with contextlib.closing(self._completed(timeout, quiet=True)) as completed:
            for index, attempt in completed:
                if return_exceptions or "error" not in attempt.outcomes[index]:
                    yield index, _outcome(attempt, index)
                else:
                    failed[index] = attempt
        self._raise_if_failed(failed)

    def errors(self, timeout: float | None = None, *, wait: bool = True) -> dict[int, Exception]:
        """Waits for all items and returns the exceptions by index. Without wait, it returns those so far."""
        status = None if wait else self.status()
        count = self._total - status.unfinished if status and status.state in ("pending", "running") else None
        with contextlib.closing(self._completed(timeout, count)) as completed:
            return _errors(dict(completed))

    def items(self) -> list[Any]:
        """Returns the submitted items."""
        decoder, items = self._attempts[0].new_decoder(), []
        for record in map(records.parse, self._attempts[0].record()):
            if "define" in record:
                decoder.define(record)
            elif "item" in record:
                items.append(decoder.value(record))
        return items

    def status(self) -> Status:
        """Returns the job's progress without waiting."""
        last = self._attempts[-1]
        status = last.status()
        state = "finished" if status["state"] in ("provisional", "final") else status["state"]
        failed, unfinished = status["commands_failed"], len(last.indexes) - status.get("items_done", 0)
        reason = status["error"] if state == "failed" else status["waiting"]
        return Status(state, self._total, self._total - failed - unfinished, failed, unfinished, reason)

    def cancel(self) -> None:
        """Stops the job if it is running. The results so far remain, and retry runs the other items."""
        if self._ambiguous:
            raise resolving.ambiguous_cancel(self.name)
        self._attempts += lookup.later(self._attempts)
        api.cancel(self._attempts[-1].id)

    def retry(self, function: Callable[[Any], Any], **options: Any) -> Job:
        """Waits for all items, and then runs those without a result again, with function. It returns this job.

        The retry gets this program's packages, files and variables. The options of submit override the earlier ones.
        """
        submission.check_function(function)
        checked = submission.Options.check(**options).keywords()  # before a long wait
        options = {keyword: checked.get(keyword, value) for keyword, value in options.items()}
        self._attempts += lookup.later(self._attempts)  # another program may have retried it
        failed = sorted(index for index, owner in self._completed(None) if "error" in owner.outcomes[index])
        if failed:
            last = self._attempts[-1]
            local = [path for path in last.header["options"]["files"] if not in_tree(path)]
            missing = [path for path in local if not expand("", path)]
            if missing and "files" not in options:
                raise MeshError(f"the job uses {missing[0]}, which is not here: retry in its directory, or pass files")
            outside = [path for path in local if not is_inside(path)]
            if outside and "files" not in options and not _submitted_here(last):
                raise MeshError(f"the job of another node uses {outside[0]}, outside this directory: pass files")
            if last.header["options"].get("secrets") and "secrets" not in options and not _submitted_here(last):
                raise MeshError("the job uses secrets of another node: retry it there, or pass secrets")
            options = {**last.header["options"], **options}
            header = {**last.header, "retry": last.number + 1, "continues": last.id, "indexes": failed}
            first = self._attempts[0]
            items = submission.reuse(first.record(), first.new_decoder(), failed)
            self._attempts.append(_start(function, items, options, header))
        return self

    def _completed(
        self, timeout: float | None, count: int | None = None, quiet: bool = False
    ) -> Generator[tuple[int, Attempt]]:
        """Yields each item with the attempt that has its outcome.

        It stops early once count have been yielded. With quiet, it erases the progress line before it yields.
        """
        attempts = list(self._attempts)
        waiter = _Waiter(self, timeout)
        try:
            for attempt, following in zip(attempts, [*attempts[1:], None]):
                retried = set(following.indexes if following else ())
                if following is None and count is not None and waiter.done >= count:
                    yield from ((index, attempt) for index in list(attempt.outcomes))
                    return
                for batch in attempt.collect(self._files, waiter.idle):
                    owned = [index for index in batch if index not in retried]
                    waiter.add(len(owned), sum("error" in attempt.outcomes[index] for index in owned))
                    if quiet:
                        waiter.progress.hide()
                    yield from ((index, attempt) for index in owned)
                    if following is None and count is not None and waiter.done >= count:
                        return
        finally:
            waiter.progress.close()
            self._files.warn()
            missed = {path for one in attempts for item in one.outcomes.values() for path in item.get("missed", ())}
            sent = (match for path in attempts[-1].header["options"]["files"] for match in expand(self._root, path))
            self._unsent.check(missed, {*self._files.changed, *sent} if missed else ())

    def _raise_if_failed(self, owners: dict[int, Attempt]) -> None:
        if errors := _errors(owners):
            index = min(errors)
            is_cut_short = any(owners[failed].is_cut_short for failed in errors)
            dropped = "; any files of unfinished items are dropped" if is_cut_short else ""
            raise JobError(
                f"{len(errors):,} of the {self._total:,} items of job {self.name!r} failed; "
                f"item {index}: {owners[index].outcomes[index]['error']}{dropped}\n"
                "Use errors() to see them, retry(function) to run them again, "
                "or results(return_exceptions=True) to get the other results."
            ) from errors[index]


class _Waiter:
    """Enforces the timeout of one wait, and shows its progress."""

    def __init__(self, job: Job, timeout: float | None) -> None:
        self._job = job
        self._timeout = timeout
        self._start = self._asked = time.monotonic()
        self._waiting = ""
        self.progress = Progress(job.name, job._total)
        self.done = self.failed = 0

    def add(self, done: int, failed: int) -> None:
        if done:
            self.done, self.failed, self._waiting = self.done + done, self.failed + failed, ""
            self.progress.update(self.done, self.failed, "")

    def idle(self) -> None:
        now = time.monotonic()
        if now > self._asked + _STATUS_SECONDS:
            self._asked = now
            with contextlib.suppress(api.NodeError):  # its coordinators may be changing
                self._waiting = self._job._attempts[-1].status_while_waiting(self._check_timeout)["waiting"]
        self.progress.update(self.done, self.failed, self._waiting)
        self._check_timeout()

    def _check_timeout(self) -> None:
        if self._timeout is not None and time.monotonic() > self._start + self._timeout:
            raise TimeoutError(f"job {self._job.name!r} has not finished after {self._timeout} seconds; it continues")


def _start(
    function: Callable[[Any], Any], items: submission.Input, options: dict[str, Any], header: records.Record
) -> Attempt:
    checked = submission.Options.check(**options)
    header = {**header, "options": checked.keywords()}
    job, sent = submission.submit(function, items, checked, lookup.title(header["name"], header["retry"]), header)
    return Attempt(job, sent, items.key)


def _submitted_here(attempt: Attempt) -> bool:
    """Reports whether the local node submitted a job. Another's job must not choose this node's secrets or files."""
    return bool(api.call(f"/v1/jobs/{attempt.id}").get("submitter") == api.call("/v1/status")["id"])


def _default_name(function: object) -> str:
    function = getattr(function, "func", function)  # of a functools.partial
    return str(getattr(function, "__name__", type(function).__name__))[: naming.MAX_NAME // 4]


def _outcome(attempt: Attempt, index: int) -> Any:
    error = attempt.error(index)
    return attempt.value(index) if error is None else error


def _errors(owners: dict[int, Attempt]) -> dict[int, Exception]:
    found = ((index, owners[index].error(index)) for index in sorted(owners))
    return {index: error for index, error in found if error is not None}
