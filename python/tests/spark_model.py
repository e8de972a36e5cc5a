"""Random RDD pipelines, each with the list that plain Python computes for it."""

from __future__ import annotations

import operator
import random
from collections.abc import Iterable
from typing import Any, Callable, NamedTuple

from meshnode.spark import RDD, SparkContext

Pair = tuple[Any, int]

# Some are equal across types, and some have hashes that depend on an address.
KEYS = [0, 1, 1.0, True, -7, 2**70, 2.5, "a", "é", b"a", None, (), (1, None), (1.0, None), frozenset({None, 2})]

_MAX_LENGTH = 400


class Case(NamedTuple):
    rdd: RDD[Any]  # of pairs with integer values
    model: list[Pair]
    text: str


def canonical(pairs: Iterable[Pair]) -> list[tuple[int, int]]:
    """Makes the results of a pipeline comparable, whichever of several equal keys they have."""
    return sorted((KEYS.index(key), value) for key, value in pairs)


def grouped(pairs: list[Pair]) -> dict[Any, list[int]]:
    groups: dict[Any, list[int]] = {}
    for key, value in pairs:
        groups.setdefault(key, []).append(value)
    return groups


def joined(left: list[Pair], right: list[Pair], keep_left: bool, keep_right: bool) -> list[Pair]:
    lefts, rights = grouped(left), grouped(right)
    rows: list[tuple[Any, Any]] = [(k, (v, w)) for k, v in left for w in rights.get(k, [])]
    rows += [(k, (v, None)) for k, v in left if keep_left and k not in rights]
    rows += [(k, (None, w)) for k, w in right if keep_right and k not in lefts]
    return [(key, mix(both)) for key, both in rows]


def pipeline(sc: SparkContext, generator: random.Random, length: int) -> list[Case]:
    """Returns RDDs, each of which is a source or derives from one or two earlier ones."""
    cases = []
    for _ in range(2):
        data = [(generator.choice(KEYS), generator.randrange(9)) for _ in range(generator.choice([0, 1, 12, 30, 30]))]
        slices = generator.randint(1, 3)
        cases.append(Case(sc.parallelize(data, slices), data, f"parallelize({data}, {slices})"))
    while len(cases) < length:
        a, b, count = generator.choice(cases[-2:]), generator.choice(cases), generator.choice([None, 1, 2, 3])
        name, (build, compute) = generator.choice(sorted(_operations(a, b, count).items()))
        if len(model := compute()) <= _MAX_LENGTH:
            indexes = [next(i for i, case in enumerate(cases) if case is used) for used in (a, b)]
            cases.append(Case(build(), model, f"{name} of {indexes} into {count}"))
    return cases


def _operations(a: Case, b: Case, n: int | None) -> dict[str, tuple[Callable[[], RDD[Any]], Callable[[], list[Pair]]]]:
    x, y, xs, ys = a.rdd, b.rdd, a.model, b.model
    keys, add = list(KEYS), operator.add  # workers cannot import this module, so functions use no globals
    mixed: Callable[[Any], int] = lambda both: 3 * (both[0] or 0) - (both[1] or 0)  # noqa: E731
    rank: Callable[[Any], Any] = lambda pair: (pair[1], keys.index(pair[0]))  # noqa: E731
    return {
        "rekey": (lambda: x.map(lambda p: (keys[p[1] % 15], 1)), lambda: [(keys[v % 15], 1) for _, v in xs]),
        "filter": (lambda: x.filter(lambda p: p[1] % 3), lambda: [p for p in xs if p[1] % 3]),
        "flatMapValues": (
            lambda: x.flatMapValues(lambda v: range(v % 3)),
            lambda: [(k, w) for k, v in xs for w in range(v % 3)],
        ),
        "cache": (lambda: x.cache(), lambda: xs),
        "unpersist": (lambda: x.unpersist(), lambda: xs),
        "partitionBy": (lambda: x.partitionBy(n), lambda: xs),
        "custom partitionBy": (lambda: x.partitionBy(n, keys.index), lambda: xs),
        "repartition": (lambda: x.repartition(n or 4), lambda: xs),
        "coalesce": (lambda: x.coalesce(n or 2), lambda: xs),
        "distinct": (lambda: x.distinct(n), lambda: list(set(xs))),
        "reduceByKey": (lambda: x.reduceByKey(add, n), lambda: [(k, sum(v)) for k, v in grouped(xs).items()]),
        "groupByKey": (lambda: x.groupByKey(n).mapValues(len), lambda: [(k, len(v)) for k, v in grouped(xs).items()]),
        "aggregateByKey": (
            lambda: x.aggregateByKey(set(), lambda s, v: s | {v}, operator.ior, n).mapValues(len),
            lambda: [(k, len(set(v))) for k, v in grouped(xs).items()],
        ),
        "rank": (
            lambda: x.sortBy(rank, n != 2, n).zipWithIndex().map(lambda row: (row[0][0], row[1])),
            lambda: [(p[0], i) for i, p in enumerate(sorted(xs, key=rank, reverse=n == 2))],
        ),
        "zip": (lambda: x.keys().zip(x.values()), lambda: xs),
        "union": (lambda: x + y, lambda: xs + ys),
        "cartesian": (
            lambda: x.cartesian(y).map(lambda p: (p[0][0], p[1][1])),
            lambda: [(k, w) for k, _ in xs for _, w in ys],
        ),
        "join": (lambda: x.join(y, n).mapValues(mixed), lambda: joined(xs, ys, False, False)),
        "leftOuterJoin": (lambda: x.leftOuterJoin(y, n).mapValues(mixed), lambda: joined(xs, ys, True, False)),
        "rightOuterJoin": (lambda: x.rightOuterJoin(y, n).mapValues(mixed), lambda: joined(xs, ys, False, True)),
        "fullOuterJoin": (lambda: x.fullOuterJoin(y, n).mapValues(mixed), lambda: joined(xs, ys, True, True)),
        "cogroup": (
            lambda: x.cogroup(y, n).mapValues(lambda sides: sum(sides[0]) - len(sides[1])),
            lambda: [(k, sum(grouped(xs).get(k, [])) - len(grouped(ys).get(k, []))) for k in grouped(xs + ys)],
        ),
        "subtract": (lambda: x.subtract(y, n), lambda: [p for p in xs if p not in ys]),
        "subtractByKey": (lambda: x.subtractByKey(y, n), lambda: [p for p in xs if p[0] not in grouped(ys)]),
        "intersection": (lambda: x.intersection(y), lambda: list(set(xs) & set(ys))),
    }


def mix(both: tuple[int | None, int | None]) -> int:
    return 3 * (both[0] or 0) - (both[1] or 0)
