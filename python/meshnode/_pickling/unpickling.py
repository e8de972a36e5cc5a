"""The worker's copy of the program's main module, and the functions that pickles call.

A worker's `__main__` starts empty and receives the definitions that its calls need (see
definitions). This module imports little, because every worker loads it.
"""

from __future__ import annotations

import builtins
import functools
import importlib
import io
import linecache
import marshal
import pickle
import struct
import sys
import threading
import types
from collections.abc import Mapping
from typing import Any, Callable, NamedTuple

from . import blob_cache, fingerprints, lazy_imports, usage

MAIN = "__main__"
BUNDLE = struct.Struct(">Q")  # precedes a call: the number of its bundle, or 0

# Globals that describe the main module itself. They are never sent as definitions.
INTRINSIC = frozenset(
    f"__{name}__"
    for name in ("name", "doc", "file", "cached", "spec", "loader", "package", "path", "builtins", "getattr", "dir")
)

# Identity does not matter for these types, so snapshots do not share their instances.
UNSHARED = frozenset({str, bytes, tuple, frozenset, types.CodeType, pickle.PickleBuffer})


class Exit(BaseException):
    """Raised by a call to make its worker exit with a status instead of replying."""


class Definition(NamedTuple):
    """One global of the program's main module. Exactly one of snapshot, recipe and fault is set."""

    name: str
    replaces: bool  # whether it replaces even a version that the initializer has set
    snapshot: int = 0  # the number of the pickle that holds its value
    recipe: bytes = b""  # marshaled statements that create its value
    fault: str = ""  # why it cannot be sent
    yields: bool = False  # whether a worker whose tasks have changed the earlier version keeps that


class Attribute(NamedTuple):
    """The changed value of an attribute of one of the program's modules."""

    data: bytes  # its pickle; empty if it was deleted
    in_place: bool  # whether the program has changed the object that the import created
    yields: bool = False  # as in Definition


class Source(NamedTuple):
    """One import or reload of one of the program's modules."""

    number: int
    digest: bytes
    in_place: bool  # whether a reload also updates the functions and classes of the earlier import


class Changes(NamedTuple):
    """What the program has changed outside its main module; see versions."""

    number: int  # 0 until there is any
    variables: dict[str, str | None]
    sources: dict[str, Source]  # by module
    attributes: dict[tuple[str, str], Attribute]
    uses: tuple[str, ...]  # the globals that the attributes use
    clears: Mapping[str, int] = {}  # see usage.clears


class Bundle(NamedTuple):
    """The definitions that a value needs, in the order in which to load them."""

    definitions: list[Definition]
    optional: frozenset[str]  # names that the value may not need, so failing to load is no error
    snapshots: dict[int, bytes]  # the small ones; the worker requests the others
    imported: frozenset[tuple[str, str]] = frozenset()  # the attributes of modules that are globals too
    changes: Changes | None = None  # set for a call, which makes the worker follow the program's version
    alive: frozenset[int] | None = None  # if set, the program has dropped all other snapshots


