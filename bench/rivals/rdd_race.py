"""Runs one RDD program of "bench race" in meshnode.spark or pyspark, and prints the seconds that it took."""

import importlib
import os
import sys
import time
from operator import add

ROUNDS = 10
WORKERS = int(os.environ["WORKERS"])


def words(sc, path):
    return sc.textFile(path).flatMap(lambda line: line.split()).map(lambda word: (word, 1)).reduceByKey(add)


def shares(page):
    targets, rank = page[1]
    share = rank // len(targets)
    return [(target, share) for target in targets]


def pagerank(sc, path):
    """Ranks are millionths, so that every engine gets the same numbers. The links are shuffled only once."""
    edges = sc.textFile(path).map(lambda line: tuple(map(int, line.split())))
    links = edges.groupByKey(WORKERS).mapValues(list).cache()
    ranks = links.mapValues(lambda _: 1_000_000)
    for _ in range(ROUNDS):
        totals = links.join(ranks, WORKERS).flatMap(shares).reduceByKey(add, WORKERS)
        ranks = totals.mapValues(lambda total: 150_000 + total * 85 // 100)
    return ranks


def main(module, workload):
    os.environ.update(PYSPARK_PYTHON=sys.executable, SPARK_LOCAL_IP="127.0.0.1")
    spark, program = importlib.import_module(module), {"words": words, "pagerank": pagerank}[workload]
    conf = spark.SparkConf().set("spark.ui.enabled", "false").set("spark.ui.showConsoleProgress", "false")
    with spark.SparkContext(f"local[{WORKERS}]", workload, conf=conf.set("spark.driver.memory", "2g")) as sc:
        # A run on the input's first lines starts the workers and loads the JVM's classes.
        small = os.environ["IN"] + ".small"
        with open(os.environ["IN"]) as source, open(small, "w") as target:
            target.writelines(source.readlines(1 << 16))
        words(sc, small).count()
        began = time.perf_counter()
        result = program(sc, os.environ["IN"]).collect()
        with open(os.environ["OUT"], "w") as out:
            out.writelines(f"{key}\t{value}\n" for key, value in result)
        print(time.perf_counter() - began)


if __name__ == "__main__":
    main(*sys.argv[1:])
