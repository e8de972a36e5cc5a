"""The program's own modules, as it describes and sends them to workers (see importer).

Installed packages are sent by package_source. The standard library is never sent.
"""

from __future__ import annotations

import contextlib
import functools
import importlib.machinery
import importlib.util
import itertools
import os
import stat
import sys
import zipimport
from collections.abc import Iterator
from typing import Any, NamedTuple

from .._files.contents import is_key
from .._system.machine import identity, working_directory

# The most entries that are read from one directory on sys.path, and from one package.
_MAX_ENTRIES = 10_000

# The most bytes of data files that are sent with one package. Code is always sent.
MAX_DATA = 64 << 20

# Every worker has these packages in worker.pyz.
BUNDLED = ("meshnode", "cloudpickle")

# In a worker: the names of its program's modules, which its own workers can import too.
inherited: tuple[list[str], list[str]] = ([], [])


class Location(NamedTuple):
    """Where a top-level module or package is stored."""

    origin: str | None  # its file; None for a namespace package
    directories: list[str] | None  # those of a package
    archive: str  # the zip file that contains it, or ""
    identities: list[Any]  # of the roots, by which a worker can tell that it sees the same files

    @property
    def roots(self) -> list[str]:
        """The files and directories that make up the module."""
        return [self.archive] if self.archive else self.directories or ([self.origin] if self.origin else [])


@functools.cache
def installed(path: str) -> bool:
    """Reports whether a file belongs to the interpreter or to an installed package."""
    return is_installed(path) or is_installed(os.path.realpath(path))


def sites() -> list[str]:
    """Returns the directories on sys.path that hold installed packages. The others hold the program's modules."""
    return [entry for entry in sys.path if isinstance(entry, str) and installed(os.path.join(entry, "x"))]


def is_installed(path: str) -> bool:
    """Is like installed, but follows no links and remembers nothing."""
    return bool({"site-packages", "dist-packages"} & set(path.split(os.sep))) or path.startswith(library_directories())


@functools.cache
def library_directories() -> tuple[str, ...]:
    """Returns the directories of the standard library and of installed packages, each with a final separator."""
    import sysconfig  # imported late, since most workers do not need it

    names = ("stdlib", "platstdlib", "purelib", "platlib")
    found = {sysconfig.get_path(name) for name in names}
    return tuple(place + os.sep for name in found if name for place in (name, os.path.realpath(name)))


def own_names() -> tuple[list[str], list[str]]:
    """Returns the program's top-level modules, and the directories that may be namespace packages."""
    modules, directories = set(inherited[0]), set(inherited[1])
    for place in dict.fromkeys(sys.path):
        place = place or working_directory()
        if os.path.isdir(place) and not installed(os.path.join(place, "x")):
            found, open_ones = _in_directory(place)
            modules |= found
            directories |= open_ones
        elif os.path.isfile(place) and not installed(place):
            modules |= _in_archive(place)
    for name, module in list(sys.modules.items()):
        path = getattr(module, "__file__", None)
        if "." in name or not isinstance(path, str):
            continue
        if os.path.isfile(path) and not installed(path):
            modules.add(name)  # includes those that only an import hook finds, such as editable installs
    modules -= {"__main__", "__mp_main__", *BUNDLED}
    return sorted(modules), sorted(directories - modules)


def _in_directory(place: str) -> tuple[set[str], set[str]]:
    modules: set[str] = set()
    directories: set[str] = set()
    with contextlib.suppress(OSError), os.scandir(place) as entries:  # an unreadable directory has nothing to import
        for entry in itertools.islice(entries, _MAX_ENTRIES):
            name, dot, ending = entry.name.partition(".")
            if not name.isidentifier():
                continue
            if not dot and entry.is_dir():
                initial = os.path.join(entry.path, "__init__.py")
                (modules if os.path.isfile(initial) else directories).add(name)
            elif "." + ending in importlib.machinery.all_suffixes():
                modules.add(name)
    return modules, directories


def _in_archive(place: str) -> set[str]:
    """Returns the top-level modules in a zip file."""
    import zipfile

    try:
        with zipfile.ZipFile(place) as archive:
            names = {name.partition("/")[0].partition(".")[0] for name in archive.namelist()[:_MAX_ENTRIES]}
    except (OSError, zipfile.BadZipFile):
        return set()
    return set(filter(str.isidentifier, names))


