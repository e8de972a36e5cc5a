"""Runs one durable job of a trivial function, checks its results, and prints the seconds it took."""

import sys
import time

import meshnode

count = int(sys.argv[1])
start = time.monotonic()
results = meshnode.submit(lambda n: n * n, range(count), name="squares").results()
seconds = time.monotonic() - start
if results != [n * n for n in range(count)]:
    sys.exit("the results are wrong")
print(seconds)
