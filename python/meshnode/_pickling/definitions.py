"""Decides which globals of the main module a worker needs, and how each one gets there.

A worker cannot import the main module, and running it again would repeat the program's work. So a
call names a bundle: the globals that it uses, and those that they use in turn. A global is sent in
the first of these ways that applies:

1. As a reference, if it belongs to another module (see imported).
2. As a snapshot of its value (see snapshots).
3. As the statements that create it (see recipes).

Otherwise the worker gets the reason, which it reports if the global is ever used. A global that the
program rebinds or changes is sent again, so each call sees the version of its own time (see versions).
"""

from __future__ import annotations

import dis
import functools
import itertools
import marshal
import pickle
import re
import sys
import threading
import types
import weakref
from collections.abc import Container, Iterable, Sequence
from typing import Any, NamedTuple

from .._system.output import report_once
from . import blob_cache, constants, fingerprints, imported, lazy_imports, recipes, unpickling, usage, values, versions
from .baselines import Baseline
from .blob_store import store
from .blobs import Blob
from .messages import resource_reducer_for
from .snapshots import ClassFirstError, NotNeededError, Snapshots
from .split_pickles import SplitPickle, Writer
from .standard import RefusedError
from .unpickling import BUNDLE, INTRINSIC, MAIN, Bundle, Changes, Definition
from .values import Call, Packer, Reducer, is_code
from .versions import Version

# Smaller snapshots travel with their bundle. A worker requests a larger one if it lacks it.
INLINE = 16 << 10

# The largest global that is sent only because code might look it up by a string.
MAX_OPTIONAL = 8 << 20

# IPython's history and helpers.
_INTERACTIVE = re.compile(r"_+|_i*\d*|_[iod]h|In|Out|exit|quit|get_ipython|open|__builtin__")

_numbers = itertools.count(1)


class Packed(NamedTuple):
    """A pickled value."""

    data: bytes
    held: list[Any]  # must stay alive until the receiver is done with the value
    here: str  # see PicklerState
    blobs: Sequence[Blob] = ()  # its large parts, which must stay alive too
    prepared: object = None  # and so must its bundle


class _Entry(NamedTuple):
    value: Any
    definition: Definition
    uses: tuple[str, ...] = ()  # of its recipe
    provisional: bool = False  # whether it was left out only because it might not be needed
    baseline: Baseline | None = None  # if changes inside it are watched


class _Prepared:
    """A bundle. Its snapshots are kept as long as this object."""

    def __init__(self, bundle: Bundle, here: str, snapshots: set[int]) -> None:
        self.number = next(_numbers)
        self.bundle, self.here, self.snapshots = bundle, here, snapshots
        self.names = frozenset(definition.name for definition in bundle.definitions)
        self.extended: dict[Any, _Prepared | None] = {}  # with more globals; None if it has them already


# The value of an entry whose global has changed since.
_OUTDATED = object()


