"""Merges distributions from a node's cache into a virtual environment, as if pip had installed them there.

One directory lets a library find another distribution's through $ORIGIN, and a real interpreter gives the
packages to subprocesses. See decision "One kind of Python environment" in docs/design/decisions.md.
"""

from __future__ import annotations

import contextlib
import os
import re
import sys
from collections.abc import Container

from .._files.contents import BYTECODE
from . import distributions, wheel_tags

# The name of this Python's program, and of its directory in lib, such as python3.14 or python3.14t.
PYTHON = "python%d.%d" % sys.version_info[:2] + ("t" if wheel_tags.FREE_THREADED else "")
# The names of the interpreter in an environment, the most specific first.
PROGRAMS = tuple(dict.fromkeys([PYTHON, PYTHON.removesuffix("t"), "python3", "python"]))

# Both sh and Python can read this script, which works whatever its path contains.
_SCRIPT = """#!/bin/sh
'''exec' "${{0%/*}}/python" "$0" "$@"
' '''
import sys
from {module} import {name}
sys.exit({function}())
"""

_LIBRARY = re.compile(r"\.(so|dylib)(\.|$)")


def node_sites() -> list[str]:
    """Returns the directories with the packages of this process's interpreter."""
    return [entry for entry in sys.path if str(entry).endswith("-packages")]


class Environment:
    """An environment in the directory prefix. The packages in sites come after its own.

    It has as few symbolic links into the cache as possible, which takes a worker only milliseconds.
    """

    def __init__(self, prefix: str, interpreter: str, sites: list[str]) -> None:
        self.prefix = prefix
        self.site = os.path.join(prefix, "lib", PYTHON, "site-packages")
        self.scripts = os.path.join(prefix, "bin")
        os.makedirs(self.site, exist_ok=True)  # a job's interpreter may have crashed
        os.makedirs(self.scripts, exist_ok=True)
        with contextlib.suppress(FileExistsError):
            os.symlink("lib", os.path.join(prefix, "lib64"))
            for name in PROGRAMS:
                os.symlink(interpreter, os.path.join(self.scripts, name))
        settings = f"home = {os.path.dirname(interpreter)}\ninclude-system-site-packages = false\n"
        write(os.path.join(prefix, "pyvenv.cfg"), settings)
        write(os.path.join(self.site, "zz-node.pth"), "".join(f"import site; site.addsitedir({s!a})\n" for s in sites))

    def add(self, copy: str) -> None:
        """Adds the distribution in a directory of the cache."""
        infos = distributions.find([copy]).values()
        # The dynamic linker follows a link to a directory before it resolves "..".
        libraries = (
            path.split("/") for info in infos for path in distributions.recorded(info) if _LIBRARY.search(path)
        )
        real = {os.path.join(copy, *parts[:end]) for parts in libraries for end in range(1, len(parts))}
        self._merge(copy, self.site, real)
        for name, text in (script for info in infos for script in scripts(info).items()):
            if not os.path.lexists(path := os.path.join(self.scripts, name)):
                write(path, text)
                os.chmod(path, 0o755)

    def _merge(self, source: str, target: str, real: Container[str]) -> None:
        present = {BYTECODE, *os.listdir(target)}
        with os.scandir(source) as entries:
            for entry in entries:
                path = os.path.join(target, entry.name)
                if entry.name in present:
                    merges = entry.name != BYTECODE and entry.is_dir() and os.path.isdir(path)
                else:
                    merges = entry.is_dir() and entry.path in real
                if merges:
                    self._make_real(path)
                    self._merge(entry.path, path, real)
                elif entry.name not in present:  # several distributions can have the same file
                    os.symlink(entry.path, path)
        if os.path.isdir(compiled := os.path.join(source, BYTECODE)):
            with contextlib.suppress(OSError):  # bytecode only saves time
                os.symlink(compiled, os.path.join(target, BYTECODE))

    def _make_real(self, directory: str) -> None:
        earlier = os.readlink(directory) if os.path.islink(directory) else ""
        if earlier:
            os.remove(directory)
        os.makedirs(directory, exist_ok=True)
        if earlier:
            self._merge(earlier, directory, ())


def scripts(info: str) -> dict[str, str]:
    """Returns the text of each console script that a distribution declares, by name."""
    found, section = {}, ""
    for line in map(str.strip, (distributions.read_text(info, "entry_points.txt") or "").splitlines()):
        if line.startswith("["):
            section = line
        elif section in ("[console_scripts]", "[gui_scripts]"):
            name, _, reference = map(str.strip, line.partition("="))
            module, _, function = map(str.strip, reference.partition("[")[0].partition(":"))
            if name and "/" not in name and all(part.isidentifier() for part in f"{module}.{function}".split(".")):
                found[name] = _SCRIPT.format(module=module, name=function.partition(".")[0], function=function)
    return found


def write(path: str, text: str) -> None:
    with open(path, "wb") as file:
        file.write(os.fsencode(text))
