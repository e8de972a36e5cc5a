"""put, which pickles a value once for any number of calls."""

from __future__ import annotations

import operator
from typing import Any, Generic, TypeVar

from ._pickling import blob_cache, messages
from ._pickling.blob_store import store
from ._pickling.blobs import Blob
from ._pickling.split_pickles import SplitPickle, Writer
from ._pickling.values import Packer

T = TypeVar("T")

# A smaller pickle is cheaper to send with each call than to fetch.
_MIN_SHARED = 32 << 10


class Handle(Generic[T]):
    """A snapshot of a value, which put returns. A task that is given it receives the value."""

    def __init__(self, value: T) -> None:
        writer = Writer(store.add)
        packer = Packer(writer, messages.resource_reducer_for, buffer_callback=writer.buffer)
        packer.dump(value)
        data = writer.finish(_MIN_SHARED)
        self._split = SplitPickle(data, [], []) if isinstance(data, bytes) else data
        self._uses, self._dynamic, self._held, self._here = packer.uses, packer.dynamic, packer.held, packer.here

    def get(self) -> T:
        """Returns a new copy of the value."""
        value: T = self._split.map(Blob.copy).load()
        return value

    def __reduce__(self) -> Any:
        """Pickles the value itself, for receivers that cannot fetch it, such as a job or a queue."""
        return operator.getitem, ((self.get(),), 0)  # names no module of this package, so any release loads it

    def __copy__(self) -> Handle[T]:
        return self

    def __deepcopy__(self, memo: Any) -> Handle[T]:
        return self

    def _reduce_resource(self, packer: Any) -> Any:
        if packer.blobs is None:
            return self.__reduce__()
        packer.blobs += self._split.references()
        packer.uses.update(self._uses)
        packer.held += self._held
        packer.dynamic = packer.dynamic or self._dynamic
        packer.here = packer.here or self._here
        return blob_cache.load, (self._split,)


def put(value: T) -> Handle[T]:
    """Takes a snapshot of a value, which is then sent to each machine at most once.

        table = meshnode.put(load_table())
        pool.starmap(score, [(table, row) for row in rows])

    Pass the handle to any number of tasks, as an argument or inside one. Each task receives its own
    copy of the value. The snapshot is freed once the handle and its calls are gone.
    """
    return Handle(value)


messages.resource_reducers[Handle] = lambda packer, handle: handle._reduce_resource(packer)