def is_own(module: Any) -> bool:
    """Reports whether a module belongs to the program."""
    try:
        attributes = object.__getattribute__(module, "__dict__")  # does not trigger a lazy import
    except AttributeError:
        return False
    path, package = attributes.get("__file__"), str(attributes.get("__name__")).partition(".")[0]
    return isinstance(path, str) and package not in BUNDLED and not installed(path)


def locate(name: str) -> Location | None:
    """Returns the location of one of the program's top-level modules, or None. A submodule has its package's."""
    top, *below = name.split(".")
    if below:  # importlib.util.find_spec would import the package
        package = locate(top)
        places = [os.path.join(place, *below[:-1]) for place in (package and package.directories) or ()]
        return package if importlib.machinery.PathFinder.find_spec(below[-1], places) else None
    loaded = getattr(sys.modules.get(name), "__spec__", None)
    try:
        spec = loaded or importlib.util.find_spec(name)
    except ValueError:  # the module was created without a spec
        return None
    if spec is None:
        return None
    origin = os.path.abspath(spec.origin) if spec.origin and spec.has_location else None
    search = getattr(sys.modules.get(name), "__path__", None) or spec.submodule_search_locations
    directories = None if search is None else [os.path.abspath(path) for path in search if not installed(path)]
    archive = os.path.abspath(spec.loader.archive) if isinstance(spec.loader, zipimport.zipimporter) else ""
    location = Location(origin, directories, archive, [])
    if (origin and installed(origin)) or not location.roots:
        return None
    return location._replace(identities=[identity(root) for root in location.roots])


def files(name: str) -> tuple[list[tuple[str, int, bytes]], list[str]]:
    """Returns the path, mode and contents of each file of a module, and the paths that were left out."""
    location = locate(name)
    found = [file for root in location.roots for file in _walk(root)] if location else []
    sent: list[tuple[str, int, bytes]] = []
    omitted, room = [], MAX_DATA
    suffixes = tuple(importlib.machinery.all_suffixes())
    for path, status in sorted(found, key=lambda file: file[1].st_size):
        if not path.endswith(suffixes) and not (location and path == location.archive):
            room -= status.st_size
            if room < 0 or len(sent) >= _MAX_ENTRIES or is_key(path):
                omitted.append(path)
                continue
        try:
            with open(path, "rb") as file:
                sent.append((path, stat.S_IMODE(status.st_mode), file.read()))
        except OSError:
            omitted.append(path)
    return sent, omitted


def _walk(root: str) -> Iterator[tuple[str, os.stat_result]]:
    """Yields the regular files under a path, except hidden files and bytecode caches."""
    waiting: list[tuple[str, tuple[int, ...]]] = [(root, ())]
    while waiting:
        path, above = waiting.pop()
        with contextlib.suppress(OSError):  # a dangling link, or a directory that cannot be read
            status = os.stat(path)
            if stat.S_ISREG(status.st_mode):
                yield path, status
            elif stat.S_ISDIR(status.st_mode) and status.st_ino not in above:  # a link may form a cycle
                names = [name for name in os.listdir(path) if not name.startswith(".") and name != "__pycache__"]
                waiting += [(os.path.join(path, name), (*above, status.st_ino)) for name in names]


def data(path: str) -> bytes:
    """Returns a file that is stored next to one of the program's modules, for pkgutil.get_data."""
    for module in list(sys.modules.values()):
        loader = getattr(module, "__loader__", None)
        if isinstance(loader, zipimport.zipimporter) and path.startswith(loader.archive + os.sep):
            return loader.get_data(path)
    files = [getattr(module, "__file__", None) for module in list(sys.modules.values())]
    directories = [os.path.dirname(os.path.realpath(f)) for f in files if isinstance(f, str) and not installed(f)]
    real = os.path.realpath(path)
    if not any(real.startswith(directory + os.sep) for directory in directories):
        raise FileNotFoundError(f"{path} is not next to a module of the calling program")
    with open(real, "rb") as file:
        return file.read()


def describe_main() -> dict[str, Any]:
    """Returns the globals that describe the main module."""
    main = vars(sys.modules["__main__"])
    return {name: main.get(name) for name in ("__file__", "__package__", "__doc__")}
