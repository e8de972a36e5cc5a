"""What the driver tells the workers and later readers about one job. It is the job's record.

Every member can read a record, so the functions in it are encrypted, with the globals that they use; see _jobs.cipher.
"""

from __future__ import annotations

import io
import pickle
from collections.abc import Container, Sequence
from typing import Any, Callable, NamedTuple, Union

from .._aliases import first_path

# Starts a record. The number is the version of the format.
MAGIC = b"meshnode.spark 1\n"

# Starts the line of a task's log that holds its updates of accumulators.
UPDATES = "meshnode.spark updates: "

# Starts the line before that one, which has a JSON object about the task's files.
FILES = "meshnode.spark files: "

# The most bytes of the updates, and the size of a log whose second half has room for them in Base64.
MAX_UPDATES, LOG_LIMIT = 16 << 20, 48 << 20


class Read(NamedTuple):
    """An input of the task."""

    number: int
    beside: bool = False


class Call(NamedTuple):
    """A pickled function of iterables, which returns an iterable."""

    function: bytes
    arguments: tuple[Any, ...]  # expressions


Expression = Union[Read, Call]


class Stage(NamedTuple):
    output: Expression  # yields the bytes of a task's output
    site: str  # the operation that ends the stage, and where the program calls it
    only: Container[int] | None = None  # if set, the other partitions are empty


class Program(NamedTuple):
    stages: dict[str, Stage]
    broadcasts: dict[str, str]  # CIDs by ID
    files: dict[str, tuple[str, str, int, bool]]  # the fields of each Archive, which earlier releases lack
    sources: dict[str, list[str]]  # lines by file, for tracebacks
    accumulates: bool  # whether every task reports its updates
    memory: int | None  # see TaskContext.memory
    finish: bytes | None  # the pickled part of the action that runs in the driver

    def with_functions(self, change: Callable[[bytes], bytes]) -> Program:
        """Returns a copy in which change has replaced the pickle of each stage's functions."""

        def changed(expression: Expression) -> Expression:
            if isinstance(expression, Read):
                return expression
            return Call(change(expression.function), tuple(map(changed, expression.arguments)))

        stages = {name: stage._replace(output=changed(stage.output)) for name, stage in self.stages.items()}
        return self._replace(stages=stages)

    def encode(self, data: Sequence[str] = ()) -> bytes:
        """Returns the record. If the job has data, their paths follow, and the node appends their CIDs."""
        paths = pickle.dumps(list(data)) if data else b""
        return MAGIC + pickle.dumps(self, pickle.HIGHEST_PROTOCOL) + paths


# Records name these classes by their first path, so that earlier releases can read them. Only a release
# that has the modules named in finish can fetch the result.
for _stored in (Read, Call, Stage, Program):
    _stored.__module__ = first_path(__name__)


def decode(record: bytes) -> tuple[Program, dict[str, str]]:
    """Returns a job's program, and the CIDs of its data by path."""
    if not record.startswith(MAGIC):
        raise ValueError("the job was not submitted by this version of meshnode.spark")
    file = io.BytesIO(record)
    file.seek(len(MAGIC))
    program: Program = pickle.load(file)
    paths = pickle.load(file) if file.tell() < len(record) else []
    return program, dict(zip(paths, file.read().decode().split()))
