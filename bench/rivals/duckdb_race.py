"""Runs a statement of "bench race" in DuckDB, and prints the seconds that it took after start-up."""

import os
import sys
import time

import duckdb


def main(statement: str) -> None:
    database = duckdb.connect(config={"threads": int(os.environ["WORKERS"])})
    database.execute("SET enable_progress_bar = false")
    began = time.perf_counter()
    database.execute(statement)
    print(time.perf_counter() - began)


if __name__ == "__main__":
    main(sys.argv[1])
