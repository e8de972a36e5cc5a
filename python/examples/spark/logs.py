"""Summarizes a web server's logs in the Common Log Format: python logs.py INPUT"""

import re
import sys
from operator import add
from typing import NamedTuple

from meshnode.spark import SparkContext, StorageLevel

LINE = re.compile(r'(\S+) \S+ \S+ \[[^]]+\] "\S+ (\S+) \S+" (\d{3}) (\d+|-)')


class Request(NamedTuple):
    host: str
    path: str
    status: int
    size: int


with SparkContext(appName="logs") as sc:
    malformed = sc.accumulator(0)

    def parse(line: str) -> list[Request]:
        match = LINE.match(line)
        if match is None:
            malformed.add(1)
            return []
        return [Request(match[1], match[2], int(match[3]), int(match[4].replace("-", "0")))]

    requests = sc.textFile(sys.argv[1]).flatMap(parse).persist(StorageLevel.MEMORY_AND_DISK)
    print(requests.count(), "requests from", requests.map(lambda r: r.host).distinct().count(), "hosts")
    print("statuses:", sorted(requests.map(lambda r: r.status).countByValue().items()))
    sizes = requests.map(lambda r: r.size).stats()
    print(f"sizes: mean {sizes.mean():.2f}, deviation {sizes.stdev():.2f}, largest {sizes.max():.0f}")
    missing = requests.filter(lambda r: r.status == 404).map(lambda r: (r.path, 1)).reduceByKey(add)
    print("most often missing:", missing.top(3, key=lambda pair: (pair[1], pair[0])))
    print(malformed.value, "malformed lines")
