"""Runs a command of a job in the environment of --python-env (see command_submit).

A node assembles the environment once, as an entry of its cache: a conda environment, or a virtual one
whose files are hard links to the cached distributions. The command inherits the lock that keeps that entry.
"""

from __future__ import annotations

import hashlib
import os
import pickle
import shutil
import signal
import sys
from typing import Any, NoReturn

from .._files.package_cache import INTERPRETERS, Cache, Label, explained
from .._packages import distributions, environments, interpreters, package_choice, wheel_tags
from .._packages.interpreters import VERSION, Offer
from .._worker import interpreter
from . import command_tree
from .command_tree import Stored
from .environment import Environment, Provider, unavailable


def main(archive: Any) -> NoReturn:
    """Executes this process's arguments. archive is the importer of the launcher."""
    environment: Environment = pickle.loads(archive.get_data("environment"))
    cache, offer, tree = Cache.of_node(), interpreters.received(), command_tree.received()
    os.environ.pop(interpreters.VARIABLE, None)
    try:
        with explained("the Python environment", "leave out --python-env"):
            if tree is not None and offer is not None and offer.prefix:
                _enter_conda(cache, offer, tree)
                command_tree.add_sites(map(Provider(environment, _give_up, cache).site, environment.catalog.installed))
            else:
                _enter_virtual(cache, offer, tree, environment)
    except Exception as e:
        _give_up(str(e))
    cache.keep_across_exec()
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them, which the command would inherit
        signal.signal(number, signal.SIG_DFL)
    os.execvp(sys.argv[1], sys.argv[1:])


def _enter_conda(cache: Cache, offer: Offer, tree: Stored) -> None:
    """Provides a conda environment, which the launcher then activates."""
    if not offer.fits():
        _give_up(f"it runs {wheel_tags.current()}, for which the conda environment {tree.name} was not built")
    if os.path.isdir(interpreters.BOOTSTRAP):
        interpreter.provide(cache, VERSION, offer)  # so that the next task finds it
    os.environ["MESHNODE_CONDA"] = tree.provide(cache, Label(INTERPRETERS[1], tree.name))
    shutil.rmtree(interpreters.BOOTSTRAP, ignore_errors=True)


def _enter_virtual(cache: Cache, offer: Offer | None, tree: Stored | None, environment: Environment) -> None:
    python, node_sites = os.path.realpath(sys.executable), environments.node_sites()
    if offer is not None and offer.fits() and interpreter.is_outdated(offer):
        root = interpreter.provide(cache, VERSION, offer)
        interpreter.enter(root)
        python, node_sites = f"{root}/{interpreters.EXECUTABLE}", [f"{root}/lib/python{VERSION}/site-packages"]
    names = _usable(environment, node_sites)
    inputs = python, VERSION, node_sites, [environment.archives[name].digest for name in names], tree and tree.digest
    digest = hashlib.sha256(ascii([*inputs, command_tree.SITES_HOOK]).encode()).hexdigest()

    def build(prefix: str) -> None:
        from .._system.threads import concurrently  # imported late, since most tasks find the environment

        provider, merged = Provider(environment, _give_up), environments.Environment(prefix, python, node_sites, True)
        environments.write(os.path.join(prefix, command_tree.SITES_FILE), command_tree.SITES_HOOK)
        for site in concurrently(provider.site, names):
            merged.add(site)
        if tree is not None:
            copy = tree.provide(cache, Label("environment files", tree.name))
            here, there = wheel_tags.current(), environment.catalog.platform
            same_platform = (here.system, here.arch) == (there.system, there.arch)
            command_tree.merge(copy, prefix, cache.location(digest), same_platform)

    prefix = cache.assemble(Label("environment", f"{len(names)} packages"), digest, build)
    os.environ.update(VIRTUAL_ENV=prefix, PATH=os.pathsep.join([os.path.join(prefix, "bin"), *os.get_exec_path()]))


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
