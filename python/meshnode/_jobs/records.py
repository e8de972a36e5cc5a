"""The JSON lines that carry a job's items and results; see docs/reference/python-jobs.md.

A value that JSON represents exactly is written as JSON, so that any tool can read it. Any other is
pickled. A pickle names the classes and functions of the main module, and a separate line defines
each of them for a reader whose main module lacks it.

Code that is pickled by value includes the globals that it uses, and those may hold anything that the program has read.
In a job, a pickle with such code is therefore encrypted (see cipher). That covers every definition.
"""

from __future__ import annotations

import base64
import contextlib
import functools
import io
import json
import math
import pickle
import re
import reprlib
import types
from typing import Any, Callable

from .._pickling import usage
from .._pickling.fingerprints import Limited
from .._pickling.unpickling import MAIN
from ..errors import MeshError
from . import cipher

Record = dict[str, Any]

# Larger structures are pickled, which is faster.
_MAX_PLAIN_PARTS = 1000

# The largest definition. That of a class includes the globals that its methods use.
_MAX_DEFINITION = 1 << 20

_SEALED_FIELD = b'"pickle":"' + base64.b64encode(cipher.MARK)

_ITEM = re.compile(rb'\{"item":(\d+),"(\w+)"')
_encode = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode

_summary = reprlib.Repr()
_summary.maxstring = _summary.maxother = 200
_summary.maxlist = _summary.maxtuple = _summary.maxdict = _summary.maxset = 20


class SealedError(MeshError):
    """This program cannot get the key of an encrypted pickle."""


def line(record: Record) -> bytes:
    return _encode(record).encode(errors="backslashreplace") + b"\n"


def parse(data: bytes) -> Record:
    record: Record = json.loads(data)
    return record


def peek(data: bytes) -> tuple[int, bool] | None:
    """Returns the index in an item's line and whether it has an error, or None for another line."""
    match = _ITEM.match(data)
    return (int(match[1]), match[2] == b"error") if match else None


def summary(value: Any) -> str:
    try:
        return _summary.repr(value)
    except Exception:
        return f"<{type(value).__qualname__}>"


class Encoder:
    """Encodes the values of one stream. Without a key, it encrypts nothing."""

    def __init__(self, key: bytes | None = None) -> None:
        self._key = key
        self.used: dict[str, Any] = {}  # the objects of the main module that the pickles name
        self._definitions: list[bytes] = []

    def fields(self, value: Any) -> Record:
        """Returns the fields of a record that hold a value. It raises if the value cannot be pickled."""
        if _is_plain(value):
            return {"value": value}
        try:
            data = pickle.dumps(value, pickle.HIGHEST_PROTOCOL)
        except Exception:
            data = b""
        if not data or MAIN.encode() in data:
            data = self._pickle(value)
        return {"pickle": base64.b64encode(data).decode()}

    def definitions(self) -> bytes:
        """Returns the lines that must precede the records that were encoded since the last call."""
        data, self._definitions = b"".join(self._definitions), []
        return data

    def _pickle(self, value: Any) -> bytes:
        import cloudpickle  # imported late, since most tasks do not need it

        file = io.BytesIO()
        pickler = _pickler_class()(file, pickle.HIGHEST_PROTOCOL)
        pickler.named = {}
        pickler.has_code = False
        pickler.dump(value)
        for name, obj in pickler.named.items():
            if name not in self.used:
                self.used[name] = obj
                with contextlib.suppress(Exception):  # a reader then needs its own definition
                    cloudpickle.dump(obj, definition := Limited(_MAX_DEFINITION))
                    text = base64.b64encode(self._seal(definition.getvalue())).decode()
                    self._definitions.append(line({"define": name, "pickle": text}))
        return self._seal(file.getvalue()) if pickler.has_code else file.getvalue()

    def _seal(self, data: bytes) -> bytes:
        return data if self._key is None else cipher.seal(self._key, data)

    def adopt(self, data: bytes, decoder: Decoder) -> bytes:
        """Returns a line of another stream for this one. The argument lacks its newline."""
        record = parse(data) if _SEALED_FIELD in data else {}
        if not base64.b64decode(record.get("pickle", "")).startswith(cipher.MARK):
            return data + b"\n"
        return line({**record, "pickle": base64.b64encode(self._seal(decoder.pickled(record))).decode()})


