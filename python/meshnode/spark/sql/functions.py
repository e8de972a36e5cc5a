"""PySpark's column functions. Any name can be imported, and one that is missing fails when it is called."""

from __future__ import annotations

from typing import Any

from .. import _unsupported
from . import _checked, _extra

_PYTHON = "use other built-in functions, expr with SQL text, or df.rdd.map(...).toDF()"
_UDFS = ("udf", "udtf", "pandas_udf", "arrow_udf", "PandasUDFType", "UserDefinedFunction")


def __getattr__(name: str) -> Any:
    if name.startswith("_") and name != "__all__":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    try:
        known = _extra.load("_functions").FUNCTIONS
    except ImportError:
        return [] if name == "__all__" else _extra.get("_functions", name)
    if name == "__all__":
        return [*known, *_UDFS]
    return known.get(name) or _unsupported.missing(f"sql.functions.{name}", _alternative(name))


def _alternative(name: str) -> str:
    if name in _checked.SQL_FUNCTIONS.split():
        return f'call it in SQL text, as in expr("{name}(...)")'
    return _PYTHON
