"""Keeps modules importable under the paths that they had in earlier releases.

Stored pickles name those paths: the items and results of durable jobs, and cached results. When a
module moves, add it here, and update the rows that lead to it.
"""

from __future__ import annotations

import importlib
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType

_PREFIX = "meshnode."


def _into(package: str, modules: str, earlier: str = "") -> dict[str, str]:
    """Returns the rows for modules that moved to a package and kept their names."""
    return {earlier + name: f"{package}.{name}" for name in modules.split()}


def _made_private(package: str, modules: str) -> dict[str, str]:
    """Returns the rows for modules of a package whose names got a leading underscore."""
    return {f"{package}.{name}": f"{package}._{name}" for name in modules.split()}


# The current path of each module that has moved, by its earlier paths, the oldest first. All omit _PREFIX.
_MOVED = {
    **_into("_cache", "array_digests digests file_reads package_digests references"),
    **_into("_caller", "groups launch other_platforms program uv_builds worker_file worker_group"),
    **_into("_client", "binary node placement progress session"),
    **_into("_files", "contents file_receiver file_return file_watch package_cache project_files stray_files"),
    **_into("_files", "transfer"),
    **_into("_graph", "peers placement scheduler store tasks", earlier="dask."),
    **_into("_jobs", "archives attempt command_submit environment imports", earlier="jobs."),
    **_into("_jobs", "lookup program progress records redaction requirements submission", earlier="jobs."),
    **_into("_jobs", "supervisor task written", earlier="jobs."),
    **_into("_packages", "distributions modules package_choice package_source wheel_tags"),
    **_into("_pickling", "blob_cache blob_store blobs classes definitions imported large_results memmaps messages"),
    **_into("_pickling", "recipes snapshots standard unpickling usage values"),
    **_into("_sync", "hosted pipe_host shares sync_hosts"),
    **_into("_system", "machine output sandbox"),
    **_into("_wire", "frames link"),
    **_into("_worker", "forks group_runner importer package_finder package_metadata signals"),
    **_made_private("spark", "batches channel closures combining formats grouping hashing lineage memory pairs"),
    **_made_private("spark", "paths plan program runner saving shipment shuffle sorting sources stages steps"),
    **_made_private("spark", "summaries transformations unsupported worker"),
    "jobs.client": "_client.api",
    "jobs.command_task": "_jobs.command_probe",
    "_jobs.command_task": "_jobs.command_probe",
    "jobs.job": "jobs",
    "parcels": "_pickling.split_pickles",
    "_pickling.parcels": "_pickling.split_pickles",
    "worker": "_worker.loop",
    "worker_output": "_worker.output",
    "worker_python": "_worker.interpreter",
    "worker_setup": "_worker.startup",
}
_CURRENT = {_PREFIX + first: _PREFIX + current for first, current in _MOVED.items()}
_FIRST = {current: first for first, current in reversed(_CURRENT.items())}


def first_path(module: str) -> str:
    """Returns a name of a module that does not change when the module moves."""
    return _FIRST.get(module, module)


class Finder:
    """Imports an earlier path as the very module that has the current one."""

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        return ModuleSpec(name, self) if name in _CURRENT else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        """Asks for a placeholder. Returning the real module would let the import system overwrite its spec."""

    def exec_module(self, placeholder: ModuleType) -> None:
        sys.modules[placeholder.__name__] = importlib.import_module(_CURRENT[placeholder.__name__])
