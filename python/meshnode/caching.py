"""The decorator meshnode.cache, which stores the results of calls in the mesh."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import inspect
import json
import math
import os
import pickle
import urllib.parse
from collections.abc import Iterable
from typing import Any, Callable, TypeVar, Union, cast, overload

from ._cache import file_reads, misses, package_digests
from ._cache.digests import Declared, Hasher, UnhashableError
from ._cache.inputs import Input
from ._client import api, node
from ._files import contents, lookups, project_files
from ._pickling import deferred
from ._system.output import report, report_once
from .errors import NotRunningError

F = TypeVar("F", bound=Callable[..., Any])
Files = Union[project_files.Paths, Callable[..., project_files.Paths]]

# A node accepts no larger result.
MAX_RESULT = 1 << 30

# Seconds for which the node may be silent during a request.
_TIMEOUT = 120

# It changes whenever keys do.
_FORMAT = 1

# Starts the line with a result's inputs. Earlier releases do not write it, and take such a result for damaged.
_INPUTS = b"\0inputs "

# The container image in which this process runs. Its programs and libraries count nowhere else.
_IMAGE = os.environ.get("MESHNODE_IMAGE_DIGEST")

file_reads.install()


@overload
def cache(function: F, /, *, files: Files = (), ignore: Iterable[str] = (), explain: bool = False) -> F: ...
@overload
def cache(*, files: Files = (), ignore: Iterable[str] = (), explain: bool = False) -> Callable[[F], F]: ...
def cache(function: F | None = None, /, *, files: Files = (), ignore: Iterable[str] = (), explain: bool = False) -> Any:
    """Makes a function return the result of an equal call that any member of the mesh has computed.

        @meshnode.cache(files=["data"], ignore=["verbose"])
        def train(rate, verbose=False):
            ...

    Calls are equal if they have the same arguments, code, values used by that code, installed
    packages and files. A call raises TypeError if one of those cannot be hashed. A result is used
    only while the files, listings and environment variables that its call read are unchanged.

    Args:
        files: The files and directories that the function reads through subprocesses or compiled
            libraries, or a function that returns them for the same arguments.
        ignore: The names of arguments and variables that do not affect the result.
        explain: Whether to print why a call finds no result.
    """
    if isinstance(ignore, str):
        raise TypeError(f"ignore must be a list of names, such as [{ignore!r}]")
    if function is None:
        return functools.partial(cache, files=files, ignore=ignore, explain=explain)
    if not inspect.isroutine(function) or inspect.isbuiltin(function):
        raise TypeError(f"meshnode.cache must be applied to a Python function, not {function!r}")
    lazy = inspect.isgeneratorfunction, inspect.iscoroutinefunction, inspect.isasyncgenfunction
    if any(test(function) for test in lazy):
        raise TypeError(f"cannot cache {function.__qualname__}, because it is a generator or a coroutine")
    declared = Declared(function, files if callable(files) else _paths(files), frozenset(ignore), files != (), explain)

    @functools.wraps(function)
    def cached(*args: Any, **kwargs: Any) -> Any:
        return _call(declared, args, kwargs)

    vars(cached)["_meshnode_cache"] = declared
    return cast(F, cached)


def clear_cache(function: Callable[..., Any] | None = None) -> int:
    """Removes the results of every version of a cached function, and returns their number.

    Without a function, it removes the results of all functions in the region, including those that
    other members have stored. It raises NotRunningError if no node is running.
    """
    if function is not None and not hasattr(function, "_meshnode_cache"):
        raise TypeError(f"{function!r} is not decorated with meshnode.cache")
    try:
        return int(json.loads(_request("DELETE", "", _name(function) if function else "", timeout=math.inf))["removed"])
    except OSError as e:
        raise NotRunningError(f"cannot clear the cache: {e}") from None


def _call(declared: Declared, args: Any, kwargs: Any) -> Any:
    name, (key, hasher) = _name(declared.function), _key_and_parts(declared, args, kwargs)
    reason = misses.compare(name, hasher.parts) if declared.explain else ""
    # A result that is missing, unavailable or unreadable is computed again.
    with contextlib.suppress(Exception):
        states, body = _stored(key, name)
        if states is None:
            reason = "an earlier release stored its result without recording what the call read"
        elif changed := next((found for *fields, state in states if (found := Input(*fields)).state() != state), None):
            reason = f"{changed} has changed"
        else:
            result = pickle.loads(body)
            for *fields, _ in states:  # an enclosing cached call depends on them too
                file_reads.record(Input(*fields))
            return result
    if declared.explain:
        report(f"{declared.function.__qualname__} is computed: {reason}")
    with file_reads.watch(hasher.values) as seen:
        result = declared.function(*args, **kwargs)
    try:
        confirm = lookups.confirm if len(seen.missed) < lookups.MAX_MISSED else min
        if missed := seen.missed and confirm(sorted(seen.missed)):
            # The program itself could get another result.
            raise ValueError(f"the call looked for {missed}, which this worker may lack: send it with files=")
        if _key(declared, args, kwargs) != key:
            # A later hit would skip that change.
            raise ValueError("the call changed its arguments, its files or a value that it uses (see ignore)")
        _store(key, name, seen.states(hasher.memoized, declared.listed), result)
    except Exception as e:
        text = f"warning: a result of {declared.function.__qualname__} is not cached: {e}"
        report_once(("not cached", name, type(e).__name__), text)
    return result


def _store(key: str, name: str, states: list[tuple[str, str, str]], result: Any) -> None:
    head, body = _INPUTS + json.dumps(states).encode() + b"\n", pickle.dumps(result, 5)
    if len(head) + len(body) + 32 > MAX_RESULT:
        raise ValueError(f"it is larger than {MAX_RESULT >> 20} MiB")
    digest = hashlib.sha256(head)
    digest.update(body)
    _request("PUT", key, name, (digest.digest(), head, body))


def _stored(key: str, name: str) -> tuple[list[list[str]] | None, memoryview]:
    """Returns the inputs of a stored result with their states, or None if they are unknown, and its pickle."""
    data = _request("GET", key, name)
    if data[:32] != hashlib.sha256(memoryview(data)[32:]).digest():
        raise ValueError("the result is damaged")
    if not data.startswith(_INPUTS, 32):
        return None, memoryview(data)[32:]
    end = data.index(b"\n", 32)
    return json.loads(data[32 + len(_INPUTS) : end]), memoryview(data)[end + 1 :]


def _key(declared: Declared, args: Any, kwargs: Any) -> str:
    return _key_and_parts(declared, args, kwargs)[0]


def _key_and_parts(declared: Declared, args: Any, kwargs: Any) -> tuple[str, Hasher]:
    function = declared.function
    arguments = [(f"the argument {n}", (n, v)) for n, v in _arguments(declared, args, kwargs).items()]
    image = [("the image", _IMAGE)] if _IMAGE else []
    hasher = Hasher()
    try:
        digest = hashlib.sha256(hasher.digest([("", _FORMAT), ("the function", declared), *arguments, *image]))
    except UnhashableError as e:
        remedy = (
            "pass plain data instead, or name it in meshnode.cache(ignore=[...]) if the result does not depend on it"
        )
        raise TypeError(f"cannot cache {function.__qualname__}: {e}: {remedy}") from None
    paths = set(_paths(declared.files(*args, **kwargs)) if callable(declared.files) else declared.files)
    for inner in hasher.declared:
        if not callable(inner.files):
            paths.update(inner.files)
        elif not declared.files:
            raise TypeError(
                f"cannot cache {function.__qualname__}: it calls {inner.function.__qualname__}, whose files "
                "depend on its arguments: declare them with meshnode.cache(files=...) here too"
            )
    for path in sorted(paths):
        root = os.sep if os.path.isabs(path) else os.getcwd()
        entries = project_files.list_entries(root, path.lstrip(os.sep))
        hasher.parts[path] = contents.read(root, entries, package_digests.memos(), "/" + path).digest
        digest.update(hasher.parts[path].encode())
    return digest.hexdigest(), hasher


def _arguments(declared: Declared, args: Any, kwargs: Any) -> dict[str, Any]:
    """Returns the arguments of a call by name, with the defaults and without the ignored ones."""
    bound = deferred.signature(declared.function, follow_wrapped=False).bind(*args, **kwargs)
    bound.apply_defaults()
    return {name: value for name, value in bound.arguments.items() if name not in declared.ignored_arguments}


def _paths(files: project_files.Paths) -> tuple[str, ...]:
    if isinstance(files, (str, bytes, os.PathLike)):
        raise TypeError(f"files must be a list of paths, such as [{files!r}]")
    return tuple(os.path.normpath(os.fsdecode(path)) for path in files)


def _name(function: Any) -> str:
    return f"{function.__module__}.{function.__qualname__}"


def _request(method: str, key: str, function: str, body: tuple[bytes, ...] = (), timeout: float = _TIMEOUT) -> bytes:
    connection = node.connect_running()
    if connection is None:
        raise NotRunningError("no node is running: start one with meshnode start")
    path = f"/v1/cache{key and '/' + key}?{urllib.parse.urlencode({'function': function})}"
    with connection.socket:
        return b"".join(api.Exchange(connection.socket, timeout=timeout).request(method, path, body))
