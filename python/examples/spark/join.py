"""Totals orders by country: python join.py CUSTOMERS ORDERS

Customers are lines of the form "ID,COUNTRY", and orders are lines of the form "CUSTOMER,CENTS".
"""

import sys

from meshnode.spark import SparkConf, SparkContext

with SparkContext(conf=SparkConf().setAppName("join")) as sc:
    customers = sc.textFile(sys.argv[1]).map(lambda line: tuple(line.split(",")))
    orders = sc.textFile(sys.argv[2]).map(lambda line: tuple(line.split(","))).mapValues(int)
    by_country = orders.leftOuterJoin(customers).values().map(lambda sale: (sale[1], sale[0]))
    totals = by_country.aggregateByKey(
        (0, 0), lambda total, cents: (total[0] + 1, total[1] + cents), lambda a, b: (a[0] + b[0], a[1] + b[1])
    )
    for country, (count, cents) in totals.sortBy(lambda row: (-row[1][1], row[0] or "")).collect():
        print(country or "unknown", count, cents)
    print(customers.subtractByKey(orders).count(), "customers have no orders")
