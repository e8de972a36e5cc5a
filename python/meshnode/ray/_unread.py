"""Tells the user of failures that no get has raised, and of calls that the program has left unfinished."""

from __future__ import annotations

import collections
from collections.abc import Iterable

from .._system.output import first_few, report
from ._refs import Sealed
from .exceptions import TaskCancelledError

# The most failures of one function that are printed in full. Further ones are only counted.
_MAX_PRINTED = 3


class Unread:
    """The errors that nothing has read yet. Only the runtime's thread uses it."""

    def __init__(self) -> None:
        self._errors: dict[int, tuple[str, Sealed]] = {}  # by object, with the name of the function
        self._printed: dict[str, set[str]] = collections.defaultdict(set)  # by that name
        self._omitted: collections.Counter[str] = collections.Counter()

    def add(self, number: int, name: str, error: Sealed) -> None:
        self._errors[number] = name, error

    def read(self, number: int) -> None:
        """Records that a process has got an object's value, or that a task will pass its error on."""
        self._errors.pop(number, None)

    def freed(self, number: int) -> None:
        """Prints an object's error, unless it has been read."""
        if number not in self._errors:
            return
        name, error = self._errors.pop(number)
        try:
            error.load()
        except TaskCancelledError:
            pass  # the program has asked for it
        except Exception as e:
            self._print(name, str(e))

    def close(self) -> None:
        """Prints all remaining errors."""
        for number in list(self._errors):
            self.freed(number)
        if self._omitted:
            report(f"warning: further calls have failed, and nothing has read their errors: {_list(self._omitted)}")

    def _print(self, name: str, text: str) -> None:
        printed = self._printed[name]
        if text in printed or len(printed) == _MAX_PRINTED:
            self._omitted[name] += 1
            return
        printed.add(text)
        report(f"warning: nothing has read the error of {name}(): {text.rstrip()}")


def report_unfinished(names: Iterable[str]) -> None:
    """Receives the function's name for each call that is unfinished at shutdown."""
    if counts := collections.Counter(names):
        text = f"warning: the program has ended with unfinished calls, which may never run: {_list(counts)}"
        report(f"{text}; to finish them, pass their references to get")


def _list(counts: collections.Counter[str]) -> str:
    return first_few([f"{count:,} of {name}()" for name, count in counts.most_common()])
