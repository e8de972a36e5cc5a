"""Pickles a TypeVar, ParamSpec or TypeVarTuple that no module exports, such as those of `def f[T, **P]`.

cloudpickle knows only TypeVar. It drops the default, and fails if the bound is undefined or refers back to the
parameter, as in `class Node[T: Node]`.
"""

from __future__ import annotations

import sys
import typing
from typing import Any

from . import deferred

# The prefix of each kind in a declaration, for example ** for a ParamSpec.
_STARS = {
    getattr(typing, name): stars
    for name, stars in {"TypeVar": "", "TypeVarTuple": "*", "ParamSpec": "**"}.items()
    if hasattr(typing, name)
}

# The attribute for each argument of a constructor that sets a variance.
_VARIANCES = {
    "covariant": "__covariant__",
    "contravariant": "__contravariant__",
    "infer_variance": "__infer_variance__",
}


def is_parameter(value: Any) -> bool:
    return type(value) in _STARS


def arguments_of(parameter: Any) -> dict[str, Any]:
    """Returns a parameter's "bound", "constraints" and "default". It omits any that the parameter lacks."""
    found = {}
    if type(parameter) is typing.TypeVar:  # the other kinds accept a bound, but it means nothing
        if (bound := deferred.evaluate(parameter, "__bound__", "evaluate_bound")) is not None:
            found["bound"] = bound
        if constraints := deferred.evaluate(parameter, "__constraints__", "evaluate_constraints"):
            found["constraints"] = constraints
    if hasattr(parameter, "has_default") and parameter.has_default():
        found["default"] = deferred.evaluate(parameter, "__default__", "evaluate_default")
    return found


def variances_of(parameter: Any) -> list[str]:
    """Returns the variances that were passed to a parameter's constructor, for example ["covariant"]."""
    if _is_declared(parameter):
        return []
    return [name for name, attribute in _VARIANCES.items() if getattr(parameter, attribute, False)]


def reduce(obj: Any) -> Any:
    """Reduces a type parameter that the receiver cannot import, or returns NotImplemented."""
    if not is_parameter(obj) or _is_exported(obj) or _is_backport(obj):
        return NotImplemented

    from cloudpickle.cloudpickle import _get_or_create_tracker_id

    identity = _get_or_create_tracker_id(obj)  # so that a parameter that comes back is the original
    arguments = arguments_of(obj)
    if not _is_declared(obj):
        variances = dict.fromkeys(variances_of(obj), True)
        return _construct, (identity, type(obj), obj.__name__, obj.__module__, arguments | variances)

    # The arguments may refer to the parameter, so they are loaded after it.
    holder: dict[str, Any] = {}
    declaration = _declaration(obj, arguments)
    return _declare, (identity, declaration, holder), (holder, arguments), None, None, _fill


def _is_declared(parameter: Any) -> bool:
    """Reports whether a parameter comes from syntax such as `def f[T]`. A constructor records its caller's module."""
    return bool(parameter.__module__ == "typing")


def _is_exported(parameter: Any) -> bool:
    module = None if parameter.__module__ == "__main__" else sys.modules.get(parameter.__module__)
    return getattr(module, parameter.__name__, None) is parameter


def _is_backport(parameter: Any) -> bool:
    """Reports whether typing_extensions has added a default, which this Python's constructors would not accept."""
    if hasattr(type(parameter), "has_default"):
        return False  # reading its default could fail
    return hasattr(parameter, "__default__")


def _declaration(parameter: Any, arguments: dict[str, Any]) -> str:
    """Returns the source of a parameter that reads its arguments from _holder on first use."""
    text: str = _STARS[type(parameter)] + parameter.__name__
    if "bound" in arguments:
        text += ": _holder['bound']"
    if "constraints" in arguments:
        text += ": (*_holder['constraints'],)"
    if "default" in arguments:
        text += " = _holder['default']"
    return text


# Pickles call the following functions.


def _construct(identity: str, kind: Any, name: str, module: str, options: dict[str, Any]) -> Any:
    constraints = options.pop("constraints", ())
    parameter = kind(name, *constraints, **options)
    parameter.__module__ = module
    return _tracked(identity, parameter)


def _declare(identity: str, declaration: str, holder: dict[str, Any]) -> Any:
    namespace: dict[str, Any] = {"_holder": holder}
    exec(f"def owner[{declaration}](): pass", namespace)
    return _tracked(identity, namespace["owner"].__type_params__[0])


def _fill(parameter: Any, state: tuple[dict[str, Any], dict[str, Any]]) -> None:
    holder, arguments = state
    holder.update(arguments)


def _tracked(identity: str, parameter: Any) -> Any:
    from cloudpickle.cloudpickle import _lookup_class_or_track

    return _lookup_class_or_track(identity, parameter)
