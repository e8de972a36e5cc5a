"""Submits the job of the mesh that calls a function on a list of items.

The job's input is also its record, which the mesh keeps as long as the results. It has a header
line, the definitions that the items need, and a line for each item (see records).
"""

from __future__ import annotations

import contextlib
import inspect
import itertools
import numbers
import os
import shutil
import sys
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Callable, NamedTuple

from .._caller import launch
from .._client import api, placement
from .._files import local_files, project_files
from .._files.file_watch import Stamp
from .._packages import modules, package_source
from .._system.output import first_few, report
from ..errors import MeshError
from . import cipher, program, records, redaction, task

# The version of the header.
FORMAT = 1

# These limits are those of the Go package protocol.
MAX_ITEMS = 10_000_000
_MAX_TASKS = 1 << 17
_LIFE_DAYS, _KEEP_DAYS = 366, 7
_DAY_NS = 24 * 3600 * 10**9

# A task starts an interpreter, which takes about 0.1 s, and its results arrive together. A job has
# a task for each item, up to the largest of these numbers.
_MIN_TASKS = 128
_TASKS_PER_SLOT = 8
_ITEMS_PER_TASK = 1000


class Options(NamedTuple):
    """The keywords of a job. A retry inherits them."""

    env: str
    files: tuple[str, ...]
    packages: list[str]
    chunksize: int | None
    require: dict[str, Any]
    needs: dict[str, Any]  # the keywords from which require was derived
    secrets: tuple[str, ...]  # names
    checkpoint: bool
    variables: bool | None = None

    @classmethod
    def check(
        cls,
        env: str = package_source.CALLER,
        files: project_files.Paths = (),
        packages: Iterable[str] = (),
        chunksize: int | None = None,
        secrets: placement.Names = (),
        checkpoint: bool = False,
        variables: bool | None = None,
        **needs: Any,
    ) -> Options:
        if unknown := sorted(set(needs) - set(placement.KEYWORDS)):
            raise TypeError(f"unexpected keyword argument {unknown[0]!r}")
        names = None if isinstance(packages, str) else list(packages)
        if names is None or not all(isinstance(name, str) for name in names):
            raise TypeError(f'packages must be a list of names, such as ["pandas"], not {packages!r}')
        if chunksize is not None and (type(chunksize) is not int or chunksize < 1):
            raise ValueError(f"chunksize must be a whole number of at least 1, not {chunksize!r}")
        if type(checkpoint) is not bool:
            raise TypeError(f"checkpoint must be True or False, not {checkpoint!r}: items find its path in os.environ")
        if checkpoint and chunksize not in (None, 1):
            raise ValueError("a job with checkpoints runs each item in a task of its own: leave out chunksize")
        paths = project_files.check(files)
        needs = {keyword: _plain(value) for keyword, value in needs.items()}
        require, secret_names = placement.check(**needs), placement.check_secrets(secrets)
        env, variables = package_source.check_env(env), placement.check_variables(variables)
        return cls(env, paths, names, chunksize, require, needs, secret_names, checkpoint, variables)

    def keywords(self) -> dict[str, Any]:
        """Returns the arguments of check in a form that JSON can hold."""
        return {
            "env": self.env,
            "files": self.files,
            "packages": self.packages,
            "chunksize": self.chunksize,
            "secrets": self.secrets,
            **({"checkpoint": True} if self.checkpoint else {}),  # earlier releases can retry the other jobs
            **({} if self.variables is None else {"variables": self.variables}),
            **self.needs,
        }


def _plain(value: Any) -> Any:
    """Converts sets, generators and NumPy's numbers to the types that JSON has."""
    if isinstance(value, Mapping):
        return {key: _plain(amount) for key, amount in value.items()}
    if isinstance(value, Iterable) and not isinstance(value, (str, bytes)):
        return list(value)
    if isinstance(value, numbers.Real) and not isinstance(value, bool):
        return int(value) if isinstance(value, numbers.Integral) else float(value)
    return value


class Input(NamedTuple):
    """The items of a job."""

    lines: Iterable[bytes]  # of items and definitions, each with its newline
    used: dict[str, Any]  # the objects of the main module that they name; complete once lines is exhausted
    key: bytes  # of the code in the job's items and results


def encode(items: Iterable[Any], key: bytes | None = None) -> Input:
    """Returns the input of a new job. Its key is new, unless the job must read what another has encrypted."""
    key = key or cipher.new_key()
    encoder = records.Encoder(key)

    def lines() -> Iterator[bytes]:
        for index, item in enumerate(items):
            try:
                fields = encoder.fields(item)
            except Exception as e:
                raise TypeError(f"item {index} cannot be pickled ({e}): pass plain data, or the name of a file") from e
            yield encoder.definitions()
            yield records.line({"item": index, **fields})

    return Input(lines(), encoder.used, key)


def check_function(function: object) -> None:
    """Refuses a function that could not return a result for any item."""
    if not callable(function):
        raise TypeError(f"the function must be callable, not {records.summary(function)}")
    if inspect.isgeneratorfunction(function):
        raise TypeError("the function must not be a generator: return a list instead")
    if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError("the function must not be async: call it with asyncio.run in an ordinary function")


