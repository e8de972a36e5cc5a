"""PySpark's RDD interface on a mesh, without a JVM; see docs/reference/spark.md.

    from meshnode.spark import SparkContext

    sc = SparkContext()
    words = sc.textFile("books").flatMap(str.split)
    print(words.map(lambda word: (word, 1)).reduceByKey(lambda a, b: a + b).take(10))

The public modules have PySpark's names, except job. An RDD (rdd, _pairs, _transformations, _lineage)
builds a _plan, which _stages compiles and _runner submits as a job. Each slot keeps one _worker, which
runs _steps, _shuffle, _combining, _grouping and _sorting.
"""

from __future__ import annotations

import importlib
import sys
from typing import TYPE_CHECKING, Any

from . import _unsupported

if TYPE_CHECKING:
    from .accumulators import Accumulator as Accumulator, AccumulatorParam as AccumulatorParam
    from .broadcast import Broadcast as Broadcast
    from .conf import SparkConf as SparkConf
    from .context import SparkContext as SparkContext
    from .files import SparkFiles as SparkFiles
    from .job import Job as Job, SparkException as SparkException, attach as attach
    from .rdd import RDD as RDD
    from .sql.types import Row as Row
    from .storagelevel import StorageLevel as StorageLevel
    from .taskcontext import TaskContext as TaskContext

# Names are imported on first use, because a worker needs few of them.
_EXPORTS = {
    ".accumulators": "Accumulator AccumulatorParam",
    ".broadcast": "Broadcast",
    ".conf": "SparkConf",
    ".context": "SparkContext",
    ".files": "SparkFiles",
    ".job": "Job SparkException attach",
    ".rdd": "RDD",
    ".sql.types": "Row",
    ".storagelevel": "StorageLevel",
    ".taskcontext": "TaskContext",
}
_HOMES = {name: module for module, names in _EXPORTS.items() for name in names.split()}

if not TYPE_CHECKING:  # type checkers cannot evaluate this, and use the imports above
    __all__ = sorted(_HOMES)

sys.meta_path.append(_unsupported.Finder())


def __getattr__(name: str) -> Any:
    if name in _unsupported.NAMES:
        return _unsupported.missing(name, _unsupported.NAMES[name])
    if name not in _HOMES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(importlib.import_module(_HOMES[name], __name__), name)


def __dir__() -> list[str]:
    return sorted({*globals(), *_HOMES})
