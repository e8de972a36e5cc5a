"""A digest of values and code that is the same in every process, for the keys of meshnode.cache.

Pickles and hash() differ between runs. Here, values with equal digests behave alike, and a value
that gives no such guarantee is refused. The program's own functions, classes and modules count with
their contents, and installed ones with their name and their distribution (see package_digests).
"""

from __future__ import annotations

import collections
import copyreg
import enum
import functools
import hashlib
import importlib
import importlib.util
import marshal
import pickle
import re
import sys
import types
from collections.abc import Iterable
from typing import Any, TypeVar

from .._aliases import first_path
from .._files import lookups
from .._pickling import deferred, type_parameters, usage
from . import array_digests, package_digests, references

# marshal's version 2 encodes these types by value alone.
_SCALARS = frozenset({type(None), type(...), bool, int, float, complex, str, bytes})

# Attributes of classes and modules that depend on where and how they were loaded.
_BOOKKEEPING = re.compile(
    r"__(dict|weakref|doc|module|slotnames|firstlineno|static_attributes|annotat\w+|abstractmethods|builtins|cached"
    r"|classdictcell|file|loader|spec|path|warningregistry)__|_abc_impl|_value2member_map_"
    r"|__(pydantic_(core_schema|validator|serializer|parent_namespace|setattr_handlers|complete)|signature)__"
)

# The flag of classes that were created at run time, unlike most of those that are written in C.
_HEAP_TYPE = 1 << 9

# An object's ID, and the variables that are ignored in it.
_Key = tuple[int, frozenset[str]]


class UnhashableError(TypeError):
    """A value has no stable digest."""


class Declared:
    """What a function declares about its inputs. It is the attribute _meshnode_cache of a wrapper."""

    def __init__(self, function: Any, files: Any, ignore: frozenset[str], listed: bool, explain: bool) -> None:
        self.function = function
        self.files = files
        self.listed = listed  # whether it has a list of files, even an empty one
        self.explain = explain
        self.ignored_arguments = ignore.intersection(deferred.signature(function, follow_wrapped=False).parameters)
        self.ignored_variables = ignore - self.ignored_arguments


