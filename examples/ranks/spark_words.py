"""Prints the most frequent words in a directory of text files. See spark.sh."""

import sys

from pyspark.sql import SparkSession, functions as F

spark = SparkSession.builder.config("spark.sql.shuffle.partitions", 4).getOrCreate()
words = spark.read.text(sys.argv[1]).select(F.explode(F.split("value", " ")).alias("word"))
for word, count in words.groupBy("word").count().orderBy(F.desc("count"), "word").take(3):
    print(word, count)
print(spark.sparkContext.defaultParallelism, "CPUs")
spark.stop()
