"""Plans the environment of a pool or a job for its workers' platform, before anything is uploaded.

The program's own environment is sent if a worker of its platform can run it. Otherwise the parts that cannot run
are replaced by builds of the same versions for one platform. Workers still check what they get, so labels that
are outdated can cost a download, but never make a task run on the wrong files.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping, Sequence
from typing import Any, Callable, NamedTuple

from .._packages import distributions, interpreters, markers, wheel_tags
from .._packages.distributions import EDITABLE, WHEEL, Distribution
from .._packages.interpreters import VERSION, Installation, Offer
from .._packages.wheel_tags import Platform
from .._system.output import first_few, report_once
from ..errors import MeshError
from . import conda_builds, downloads, pylock, uv_builds, uv_command, worker_platforms
from .downloads import UnavailableError
from .listings import Listing, Resolution
from .worker_platforms import Worker

# The packages that the workers cannot get, by reason.
_Failures = dict[str, list[str]]


class Needs(NamedTuple):
    """The environment that workers should have."""

    installed: Mapping[str, Distribution]
    python: Offer | None  # this program's interpreter, if it can travel; see Offer.prefix
    listing: Listing | None = None
    wanted: Sequence[str] | None = None  # the names that a Python job asks for, if installed has only what those need


class Build:
    """What replaces parts of the program's environment for some workers of one platform. Build() replaces nothing."""

    def __init__(self, workers: Sequence[Worker] = ()) -> None:
        self.workers = workers
        self.candidates: Sequence[Worker] = ()  # all that for_mesh has considered
        self.platform = min((worker.platform for worker in workers), default=wheel_tags.current())  # the oldest
        self.packages: dict[str, Distribution] = {}
        self.dropped: set[str] = set()  # the distributions without a build that only this machine's platform needs
        self.unlisted: set[str] = set()  # the distributions that the listing has only for this machine's platform
        self.interpreter = ""  # the directory of a Python
        self.conda = ""  # or of a whole conda environment
        self.problems: list[str] = []  # what the workers cannot get, with the ways out
        self.lacks_packages = False  # a problem concerns more than the interpreter
        self.defies_listing = False  # a problem is one that no worker would notice

    def labels(self) -> tuple[str, ...]:
        """Returns the labels of the workers' platform."""
        return next((worker.labels for worker in self.workers if worker.labels), ())

    def required_labels(self) -> tuple[str, ...]:
        """Returns the labels that a job must require. Other nodes can replace an interpreter with their own."""
        return self.labels() if self.packages or self.left_out() or self.conda else ()

    def left_out(self) -> set[str]:
        """Returns the names of the installed distributions that the workers get no build of, and do not need."""
        return self.dropped | self.unlisted

    def is_unusable(self) -> bool:
        """Reports whether packages are missing of which no worker can have its own copy."""
        # A machine like this one may have this very Python, outside its PATH.
        bare = (w.lacks_python and not w.has_unknown_python and not w.is_like_this_machine() for w in self.workers)
        return self.defies_listing or (self.lacks_packages and all(bare))

    def apply(self, installed: Mapping[str, Distribution]) -> dict[str, Distribution]:
        """Returns the distributions to send."""
        left_out = self.left_out()
        return {**{name: d for name, d in installed.items() if name not in left_out}, **self.packages}

    def offer(self) -> Offer | None:
        """Describes the interpreter that replaces the program's, if there is one."""
        if not self.conda and not self.interpreter:
            return None
        return Offer(self.conda, self.platform.system, self.platform.arch, list(self.platform.release))

    def installation(self) -> Installation:
        """Lists that interpreter."""
        return interpreters.installation(bool(self.conda), self.conda or self.interpreter)

    def check(self) -> None:
        """Is like warn, but raises MeshError unless a worker may have its own copy of the missing parts."""
        if self.is_unusable():
            raise MeshError(self.explain())
        self.warn()

    def warn(self) -> None:
        """Names what the workers cannot get."""
        if self.dropped:
            names = first_few(sorted(self.dropped))
            text = f"warning: dependencies of your platform are not sent, for lack of a build for {self.platform}"
            report_once((text, names), f"{text} ({names})")
        if self.problems:
            report_once(self.explain(), f"warning: {self.explain()}")

    def explain(self) -> str:
        names = first_few([worker.name for worker in self.workers])
        lines = [f"the environment is incomplete for {names} ({self.platform}):", *self.problems]
        return "\n  ".join([*lines, f"Or add a worker like this machine ({wheel_tags.current()}), or use an image."])


