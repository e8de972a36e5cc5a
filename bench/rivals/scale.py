"""The Python clients of "bench scale". Each warms up its workers, does the timed work, and writes $OUT.

Usage: scale.py meshnode-pool|ray-pool|dask-join
"""

import contextlib
import math
import os
import sys
import time
from collections.abc import Iterator
from typing import Any

NODES = int(os.environ["NODES"])


@contextlib.contextmanager
def timed() -> Iterator[None]:
    """Has the benchmark limit the machines and measure the block."""
    print("\nready", flush=True)
    input()
    yield
    print("\ndone", flush=True)
    input()


def spin(steps: int) -> int:
    return sum(i % 7 for i in range(steps))


def worker_id(seconds: float) -> int:
    time.sleep(seconds)
    return os.getpid()


def map_in(pool: Any) -> None:
    workers: set[int] = set()
    while len(workers) < NODES:
        workers.update(pool.map(worker_id, [0.2] * 2 * NODES, 1))
    with open(os.environ["IN"] + "/steps") as lines:
        items = [int(line) for line in lines]

    with timed(), open(os.environ["OUT"], "w") as out:
        for steps, total in zip(items, pool.map(spin, items)):
            print(steps, total, sep="\t", file=out)


def meshnode_pool() -> None:
    import meshnode

    with meshnode.Pool(NODES) as pool:
        map_in(pool)


def ray_pool() -> None:
    import ray
    from ray.util.multiprocessing import Pool

    head = os.environ["HEAD"]
    ray.init(address=f"{head}:6379", log_to_driver=False, _node_ip_address=head)
    # An actor that needs a core gets a machine of its own.
    with Pool(NODES, ray_remote_args={"num_cpus": 1}) as pool:
        map_in(pool)


def read_table(path: str) -> Any:
    """Returns a Parquet file as one partition for each worker. By default, Dask would make too few."""
    import dask.dataframe
    import pyarrow.parquet

    row_groups = pyarrow.parquet.read_metadata(path).num_row_groups
    return dask.dataframe.read_parquet(path, split_row_groups=math.ceil(row_groups / NODES))


def join(directory: str) -> Any:
    sales = read_table(f"{directory}/sales.parquet")
    people = read_table(f"{directory}/people.parquet")
    by_region = sales.merge(people, on="person").groupby("region")
    return by_region.price.agg(["count", "sum"]).compute().sort_index()


def dask_join() -> None:
    from dask.distributed import Client

    with Client(os.environ["HEAD"] + ":8786", timeout=120) as client:
        client.wait_for_workers(NODES, timeout=120)
        join(os.environ["WARM"])
        with timed():
            join(os.environ["IN"]).to_csv(os.environ["OUT"], header=["sales", "total"])


if __name__ == "__main__":
    clients = {"meshnode-pool": meshnode_pool, "ray-pool": ray_pool, "dask-join": dask_join}
    clients[sys.argv[1]]()
