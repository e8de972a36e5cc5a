"""PySpark's DataFrame."""

from . import _extra

__all__ = ["DataFrame"]  # noqa: F822
__getattr__ = _extra.exports(__name__, __all__)
