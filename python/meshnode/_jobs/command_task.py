"""Runs a command of a job in the environment of --python-env (see command_submit).

A node assembles the environment once, as an entry of its cache: a virtual environment whose files
are hard links to the cached distributions. The command inherits the lock that keeps that entry.
"""

from __future__ import annotations

import hashlib
import os
import pickle
import signal
import sys
from typing import Any, NoReturn

from .._files.package_cache import Cache, Label, explained
from .._packages import distributions, environments, interpreters, package_choice, wheel_tags
from .._packages.interpreters import VERSION
from .._worker import interpreter
from .environment import Environment, Provider, unavailable


def main(archive: Any) -> NoReturn:
    """Executes this process's arguments. archive is the importer of the launcher."""
    environment: Environment = pickle.loads(archive.get_data("environment"))
    cache, python, node_sites = Cache.of_node(), os.path.realpath(sys.executable), environments.node_sites()
    if (offer := interpreters.received()) is not None and offer.fits() and interpreter.is_outdated(offer):
        try:
            with explained(f"Python {VERSION}", "leave out --python-env"):
                root = interpreter.provide(cache, VERSION, offer)
        except Exception as e:
            _give_up(str(e))
        interpreter.enter(root)
        python, node_sites = f"{root}/{interpreters.EXECUTABLE}", [f"{root}/lib/python{VERSION}/site-packages"]
    os.environ.pop(interpreters.VARIABLE, None)
    names = _usable(environment, node_sites)
    inputs = python, VERSION, node_sites, [environment.archives[name].digest for name in names]

    def build(prefix: str) -> None:
        provider, merged = Provider(environment, _give_up), environments.Environment(prefix, python, node_sites, True)
        for name in names:
            merged.add(provider.site(name))

    label = Label("environment", f"{len(names)} packages")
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
