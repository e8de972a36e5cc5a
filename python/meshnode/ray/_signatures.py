"""Checks the arguments of a call at once, because a result that nothing waits for would hide the mistake."""

from __future__ import annotations

import functools
import inspect
from typing import Any, Optional

from .._pickling import deferred

# The name and kind of each parameter, and whether it has a default; None if they are unknown. Handles
# and durable actors store these, so they are plain data.
Parameters = Optional[tuple[tuple[str, int, bool], ...]]

_POSITIONAL = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD)


def of(function: Any, bound: bool = False) -> Parameters:
    """Describes a function or a class. With bound, it leaves out the parameter for the instance."""
    try:
        return _describe(function, bound, getattr(function, "__code__", None))
    except (TypeError, ValueError):  # it cannot be hashed, or has no signature
        return None


def check(name: str, parameters: Parameters, args: Any, kwargs: Any) -> None:
    """Raises TypeError if the arguments do not fit."""
    if parameters is None:
        return
    try:
        _signature(parameters).bind(*args, **kwargs)
    except TypeError as e:
        raise TypeError(f"{name}(): {e}") from None


@functools.lru_cache
def _describe(function: Any, bound: bool, code: Any) -> Parameters:
    """code is part of the key, because autoreload replaces it."""
    found = list(deferred.signature(function, follow_wrapped=False).parameters.values())
    if bound and found and found[0].kind in _POSITIONAL:
        del found[0]
    return tuple((p.name, int(p.kind), p.default is not p.empty) for p in found)


@functools.lru_cache
def _signature(parameters: tuple[tuple[str, Any, bool], ...]) -> inspect.Signature:
    return inspect.Signature(
        [
            inspect.Parameter(name, kind, default=None if has_default else inspect.Parameter.empty)
            for name, kind, has_default in parameters
        ]
    )
