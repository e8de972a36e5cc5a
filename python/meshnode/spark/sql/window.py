"""PySpark's Window and WindowSpec."""

from . import _extra

__all__ = ["Window", "WindowSpec"]  # noqa: F822
__getattr__ = _extra.exports(__name__, __all__)
