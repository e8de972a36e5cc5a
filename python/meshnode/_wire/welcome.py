"""The first message that a program sends to a new worker."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    from .._packages.package_source import Catalog
    from .._pickling.log_records import Configuration


class Local(NamedTuple):
    """What only a worker on the program's own machine receives."""

    directory: str
    directory_identity: Any
    environment: dict[str, str]
    prefix: str  # sys.prefix
    path: list[str]  # sys.path
    authkey: bytes


class Welcome(NamedTuple):
    """The program's answer to a new worker."""

    name: str  # for routing; see shares
    number: tuple[int, ...]  # as in the names of multiprocessing's processes
    title: str  # its name as a multiprocessing process
    parent: tuple[str, int]  # the program's name and process ID
    modules: tuple[list[str], list[str]]
    main: dict[str, Any]
    argv: list[str]
    log_level: int | None
    settings: dict[str, Any]  # see library_settings
    logging: Configuration | None
    variables: dict[str, str]  # see _caller.variables
    withheld: dict[str, str]  # the kinds of the others
    initial: bytes  # the pickled initializer and its arguments, if any
    limit: int | None  # of tasks
    local: Local | None
    packages: Catalog | None
    files: tuple[str, ...]  # see project_files
    files_identity: Any  # of the directory that they are relative to
    writable_mounts: list[str]  # their targets
