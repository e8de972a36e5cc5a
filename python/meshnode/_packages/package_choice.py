"""Decides whether a worker uses the caller's copy of a distribution or its node's."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Callable, NamedTuple

from . import wheel_tags
from .distributions import CONDA, EDITABLE, SYSTEM, WHEEL, Distribution
from .wheel_tags import Platform

COPY = "copy"  # the caller's files, through the cache
SOURCE = "source"  # the caller's source directory, as for the program's own modules
NODE = "node"  # the node's installation
MISSING = "missing"  # the caller's copy is unusable, and the node has none


class Choice(NamedTuple):
    """Where a distribution comes from."""

    source: str
    reason: str = ""  # why the worker does not get what the caller has; empty if it does
    version: str = ""  # of the node's copy, if that is used


def obstacle(wanted: Distribution, worker: Platform, caller: Platform) -> str:
    """Returns why a distribution cannot be copied to a worker, or ""."""
    if wanted.kind == CONDA:
        return "conda installed it"
    if wanted.kind == SYSTEM:
        return "it is a system package or was not installed from a wheel"
    if wanted.tags and not wheel_tags.supports(worker, caller, wanted.tags):
        return f"it is built for {wanted.tags[0]}, and the node runs {worker}"
    return ""


def choose(
    wanted: Distribution, local: Distribution | None, obstacle: str, loaded: bool, identical: Callable[[], bool]
) -> Choice:
    """Chooses the source of one distribution.

    local is the node's copy, and loaded tells whether the worker has imported a part of it.
    identical compares the files of both copies, and is called only if that matters.
    """
    if wanted.kind == EDITABLE:
        return Choice(SOURCE)
    if local is None:
        return Choice(MISSING, obstacle) if obstacle else Choice(COPY)
    if local.version == wanted.version:
        prefers_own = obstacle or (local.kind == WHEEL and identical())
        if prefers_own:
            return Choice(NODE, "", local.version)
    reason = obstacle
    if not reason and loaded:
        reason = "the worker had already imported the node's copy"
    if not reason and _is_other_build(wanted, local):
        reason = "the node has its own build"
    return Choice(NODE, reason, local.version) if reason else Choice(COPY)


def _is_other_build(wanted: Distribution, local: Distribution) -> bool:
    """Reports whether the node's copy may suit its hardware or libraries better than the caller's."""
    if wheel_tags.is_local_build(wanted.tags):
        return True
    if wanted.version != local.version:  # such as 2.1.0+cpu and 2.1.0+cu121
        return wanted.version.partition("+")[0] == local.version.partition("+")[0]
    return not wheel_tags.is_pure(wanted.tags) and (local.kind != WHEEL or local.tags != wanted.tags)


def closure(names: Iterable[str], installed: Mapping[str, Distribution]) -> list[str]:
    """Returns the named distributions and all their dependencies that are installed."""
    found = list(dict.fromkeys(names))
    for name in found:
        found += [other for other in installed[name].requires if other in installed and other not in found]
    return found


def reconcile(
    new: dict[str, Choice],
    earlier: Mapping[str, Choice],
    installed: Mapping[str, Distribution],
    local: Callable[[str], Distribution | None],
) -> None:
    """Changes new choices so that versions that were installed together stay together.

    If a worker must use the node's version of a distribution, the caller's versions of its
    dependencies and dependents may not work with it. The node's versions of those do.
    """
    while True:
        chosen = {**earlier, **new}
        deviating = [n for n, c in chosen.items() if c.source in (NODE, MISSING) and c.version != installed[n].version]
        for name, choice in new.items():
            own = local(name) if choice.source == COPY else None
            if own is None or own.version == installed[name].version:
                continue
            requires = installed[name].requires
            unmet = {n for n in requires if n in deviating and (requires[n] or chosen[n].source == MISSING)}
            linked = (n for n in deviating if n in unmet or _restricts(local(n), name))
            if (other := next(linked, None)) is not None:
                new[name] = Choice(NODE, f"it must match {other}, which is not copied", own.version)
                break
        else:
            return


def _restricts(dependent: Distribution | None, name: str) -> bool:
    return dependent is not None and dependent.requires.get(name, False)
