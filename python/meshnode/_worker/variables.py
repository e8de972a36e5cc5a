"""Gives a worker its program's variables, and decides what a lookup of a withheld one does.

| Kind | In the program's own code | In an installed package |
| ordinary | is fetched, or else fails | is fetched, or else absent |
| of a machine | gives the program's value, or else fails | is absent |
| credential or unknown | fails | is absent |
"""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping
from types import FrameType
from typing import Any, Callable

from .._packages import modules
from .._pickling import origins
from .._system import variables
from .._system.output import first_few
from .._system.variables import CREDENTIAL, OF_MACHINE, ORDINARY, UNKNOWN
from .._wire.link import Link, LinkClosedError
from .._wire.welcome import Welcome

# The modules between a reader and the data of os.environ.
_ACCESSORS = ("os", "collections.abc", "_collections_abc", __name__)

# The cache of results wraps a reader's lookup, and also looks up what a function has read.
_CACHE, _CACHE_WRAPPER = "meshnode._cache.", "get_item"

# These call a task's function, which may be os.getenv itself.
_CALLERS = ("meshnode._worker.forks", "meshnode._jobs.task")

_REASONS = {
    ORDINARY: "the job was not sent: name it in the code, pass variables=True, or pass its value as an argument",
    CREDENTIAL: "looks like a credential and is not sent: store it with meshnode secret set, and pass secrets=[...]",
    OF_MACHINE: "describes the program's machine and is not sent: pass its value as an argument",
    UNKNOWN: "may be a secret and is not sent: pass its value as an argument",
}

# The withheld variables that installed packages have missed, except for those that describe a machine.
_missed: set[str] = set()


def apply(link: Link, welcome: Welcome) -> None:
    """Sets the variables of a worker on another machine. One on the program's machine has them all already."""
    variables.inherit(welcome.variables, filtered=welcome.local is None)
    if welcome.local is not None:
        return
    os.environ.update(welcome.variables)
    origins.first_variables.update(welcome.variables)  # they must not pass for changes

    def ask(name: str) -> str | None:
        try:
            value: str | None = link.ask("variable", name)
        except (OSError, LinkClosedError):  # the program has exited
            return None
        return value

    watch(welcome.withheld, ask)


def watch(withheld: Mapping[str, str], ask: Callable[[str], str | None]) -> None:
    """Begins to handle the lookups of the program's variables that this process lacks."""
    variables.withheld.update({name: kind for name, kind in withheld.items() if name not in os.environ})
    variables.ask = ask
    text: Any = os.environ
    binary: Any = os.environb
    text._data = binary._data = _Watched(text._data)


def add_hint(error: BaseException) -> None:
    """Names in a task's error the withheld variables that installed packages have looked for."""
    if _missed:
        note = f"A package has looked for variables that were not sent ({first_few(sorted(_missed))})"
        notes = vars(error).setdefault("__notes__", [])  # add_note needs Python 3.11
        notes.append(f"{note}: pass a credential with secrets=[...], and any other with variables=True")


class _Watched(dict[bytes, bytes]):
    """The data of os.environ. Only a lookup that fails costs more than in a dict."""

    def __missing__(self, key: bytes) -> bytes:
        name = os.fsdecode(key)
        kind = variables.withheld.get(name)
        if kind is None:
            raise KeyError(key)
        reader = _reader(sys._getframe())
        is_own = reader in ("__main__", *_CALLERS) or modules.is_own(sys.modules.get(reader))

        # Libraries look for many variables that describe a machine, and do well without them.
        acts_for_program = is_own or reader.startswith(_CACHE)
        may_ask = kind == ORDINARY or (kind == OF_MACHINE and acts_for_program)
        value = variables.ask(name) if may_ask and variables.ask else None
        if value is not None:
            if kind == ORDINARY:
                _adopt(name, value)
            return os.fsencode(value)

        if is_own:
            from ..errors import MeshError

            raise MeshError(f"a task has read the variable {name}, which {_REASONS[kind]}")
        if kind != OF_MACHINE and not reader.startswith("meshnode."):
            _missed.add(name)
        raise KeyError(key)


def _adopt(name: str, value: str) -> None:
    """Sets a variable as if this process had started with it."""
    origins.first_variables[name] = variables.approved[name] = value
    variables.inherited = frozenset({name, *(variables.inherited or ())})
    os.environ[name] = value
    variables.withheld.pop(name, None)


def _reader(frame: FrameType) -> str:
    """Returns the name of the module that is reading os.environ."""
    while True:
        name = str(frame.f_globals.get("__name__"))
        is_wrapper = name.startswith(_CACHE) and frame.f_code.co_name == _CACHE_WRAPPER
        if frame.f_back is None or not (name in _ACCESSORS or is_wrapper):
            return name
        frame = frame.f_back
