"""Gives a worker its program's variables, and reports the lookups of those that were withheld."""

from __future__ import annotations

import contextlib
import os
import sys
from types import FrameType
from typing import Any, NoReturn

from .._packages import modules
from .._pickling import origins
from .._system import variables
from .._wire.link import Link, LinkClosedError
from .._wire.welcome import Welcome

# The modules between a reader and the data of os.environ.
_ACCESSORS = ("os", "collections.abc", "_collections_abc", "meshnode._cache.file_reads", __name__)


def apply(link: Link, welcome: Welcome) -> None:
    """Sets the variables of a worker on another machine. One on the program's machine has them all already."""
    variables.inherit(welcome.variables, filtered=welcome.local is None)
    if welcome.local is not None:
        return
    os.environ.update(welcome.variables)
    origins.first_variables.update(welcome.variables)  # they must not pass for changes
    variables.withheld.update({name: kind for name, kind in welcome.withheld.items() if name not in os.environ})
    if variables.withheld:
        text: Any = os.environ
        binary: Any = os.environb
        text._data = binary._data = _Watched(text._data, link)


class _Watched(dict[bytes, bytes]):
    """The data of os.environ. Only a lookup that fails costs more than in a dict."""

    def __init__(self, data: dict[bytes, bytes], link: Link) -> None:
        super().__init__(data)
        self._link = link
        self._unreported = {os.fsencode(name): kind for name, kind in variables.withheld.items()}

    def __missing__(self, name: bytes) -> NoReturn:
        kind = self._unreported.get(name)
        # Libraries look for many variables that describe a machine, and do well without them.
        if kind is not None and (kind == variables.CREDENTIAL or _is_programs(sys._getframe())):
            self._unreported.pop(name, None)
            with contextlib.suppress(OSError, LinkClosedError):  # the program has exited
                self._link.post("variable_missed", os.fsdecode(name), kind)
        raise KeyError(name)


def _is_programs(frame: FrameType) -> bool:
    """Reports whether the program's own code is reading os.environ."""
    while frame.f_back is not None and frame.f_globals.get("__name__") in _ACCESSORS:
        frame = frame.f_back
    name = str(frame.f_globals.get("__name__"))
    return name == "__main__" or modules.is_own(sys.modules.get(name))
