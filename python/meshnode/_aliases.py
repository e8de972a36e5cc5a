"""Keeps modules importable under the paths that they had in earlier releases.

Stored pickles name those paths: the items and results of durable jobs, and cached results. When a
module moves, add a row here, and update the rows that lead to it.
"""

from __future__ import annotations

import importlib
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType

_PREFIX = "meshnode."

# The current path of each module that has moved, by its first path. Both omit _PREFIX.
_MOVED = {
    "array_digests": "_cache.array_digests",
    "binary": "_client.binary",
    "blob_cache": "_pickling.blob_cache",
    "blob_store": "_pickling.blob_store",
    "blobs": "_pickling.blobs",
    "classes": "_pickling.classes",
    "contents": "_files.contents",
    "definitions": "_pickling.definitions",
    "digests": "_cache.digests",
    "distributions": "_packages.distributions",
    "file_reads": "_cache.file_reads",
    "file_receiver": "_files.file_receiver",
    "file_return": "_files.file_return",
    "file_watch": "_files.file_watch",
    "forks": "_worker.forks",
    "frames": "_wire.frames",
    "group_runner": "_worker.group_runner",
    "groups": "_caller.groups",
    "hosted": "_sync.hosted",
    "imported": "_pickling.imported",
    "importer": "_worker.importer",
    "jobs.archives": "_jobs.archives",
    "jobs.attempt": "_jobs.attempt",
    "jobs.client": "_client.api",
    "jobs.command_submit": "_jobs.command_submit",
    "jobs.command_task": "_jobs.command_task",
    "jobs.environment": "_jobs.environment",
    "jobs.imports": "_jobs.imports",
    "jobs.job": "jobs",
    "jobs.lookup": "_jobs.lookup",
    "jobs.program": "_jobs.program",
    "jobs.progress": "_jobs.progress",
    "jobs.records": "_jobs.records",
    "jobs.redaction": "_jobs.redaction",
    "jobs.requirements": "_jobs.requirements",
    "jobs.submission": "_jobs.submission",
    "jobs.supervisor": "_jobs.supervisor",
    "jobs.task": "_jobs.task",
    "jobs.written": "_jobs.written",
    "large_results": "_pickling.large_results",
    "launch": "_caller.launch",
    "link": "_wire.link",
    "machine": "_system.machine",
    "memmaps": "_pickling.memmaps",
    "messages": "_pickling.messages",
    "modules": "_packages.modules",
    "node": "_client.node",
    "other_platforms": "_caller.other_platforms",
    "output": "_system.output",
    "package_cache": "_files.package_cache",
    "package_choice": "_packages.package_choice",
    "package_digests": "_cache.package_digests",
    "package_finder": "_worker.package_finder",
    "package_metadata": "_worker.package_metadata",
    "package_source": "_packages.package_source",
    "parcels": "_pickling.parcels",
    "pipe_host": "_sync.pipe_host",
    "placement": "_client.placement",
    "program": "_caller.program",
    "progress": "_client.progress",
    "project_files": "_files.project_files",
    "recipes": "_pickling.recipes",
    "references": "_cache.references",
    "sandbox": "_system.sandbox",
    "session": "_client.session",
    "shares": "_sync.shares",
    "signals": "_worker.signals",
    "snapshots": "_pickling.snapshots",
    "standard": "_pickling.standard",
    "stray_files": "_files.stray_files",
    "sync_hosts": "_sync.sync_hosts",
    "transfer": "_files.transfer",
    "unpickling": "_pickling.unpickling",
    "usage": "_pickling.usage",
    "uv_builds": "_caller.uv_builds",
    "values": "_pickling.values",
    "wheel_tags": "_packages.wheel_tags",
    "worker": "_worker.loop",
    "worker_file": "_caller.worker_file",
    "worker_group": "_caller.worker_group",
    "worker_output": "_worker.output",
    "worker_python": "_worker.interpreter",
    "worker_setup": "_worker.startup",
}
_CURRENT = {_PREFIX + first: _PREFIX + current for first, current in _MOVED.items()}
_FIRST = {current: first for first, current in _CURRENT.items()}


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