class Received:
    """The definitions that this process has received from its program."""

    def __init__(self) -> None:
        self.ask: Callable[..., Any] | None = None  # sends a request to the program; set in workers
        self.versions: dict[str, Definition] = {}
        self.faults: dict[str, str] = {}
        self.pinned: set[str] = set()  # the globals that the initializer has set
        self.imported: frozenset[tuple[str, str]] = frozenset()  # of all bundles
        # A worker sets these two; see importer.install.
        self.follow: Callable[[Changes], None] = lambda changes: None
        self.update: Callable[..., None] = lambda *state: None
        self.replaying = False  # whether a recipe is running
        self._lock = threading.RLock()
        self._pending: dict[str, Definition] = {}
        self._data: dict[int, bytes] = {}
        self._loaded: dict[int, tuple[Any, dict[int, Any]]] = {}  # each snapshot's value and objects
        self._taken: set[Any] = set()  # the bundles that agree with the present state
        self.changes = 0  # the number of those that this process has taken on
        self._given: dict[str, tuple[Any, bytes | None]] = {}  # each global as it was loaded, with its fingerprint
        self._byproducts: dict[str, Any] = {}

    def take(self, key: Any, *request: Any) -> None:
        """Requests a bundle and loads it, unless that was done under the same key and nothing was replaced since."""
        if self.ask is None or key in self._taken:
            return
        with self._lock:
            bundle: Bundle = self.ask(*request)
            self._data.update((n, data) for n, data in bundle.snapshots.items() if n not in self._loaded)
            self.imported |= bundle.imported
            main = vars(sys.modules[MAIN])
            for d in bundle.definitions:
                follows = d.replaces or (bundle.changes is not None and d.name not in self.pinned)
                differs = self.versions.get(d.name, d) != d
                may_yield = d.yields and d.name in main
                if follows and differs and may_yield:
                    follows = not self._has_changed(d.name, main[d.name])
                if replaced := follows and differs:
                    self._taken.clear()
                if replaced or d.name not in main:
                    self._pending[d.name] = d
            for number in () if bundle.alive is None else self._loaded.keys() - bundle.alive:
                del self._loaded[number]
            if bundle.changes is not None and bundle.changes.number != self.changes:
                self._taken.clear()
                self.changes = -1  # until it has succeeded
                self.follow(bundle.changes)
                self.changes = bundle.changes.number
            for d in bundle.definitions:
                try:
                    self.need(d.name)
                except Exception as e:
                    if d.name not in bundle.optional:
                        raise
                    self.faults[d.name] = f"{type(e).__name__}: {e}"
            if key is not None:
                self._taken.add(key)

    def forget(self) -> None:
        """Drops the loaded snapshots, and makes take load each bundle again. The globals keep their values."""
        with self._lock:
            self._taken.clear()
            self._loaded.clear()

    def need(self, name: str) -> None:
        """Loads a definition that has arrived but is not loaded yet."""
        if name not in self._pending:
            return
        with self._lock:
            d = self._pending.pop(name, None)
            if d is None:
                return
            main = vars(sys.modules[MAIN])
            if d.fault:
                self.faults[name] = d.fault
                main.pop(name, None)  # an earlier version must not be used by mistake
                return
            main[name] = self._create(d)
            if d.recipe:
                from . import memmaps  # most workers do not need this module

                memmaps.watch_recreated(name, main[name])
            self.versions[name], self._given[name] = d, (main[name], _mark(main[name]))
            self.faults.pop(name, None)

    def _has_changed(self, name: str, value: Any) -> bool:
        given, mark = self._given[name]
        return value is not given or _mark(value) != mark

    def _create(self, d: Definition) -> Any:
        while True:
            try:
                return self._replay(d) if d.recipe else self._snapshot(d.snapshot)[0]
            except NameError as e:  # loading ran code that uses a global that comes later
                missing = _missing_name(e)
                if missing not in self._pending:
                    raise
                self.need(missing)

    def _replay(self, d: Definition) -> Any:
        if d.name in self._byproducts:  # an earlier recipe has run its statements
            return self._byproducts.pop(d.name)
        scope = _RecipeScope(d.name)
        outer, self.replaying = self.replaying, True
        try:
            exec(code(d.recipe), vars(sys.modules[MAIN]), scope)
            self._byproducts.update(scope)
            return self._byproducts.pop(d.name)
        except BaseException:
            vars(sys.modules[MAIN]).pop(d.name, None)
            raise
        finally:
            self.replaying = outer

    def _snapshot(self, number: int) -> tuple[Any, dict[int, Any]]:
        if number not in self._loaded:
            assert self.ask is not None
            data = self._data.pop(number, None) or self.ask("snapshot", number)
            if isinstance(data, bytes):
                unpickler = _Unpickler(io.BytesIO(data))
            else:
                split = blob_cache.fetch(data)
                unpickler = _Unpickler(split.open(), buffers=split.buffers)
            value = unpickler.load()
            memo = unpickler.memo.copy()
            self._loaded[number] = value, {i: obj for i, obj in memo.items() if type(obj) not in UNSHARED}
        return self._loaded[number]

    def shared(self, number: int, index: int | None) -> Any:
        """Returns an object of a snapshot, or its whole value if index is None."""
        value, objects = self._snapshot(number)
        return value if index is None else objects[index]

    def explain(self, name: str) -> str:
        return f"the calling program defines {name}, but it cannot be sent to a worker ({self.faults[name]})"


received = Received()


def _mark(value: Any) -> bytes | None:
    return None if issubclass(type(value), fingerprints.IMMUTABLE) else fingerprints.of(value, sampled=True)


class _Unpickler(pickle.Unpickler):
    def persistent_load(self, pid: Any) -> Any:
        return received.shared(*pid) if type(pid) is list else pid[0]


class _RecipeScope(dict[str, Any]):
    """The variables of a recipe. Only the one that it defines becomes a global."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __setitem__(self, name: str, value: Any) -> None:
        super().__setitem__(name, value)
        if name == self._name:
            vars(sys.modules[MAIN])[name] = value


class Main(types.ModuleType):
    """A worker's `__main__`. It fetches a missing attribute, such as a class that pickle.load needs."""

    def __getattr__(self, name: str) -> Any:
        if name not in INTRINSIC:
            received.take(None, "define", [name])
        if name in vars(self):
            return lazy_imports.resolved(vars(self)[name])
        if name in received.faults:
            raise AttributeError(received.explain(name))
        raise AttributeError(f"module '__main__' has no attribute {name!r}")


