"""What the picklers share to send objects that are more than their bytes, such as queues and pipes."""

from __future__ import annotations

from typing import Any, Callable

# Reduces one such object. It receives the pickler, which is a PicklerState, and the object.
ResourceReducer = Callable[[Any, Any], Any]


class PicklerState:
    """What a pickler records about the objects that it has seen."""

    def __init__(self, single_use: bool) -> None:
        self.held: list[Any] = []  # must stay alive while the receiver may use the value
        self.here = ""  # if only this machine can use the value, the part that is the cause, and a remedy
        self.single_use = single_use  # whether the pickle is loaded at most once
        self.is_inherited = False  # whether a fork would inherit the value, and so share its shared memory
        self.maps_memory = False  # whether the receiver may map that memory, which needs this process to outlive it
        self.blobs: list[Any] | None = None  # those that the receiver will fetch; None if it cannot
