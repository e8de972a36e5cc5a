"""SparkSession. It needs the extra only when it makes a DataFrame."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, cast

from .. import _unsupported
from ..conf import SparkConf
from ..context import SparkContext
from ..rdd import RDD
from . import _extra
from ._settings import RuntimeConfig as RuntimeConfig, activate, active_session
from .readwriter import DataFrameReader

if TYPE_CHECKING:
    from ._frame import DataFrame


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
        context = SparkContext.getOrCreate(SparkConf().setAll(self._settings.items()))
        session = SparkSession.getActiveSession() or SparkSession(context)
        for key, value in self._settings.items():
            session.conf.set(key, value)
        return session


class SparkSession:
    """Creates DataFrames, whose actions run with its SparkContext. Get one from SparkSession.builder.getOrCreate()."""

    builder = Builder({})
    version = SparkContext.version

    def __init__(self, sparkContext: SparkContext) -> None:
        self.sparkContext = sparkContext
        self.conf = RuntimeConfig(sparkContext.getConf())
        self._views: dict[str, DataFrame] = {}  # by lowercase name
        activate(self)
        RDD.toDF = _to_frame  # type: ignore[attr-defined]  # as in PySpark, a session adds it

    @classmethod
    def getActiveSession(cls) -> SparkSession | None:
        return cast("SparkSession | None", active_session())

    @property
    def read(self) -> DataFrameReader:
        return DataFrameReader(self)

    def createDataFrame(
        self, data: Any, schema: Any = None, samplingRatio: float | None = None, verifySchema: bool = True
    ) -> DataFrame:
        """Returns a DataFrame of an RDD, a pandas table or a list. schema is names, a StructType or a DDL string."""
        frame: DataFrame = _extra.load("_sources").create(self, data, schema, samplingRatio)
        return frame

    def range(self, start: int, end: int | None = None, step: int = 1, numPartitions: int | None = None) -> DataFrame:
        """Returns a DataFrame whose column id has the integers that the built-in range would yield."""
        numbers = range(0, start, step) if end is None else range(start, end, step)
        return self.sql(f"SELECT * FROM range({numbers.start}, {numbers.stop}, {numbers.step})")

    def sql(self, sqlQuery: str, args: Any = None, **kwargs: Any) -> DataFrame:
        """Returns the result of a query in Spark's dialect. args has the values of :name or ? parameters."""
        if kwargs:
            _unsupported.refuse("keywords in SparkSession.sql", "use args for values, and temporary views for tables")
        frame: DataFrame = _extra.load("_sources").select(self, sqlQuery, args)
        return frame

    def table(self, tableName: str) -> DataFrame:
        """Returns a temporary view."""
        return self.sql(f"SELECT * FROM `{tableName.strip('`').replace('`', '``')}`")

    def stop(self) -> None:
        self.sparkContext.stop()

    def __enter__(self) -> SparkSession:
        return self

    def __exit__(self, *details: object) -> None:
        self.stop()

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        _unsupported.refuse(f"SparkSession.{name}", "use files, temporary views and RDDs")


def _to_frame(rdd: RDD[Any], schema: Any = None, sampleRatio: float | None = None) -> DataFrame:
    return SparkSession.builder.getOrCreate().createDataFrame(rdd, schema, sampleRatio)
