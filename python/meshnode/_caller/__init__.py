"""The side of a pool or process that runs in the calling program.

A worker_group opens sessions for a program, which answers the requests of its workers. launch and
worker_file are what a node needs to start one. Nothing here imports _worker.
"""
