"""Makes a new worker resemble a child process of its program."""

from __future__ import annotations

import functools
import importlib
import os
import sys
from types import ModuleType
from typing import TYPE_CHECKING

from .._pickling import library_settings, origins, unpickling
from .._sync import shares
from .._system import sandbox
from .._system.machine import identity, node_name
from .._wire.link import Link
from .._wire.welcome import Local, Welcome
from . import importer, variables

if TYPE_CHECKING:
    from .._packages.package_source import Catalog
    from .package_finder import Finder

# Finds the program's installed packages, unless this worker uses only its own.
packages: Finder | None = None

# This worker's own working directory, or None if it runs in the program's directory.
home: str | None = None

# How pandas reports a missing directory.
_NO_DIRECTORY = "Cannot save file into a non-existent directory: "


def apply(link: Link, welcome: Welcome, mirror: importer.Mirror) -> None:
    global home
    shares.name = welcome.name
    temporary = os.getcwd()
    if welcome.local is not None:
        _enter(welcome.local)
    variables.apply(link, welcome)
    if welcome.files and identity(os.curdir) != welcome.files_identity:  # the files are not all here
        os.chdir(temporary)
    home = temporary if os.getcwd() == temporary else None
    unpickling.replace_main(link.ask, welcome.main, welcome.argv)
    own = welcome.modules[0] + (
        _use_packages(link, welcome.packages, os.path.dirname(mirror.root)) if welcome.packages else []
    )
    importer.install(mirror, own, welcome.modules[1])
    # Importing multiprocessing would slow the start of every worker.
    importer.AfterImport("multiprocessing.process", lambda process: _identify(process, link, welcome)).install()
    library_settings.write(welcome.settings, lambda name, then: importer.AfterImport(name, then).install())
    if (logs := welcome.logging) is not None:
        from .._pickling import log_records

        importer.AfterImport("logging", lambda module: log_records.forward(module, logs, link, welcome.title)).install()
        if logs.captures_warnings:
            importlib.import_module("logging")
    if welcome.log_level is not None:
        import multiprocessing

        multiprocessing.get_logger().setLevel(welcome.log_level)


def parent_sentinel(link: Link) -> int:
    """Returns a descriptor that becomes readable when the program has exited."""
    sentinel, writer = os.pipe()
    link.on_close(lambda: os.close(writer))
    return sentinel


def add_file_hint(error: OSError) -> None:
    """Adds to an error how to send the missing file, if the program's machine has it."""
    if home is None or shares.parent is None:
        return
    if type(error) is OSError and str(error).startswith(_NO_DIRECTORY):
        missing = str(error).removeprefix(_NO_DIRECTORY).strip("'")
    elif type(error) is not FileNotFoundError:
        return
    elif isinstance(error.filename, (str, bytes, os.PathLike)) and len(error.args) == 2:
        missing = os.fsdecode(error.filename)
    else:
        missing = str(error).removesuffix(" not found.")  # as NumPy reports it
    if not missing or os.path.exists(missing):
        return
    if hint := shares.parent.ask("project_hint", missing.removeprefix(home + os.sep)):
        place = "in the sandbox " * sandbox.active() + f"on {node_name()}"
        note = f" (it is on the calling machine, but not {place}: {hint})"
        error.args = (*error.args[:-1], f"{error.args[-1]}{note}")  # pickling uses args
        if error.strerror is not None:
            error.strerror += note


def _use_packages(link: Link, catalog: Catalog, directory: str) -> list[str]:
    """Makes the program's distributions importable, and returns the modules of the editable ones."""
    from .._files import lookups, package_cache, project_files
    from .._packages import package_source
    from . import package_finder

    global packages
    package_source.inherited = catalog, link
    prefix = os.path.join(directory, lookups.ENVIRONMENT)
    cache = package_cache.Cache(prefix)
    fetch = functools.partial(project_files.fetch, cache, link.ask)
    packages = package_finder.Finder(catalog, cache, link.ask, fetch, prefix)
    packages.install()
    return packages.editable


def _enter(local: Local) -> None:
    os.environ.update(local.environment)
    origins.first_variables.update(local.environment)  # they must not pass for changes, which travel
    if local.directory and identity(local.directory) == local.directory_identity:
        os.chdir(local.directory)
    if local.prefix == sys.prefix:
        sys.path += [entry for entry in local.path if entry not in sys.path]


def _identify(process: ModuleType, link: Link, welcome: Welcome) -> None:
    """Sets what multiprocessing.current_process and parent_process return."""
    current = process.current_process()
    current.name, current._identity = welcome.title, welcome.number
    if welcome.local is not None:
        current.authkey = welcome.local.authkey
    vars(process)["_parent_process"] = process._ParentProcess(*welcome.parent, parent_sentinel(link))
