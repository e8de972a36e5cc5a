"""The program's side of the directories in which the workers of one pool run."""

from __future__ import annotations

import functools
import os
from collections import ChainMap
from typing import Any, Callable

from .._wire.link import Link
from .contents import is_inside
from .file_receiver import Receiver, Writer
from .file_return import Update
from .project_files import Source, hint
from .stray_files import Unsent


class Workspaces:
    """Answers the workers' requests. The lock of the source guards its state."""

    def __init__(self, source: Source) -> None:
        self._source = source
        self._root = source.root
        self._writers: dict[Link, Writer] = {}
        self._unsent = Unsent(source.root, functools.partial(hint, source.root, source.paths))
        self.receiver = Receiver(source.root)

    def requests(self) -> dict[str, Callable[..., Any]]:
        """Returns the handlers of the workers' requests."""
        return {
            "files_confirm": self.missed,
            "files_update": self._update,
            "files_directory": lambda link, path: is_inside(path) and os.path.isdir(os.path.join(self._root, path)),
        }

    def warn(self) -> None:
        """Prints the warnings that have accumulated."""
        with self._source.lock:
            self.receiver.warn()

    def _writer(self, link: Link) -> Writer:
        if (writer := self._writers.get(link)) is None:
            writer = self._writers[link] = Writer(sent=self._source.sent.get)
            link.on_close(lambda: self._left(link))
        return writer

    def _left(self, link: Link) -> None:
        with self._source.lock:
            self.receiver.leave(self._writers.pop(link))

    def missed(self, link: Link, paths: list[str]) -> str:
        """Warns about the paths that a worker lacked and this machine has, and returns one of them."""
        with self._source.lock:
            return self._unsent.check(paths, ChainMap[str, Any](self._source.sent, self._writer(link).changed))

    def _update(self, link: Link, node: str, updates: list[Update]) -> list[str]:
        failures = []
        with self._source.lock:
            writer = self._writer(link)
            writer.node = node
            if link.closed:  # the call is run again, or the pool was terminated
                return []
            for update in updates:
                try:
                    with self._source.updating(update.path, update.action):
                        self.receiver.apply(writer, update)
                except OSError as e:
                    failures.append(f"{update.path}: {e.strerror or e}")
        return failures
