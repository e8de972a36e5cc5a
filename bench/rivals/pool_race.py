"""Runs one workload of "bench race" in a process pool, and prints the seconds that it took.

Usage: pool_race.py meshnode|multiprocessing|Ray WORKLOAD. A wrong answer raises an exception.
"""

import importlib
import os
import sys
import time
from typing import Any, Callable

import numpy

ELEMENTS = 50_000_000 // 8
STEPS = 1_000_000


def increase(x: int) -> int:
    return x + 1


def warm_up(seconds: float) -> float:
    time.sleep(seconds)
    return float(numpy.zeros(1).sum())


def spin(start: int) -> int:
    return sum(i * i for i in range(start, start + STEPS))


def squares_below(n: int) -> int:
    return (n - 1) * n * (2 * n - 1) // 6


def array(start: int) -> Any:
    return numpy.arange(start, start + ELEMENTS, dtype=numpy.int64)


def total(values: Any) -> int:
    return int(values.sum())


def total_of_array(start: int) -> int:
    return ELEMENTS * start + ELEMENTS * (ELEMENTS - 1) // 2


def prepare(workload: str, pool: Any, size: int, seed: int) -> tuple[Callable[[], list[Any]], list[int]]:
    """Returns the work to time, and its answer. An array in the result stands for its total."""
    items = range(seed, seed + size)
    if workload == "apply":
        return lambda: [pool.apply(increase, (i,)) for i in items], [i + 1 for i in items]
    if workload == "calls":
        return lambda: pool.map(increase, items, 1), [i + 1 for i in items]
    if workload == "map":
        return lambda: pool.map(increase, items), [i + 1 for i in items]
    if workload == "cpu":
        return lambda: pool.map(spin, items, 1), [squares_below(i + STEPS) - squares_below(i) for i in items]
    if workload == "results":
        return lambda: pool.map(array, items, 1), [total_of_array(i) for i in items]
    if workload == "arguments":
        arrays = [array(i) for i in items]
        return lambda: pool.map(total, arrays, 1), [total_of_array(i) for i in items]
    if workload == "shared":
        same = [array(seed)] * size
        return lambda: pool.map(total, same, 1), [total_of_array(seed)] * size
    raise ValueError(f"unknown workload {workload!r}")


def open_pool(kind: str, workers: int) -> Any:
    if kind != "Ray":
        return importlib.import_module(kind).Pool(workers)
    os.environ["RAY_USAGE_STATS_ENABLED"] = "0"
    importlib.import_module("ray").init(
        num_cpus=workers, include_dashboard=False, log_to_driver=False, _node_ip_address="127.0.0.1"
    )
    return importlib.import_module("ray.util.multiprocessing").Pool(workers)


def main(kind: str, workload: str) -> None:
    workers = int(os.environ["WORKERS"])
    with open_pool(kind, workers) as pool:
        for _ in range(3):
            pool.map(warm_up, [0.2] * workers, 1)
        work, want = prepare(workload, pool, int(os.environ["SIZE"]), int(os.environ["SEED"]) % 1_000_000)
        began = time.perf_counter()
        results = work()
        took = time.perf_counter() - began
    if [total(r) if isinstance(r, numpy.ndarray) else r for r in results] != want:
        raise AssertionError(f"{kind} gave a wrong answer")
    print(took)


if __name__ == "__main__":
    main(*sys.argv[1:])
