"""The shared tree as the fsspec filesystem mesh://; see docs/reference/fsspec.md.

    pandas.read_parquet("mesh://sales")

Each layer uses only those before it:

    tree                the node's routes for the shared tree, with the errors of a filesystem
    retention           keeps the content of open files from being collected
    reader, writer      open files
    listing             everything that only reads names
    filesystem          the public class

No object holds the address of a node, so each process talks to the node of its own machine.
"""

from __future__ import annotations

import fsspec

from .filesystem import MeshFileSystem
from .tree import ChangedError, UnavailableError

__all__ = ["ChangedError", "MeshFileSystem", "UnavailableError"]

# The entry point does this too, but only if the package is installed.
fsspec.register_implementation("mesh", MeshFileSystem, clobber=True)
