"""The code of Dask's tasks, as workers receive it."""

from __future__ import annotations

from collections.abc import Hashable
from typing import Any, Callable, NamedTuple

Key = Hashable

# The remedy for a disk shuffle that cannot be replaced.
USE_TASK_SHUFFLE = 'pass shuffle_method="tasks" to the dataframe operation, or shuffle="tasks" to groupby of a bag'


class Step(NamedTuple):
    """The code of a task. run receives a dict with the values of the inputs.

    A step that has pieces returns a list of its own value and then theirs. Each of those is stored,
    fetched and released on its own.
    """

    run: Callable[[dict[Key, Any]], Any]
    inputs: tuple[Key, ...]
    pieces: tuple[Key, ...] = ()


class Outputs(list[Any]):
    """What a step with pieces returns. See exchanges for division."""

    def __init__(self, values: list[Any], division: int) -> None:
        super().__init__(values)
        self.division = division
