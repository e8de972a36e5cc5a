"""Records, on the submitter, which files and variables the reading of a workflow depends on."""

import contextlib
import importlib.util
import os
import sys
from collections import defaultdict
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

from . import _facts, _interception, _reading
from ._reading import Failure, JobKey, Observations, Step

# The functions of the standard library that read a variable on behalf of their caller.
_VARIABLE_READERS = {"get", "getenv", "__contains__", "setdefault", "expandvars"}


class Recording:
    """The observations of one workflow. Each step runs in one thread."""

    def __init__(self) -> None:
        self.start = Observations()  # of the first step
        self.steps: defaultdict[JobKey, dict[str, Observations]] = defaultdict(dict)
        # The first observations of each directive of each rule. A function with a cache reads only for the
        # first job that calls it, and a worker has to repeat that for its own.
        self.firsts: dict[tuple[str, str], Observations] = {}
        self.variables: dict[str, str] = {}
        self.rule_facts: dict[str, dict[str, str]] = {}
        self.roots: list[str] = []  # the directories of the project
        self._listings: dict[tuple[str, str], Any] = {}

    @contextlib.contextmanager
    def snakefile(self, workflow: Any, path: Any) -> Iterator[None]:
        self.roots = [os.getcwd()]
        if isinstance(path, os.PathLike):
            self.roots.append(os.path.dirname(os.path.abspath(path)))
        with _interception.observing(_Recorder(self, self.start)):
            yield
        self.rule_facts = {rule.name: _facts.of_rule(rule) for rule in workflow.rules}

    @contextlib.contextmanager
    def directive(self, step: Step) -> Iterator[None]:
        seen = Observations()
        with _interception.observing(_Recorder(self, seen)):
            yield
        if seen:  # a repetition that sees nothing has used a cache
            self.steps[step.job][step.directive] = seen
            self.firsts.setdefault((step.job.rule, step.directive), seen)

    def locate(self, path: str) -> str | None:
        """Returns the absolute form of a path of the project. Other paths belong to each machine."""
        if os.path.isabs(path):
            roots = [root + os.sep for root in (os.getcwd(), *self.roots)]
            below = [path[len(root) :] for root in roots if (path + os.sep).startswith(root)]
            if not below:
                return None
            relative = min(below, key=len)
        else:
            relative = path
        *directories, name = os.path.normpath(relative).split(os.sep)
        # A library that finds a .env file opens it, but the file is not sent. Its variables are.
        if any(map(is_hidden, directories)) or name.startswith(".env"):
            return None
        absolute = os.path.abspath(path)
        return None if _facts.is_library(absolute) else absolute

    def shared(self, key: tuple[str, str], listing: list[Any]) -> Any:
        """Returns an equal earlier listing if there is one, because every job may list the same large directory."""
        if self._listings.get(key) != listing:
            self._listings[key] = listing
        return self._listings[key]


def is_hidden(name: str) -> bool:
    return name.startswith(".") and name not in (os.curdir, os.pardir)


class _Recorder:
    """The observer of one step."""

    def __init__(self, recording: Recording, seen: Observations) -> None:
        self._recording = recording
        self._seen = seen
        self._swept: set[str] = set()

    def ask(self, call: str, path: str, real: Callable[[], Any]) -> Any:
        located = self._recording.locate(path)
        if located is None:
            return real()
        key = call, located
        try:
            answer = real()
        except OSError as e:
            self._seen.answers.setdefault(key, []).append(Failure(e.errno or 0))
            raise
        if isinstance(answer, list):
            answer = self._recording.shared(key, answer)
        self._seen.answers.setdefault(key, []).append(answer)
        return answer

    def opened(self, path: str) -> None:
        with contextlib.suppress(ValueError):  # unless it is the bytecode of a module
            path = importlib.util.source_from_cache(path)
        located = self._recording.locate(path)
        if located is not None and not is_hidden(os.path.basename(located)):
            self._seen.opened.add(located)

    def looked_up(self, name: str, caller: FrameType) -> None:
        if name in self._swept:  # a copy of the environment reads every variable once, and needs none
            self._swept.remove(name)
            return
        while caller.f_code.co_name in _VARIABLE_READERS and _is_library(caller) and caller.f_back:
            caller = caller.f_back
        if not _is_library(caller):
            with _interception.observing(None):
                if name in os.environ:
                    self._recording.variables.setdefault(name, os.environ[name])

    def listed_variables(self) -> None:
        with _interception.observing(None):
            self._swept = set(os.environ)


def _is_library(frame: FrameType) -> bool:
    return _facts.is_library(frame.f_code.co_filename)


_current = Recording()


def start() -> None:
    """Records the workflow that this process reads next."""
    global _current
    _fix_order_of_sets()
    _current = Recording()
    _reading.follow(_current)


def current() -> Recording:
    """Returns the recording. It lacks the first step if a program read the workflow before start."""
    return _current


def _fix_order_of_sets() -> None:
    """Starts the snakemake command again with PYTHONHASHSEED, which workers then get too.

    Otherwise each process has its own order for a set of names, and derives another command from it.
    Python reads the variable only when it starts. Snakemake has parsed its options and done nothing else.
    """
    if _is_command() and not os.environ.get("PYTHONHASHSEED", "").isdigit():
        sys.stdout.flush()
        os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], {**os.environ, "PYTHONHASHSEED": "0"})


def _is_command() -> bool:
    """Reports whether Python was started as snakemake. A program that calls Snakemake must not run twice."""
    entry = getattr(sys.modules["__main__"], "main", None)
    program, *arguments = sys.orig_argv[-len(sys.argv) :]
    is_started = os.path.basename(program) == "snakemake" and arguments == sys.argv[1:]
    return is_started and getattr(entry, "__module__", "") == "snakemake.cli"
