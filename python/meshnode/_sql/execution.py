"""Compiles the stages of a plan to a lineage, which the runner of meshnode.spark submits as one job."""

from __future__ import annotations

import contextlib
import functools
import itertools
from collections.abc import Iterable, Mapping
from typing import Any

from ..spark import _plan
from ..spark._plan import Kind, Node
from ..spark._runner import Runner
from . import exchange, files, stages, task
from .content import LocalContent, Readable
from .databases import Session
from .scans import Scans
from .stages import Stage
from .tables import Part, Table
from .task import Output, View, Work

# The most ranges by which a task is placed, and the largest gap within one.
_MAX_PLACES, _MAX_GAP = 16, 256 << 10


def compile_plan(
    runner: Runner, last: Stage, session: Session, output: Output, stack: contextlib.ExitStack | None
) -> Node:
    """Returns a node whose partitions are the bytes of files. See files.Stored for stack."""
    parts = {stage: _parts(stage) for stage in stages.in_order(last)}
    opened = {stage: [file for own in parts[stage].values() for part in own for file in part.files] for stage in parts}
    stored = files.Stored(runner, itertools.chain.from_iterable(opened.values()), stack)
    nodes: dict[Stage, Node] = {}
    for number, stage in enumerate(stages.in_order(last), 1):
        if stage.lineage is not None:
            nodes[stage] = stage.lineage
            continue
        site = f"sql{number} for {stage.purpose}"
        views, parents, beside = _inputs(stage, parts[stage], nodes, stored, site)
        work = Work(
            session=session,
            name=stage.name,
            query=stage.query if stage is last else _encoded(stage),
            views=views,
            contents={file.url: stored.contents[file.url] for file in opened[stage]},
            partitioned=bool(stage.keys),
            output=output if stage is last else None,
        )
        node = Node(Kind.NARROW, site, parents, functools.partial(task.run, work), beside=beside)
        assert node.closure is not None
        node.closure.needs.update(stored.needs)
        nodes[stage] = Node(Kind.SHUFFLE, site, [node], task.route, stage.partitions) if stage.keys else node
    return nodes[last]


def _encoded(stage: Stage) -> str:
    keys = ", ".join(f"encoded.{key}" for key in stage.keys)
    # A second hash keeps the partition independent of the bits that DuckDB's own tables use.
    partition = f"hash(hash({keys})) % {stage.partitions} AS _partition" if keys else ""
    return exchange.encoded(stage.columns, stage.query, partition, stage.hidden)


def _parts(stage: Stage) -> dict[str, list[Part]]:
    """Returns, for the key of each use of files, a part for each task or one for all."""
    tables = {key: use.source for key, use in stage.uses.items() if isinstance(use.source, Table)}
    return {key: stage.parts if key in stage.division else [table.whole()] for key, table in tables.items()}


def _inputs(
    stage: Stage,
    parts: Mapping[str, list[Part]],
    nodes: Mapping[Stage, Node],
    stored: files.Stored,
    site: str,
) -> tuple[list[View], list[Node], Node | None]:
    """Returns a stage's views, the nodes whose partitions it reads, and a node for the results that it reads whole."""
    views: list[View] = []
    parents: list[Node] = []
    whole: dict[Node, None] = {}
    for schema in stage.division:
        _, name, source = stage.uses[schema]
        if isinstance(source, Table):
            views.append(View(schema, name, source.columns, [Scans(part.scans) for part in stage.parts]))
            parents.append(_placed(site, stage.parts, stored))
        else:
            views.append(View(schema, name, source.columns, [], len(parents), source.name))
            # A union ends the earlier stage, whose tasks would otherwise run again for each of its readers.
            parents.append(nodes[source] if source.keys else _plan.union(site, [nodes[source]]))
    others = {schema: use for schema, use in stage.uses.items() if schema not in stage.division}
    tables = {use.source: parts[key][0] for key, use in others.items() if isinstance(use.source, Table)}
    if not parents and (tables or not others):
        parents.append(_placed(site, [Part([], [r for part in tables.values() for r in part.ranges], [])], stored))
    for schema, name, source in others.values():
        if isinstance(source, Table):
            views.append(View(schema, name, source.columns, [Scans(tables[source].scans)]))
        else:
            views.append(View(schema, name, source.columns, [], len(parents), source.name))
            whole[nodes[source]] = None
    if not parents:
        return views, [Node(Kind.GATHER, site, list(whole), None, 1)], None
    return views, parents, Node(Kind.GATHER, site, list(whole), None, 1) if len(whole) > 1 else next(iter(whole), None)


def _placed(site: str, parts: list[Part], stored: files.Stored) -> Node:
    """Returns a source whose tasks go to the holders of parts. They read by CID, and so ignore its bytes."""
    offsets: dict[str, int] = {}  # of each CID or local path in the concatenation of the inputs
    end, pieces = 0, []
    most = min(_MAX_PLACES, (_plan.MAX_INPUTS - len(stored.needs.data)) // len(parts))
    for part in parts:
        held = [(stored.contents[url], offset, length) for url, offset, length in part.ranges if stored.is_input(url)]
        chosen = []
        for content, offset, length in _largest(held, most):
            name = content.path if isinstance(content, LocalContent) else content.cid
            if name not in offsets:
                offsets[name] = end
                end += stored.sizes.get(name, content.size)
            offset = min(offset, content.size)
            chosen.append([offsets[name] + content.offset + offset, min(length, content.size - offset)])
        pieces.append(chosen)
    fields: dict[str, Any] = {"inputs": list(offsets), "pieces": pieces} if offsets else {"tasks": len(parts)}
    return _plan.source(site, fields, None, len(parts))


def _largest(ranges: Iterable[tuple[Readable, int, int]], count: int) -> list[tuple[Readable, int, int]]:
    """Joins the neighboring ranges of each file, and returns the largest."""
    joined: list[tuple[Readable, int, int]] = []
    for content, offset, length in ranges:
        earlier, start, size = joined[-1] if joined else (None, 0, 0)
        if earlier == content and 0 <= offset - start <= size + _MAX_GAP:
            joined[-1] = content, start, max(size, offset + length - start)
        else:
            joined.append((content, offset, length))
    return sorted((item for item in joined if item[2]), key=lambda item: -item[2])[:count]
