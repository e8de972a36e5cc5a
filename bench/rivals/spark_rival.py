"""Runs one workload of the flow- cases of "bench race" in Spark, and prints the seconds that it took.

Usage: spark_rival.py words|records. It starts a standalone master and $WORKERS single-core workers on loopback,
and runs the workload $WARMUP times before the run that counts. Data frames keep the work in the JVM.
"""
import glob
import os
import shutil
import subprocess
import sys
import time

import pyspark
from pyspark.sql import SparkSession
from pyspark.sql import functions as f

HOME = os.path.dirname(pyspark.__file__)
PORT = 17077


def daemon(log, name, *args):
    """Start the master or a worker."""
    env = dict(os.environ, SPARK_HOME=HOME, SPARK_LOCAL_IP="127.0.0.1", SPARK_PUBLIC_DNS="127.0.0.1", SPARK_WORKER_DIR=os.path.join(log, "work"))
    with open(os.path.join(log, name.lower()), "ab") as to:
        return subprocess.Popen([os.path.join(HOME, "bin", "spark-class"), f"org.apache.spark.deploy.{name.lower()}.{name}", *args],
                                env=env, stdin=subprocess.DEVNULL, stdout=to, stderr=to)


def words(spark, path):
    lines = spark.read.option("lineSep", "\n").option("recursiveFileLookup", "true").text(path)
    word = lines.select(f.explode(f.split("value", "[ \t]+")).alias("word")).where("word != ''")
    return word.groupBy("word").count().orderBy("word").select(f.concat_ws("\t", "word", f.col("count").cast("string")))


def records(spark, path):
    return spark.read.option("lineSep", "\n").text(path).orderBy(f.substring("value", 1, 10))


def run(spark, work, path, out):
    parts = out + ".parts"
    shutil.rmtree(parts, ignore_errors=True)
    work(spark, path).write.option("lineSep", "\n").text(parts)
    with open(out, "wb") as whole:
        for part in sorted(glob.glob(os.path.join(parts, "part-*"))):
            with open(part, "rb") as one:
                shutil.copyfileobj(one, whole, 1 << 20)
    shutil.rmtree(parts)


def main():
    path, out, workers = os.environ["IN"], os.environ["OUT"], os.environ["WORKERS"]
    work = {"words": words, "records": records}[sys.argv[1]]
    log = out + ".spark"
    os.makedirs(log, exist_ok=True)
    master = f"spark://127.0.0.1:{PORT}"
    started = [daemon(log, "Master", "--host", "127.0.0.1", "--port", str(PORT), "--webui-port", "0")]
    try:
        time.sleep(5)
        started += [daemon(log, "Worker", "--host", "127.0.0.1", "--cores", "1", "--memory", "2g", "--webui-port", "0", master) for _ in range(int(workers))]
        spark = (
            SparkSession.builder.master(master)
            .config("spark.driver.host", "127.0.0.1").config("spark.driver.bindAddress", "127.0.0.1").config("spark.driver.memory", "2g")
            .config("spark.executor.memory", "2g").config("spark.executor.cores", "1").config("spark.ui.enabled", "false")
            .config("spark.sql.shuffle.partitions", str(2 * int(workers))).config("spark.local.dir", log).getOrCreate()
        )
        spark.sparkContext.setLogLevel("ERROR")
        spark.range(1000).repartition(int(workers)).count()  # wait for the executors
        for _ in range(int(os.environ["WARMUP"]) + 1):
            began = time.monotonic()
            run(spark, work, path, out)
        print(time.monotonic() - began)
        spark.stop()
    finally:
        for process in started:
            process.terminate()
        for process in started:
            process.wait()


if __name__ == "__main__":
    main()
