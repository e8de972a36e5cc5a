"""Decides which globals of the main module a worker needs, and how each one gets there.

A worker cannot import the main module, and running it again would repeat the program's work. So a
call names a bundle: the globals that it uses, and those that they use in turn. A global is sent in
the first of these ways that applies:

1. As a reference, if it belongs to another module (see imported).
2. As a snapshot of its value (see snapshots).
3. As the statements that create it (see recipes).

Otherwise the worker gets the reason, which it reports if the global is ever used. A redefined
function or class is sent again. Other globals are sent once, so that an initializer can set them.
"""

from __future__ import annotations

import dis
import itertools
import marshal
import pickle
import re
import sys
import threading
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from . import blob_cache, imported, recipes, unpickling, usage, values
from .blob_store import store
from .blobs import Blob
from .messages import carrier_of
from .parcels import Parcel, Writer
from .snapshots import ClassFirstError, NotNeededError, Snapshots
from .standard import RefusedError
from .unpickling import BUNDLE, INTRINSIC, MAIN, Bundle, Definition
from .values import CODE_TYPES, Call, Packer, Reducer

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
    here: bool  # whether only this machine can load it
    blobs: Sequence[Blob] = ()  # its large parts, which must stay alive too


class _Entry(NamedTuple):
    value: Any
    definition: Definition
    uses: tuple[str, ...] = ()  # of its recipe
    provisional: bool = False  # whether it was left out only because it might not be needed


