"""Prints the most frequent words in a directory of text files. See dask.sh."""

import os
import sys

import dask.bag
from dask.distributed import Client

with Client(timeout=120) as client:
    client.wait_for_workers(int(os.environ["NNODES"]))
    words = dask.bag.read_text(os.path.join(sys.argv[1], "*")).str.split().flatten()
    for word, count in words.frequencies().topk(3, key=1).compute():
        print(word, count)
    print(sum(client.nthreads().values()), "CPUs")
