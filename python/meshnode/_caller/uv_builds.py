"""Downloads packages and interpreters for other platforms with uv, on the program's machine (see downloads).

A package comes from the environment's listing. Only one that no listing has is looked up by its name.
"""

from __future__ import annotations

import tempfile
from collections.abc import Iterable, Mapping

from .._packages import distributions, markers, wheel_tags
from .._packages.distributions import WHEEL, Distribution
from .._packages.interpreters import VERSION
from .._packages.markers import Requirement
from .._packages.wheel_tags import Platform
from .._system.output import first_few
from . import indexes, pylock, uv_command
from .downloads import UnavailableError
from .listings import Resolution


def wheel(own: Distribution, worker: Platform, listed: Resolution) -> Distribution:
    """Returns the worker's build of an installed distribution."""
    if edited := distributions.edited_sources(own):
        raise UnavailableError(f"a download would lack your changes to {first_few(edited)}")
    is_compiled = not wheel_tags.is_pure(own.tags)
    if listed.covers(own):
        if own.name not in listed.there:
            raise UnavailableError(f"{listed.title} does not have it for that platform")
        return pylock.install(listed.there[own.name], worker, listed.access, is_compiled)

    if distributions.is_direct(own):  # an index may have an unrelated package of the same name
        raise UnavailableError("it was not installed from a package index")
    if own.name in listed.locked:
        raise UnavailableError(f"your environment differs from {listed.title}, so synchronize it")
    _check_index(own.name, [own])
    found = _look_up([f"{own.name}=={own.version}"], [], worker, ["--no-deps"])
    return pylock.install(found[own.name], worker, pylock.Access(), is_compiled)


def listed_dependencies(users: Iterable[Distribution], worker: Platform, listed: Resolution) -> dict[str, Distribution]:
    """Returns those additions of a listing that some distributions may need, directly or through one another."""
    additions = listed.additions()
    found: dict[str, Distribution] = {}
    waiting = list(users)
    while waiting:
        for name in sorted(distributions.mentioned(waiting.pop().info) & additions.keys() - found.keys()):
            found[name] = pylock.install(additions[name], worker, listed.access)
            waiting.append(found[name])
    return found


def dependencies(
    required: Iterable[Requirement], worker: Platform, installed: Mapping[str, Distribution]
) -> dict[str, Distribution]:
    """Returns what the requirements of unlisted distributions add to the installed ones on a worker."""
    missing = {line: name for name, line in required if name not in installed and markers.applies(line, worker)}
    if not missing:
        return {}
    for name in sorted(set(missing.values())):
        _check_index(name, installed.values())
    pins = [f"{d.name}=={d.version}" for d in installed.values() if d.kind == WHEEL]
    found = _look_up(sorted(missing), pins, worker, [])
    return {name: pylock.install(e, worker, pylock.Access()) for name, e in found.items() if name not in installed}


def _look_up(lines: list[str], pins: list[str], worker: Platform, options: list[str]) -> dict[str, pylock.Entry]:
    """Resolves requirements with the indexes of uv's own configuration."""
    with tempfile.TemporaryDirectory() as scratch:
        for name, content in ("wanted.txt", lines), ("pins.txt", pins):
            with open(f"{scratch}/{name}", "w", encoding="utf-8") as file:
                file.write("\n".join(content))
        files = [f"{scratch}/wanted.txt", "--constraints", f"{scratch}/pins.txt"]
        return pylock.resolve([*files, "--only-binary", ":all:", *options], worker)


def _check_index(name: str, related: Iterable[Distribution]) -> None:
    """Refuses a name that may be private. A user who installs uv in the environment has chosen its index."""
    by_pip = any(distributions.installer(d.info) == "pip" for d in related)
    from_path = uv_command.available() and not uv_command.own_program()
    if by_pip and from_path and indexes.only_pip_knows(name):
        raise UnavailableError("pip has an index that uv lacks (name it in UV_DEFAULT_INDEX or UV_FIND_LINKS)")


def install_python(worker: Platform, directory: str, final: str) -> None:
    """Fills a download with uv's Python of this program's minor version, which works at any path."""
    systems = {"glibc": "linux-{}-gnu", "musl": "linux-{}-musl", "macOS": "macos-{}-none"}
    if worker.system not in systems:
        raise UnavailableError("uv has no build of this Python for the node")
    name = f"cpython-{VERSION}-" + systems[worker.system].format(uv_command.arch(worker))
    # Unlike the flag --no-bin, the variable does not fail uv 0.7, which puts no link into the user's PATH anyway.
    uv_command.run(["python", "install", "--quiet", "--install-dir", directory, name], UV_PYTHON_INSTALL_BIN="0")
