"""PySpark's Column."""

from . import _extra

__all__ = ["Column"]  # noqa: F822
__getattr__ = _extra.exports(__name__, __all__)
