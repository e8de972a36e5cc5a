"""Pickles functions and data in the driver, and records what else their tasks need.

As in PySpark, a function of the main module is pickled with the current values of the globals that it uses.
"""

from __future__ import annotations

import io
import marshal
import os
import pickle
import sys
import types
import weakref
from typing import Any, Callable, NamedTuple

import cloudpickle

from .._pickling import deferred, lazy_imports, type_parameters, usage
from .._pickling.split_pickles import Call
from .accumulators import Accumulator
from .broadcast import Broadcast

_PACKAGE = os.path.dirname(__file__) + os.sep

# Code that uses only these packages, and none of these names, gives the same results in every run.
_PURE = {
    *("__main__", "meshnode", "cloudpickle", "marshal", "copyreg", "builtins", "types", "typing", "abc", "enum"),
    *("dataclasses", "operator", "_operator", "functools", "_functools", "itertools", "collections", "copy"),
    *("heapq", "_heapq", "bisect", "math", "decimal", "fractions", "statistics", "numpy"),
    *("re", "string", "json", "csv", "_csv", "struct"),
}
_VARYING = {"random", "open", "id", "eval", "exec", "__import__", "load", "loadtxt", "attemptNumber", "piped"}
_NAMED = (types.ModuleType, types.FunctionType, types.BuiltinFunctionType)

# The classes that this process has pickled.
_sent_classes: weakref.WeakSet[type] = weakref.WeakSet()


class Needs:
    """What must accompany some pickles."""

    def __init__(self) -> None:
        self.broadcasts: dict[str, Broadcast[Any]] = {}
        self.modules: set[str] = set()  # that import statements name
        self.sources: set[str] = set()  # the files of their code
        self.content: set[str] = set()  # the CIDs that they read
        # The local files that they read in place, each with a function that raises if the file has changed.
        self.data: dict[str, Callable[[], None]] = {}
        self.accumulates = False
        self.varies = False  # whether the code may give other results in another run

    def update(self, other: Needs) -> None:
        self.broadcasts.update(other.broadcasts)
        self.modules |= other.modules
        self.sources |= other.sources
        self.content |= other.content
        self.data.update(other.data)
        self.accumulates |= other.accumulates
        self.varies |= other.varies

    def dumps(self, value: Any) -> bytes:
        """Pickles a value, and adds its needs."""
        file = io.BytesIO()
        _Pickler(file, self).dump(value)
        return file.getvalue()


class Closure(NamedTuple):
    data: bytes
    needs: Needs


def capture(function: Any, site: str) -> Closure:
    needs = Needs()
    try:
        return Closure(needs.dumps(function), needs)
    except (pickle.PicklingError, TypeError) as e:
        raise pickle.PicklingError(
            f"{site}: a function, or a value that it uses, cannot be sent to workers: {e}"
        ) from e


def loads(data: bytes) -> Any:
    """Unpickles a worker's result.

    cloudpickle would replace the methods of the program's classes with the worker's copies, which
    no longer see changes to the program's globals.
    """
    return _Unpickler(io.BytesIO(data)).load()


def call_site() -> str:
    """Returns the method of this package that the program is calling, and where it does so."""
    frame = sys._getframe(1)
    name = frame.f_code.co_name
    while frame.f_back is not None and frame.f_code.co_filename.startswith(_PACKAGE):
        name, frame = frame.f_code.co_name, frame.f_back
    return f"{name} at {os.path.basename(frame.f_code.co_filename)}:{frame.f_lineno}"


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    def __init__(self, file: io.BytesIO, needs: Needs) -> None:
        super().__init__(file, pickle.HIGHEST_PROTOCOL)
        self._needs = needs

    def reducer_override(self, obj: Any) -> Any:
        kind = type(obj)
        if kind is lazy_imports.TYPE:
            package = lazy_imports.statement_of(obj).package
            self._needs.modules.add(package)
            self._needs.varies |= package not in _PURE
        if (reduced := deferred.reduce(obj)) is not NotImplemented:
            return reduced
        if (reduced := type_parameters.reduce(obj)) is not NotImplemented:
            return reduced
        if kind is types.CodeType:
            if obj.co_filename.startswith(_PACKAGE):
                obj = obj.replace(co_filename="meshnode/spark/" + os.path.basename(obj.co_filename))
            else:
                self._needs.sources.add(obj.co_filename)
                self._needs.modules.update((used := usage.of(obj)).packages)
                self._needs.varies |= not used.packages <= _PURE or not _VARYING.isdisjoint(used.names)
            return marshal.loads, (marshal.dumps(obj),)  # cloudpickle would drop the file name
        if kind in _NAMED or isinstance(obj, type) or "cython" in kind.__name__:
            home = (
                obj.__name__
                if kind is types.ModuleType
                else str(obj.__module__ or type(getattr(obj, "__self__", None)).__module__)
            )
            self._needs.varies |= home.partition(".")[0] not in _PURE or "random" in home or obj.__name__ in _VARYING
        if kind is Broadcast and obj.path is not None:
            self._needs.broadcasts[obj.key] = obj
            self._needs.update(obj.contents)
        elif kind is Accumulator:
            self._needs.accumulates = True
        elif isinstance(obj, type):
            _sent_classes.add(obj)
            return deferred.with_annotations(obj, super().reducer_override(obj))
        elif kind is types.FunctionType and lazy_imports.TYPE is not None:
            return self._reduce_with_lazy_imports(obj)
        return super().reducer_override(obj)

    def _reduce_with_lazy_imports(self, function: types.FunctionType) -> Any:
        """Adds a function's pending submodules to the loaded ones, which cloudpickle lists only to have them loaded."""
        names = usage.of(function.__code__).globals
        lazy_imports.bind_loaded(function.__globals__, names)
        reduced = super().reducer_override(function)
        if reduced is NotImplemented:  # it is pickled by name
            return reduced
        _, slots = reduced[2]
        for module in lazy_imports.pending_submodules(function.__globals__, names):
            slots["_cloudpickle_submodules"].append(Call(lazy_imports.declare, module))
        return reduced


class _Unpickler(pickle.Unpickler):
    def find_class(self, module: str, name: str) -> Any:
        found = super().find_class(module, name)
        if module.startswith("cloudpickle") and name == "_class_setstate":
            return lambda kind, state: kind if kind in _sent_classes else found(kind, state)
        return found
