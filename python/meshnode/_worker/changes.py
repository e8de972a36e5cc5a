"""Makes a worker's variables and modules those of the program's version that a call names (see versions)."""

from __future__ import annotations

import contextlib
import copy
import functools
import importlib
import os
import pickle
import sys
from collections.abc import Hashable, Iterator
from typing import Any

from .._pickling import fingerprints, imported, origins
from .._pickling.unpickling import MAIN, Attribute, Changes, received
from .._system.output import report_once

_Key = tuple[str, str]  # a module and an attribute


class Follower:
    """Applies changes, and undoes them for a call of an earlier version. What an initializer has set stays."""

    def __init__(self) -> None:
        self.changes = Changes(0, {}, {}, {}, ())
        self._pinned: set[Hashable] = set()
        self._variables: dict[str, str | None] = {}  # the values that changes have replaced
        self._applied: dict[_Key, tuple[Attribute, Any]] = {}  # each with the value that it has replaced
        self._depth = 0  # of imports

    def apply(self, changes: Changes) -> None:
        before, self.changes = self.changes, changes
        for name in before.variables.keys() | changes.variables.keys():
            original = self._variables.setdefault(name, os.environ.get(name))
            value = changes.variables.get(name, original)
            if name in self._pinned or (name in before.variables and before.variables[name] == value):
                continue
            origins.first_variables.pop(name, None)  # this worker's own workers need it too
            if value is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = value
        with self.importing():
            for name, digest in changes.sources.items():
                if (origin := origins.known.get(name)) and origin.digest != digest and name in sys.modules:
                    self._applied = {key: found for key, found in self._applied.items() if key[0] != name}
                    importlib.reload(sys.modules[name])

    @contextlib.contextmanager
    def importing(self, name: str = "") -> Iterator[None]:
        """Sets the changed attributes after the outermost import, since programs change them after their imports."""
        self._depth += 1
        repeated = self._depth == 1 and name in self.changes.sources  # the program has run this import too
        marks = {key: origins.mark(_get(key)) for key in self._applied} if repeated else {}
        try:
            yield
            if self._depth == 1:
                # The program's value already has what an import adds to a registry.
                self._set_attributes({key for key, mark in marks.items() if origins.mark(_get(key)) != mark})
        finally:
            self._depth -= 1

    @contextlib.contextmanager
    def pinning(self) -> Iterator[None]:
        """Protects what the block sets from later changes of the program."""
        before = _state()
        yield
        after = _state()
        loaded = {(MAIN, name) for name in received.versions} - before.keys()  # on demand, and not by the block
        changed = {key for key in after.keys() | before.keys() if before.get(key) != after.get(key)} - loaded
        self._pinned |= {key for key in changed if key in before or key not in self._applied}
        received.pinned = {key[1] for key in changed if isinstance(key, tuple) and key[0] == MAIN}

    def _set_attributes(self, again: set[_Key]) -> None:
        wanted = self.changes.attributes
        for key in self._applied.keys() - wanted.keys() - self._pinned:
            attribute, original = self._applied.pop(key)
            _set(key, original, attribute.in_place)
        while waiting := [k for k in wanted if k[0] in origins.known and (k in again or self._is_outdated(k))]:
            for key in waiting:  # unpickling may import further modules
                again.discard(key)
                self._load(key, wanted[key])

    def _is_outdated(self, key: _Key) -> bool:
        return key not in self._applied or self._applied[key][0] != self.changes.attributes[key]

    def _load(self, key: _Key, attribute: Attribute) -> None:
        current = _get(key)
        original = (
            self._applied[key][1] if key in self._applied else copy.copy(current) if attribute.in_place else current
        )
        self._applied[key] = attribute, original
        try:
            if key not in self._pinned:
                _set(key, pickle.loads(attribute.data) if attribute.data else origins.ABSENT, attribute.in_place)
        except Exception as e:
            report_once(key, f"warning: a worker cannot take on the program's change to {'.'.join(key)}: {e!r}")


def _owner(key: _Key) -> tuple[Any, str]:
    *path, name = key[1].split(".")
    return functools.reduce(lambda owner, part: getattr(owner, part, None), path, sys.modules.get(key[0])), name


def _get(key: _Key) -> Any:
    owner, name = _owner(key)
    return getattr(owner, "__dict__", {}).get(name, origins.ABSENT)


def _set(key: _Key, value: Any, in_place: bool) -> None:
    if value is origins.ABSENT:
        with contextlib.suppress(AttributeError):
            delattr(*_owner(key))
    elif not (in_place and imported.overwrite(_get(key), value)):
        setattr(*_owner(key), value)


def _state() -> dict[Hashable, Any]:
    """Returns a summary of each variable, global and changed attribute."""
    values = {(MAIN, name): value for name, value in vars(sys.modules[MAIN]).items() if name != "__builtins__"}
    values.update(((m, name), value) for m, origin in list(origins.known.items()) for name, value in origin.changed())
    state: dict[Hashable, Any] = {key: (id(v), fingerprints.of(v, libraries=False)) for key, v in values.items()}
    return state | dict[Hashable, Any](os.environ.items())


follower = Follower()
