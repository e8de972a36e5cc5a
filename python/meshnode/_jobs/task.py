"""The entry module of a task that calls a function on each of its items.

It reads the items' lines from standard input. It prints the files that they wrote, and then a line
with the result or error of each. An item's own output goes to standard error, the task's log.
"""

from __future__ import annotations

import faulthandler
import os
import sys
from collections.abc import Iterator
from typing import Any, BinaryIO, Callable, NoReturn

from .._files.file_return import Sender
from .._pickling import unpickling
from .._system.streams import take_standard_streams, write_all
from .._worker import forks
from . import cipher, environment, program, records, redaction, supervisor, written
from .records import Record

# The variable with the job's memory limit, if it has one.
MEMORY = "MESHNODE_ITEM_MEMORY"

# In a job with checkpoints, the node lists here what it has restored.
_RESTORED = ".meshnode-restored"

# The most of the node's task memory that an item may use. The rest is the supervisor's time to react.
_NODE_SHARE = 0.9

# The values of an error's field cause, for errors that are not exceptions of the function.
DIED, UNSENDABLE = "died", "unsendable"

# The most characters of an error's message. Its traceback has all of them.
_MAX_MESSAGE = 1000


class Unavailable(BaseException):
    """An item raises it if this node cannot run the job. The task then runs on another node."""


