"""The parts of PySpark that this package lacks, each with an alternative."""

from __future__ import annotations

from typing import Any, Callable, NoReturn

TABLES = "use RDD methods, or Dask dataframes through meshnode.dask"

_READ = "read the files with binaryFiles and decode them in flatMap, or use textFile or pickleFile"
_WRITE = "use saveAsTextFile or saveAsPickleFile, or write the files in foreachPartition"
_JOBS = "name the jobs with appName, and use meshnode job ls, status and cancel"
_PROFILE = "run cProfile inside mapPartitions"
_RESOURCES = "set spark.task.cpus or spark.meshnode.require, or use meshnode.Pool, which reserves GPUs"

NAMES = {
    **dict.fromkeys(("SQLContext", "HiveContext", "Row"), TABLES),
    **dict.fromkeys(("BarrierTaskContext", "RDDBarrier"), "use meshnode.Process with meshnode.Barrier"),
    **dict.fromkeys(("MarshalSerializer", "CPickleSerializer"), "omit the serializer, since data is always pickled"),
    **dict.fromkeys(("Profiler", "BasicProfiler"), _PROFILE),
}

_MODULES = {
    **dict.fromkeys(("ml", "mllib"), "use scikit-learn with meshnode.joblib, or NumPy inside mapPartitions"),
    "streaming": "use meshnode.Queue with meshnode.Process, or run a job for each batch",
    "pandas": TABLES,
    "sql": TABLES,
}

RDD = {
    "barrier": "use meshnode.Process with meshnode.Barrier",
    "collectWithJobGroup": "use collect",
    "toDF": TABLES,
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


class Finder:
    """Explains the import of one of PySpark's other packages. It comes after all other finders."""

    @staticmethod
    def find_spec(name: str, path: object, target: object = None) -> None:
        module = name.removeprefix(f"{__package__}.")
        if module != name and (alternative := _MODULES.get(module.partition(".")[0])):
            refuse(module, alternative)


def refuse(name: str, alternative: str) -> NoReturn:
    raise NotImplementedError(f"meshnode.spark does not support {name}: {alternative}")


def add_stubs(kind: type, alternatives: dict[str, str]) -> None:
    """Gives a class methods that raise NotImplementedError."""
    for name, alternative in alternatives.items():
        setattr(kind, name, _stub(f"{kind.__name__}.{name}", alternative))


def _stub(name: str, alternative: str) -> Callable[..., NoReturn]:
    def method(*args: Any, **keywords: Any) -> NoReturn:
        refuse(name, alternative)

    return method
