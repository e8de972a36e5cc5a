"""Tells whether a package that pip installed may have come from an index that uv does not know."""

from __future__ import annotations

import os
import re
import sys

from .._packages import distributions

_PIP_SETTING = re.compile(r"(?im)^(?:pip_)?(?:(?:extra.)?index.url|find.links)\s*[=:](.*(?:\n[ \t]+.*)*)")
_UV_SETTING = re.compile(r"(?im)^(?:\[\[|uv_)?(?:(?:default.|extra.|no.)?index(?:.url)?|find.links)\s*[]=]")


def only_pip_knows(name: str) -> bool:
    """Reports whether pip's configuration has a possible source of a package, while uv's names none."""
    user = os.environ.get("XDG_CONFIG_HOME") or "~/.config"
    if _UV_SETTING.search(_settings("UV_", "uv.toml", ["/etc/uv", f"{user}/uv", "."])):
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
