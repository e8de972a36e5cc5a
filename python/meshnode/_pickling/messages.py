"""Pickling of results, queue items and pipe messages.

Most values need only the standard pickler. The others fall back to values.Packer, which takes
longer to import. The output is always readable by pickle.loads.
"""

from __future__ import annotations

import functools
import pickle
from typing import Any, Callable, cast

from .._sync import shares
from .pickler_state import PicklerState, ResourceReducer
from .split_pickles import SplitPickle, Writer
from .unpickling import MAIN, received

# The module that defines such a type adds its reducer.
resource_reducers: dict[type, ResourceReducer] = {shares.Ref: shares.reduce_ref}

# Shared objects that were sent in a message. The receiver may use them at any time.
_pinned: dict[tuple[str, int], shares.Ref] = {}


def resource_reducer_for(kind: type) -> ResourceReducer | None:
    """Returns the reducer for a type, if it has one."""
    if kind in resource_reducers:
        return resource_reducers[kind]
    if hasattr(kind, "recv_bytes_into") and any(b.__module__ == "multiprocessing.connection" for b in kind.__mro__):
        from .._sync import pipe_ends

        return functools.partial(pipe_ends.reduce, dumps)
    return None


class _Plain(pickle.Pickler, PicklerState):
    def __init__(self, writer: Writer) -> None:
        pickle.Pickler.__init__(self, writer, pickle.HIGHEST_PROTOCOL, buffer_callback=writer.buffer)
        PicklerState.__init__(self, single_use=True)

    def reducer_override(self, obj: Any) -> Any:
        reduce = resource_reducer_for(type(obj))
        if reduce is not None:
            return reduce(self, obj)
        if type(obj).__module__.startswith("multiprocessing.") and hasattr(obj, "_authkey"):
            raise pickle.PicklingError("a manager's proxy needs its key")
        name = getattr(obj, "__qualname__", "") if callable(obj) else ""
        if name and getattr(obj, "__module__", "") == MAIN and name.partition(".")[0] not in received.versions:
            raise pickle.PicklingError("the receiver may not have this definition")
        return NotImplemented


def dumps(value: Any) -> bytes:
    """Returns the pickle of a value for any process of this program."""
    return cast(bytes, dumps_apart(value, None))


def dumps_apart(
    value: Any, keep: Callable[[memoryview], Any] | None = memoryview, claim: Callable[[Any], bool] | None = None
) -> bytes | SplitPickle:
    """Like dumps, but returns a split pickle of views of the value's memory if it has large parts. See Writer for keep.

    claim receives each carried object, and reports whether the caller keeps it available.
    """
    writer = Writer(keep)
    plain = _Plain(writer)
    try:
        plain.dump(value)
        held = plain.held
    except Exception:
        held = None
    del plain
    if held is None:
        from . import values

        data, held = values.pack_message(value, resource_reducer_for)
        writer = Writer(keep)
        writer.write(data)
    for item in held:  # what the message refers to must stay available to its receiver
        if claim is not None and claim(item):
            continue
        if isinstance(item, shares.Ref):
            _pinned[item.address] = item
        elif hasattr(item, "detach"):
            item.detach()
    return writer.finish()
