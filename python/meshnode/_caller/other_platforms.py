"""Serves the workers that cannot use this program's own packages or interpreter, or leaves their nodes out."""

from __future__ import annotations

import functools
import sys
from collections.abc import Mapping
from typing import Any, Callable

from .._client import node
from .._client.session import Session
from .._files import transfer
from .._files.contents import Archive, FileSet
from .._packages import distributions, interpreters, package_source
from .._packages.distributions import Distribution
from .._packages.wheel_tags import Platform
from .._system.output import report_once
from .._wire.link import Link, in_thread
from . import builds, listings, uv_builds
from .downloads import UnavailableError


class Supplier:
    """Answers the requests of one pool's workers. Each answer is what they asked for, or why they cannot have it."""

    def __init__(self, packages: package_source.Source, offer: Callable[[FileSet], str]) -> None:
        self._packages = packages
        self._offer = offer
        self._left_out: set[str] = set()
        self._built: dict[Platform, FileSet] = {}  # the interpreters that were offered in place of this program's
        self.expects_workers_apart = False  # whether offer_interpreter has seen any that do not share this machine

    def inline(self) -> dict[str, Callable[..., None]]:
        """Returns the handlers that may wait for a download, which must not delay other workers."""
        return {
            "package_build": functools.partial(in_thread, self._package),
            "python_build": functools.partial(in_thread, self._interpreter),
        }

    def offer_interpreter(
        self, require: Mapping[str, Any], here: bool
    ) -> tuple[interpreters.Offer | None, Archive | None]:
        """Offers this program's interpreter or its build for the workers, and stores it for nodes without Python."""
        if package_source.inherited is not None:  # a worker passes on what its program has offered
            offer = interpreters.received()
            return offer and offer._replace(prefix=offer.prefix and sys.base_prefix), None
        if not node.is_running():
            return None, None  # a private node runs this very interpreter
        offer = interpreters.offer()
        needs = builds.Needs({}, offer)  # a worker asks for each package that it imports
        build = builds.Build() if here else builds.for_mesh(needs, require)
        build.warn()
        self.expects_workers_apart = any(worker.is_apart for worker in build.candidates)
        if built := build.offer():
            if build.platform not in self._built:
                self._built[build.platform] = build.installation().read()
            return built, transfer.keep(self._built[build.platform])
        return offer, transfer.keep(interpreters.alone()) if offer else None

    def leave_out(self, session: Session, node: str, reason: str) -> bool:
        """Reports whether a worker should hand its call to the other nodes, which the last node cannot do."""
        if self._left_out.union([node]).issuperset(session.nodes):
            return False
        self._left_out.add(node)
        text = f"{node} is left out: {reason}"
        session.note(text)
        report_once(("left out", node), f"warning: {text}")
        return True

    def _package(self, link: Link, name: str, worker: Platform) -> list[Distribution] | str:
        if package_source.inherited is not None:
            return package_source.inherited[1].ask("package_build", name, worker)  # type: ignore[no-any-return]
        installed = self._packages.catalog().installed
        try:
            listed = self._listing.resolve(worker) if self._listing else listings.Resolution()
            build = uv_builds.wheel(installed[name], worker, listed)
            if listed.covers(installed[name]):
                added = uv_builds.listed_dependencies([build], worker, listed)
            else:
                added = uv_builds.dependencies(distributions.requirements(build.info), worker, installed)
        except UnavailableError as e:
            return str(e)
        found = [build, *added.values()]
        self._packages.builds.update((distribution.info, distribution) for distribution in found)
        return found

    def _interpreter(self, link: Link, worker: Platform, own: bool) -> list[str] | str:
        """Returns the digests of the offered interpreter if own is set, or else of one that it downloads."""
        if package_source.inherited is not None:
            return package_source.inherited[1].ask("python_build", worker, own)  # type: ignore[no-any-return]
        if own:
            built = [files for platform, files in list(self._built.items()) if worker.runs_builds_for(platform)]
            return [self._offer(files) for files in built[:1] or self._own_interpreter]
        try:
            return [self._offer(interpreters.installation(False, builds.interpreter(worker)).read())]
        except UnavailableError as e:
            return str(e)

    @functools.cached_property
    def _listing(self) -> listings.Listing | None:
        return listings.of_environment()

    @functools.cached_property
    def _own_interpreter(self) -> list[FileSet]:
        return interpreters.file_sets()