class Decoder:
    """Decodes the values of one stream. It calls key only for an encrypted pickle that it needs."""

    def __init__(self, key: Callable[[], bytes | None] = lambda: None) -> None:
        self._key = key
        self._definitions: dict[str, Record] = {}
        self._loaded: dict[str, Any] = {}

    def define(self, record: Record) -> None:
        self._definitions.setdefault(record["define"], record)

    def pickled(self, record: Record) -> bytes:
        """Returns the plain pickle of a record that has one."""
        data = base64.b64decode(record["pickle"])
        if not data.startswith(cipher.MARK):
            return data
        key = self._key()
        if key is not None:
            return cipher.unseal(key, data)
        remedy = "use a machine of the job's owner, or one of its workers"
        if "define" in record:
            raise SealedError(
                f"{record['define']} is encrypted for other nodes: define it in this program, or {remedy}"
            )
        raise SealedError(f"item {record.get('item')} has code that is encrypted for other nodes: {remedy}")

    def value(self, record: Record) -> Any:
        if "pickle" not in record:
            return record["value"]
        unpickler = _Unpickler(io.BytesIO(self.pickled(record)))
        unpickler.decoder = self
        return unpickler.load()

    def definition(self, name: str) -> Any:
        if name not in self._loaded:
            if name not in self._definitions:
                raise AttributeError(f"the main module does not define {name}")
            self._loaded[name] = pickle.loads(self.pickled(self._definitions[name]))
        return self._loaded[name]


class _Unpickler(pickle.Unpickler):
    decoder: Decoder

    def find_class(self, module: str, name: str) -> Any:
        try:
            return super().find_class(module, name)
        except AttributeError:
            if module != MAIN:
                raise
        return self.decoder.definition(name)


def _may_carry_globals(obj: Any) -> bool:
    """Reports whether the pickle of a class or a function may have values that the user has not passed."""
    if type(obj) is types.FunctionType:
        return bool(obj.__closure__) or not obj.__globals__.keys().isdisjoint(usage.of(obj.__code__).names)
    return issubclass(type(obj), type) and obj.__module__ != "builtins"


@functools.cache
def _pickler_class() -> Any:
    import cloudpickle

    from .._pickling import values

    class Pickler(cloudpickle.Pickler):  # type: ignore[misc]
        named: dict[str, Any]
        has_code: bool  # whether it has pickled a class, or a function with globals, by value

        def reducer_override(self, obj: Any) -> Any:
            if issubclass(type(obj), values.CODE_TYPES) and (name := values.name_in_main(obj)):
                self.named[name] = obj
                return NotImplemented
            reduced = super().reducer_override(obj)
            if reduced is not NotImplemented and _may_carry_globals(obj):
                self.has_code = True
            return reduced

    return Pickler


def _is_plain(value: Any) -> bool:
    """Reports whether a value, with its types and its shared parts, survives a round trip through JSON."""
    parts = [value]
    containers: set[int] = set()
    for part in parts:
        kind = type(part)
        if kind is list or kind is dict:
            if id(part) in containers or len(parts) + len(part) > _MAX_PLAIN_PARTS or len(containers) > 100:
                return False
            if kind is dict and any(type(key) is not str for key in part):
                return False
            containers.add(id(part))
            parts += [*part, *part.values()] if kind is dict else part
        elif not _is_plain_scalar(part, kind):
            return False
    return True


def _is_plain_scalar(value: Any, kind: type) -> bool:
    if kind is str:
        return value.isascii() or not re.search("[\ud800-\udfff]", value)
    if kind is int:
        return bool(abs(value) <= 1 << 53)  # other tools read numbers as doubles
    if kind is float:
        return math.isfinite(value)
    return value is None or kind is bool
