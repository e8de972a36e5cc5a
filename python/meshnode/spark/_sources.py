"""Creates the nodes at which lineages start."""

from __future__ import annotations

import functools
import itertools
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from .._client import content
from .._system.streams import remove_with
from . import _batches, _closures, _formats, _paths, _plan, taskcontext
from ._paths import Entry
from ._plan import Node

# The bounds of the default size of a split. Between them, every slot gets a split.
_MIN_SPLIT, _MAX_SPLIT = 1 << 20, 32 << 20

# The node joins a file's tail to the previous split if it is at most this share of one.
_TAIL_SHARE = 10

_COMPRESSED = (".gz", ".zst", ".bz2")
_UNREADABLE = (".snappy", ".lz4", ".deflate", ".lzo", ".xz", ".parquet", ".orc")

# PySpark divides a list between partitions in groups of at most this many elements.
_MAX_GROUP = 1024


def local_data(site: str, path: str, partitions: Iterable[Iterable[Any]]) -> Node:
    """Writes partitions to a file, and returns a node that reads them."""
    needs, offsets = _closures.Needs(), [0]
    with open(path, "wb") as file:
        for partition in partitions:
            file.writelines(_batches.encode(partition, needs.dumps))
            offsets.append(file.tell())
    pieces = [[[start, end - start]] for start, end in zip(offsets, offsets[1:])]
    node = _plan.source(site, {"inputs": [path], "pieces": pieces}, None, len(pieces))
    node.needs = needs
    remove_with(node, path)
    return node


def slices(elements: Sequence[Any], count: int) -> Iterator[Sequence[Any]]:
    """Divides elements at the same positions as PySpark."""
    group = max(1, min(len(elements) // count, _MAX_GROUP))
    groups = -(-len(elements) // group)
    return (elements[i * groups // count * group : (i + 1) * groups // count * group] for i in range(count))


def numbers(site: str, values: range, count: int) -> Node:
    return _plan.source(site, {"tasks": count}, functools.partial(_part_of_range, values), count)


def _part_of_range(values: range, nothing: object) -> range:
    task = taskcontext.current()
    return values[task.index * len(values) // task.tasks : (task.index + 1) * len(values) // task.tasks]


def text(site: str, path: _paths.Path, least: int, slots: int, unicode: bool) -> Node:
    matches = _paths.match_input(path)
    _check_text(site, found := list(_paths.files(matches)), _UNREADABLE, "plain, .gz, .bz2 or .zst")
    reader = functools.partial(_formats.read_lines, unicode)
    return _split(site, matches, found, {"text": True}, reader, least, slots)


def _check_text(site: str, found: list[Entry], unreadable: tuple[str, ...], readable: str) -> None:
    for entry in found:
        if entry.location.path.endswith(unreadable):
            raise NotImplementedError(
                f"{site}: {entry.location} is not text in a supported form: use {readable} files, "
                "or decode it yourself after binaryFiles"
            )


def records(site: str, path: _paths.Path, length: int, slots: int) -> Node:
    matches, reader = _paths.match_input(path), functools.partial(_formats.read_records, length)
    return _split(site, matches, list(_paths.files(matches)), {"record": length}, reader, 1, slots)


def pickles(site: str, path: _paths.Path) -> Node:
    matches = _paths.match_input(path)
    found = list(_paths.files(matches))
    fields = {**_inputs(matches, found), "record": -1, "apart": True}
    return _plan.source(site, fields, iter, len(found), estimated=True) if found else numbers(site, range(0), 1)


def _split(
    site: str, matches: list[Entry], found: list[Entry], fields: dict[str, Any], reader: Any, least: int, slots: int
) -> Node:
    total = sum(entry.size for entry in found)
    if not total:
        return numbers(site, range(0), 1)
    rounds = -(-total // (_MAX_SPLIT * slots))  # so that all slots finish together
    size = -(-total // max(least, min(rounds * slots, total // _MIN_SPLIT)))
    apart = len(found) <= _plan.MAX_PARTITIONS
    count = sum(_count_splits(entry, size) for entry in found) if apart else -(-total // size)
    fields = {**fields, **_inputs(matches, found), "split": size, "apart": apart}
    return _plan.source(site, fields, reader, count, estimated=True)


def _count_splits(entry: Entry, size: int) -> int:
    if entry.location.path.endswith(_COMPRESSED):
        return min(entry.size, 1)
    return max(min(entry.size, 1), -(-(entry.size - size // _TAIL_SHARE) // size))


def _inputs(matches: list[Entry], found: list[Entry]) -> dict[str, Any]:
    if len(found) <= _plan.MAX_INPUTS:
        return {"inputs": [entry.location.as_input() for entry in found]}
    return {"inputs": [entry.location.as_input() for entry in matches], "skip_hidden": True}


def whole_files(site: str, scratch: str, path: _paths.Path, least: int, slots: int, unicode: bool | None) -> Node:
    """Returns a node with the name and the content of each file. If unicode is None, that is not text."""
    found = list(_paths.files(_paths.match_input(path)))
    if unicode is not None:
        _check_text(site, found, (*_UNREADABLE, ".zst"), "plain, .gz or .bz2")
    total = sum(entry.size + 1 for entry in found)
    count = max(least, min(slots, total // _MIN_SPLIT), -(-total // _MAX_SPLIT))
    starts = itertools.accumulate((entry.size + 1 for entry in found), initial=0)
    groups = itertools.groupby(zip(found, starts), lambda pair: pair[1] * count // total)
    partitions = ((_reference(entry) for entry, _ in group) for _, group in groups)
    node = local_data(site, scratch, partitions if found else [()])
    return Node(_plan.Kind.NARROW, site, [node], functools.partial(_contents, unicode))


def _reference(entry: Entry) -> tuple[str, str | bytes]:
    """Returns a file's name, and its content or, if workers can read that themselves, its CID."""
    if entry.location.shared:
        return str(entry.location), entry.cid if entry.size else b""
    with open(entry.location.path, "rb") as file:
        return str(entry.location), file.read()


def _contents(unicode: bool | None, references: Iterable[tuple[str, str | bytes]]) -> Iterator[tuple[str, str | bytes]]:
    for name, reference in references:
        data = reference if isinstance(reference, bytes) else content.read(reference)
        yield name, data if unicode is None else _formats.read_whole(unicode, name, data)
