"""Ray's utilities."""

from __future__ import annotations

from typing import Any

from .. import _options
from .actor_pool import ActorPool

__all__ = ["ActorPool"]


def __getattr__(name: str) -> Any:
    return _options.missing(__name__, name)
