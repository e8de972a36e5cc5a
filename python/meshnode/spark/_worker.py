"""The entry module of a worker, which runs the tasks of one SparkContext, one after another."""

from __future__ import annotations

import base64
import faulthandler
import functools
import gc
import json
import linecache
import os
import pickle
import sys
import traceback
from collections.abc import Iterable
from typing import Any, NoReturn

from .._client import api, content
from .._files import package_cache
from .._files.contents import Archive
from .._files.file_return import Sender
from .._jobs import cipher, environment
from .._jobs.program import Loaded
from ..errors import MeshError
from . import _batches, _channel, _hashing, _memory, _program, files, taskcontext
from .files import SparkFiles

# By default, an operation may hold this share of a slot's memory. A task has at most a few that hold any.
_SLOT_SHARE = 4
_MAX_MEMORY = 512 << 20


# Tasks allocate many containers and few cycles, so the collector's default of 700 wastes most of its time.
_GC_THRESHOLD = 200_000

_MAX_REASON = 1000

# The most files that a task names in its log.
_MAX_NAMED = 100


class Worker:
    def __init__(self) -> None:
        self._channel = _channel.Channel()
        self._directory = os.getcwd()
        self._record = ""  # the CID of self._program
        self._broadcasts: dict[str, Any] = {}  # values by ID
        self._files: dict[str, str] = {}  # digests by name
        self._first = True
        if fault := _hashing.interpreter_fault():
            self._give_up(fault)
        self._key = cipher.take_key(cipher.RECORD_KEY)
        self._loaded = Loaded(self._give_up)
        self._home, _ = self._loaded.place_files(os.path.join(self._directory, environment.WORK))
        self._written, self._strays = Sender(self._home), self._loaded.watch(self._home)
        self._lookups = self._loaded.lookups(self._home)
        os.chdir(self._home)
        os.environ["PWD"] = self._home
        value = self._loaded.value()
        self._is_shared = not value["context"]  # if so, it runs no code of the user, and later programs can use it
        os.environ.update(value["environment"], MESHNODE_INSIDE="task")  # see docs/reference/pool.md
        SparkFiles.root = self._home
        sys.path.insert(0, self._home)

    def serve(self) -> None:
        unlocked: dict[int, str] = {}
        while header := self._channel.next_task():
            if not package_cache.relock(unlocked):
                os._exit(0)  # the node starts another worker, because this one has not responded
            unlocked = {}
            before = _memory.resident()
            try:
                task = self._run(header)
            except BaseException as e:
                self._fail(self._loaded.explained(e))
                return
            taskcontext.enter(None)
            # Memory that a task leaves behind would hide the growth of the next one from its gauges.
            bloated = task.spilled or (not self._first and _memory.resident() > before + task.memory // 2)
            self._first = False
            if self._is_shared and header.get("may_keep") and not bloated:
                unlocked = package_cache.unlock_all()
                self._channel.send(_channel.KEEP, b"")
            self._channel.end_task(_channel.LAST if bloated else _channel.DONE)

    def _run(self, header: dict[str, Any]) -> taskcontext.TaskContext:
        header["variables"] = dict(variable.split("=", 1) for variable in header["env"])
        os.environ.update(header["variables"])
        if header["record"] != self._record:
            self._load(header["record"])
        self._place_files()
        name = header["variables"]["MESHNODE_STAGE"]
        stage = self._program.stages[name]
        share = int(os.environ["MESHNODE_TASK_MEMORY"]) // header["slots"] // _SLOT_SHARE
        limit = self._program.memory or min(share, _MAX_MEMORY)
        task = taskcontext.TaskContext(header, limit, self._directory, self._broadcast, self._data)
        taskcontext.enter(task)
        if stage.only is None or task.index in stage.only:
            output = self._evaluate(stage.output, header["inputs"] - header["beside"])
        else:
            output = _batches.encode(())
        for data in output:
            self._channel.write(data)
        self._report_files()
        if self._program.accumulates:
            self._report(task)
        return task

    def _evaluate(self, expression: _program.Expression, first_beside: int) -> Iterable[Any]:
        if isinstance(expression, _program.Read):
            return self._channel.input(expression.number + first_beside * expression.beside)
        arguments = [self._evaluate(argument, first_beside) for argument in expression.arguments]
        result: Iterable[Any] = pickle.loads(expression.function)(*arguments)
        return result

    def _load(self, record: str) -> None:
        self._program, self._data = _program.decode(self._fetch(record))
        if self._key is not None:
            self._program = self._program.with_functions(functools.partial(cipher.unseal, self._key))
        self._record = record
        self._broadcasts = {key: value for key, value in self._broadcasts.items() if key in self._program.broadcasts}
        linecache.cache.update({path: (0, None, lines, path) for path, lines in self._program.sources.items()})

    def _place_files(self) -> None:
        """Copies the added files that are new, or that an earlier task has changed."""
        for name, fields in self._program.files.items():
            if self._files.get(name) != (archive := Archive(*fields)).digest:
                files.remove(name)
                self._written.accept(self._loaded.place(name, archive, self._home))
                self._files[name] = archive.digest
                files.announce(name)

    def _broadcast(self, key: str) -> Any:
        if key not in self._program.broadcasts:
            raise MeshError("the broadcast variable was not sent with this job: refer to it in the function")
        if key not in self._broadcasts:
            self._broadcasts[key] = pickle.loads(self._fetch(self._program.broadcasts[key]))
        return self._broadcasts[key]

    def _fetch(self, cid: str) -> bytes:
        try:
            return api.retried(lambda: content.read(cid))
        except MeshError as e:
            self._give_up(f"cannot read {cid}: {e}")

    def _report_files(self) -> None:
        """Names the paths that the task has missed, and the files that it has left. Its output has no room for them."""
        lost = self._written.pending(lambda path: self._files.pop(path.partition("/")[0], None))
        lost += (self._strays.changes() or [[]])[0]
        fields: dict[str, list[Any]] = {"lost": lost[:_MAX_NAMED], "missed": self._lookups.take()}
        if left := self._lookups.take_left():
            fields["left"] = left[:_MAX_NAMED]
        if any(fields.values()):
            self._channel.log.write(f"\n{_program.FILES}{json.dumps(fields)}\n")

    def _report(self, task: taskcontext.TaskContext) -> None:
        data = _batches.dumps(task.updates)
        if len(data) > _program.MAX_UPDATES:
            raise ValueError(
                f"a task may add at most {_program.MAX_UPDATES >> 20} MiB to accumulators: use aggregate instead"
            )
        self._channel.log.write(f"\n{_program.UPDATES}{task.tasks} {base64.b64encode(data).decode()}\n")

    def _fail(self, error: BaseException) -> None:
        report = traceback.TracebackException.from_exception(error)
        report.stack[:] = [frame for frame in report.stack if "meshnode/spark/" not in frame.filename]
        self._channel.log.write("\n" + "".join(report.format()))
        reason = "".join(report.format_exception_only())[-_MAX_REASON:]
        self._channel.end_task(_channel.FAILED, reason.encode(errors="replace"))

    def _give_up(self, reason: str) -> NoReturn:
        environment.unavailable(reason)
        os._exit(1)


def work() -> None:
    faulthandler.enable()
    worker = Worker()
    gc.freeze()
    gc.set_threshold(_GC_THRESHOLD)
    worker.serve()