class Definitions:
    """The definitions that a program has prepared for one set of workers.

    single_use says that there is only one worker. With replace, all globals replace the versions
    that the workers received from an earlier instance. With apart, the large parts of values and
    globals become blobs, which the workers fetch from this process. secrets names the variables that the
    workers get from their node, and never from the program.
    """

    def __init__(
        self,
        single_use: bool = False,
        reducer: Reducer = None,
        replace: bool = False,
        apart: bool = False,
        secrets: Container[str] = (),
    ) -> None:
        self._snapshots = Snapshots(single_use, reducer, store.add if apart else None)
        self._replace = replace
        self._secrets = secrets
        self._lock = threading.RLock()
        self._entries: dict[str, _Entry] = {}
        self._defining: set[str] = set()
        self._cache: dict[Any, _Prepared] = {}  # those of the latest version
        self._bundles: weakref.WeakValueDictionary[int, _Prepared] = weakref.WeakValueDictionary()
        self._version = 0  # the latest that was compared with the entries
        self._unsearched: set[str] = set()  # the entries that were not searched for changes in place in that version
        self._state: Any = None  # what else the cache depends on
        self._mutated: dict[str, bool] = {}  # whether the last change of each global was in place
        self._follows = False  # whether changed globals are being described again

    def anchor(self, function: Any) -> Version:
        """Returns the present version, with snapshots of the globals that a function uses.

        A call may be pickled later, when the program has already changed those in place for its next one.
        """
        version, function = versions.current(), _function_of(function)
        if type(function) is not types.FunctionType or function.__globals__ is not vars(sys.modules[MAIN]):
            return version
        name = values.name_in_main(function).partition(".")[0]
        names = (name,) if name else tuple(n for n in usage.of(function.__code__).globals if n not in INTRINSIC)
        return Version(*version[:-1], self._prepare(names, False, version)) if names else version

    def pack(self, value: Any, version: Version | None = None, is_inherited: bool = False) -> Packed:
        """Pickles a value for unpickling.unpack, and takes snapshots of the globals that it uses.

        is_inherited says that multiprocessing would pass the value by forking, as it does an initializer's arguments.
        """
        version = version or versions.current()
        writer = Writer(self._snapshots.keep)
        packer = Packer(
            writer, resource_reducer_for, self._snapshots.single_use, None, self._snapshots.reducer, writer.buffer
        )
        blobs: list[Blob] = []
        packer.blobs = blobs if self._snapshots.keep else None
        packer.is_inherited = packer.maps_memory = is_inherited
        packer.dump(value)
        data = writer.finish()
        if not isinstance(data, bytes):
            blobs += data.references()
            data = pickle.dumps(Call(blob_cache.load, data), pickle.HIGHEST_PROTOCOL)
        if not ((uses := packer.present_uses()) or packer.dynamic or version.changes.number):
            return Packed(BUNDLE.pack(0) + data, packer.held, packer.here, blobs)
        prepare = self._extend if version.anchor else self._prepare
        found = prepare(uses, packer.dynamic, version)
        return Packed(BUNDLE.pack(found.number) + data, packer.held, packer.here or found.here, blobs, found)

    def bundle(self, number: int, known: int = 0) -> Bundle | None:
        """Returns a bundle for a worker that has the changes with the number known, which are then left out."""
        if (found := self._bundles.get(number)) is None:
            return None
        changes = found.bundle.changes
        changes = Changes(known, {}, {}, {}, ()) if changes is not None and changes.number == known else changes
        return found.bundle._replace(changes=changes, alive=frozenset(self._snapshots.taken))

    def snapshot(self, number: int) -> bytes | SplitPickle | None:
        found = self._snapshots.taken.get(number)
        return None if found is None else found.data

    def snapshots(self) -> dict[int, bytes | SplitPickle]:
        """Returns all snapshots that have been taken, by number."""
        return {number: snapshot.data for number, snapshot in self._snapshots.taken.items()}

    def define(self, names: Iterable[str]) -> Bundle:
        """Returns a bundle for globals that a worker found it needs."""
        # If this process is a worker too, hasattr fetches the global from its own program.
        present = [name for name in names if name not in INTRINSIC and hasattr(sys.modules[MAIN], name)]
        with self._lock:
            return self._collect(vars(sys.modules[MAIN]).copy(), present, False).bundle

    @property
    def data(self) -> dict[str, Any]:
        """The globals that were copied, other than code."""
        entries = self._entries.copy().items()
        return {name: e.value for name, e in entries if e.definition.snapshot and not is_code(e.value)}

    @property
    def held(self) -> list[Any]:
        """The pipes and shared objects that are reachable from the globals sent so far."""
        return self._snapshots.held

    def forget(self) -> None:
        """Makes later calls replace the workers' globals, whether or not they changed.

        What the initializer has set stays, and so do a task's changes to an object imported from the program's modules.
        """
        with self._lock:
            for record in (self._entries, self._cache, self._snapshots.objects, self._snapshots.recreated):
                record.clear()
            self._unsearched.clear()

    def release(self) -> None:
        """Drops the pipes, shared objects and blobs that were kept for workers."""
        for name, entry in self._entries.copy().items():
            self._entries[name] = entry._replace(baseline=None)
        taken = self._snapshots.taken
        for number, snapshot in list(taken.items()):
            if isinstance(snapshot.data, SplitPickle):
                taken[number] = snapshot._replace(data=SplitPickle(b"", [], []))
        self._snapshots.held.clear()

    def _prepare(self, uses: tuple[str, ...], dynamic: bool, version: Version) -> _Prepared:
        with self._lock:
            if version.number != self._version:
                self._compare(version)
            if cached := self._cache.get((uses, dynamic)):
                self._search(self._unsearched & cached.names)
            if (uses, dynamic) not in self._cache:
                self._search(set(self._unsearched))  # a new snapshot may refer to the objects of any other
                self._follows = True
                try:
                    found = self._collect(version.main(), [*uses, *version.changes.uses], dynamic)
                finally:
                    self._follows = False
                variables = {k: v for k, v in version.changes.variables.items() if k not in self._secrets}
                found.bundle = found.bundle._replace(changes=version.changes._replace(variables=variables))
                self._cache[uses, dynamic] = self._bundles[found.number] = found
                self._drop_unused()
            return self._cache[uses, dynamic]

    def _extend(self, uses: tuple[str, ...], dynamic: bool, version: Version) -> _Prepared:
        """Is like _prepare, but takes what it can from the version's anchor."""
        anchor: _Prepared = version.anchor
        if (uses, dynamic) not in anchor.extended:
            early, merged = {d.name: d for d in anchor.bundle.definitions}, None
            if dynamic or not early.keys() >= set(uses):
                late = self._prepare(uses, dynamic, version)
                bundle = late.bundle._replace(
                    definitions=[early.get(d.name, d) for d in late.bundle.definitions],
                    snapshots={**late.bundle.snapshots, **anchor.bundle.snapshots},
                )
                merged = _Prepared(bundle, late.here or anchor.here, late.snapshots | anchor.snapshots)
                self._bundles[merged.number] = merged
            anchor.extended[uses, dynamic] = merged
        return anchor.extended[uses, dynamic] or anchor

    def _compare(self, version: Version) -> None:
        """Takes on a version, and marks the entries whose globals it has rebound."""
        rebound = []
        self._unsearched = set()
        for name, entry in self._entries.items():  # this runs for every call
            if entry.value is not _OUTDATED and version.is_rebound(name, entry.value) and not is_code(entry.value):
                rebound.append(name)
            elif entry.baseline:
                self._unsearched.add(name)
        if rebound:
            self._outdate(rebound, in_place=False)
        state = version.base.generation, version.changes.number
        if state != self._state:
            self._cache.clear()
        self._version, self._state = version.number, state

    def _search(self, names: set[str]) -> None:
        """Marks those of some entries whose values have changed in place."""
        mutated = []
        for name in names:
            baseline = self._entries[name].baseline
            if baseline and baseline.has_changed():
                mutated.append(name)
        self._unsearched -= names
        if mutated:
            self._outdate(mutated, in_place=True)

    def _outdate(self, names: list[str], in_place: bool) -> None:
        """Makes later bundles take new snapshots of some globals."""
        entries = self._entries
        self._mutated.update(dict.fromkeys(names, in_place))
        numbers = set().union(*(self._snapshots.reachable(entries[n].definition.snapshot) for n in names))
        numbers -= {e.definition.snapshot for n, e in entries.items() if n not in names and e.value is not _OUTDATED}
        self._snapshots.disown(numbers, {id(entries[name].value) for name in names})
        entries.update({name: entries[name]._replace(value=_OUTDATED, baseline=None) for name in names})
        self._cache.clear()

    def _drop_unused(self) -> None:
        """Frees the snapshots of replaced globals, unless a pending call needs them."""
        used = set().union(*(found.snapshots for found in list(self._bundles.values())))
        for entry in self._entries.values():
            if entry.definition.snapshot not in used:
                used |= self._snapshots.reachable(entry.definition.snapshot)
        if len(used) < len(self._snapshots.taken):
            self._snapshots.retain(used)

    def _collect(self, main: dict[str, Any], names: Iterable[str], dynamic: bool) -> _Prepared:
        self._snapshots.homes = imported.from_own_modules()
        found: dict[str, _Entry] = {}
        reached: set[int] = set()
        dynamic = self._reach(main, list(names), False, found, reached) or dynamic
        required = set(found)
        here = max((self._snapshots.taken[number].here for number in reached), default="")
        extra = [relative for name in found for relative in _family(main, main[name])]
        if dynamic:
            extra += [name for name in main if name not in INTRINSIC and not _INTERACTIVE.fullmatch(name)]
        self._reach(main, extra, True, found, reached)
        # Functions and classes come first, because loading data may call them.
        order = sorted((name for name in main if name in found), key=lambda name: not is_code(main[name]))
        taken = self._snapshots.taken
        small = {n: data for n in reached if isinstance(data := taken[n].data, bytes) and len(data) <= INLINE}
        homes = frozenset(self._snapshots.homes.values())
        bundle = Bundle([found[name].definition for name in order], frozenset(found) - required, small, homes)
        return _Prepared(bundle, here, reached)

    def _reach(
        self, main: dict[str, Any], names: list[str], optional: bool, found: dict[str, _Entry], reached: set[int]
    ) -> bool:
        """Adds names and all that they use to found. Reports whether any of their code is dynamic."""
        dynamic = False
        while names:
            name = names.pop()
            if name in found or name not in main:
                continue
            entry = found[name] = self._entry(main, name, optional)
            names += entry.uses
            for number in self._snapshots.reachable(entry.definition.snapshot) - reached:
                reached.add(number)
                names += self._snapshots.taken[number].uses
                dynamic = dynamic or self._snapshots.taken[number].dynamic
        return dynamic

    def _entry(self, main: dict[str, Any], name: str, optional: bool) -> _Entry:
        if type(main[name]) is lazy_imports.TYPE:
            self._bind_if_loaded(main, name)
        value, known = main[name], self._entries.get(name)
        settled = known is not None and (optional or not known.provisional)
        changed = known is not None and known.value is _OUTDATED and self._follows
        if known is not None and settled and not changed:
            redefined = known.value is not value and is_code(known.value)
            if not redefined:
                return known
        self._defining.add(name)
        try:
            # Workers must create related classes in the program's order, which __subclasses__ shows.
            for relative in itertools.takewhile(lambda other: other != name, _family(main, value)):
                if relative not in self._defining and relative not in self._entries:
                    self._entry(main, relative, True)
            rebinds = known is not None or is_code(value)
            replaces = self._replace or (rebinds and not changed)
            yields = changed and (self._mutated[name] or _is_self_assigned(main, name))
            entry = self._describe(main, Definition(name, replaces, yields=yields), optional)
        finally:
            self._defining.discard(name)
        keeps_earlier = changed and entry.definition.fault and not optional
        if keeps_earlier and known is not None and not known.definition.fault:
            text = f"warning: workers keep the earlier value of {name}, because the new one cannot be sent"
            report_once(("global", name), f"{text} ({entry.definition.fault})")
            entry = _Entry(value, known.definition, known.uses)
        elif entry.definition.snapshot and not (self._replace or self._snapshots.single_use):
            entry = entry._replace(baseline=self._baseline(name, value))
        self._entries[name] = entry
        if entry.definition.recipe:
            self._snapshots.recreated.add(name)
        else:
            self._snapshots.recreated.discard(name)
        return entry

    def _bind_if_loaded(self, main: dict[str, Any], name: str) -> None:
        """Makes a lazy import whose module is loaded like any other imported object."""
        lazy_imports.bind_loaded(main, [name])
        if type(main[name]) is not lazy_imports.TYPE:
            lazy_imports.bind_loaded(vars(sys.modules[MAIN]), [name])
            self._snapshots.homes = imported.from_own_modules()

    def _baseline(self, name: str, value: Any) -> Baseline | None:
        """Returns the baseline of a global, or None if changes inside it are not watched."""
        if not _is_mutable(value):
            return None
        reducer = self._snapshots.reducer
        mark = fingerprints.against_blobs(value, self._snapshots.keep, reducer)
        if mark is None:
            return None
        return Baseline(name, value, mark, functools.partial(fingerprints.again, mark, reducer))

    def _describe(self, main: dict[str, Any], blank: Definition, optional: bool) -> _Entry:
        name, value = blank.name, main[blank.name]
        if imported.is_generator(value) and recipes.is_unseeded(name):
            entry = _from_recipe(value, blank)  # a copy would repeat its numbers in every worker
            if entry is not None:
                return entry
        try:
            return _Entry(value, blank._replace(snapshot=self._take(main, value, optional)))
        except (NotNeededError, fingerprints.TooLargeError) as e:
            return _Entry(value, blank._replace(fault=f"{e} and no function uses it by name"), provisional=True)
        except RefusedError as e:
            return _Entry(value, blank._replace(fault=str(e)))
        except Exception as e:
            failed = _Entry(value, blank._replace(fault=f"{type(e).__name__}: {e}"), provisional=optional)
        home = imported.find(value)
        if home is not None:
            return _Entry(value, blank._replace(snapshot=self._take(main, Call(unpickling.in_module, *home), False)))
        return failed if optional else _from_recipe(value, blank) or failed

    def _take(self, main: dict[str, Any], value: Any, optional: bool) -> int:
        attempted: set[str] = set()

        def undefined(name: str) -> bool:
            if isinstance(value, type) or name in attempted or name in self._defining:
                return False
            known = self._entries.get(name)
            return isinstance(main.get(name), type) and (
                not known or known.provisional or known.value is not main[name]
            )

        while True:
            try:
                return self._snapshots.take(value, MAX_OPTIONAL if optional else None, undefined)
            except ClassFirstError as e:
                attempted.add(e.name)
                self._entry(main, e.name, optional)


