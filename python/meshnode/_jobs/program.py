"""Ships a Python value and everything that it needs as the program of a job's stage.

ship records the answers that a pool's caller would give to its workers: globals, source files and
the program's own modules. A task opens them with Loaded. What the task does with the value is up to
its entry module.

The file of answers holds their pickles, then a pickled index, and then the offset of that index. All of it is
encrypted (see cipher), because globals may hold anything that the program has read.
"""

from __future__ import annotations

import linecache
import os
import pickle
import sys
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, Callable, NamedTuple, NoReturn

from .._files.lookups import Lookups
from .._files.project_files import Source
from .._files.stray_files import Watcher
from .._packages import distributions, interpreters, modules, package_source
from .._pickling import unpickling
from .._system.machine import executable
from .._system.variables import inherit
from .._wire.frames import NUMBER
from .._worker import importer
from .._worker.variables import add_hint, watch
from . import cipher, environment
from .environment import Environment

if TYPE_CHECKING:
    from .._caller.builds import Build

# The names in a task's directory that belong to the program.
ANSWERS, MODULES = ".program", ".modules"

# The launch command exits with status 69 if the node lacks the right interpreter.
_COMMAND = """(
{launch}
)
status=$?
remedy="install uv on the submitting machine, which can then send one, or install python{version} there"
if [ $status = 69 ]; then echo "reporter:unavailable:it has no Python {version}: $remedy" >&2; fi
exit $status"""


class Shipped(NamedTuple):
    """The parts of a job's specification that run a shipped value."""

    command: str
    files: list[str]
    file_set: str
    content: list[str]
    names: list[str]  # of the distributions and modules that were sent
    labels: tuple[str, ...]  # of the platform for which packages were built
    sealed: Mapping[str, str]  # the variables that the job must seal

    def sealed_env(self, more: Mapping[str, str] = {}) -> list[str]:
        """Returns those variables and some more, as NAME=VALUE."""
        return [f"{name}={value}" for name, value in {**self.sealed, **more}.items()]

    def restrict(self, require: Mapping[str, Any]) -> Mapping[str, Any]:
        """Returns a job's requirement without the nodes that cannot use the packages."""
        if not self.labels:
            return require
        return {**require, "labels": sorted({*require.get("labels", ()), *self.labels})}


class _Setup(NamedTuple):
    value: bytes
    environment: Environment
    modules: list[str]
    left_out: dict[str, str]
    main: dict[str, Any]
    argv: list[str]
    sealed: tuple[str, ...] = ()  # the names of the sealed variables
    withheld: Mapping[str, str] = {}  # the kinds of the program's other variables
    on_request: Mapping[str, str] = {}  # the values of those that a task may look up


