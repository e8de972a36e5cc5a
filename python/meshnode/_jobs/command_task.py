"""Runs a command of a job in the environment of --python-env (see command_submit).

A node assembles the environment once, as an entry of its cache: a virtual environment whose files
are hard links to the cached distributions. The command inherits the lock that keeps that entry.
"""

from __future__ import annotations

import hashlib
import os
import pickle
import shutil
import signal
import sys
from typing import Any, NoReturn

from .._caller.launch import VERSION
from .._files.package_cache import Cache, Label, explained
from .._packages import distributions, package_choice, wheel_tags
from .environment import Environment, Provider, unavailable

# Both sh and Python can read this script, which works whatever its path contains.
_SCRIPT = """#!/bin/sh
'''exec' "${{0%/*}}/python" "$0" "$@"
' '''
import sys
from {module} import {name}
sys.exit({function}())
"""


def main(archive: Any) -> NoReturn:
    """Executes this process's arguments. archive is the importer of the launcher."""
    environment: Environment = pickle.loads(archive.get_data("environment"))
    interpreter = os.path.realpath(sys.executable)
    node_sites = [entry for entry in sys.path if entry.endswith("-packages")]
    names = _usable(environment, node_sites)
    inputs = interpreter, VERSION, node_sites, [environment.archives[name].digest for name in names]

    def build(prefix: str) -> None:
        provider = Provider(environment, _give_up)
        _assemble(prefix, interpreter, [provider.site(name) for name in names], node_sites)

    cache, label = Cache.of_node(), Label("environment", f"{len(names)} packages")
    try:
        with explained("the Python environment", "leave out --python-env"):
            prefix = cache.assemble(label, hashlib.sha256(ascii(inputs).encode()).hexdigest(), build)
    except Exception as e:
        _give_up(str(e))
    cache.keep_across_exec()
    os.environ.update(VIRTUAL_ENV=prefix, PATH=os.pathsep.join([os.path.join(prefix, "bin"), *os.get_exec_path()]))
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them, which the command would inherit
        signal.signal(number, signal.SIG_DFL)
    os.execvp(sys.argv[1], sys.argv[1:])


def _give_up(reason: str) -> NoReturn:
    unavailable(reason)
    sys.exit(1)


def _usable(environment: Environment, node_sites: list[str]) -> list[str]:
    """Returns the distributions that run on this node. The node must have the same versions of the others."""
    names = []
    for name, wanted in environment.catalog.installed.items():
        if not (obstacle := package_choice.obstacle(wanted, wheel_tags.current(), environment.catalog.platform)):
            names.append(name)
            continue
        own = distributions.find(node_sites).get(name)
        if own is None or distributions.read(own).version != wanted.version:
            _give_up(f"{wanted} cannot be copied, because {obstacle}: install that version there for {sys.executable}")
    return names


def _assemble(prefix: str, interpreter: str, copies: list[str], node_sites: list[str]) -> None:
    site, scripts = os.path.join(prefix, "lib", "python" + VERSION, "site-packages"), os.path.join(prefix, "bin")
    os.makedirs(site)
    os.mkdir(scripts)
    os.symlink("lib", os.path.join(prefix, "lib64"))
    for name in ("python", "python3", "python" + VERSION):
        os.symlink(interpreter, os.path.join(scripts, name))
    _write(
        os.path.join(prefix, "pyvenv.cfg"),
        f"home = {os.path.dirname(interpreter)}\ninclude-system-site-packages = false\n",
    )
    _write(os.path.join(site, "zz-meshnode.pth"), "".join(entry + "\n" for entry in node_sites))
    for copy in copies:
        shutil.copytree(
            copy, site, ignore=shutil.ignore_patterns("__pycache__"), copy_function=_link, dirs_exist_ok=True
        )
    for info in distributions.find([site]).values():
        for name, module, function in _console_scripts(info):
            if not os.path.lexists(path := os.path.join(scripts, name)):
                _write(path, _SCRIPT.format(module=module, name=function.partition(".")[0], function=function))
                os.chmod(path, 0o755)


def _link(source: str, target: str) -> None:
    if not os.path.lexists(target):  # several distributions can have the same file
        try:
            os.link(source, target)
        except OSError:  # the file system has no hard links
            shutil.copy(source, target)


def _console_scripts(info: str) -> list[tuple[str, str, str]]:
    """Returns the name, module and function of each script that a distribution declares."""
    found, section = [], ""
    for line in map(str.strip, (distributions.read_text(info, "entry_points.txt") or "").splitlines()):
        if line.startswith("["):
            section = line
        elif section in ("[console_scripts]", "[gui_scripts]"):
            name, _, reference = map(str.strip, line.partition("="))
            module, _, function = map(str.strip, reference.partition("[")[0].partition(":"))
            if name and "/" not in name and all(part.isidentifier() for part in f"{module}.{function}".split(".")):
                found.append((name, module, function))
    return found


def _write(path: str, text: str) -> None:
    with open(path, "wb") as file:
        file.write(os.fsencode(text))
