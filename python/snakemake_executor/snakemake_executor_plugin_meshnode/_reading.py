"""Divides Snakemake's reading of a workflow into steps, which the submitter and the workers both take.

The first step runs the Snakefile. Each later one evaluates one directive of one job, such as its
input functions. A step sees the files as they are at its time, so its observations are its own.
"""

import contextlib
import functools
import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol

from snakemake_interface_common.exceptions import WorkflowError

from . import _interception

# The directives of a rule that can call the workflow's functions.
_DIRECTIVES = ("input", "params", "resources", "conda_env", "group")
# In earlier versions of Snakemake, these cannot.
_NEWER_DIRECTIVES = ("container_img", "priority")


class JobKey(NamedTuple):
    """Identifies a job in every process that reads the workflow."""

    rule: str
    wildcards: tuple[tuple[str, str], ...]

    @classmethod
    def of(cls, rule: Any, wildcards: Mapping[str, Any] | None) -> "JobKey":
        return cls(rule.name, tuple(sorted((name, str(value)) for name, value in (wildcards or {}).items())))


class Step(NamedTuple):
    """The evaluation of one directive of a job."""

    job: JobKey
    directive: str


class Failure(NamedTuple):
    """The answer of a call that raised an OSError."""

    errno: int


@dataclass
class Observations:
    """What a step has learned about files. Paths are the submitter's, and absolute."""

    # The answers to each call about each path, in order. They differ if the step changes the file.
    answers: dict[tuple[str, str], list[Any]] = field(default_factory=dict)
    opened: set[str] = field(default_factory=set)

    def __bool__(self) -> bool:
        return bool(self.answers or self.opened)

    def without(self, paths: set[str]) -> "Observations":
        """Returns a copy that says nothing about these paths and what is below them."""
        answers = {key: value for key, value in self.answers.items() if not is_within(key[1], paths)}
        return Observations(answers, {path for path in self.opened if not is_within(path, paths)})


def is_within(path: str, tops: set[str]) -> bool:
    """Reports whether a normalized path is one of tops, or below one."""
    while path not in tops:
        parent = os.path.dirname(path)
        if parent == path:
            return False
        path = parent
    return True


class Reader(Protocol):
    """Accompanies the steps."""

    def snakefile(self, workflow: Any, path: Any) -> contextlib.AbstractContextManager[None]:
        """Surrounds the first step."""

    def directive(self, step: Step) -> contextlib.AbstractContextManager[None]:
        """Surrounds a later step."""


_reader: Reader | None = None


def follow(reader: Reader | None) -> None:
    """Makes reader accompany the steps of this process from now on, in place of any earlier one."""
    global _reader
    _reader = reader
    _install()


@functools.cache
def _install() -> None:
    # Snakemake imports its plugins before these modules are complete.
    from snakemake.rules import Rule
    from snakemake.workflow import Workflow

    _interception.install()
    wrap(Workflow, "include", _include)
    newer = [directive for directive in _NEWER_DIRECTIVES if hasattr(Rule, f"expand_{directive}")]
    for directive in (*_DIRECTIVES, *newer):
        wrap(Rule, f"expand_{directive}", functools.partial(_expand, directive))


def unsupported(reason: str) -> str:
    """Returns the message for a Snakemake whose internals are not those that the plugin wraps."""
    from snakemake import __version__

    return (
        f"the meshnode executor does not support Snakemake {__version__}, which {reason}: "
        "update the plugin, or install Snakemake 9.27"
    )


def replace(owner: Any, name: str, value: Any) -> None:
    """Replaces a part of Snakemake. Adding one that it lacks would have no effect, so that is an error."""
    if not hasattr(owner, name):
        raise WorkflowError(unsupported(f"has no {owner.__name__}.{name}"))
    setattr(owner, name, value)


def wrap(owner: type, name: str, wrapper: Callable[..., Any]) -> None:
    """Replaces a method with wrapper, which gets the original before the method's own arguments."""
    original: Any = getattr(owner, name, None)

    @functools.wraps(original)
    def method(*args: Any, **options: Any) -> Any:
        return wrapper(original, *args, **options)

    replace(owner, name, method)


def _include(include: Callable[..., Any], workflow: Any, path: Any, *args: Any, **options: Any) -> Any:
    if _reader is None or workflow.included_stack:
        return include(workflow, path, *args, **options)
    with _reader.snakefile(workflow, path):
        return include(workflow, path, *args, **options)


def _expand(directive: str, expand: Callable[..., Any], rule: Any, wildcards: Any, *args: Any, **options: Any) -> Any:
    if _reader is None:
        return expand(rule, wildcards, *args, **options)
    with _reader.directive(Step(JobKey.of(rule, wildcards), directive)):
        return expand(rule, wildcards, *args, **options)