def ship(
    value: Any,
    entry: str,
    directory: str,
    *,
    env: str = package_source.CALLER,
    files: Source | None = None,
    packages: Iterable[str] = (),
    optional: Iterable[str] = (),
    variables: Mapping[str, str] = {},
    checkpoint: bool = False,
    secrets: tuple[str, ...] = (),
    require: Mapping[str, Any] = {},
    inherits: bool | None = False,
) -> Shipped:
    """Prepares a program whose tasks call work() in the module entry.

    directory must exist until the job is submitted. packages and optional are passed to imports.select.
    require is the job's, and selects the workers whose platform counts. inherits is its keyword variables.
    """
    from .._caller.variables import Selection
    from .._pickling import imported, origins, values
    from .._pickling.definitions import Definitions
    from .._system.output import report
    from . import imports

    definitions = Definitions(secrets=secrets)
    packed = definitions.pack(value)
    if packed.held or packed.here or definitions.held:
        raise TypeError("a job outlives this program, so it cannot use its queues, pipes, locks or shared memory")
    (number,) = unpickling.BUNDLE.unpack_from(packed.data)
    for name, found in definitions.data.items():
        if imported.is_generator(found) and not imported.singletons(type(found)).get(id(found)):
            text = f"warning: every task gets a copy of the random generator {name}, and so draws the same numbers"
            report(f"{text}: create a generator in the function, with a seed that depends on the item")
    source = package_source.Source()
    selection = imports.select(source.catalog().installed, packages, optional)
    names = selection.distributions if env == package_source.CALLER else []
    left_out = {m: name for m, name in selection.left_out.items() if env == package_source.CALLER or m == name}

    answers: dict[tuple[str, Any], Any] = {("snapshot", n): data for n, data in definitions.snapshots().items()}
    answers.update({("source", path): "".join(linecache.getlines(path)) for path in list(values.sent_files)})
    for name, (location, sent, omitted) in selection.modules.items():
        answers["locate", name] = location._replace(identities=[])  # a task never imports them in place
        answers["files", name] = sent
        if omitted:
            report(f"warning: {len(omitted)} files of the package {name} are not sent, such as {omitted[-1]}")
    shipped = {data for _, sent, _ in selection.modules.values() for _, _, data in sent}
    for origin in list(origins.known.values()):
        if (edited := origins.sources[origin.digest]) not in shipped:  # its file has been edited
            answers["module_source", origin.digest] = edited
    passed = Selection(inherits, {*secrets, *variables}, shipped)
    bundle = definitions.bundle(number)
    answers["bundle", number] = bundle = bundle and passed.without_credentials(bundle)
    sealed, withheld = passed.seal(None if inherits is False else bundle)
    build = _plan(env, names, source, require)
    build.warn()  # the tasks may not import all that this program has
    captured = environment.capture(names, source, build, files, checkpoint)
    own = list(selection.modules)
    setup = _Setup(packed.data, captured, own, left_out, modules.describe_main(), sys.argv, tuple(sealed))
    setup = setup._replace(withheld=withheld, on_request=passed.foresee(withheld))
    shipment = _assemble(setup, build, answers, entry, directory, env, variables, [*names, *own])
    with open(shipment.files[0], "r+b") as file:
        sealed[cipher.PROGRAM_KEY] = cipher.encrypt(file).hex()
    return shipment._replace(sealed={**sealed, **shipment.sealed})


def ship_plain(
    value: Any,
    entry: str,
    directory: str,
    *,
    env: str,
    packages: list[str],
    variables: Mapping[str, str],
    require: Mapping[str, Any],
) -> Shipped | None:
    """Is like ship for plain data, and for tasks that need only some distributions without dependencies.

    The result has nothing of this program, so the jobs of other programs can share its resident workers. It is None
    unless the distributions were installed from wheels.
    """
    source = package_source.Source(packages)
    installed = source.catalog().installed
    if any(name not in installed or installed[name].kind != distributions.WHEEL for name in packages):
        return None
    names = packages if env == package_source.CALLER else []
    build = _plan(env, names, source, require)
    build.check()
    data = unpickling.BUNDLE.pack(0) + pickle.dumps(value)
    setup = _Setup(data, environment.capture(names, source, build), [], {}, {}, [entry])
    return _assemble(setup, build, {}, entry, directory, env, variables, names)


def _plan(env: str, names: list[str], source: package_source.Source, require: Mapping[str, Any]) -> Build:
    from .._caller.builds import Build

    return environment.plan(names, source, require) if env == package_source.CALLER else Build()


def _assemble(
    setup: _Setup,
    build: Build,
    answers: dict[tuple[str, Any], Any],
    entry: str,
    directory: str,
    env: str,
    variables: Mapping[str, str],
    names: list[str],
) -> Shipped:
    from .._caller import launch
    from .._caller.worker_file import worker_file
    from . import archives

    captured = setup.environment
    paths = [os.path.join(os.path.abspath(directory), name) for name in (ANSWERS, "worker.pyz")]
    _write(paths[0], {**answers, ("setup", None): setup})
    with open(worker_file(), "rb") as source, open(paths[1], "wb") as target:
        target.write(source.read())
    python = archives.store_interpreter(build) if env == package_source.CALLER else None
    start, sealed = launch.stored_command({**variables, "MESHNODE_ENTRY": entry}, python)
    # The answers are listed as content too, because only a job with content can reach its nodes.
    content = [paths[0], *captured.content, *(archive.cid for archive in (python.archives() if python else ()))]
    command = _COMMAND.format(launch=start, version=interpreters.VERSION)
    return Shipped(command, paths, captured.files.file_set, content, names, build.required_labels(), sealed)


def _write(path: str, answers: dict[tuple[str, Any], Any]) -> None:
    index = {}
    with open(path, "wb") as file:
        for key, answer in answers.items():
            start = file.tell()
            pickle.dump(answer, file, pickle.HIGHEST_PROTOCOL)
            index[key] = start, file.tell()
        start = file.tell()
        pickle.dump(index, file, pickle.HIGHEST_PROTOCOL)
        file.write(NUMBER.pack(start))


