"""Serves the workers that cannot use this program's own packages or interpreter, or leaves their nodes out."""

from __future__ import annotations

import functools
import os
import threading
from typing import Any, Callable

from .._client.session import Session
from .._files import contents, project_files, transfer
from .._files.contents import Contents
from .._packages import package_source
from .._packages.distributions import Distribution
from .._packages.wheel_tags import Platform
from .._system.output import report_once
from .._wire.link import Link, Respond, serve
from . import uv_builds
from .launch import VERSION


class Supplier:
    """Answers the requests of one pool's workers. Each answer is what they asked for, or why they cannot have it."""

    def __init__(self, packages: package_source.Source, sender: transfer.Sender) -> None:
        self._packages = packages
        self._sender = sender
        self._interpreters: dict[str, tuple[str, Contents]] = {}  # by digest
        self._left_out: set[str] = set()

    def inline(self) -> dict[str, Callable[..., None]]:
        """Returns the handlers that may wait for a download, which must not delay other workers."""
        return {
            "package_build": functools.partial(_in_thread, self._package),
            "python_build": functools.partial(_in_thread, self._interpreter),
        }

    def requests(self) -> dict[str, Callable[..., Any]]:
        """Returns the other handlers."""
        return {"python_files": lambda link, digest: self._interpreters[digest][1].files, "python_piece": self._piece}

    def leave_out(self, session: Session, node: str, reason: str) -> bool:
        """Reports whether a worker should hand its call to the other nodes, which the last node cannot do."""
        if session.version < 2 or self._left_out.union([node]).issuperset(session.nodes):
            return False
        self._left_out.add(node)
        text = f"{node} is left out: {reason}"
        session.note(text)
        report_once(("left out", node), f"warning: {text}")
        return True

    def _package(self, name: str, worker: Platform) -> list[Distribution] | str:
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

    def _interpreter(self, worker: Platform) -> tuple[str, str]:
        """Returns the digest of an interpreter, or "" and the reason why there is none."""
        try:
            root = uv_builds.interpreter(worker)
        except uv_builds.UnavailableError as e:
            return "", str(e)
        # Only building extension modules needs the static library.
        paths = [path for path in project_files.list_entries(root, "lib") if not path.endswith(".a")]
        found = contents.read(root, [os.path.join("bin", "python" + VERSION), *paths], transfer.memos(), "python")
        self._interpreters[found.digest] = root, found
        return found.digest, ""

    def _piece(self, link: Link, digest: str, offset: int, node: str) -> bytes:
        return self._sender.piece(link, f"Python {VERSION}", *self._interpreters[digest], offset, node)


def _in_thread(handler: Callable[..., Any], link: Link, respond: Respond, *args: Any) -> None:
    run = functools.partial(serve, respond, handler, *args)
    try:
        threading.Thread(target=run, name="meshnode-download", daemon=True).start()
    except RuntimeError:  # Python 3.12 starts no thread while the program exits
        run()
