"""A Dask scheduler that runs dataframes, arrays, bags and delayed calls on the mesh.

    import dask
    import meshnode

    dask.config.set(scheduler=meshnode.dask.get)

The program turns Dask's graph into tasks (graph, shuffles), and runs them with the package _graph
(computation, cluster, executor). It finds the files in tasks (named_files), serves the local ones
(file_server) and checks retries (reruns).
"""

from __future__ import annotations

from types import ModuleType
from typing import Any

from . import locks

__all__ = ["close", "get"]


def _client() -> ModuleType:
    try:
        import dask._task_spec  # noqa: F401
    except ModuleNotFoundError as e:
        if e.name not in ("dask", "dask._task_spec"):
            raise
        raise ModuleNotFoundError("meshnode.dask needs a recent Dask: pip install -U dask", name="dask") from e
    from . import client

    return client


class _Get:
    """Computes the keys of a Dask graph on the mesh. Pass it to Dask as the scheduler:

        frame.compute(scheduler=meshnode.dask.get)

    The workers start with the first computation, and stay until the program exits or calls close.
    Their options, such as meshnode.workers and meshnode.memory, are in Dask's configuration.
    """

    def __call__(self, graph: Any, keys: Any, **options: Any) -> Any:
        return _client().compute(graph, keys, **options)

    def persist(self, collections: Any, **options: Any) -> Any:
        """Computes collections and leaves their partitions on the workers. dask.persist calls it."""
        return _client().persist(collections, **options)

    def __repr__(self) -> str:
        return "meshnode.dask.get"


get = _Get()

locks.teach_xarray(get)


def close() -> None:
    """Stops the workers. The next computation starts new ones, and recomputes the persisted data that it needs."""
    _client().close()
