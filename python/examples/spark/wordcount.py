"""Counts words: python wordcount.py INPUT OUTPUT_DIRECTORY"""

import sys
from operator import add

from meshnode.spark import SparkContext

with SparkContext(appName="wordcount") as sc:
    words = sc.textFile(sys.argv[1]).flatMap(lambda line: line.split())
    counts = words.map(lambda word: (word, 1)).reduceByKey(add).cache()
    counts.sortByKey().map(lambda pair: f"{pair[0]}\t{pair[1]}").saveAsTextFile(sys.argv[2])
    for word, count in counts.takeOrdered(10, key=lambda pair: (-pair[1], pair[0])):
        print(word, count)