def replace_main(ask: Callable[..., Any], attributes: dict[str, Any], argv: list[str]) -> None:
    """Gives this process the program's arguments, and a main module that gets its definitions through ask."""
    sys.argv[:] = argv
    received.ask = ask
    sys.modules["meshnode._worker.main"] = sys.modules[MAIN]  # keeps it from being collected
    main = sys.modules[MAIN] = Main(MAIN)
    vars(main).update(attributes, __builtins__=builtins)


def unpack(data: bytes | memoryview) -> Any:
    """Returns the value that Definitions.pack pickled."""
    (number,) = BUNDLE.unpack_from(data)
    if number:
        received.take(number, "bundle", number, received.changes)
    return pickle.loads(memoryview(data)[BUNDLE.size :])


class explained:
    """A context manager that adds to a NameError the reason why the global was not sent."""

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: Any, error: BaseException | None, traceback: Any) -> None:
        if isinstance(error, NameError) and (name := _missing_name(error)) in received.faults:
            raise NameError(f"{error}: {received.explain(name)}") from error


def _missing_name(error: NameError) -> str:
    return getattr(error, "name", None) or str(error).partition("'")[2].partition("'")[0]


# Pickles call the following functions.


def message(names: tuple[str, ...], generation: Any, data: bytes) -> Any:
    """Loads a message after the globals that it uses."""
    received.take((names, generation), "define", names)
    return pickle.loads(data)


def code(data: bytes) -> types.CodeType:
    """Loads a code object, and lets tracebacks fetch its source from the program."""
    loaded: types.CodeType = marshal.loads(data)
    if received.ask is not None and loaded.co_filename not in linecache.cache:
        linecache.cache[loaded.co_filename] = (functools.partial(_source, loaded.co_filename),)
    return loaded


def _source(path: str) -> str | None:
    try:
        return str(received.ask("source", path)) if received.ask else None
    except EOFError:
        return None  # the program has exited


def function(code: types.CodeType, home: str, name: str, cells: tuple[Any, ...]) -> types.FunctionType:
    namespace = sys.modules[MAIN] if home == MAIN else importlib.import_module(home)
    return types.FunctionType(code, namespace.__dict__, name, None, cells)


def cell() -> Any:
    return types.CellType()


def fill(f: types.FunctionType, state: Any) -> None:
    attributes, contents, submodules, *pending = state
    f.__dict__.update(attributes.pop("__dict__"))
    for name, value in attributes.items():
        setattr(f, name, value)
    for target, content in zip(f.__closure__ or (), contents):
        if content:
            target.cell_contents = content[0]
    for module in submodules:
        importlib.import_module(module)
    for module in pending:
        lazy_imports.declare(module)


def sentinel(name: str, text: str) -> Any:
    created = vars(builtins)["sentinel"](name, repr=text)
    created.__module__ = MAIN
    return created


def cached(wrapped: Any, parameters: dict[str, Any]) -> Any:
    return usage.watch_clears(functools.lru_cache(**parameters)(wrapped))


def dispatcher(default: Any) -> Any:
    return functools.singledispatch(default)


def fill_dispatcher(f: Any, state: Any) -> None:
    registry, attributes = state
    for kind, implementation in registry.items():
        f.register(kind, implementation)
    f.__dict__.update(attributes)


def in_main(name: str) -> Any:
    """Returns the object with a qualified name in `__main__`."""
    received.need(name.partition(".")[0])
    return functools.reduce(getattr, name.split("."), sys.modules[MAIN])


def same(value: Any) -> Any:
    """Replaces one object with another. Earlier releases also named it in jobs, for the value of a Handle."""
    return value


def in_module(module: str, name: str) -> Any:
    return getattr(importlib.import_module(module), name)


def module_object(home: tuple[str, str], mark: bytes | None, data: bytes) -> Any:
    """Returns an object of one of the program's modules, given the fingerprint and the pickle of the program's."""
    module = importlib.import_module(home[0])
    received.update(home, mark, data)
    return vars(module).get(home[1])


def mapped(task: Any) -> list[Any]:
    """Runs one chunk of Pool.map. With list(map(...)), a StopIteration would silently truncate it."""
    function, items = task
    return [function(item) for item in items]


def star_mapped(task: Any) -> list[Any]:
    function, items = task
    return [function(*item) for item in items]
