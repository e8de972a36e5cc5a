"""Ray's utilities."""

from __future__ import annotations

from typing import Any

from .. import _unsupported
from . import queue
from .actor_pool import ActorPool

__all__ = ["ActorPool", "queue"]


def __getattr__(name: str) -> Any:
    return _unsupported.missing(__name__, name)
