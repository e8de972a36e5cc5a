"""Warns of changes inside the arrays, tables and large containers of the program's modules.

Such a value is sent only when it is assigned. It is as likely to be a buffer, a table of results or part of a
setup that each worker does itself, and then sending every change would be slow or wrong.
"""

from __future__ import annotations

import hashlib
import sys
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from .._system.output import report_once
from . import constants, fingerprints
from .baselines import Baseline

# The most bytes in the fingerprint of one value. A larger array is sampled.
_MAX_BYTES = 4 << 20

_MAX_COLUMNS, _SAMPLES = 256, 1024

_DATA = (("array", "array"), ("numpy", "ndarray"), ("pandas", "DataFrame"), ("pandas", "Series"))


class _Attribute(NamedTuple):
    value: Any
    parts: list[Baseline]


# By module and attribute, what workers have of it.
_watched: dict[tuple[str, str], _Attribute] = {}


def watch(module: str, name: str, value: Any, mark: bytes | None) -> None:
    """Remembers the parts of an attribute that its quick fingerprint leaves out, as they are now."""
    _watched.pop((module, name), None)
    if not name.rpartition(".")[2].startswith("_"):
        values = [value] if mark is None else filter(_is_data, getattr(mark, "held", ()))
        if parts := [Baseline(f"{module}.{name}", v, digest, _digest) for v in values if (digest := _digest(v))]:
            _watched[module, name] = _Attribute(value, parts)


def forget(module: str) -> None:
    for key in [key for key in list(_watched) if key[0] == module]:
        _watched.pop(key, None)


def check() -> None:
    """Warns of the attributes that have changed, once for each."""
    for key, (value, parts) in list(_watched.items()):
        if constants.includes(value):
            continue
        if changed := [part.value for part in parts if part.has_changed()]:
            _watched.pop(key, None)
            if not (_are_globals([value]) or _are_globals(changed)):  # those are compared and sent; see definitions
                text = f"warning: workers do not get changes inside {'.'.join(key)}"
                report_once(("edit", key), f"{text}: assign a changed copy, or start its name with _ if they need none")


def _are_globals(values: Iterable[Any]) -> bool:
    main = list(vars(sys.modules["__main__"]).values())
    return all(any(value is other for other in main) for value in values)


def _is_data(value: Any) -> bool:
    return (type(value).__module__.partition(".")[0], type(value).__name__) in _DATA


def _digest(value: Any) -> bytes | None:
    """Returns a fingerprint of an array, a table or a container, or None for any other value."""
    if not _is_data(value):
        return fingerprints.of(value, _MAX_BYTES, libraries=False) if fingerprints.is_container(value) else None
    digest = hashlib.sha256()
    try:
        for piece in _contents(value):
            digest.update(piece)
    except Exception:  # the library has another version, or another thread is changing the value
        return None
    return digest.digest()


def _contents(data: Any) -> Iterator[bytes]:
    """Yields the values of an array or a table. A table's pickle would change when the table is only read."""
    kind = type(data).__name__
    if kind == "DataFrame":
        yield repr((data.shape, list(data.columns[:_MAX_COLUMNS]))).encode()
        for column in range(min(data.shape[1], _MAX_COLUMNS)):
            yield from _contents(data.iloc[:, column])
    elif kind == "Series" and type(data.dtype).__module__.startswith("numpy"):
        yield from _contents(data.to_numpy())
    elif kind == "Series":
        yield repr(data.iloc[:: len(data) // _SAMPLES | 1].tolist()).encode()
    elif kind == "array":
        yield data[:: 1 if len(data) * data.itemsize <= _MAX_BYTES else len(data) // _SAMPLES | 1].tobytes()
    elif fingerprints.owns_memory(data):  # shared memory may be gone, and workers see its changes anyway
        yield (data if data.nbytes <= _MAX_BYTES else data.flat[:: data.size // _SAMPLES | 1]).tobytes()
