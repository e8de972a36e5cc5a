"""Leaves an actor, an unfinished job and cached results on a node ("write"), or checks that they go on ("read").

Release 155df3e6e wrote them, and the current package reads them. The actor's state and the job's results hold pickles
of the package's own classes. Changing a cached function changes its key, so run 155df3e6e.sh again afterward.
"""

from __future__ import annotations

import dataclasses
import os
import sys
import time

import meshnode
import meshnode.ray as ray


@ray.remote
class Ledger:
    def __init__(self) -> None:
        self.entries: list[object] = []

    def add(self, entry: object) -> list[object]:
        self.entries.append(entry)
        return self.entries


@dataclasses.dataclass
class Square:
    value: int
    time: float


def square(n: int) -> Square:
    if n == 2:
        raise meshnode.MeshError("no square of 2")
    if n == 3:
        os.system("meshnode-hold 2>/dev/null")
    return Square(n * n, time.time())


@meshnode.cache
def stamp(argument: object, padding: int = 10) -> tuple[float, bytes]:
    return time.time(), bytes(padding)


# Each kind of argument has its own form in a key. A small result is stored in its entry, and a large one in blocks.
CACHED_CALLS = [
    (None, 10),
    ("caf\u00e9", 100_000),
    ({"rate": 0.25, "layers": [1, (2, b"3")], "tags": {"a", "b"}}, 10),
    (Square(4, 0.5), 10),
]


def write() -> None:
    for argument, padding in CACHED_CALLS:
        stamp(argument, padding)

    ledger = Ledger.options(name="ledger", lifetime="detached").remote()
    ray.get([ledger.add.remote("one"), ledger.add.remote(meshnode.TimeoutError("two"))], timeout=120)

    job = meshnode.submit(square, range(4), name="squares")
    for _ in range(600):
        if job.status().unfinished == 1:
            return
        time.sleep(0.2)
    sys.exit(f"the job is stuck: {job.status()}")


def read(written: float) -> None:
    """Fails unless all that was computed before the time `written` is reused."""
    for argument, padding in CACHED_CALLS:
        computed, data = stamp(argument, padding)
        assert computed < written and data == bytes(padding), f"stamp({argument!r}) was computed again"

    first, second, third = ray.get(ray.get_actor("ledger").add.remote("three"), timeout=120)
    assert (first, third) == ("one", "three"), (first, third)
    assert isinstance(second, meshnode.TimeoutError) and second.args == ("two",), repr(second)

    zero, one, two, three = meshnode.attach("squares").results(timeout=120, return_exceptions=True)
    assert isinstance(two, meshnode.MeshError) and two.args == ("no square of 2",), repr(two)
    got = [(s.value, s.time < written) for s in (zero, one, three)]
    assert got == [(0, True), (1, True), (9, False)], got


if __name__ == "__main__":
    if sys.argv[1] == "write":
        write()
    else:
        read(float(sys.argv[2]))
