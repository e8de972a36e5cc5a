"""Restarts a worker on the interpreter that its program supplies (see other_platforms and interpreters).

This module runs on the node's own Python. To talk to its program, a pool's worker must tell its node that
it has started, so it may receive a call, which it leaves in a file for its successor.
"""

from __future__ import annotations

import functools
import os
import sys
from typing import Any, Callable, TypeVar

from .._files import transfer
from .._files.package_cache import INTERPRETERS, Cache, Label, explained
from .._packages import interpreters, wheel_tags
from .._packages.interpreters import MANIFEST, Offer
from .._system.machine import interpreter_options
from .._wire import frames
from .._wire.link import Answer, Link
from ..errors import MeshError

T = TypeVar("T")


def restart_if_needed(version: str, problem: str) -> None:
    """Replaces this process unless its interpreter will do. problem is empty if that has the right version.

    If no interpreter can be had, it prints why, and the node is left out.
    """
    offer = interpreters.received()
    if offer is not None and not offer.fits():
        offer = None
    has_alternative = offer or "MESHNODE_UV" in os.environ
    needs_other = is_outdated(offer) or (problem and has_alternative)
    if not needs_other:
        return
    cache = Cache()
    try:
        with explained(f"Python {version}", 'install it there, and pass env="node"'):
            root = (
                provide(cache, version, offer) if offer and offer.sets else _request(cache, version, offer is not None)
            )
        cache.keep_across_exec()
        enter(root)
        python = os.path.join(root, "bin", "python" + version)
        os.environ["MESHNODE_WORKER"] = frames.RESTARTED
        os.execv(python, [python, *interpreter_options(), *sys.argv])
    except (OSError, MeshError) as e:
        text = f"{problem} ({e})"
        if not problem:  # the node may have an equal environment of its own
            sys.stderr.write(f"meshnode: warning: {e}; the node uses its own Python\n")
            os.environ["MESHNODE_WORKER"] = frames.RESTARTED
            return
    if "MESHNODE_ENTRY" in os.environ:  # a job's task
        sys.exit(f"reporter:unavailable:{text}")
    sys.stderr.write(text + "\n")
    sys.exit(frames.UNAVAILABLE)


def is_outdated(offer: Offer | None) -> bool:
    """Reports whether the offered interpreter must replace this one, even if their versions are equal."""
    borrowed = os.path.exists(os.path.join(sys.base_prefix, MANIFEST))  # the shell has started it without calling enter
    return offer is not None and (offer.prefix not in ("", sys.base_prefix) or borrowed)


def provide(cache: Cache, version: str, offer: Offer) -> str:
    """Returns the directory of a job's interpreter."""
    return _obtain(version, offer.archives(), lambda label, archive: transfer.fetch_archive(cache, label, archive))


def enter(root: str) -> None:
    """Prepares this process for running an interpreter from the cache."""
    os.environ["PATH"] = os.pathsep.join([os.path.join(root, "bin"), *os.get_exec_path()])
    if os.path.isdir(os.path.join(root, "share")):
        os.environ["CONDA_PREFIX"] = root


def _obtain(version: str, sets: list[T], fetch: Callable[[Label, T], str]) -> str:
    """Fetches the last set, which has all of the first."""
    return fetch(Label(INTERPRETERS[len(sets) - 1], version), sets[-1])


def _request(cache: Cache, version: str, own: bool) -> str:
    """Returns the directory of the interpreter that a pool's program supplies."""
    incoming, link = frames.Unbuffered(0), Link(functools.partial(_write, frames.MESSAGE), {})

    def ask(kind: str, *args: Any) -> Any:
        answer = Answer()
        link.request(answer.set, kind, *args)
        while not answer.done:
            if (got := frames.read(incoming)) is None:
                sys.exit(0)  # the session ended before this worker was needed
            if got[0] == frames.CALL:
                with open(frames.FIRST_CALL, "wb") as file:
                    file.write(got[1])
            else:
                link.received(got[1])
        return answer.result()

    _write(frames.STARTED, b"")
    digests = ask("python_build", wheel_tags.current(), own)
    if isinstance(digests, str):
        raise MeshError(digests)
    return _obtain(version, digests, lambda label, digest: transfer.fetch(cache, ask, label, digest))


def _write(kind: bytes, body: bytes) -> None:
    sys.stdout.buffer.write(frames.frame(kind, body))
    sys.stdout.buffer.flush()
