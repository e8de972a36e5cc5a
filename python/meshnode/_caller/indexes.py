"""Finds where packages came from, since a public index may have unrelated ones of the same names.

An installation does not record its index. A listing may: that is a uv.lock or a requirements file.
"""

from __future__ import annotations

import collections
import os
import re
import sys
from collections.abc import Container
from pathlib import Path

from .._packages import distributions

LOCK = "uv.lock"

_LOCKED = re.compile(r'(?m)^name = "(.+)"\nversion = "(.+)"\nsource = \{ registry = "(.+)" \}')
_OPTION = re.compile(r"(?m)^(-i|-f|--index-url|--extra-index-url|--find-links|--no-index)[ =]*([^\s#]*)")
_PIP_SETTING = re.compile(r"(?im)^(?:pip_)?(?:(?:extra.)?index.url|find.links)\s*[=:](.*(?:\n[ \t]+.*)*)")
_UV_SETTING = re.compile(r"(?im)^(?:\[\[|uv_)?(?:(?:default.|extra.|no.)?index(?:.url)?|find.links)\s*[]=]")


def own_lock() -> str:
    """Returns the path that the lock has if this program's environment belongs to a project of uv."""
    return os.path.join(os.path.dirname(sys.prefix), LOCK)


def options(listing: str, names: Container[str]) -> list[str]:
    """Returns the lines of a requirements file that make uv look for some packages where a listing has them."""

    def resolve(place: str) -> str:
        path = Path(listing).parent / place
        return path.resolve().as_uri() if place and os.path.exists(path) else place

    text = _read(listing)
    locked = _LOCKED.findall(text)
    if not locked:
        return [f"{option} {resolve(place)}" for option, place in _OPTION.findall(text)]

    # uv stops at the first index that has a name, so the general one comes last.
    uses = collections.Counter(place for _, _, place in locked)
    places = sorted({place for name, _, place in locked if name in names}, key=lambda place: (uses[place], place))
    # A local index has a directory for each package, and a lock does not tell it from a directory of wheels.
    nested = {
        place for name, _, place in locked if "://" in place or Path(listing).parent.joinpath(place, name).is_dir()
    }
    indexes = [f"--extra-index-url {resolve(place)}" for place in places if place in nested]
    links = [f"--find-links {resolve(place)}" for place in places if place not in nested]
    if links and not indexes:
        return ["--no-index", *links]
    return [*indexes, *links]


def locked_versions(listing: str) -> dict[str, str]:
    """Returns the version of each package that a lock has only once, in whichever group or extra."""
    locked = _LOCKED.findall(_read(listing))
    counts = collections.Counter(name for name, _, _ in locked)
    return {name: version for name, version, _ in locked if counts[name] == 1}


def uv_settings() -> str:
    """Returns uv's variables and configuration if they name a source of packages, and otherwise ""."""
    user = os.environ.get("XDG_CONFIG_HOME") or "~/.config"
    settings = _settings("UV_", "uv.toml", ["/etc/uv", f"{user}/uv", "."])
    return settings if _UV_SETTING.search(settings) else ""


def only_pip_knows(name: str) -> bool:
    """Reports whether pip's configuration has a possible source of a package, while uv's names none."""
    user = os.environ.get("XDG_CONFIG_HOME") or "~/.config"
    if uv_settings():
        return False
    directories = ["/etc", "/etc/xdg/pip", "~/.pip", f"{user}/pip", sys.prefix]
    directories += ["/Library/Application Support/pip", "~/Library/Application Support/pip"]
    places = " ".join(_PIP_SETTING.findall(_settings("PIP_", "pip.conf", directories))).split()
    return any(_may_have(place, name) for place in places)


def _may_have(place: str, name: str) -> bool:
    try:
        files = os.listdir(os.path.expanduser(place))
    except OSError:
        return "://" in place or os.path.exists(place)
    return any(distributions.normalize(f"{file}-").startswith(f"{name}-") for file in files)


def _settings(prefix: str, file: str, directories: list[str]) -> str:
    """Returns an installer's variables and configuration files as one text."""
    paths = [os.path.expanduser(f"{directory}/{file}") for directory in directories]
    paths.append(os.environ.get(f"{prefix}CONFIG_FILE", ""))
    variables = [f"{name}={value}" for name, value in os.environ.items() if name.startswith(prefix) and value]
    return "\n".join([*sorted(variables), *map(_read, paths)])


def _read(path: str) -> str:
    return distributions.read_text(*os.path.split(path)) or ""
