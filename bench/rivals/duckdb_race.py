"""Runs one workload of "bench race" in DuckDB, and prints the seconds that it took."""

import os
import sys
import time

import duckdb

LINES = "read_csv($source, header=false, delim='\t', quote='', columns={'line': 'VARCHAR'})"
QUERIES = {
    "words": f"SELECT word, count(*) FROM (SELECT unnest(string_split(line, ' ')) AS word FROM {LINES}) GROUP BY word",
    "sort": f"SELECT line FROM {LINES} ORDER BY line",
    "sum": "SELECT city, sum(amount) FROM read_csv($source, header=true) GROUP BY city",
}


def main(workload: str) -> None:
    database = duckdb.connect(config={"threads": int(os.environ["WORKERS"])})
    database.execute("SET enable_progress_bar = false")
    target = os.environ["OUT"].replace("'", "''")
    began = time.perf_counter()
    database.execute(
        f"COPY ({QUERIES[workload]}) TO '{target}' (FORMAT csv, HEADER false, DELIMITER '\t', QUOTE '')",
        {"source": os.environ["IN"]},
    )
    print(time.perf_counter() - began)


if __name__ == "__main__":
    main(sys.argv[1])