def for_mesh(needs: Needs, require: Mapping[str, Any]) -> Build:
    """Is like plan for the workers that meet a requirement."""
    if "MESHNODE_INSIDE" in os.environ:  # a worker passes on what it has, and downloads nothing
        return Build()
    candidates = worker_platforms.capable(require)
    build = plan(needs, candidates)
    build.candidates = candidates
    if build.defies_listing:
        raise MeshError(build.explain())
    if build.conda:
        conda_builds.warn_about_gpus(require)
    return build


def plan(needs: Needs, workers: Sequence[Worker]) -> Build:
    """Returns what the workers need in place of this program's files."""

    def runs_own(worker: Worker) -> bool:
        if not worker.is_like_this_machine() or _unusable(needs, worker.platform):
            return False
        if needs.python and needs.python.fits(worker.platform):
            return True
        return not worker.lacks_python and not (needs.python and needs.python.prefix)

    def fill(build: Build) -> None:
        _add_packages(build, needs)
        _add_python(build, needs.python)

    return _choose(workers, runs_own, fill)


def plan_conda(prefix: str, workers: Sequence[Worker]) -> Build:
    """Is like plan for a conda environment in which this program does not run."""
    return _choose(workers, Worker.is_like_this_machine, lambda build: _add_conda(build, prefix))


def is_portable(distribution: Distribution) -> bool:
    """Reports whether a distribution's modules run everywhere. The tag of meshnode's wheel is only for its binary."""
    return distribution.name == "meshnode" or wheel_tags.is_pure(distribution.tags)


def _choose(workers: Sequence[Worker], runs_own: Callable[[Worker], bool], fill: Callable[[Build], None]) -> Build:
    """Returns the first build that is complete, or else the one with the fewest problems."""
    incomplete: list[Build] = []

    def best() -> Build:
        return min(incomplete, key=lambda build: (build.is_unusable(), len(build.problems)), default=Build())

    for ready in (True, False):
        considered = [worker for worker in workers if worker.ready == ready]
        if any(map(runs_own, considered)):
            best().warn()  # the job may have to wait for a worker that is away
            return Build()
        for group in _groups(considered):
            build = Build(group)
            fill(build)
            if not build.problems:
                return build
            incomplete.append(build)
    return best()


def _groups(workers: Sequence[Worker]) -> list[list[Worker]]:
    """Returns, for each platform, the workers that can run a build for it. Those with the most slots come first."""
    platforms = sorted({worker.platform for worker in workers})
    groups = [[worker for worker in workers if worker.platform.runs_builds_for(oldest)] for oldest in platforms]
    return sorted(groups, key=lambda group: -sum(worker.slots for worker in group))


def _unusable(needs: Needs, platform: Platform) -> list[Distribution]:
    compiled = (d for d in needs.installed.values() if d.kind in (WHEEL, EDITABLE) and not is_portable(d))
    return [d for d in compiled if not wheel_tags.supports(platform, wheel_tags.current(), d.tags)]


def _add_packages(build: Build, needs: Needs) -> None:
    try:
        listed = needs.listing.resolve(build.platform) if needs.listing and needs.installed else Resolution()
    except UnavailableError as e:
        build.problems.append(f"{e}.")
        build.defies_listing = uv_command.available()  # without uv, workers are expected to have their own packages
    else:
        failures: _Failures = {}
        listed = _with_needs_of_others(listed, needs.installed, build.platform)
        _add_listed(build, needs, listed, failures)
        _add_unlisted(build, needs, listed, failures)
        for reason, names in failures.items():
            remedy = "Remove the package, choose a version with a wheel for that platform, or install it on the node"
            build.problems.append(f"{first_few(names)}: {reason}. {remedy}.")
    build.lacks_packages = bool(build.problems)


def _with_needs_of_others(listed: Resolution, installed: Mapping[str, Distribution], platform: Platform) -> Resolution:
    """Keeps a package that the listing has only for this machine, if one that was installed by hand needs it there."""
    users = [name for name in installed if name not in listed.here]
    kept = {}
    for user in users:
        for name, line in distributions.requirements(installed[user].info):
            is_left_out = name in listed.here and name not in listed.there and name not in kept
            if is_left_out and name in installed and markers.applies(line, platform):
                kept[name] = listed.here[name]
                users.append(name)
    return listed._replace(there={**listed.there, **kept})