class Task:
    """The items of one task. A child process runs them, and appends their lines to a spool file."""

    def __init__(self, lines: list[bytes], output: int) -> None:
        self._output = output
        self._home = os.path.join(os.getcwd(), environment.WORK)
        self._items = [line for line in lines if records.peek(line)]
        self._key = cipher.take_key(cipher.RECORD_KEY)
        self._decoder = records.Decoder(lambda: self._key)
        for line in lines:
            if line and not records.peek(line):
                self._decoder.define(records.parse(line))
        self._secrets = redaction.Secrets.of_task()
        self._report: Callable[[bytes], object] = lambda report: None
        self._program = program.Loaded(self._give_up)
        self._done = self._failed = self._checked = 0

    def run(self) -> None:
        self._home, self._placed = self._program.place_files(top := self._home)
        files, strays = Sender(self._home, top), self._program.watch(self._home)
        files.resend(os.path.relpath(path, self._home) for path in _restored("files"))
        name = f".results-{os.urandom(8).hex()}"
        self._spool = os.open(name, os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o600)
        os.remove(name)
        while self._done < len(self._items):
            first = self._done
            end = supervisor.run(self._run_items, *memory_limit())
            if supervisor.UNAVAILABLE in end.reports:
                sys.exit(1)
            self._count()
            # An item is blamed only if it had a new interpreter, which no earlier item can have damaged.
            if self._done == first:
                loaded = supervisor.LOADED in end.reports
                when = "" if loaded else " before the function was loaded"
                for line in self._items[first : first + 1 if loaded else None]:
                    self._fail(line, {"error": f"the interpreter {end.reason}{when}", "cause": DIED})
                self._count()
        self._program.adopt_modules()
        with open(self._output, "wb") as output:
            output.writelines(written.lines(files))
            output.writelines(records.line({"lost": path}) for path in (strays.changes() or [[]])[0])
            output.writelines(records.line({"warning": text}) for text in self._warnings())
            output.writelines(self._spooled(0))
        if self._failed:
            _log(f"\nreporter:counter:meshnode,failed commands,{self._failed}\n")

    def _warnings(self) -> list[str]:
        """Returns the node's doubts about the restored files, which it names by their paths in the task's directory."""
        home = os.path.relpath(self._home) + "/"
        texts = (text.replace("the script", "it").replace(" " + home, " ") for text in _restored("warnings"))
        return [self._secrets.text(f"item {_index(self._items[0])}: {text}") for text in texts]

    def _count(self) -> None:
        """Counts the new lines in the spool, and removes an incomplete one."""
        for line in self._spooled(self._checked):
            if not line.endswith(b"\n"):
                os.ftruncate(self._spool, self._checked)
                break
            self._checked += len(line)
            if (item := records.peek(line)) is not None:
                self._done, self._failed = self._done + 1, self._failed + item[1]

    def _spooled(self, offset: int) -> Iterator[bytes]:
        file: BinaryIO
        with open(self._spool, "rb", closefd=False) as file:
            file.seek(offset)
            yield from file

    def _run_items(self, report: Callable[[bytes], object]) -> None:
        """Runs the remaining items. Only the child calls it."""
        self._report = report
        os.close(self._output)
        os.makedirs(self._home, exist_ok=True)  # an earlier item may have removed it
        os.chdir(self._home)
        os.environ.update(PWD=self._home, MESHNODE_INSIDE="task")  # see docs/reference/pool.md
        faulthandler.enable()
        sys.stdout.reconfigure(line_buffering=True)  # type: ignore[union-attr]
        encoder = records.Encoder(self._key)
        lookups = self._program.lookups(self._home)
        lookups.placed = self._placed
        loaded, failure = self._call(encoder, self._program.value)
        report(supervisor.LOADED)
        for line in self._items[self._done :]:
            fields = failure or self._run_item(encoder, loaded[0], line)
            if missed := lookups.take():
                fields = {**fields, "missed": [self._secrets.text(path) for path in missed]}
            for name, path, *version in lookups.take_left():
                left = [self._secrets.text(path), *version]
                self._append(records.line({"lost": self._secrets.text(name), "left": left}))
            self._append(encoder.definitions())
            if "error" in fields:
                self._fail(line, fields)
            else:
                self._append(records.line({"item": _index(line), **fields}))

    def _run_item(self, encoder: records.Encoder, function: Callable[[Any], Any], line: bytes) -> Record:
        value, failure = self._call(encoder, lambda: function(self._decoder.value(records.parse(line))))
        if failure is not None:
            return failure
        try:
            fields = encoder.fields(value)
        except BaseException as e:
            text = f"the result {self._secrets.summary(value)} cannot be pickled ({self._message(e)})"
            return {"error": f"{text}: return plain data, or write a file", "cause": UNSENDABLE}
        if self._secrets.are_in(fields, self._decoder):
            return {"error": "the result contains a secret, and every member could read it", "cause": UNSENDABLE}
        return fields if "value" in fields else {"repr": records.summary(value), **fields}

    def _call(self, encoder: records.Encoder, function: Callable[[], Any]) -> tuple[Any, Record | None]:
        """Returns a function's value, or the fields that describe its exception."""
        try:
            with unpickling.explained():
                return forks.call(function, (), {}), None
        except Unavailable as e:
            self._give_up(str(e))
        except BaseException as e:
            error = self._program.explained(e)
        import traceback

        frames = error.__traceback__
        while frames is not None and frames.tb_frame.f_globals.get("__name__", "").startswith("meshnode."):
            frames = frames.tb_next
        fields = {
            "error": self._message(error),
            "traceback": self._secrets.text("".join(traceback.format_exception(type(error), error, frames))),
        }
        if not isinstance(error, Exception):  # raising it would end the collecting program
            return None, {**fields, "error": f"the function raised {self._secrets.summary(error)}", "cause": DIED}
        try:
            return None, {**fields, **encoder.fields(self._secrets.copy(error))}
        except Exception:
            return None, fields

    def _message(self, error: BaseException) -> str:
        try:
            text = self._secrets.text(str(error))
        except Exception:
            text = ""
        text = text if len(text) <= _MAX_MESSAGE else text[:_MAX_MESSAGE] + "..."
        return f"{type(error).__qualname__}: {text}" if text else type(error).__qualname__

    def _fail(self, line: bytes, fields: Record) -> None:
        index = _index(line)
        self._append(records.line({"item": index, **fields, "node": os.environ["MESHNODE_NODE"]}))
        _log(f"item {index} failed: {fields.get('traceback') or fields['error']}".rstrip("\n") + "\n")

    def _append(self, data: bytes) -> None:
        try:
            write_all(self._spool, data)
        except OSError as e:
            import errno

            if e.errno not in (errno.ENOSPC, errno.EDQUOT):
                raise
            self._give_up(f"cannot store the results: {e.strerror}: free disk space on that node")

    def _give_up(self, reason: str) -> NoReturn:
        environment.unavailable(reason)
        self._report(supervisor.UNAVAILABLE)
        os._exit(1)


def work() -> None:
    """Runs the task."""
    lines = sys.stdin.buffer.read().split(b"\n")
    incoming, output = take_standard_streams()
    os.close(incoming)
    Task(lines, output).run()


def memory_limit() -> tuple[int, str]:
    """Returns the memory that an item may use, and how the user can raise it."""
    limit = int(_NODE_SHARE * int(os.environ["MESHNODE_TASK_MEMORY"])), "use a node with more --task-memory"
    return min(limit, (int(os.environ[MEMORY]), "pass a larger value as memory")) if MEMORY in os.environ else limit


def _restored(name: str) -> list[str]:
    """Returns one of the node's lists about the restored checkpoint."""
    try:
        with open(os.path.join(_RESTORED, name), "rb") as file:
            return os.fsdecode(file.read()).split("\0")[:-1]
    except FileNotFoundError:
        return []


def _index(line: bytes) -> int:
    item = records.peek(line)
    assert item is not None
    return item[0]


def _log(text: str) -> None:
    os.write(2, text.encode(errors="backslashreplace"))
