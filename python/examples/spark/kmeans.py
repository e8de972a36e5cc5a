"""Clusters points, one on each line, until the centers stop moving: python kmeans.py INPUT K"""

import math
import sys

from meshnode.spark import SparkContext

Point = list[float]


def nearest(point: Point, centers: list[Point]) -> int:
    return min(range(len(centers)), key=lambda i: math.dist(point, centers[i]))


def merge(a: tuple[Point, int], b: tuple[Point, int]) -> tuple[Point, int]:
    return [x + y for x, y in zip(a[0], b[0])], a[1] + b[1]


with SparkContext(appName="kmeans") as sc:
    points = sc.textFile(sys.argv[1]).map(lambda line: [float(x) for x in line.split()]).cache()
    centers, moved, rounds = points.take(int(sys.argv[2])), math.inf, 0
    while moved > 1e-6:
        shared = sc.broadcast(centers)
        sums = points.map(lambda point: (nearest(point, shared.value), (point, 1))).reduceByKey(merge)  # noqa: B023
        means = sums.mapValues(lambda total: [x / total[1] for x in total[0]]).collectAsMap()
        moved = max(math.dist(centers[i], mean) for i, mean in means.items())
        centers, rounds = [means.get(i, center) for i, center in enumerate(centers)], rounds + 1
    print(rounds, "rounds")
    for center in sorted(centers):
        print(*(f"{x:.4f}" for x in center))
