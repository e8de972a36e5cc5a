"""Just enough of SparkSession for the programs that use it only to get a SparkContext."""

from __future__ import annotations

from typing import Any

from . import unsupported
from .conf import SparkConf
from .context import SparkContext

__path__: list[str] = []  # so that importing sql.functions reaches unsupported.Finder

_MISSING = ("Column", "DataFrame", "HiveContext", "Row", "SQLContext", "Window")


class Builder:
    """Collects settings. Each method returns a new builder, so SparkSession.builder stays empty."""

    def __init__(self, settings: dict[str, Any]) -> None:
        self._settings = settings

    def config(
        self, key: str | None = None, value: Any = None, conf: SparkConf | None = None, *, map: Any = None
    ) -> Builder:
        given: Any = conf.getAll() if conf is not None else map if map is not None else {key: value}
        return Builder({**self._settings, **dict(given)})

    def appName(self, name: str) -> Builder:
        return self.config("spark.app.name", name)

    def master(self, master: str) -> Builder:
        return self.config("spark.master", master)

    def getOrCreate(self) -> SparkSession:
        return SparkSession(SparkContext.getOrCreate(SparkConf().setAll(self._settings.items())))


class SparkSession:
    """Holds a SparkContext: SparkSession.builder.getOrCreate().sparkContext. It has no DataFrames."""

    builder = Builder({})

    def __init__(self, sparkContext: SparkContext) -> None:
        self.sparkContext = sparkContext

    def stop(self) -> None:
        self.sparkContext.stop()

    def __enter__(self) -> SparkSession:
        return self

    def __exit__(self, *details: object) -> None:
        self.stop()

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        unsupported.refuse(f"SparkSession.{name}", unsupported.TABLES)


def __getattr__(name: str) -> Any:
    if name not in _MISSING:  # pickle and inspect look for arbitrary names in every module
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    unsupported.refuse(f"sql.{name}", unsupported.TABLES)