class Hasher:
    """Computes one digest. Afterwards, declared lists the cached functions that it has reached."""

    def __init__(self) -> None:
        self.declared: list[Declared] = []
        self.memoized: list[types.CodeType] = []  # of the functions with lru_cache
        self.values: list[Any] = []  # of arguments, variables and attributes
        self.parts: dict[str, str] = {}  # their digests, by description
        self._ignore: frozenset[str] = frozenset()  # what the enclosing cached functions ignore
        self._done: dict[_Key, tuple[Any, bytes]] = {}  # keeps each object alive, so that its ID stays unique
        self._open: set[_Key] = set()  # the objects that are being hashed
        self._cycles: dict[_Key, int] = {}  # numbers those that contain themselves
        self._names: collections.Counter[str] = collections.Counter()
        self._waiting: list[tuple[str, Any, frozenset[str]]] = []  # definitions that have only a label so far
        self._libraries: set[str] = set()
        self._functions: list[types.FunctionType] = []  # the program's own whose annotations have not counted yet
        self._reads_annotations = False  # whether any of the program's functions does

    def digest(self, values: Iterable[tuple[str, Any]]) -> bytes:
        """Returns the digest of values, each with a description. It raises UnhashableError."""
        parts = [self._described(where, value) for where, value in values]
        definitions = []
        while self._waiting:
            label, definition, self._ignore = self._waiting.pop()
            members = self._members(definition) + self._annotations()
            definitions.append(_join(label, *(_join(n, self._described(f"{n} of {label}", v)) for n, v in members)))
        self.parts["the installed packages"] = (packages := package_digests.of(self._libraries)).hex()
        return _join("all", *parts, *sorted(definitions), packages)

    def _described(self, where: str, value: Any) -> bytes:
        try:
            self.parts[where] = (digest := self._value(value)).hex()
            self.values.append(value[1] if where.startswith("the argument ") else value)
            return digest
        except RecursionError:
            raise UnhashableError(f"{where} is nested too deeply") from None
        except Exception as e:
            raise UnhashableError(f"{where} cannot be hashed ({e})") from None

    def _value(self, value: Any) -> bytes:
        value = references.imported(value)
        if type(value) in _SCALARS:
            return hashlib.sha256(b"=" + marshal.dumps(value, 2)).digest()
        key = id(value), self._ignore
        if key in self._done:
            return self._done[key][1]
        if key in self._open:
            return _join(f"cycle {self._cycles.setdefault(key, len(self._cycles))}")
        self._open.add(key)
        digest = self._compound(value)
        self._open.remove(key)
        if key in self._cycles:
            digest = _join(f"start of cycle {self._cycles[key]}", digest)
        self._done[key] = value, digest
        return digest

    def _sequence(self, tag: str, items: Iterable[Any]) -> bytes:
        items = list(items)
        if _SCALARS.issuperset(map(type, items)):
            return _join(tag + " of scalars", hashlib.sha256(marshal.dumps(items, 2)).digest())
        return _join(tag, *map(self._value, items))

    def _compound(self, value: Any) -> bytes:
        value = value.__wrapped__ if type(value) is lookups.Wrapper else value  # os.stat in a worker
        kind = type(value)
        if kind in (list, tuple):
            return self._sequence(kind.__name__, value)
        if kind in (dict, types.MappingProxyType):  # a function can observe the order
            return _join(kind.__name__, self._sequence("keys", value), self._sequence("values", value.values()))
        if isinstance(value, (set, frozenset)):
            state = self._value((kind, getattr(value, "__dict__", None)))
            return _join("set", state, *sorted(map(self._value, value)))
        if kind in (bytearray, memoryview):
            view = memoryview(value)
            data = hashlib.sha256(view if view.c_contiguous else view.tobytes()).digest()
            return _join(f"{kind.__name__} {view.format} {view.shape}", data)
        if kind in (types.FunctionType, Declared) or issubclass(kind, (type, types.ModuleType)):
            return self._definition(value)
        return self._sequence("object", self._state(value))

    def _state(self, value: Any) -> Iterable[Any]:
        """Returns values that together determine an object."""
        kind = type(value)
        if kind is types.CodeType:
            return references.essence(value)
        if kind in (types.GetSetDescriptorType, types.MemberDescriptorType):
            return "attribute", value.__objclass__, value.__name__
        if type_parameters.is_parameter(value):
            given = type_parameters.arguments_of(value)
            default = [given["default"]] if "default" in given else []
            label = "type variable" if kind is TypeVar else kind.__name__
            variances = [("variance", name) for name in type_parameters.variances_of(value)]
            return label, value.__name__, given.get("bound"), given.get("constraints", ()), *default, *variances
        if deferred.is_alias(value) and not self._is_library(value.__module__):
            return "type alias", value.__name__, value.__type_params__, deferred.value_of(value)
        if kind.__name__ == "sentinel" and not self._is_library(value.__module__):
            return kind, value.__module__, value.__name__, repr(value)
        if deferred.is_forward_reference(value):
            return "forward reference", value.__forward_arg__
        if kind is usage.CACHED:
            self.memoized += [value.__wrapped__.__code__] if type(value.__wrapped__) is types.FunctionType else []
            return "lru_cache", value.__wrapped__
        if kind is types.MethodType:
            return "method", value.__func__, value.__self__
        if kind in (staticmethod, classmethod):
            return kind, value.__func__
        if kind is property:
            return kind, value.fget, value.fset, value.fdel
        if kind is functools.cached_property:
            return kind, value.func
        if isinstance(value, enum.Enum):
            return kind, value._value_, {n: v for n, v in vars(value).items() if not n.endswith("_")}
        if kind.__module__.partition(".")[0] in ("meshnode", "multiprocessing"):
            raise TypeError(f"the contents of a {kind.__name__} are in another process")
        if (state := array_digests.state(value)) is not None:
            return kind, *state
        reduce = copyreg.dispatch_table.get(kind)
        reduced: Any = reduce(value) if reduce else value.__reduce_ex__(4)
        if isinstance(reduced, str):  # the name of a global, such as a compiled function
            module = pickle.whichmodule(value, reduced)  # type: ignore[attr-defined]
            own = not self._is_library(module)
            return kind, module, reduced, own and (getattr(value, "__dict__", None), package_digests.binary(module))
        return kind, *(list(part) if i in (3, 4) and part is not None else part for i, part in enumerate(reduced))

    def _is_library(self, module: str) -> bool:
        """Reports whether a module is installed, and if so, makes its distribution a part of the digest."""
        found = package_digests.is_installed(module)
        if found:
            self._libraries.add(module)
        return found

    def _definition(self, value: Any) -> bytes:
        """Returns the digest of a name. Hashing the definition later keeps recursive code linear."""
        if isinstance(value, Declared):
            label, installed = value.function.__qualname__, False
        elif isinstance(value, types.ModuleType):
            label, installed = first_path(value.__name__), self._is_library(value.__name__)
        else:
            label = f"{first_path(str(value.__module__))}.{value.__qualname__}"
            static = isinstance(value, type) and not value.__flags__ & _HEAP_TYPE
            installed = self._is_library(str(value.__module__)) and (static or references.is_exported(value))
        if installed:
            return _join("installed " + label)
        self._names[label] += 1
        if self._names[label] > 1:
            label += f" ({self._names[label]})"
        self._waiting.append((label, value, self._ignore))
        return _join("defined " + label)

    def _members(self, value: Any) -> list[tuple[str, Any]]:
        if isinstance(value, Declared):
            self.declared.append(value)
            self._ignore |= value.ignored_variables
            if isinstance(value.function, types.FunctionType):
                return self._function(value.function, value.ignored_arguments)
            return [("the function", value.function)]
        if isinstance(value, types.FunctionType):
            return self._function(value, frozenset())
        attributes = dict(vars(value))
        members = [
            (n, attributes[n]) for n in sorted(attributes) if not _BOOKKEEPING.fullmatch(n) and n not in self._ignore
        ]
        if isinstance(value, types.ModuleType):
            return [*members, ("the file", package_digests.binary(value.__name__))]
        return [
            *members,
            ("the bases", (type(value), value.__bases__)),
            ("the annotations", deferred.annotations_of(value)),
            ("the file", package_digests.binary(value.__module__)),
        ]

    def _function(self, f: types.FunctionType, ignored_arguments: frozenset[str]) -> list[tuple[str, Any]]:
        declared = vars(f).get("_meshnode_cache")
        if isinstance(declared, Declared) and declared.function is vars(f).get("__wrapped__"):
            return [("the function", declared)]
        if f.__code__ is usage.DISPATCHER:
            return [("the registry", dict(vars(f)["registry"]))]
        found: list[tuple[str, Any]] = [
            ("the code", f.__code__),
            *((f"the default of {n}", v) for n, v in references.defaults(f) if n not in ignored_arguments),
            *((name, value) for name, value in sorted(vars(f).items()) if name != "_meshnode_cache"),
            *references.closure(f),
        ]
        if not self._is_library(str(f.__globals__.get("__name__"))):
            if dynamic := references.dynamic_lookups(f) - self._ignore:
                raise UnhashableError(
                    f"the function {f.__qualname__} uses {min(dynamic)}, which can reach any code or value"
                )
            found += references.globals_of(f, self._ignore)
            found += self._imports(f)
            self._functions.append(f)
            self._reads_annotations |= references.reads_annotations(f)
        return [(name, value) for name, value in found if name not in self._ignore]

    def _annotations(self) -> list[tuple[str, Any]]:
        """Returns the annotations of the functions so far, once each. They count only if some code may read them."""
        if not self._reads_annotations:
            return []
        functions, self._functions = self._functions, []
        found: list[tuple[str, Any]] = []
        for f in functions:
            found.append((f"the annotations of {f.__qualname__}", deferred.annotations_of(f)))
            if parameters := getattr(f, "__type_params__", ()):
                found.append((f"the type parameters of {f.__qualname__}", parameters))
        return found

    def _imports(self, f: types.FunctionType) -> list[tuple[str, Any]]:
        """Returns what a function imports when it runs. Only the program's own modules are imported here."""
        found: list[tuple[str, Any]] = []
        for relative, names in usage.of(f.__code__).imports:
            try:
                name = importlib.util.resolve_name(relative, f.__globals__.get("__package__"))
                if name in self._ignore or self._is_library(name):
                    continue
                module = importlib.import_module(name)
            except ImportError:
                found.append((relative, "missing"))
                continue
            if names:
                __import__(name, fromlist=names)  # they may be submodules
                found += [(attribute, vars(module).get(attribute, module)) for attribute in names]
            else:
                found.append((name, sys.modules[name.partition(".")[0]]))
        return found


def _join(tag: str, *digests: bytes) -> bytes:
    return hashlib.sha256(marshal.dumps(tag, 2) + b"".join(digests)).digest()
