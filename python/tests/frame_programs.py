"""Five DataFrame programs. spark_answers/frames.txt has what they print with PySpark 4.3.

To record it again: python frame_programs.py pyspark > spark_answers/frames.txt
"""

from __future__ import annotations

import datetime
import importlib
import json
import sys
import tempfile
from pathlib import Path
from typing import Any


def sales(spark: Any, sql: Any, F: Any, folder: Path) -> None:
    """Reads CSV with gaps and quotes, aggregates, pivots, and passes through Parquet."""
    lines = ["Day,City,Units,Price"]
    for i in range(90):
        city = ["Oslo", '"Paris, TX"', "Lima", ""][i % 7 % 4]
        lines.append(f"2024-{i % 3 + 1:02}-{i % 28 + 1:02},{city},{i % 11 or ''},{i % 9 * 1.25}")
    (folder / "sales.csv").write_text("\n".join(lines) + "\n")
    print(spark.read.csv(str(folder / "sales.csv")).head(2))
    rows = spark.read.csv(str(folder / "sales.csv"), header=True, inferSchema=True)
    rows.printSchema()
    rows = rows.fillna(1).withColumn("Total", F.col("Price") * F.col("Units")).withColumn("Month", F.month("Day"))
    rows.groupBy("City").agg(F.sum("Total"), F.count("*"), F.max("Day")).write.parquet(str(folder / "cities"))
    cities = spark.read.parquet(str(folder / "cities"))
    cities.withColumn("Whole", F.col("sum(Total)").cast("int")).orderBy("City").show()
    rows.where("Units > 9").groupBy("City").pivot("Month", [1, 2, 4]).count().orderBy(F.desc("City")).show()


def staff(spark: Any, sql: Any, F: Any, folder: Path) -> None:
    """Joins in several ways, and ranks with nulls."""
    people = spark.createDataFrame(
        [(1, "Ada", "eng", None, 120), (2, "Bob", "eng", 1, None), (3, "Cy", "ops", 1, 90), (4, "Di", None, 3, 70)],
        ["id", "Name", "dept", "boss", "pay"],
    )
    floors = spark.createDataFrame([("eng", 1), ("hr", 2)], "dept string, Floor int")
    people.join(floors, "dept", "outer").groupBy("dept").agg(F.count("id"), F.max("Floor")).orderBy("dept").show()
    people.join(floors, people.dept == floors.dept, "full").orderBy("id").show(4, truncate=False)
    raised = people.withColumn("pay", people.pay * 1.5)
    print(people.join(raised, "id").select("id", raised.pay).orderBy("pay", "id").collect())
    pairs = people.alias("p").join(people.alias("b"), F.col("p.boss") == F.col("b.id"))
    print(pairs.groupBy("b.Name").agg(F.sort_array(F.collect_list("p.pay")).alias("pays")).orderBy("Name").collect())
    ranked = people.withColumn("rank", F.rank().over(sql.Window.orderBy("pay")))
    print([tuple(row) for row in ranked.orderBy("id").orderBy("rank").select("Name", "rank").collect()])


def events(spark: Any, sql: Any, F: Any, folder: Path) -> None:
    """Reads nested JSON, and cuts sessions with windows."""
    with open(folder / "events.json", "w") as file:
        for i in range(40):
            time = datetime.datetime(2024, 3, 1) + datetime.timedelta(minutes=i * i % 301)
            event = {"user": {"name": f"u{i % 3}"}, "at": str(time), "tags": ["a", "b", "c"][: i % 4]}
            print(json.dumps({**event, "cost": i / 4 if i % 5 else 1}), file=file)
    rows = spark.read.json(str(folder / "events.json"))
    print(rows.dtypes)
    rows.select(F.explode("tags").alias("tag"), "cost").groupBy("tag").sum("cost").orderBy("tag").show()
    times = rows.select("user.name", F.unix_timestamp("at").alias("second"))
    gap = F.col("second") - F.lag("second").over(sql.Window.partitionBy("name").orderBy("second"))
    starts = times.withColumn("start", F.when(gap <= 1200, 0).otherwise(1))
    print(starts.groupBy("name").agg(F.sum("start").alias("sessions")).orderBy("name").toPandas().values.tolist())


def words(spark: Any, sql: Any, F: Any, folder: Path) -> None:
    """Moves between DataFrames and RDDs."""
    (folder / "text").write_text("".join(f"The {i % 4} cats, {'and a dog ' * (i % 3)}\n" for i in range(30)))
    lines = spark.read.text(str(folder / "text"))
    split = lines.select(F.explode(F.split(F.lower("value"), r"\W+")).alias("word")).where(F.length("word") > 0)
    counts = split.groupBy("word").count()
    print(counts.orderBy(F.desc("count"), "word").rdd.map(lambda row: row.asDict()).take(3))
    Length = sql.Row("word", "letters")
    lengths = lines.rdd.flatMap(lambda row: row.value.lower().split()).distinct().map(lambda w: Length(w, len(w)))
    counts.join(lengths.toDF(), "word", "left").groupBy("letters").agg({"count": "sum"}).orderBy("letters").show()


def queries(spark: Any, sql: Any, F: Any, folder: Path) -> None:
    """Uses SQL on views."""
    spark.range(1, 30).selectExpr("id", "id % 4 AS Kind", "nullif(id % 5, 0) AS score").createOrReplaceTempView("items")
    spark.sql("SELECT Kind, count(*), avg(score), sum(id) div 7 AS q FROM items GROUP BY Kind ORDER BY Kind").show()
    best = "WITH best AS (SELECT max(score) AS top FROM items) SELECT id / 2 AS half FROM items, best WHERE score = top"
    spark.sql(best + " AND id > :least", args={"least": 10}).createOrReplaceTempView("items")
    print(spark.sql("SELECT half, CAST(half AS INT) AS whole FROM items ORDER BY half DESC").collect())
    print(spark.sql("SELECT a.half, b.half FROM items a JOIN items b ON a.half = b.half + 5 ORDER BY 1").collect())


def run(package: str, spark: Any) -> None:
    sql, functions = (importlib.import_module(f"{package}.{name}") for name in ("sql", "sql.functions"))
    for program in (sales, staff, events, words, queries):
        print("#", program.__name__)
        with tempfile.TemporaryDirectory() as folder:
            program(spark, sql, functions, Path(folder))


if __name__ == "__main__":
    run(sys.argv[1], importlib.import_module(f"{sys.argv[1]}.sql").SparkSession.builder.getOrCreate())
