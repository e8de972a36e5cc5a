"""What the processes of a program send to its runtime. Objects are named by their numbers."""

from __future__ import annotations

from typing import Any, NamedTuple

from ._refs import Sealed


class Setup(NamedTuple):
    """One call of init."""

    token: bytes  # see Holdings
    cpus: int  # the most tasks of one kind that run at once, or 0
    without_gpus: bool  # whether num_gpus is 0
    options: dict[str, Any]  # fields of Settings


class Input(NamedTuple):
    """Takes the place of an argument that is a reference."""

    number: int


class Submission(NamedTuple):
    """A task, or a call of an actor. Its results are numbered consecutively."""

    number: int
    returns: int
    name: str
    data: bytes  # a packed call, without the number of a bundle if a worker has sent it
    inputs: list[int]  # the arguments whose values it gets
    contained: list[int]  # the other references in data
    retries: int  # negative for any number
    reserve: str = "{}"  # the result of placement.check, as JSON
    actor: int = 0  # the first result of the actor's constructor
    parent: int = 0  # the task that has submitted it
    here: str = ""  # set if only the program's machine can run it; see PicklerState
    held: Any = None  # what else data needs in the program
    blob_bytes: int = 0  # of that


class Output(NamedTuple):
    """A value that a process has produced."""

    small: Sealed | None  # the value, unless the process has stored it
    size: int
    contained: list[int]
