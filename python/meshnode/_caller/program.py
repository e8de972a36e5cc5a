"""The program's side of its workers: it welcomes them, sends calls and answers their requests."""

from __future__ import annotations

import contextlib
import functools
import linecache
import multiprocessing
import multiprocessing.util
import os
import pickle
import signal
import sys
import threading
import time
from collections.abc import Hashable, Mapping
from typing import Any, Callable, NamedTuple

from .._client import node, placement
from .._client.session import Options, Session
from .._files import project_files, transfer
from .._files.workspaces import Workspaces
from .._packages import modules, package_source
from .._pickling import large_results, library_settings, log_records, origins, unpickling, values
from .._pickling.blob_store import store
from .._pickling.definitions import Definitions, Packed
from .._sync import shares
from .._sync.sync_hosts import Parties
from .._system.machine import identity, machine, working_directory
from .._system.output import Relay, report, report_once
from .._wire.frames import INLINE, NUMBER, SECONDS, VERSIONED, WARM_UP
from .._wire.link import Link
from .._wire.welcome import Local, Welcome
from ..errors import MeshError
from . import uv_command, variables
from .groups import Grouper
from .launch import GPU_VARIABLES, command, thread_limits
from .other_platforms import Supplier
from .worker_file import worker_file

# Receives whether the function returned, and its value or exception.
Done = Callable[[bool, Any], None]

# Seconds for which a closed pool waits for another worker to start and run its initializer.
_START_SECONDS = 3

# Seconds for which it waits for its workers to exit and send their last files.
_EXIT_SECONDS = 10


class Settings(NamedTuple):
    """How the workers of a pool, an executor, a process or joblib differ."""

    title: str = "MeshPoolWorker"  # the start of current_process().name
    name: str = ""  # on the web page and in top, if it is not that of the program
    process: bool = False  # one worker, which starts even if no slot is free
    warm_up: bool = True  # whether all workers run the initializer without waiting for a task
    environment: Mapping[str, str] = {}
    env: str = package_source.CALLER  # whose installed packages the workers use
    files: tuple[str, ...] = ()  # from project_files.check
    reserve: Mapping[str, Any] = {}  # from placement.check
    secrets: tuple[str, ...] = ()  # names
    variables: bool | None = None  # see variables.Selection
    reducer: values.Reducer = None
    on_start: Callable[[Link, int], None] | None = None  # receives each new worker's link and process ID
    on_end: Callable[[], None] = lambda: None  # runs when the last session has ended
    requests: Mapping[str, Callable[..., Any]] = {}  # further handlers of the workers' messages; see link
    inline: Mapping[str, Callable[..., None]] = {}


def check_options(
    env: str = package_source.CALLER,
    files: project_files.Paths = (),
    secrets: placement.Names = (),
    variables: bool | None = None,
    **needs: Any,
) -> dict[str, Any]:
    """Validates the keywords in placement.OPTIONS, and returns them as fields of Settings."""
    return {
        "env": package_source.check_env(env),
        "files": project_files.check(files),
        "secrets": placement.check_secrets(secrets),
        "variables": placement.check_variables(variables),
        "reserve": placement.check(**needs),
    }