def _function_of(target: Any) -> Any:
    """Returns the function that a partial, a method or a callable object runs."""
    if type(target) is functools.partial:
        target = target.func
    if type(target) is types.MethodType:
        return target.__func__
    if type(target).__module__ == MAIN and callable(target):
        return type(target).__call__
    return target


def _is_mutable(value: Any) -> bool:
    """Reports whether the program may change a value in place."""
    kind = type(value)
    if issubclass(kind, type) and value.__module__ != MAIN:
        return False
    if issubclass(kind, (*fingerprints.IMMUTABLE, usage.CACHED, types.BuiltinFunctionType)):
        return False
    return not constants.includes(value)


def _is_self_assigned(main: dict[str, Any], name: str) -> bool:
    """Reports whether a function may have assigned a global, as each process does with a counter or a lazy value."""
    functions = (f for f in main.values() if type(f) is types.FunctionType and name in f.__code__.co_names)
    return not fingerprints.is_blank(main[name]) and any(name in usage.assigned(f.__code__) for f in functions)


def _from_recipe(value: Any, blank: Definition) -> _Entry | None:
    inherited = unpickling.received.versions.get(blank.name)
    code = marshal.loads(inherited.recipe) if inherited and inherited.recipe else recipes.recipe(blank.name)
    if code is None:
        return None
    values.sent_files.add(code.co_filename)
    own = {i.argval for i in dis.get_instructions(code) if i.opname == "STORE_NAME"}
    uses = tuple(name for name in usage.of(code).globals if name not in own and name not in INTRINSIC)
    return _Entry(value, blank._replace(recipe=marshal.dumps(code)), uses)


def _family(main: dict[str, Any], value: Any) -> list[str]:
    """Returns the names of the classes that share a base in the main module with a class, in order."""
    if not issubclass(type(value), type):
        return []
    bases = {id(base) for base in value.__mro__ if base.__module__ == MAIN}
    return [
        name
        for name, other in main.items()
        if bases and issubclass(type(other), type) and not bases.isdisjoint(map(id, other.__mro__))
    ]
