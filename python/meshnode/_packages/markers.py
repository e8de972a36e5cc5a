"""Decides which requirements apply on another platform, from their markers (PEP 508)."""

from __future__ import annotations

import ast
import operator
from collections.abc import Iterable, Mapping, Sequence
from typing import Callable

from . import wheel_tags
from .wheel_tags import Platform

# The normalized name of a distribution, and the whole line that requires it.
Requirement = tuple[str, str]

_COMPARISONS: dict[type, Callable[[str, str], bool]] = {
    ast.Eq: operator.eq,
    ast.NotEq: operator.ne,
    ast.In: lambda part, whole: part in whole,
    ast.NotIn: lambda part, whole: part not in whole,
}


def applies(line: str, platform: Platform) -> bool:
    """Reports whether a requirement can apply on a platform. Conditions on anything else count as met."""
    marker = line.partition(";")[2].strip()
    try:
        tree = ast.parse(marker.replace("~=", ">=").replace("===", "=="), mode="eval")  # the rest is Python's syntax
    except SyntaxError:  # usually because there is no marker
        return True
    return _holds(tree.body, _variables(platform))


def selects(line: str, platform: Platform) -> bool:
    """Reports whether a requirement is for certain platforms only, and this is one of them."""
    marker = line.partition(";")[2]
    return any(name in marker for name in _variables(platform)) and applies(line, platform)


def unneeded(requires: Mapping[str, Sequence[Requirement]], wanted: Iterable[str], platform: Platform) -> set[str]:
    """Returns the distributions that seem to be installed only because this machine's platform needs them.

    requires has the requirements of each installed distribution, and wanted the names that a job asks for.
    """

    def reached(names: Iterable[str]) -> set[str]:
        found = list(names)
        for name in found:
            found += [other for other, line in requires.get(name, ()) if other not in found and applies(line, platform)]
        return set(found)

    everything = [requirement for own in requires.values() for requirement in own]
    here = wheel_tags.current()
    doubtful = reached(name for name, line in everything if applies(line, here) and not applies(line, platform))
    return doubtful - reached({*wanted, *(requires.keys() - doubtful)})


def _variables(platform: Platform) -> dict[str, str]:
    system = "Darwin" if platform.system == "macOS" else "Linux"
    return {
        "os_name": "posix",
        "sys_platform": system.lower(),
        "platform_system": system,
        "platform_machine": platform.arch,
    }


def _holds(node: ast.expr, variables: Mapping[str, str]) -> bool:
    if isinstance(node, ast.BoolOp):
        parts = (_holds(part, variables) for part in node.values)
        return all(parts) if isinstance(node.op, ast.And) else any(parts)
    if not isinstance(node, ast.Compare):
        return True
    compare = _COMPARISONS.get(type(node.ops[0]))
    left, right = _value(node.left, variables), _value(node.comparators[0], variables)
    if compare is None or left is None or right is None:
        return True
    return compare(left, right)


def _value(node: ast.expr, variables: Mapping[str, str]) -> str | None:
    if isinstance(node, ast.Name):
        return variables.get(node.id)
    return str(node.value) if isinstance(node, ast.Constant) else None
