"""Runs one query of "bench race" on stored Parquet, in meshnode or DuckDB, and prints the seconds that it took."""

import importlib
import os
import sys
import time

import duckdb

ROWS = """
SELECT (hash(i, 1) % 50 + 1)::DECIMAL(15, 2) AS units, (hash(i, 2) % 9000000 / 100)::DECIMAL(15, 2) AS price,
    (hash(i, 3) % 11 / 100)::DECIMAL(15, 2) AS rebate, DATE '2020-01-01' + (hash(i, 4) % 2500)::INT AS day,
    ['web', 'shop', 'phone'][(hash(i, 5) % 3)::INT + 1] AS channel, hash(i, 6) % 2 = 0 AS paid
FROM range({size}) t(i)
"""
QUERIES = {
    "report": """
        SELECT channel, paid, count(*), sum(units), sum(price), sum(price * (1 - rebate)), max(price), min(day)
        FROM '{path}' WHERE day < '2026-09-01' GROUP BY ALL ORDER BY ALL""",
    "filter": "SELECT sum(price * rebate) FROM '{path}' WHERE year(day) = 2024 AND rebate > 0.05 AND units < 20",
}


def main(kind: str, workload: str) -> None:
    database = duckdb.connect(config={"threads": int(os.environ["WORKERS"])})
    database.execute("SET enable_progress_bar = false")
    local, query = os.environ["OUT"] + ".parquet", QUERIES[workload]
    database.sql(ROWS.format(size=os.environ["SIZE"])).write_parquet(local)
    want = database.sql(query.format(path=local)).fetchall()
    run, path = database.sql, local
    if kind == "meshnode":
        run, path = importlib.import_module("meshnode").sql, f"mesh://{os.environ['SEED']}.parquet"
        importlib.import_module("meshnode.fsspec").MeshFileSystem().put(local, path)
        run(query.format(path=path)).fetchall()  # starts the workers
    os.sync()
    began = time.perf_counter()
    got = run(query.format(path=path)).fetchall()
    print(time.perf_counter() - began)
    os.remove(local)
    if got != want:
        sys.exit(f"got {got}, want {want}")


if __name__ == "__main__":
    main(*sys.argv[1:])
