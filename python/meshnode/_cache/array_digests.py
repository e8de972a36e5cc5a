"""Describes the arrays of NumPy and pandas by their contents, and not by how they are stored."""

from __future__ import annotations

import sys
from typing import Any


def state(value: Any) -> tuple[Any, ...] | None:
    """Returns values that determine an array, an index, a series or a data frame, or else None."""
    numpy, pandas = sys.modules.get("numpy"), sys.modules.get("pandas")
    if numpy is not None and type(value) in (numpy.ndarray, numpy.memmap):
        if value.dtype.hasobject:  # the bytes are addresses
            return value.dtype, value.shape, _order(value), value.ravel().tolist()
        data = numpy.ascontiguousarray(value).reshape(-1).view(numpy.uint8) if value.nbytes else b""
        return value.dtype, value.shape, _order(value), memoryview(data)
    if pandas is None or not type(value).__module__.startswith("pandas"):
        return None
    if type(value) is pandas.DataFrame:
        return value.columns, value.index, [_column(column) for _, column in value.items()], value.attrs
    if type(value) is pandas.Series:
        return value.name, value.index, _column(value), value.attrs
    if type(value) is pandas.RangeIndex:
        return value.name, value.start, value.stop, value.step
    if type(value) is pandas.MultiIndex:
        return list(value.names), list(value.levels), list(value.codes)
    if isinstance(value, pandas.Index):
        return value.name, getattr(value, "freq", None), _column(value)
    return None


def _order(array: Any) -> list[int]:
    """Returns an array's axes from the slowest to the fastest in memory, which ravel(order="K") reveals."""
    axes = [axis for axis in range(array.ndim) if array.shape[axis] > 1 and array.size]
    return sorted(axes, key=lambda axis: -abs(array.strides[axis]))


def _column(column: Any) -> Any:
    dtype, array = column.dtype, column.array
    if isinstance(dtype, sys.modules["numpy"].dtype):
        return column.to_numpy()
    if isinstance(dtype, sys.modules["pandas"].CategoricalDtype):
        return dtype.categories, dtype.ordered, array.codes
    return type(dtype), repr(dtype), array.asi8 if hasattr(array, "asi8") else array.astype(object)
