"""Row, which workers use and which needs no extra, and PySpark's data types."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

from . import _extra

_KINDS = "Array Binary Boolean Byte Char Data Date Decimal Double Float Integer Long Map Short String Struct"
_TYPES = [f"{kind}Type" for kind in [*_KINDS.split(), "Timestamp", "TimestampNTZ", "Varchar"]] + ["StructField"]

__all__ = ["Row"]
__all__ += _TYPES
__getattr__ = _extra.exports(__name__, _TYPES, "_schemas")


class Row(tuple[Any, ...]):
    """A tuple whose values also have names: Row(name="Ada", age=36).age. Row("name", "age") makes such rows."""

    __fields__: Sequence[str]

    def __new__(cls, *args: Any, **kwargs: Any) -> Row:
        if args and kwargs:
            raise ValueError("a Row takes either values or keywords, not both")
        return named_row(list(kwargs), kwargs.values()) if kwargs else tuple.__new__(cls, args)

    def asDict(self, recursive: bool = False) -> dict[str, Any]:
        """Returns the values by name. With recursive, nested rows become dictionaries too."""
        if not hasattr(self, "__fields__"):
            raise TypeError("a Row without names cannot become a dictionary")
        return dict(zip(self.__fields__, map(_plain, self) if recursive else self))

    def __call__(self, *values: Any) -> Row:
        if len(values) > len(self):
            raise ValueError(f"{self!r} has {len(self)} fields, but got {len(values)} values")
        return named_row(list(self), values)

    def __contains__(self, item: object) -> bool:
        return item in self.__fields__ if hasattr(self, "__fields__") else super().__contains__(item)

    def __getitem__(self, item: Any) -> Any:
        if isinstance(item, str) and item not in self.__fields__:
            raise ValueError(f"the row has no field {item!r}, only {', '.join(self.__fields__)}")
        return super().__getitem__(self.__fields__.index(item) if isinstance(item, str) else item)

    def __getattr__(self, name: str) -> Any:
        if name not in vars(self).get("__fields__", ()):
            raise AttributeError(f"the row has no field {name!r}")
        return self[name]

    def __setattr__(self, name: str, value: Any) -> None:
        raise RuntimeError("a Row is read-only")

    def __reduce__(self) -> Any:
        return (named_row, (self.__fields__, tuple(self))) if hasattr(self, "__fields__") else (Row, tuple(self))

    def __repr__(self) -> str:
        if not hasattr(self, "__fields__"):
            return f"<Row({', '.join(map(repr, self))})>"
        return f"Row({', '.join(f'{name}={value!r}' for name, value in zip(self.__fields__, self))})"


def named_row(fields: Sequence[str], values: Iterable[Any]) -> Row:
    row = tuple.__new__(Row, values)
    vars(row)["__fields__"] = fields
    return row


def _plain(value: Any) -> Any:
    if isinstance(value, list):
        return list(map(_plain, value))
    if isinstance(value, dict):
        return {key: _plain(item) for key, item in value.items()}
    return value.asDict(True) if isinstance(value, Row) else value
