"""Imports the modules that need the extra, when a program first uses them."""

from __future__ import annotations

import importlib
from collections.abc import Container
from typing import Any, Callable

from .. import _unsupported


def load(module: str) -> Any:
    """Returns a private module of this package, or raises an ImportError that names the extra."""
    try:
        return importlib.import_module(f"{__package__}.{module}")
    except ImportError as e:
        problem = f"the Python package {e.name}" if isinstance(e, ModuleNotFoundError) else f"another {e.name}"
        remedy = 'install the extra with: pip install "meshnode[dataframe]"'
        raise type(e)(f"DataFrames need {problem}: {remedy}", name=e.name) from None


def get(module: str, name: str) -> Any:
    """Returns a name of a private module. Without the extra, it returns a class that fails on use."""
    try:
        return getattr(load(module), name)
    except ImportError:
        return _unsupported.placeholder(name, lambda: load(module))


def exports(public: str, names: Container[str], module: str = "_frame") -> Callable[[str], Any]:
    """Returns the __getattr__ of a public module."""

    def find(name: str) -> Any:
        if name not in names:
            raise AttributeError(f"module {public!r} has no attribute {name!r}")
        return get(module, name)

    return find
