"""Prints the most frequent words in a directory of text files. See ray.sh."""

import collections
import pathlib
import sys

import ray


@ray.remote(scheduling_strategy="SPREAD")
def count(path: pathlib.Path) -> collections.Counter[str]:
    return collections.Counter(path.read_text().split())


ray.init()
counts = ray.get([count.remote(path) for path in pathlib.Path(sys.argv[1]).iterdir()])
for word, n in sum(counts, collections.Counter()).most_common(3):
    print(word, n)
print(int(ray.cluster_resources()["CPU"]), "CPUs")
