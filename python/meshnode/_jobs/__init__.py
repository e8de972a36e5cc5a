"""Durable jobs: Python functions that the mesh runs without their caller.

Each layer uses only those before it:

    archives, environment    packages and files as file sets of the mesh
    imports, program         a function and its environment as the program of a job's stage
    records, written         the JSON lines that carry items, results and files
    supervisor, task         what a node runs for each share of the items
    submission, attempt      starting one job of the mesh, and collecting its results
    resolving                asking the node which job a name means
    lookup, progress         finding a job with its retries, and waiting for it, for meshnode.jobs

This module imports none of them, because every task loads it.
"""
