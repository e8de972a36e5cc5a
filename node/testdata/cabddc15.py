"""Leaves a durable job and cached results on a node ("write"), or checks that they are there ("read").

Release cabddc15 wrote them, and the current package reads them. Changing a cached function changes
its key, so run cabddc15.sh again afterward.
"""

from __future__ import annotations

import dataclasses
import os
import pickle
import sys
import time

import meshnode
from meshnode import caching


@dataclasses.dataclass
class Square:
    value: int
    time: float


def square(n: int) -> Square:
    if n == 2:
        raise ValueError("no square of 2")
    if n == 3:
        os.system("meshnode-hold 2>/dev/null")
    return Square(n * n, time.time())


@meshnode.cache
def padded_time(padding: int) -> tuple[float, bytes]:
    return time.time(), bytes(padding)


# A small result is stored in its entry, and a large one in blocks.
PADDINGS = (10, 100_000)


def write() -> None:
    for padding in PADDINGS:
        padded_time(padding)
    job = meshnode.submit(square, range(4), name="squares")
    for _ in range(600):
        if job.status().unfinished == 1:
            return
        time.sleep(0.2)
    sys.exit(f"the job is stuck: {job.status()}")


def read(written: float) -> None:
    """Fails unless all that was computed before the time `written` can be read, and the job's results are reused."""
    for padding in PADDINGS:
        key = caching._key(vars(padded_time)["_meshnode_cache"], (padding,), {})
        computed, data = pickle.loads(caching._stored(key, caching._name(padded_time))[1])
        assert computed < written and data == bytes(padding), f"padded_time({padding}) was not kept"
        # The release did not record what a call read, so its results may be stale.
        assert padded_time(padding)[0] > computed, f"padded_time({padding}) was not computed again"
    job = meshnode.attach("squares")
    assert job.items() == [0, 1, 2, 3], job.items()
    zero, one, two, three = job.results(timeout=120, return_exceptions=True)
    assert isinstance(two, ValueError) and two.args == ("no square of 2",), repr(two)
    got = [(s.value, s.time < written) for s in (zero, one, three)]
    assert got == [(0, True), (1, True), (9, False)], got


if __name__ == "__main__":
    if sys.argv[1] == "write":
        write()
    else:
        read(float(sys.argv[2]))
