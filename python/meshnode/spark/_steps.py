"""The narrow steps. Each takes the elements of a partition, and returns other elements.

They call the user's functions from generators. The built-in map would take a StopIteration in such
a function for the end of the partition.
"""

from __future__ import annotations

import itertools
import math
import os
import random
import shlex
import subprocess
import threading
from collections.abc import Iterable, Iterator, Sequence
from typing import IO, Any, Callable

from . import _hashing, taskcontext

Function = Callable[[Any], Any]
Step = Callable[..., Iterable[Any]]

# The largest mean for which the product in _poisson cannot underflow.
_MAX_MEAN = 500


def fused(steps: Sequence[Step], elements: Iterable[Any]) -> Iterable[Any]:
    for step in steps:
        elements = step(iter(elements))
    return elements


def mapped(f: Function, elements: Iterable[Any]) -> Iterator[Any]:
    return (f(x) for x in elements)


def flat_mapped(f: Function, elements: Iterable[Any]) -> Iterator[Any]:
    return itertools.chain.from_iterable(f(x) for x in elements)


def filtered(f: Function, elements: Iterable[Any]) -> Iterator[Any]:
    return (x for x in elements if f(x))


def values_mapped(f: Function, pairs: Iterable[Any]) -> Iterator[Any]:
    return ((pair[0], f(pair[1])) for pair in pairs)


def values_flat_mapped(f: Function, pairs: Iterable[Any]) -> Iterator[Any]:
    return ((pair[0], value) for pair in pairs for value in f(pair[1]))


def as_pairs(site: str, elements: Iterable[Any]) -> Iterator[Any]:
    """Keeps the first two fields of each element, as PySpark's joins do."""
    for element in elements:
        try:
            pair = element[0], element[1]
        except (TypeError, LookupError):
            _hashing.check_pair(element, site)
            raise
        yield pair


def keyed(f: Function, elements: Iterable[Any]) -> Iterator[Any]:
    return ((f(x), x) for x in elements)


def with_index(f: Callable[[int, Iterator[Any]], Iterable[Any]], elements: Iterator[Any]) -> Iterable[Any]:
    return f(taskcontext.current().index, elements)


def counted(elements: Iterable[Any]) -> list[int]:
    return [sum(1 for _ in elements)]


def numbered(elements: Iterable[Any], counts: Iterable[int]) -> Iterator[Any]:
    """Pairs each element with its position in the RDD, given the lengths of all partitions."""
    return zip(elements, itertools.count(sum(itertools.islice(counts, taskcontext.current().index))))


def identified(elements: Iterable[Any]) -> Iterator[Any]:
    task = taskcontext.current()
    return zip(elements, itertools.count(task.index, task.tasks))


def zipped(site: str, left: Iterable[Any], right: Iterable[Any]) -> Iterator[Any]:
    missing = object()
    for pair in itertools.zip_longest(left, right, fillvalue=missing):
        if pair[0] is missing or pair[1] is missing:
            raise ValueError(f"{site}: the partitions differ in length: use zipWithIndex and join")
        yield pair


def sampled(fraction: Function, replace: bool, seed: int, elements: Iterable[Any]) -> Iterator[Any]:
    """Samples elements. fraction returns the expected number of copies of one."""
    draw = _generator(seed).random
    if replace:
        return (x for x in elements for _ in range(_poisson(draw, fraction(x))))
    return (x for x in elements if draw() < fraction(x))


def drawn_between(low: float, high: float, seed: int, elements: Iterable[Any]) -> Iterator[Any]:
    draw = _generator(seed).random
    return (x for x in elements if low <= draw() < high)


def with_draws(seed: int, elements: Iterable[Any]) -> Iterator[tuple[float, Any]]:
    draw = _generator(seed).random
    return ((draw(), x) for x in elements)


def _generator(seed: int) -> random.Random:
    return random.Random(f"{seed}/{taskcontext.current().index}")


def _poisson(draw: Callable[[], float], mean: float) -> int:
    count = 0
    while mean > 0:
        limit, product = math.exp(-min(mean, _MAX_MEAN)), draw()
        while product > limit:
            count, product = count + 1, product * draw()
        mean -= _MAX_MEAN
    return count


def piped(command: str, env: dict[str, str], check: bool, elements: Iterable[Any]) -> Iterator[str]:
    """Writes elements to a command as lines, and yields the lines that it prints."""
    failures: list[BaseException] = []

    def feed(stream: IO[bytes]) -> None:
        try:
            with stream:
                stream.writelines((str(x).rstrip("\n") + "\n").encode() for x in elements)
        except BrokenPipeError:
            pass  # a command need not read all of its input
        except BaseException as e:
            failures.append(e)

    pipe = subprocess.PIPE
    process = subprocess.Popen(shlex.split(command), env={**os.environ, **env}, stdin=pipe, stdout=pipe)
    assert process.stdout is not None
    feeder = threading.Thread(target=feed, args=(process.stdin,), daemon=True)
    feeder.start()
    try:
        yield from (line.rstrip(b"\n").decode(errors="replace") for line in process.stdout)
        process.wait()
    finally:
        process.kill()
        process.wait()
        process.stdout.close()
        feeder.join()
    if failures:
        raise failures[0]
    if check and process.returncode:
        raise RuntimeError(f"the command {command!r} exited with status {process.returncode}")