def _add_listed(build: Build, needs: Needs, listed: Resolution, failures: _Failures) -> None:
    """Replaces, leaves out and adds packages until they are those that the listing has for the workers."""
    platform = build.platform
    unusable = _unusable(needs, platform)
    covered = sorted(d for d in needs.installed.values() if listed.covers(d) and d.name != "meshnode")
    for own in covered:
        entry = listed.there.get(own.name)
        if entry is None:
            build.unlisted.add(own.name)
        elif own in unusable or entry != listed.here[own.name] or entry.version != own.version:
            try:
                build.packages[own.name] = uv_builds.wheel(own, platform, listed)
            except UnavailableError as e:
                failures.setdefault(str(e), []).append(f"{entry} of {listed.title}")
                # A worker looks for a copy of its own only if it cannot run this one, and only for this version.
                if own not in unusable or entry.version != own.version:
                    build.defies_listing = True

    try:
        if needs.wanted is None:
            missing = (entry for name, entry in listed.additions().items() if name not in needs.installed)
            build.packages.update({entry.name: pylock.install(entry, platform, listed.access) for entry in missing})
        else:
            users = build.apply(needs.installed).values()
            build.packages.update(uv_builds.listed_dependencies(users, platform, listed))
    except UnavailableError as e:
        build.problems.append(f"What {listed.title} adds on that platform: {e}.")
        build.defies_listing = True


def _add_unlisted(build: Build, needs: Needs, listed: Resolution, failures: _Failures) -> None:
    """Adds builds of the same versions for the other packages, and what those need on the workers' platform."""
    platform = build.platform
    copied = [d for d in needs.installed.values() if d.kind in (WHEEL, EDITABLE)]
    requires = {d.name: distributions.requirements(d.info) for d in copied}
    unneeded = markers.unneeded(requires, needs.wanted or (), platform)

    further = []
    for name, own in requires.items():
        if name not in unneeded and name not in listed.here:
            further += [(other, line) for other, line in own if markers.selects(line, platform)]
    for wanted in sorted(d for d in _unusable(needs, platform) if not listed.covers(d)):
        try:
            build.packages[wanted.name] = uv_builds.wheel(wanted, platform, listed)
            further += distributions.requirements(build.packages[wanted.name].info)
        except UnavailableError as e:
            if wanted.name in unneeded:  # the program may still import it, so a build was worth trying
                build.dropped.add(wanted.name)
            else:
                failures.setdefault(str(e), []).append(str(wanted))

    try:
        build.packages.update(uv_builds.dependencies(further, platform, {**needs.installed, **build.packages}))
    except UnavailableError as e:
        build.problems.append(f"The dependencies on that platform: {e}. Install them on the node.")


def _add_python(build: Build, own: Offer | None) -> None:
    if own and own.fits(build.platform):
        return
    if own and own.prefix:
        _add_conda(build, sys.base_prefix)
    elif any(worker.lacks_python for worker in build.workers):
        try:
            build.interpreter = interpreter(build.platform)
        except UnavailableError as e:
            if all(worker.lacks_python for worker in build.workers):
                build.problems.append(f"Python {VERSION}: {e}. Start the node with python{VERSION} in its PATH.")


def _add_conda(build: Build, prefix: str) -> None:
    try:
        build.conda = conda_builds.environment(prefix, build.platform)
    except UnavailableError as e:
        build.lacks_packages = True
        build.defies_listing = bool(conda_builds.pixi_lock(prefix))
        build.problems.append(f"{prefix}: {e}. It needs micromamba, and versions that exist for that platform.")


def interpreter(worker: Platform) -> str:
    """Returns the directory of a Python of this program's minor version for a worker: uv's, or else conda-forge's."""
    if wheel_tags.current().abi != "cp" + VERSION.replace(".", ""):
        raise UnavailableError("only the standard build of CPython can be downloaded")
    tools = (uv_command.program(), uv_builds.install_python), (conda_builds.program(), conda_builds.install_python)
    installers = [install for program, install in tools if program]
    if not installers:
        raise UnavailableError("neither uv nor micromamba, which could download it, is installed")

    def fill(directory: str, final: str) -> None:
        reasons = []
        for install in installers:
            try:
                install(worker, directory, final)
                return
            except UnavailableError as e:
                reasons.append(str(e))
        raise UnavailableError("; ".join(reasons))

    machine = worker._replace(interpreter="", abi=f"Python {VERSION}")
    directory = downloads.obtain("an interpreter", machine, "", fill)
    for name in sorted(os.listdir(directory)):
        if os.path.exists(os.path.join(directory, name, interpreters.EXECUTABLE)):
            return os.path.join(directory, name)
    raise UnavailableError(f"the download left no interpreter in {directory}")
