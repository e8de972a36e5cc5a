"""The state of the program at the moment of a call, which the worker that runs the call takes on.

A version has the bindings of the main module's globals (see definitions), and what the program has changed
since it started: variables, the source of its own modules, and their attributes (see origins). The
variables include credentials, which _caller.variables removes before a version leaves this machine.
"""

from __future__ import annotations

import io
import itertools
import operator
import os
import sys
import threading
import types
import weakref
from typing import Any, NamedTuple

from .._packages import modules
from .._system import search_time, variables
from .._system.output import report_once
from . import edits, fingerprints, imported, origins, usage
from .baselines import Baseline
from .messages import resource_reducer_for
from .unpickling import MAIN, Attribute, Changes, Source
from .values import Packer, generation, is_code

# The largest attribute of a module that is sent.
MAX_ATTRIBUTE = 16 << 20

# Queued calls share one copy of the globals until this many have been rebound.
_MAX_REBOUND = 8

# How much of a string is searched for a credential.
_MAX_SECRET = 4096

_PATCHES = search_time.Subject("the modules that autoreload may patch", "use map for many calls")


class _Bindings(dict[str, Any]):
    """A copy of the globals. Only queued calls refer to it, so it delays no finalizer for long."""

    generation: int  # see values.generation; globals that are rebound later do not change it


class Version(NamedTuple):
    number: int
    base: _Bindings
    rebound: dict[str, Any]
    changes: Changes
    anchor: Any = None  # the globals of its function, if Definitions.anchor has pickled them at once

    def main(self) -> dict[str, Any]:
        """Returns the globals of this version, and those that were added since."""
        return {**vars(sys.modules[MAIN]), **self.base, **self.rebound}

    def is_rebound(self, name: str, value: Any) -> bool:
        """Reports whether a global has another value in this version."""
        return value is not (self.rebound[name] if name in self.rebound else self.base.get(name, value))


class _Sent(NamedTuple):
    value: Any
    mark: bytes | None
    attribute: Attribute | None  # None if it cannot be sent
    uses: tuple[str, ...] = ()


class _Tracker:
    def __init__(self) -> None:
        self.lock = threading.RLock()
        self._numbers = itertools.count(1)
        self._base: Any = lambda: None
        self._changes = Changes(0, {}, {}, {}, ())
        self._environ: Any = None  # as last seen
        self._variables: dict[str, str | None] = {}
        self._module_count = 0
        self._origins: list[origins.Origin] = []
        self._views: list[Any] = []  # of their namespaces
        self._values: list[Any] = []  # of the views, as last seen
        self._sent: dict[tuple[str, str], _Sent] = {}
        self._watched: dict[tuple[str, str], Baseline] = {}  # the attributes that can change in place

    def current(self) -> Version:
        with self.lock:
            if self._update_variables() | self._update_modules() or usage.clears != self._changes.clears:
                sent = self._sendable()
                state = (
                    dict(self._variables),
                    {o.module.__name__: Source(o.number, o.digest, origins.autoreloads()) for o in self._origins},
                    {key: found.attribute for key, found in sent.items() if found.attribute is not None},
                    tuple(name for found in sent.values() for name in found.uses),
                    dict(usage.clears),
                )
                if state != self._changes[1:]:
                    self._changes = Changes(next(self._numbers), *state)
            edits.check()
            return Version(next(self._numbers), *self._bindings(), self._changes)

    def _watch(self, marks: dict[tuple[str, str], tuple[Any, bytes | None]]) -> None:
        """Replaces the baselines, given each attribute's value and fingerprint. It keeps those that still apply."""
        earlier, self._watched = self._watched, {}
        for key, (value, mark) in marks.items():
            if key in earlier and earlier[key].value is value and earlier[key].mark == mark:
                self._watched[key] = earlier[key]
            elif mark is not None:
                self._watched[key] = Baseline(".".join(key), value, mark, origins.mark)

    def _sendable(self) -> dict[tuple[str, str], _Sent]:
        """Leaves out all that a module has set itself if a part cannot be sent. The rest may depend on that."""
        lazy = {key: found for key, found in self._sent.items() if key[1] in _self_assigned(key[0])}
        partial = {key[0] for key, found in lazy.items() if found.attribute is None and found.value is not True}
        return {key: found for key, found in self._sent.items() if not (key in lazy and key[0] in partial)}

    def _bindings(self) -> tuple[_Bindings, dict[str, Any]]:
        main, base = _Bindings(vars(sys.modules[MAIN])), self._base()
        if base is not None and list(base) == list(main):
            rebound = dict(itertools.compress(main.items(), map(operator.is_not, main.values(), base.values())))
            if len(rebound) <= _MAX_REBOUND and not any(is_code(main[n]) or is_code(base[n]) for n in rebound):
                return base, rebound
        main.generation = generation(main)
        self._base = weakref.ref(main)
        return main, {}

    def _update_variables(self) -> bool:
        raw = getattr(os.environ, "_data", os.environ)  # comparing the mapping itself would decode it
        if raw == self._environ:
            return False
        self._environ, now = dict(raw), dict(os.environ)
        for name in now.keys() | origins.first_variables.keys() | self._variables.keys():
            value = now.get(name)
            if variables.of_machine(name) or (
                value == origins.first_variables.get(name) and name not in self._variables
            ):
                continue
            if not (value and os.path.isabs(value) and modules.installed(value)):  # a library names its own files
                self._variables[name] = value
        return True

    def _update_modules(self) -> bool:
        if self._module_count != len(sys.modules):
            self._module_count = len(sys.modules)
            origins.discover()
        if not origins.known:
            return False
        if origins.autoreloads():
            search_time.timed(_PATCHES, origins.follow_patches)
        if reloaded := (self._origins != (present := list(origins.known.values()))):
            self._origins = present
            self._views = [namespace.values() for origin in present for namespace in origin.namespaces.values()]
            for origin in present:
                if not origin.exact:
                    origin.estimate()
        before, self._values = self._values, list(itertools.chain.from_iterable(self._views))
        rebound = len(before) != len(self._values) or any(map(operator.is_not, before, self._values))
        if not (reloaded or rebound or any(map(Baseline.has_changed, self._watched.values()))):
            return False
        changed = {(o.module.__name__, name): value for o in present for name, value in o.changed()}
        earlier, marks = self._sent, {key: origins.mark(value) for key, value in changed.items()}
        original = {(o.module.__name__, n): (o.values[n], mark) for o in present for n, mark in o.marks.items()}
        self._watch({**original, **{key: (value, marks[key]) for key, value in changed.items()}})
        self._sent = {}
        for key, value in changed.items():
            same = key in earlier and earlier[key].value is value and earlier[key].mark == marks[key]
            self._sent[key] = earlier[key] if same else _describe(*key, value, marks[key])
            if not same:
                edits.watch(*key, value if self._sent[key].attribute else None, marks[key])
        return reloaded or bool(earlier or changed)