def submit(
    function: Callable[[Any], Any], items: Input, options: Options, title: str, header: records.Record, **policy: Any
) -> tuple[str, Mapping[str, Stamp | None]]:
    """Submits a job, and returns its ID and the versions of the files that it was sent.

    Its header gets the given fields, which include those of a retry. policy adds to the job's policy.
    """
    check_function(function)
    slots, source = _slots(), project_files.Source(options.files)
    with tempfile.TemporaryDirectory(prefix="meshnode-") as directory, tempfile.TemporaryFile() as body:
        definitions, offsets = [], [0]
        for line in items.lines:
            if records.peek(line) is None:
                if line:
                    definitions.append(line)
            elif len(offsets) > MAX_ITEMS:
                raise ValueError(f"a job may have at most {MAX_ITEMS:,} items: make each item a batch")
            else:
                offsets.append(offsets[-1] + body.write(line))
        count = len(offsets) - 1
        if options.checkpoint and count > _MAX_TASKS:
            raise ValueError(f"a job with checkpoints may have at most {_MAX_TASKS:,} items: make each item a batch")
        bounds = _bounds(count, slots, 1 if options.checkpoint else options.chunksize)
        variables = launch.thread_limits(options.require.get("cores"))
        if "memory" in options.require:
            variables[task.MEMORY] = str(options.require["memory"])
        if options.secrets:
            variables[redaction.NAMES] = ",".join(options.secrets)
        shipped = program.ship(
            (function, list(items.used.values())),
            task.__name__,
            directory,
            env=options.env,
            files=source,
            packages=options.packages,
            optional=header.get("sent", ()),
            variables=variables,
            checkpoint=options.checkpoint,
            secrets=tuple(options.secrets),
            require=options.require,
            inherits=options.variables,
        )
        lacking = sorted(set(header.get("sent", ())).difference(shipped.names, modules.BUNDLED))
        if lacking and options.env == package_source.CALLER:  # the mesh keeps them only while a job needs them
            text = f"warning: the retry lacks packages that the previous attempt had ({first_few(lacking)})"
            report(f"{text}: if its items need them, install them here and retry again")
        head = records.line({"python_job": FORMAT, **header, "count": count, "sent": shipped.names})
        path = os.path.join(os.path.abspath(directory), "items")
        with open(path, "wb") as record:
            start = record.write(head) + record.write(b"".join(definitions))
            body.seek(0)
            shutil.copyfileobj(body, record)
        shared = [[len(head), start - len(head)]] if definitions else []
        pieces = [[*shared, [start + offsets[a], offsets[b] - offsets[a]]] for a, b in zip(bounds, bounds[1:])]
        stage = {
            "name": "items",
            "inputs": [path],
            "pieces": pieces,
            "steps": [{"kind": "exec", "command": shipped.command}],
        }
        spec = {
            "name": title,
            "stages": [stage],
            "files": shipped.files,
            **({"file_set": shipped.file_set} if shipped.file_set else {}),
            "content": shipped.content,
            "record": path,
            "items": count,
            "require": shipped.restrict(options.require),
            "secrets": options.secrets,
            "sealed_env": shipped.sealed_env({cipher.RECORD_KEY: items.key.hex()}),
            "policy": {"wait_for_node": True, **({"script": True} if options.checkpoint else {}), **policy},
            "memory": api.NO_LIMIT,  # see supervisor
            "output": api.NO_LIMIT,
            "timeout": (_LIFE_DAYS - _KEEP_DAYS) * _DAY_NS,
            "expire": (_LIFE_DAYS - _KEEP_DAYS) * _DAY_NS,
            "keep": _KEEP_DAYS * _DAY_NS,
        }
        try:
            return str(local_files.submit("/v1/jobs", spec)["job"]), source.sent
        except api.NodeError as e:
            raise MeshError(f"cannot submit the job: {api.with_names(str(e))}") from None


def reuse(lines: Iterable[bytes], decoder: records.Decoder, indexes: Iterable[int]) -> Input:
    """Returns the input of a retry: some of the items in a record, which need not be unpickled."""
    wanted, used, main = set(indexes), {}, vars(sys.modules["__main__"])
    key = cipher.new_key()
    encoder = records.Encoder(key)

    def selected() -> Iterator[bytes]:
        for line in itertools.islice(lines, 1, None):
            item = records.peek(line)
            if item is None and (name := records.parse(line)["define"].partition(".")[0]) in main:
                used[name] = main[name]  # this program's definition replaces the earlier one
            if item is None:
                with contextlib.suppress(records.SealedError):  # an item then needs this program's definition
                    yield encoder.adopt(line, decoder)
            elif item[0] in wanted:
                yield encoder.adopt(line, decoder)

    return Input(selected(), used, key)


def _slots() -> int:
    """Returns the slots that run commands. It fails if no node is running."""
    peers = api.call("/v1/peers")
    states = [peer["state"] for peer in peers]
    if states.count("alive") == 1 and ("suspect" in states or "dead" in states):
        report("warning: all other nodes are offline, so only this machine has the job until one returns")
    return api.slots(peers)


def _bounds(count: int, slots: int, chunksize: int | None) -> list[int]:
    """Returns the index of each task's first item, and count. The sizes follow protocol.ItemsOf."""
    if chunksize is None:
        tasks = min(count, _MAX_TASKS, max(_MIN_TASKS, _TASKS_PER_SLOT * slots, count // _ITEMS_PER_TASK))
    else:
        tasks = -(-count // chunksize)
    if tasks > _MAX_TASKS:
        raise ValueError(f"a job may have at most {_MAX_TASKS:,} tasks: use a chunksize of {-(-count // _MAX_TASKS)}")
    tasks = max(1, tasks)  # a job without items has one task, which does nothing
    size, larger = divmod(count, tasks)
    return [i * size + min(i, larger) for i in range(tasks + 1)]
