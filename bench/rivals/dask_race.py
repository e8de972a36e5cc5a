"""Runs one Dask workload of "bench race", and prints the seconds that it took.

Usage: dask_race.py meshnode|distributed groupby|median|join. A wrong answer raises an exception.
"""

import contextlib
import os
import sys
import time
from collections.abc import Iterator
from typing import Any

import dask
import dask.dataframe as dd
import numpy
import pandas

PARTITIONS = 24
CITIES = 10_000


def write_tables(directory: str, rows: int, seed: int) -> tuple[Any, Any]:
    """Writes sales, and a quarter as many customers, as Parquet files. Returns both tables."""
    rng = numpy.random.default_rng(seed)
    cities = pandas.array([f"city{n}" for n in range(CITIES)], dtype="string")
    count = max(1, rows // 4)
    sales = pandas.DataFrame(
        {
            "customer": rng.integers(count, size=rows),
            "city": cities.take(rng.integers(CITIES, size=rows)),
            "amount": rng.integers(100_000, size=rows),
        }
    )
    customers = pandas.DataFrame({"customer": rng.permutation(count), "segment": rng.integers(100, size=count)})
    for name, table in (("sales", sales), ("customers", customers)):
        os.makedirs(f"{directory}/{name}")
        size = -(-len(table) // PARTITIONS)
        for start in range(0, len(table), size):
            table.iloc[start : start + size].to_parquet(f"{directory}/{name}/{start:012}.parquet", index=False)
    return sales, customers


def query(workload: str, sales: Any, customers: Any) -> Any:
    """Returns the answer for pandas tables, or its plan for Dask's."""
    if workload == "groupby":
        return sales.groupby("city").amount.mean()
    if workload == "median":
        return sales.groupby("city").amount.median()
    if workload == "join":
        return sales.merge(customers, on="customer").groupby("segment").amount.sum()
    raise ValueError(f"unknown workload {workload!r}")


def run(workload: str, directory: str) -> Any:
    return query(workload, dd.read_parquet(f"{directory}/sales"), dd.read_parquet(f"{directory}/customers")).compute()


@contextlib.contextmanager
def scheduler(kind: str, workers: int) -> Iterator[None]:
    if kind == "meshnode":
        import meshnode

        with dask.config.set(scheduler=meshnode.dask.get, num_workers=workers):
            yield
        return
    from distributed import Client, LocalCluster

    with LocalCluster(n_workers=workers, threads_per_worker=1, host="127.0.0.1", dashboard_address=None) as cluster:
        with Client(cluster):
            yield


def main(kind: str, workload: str) -> None:
    directory, rows, seed = os.environ["OUT"], int(os.environ["SIZE"]), int(os.environ["SEED"])
    write_tables(f"{directory}/small", 10_000, seed)
    want = query(workload, *write_tables(f"{directory}/large", rows, seed))
    with scheduler(kind, int(os.environ["WORKERS"])):
        for _ in range(3):  # until every worker has started and imported pandas
            run(workload, f"{directory}/small")
        began = time.perf_counter()
        got = run(workload, f"{directory}/large")
        took = time.perf_counter() - began
    pandas.testing.assert_series_equal(got.sort_index(), want.sort_index(), check_index_type=False)
    print(took)


if __name__ == "__main__":
    main(*sys.argv[1:])