class Definitions:
    """The definitions that a program has prepared for one set of workers.

    single_use says that there is only one worker. With replace, all globals replace the versions
    that the workers received from an earlier instance. With apart, the large parts of values and
    globals become blobs, which the workers fetch from this process.
    """

    def __init__(
        self, single_use: bool = False, reducer: Reducer = None, replace: bool = False, apart: bool = False
    ) -> None:
        self._snapshots = Snapshots(single_use, reducer, store.add if apart else None)
        self._replace = replace
        self._lock = threading.RLock()
        self._entries: dict[str, _Entry] = {}
        self._defining: set[str] = set()
        self._cache: dict[Any, tuple[int, bool]] = {}
        self._bundles: dict[int, Bundle] = {}

    def pack(self, value: Any) -> Packed:
        """Pickles a value for unpickling.unpack, and takes snapshots of the globals that it uses."""
        writer = Writer(self._snapshots.keep)
        packer = Packer(writer, carrier_of, self._snapshots.single_use, None, self._snapshots.reducer, writer.buffer)
        blobs: list[Blob] = []
        packer.blobs = blobs if self._snapshots.keep else None
        packer.dump(value)
        data = writer.finish()
        if not isinstance(data, bytes):
            blobs += data.references()
            data = pickle.dumps(Call(blob_cache.load, data), pickle.HIGHEST_PROTOCOL)
        number, here = 0, False
        if packer.uses or packer.dynamic:
            key = tuple(packer.uses), packer.dynamic, values.generation()
            with self._lock:
                if key not in self._cache:
                    number = next(_numbers)
                    self._bundles[number], here = self._collect(packer.uses, packer.dynamic)
                    self._cache[key] = number, here
                number, here = self._cache[key]
        return Packed(BUNDLE.pack(number) + data, packer.held, packer.here or here, blobs)

    def bundle(self, number: int) -> Bundle | None:
        return self._bundles.get(number)

    def snapshot(self, number: int) -> bytes | Parcel | None:
        found = self._snapshots.taken.get(number)
        return None if found is None else found.data

    def snapshots(self) -> dict[int, bytes | Parcel]:
        """Returns all snapshots that have been taken, by number."""
        return {number: snapshot.data for number, snapshot in self._snapshots.taken.items()}

    def define(self, names: Iterable[str]) -> Bundle:
        """Returns a bundle for globals that a worker found it needs."""
        # If this process is a worker too, hasattr fetches the global from its own program.
        present = [name for name in names if name not in INTRINSIC and hasattr(sys.modules[MAIN], name)]
        with self._lock:
            return self._collect(present, False)[0] if present else Bundle([], frozenset(), {})

    @property
    def held(self) -> list[Any]:
        """The pipes and shared objects that are reachable from the globals sent so far."""
        return self._snapshots.held

    def release(self) -> None:
        """Drops the pipes, shared objects and blobs that were kept for workers."""
        taken = self._snapshots.taken
        for number, snapshot in list(taken.items()):
            if isinstance(snapshot.data, Parcel):
                taken[number] = snapshot._replace(data=Parcel(b"", [], []))
        self._snapshots.held.clear()

    def _collect(self, names: Iterable[str], dynamic: bool) -> tuple[Bundle, bool]:
        main = vars(sys.modules[MAIN]).copy()
        self._snapshots.homes = imported.from_own_modules()
        found: dict[str, _Entry] = {}
        reached: set[int] = set()
        dynamic = self._reach(main, list(names), False, found, reached) or dynamic
        required = set(found)
        here = any(self._snapshots.taken[number].here for number in reached)
        extra = [relative for name in found for relative in _family(main, main[name])]
        if dynamic:
            extra += [name for name in main if name not in INTRINSIC and not _INTERACTIVE.fullmatch(name)]
        self._reach(main, extra, True, found, reached)
        # Functions and classes come first, because loading data may call them.
        order = sorted((name for name in main if name in found), key=lambda name: not _is_code(main[name]))
        taken = self._snapshots.taken
        small = {n: data for n in reached if isinstance(data := taken[n].data, bytes) and len(data) <= INLINE}
        return Bundle([found[name].definition for name in order], frozenset(found) - required, small), here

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
            numbers = [entry.definition.snapshot] if entry.definition.snapshot else []
            while numbers:
                number = numbers.pop()
                if number not in reached:
                    reached.add(number)
                    snapshot = self._snapshots.taken[number]
                    names += snapshot.uses
                    numbers += snapshot.refers
                    dynamic = dynamic or snapshot.dynamic
        return dynamic

    def _entry(self, main: dict[str, Any], name: str, optional: bool) -> _Entry:
        value, known = main[name], self._entries.get(name)
        settled = known is not None and (optional or not known.provisional)
        if known is not None and settled and (known.value is value or not _is_code(known.value)):
            return known
        self._defining.add(name)
        try:
            # Workers must create related classes in the program's order, which __subclasses__ shows.
            for relative in itertools.takewhile(lambda other: other != name, _family(main, value)):
                if relative not in self._defining and relative not in self._entries:
                    self._entry(main, relative, True)
            replaces = self._replace or known is not None or _is_code(value)
            entry = self._entries[name] = self._describe(main, Definition(name, replaces), optional)
        finally:
            self._defining.discard(name)
        if entry.definition.recipe:
            self._snapshots.recreated.add(name)
        else:
            self._snapshots.recreated.discard(name)
        return entry

    def _describe(self, main: dict[str, Any], blank: Definition, optional: bool) -> _Entry:
        name, value = blank.name, main[blank.name]
        if imported.is_generator(value) and recipes.is_unseeded(name):
            entry = _from_recipe(value, blank)  # a copy would repeat its numbers in every worker
            if entry is not None:
                return entry
        try:
            return _Entry(value, blank._replace(snapshot=self._take(main, value, optional)))
        except (NotNeededError, RefusedError) as e:
            return _Entry(value, blank._replace(fault=str(e)), provisional=isinstance(e, NotNeededError))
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


def _from_recipe(value: Any, blank: Definition) -> _Entry | None:
    inherited = unpickling.received.versions.get(blank.name)
    code = marshal.loads(inherited.recipe) if inherited and inherited.recipe else recipes.recipe(blank.name)
    if code is None:
        return None
    values.sent_files.add(code.co_filename)
    own = {i.argval for i in dis.get_instructions(code) if i.opname == "STORE_NAME"}
    uses = tuple(name for name in usage.of(code).globals if name not in own and name not in INTRINSIC)
    return _Entry(value, blank._replace(recipe=marshal.dumps(code)), uses)


def _is_code(value: Any) -> bool:
    return issubclass(type(value), CODE_TYPES)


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
