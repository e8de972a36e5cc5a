"""Gives the worker's reading of a workflow the answers that the submitter's got.

The names of files that were only listed exist in these answers alone. An empty file in their place
would let a command succeed on nothing.
"""

import contextlib
import os
import re
import stat
from collections import Counter
from collections.abc import Callable, Iterable
from pathlib import Path
from types import FrameType
from typing import Any

from . import _interception
from ._plan import Plan
from ._reading import Failure, Observations


class Mirror:
    """Relates the task's directories to the submitter's. Create it in the task's working directory."""

    def __init__(self, plan: Plan) -> None:
        self.workdir = os.getcwd()
        self.here = _ancestor(self.workdir, plan.depth)
        self.there = _ancestor(plan.workdir, plan.depth)
        self.made: dict[str, str] = {}  # the task's path for each directory of make_directory

    def submitter_path(self, path: str) -> str:
        """Returns the submitter's absolute path for one that the workflow uses here."""
        if not os.path.isabs(path):
            return os.path.normpath(os.path.join(self.submitter_path(os.getcwd()), path))
        return _moved(os.path.normpath(path), self.here, self.there) or os.path.normpath(path)

    def local_path(self, path: str) -> str | None:
        """Returns the task's path for one of the submitter, or None if the task has no place for it."""
        return _moved(path, self.there, self.here)

    def respell(self, path: str) -> str | None:
        """Is local_path for a path that may contain "..", which it keeps, so that derived paths are spelled alike."""
        detour, found, _ = path.partition(f"{os.sep}{os.pardir}{os.sep}")
        if found:
            self.make_directory(detour)
        local = self.local_path(path)
        return local if local and os.path.exists(local) else None

    def make_directory(self, path: str) -> None:
        """Creates a directory of the submitter. A workflow that is told that it exists will not create it."""
        local = self.local_path(path)
        if local is not None and not os.path.lexists(local):
            self.make_directory(os.path.dirname(path))
            with contextlib.suppress(FileExistsError):  # the jobs of a group share the directory
                os.mkdir(local)
                self.made[path] = local

    def remove_directories(self, paths: Iterable[str]) -> None:
        """Removes directories of make_directory, if they are still empty."""
        for path in sorted(paths, reverse=True):
            with contextlib.suppress(OSError):
                os.rmdir(self.made.pop(path))


def _ancestor(path: str, depth: int) -> str:
    return os.path.normpath(os.path.join(path, *[os.pardir] * depth))


def _moved(path: str, old: str, new: str) -> str | None:
    return str(Path(new, Path(path).relative_to(old))) if Path(path).is_relative_to(old) else None


def translator(places: dict[str, str]) -> Callable[[str], str]:
    """Returns a function that replaces, in any text, each path among the keys with its value."""
    known = {old: new.rstrip(os.sep) for old, new in places.items() if old != os.sep}
    longest_first = sorted(known, key=len, reverse=True)
    pattern = re.compile("(?:" + "|".join(map(re.escape, longest_first)) + r")(?![\w.-])")
    return lambda text: pattern.sub(lambda match: known[match[0]], text)


class Replayer:
    """The observer of one step. The first of its observations that knows a call answers it."""

    def __init__(self, mirror: Mirror, observations: list[Observations]) -> None:
        self._mirror = mirror
        self._observations = observations
        self._asked: Counter[tuple[str, str]] = Counter()
        self.listed: set[str] = set()  # directories that have entries on the submitter

    def ask(self, call: str, path: str, real: Callable[[], Any]) -> Any:
        key = call, self._mirror.submitter_path(path)
        answers = next((seen.answers[key] for seen in self._observations if key in seen.answers), None)
        if answers is None:
            return real()
        answer = answers[min(self._asked[key], len(answers) - 1)]
        self._asked[key] += 1
        if isinstance(answer, Failure):
            raise OSError(answer.errno, os.strerror(answer.errno), path)
        if isinstance(answer, list) and answer:
            self.listed.add(key[1])
        if isinstance(answer, os.stat_result) and stat.S_ISDIR(answer.st_mode):
            with _interception.observing(None):
                self._mirror.make_directory(key[1])
        return answer

    def opened(self, path: str) -> None:
        """The file was sent."""

    def looked_up(self, name: str, caller: FrameType) -> None:
        """The variable was sent."""

    def listed_variables(self) -> None:
        """The worker's own variables are listed."""
