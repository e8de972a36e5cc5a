"""The parts of PySpark that this package lacks, each with an alternative."""

from __future__ import annotations

import functools
import importlib.machinery
import types
from typing import Any, Callable, NoReturn, cast

RECIPE = "To run Spark itself on the mesh, see docs/recipes/spark.md"

_SESSION = "use meshnode.spark.sql.SparkSession and its DataFrames"

_READ = "read the files with binaryFiles and decode them in flatMap, or use textFile or pickleFile"
_WRITE = "use saveAsTextFile or saveAsPickleFile, or write the files in foreachPartition"
_JOBS = "name the jobs with appName, and use meshnode job ls, status and cancel"
_PROFILE = "run cProfile inside mapPartitions"
_RESOURCES = "set spark.task.cpus or spark.meshnode.require, or use meshnode.Pool, which reserves GPUs"

NAMES = {
    **dict.fromkeys(("SQLContext", "HiveContext"), _SESSION),
    **dict.fromkeys(("BarrierTaskContext", "RDDBarrier"), "use meshnode.Process with meshnode.Barrier"),
    **dict.fromkeys(("MarshalSerializer", "CPickleSerializer"), "omit the serializer, since data is always pickled"),
    **dict.fromkeys(("Profiler", "BasicProfiler"), _PROFILE),
}

_MODULES = {
    **dict.fromkeys(("ml", "mllib"), "use scikit-learn with meshnode.joblib, or NumPy inside mapPartitions"),
    "streaming": "use meshnode.Queue with meshnode.Process, or run a job for each batch",
    "pandas": "use Spark's DataFrames, or Dask's through meshnode.dask",
    "sql": _SESSION,
}

RDD = {
    "barrier": "use meshnode.Process with meshnode.Barrier",
    "collectWithJobGroup": "use collect",
    "toDF": "create a SparkSession first, which adds this method",
    **dict.fromkeys(("withResources", "getResourceProfile"), _RESOURCES),
    **dict.fromkeys(("saveAsHadoopDataset", "saveAsHadoopFile", "saveAsSequenceFile"), _WRITE),
    **dict.fromkeys(("saveAsNewAPIHadoopDataset", "saveAsNewAPIHadoopFile"), _WRITE),
    "countApprox": "use count",
    "sumApprox": "use sum",
    "meanApprox": "use mean",
}

CONTEXT = {
    **dict.fromkeys(("hadoopFile", "hadoopRDD", "newAPIHadoopFile", "newAPIHadoopRDD", "sequenceFile"), _READ),
    **dict.fromkeys(("cancelJobGroup", "cancelJobsWithTag", "statusTracker"), _JOBS),
    **dict.fromkeys(("addJobTag", "removeJobTag", "getJobTags", "clearJobTags"), _JOBS),
    **dict.fromkeys(("show_profiles", "dump_profiles"), _PROFILE),
    **dict.fromkeys(("setSystemProperty", "getSystemProperty"), "there is no JVM, so use SparkConf"),
    **dict.fromkeys(("addArchive", "listArchives"), "use addFile, and unpack the archive in the task"),
    "resources": _RESOURCES,
    "setInterruptOnCancel": "omit it, since cancelling a job always stops its tasks",
}


class _Module(types.ModuleType):
    """One of PySpark's other modules, or a class that a program imports as if it were one."""

    alternative: str

    def __call__(self, *args: Any, **keywords: Any) -> NoReturn:
        refuse(self.__name__.removeprefix(f"{__package__}."), self.alternative)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing(f"{self.__name__.removeprefix(f'{__package__}.')}.{name}", self.alternative)


class Finder:
    """Lets a program import PySpark's other modules, whose names fail on use. It comes after all other finders."""

    def find_spec(self, name: str, path: object, target: object = None) -> importlib.machinery.ModuleSpec | None:
        module = name.removeprefix(f"{__package__}.")
        if module == name or not (alternative := _MODULES.get(module.partition(".")[0])):
            return None
        return importlib.machinery.ModuleSpec(name, cast(Any, self), loader_state=alternative, is_package=True)

    def create_module(self, spec: importlib.machinery.ModuleSpec) -> _Module:
        module = _Module(spec.name)
        module.alternative = spec.loader_state
        return module

    def exec_module(self, module: _Module) -> None:
        pass


def placeholder(name: str, fail: Callable[[], object]) -> type:
    """Returns a class that can be imported and can annotate, but calls fail when it is called or asked for a name."""

    class Meta(type):
        def __call__(cls, *args: Any, **keywords: Any) -> Any:
            fail()

        def __getattr__(cls, attribute: str) -> Any:
            if not attribute.startswith("_"):
                fail()
            raise AttributeError(attribute)

    return Meta(name, (), {})


def missing(name: str, alternative: str) -> type:
    """Returns a placeholder that refuses its use."""
    return placeholder(name, functools.partial(refuse, name, alternative))


def refuse(name: str, alternative: str) -> NoReturn:
    raise NotImplementedError(f"meshnode.spark does not support {name}: {alternative}. {RECIPE}")


def add_stubs(kind: type, alternatives: dict[str, str]) -> None:
    """Gives a class methods that raise NotImplementedError."""
    for name, alternative in alternatives.items():
        setattr(kind, name, _stub(f"{kind.__name__}.{name}", alternative))


def _stub(name: str, alternative: str) -> Callable[..., NoReturn]:
    def method(*args: Any, **keywords: Any) -> NoReturn:
        refuse(name, alternative)

    return method
