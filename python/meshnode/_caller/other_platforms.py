"""Serves the workers that cannot use this program's own packages or interpreter, or leaves their nodes out."""

from __future__ import annotations

import functools
import os
from typing import Callable

from .._client.session import Session
from .._files import contents, project_files
from .._files.contents import FileSet
from .._packages import package_source
from .._packages.distributions import Distribution
from .._packages.wheel_tags import Platform
from .._system.output import report_once
from .._wire.link import Link, in_thread
from . import uv_builds
from .launch import VERSION


class Supplier:
    """Answers the requests of one pool's workers. Each answer is what they asked for, or why they cannot have it."""

    def __init__(self, packages: package_source.Source, offer: Callable[[FileSet], str]) -> None:
        self._packages = packages
        self._offer = offer
        self._left_out: set[str] = set()

    def inline(self) -> dict[str, Callable[..., None]]:
        """Returns the handlers that may wait for a download, which must not delay other workers."""
        return {
            "package_build": functools.partial(in_thread, self._package),
            "python_build": functools.partial(in_thread, self._interpreter),
        }

    def leave_out(self, session: Session, node: str, reason: str) -> bool:
        """Reports whether a worker should hand its call to the other nodes, which the last node cannot do."""
        if session.version < 2 or self._left_out.union([node]).issuperset(session.nodes):
            return False
        self._left_out.add(node)
        text = f"{node} is left out: {reason}"
        session.note(text)
        report_once(("left out", node), f"warning: {text}")
        return True

    def _package(self, link: Link, name: str, worker: Platform) -> list[Distribution] | str:
        if package_source.inherited is not None:
            return package_source.inherited[1].ask("package_build", name, worker)  # type: ignore[no-any-return]
        if not uv_builds.available():
            return "uv, which could download a build for it, is not installed next to the program"
        installed = self._packages.catalog().installed
        try:
            found = uv_builds.package(installed[name], worker, installed)
        except uv_builds.UnavailableError as e:
            return str(e)
        self._packages.builds.update((distribution.info, distribution) for distribution in found)
        return found

    def _interpreter(self, link: Link, worker: Platform) -> tuple[str, str]:
        """Returns the digest of an interpreter, or "" and the reason why there is none."""
        try:
            root = uv_builds.interpreter(worker)
        except uv_builds.UnavailableError as e:
            return "", str(e)
        # Only building extension modules needs the static library.
        paths = [path for path in project_files.list_entries(root, "lib") if not path.endswith(".a")]
        found = contents.read(root, [os.path.join("bin", "python" + VERSION), *paths], contents.memos(), "python")
        return self._offer(FileSet(f"Python {VERSION}", root, found)), ""