class _AttributePacker(Packer):
    def __init__(self, file: io.BytesIO, module: str, name: str) -> None:
        super().__init__(file, resource_reducer_for)
        self.is_inherited = True
        self._home = module, name
        self._private = name.rpartition(".")[2].startswith("_")

    def reducer_override(self, obj: Any) -> Any:
        if type(obj) is types.FunctionType and (obj.__module__, obj.__qualname__) == self._home:
            return self.by_value(obj)  # the worker has the original under that name
        if self._private and not callable(obj) and not fingerprints.is_plain(obj):
            raise TypeError("it is probably a model or a client that each process creates on first use")
        return super().reducer_override(obj)


def _self_assigned(module: str) -> set[str]:
    return origins.known[module].self_assigned if module in origins.known else set()


def _is_credential(name: str, value: str | bytes) -> bool:
    from .._client import variable_filter  # imported late, since most workers do not need it

    return variable_filter.is_credential_in_code(name.rpartition(".")[2], os.fsdecode(value[:_MAX_SECRET]))


def _withhold(module: str, name: str) -> Attribute | None:
    """Returns what workers get for a credential. They lose the attribute, so that no task uses its default instead."""
    if name[0] == "_" and name in _self_assigned(module):
        return None  # each worker fills this cache by itself
    text = f"note: {module}.{name} is withheld as a credential, and a task that reads it fails"
    report_once(("attribute", module, name), f"{text}: pass it in the call, or set it in an initializer")
    return Attribute(b"", False)


def _describe(module: str, name: str, value: Any, mark: bytes | None) -> _Sent:
    if value is origins.ABSENT:
        return _Sent(value, mark, Attribute(b"", False))
    is_flag = name[0] == "_" and value is True and name not in origins.known[module].settings
    if name in _self_assigned(module) and (imported.is_generator(value) or is_flag):
        return _Sent(value, mark, None)  # each worker must seed its own generator, and do its own setup
    file = fingerprints.Limited(MAX_ATTRIBUTE)
    packer = _AttributePacker(file, module, name)
    try:
        if isinstance(value, (str, bytes)) and value and _is_credential(name, value):
            return _Sent(value, mark, _withhold(module, name))
        packer.dump(value)
        if packer.held or packer.here:
            raise TypeError("it is shared with other processes")
    except Exception as e:
        # A task that uses an attribute that is missing or None fails, and one that has a connection keeps its own.
        original = origins.known[module].values.get(name)
        unnoticed = original is not None and fingerprints.of(original, MAX_ATTRIBUTE) is not None
        unnoticed = unnoticed or isinstance(e, fingerprints.TooLargeError) or bool(packer.held)
        if unnoticed and not name.rpartition(".")[2].startswith("_"):
            text = f"warning: workers do not get the program's change to {module}.{name} ({e})"
            report_once(("attribute", module, name), f"{text}: pass it as an argument, or set it in an initializer")
        return _Sent(value, mark, None)
    in_place = origins.known[module].values.get(name) is value
    yields = in_place
    if not in_place and ("." in name or name in _self_assigned(module)):
        yields = not fingerprints.is_blank(value)
    return _Sent(value, mark, Attribute(file.getvalue(), in_place, yields), tuple(packer.uses))


_tracker = _Tracker()


def current() -> Version:
    """Returns the program's present version."""
    return _tracker.current()


os.register_at_fork(after_in_child=lambda: setattr(_tracker, "lock", threading.RLock()))
