"""Runs one workload of the flow- cases of "bench race" in Dask, and prints the seconds that it took.

Usage: dask_rival.py words|records. It starts $WORKERS single-threaded processes on loopback,
and runs the workload $WARMUP times before the run that counts.
"""
import collections
import os
import re
import sys
import time

import dask
import dask.bag
import dask.bytes
import dask.dataframe
import pandas
from dask.distributed import Client, LocalCluster

RECORD, KEY = 100, 10
WORD = re.compile(rb"[^ \t\n]+")


def count(block):
    return collections.Counter(WORD.findall(block))


def add(counters):
    total = collections.Counter()
    for counter in counters:
        total.update(counter)
    return total


def words(path, out):
    """Count the words of each block, and sum the counters in a tree."""
    files = sorted(os.path.join(folder, name) for folder, _, names in os.walk(path) for name in names)
    _, blocks = dask.bytes.read_bytes(files, blocksize="16MiB", delimiter=b"\n", sample=False)
    parts = [dask.delayed(count)(b) for file in blocks for b in file]
    while len(parts) > 1:
        parts = [dask.delayed(add)(parts[i : i + 8]) for i in range(0, len(parts), 8)]
    total = parts[0].compute()
    with open(out, "wb") as f:
        f.writelines(b"%s\t%d\n" % pair for pair in sorted(total.items()))


def frame(path, first, n):
    with open(path, "rb") as f:
        f.seek(first * RECORD)
        data = f.read(n * RECORD).decode("ascii")
    records = [data[i : i + RECORD] for i in range(0, len(data), RECORD)]
    return pandas.DataFrame({"key": [r[:KEY] for r in records], "record": records}, dtype="string[pyarrow]")


def records(path, out):
    """Sort a data frame of keys and records by key."""
    total, size = os.path.getsize(path) // RECORD, 160_000
    parts = [dask.delayed(frame)(path, i, min(size, total - i)) for i in range(0, total, size)]
    empty = pandas.DataFrame({"key": [], "record": []}, dtype="string[pyarrow]")
    sorted_frame = dask.dataframe.from_delayed(parts, meta=empty).sort_values("key")

    def write(part, i):
        with open(f"{out}.{i:05}", "w", newline="") as f:
            f.writelines(part["record"])

    pieces = [dask.delayed(write)(p, i) for i, p in enumerate(sorted_frame.to_delayed())]
    dask.compute(*pieces)
    with open(out, "wb") as whole:
        for i in range(len(pieces)):
            with open(f"{out}.{i:05}", "rb") as part:
                whole.write(part.read())
            os.remove(f"{out}.{i:05}")


def main():
    path, out, workers = os.environ["IN"], os.environ["OUT"], os.environ["WORKERS"]
    work = {"words": words, "records": records}[sys.argv[1]]
    with LocalCluster(n_workers=int(workers), threads_per_worker=1, host="127.0.0.1", dashboard_address=None) as cluster, Client(cluster):
        for _ in range(int(os.environ["WARMUP"]) + 1):
            began = time.monotonic()
            work(path, out)
        print(time.monotonic() - began)


if __name__ == "__main__":
    main()