class Program:
    """This process, as seen by the workers of one pool or process."""

    def __init__(
        self,
        initializer: Callable[..., object] | None = None,
        initargs: Any = (),
        limit: int | None = None,
        settings: Settings = Settings(),  # noqa: B008
    ) -> None:
        if unpickling.received.replaying:
            raise MeshError('a worker must not start workers while it creates a global: use if __name__ == "__main__"')
        self._settings = settings
        self._environment = {**thread_limits(settings.reserve.get("cores")), **settings.environment}
        self.definitions = Definitions(settings.process, settings.reducer, apart=True, secrets=settings.secrets)
        self._initial = Packed(b"", [], "")
        if initializer:
            self._initial = self.definitions.pack((initializer, tuple(initargs)), is_inherited=True)
        self._limit = limit
        self._library_settings = library_settings.read()
        self._log_handlers = log_records.Handlers()
        self._variables = variables.Selection(settings.variables, {*settings.secrets, *self._environment})
        self._own = modules.own_names()
        self._sender = transfer.Sender(package_source.inherited[1] if package_source.inherited else None)
        self._packages = package_source.Source()
        self._supplier = Supplier(self._packages, self._sender.offer)
        self._files = project_files.Source(settings.files)
        self._workspaces = Workspaces(self._files)
        self._grouper = Grouper()
        self._relays: dict[Link, dict[int, Relay]] = {}
        self._changed = threading.Condition()
        self._initializing: set[Link] = set()
        self._remote: set[Link] = set()  # the workers that write to places other than this program's directory
        self._unfiltered: set[Link] = set()  # the workers that share this machine, and get its credentials too
        self._exiting: set[Link] = set()  # the workers with writable mounts that have begun to exit
        self._writable_mounts = [mount["target"] for mount in settings.reserve.get("mounts", ()) if mount["writable"]]
        self.unsaved: MeshError | None = None  # the first failure of such an exit
        self._started = 0
        self._open_sessions = 0
        self.needs_here = self._initial.here
        self.warms_up = settings.warm_up and initializer is not None

    def open(
        self,
        workers: int = 0,
        here: str = "",
        gone: Callable[[int | None, str], None] | None = None,
        slots: int = 0,
    ) -> Session:
        """Opens a session on the local node. A private node has at least as many slots as workers, or as slots.

        If here is set, only that node runs workers, because the tasks use what it describes (see PicklerState).
        """
        settings = self._settings
        files = {"worker.pyz": worker_file()}
        here = here or self.needs_here
        environment = dict(self._environment)
        if not settings.process and uv_command.available():  # once a process has started, it cannot move
            environment["MESHNODE_UV"] = "1"
        if settings.env == package_source.CALLER:
            start = command(environment, *self._supplier.offer_interpreter(settings.reserve, bool(here)))
        else:
            start = command(environment)
        if self._supplier.expects_workers_apart:
            self._variables.prepare()
        options = Options(
            start, files, workers, settings.process, bool(here), settings.reserve, settings.secrets, settings.name
        )
        requests: dict[str, Callable[..., Any]] = {
            "hello": self._hello,
            "exiting": self._begin_exit,
            "locate": lambda link, name: modules.locate(name),
            "files": _files,
            "data": lambda link, path: modules.data(path),
            "source": _source,
            "variable": lambda link, name: self._variables.provide(name),
            "module_source": lambda link, digest: origins.sources[digest],
            "bundle": lambda link, *args: present(self.definitions.bundle(*args)),
            "snapshot": lambda link, number: present(self.definitions.snapshot(number)),
            "define": lambda link, names: self.definitions.define(names),
            "leave_out": lambda link, *args: not settings.process and self._supplier.leave_out(session, *args),
            **self._sender.requests(),
            **self._packages.requests(self._sender.offer),
            **self._files.requests(self._sender.offer),
            **self._workspaces.requests(),
            **store.requests(),
            **large_results.requests,
            **settings.requests,
        }
        requests["bundle"] = functools.partial(self._bundle, requests["bundle"])
        inline: dict[str, Callable[..., Any]] = {
            "print": self._print,
            "log": self._log_handlers.handle,
            "stray": self._workspaces.receiver.report.update,
            "files_missed": self._workspaces.missed,
            "initialized": self._initialized,
            **self._sender.inline(),
            **self._supplier.inline(),
            **self._grouper.inline(),
            **store.inline(),
            **shares.inline,
            **settings.inline,
        }
        connection = node.connect(slots or workers)  # last, since the node closes a connection that stays unused
        self._sender.directory = connection.directory
        with self._changed:
            self._open_sessions += 1
        try:
            session = Session(connection, options, requests, inline, gone, self._session_ended)
        except MeshError as e:
            if here and type(e) is MeshError:
                e.args = (f"{e}\nThe task must run on this machine, because it uses {here}",)
            raise
        if self._initial.data:  # as in multiprocessing, a worker takes no task until its initializer has returned
            session.set_first_call(WARM_UP)
        return session

    def largest_barrier(self, call: Packed) -> int:
        """Returns the most parties of any barrier of this process that a call can reach, or 0."""
        held = (*call.held, *self._initial.held, *self.definitions.held)
        hosted = (item.local for item in held if isinstance(item, shares.Ref))
        return max((item.parties for item in hosted if isinstance(item, Parties)), default=0)

    def call(
        self, session: Session, packed: Packed, done: Done, kind: Hashable = None, submission: int | None = None
    ) -> None:
        """Sends a call. The session's thread passes its result to done.

        Consecutive calls of an equal kind, other than None, are grouped if they prove to be tiny. submission is
        the number of the version that the calls of one map share.
        """
        held, blobs, data = packed.held, packed.blobs, self.files_version(session.idle, submission) + packed.data
        held.append(packed.prepared)

        def answered(reply: bytes, error: BaseException | None) -> None:
            result = load_reply(reply) if error is None else (False, error)
            held.clear()  # only now, since the result may refer to the same objects
            if blobs and error is None:
                store.linger(blobs)
            done(*result)

        if kind is None or blobs or self._limit is not None:
            session.call(INLINE + data, answered, sum(blob.size for blob in blobs))
        else:
            self._grouper.send(session, kind, data, answered)

    def files_version(self, idle: bool, submission: int | None = None) -> bytes:
        """Returns what must precede a packed task, so that its worker has the current files."""
        return VERSIONED + NUMBER.pack(version) if (version := self._files.version(idle, submission)) else b""

    def wait_for_groups(self) -> None:
        """Waits until no task that was sent can need another call, so that the sessions may finish."""
        self._grouper.wait()

    def warm_up(self, session: Session, done: Done) -> None:
        """Makes the node start one more worker."""

        def answered(reply: bytes, error: BaseException | None) -> None:
            done(*(load_reply(reply) if error is None else (False, error)))

        session.call(WARM_UP, answered, warm_up=True)

    def wait_for_initializers(self, count: int, session: Session) -> None:
        """Waits until count workers have run the initializer, or the mesh has no room for more."""
        with self._changed:
            started, since = self._started, time.monotonic()
            while session.error is None and (
                self._initializing or (self._started < count and time.monotonic() < since + _START_SECONDS)
            ):
                self._changed.wait(0.1)
                if self._started != started:
                    started, since = self._started, time.monotonic()

    def retire_workers(self) -> None:
        """Lets idle workers exit while they can still send files. The end of the session would cut them off."""
        links = self._remote - self._initializing  # the others have run no task, and may be copying files for long
        for link in links:
            with contextlib.suppress(OSError):  # the session has ended
                link.post("retire")
        with self._changed:
            self._changed.wait_for(lambda: links.isdisjoint(self._remote), _EXIT_SECONDS)
            self._changed.wait_for(lambda: self._exiting.isdisjoint(self._remote))  # a save may take any time
            if not links.isdisjoint(self._remote):
                report(
                    f"warning: workers have not exited after {_EXIT_SECONDS} s, so files that they write now are lost"
                )

    def report_stray_files(self) -> None:
        self._workspaces.warn()

    def _hello(self, link: Link, pid: int, where: str, prefix: str) -> Welcome:
        name = shares.child_name(shares.name)
        shares.add_child(name, link)
        with self._changed:
            self._started += 1
            if where != machine() or self._files.in_tree or self._writable_mounts:
                self._remote.add(link)
            self._initializing.add(link)
        link.on_close(lambda: self._left(link))
        withheld: dict[str, str] = {}
        if where == machine():
            self._unfiltered.add(link)
            passed = self._variables.candidates
        else:
            passed, withheld = self._variables.divide()
        if self._settings.on_start is not None:
            self._settings.on_start(link, pid)
        process: Any = multiprocessing.process
        current = process.current_process()
        number = () if self._settings.process else (*current._identity, next(process._process_counter))
        logger = multiprocessing.util._logger  # type: ignore[attr-defined]
        return Welcome(
            name=name,
            number=number,
            title=f"{self._settings.title}-{':'.join(map(str, number))}",
            parent=(current.name, os.getpid()),
            modules=self._own,
            main=modules.describe_main(),
            argv=sys.argv,
            log_level=logger and logger.getEffectiveLevel(),
            settings=self._library_settings,
            logging=self._log_handlers.configuration,
            variables=passed,
            withheld=withheld,
            initial=self._initial.data,
            limit=self._limit,
            local=self._local() if where == machine() else None,
            packages=self._catalog(where, prefix),
            files=self._files.paths,
            files_identity=None if self._files.in_tree else identity(self._files.root),
            writable_mounts=self._writable_mounts,
        )

    def _bundle(self, find: Callable[..., unpickling.Bundle], link: Link, *args: int) -> unpickling.Bundle:
        bundle = find(link, *args)
        return bundle if link in self._unfiltered else self._variables.without_credentials(bundle)

    def _catalog(self, where: str, prefix: str) -> package_source.Catalog | None:
        """Returns the distributions to offer to a worker, or None if it uses only its own."""
        same_environment = where == machine() and prefix == sys.prefix and not package_source.uses_copies()
        if same_environment or self._settings.env == package_source.NODE:
            return None
        return self._packages.catalog()._replace(builds=True)

    def _local(self) -> Local:
        directory = working_directory()
        environment = {name: value for name, value in os.environ.items() if not name.startswith("MESHNODE_")}
        environment.update(self._environment)
        for name in self._settings.secrets:  # a variable of the same name must not replace the secret
            environment.pop(name, None)
        if self._settings.reserve.keys() & {"milli_gpus", "gpu_memory"}:  # the node has chosen the worker's devices
            environment = {name: value for name, value in environment.items() if name not in GPU_VARIABLES}
        path = [entry or directory for entry in sys.path if isinstance(entry, str)]
        authkey = bytes(multiprocessing.current_process().authkey)
        return Local(directory, identity(directory), environment, sys.prefix, path, authkey)

    def _print(self, link: Link, stream: int, data: bytes) -> None:
        if link not in self._relays:
            self._relays[link] = {1: Relay("stdout"), 2: Relay("stderr")}
        self._relays[link][stream].write(data)

    def _initialized(self, link: Link) -> None:
        with self._changed:
            self._initializing.discard(link)
            self._changed.notify_all()

    def _begin_exit(self, link: Link) -> None:
        with self._changed:
            self._exiting.add(link)

    def _end_exit(self, link: Link) -> None:
        """Records whether a worker was cut off while it exited. A node kills a worker whose save has failed."""
        self._exiting.discard(link)
        was_cut_off = link.loss.get("status") in (None, -signal.SIGKILL)
        if was_cut_off and self.unsaved is None:
            reason = "{node}: {message}".format_map(link.loss) if link.loss else "the local node went away"
            self.unsaved = MeshError(f"a worker's last writes to its mounts may be lost ({reason})")

    def _left(self, link: Link) -> None:
        with self._changed:
            if link in self._exiting:
                self._end_exit(link)
        self._remote.discard(link)
        self._unfiltered.discard(link)
        self._initialized(link)
        self._relays.pop(link, None)

    def _session_ended(self) -> None:
        with self._changed:
            self._open_sessions -= 1
            if self._open_sessions:
                return
        self._initial.held.clear()
        self._initial = self._initial._replace(blobs=())
        store.drop_idle()
        self.definitions.release()
        self._files.close()
        self.report_stray_files()
        self._settings.on_end()


def load_reply(reply: bytes) -> tuple[bool, Any]:
    """Returns whether a task returned, and its value or exception. Only the session's thread may call it."""
    try:
        ok, value = pickle.loads(memoryview(reply)[SECONDS.size :])
        return ok, value
    except Exception as e:  # for example, only the worker has its class
        return False, e
    except BaseException as e:  # a SystemExit would end the caller silently
        error = MeshError(f"unpickling the result raised {e!r}")
        error.__cause__ = e
        return False, error


def present(found: Any) -> Any:
    if found is None:
        raise MeshError("the globals of this call have been replaced by those of a later one")
    return found


def _files(link: Link, name: str) -> list[tuple[str, int, bytes]]:
    sent, omitted = modules.files(name)
    if omitted:
        report_once(
            ("omitted files", name),
            f"warning: {len(omitted)} files of the package {name} are not sent to other machines, such as "
            f"{omitted[-1]}: they cannot be read, or its data files exceed {modules.MAX_DATA >> 20} MiB",
        )
    return sent


def _source(link: Link, path: str) -> str:
    """Returns the source of a file whose code was sent to a worker."""
    return "".join(linecache.getlines(path)) if path in values.sent_files else ""