class Loaded:
    """The shipped program in a task's directory. See environment.Provider for give_up."""

    def __init__(self, give_up: Callable[[str], NoReturn]) -> None:
        self._give_up = give_up
        self._home = os.getcwd()
        self._descriptor = os.open(ANSWERS, os.O_RDONLY)
        self._key = cipher.take_key(cipher.PROGRAM_KEY)
        end = os.fstat(self._descriptor).st_size - NUMBER.size
        (start,) = NUMBER.unpack(cipher.read(self._descriptor, self._key, end, end + NUMBER.size))
        self._index: dict[tuple[str, Any], tuple[int, int]] = self._read(start, end)
        self._setup: _Setup = self._ask("setup", None)
        self._provider = environment.Provider(self._setup.environment, give_up, self._home)
        self.place_files, self.place = self._provider.place_files, self._provider.place
        self._explain: Callable[[str], str] = lambda module: ""
        self._mirror = importer.Mirror(os.path.join(self._home, MODULES), self._ask)

    def lookups(self, working: str) -> Lookups:
        """Begins to record the paths that this process misses."""
        return Lookups(self._home, working, self._mirror.root)

    def watch(self, working: str) -> Watcher:
        """Returns a watcher for the files that tasks write outside the subdirectories that exist now."""
        return Watcher(self._home, working, self._mirror.root, self._mirror.copied)

    def adopt_modules(self) -> None:
        """Tells the watcher which files are the program's modules, after a child process has copied them."""
        if os.path.isdir(self._mirror.root):
            sent = (file for name in self._setup.modules for file in self._ask("files", name))
            self._mirror.copied.update(self._mirror.root + path for path, _, _ in sent)

    def value(self) -> Any:
        """Makes this process resemble the submitting program, and returns the shipped value."""
        setup = self._setup
        inherit({name: os.environ[name] for name in setup.sealed if name in os.environ}, filtered=True)
        watch(setup.withheld, setup.on_request.get)
        unpickling.replace_main(self._ask, setup.main, setup.argv)
        self._explain = self._provider.install().explain
        importer.install(self._mirror, setup.modules, [])
        return unpickling.unpack(setup.value)

    def explained(self, error: BaseException) -> BaseException:
        """Adds a remedy to an error about a missing module or file. It gives up if the node is the cause."""
        add_hint(error)
        if type(error) is FileNotFoundError and error.strerror and len(error.args) == 2:
            error.strerror += " (a job has only the files in its files argument, at their relative paths)"
            error.args = error.errno, error.strerror  # pickling uses args
        cause = error.__cause__ or error.__context__
        absent = str(cause.name).partition(".")[0] if isinstance(cause, ModuleNotFoundError) else ""
        if isinstance(error, ImportError) and not error.name and absent in self._setup.left_out:
            # A library has reworded the error about one of its optional dependencies.
            error.msg = (
                f"{error} ({absent} was not sent with the job: pass packages=[{self._setup.left_out[absent]!r}])"
            )
            error.args = (error.msg,)
        if not isinstance(error, ModuleNotFoundError) or error.name is None:
            return error
        if reason := self._explain(error.name):
            self._give_up(f"{reason}: install it there for {executable()}")
        if str(error) != f"No module named {error.name!r}":  # a pool's worker has already explained it
            return error
        name = self._setup.left_out.get(error.name.partition(".")[0])
        remedy = f"it was not sent with the job: pass packages=[{name!r}]" if name else "install it there"
        text = f"{error} on {os.environ['MESHNODE_NODE']}: {remedy}"
        return ModuleNotFoundError(text, name=error.name, path=error.path).with_traceback(error.__traceback__)

    def _ask(self, kind: str, key: Any, *known: int) -> Any:
        if kind == "define":  # only the globals that the value uses have been sent
            return unpickling.Bundle([], frozenset(), {})
        if (kind, key) in self._index:
            return self._read(*self._index[kind, key])
        if kind in ("source", "locate"):
            return "" if kind == "source" else None
        raise FileNotFoundError(f"{key} was not sent with the job")

    def _read(self, start: int, end: int) -> Any:
        return pickle.loads(cipher.read(self._descriptor, self._key, start, end))
