"""Seeded inputs for the programs in examples/spark, and what PySpark prints for them."""

from __future__ import annotations

import gzip
import random
from pathlib import Path

EXAMPLES = Path(__file__).parent.parent / "examples" / "spark"

ARGUMENTS = {
    "wordcount": ["books", "counts"],
    "pagerank": ["links.txt", "5"],
    "kmeans": ["points.txt", "3"],
    "join": ["customers.csv", "orders-*.csv"],
    "logs": ["access.log,access.log.1.gz"],
}

# What each program prints with pyspark in place of meshnode.spark.
ANSWERS = Path(__file__).parent / "spark_answers"


def write(directory: Path, scale: int = 1) -> None:
    draw = random.Random(1).random  # the only method whose numbers are the same in every version

    def skewed(limit: int) -> int:
        return int(limit * draw() ** 3)

    def lines(name: str, texts: list[str]) -> None:
        data = "".join(text + "\n" for text in texts).encode()
        (directory / name).write_bytes(gzip.compress(data) if name.endswith(".gz") else data)

    def request() -> str:
        status, size = (200, 200, 404, 304)[int(4 * draw())], skewed(9999) or "-"
        line = f'host{skewed(99)} - - [01/Jan/2020:00:00:00 +0000] "GET /{skewed(50)} HTTP/1.1" {status} {size}'
        return line if draw() > 0.02 else line[:20]

    (directory / "books").mkdir()
    for name in ("a.txt", "b.txt.gz", "_skipped"):
        lines(f"books/{name}", [" ".join(f"wörd{skewed(500)}" for _ in range(skewed(20))) for _ in range(900 * scale)])
    lines("links.txt", [f"{int(300 * scale * draw())} {skewed(300 * scale)}" for _ in range(2000 * scale)])
    lines("points.txt", [f"{i % 3 * 4 + 5 * draw():.3f} {i % 3 + draw():.3f}" for i in range(900 * scale)])
    lines("customers.csv", [f"c{i},{('DE', 'FR', 'JP', 'US')[skewed(4)]}" for i in range(400 * scale)])
    for name in ("orders-1.csv", "orders-2.csv"):
        lines(name, [f"c{skewed(450 * scale)},{skewed(10000)}" for _ in range(500 * scale)])
    for name in ("access.log", "access.log.1.gz"):
        lines(name, [request() for _ in range(1000 * scale)])
