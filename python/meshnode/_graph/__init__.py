"""Task graphs on pool workers, for Dask and for object references.

A result stays on the worker that made it (store), and moves directly to the workers that need it
(peers). The program decides what runs where, and what must be recomputed (scheduler, placement).
It talks to the workers through a cluster, and each of them runs its tasks with a runner.
"""
