"""Ranks the pages in lines of the form "SOURCE TARGET": python pagerank.py INPUT ROUNDS"""

import sys
from operator import add

from meshnode.spark import SparkContext

DAMPING = 0.85


def shares(targets: list[int], rank: float) -> list[tuple[int, float]]:
    share = rank / len(targets)
    return [(target, share) for target in targets]


with SparkContext(appName="pagerank") as sc:
    edges = sc.textFile(sys.argv[1]).map(lambda line: tuple(map(int, line.split())))
    links = edges.groupByKey().mapValues(list).cache()
    partitions = links.getNumPartitions()
    ranks = links.mapValues(lambda _: 1.0)
    for _ in range(int(sys.argv[2])):
        received = links.join(ranks, partitions).flatMap(lambda page: shares(*page[1]))
        ranks = received.reduceByKey(add, partitions).mapValues(lambda total: 1 - DAMPING + DAMPING * total)
    for page, rank in ranks.takeOrdered(10, key=lambda pair: (-round(pair[1], 6), pair[0])):
        print(page, f"{rank:.6f}")
