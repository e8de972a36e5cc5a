"""Durable actors, on nodes that share no disk. MESHNODE_TEST_LONG=1 kills a node 20 times instead of twice."""

from __future__ import annotations

import contextlib
import functools
import os
import shutil
import signal
import subprocess
import tempfile
import textwrap
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import machines
from fake_packages import install
from isolated import MeshTest, ProgramTest

LONG = bool(os.environ.get("MESHNODE_TEST_LONG"))
KILLS = 20 if LONG else 2

PRELUDE = """
import dataclasses, functools, itertools, threading, time
from meshnode import _durable

def actor(cls):
    return functools.wraps(cls, updated=())(lambda: None)

def create(name, target, *args, max_restarts=0, get_if_exists=False, **needs):
    options = dict(needs=needs, max_restarts=max_restarts, methods=["add"], get_if_exists=get_if_exists)
    return _durable.create(name, target, args, {}, **options)

def show(function, *args, **kwargs):
    try:
        print(function(*args, **kwargs))
    except Exception as e:
        print(type(e).__name__, e)

def client(descriptor):
    caller = _durable.Caller(descriptor)
    def call(method, *args):
        ok, value = caller.call(method, args, {})
        if not ok:
            raise value
        return value
    return call

@dataclasses.dataclass
class Step:
    size: int

@actor
class Counter:
    def __init__(self, start=0):
        self.count, self.step, self.increase = int(start), Step(1), self.add

    def add(self):
        self.count += self.step.size
        return self.count

    def get(self, name):
        return getattr(self, name)

    def run(self, source):
        return eval(source)
"""


def program(source: str) -> str:
    return PRELUDE + textwrap.dedent(source)


def _has_value(home: Path) -> bool:
    """Reports whether a node holds the record of an actor."""
    return any(b"replies" in file.read_bytes() for file in home.glob(".meshnode/registers/[A-Z2-7]*"))


class TestActors(MeshTest):
    def test_names(self) -> None:
        output, messages = self.run_program(
            program("""
            show(create, "c", Counter, "x")
            print(_durable.find("c"))
            counter = create("c", Counter, 5)
            show(create, "c", Counter)
            print(create("c", Counter, get_if_exists=True) == _durable.find("c") == counter, counter.methods)
            call = client(counter)
            print(call("add"), call("get", "step") == Step(1))
            ok, error = _durable.Caller(counter).call("get", ("absent",), {})
            print(ok, type(error).__name__, "in get" in str(error.__cause__))

            meshnode.attach("actor c").cancel()
            while _durable.find("c"):
                time.sleep(0.05)
            try:
                while True:
                    call("get", "count")
            except _durable.DeadError as e:
                print(str(e).partition(":")[0])
            create("c", Counter, 100)
            print(call("add"))

            _durable.kill(counter)
            show(call, "add")
            print(_durable.find("c"), client(counter := create("c", Counter))("add"))
            _durable.kill(counter)
            """)
        )
        self.assertEqual(
            output,
            [
                "ValueError invalid literal for int() with base 10: 'x'",
                "None",
                "ValueError an actor named 'c' already exists: use get_actor, or pass get_if_exists=True",
                "True ['add']",
                "6 True",
                "False AttributeError True",
                "the actor's job has ended (cancelled on node laptop)",
                "7",
                "DeadError the actor was killed",
                "None 1",
            ],
        )
        self.assertEqual(sum("its constructor has not run" in line for line in messages), 1)
        self.assertEqual(list(self.root.glob("*/.meshnode/registers/*")), [])

    def test_the_globals_of_code_in_a_state_are_sealed(self) -> None:
        output, _ = self.run_program(
            program("""
            import base64, re
            WORD = "made-up" + "-word"

            class Helper:
                def word(self):
                    return WORD

            @actor
            class Keeper:
                def __init__(self):
                    self.helper, self.function = Helper(), lambda: WORD

                def get(self):
                    return self.helper, len(self.function())

            for _ in range(2):  # the second job resumes
                keeper = create("keeper", Keeper)
                helper, length = client(keeper)("get")
                stored = _durable.record.read(keeper.register)[1]
                data = stored.state + b"".join(reply[0] for _, _, reply in stored.replies)
                pickles = [base64.b64decode(text) for text in re.findall(rb'"pickle":"(.*?)"', data)]
                print(len(helper.word()), length, len(pickles), any(WORD.encode() in p for p in pickles))
                meshnode.attach("actor keeper").cancel()
                while _durable.find("keeper"):
                    time.sleep(0.05)
            _durable.kill(keeper)
            """)
        )
        self.assertEqual(output, ["12 12 2 False"] * 2)

    def test_rollbacks_and_crashes(self) -> None:
        output, _ = self.run_program(
            program("""
            call = client(counter := create("fragile", Counter, max_restarts=1))
            show(call, "run", "self.add(), setattr(self, 'lock', __import__('threading').Lock())")
            show(call, "run", "self.add(), setattr(self, 'data', bytes(1 << 20))")
            print(call("run", "self.increase(), self.count, self.step == Step(1), hasattr(self, 'data')"))
            print(len(call("run", "setattr(self, 'data', bytes(1000 << 10)) or bytes(8 << 20)")))
            show(call, "run", "self.add(), __import__('os')._exit(3)")
            print(call("add"))
            show(call, "run", "__import__('os')._exit(4)")
            _durable.kill(counter)
            """)
        )
        self.assertRegex(output[0], "MeshError the call was rolled back, because .* cannot be pickled")
        self.assertRegex(output[1], "MeshError the call was rolled back, because .* the limit is 1,048,576")
        self.assertEqual(
            output[2:],
            [
                "(1, 1, True, False)",
                str(8 << 20),
                "WorkerDiedError the actor's process exited with status 3 during the call",
                "2",
                "DeadError the actor's process exited with status 4",
            ],
        )

    def test_an_acknowledged_state_survives_a_restart(self) -> None:
        output, _ = self.run_program(
            """
            import meshnode.ray as ray

            class Refusal(Exception):
                def __init__(self, who, why):
                    super().__init__(who + why)

            class Base:
                seen = []

            @ray.remote
            class Desk(Base):
                visits, spare = 0, 1

                def __init__(self):
                    self.read = 0

                def read(self):
                    return self.seen, Desk.visits, hasattr(self, "spare"), self.read

                def note(self, item):
                    self.seen.append(item)
                    Desk.visits += 1
                    self.read += 1

                def run(self, function):
                    function(self)

            @ray.remote
            class Forgetful:
                def __init__(self):
                    self.size = 1

                def __setstate__(self, state):
                    self.size = state["count"]

            def show(function, *args):
                try:
                    function(*args)
                except meshnode.MeshError as e:
                    print(str(getattr(e, "cause", e)).partition(" (")[0])

            def spoil(make):
                return lambda desk: desk.note("undone") or vars(desk).update(kept=[make()])

            desk = Desk.options(name="desk", lifetime="detached").remote()
            show(ray.get, desk.run.remote(spoil(lambda: Refusal("a", "b"))))
            desk.note.remote("kept")
            desk.run.remote(lambda desk: delattr(type(desk), "spare"))
            show(ray.get, desk.run.remote(spoil(lambda: ray.put(1))))
            print(ray.get(desk.read.remote()))
            show(ray.get, desk.run.remote(lambda _: os._exit(1)))
            print(ray.get(desk.read.remote()))
            ray.kill(desk)
            show(Forgetful.options(name="forgetful", lifetime="detached").remote)
            """
        )
        self.assertEqual(
            output,
            [
                "the call was rolled back, because the actor's state cannot be restored from its pickle",
                "the call was rolled back, because the actor's state cannot be pickled",
                "(['kept'], 1, False, 1)",
                "the actor's process exited with status 1 during the call",
                "(['kept'], 1, False, 1)",
                "the actor's state cannot be restored from its pickle",
            ],
        )

    def test_options_of_init_and_values_that_must_not_be_copied(self) -> None:
        (self.home / "token").write_text("correct-horse")
        self.assertEqual(self.command("secret", "set", "TOKEN", "--file", str(self.home / "token")).stderr, "")
        install(self.caller, "only_here")
        output, messages = self.run_program(
            """
            import threading
            import meshnode.ray as ray

            class Lease:
                ended = []

                def __del__(self):
                    self.ended.append(1)

            @ray.remote
            class Cache:
                lock, text = threading.Lock(), "x" * (2 << 20)
                large, guarded = bytearray(2 << 20), [threading.Lock()]

                def __init__(self):
                    self.lease = Lease()

                def inspect(self):
                    try:
                        import only_here
                    except ImportError:
                        return Lease.ended

                def use(self):
                    self.large[1] += 1
                    self.guarded.append(1)
                    return self.large[1], len(self.guarded), len(os.environ["TOKEN"])

            ray.init(env="node", secrets=["TOKEN"])
            cache = Cache.options(name="cache", lifetime="detached").remote()
            print(ray.get([cache.use.remote(), cache.use.remote(), cache.inspect.remote()]))
            ray.kill(cache)
            """
        )
        self.assertEqual(output, ["[(1, 2, 13), (2, 3, 13), []]"])
        self.assertIn("cannot be pickled (Cache.large, Cache.guarded)", "".join(messages))

    def test_tasks_in_all_slots_create_actors_that_have_files_and_take_no_slots(self) -> None:
        (self.project / "greeting.txt").write_text("hello")
        output, _ = self.run_program(
            """
            import time
            import meshnode.ray as ray

            @ray.remote
            class Reader:
                def read(self):
                    return open("greeting.txt").read()

            @ray.remote
            class Arrivals:
                def __init__(self):
                    self.names = set()

                def add(self, name):
                    self.names.add(name)
                    return len(self.names)

            @ray.remote
            def create(name, arrivals):
                while ray.get(arrivals.add.remote(name)) < slots:
                    time.sleep(0.3)
                return Reader.options(name=name, lifetime="detached").remote()

            ray.init(files=["greeting.txt"])
            slots, arrivals = int(ray.cluster_resources()["CPU"]), Arrivals.remote()
            readers = ray.get([create.remote(f"reader{i}", arrivals) for i in range(slots)])
            print(ray.get([reader.read.remote() for reader in readers]))
            print(meshnode.submit(abs, [-1]).results())
            for reader in readers:
                ray.kill(reader)
            """
        )
        self.assertEqual(output, [str(["hello"] * len(machines.WORKERS) * machines.SLOTS), "[1]"])

    def test_a_pool_worker_says_why_its_actor_may_never_start(self) -> None:
        output, _ = self.run_program(
            program(f"""
            def give_up(text):
                raise TimeoutError(text)

            def create_beside_this_worker():
                _durable.caller._WARN_SECONDS, _durable.caller.report = 0, give_up
                create("stuck", Counter, cpus={machines.SLOTS}, nodes=[os.environ["MESHNODE_NODE"]])

            run(create_beside_this_worker)
            """)
        )
        self.assertRegex(output[0], "waiting for the actor 'stuck'.*create the actor in the main program")

    def test_a_call_that_the_actor_may_have_forgotten_is_not_resent(self) -> None:
        output, _ = self.run_program(
            program("""
            record = _durable.record
            caller = _durable.Caller(counter := create("crowded", Counter))
            print(caller.call("add", (), {}))
            version, found = record.read(counter.register)
            crowd = tuple((str(client), 1, None) for client in range(record.MAX_CLIENTS))
            record.swap(counter.register, version, found._replace(pipe="", replies=crowd))
            print(str(caller.call("add", (), {})[1]).partition(",")[0])
            print(caller.call("add", (), {}))
            _durable.kill(counter)
            """)
        )
        self.assertEqual(output, ["(True, 1)", "the call may or may not have taken effect", "(True, 2)"])

    def test_a_fenced_holder_resumes_and_a_resent_call_counts_once(self) -> None:
        output, _ = self.run_program(
            program("""
            caller = _durable.Caller(counter := create("fenced", Counter))
            print(caller.call("add", (), {}))
            version, found = _durable.record.read(counter.register)
            _durable.record.swap(counter.register, version, found._replace(epoch=10, pipe=""))
            print(caller.call("add", (), {}))
            caller._number -= 1
            print(caller.call("add", (), {}), _durable.record.read(counter.register)[1].epoch)
            _durable.kill(counter)
            """)
        )
        self.assertEqual(output, ["(True, 1)", "(True, 2)", "(True, 2) 11"])


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class TestOwnMesh(ProgramTest):
    def start(self, *flags: str) -> None:
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.root = Path(self.stack.enter_context(tempfile.TemporaryDirectory()))
        self.node_folder = str(self.stack.enter_context(machines.mesh(self.root, flags)) / ".meshnode")
        self.create_caller(self.root / "laptop" / "caller")

    def test_sandboxed_workers_call_a_sandboxed_actor(self) -> None:
        if reason := machines.sandbox_refusal():
            self.skipTest(reason)
        self.start("--sandbox")
        output, _ = self.run_program(
            program("""
            def add(counter):
                call = client(counter)
                return [call("add") for _ in range(10)]

            counter = create("c", Counter)
            with meshnode.Pool(3) as pool:
                print(sorted(sum(pool.map(add, [counter] * 6, 1), [])) == list(range(1, 61)))
                meshnode.attach("actor c").cancel()
                while True:
                    try:
                        pool.apply(add, (counter,))
                    except _durable.DeadError:
                        break
            """)
        )
        self.assertEqual(output, ["True"])

    def command(self, name: str, *args: str) -> subprocess.CompletedProcess[str]:
        command = [machines.BINARY, "--dir", str(self.root / name / ".meshnode"), *args]
        return subprocess.run(command, capture_output=True, text=True, timeout=machines.LIMIT, check=False)

    def succeed(self, name: str, *args: str) -> str:
        done = self.command(name, *args)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.strip()

    def kill(self, name: str) -> None:
        os.kill(int((self.root / name / "pid").read_text()), signal.SIGKILL)

    def test_a_drain_moves_the_actor_and_an_outage_is_reported(self) -> None:
        self.start("--allow-exec")
        source = program("""
            call = client(create("c", Counter, get_if_exists=True))
            print(call("add"), call("run", "__import__('os').environ['MESHNODE_NODE']"))
            """)

        def add(count):
            got, name = self.run_program(source)[0][0].split()
            self.assertEqual(int(got), count)
            return name

        first = add(1)
        self.succeed(first, "drain", "--stay")
        second = add(2)

        self.kill(second)
        reason = "its state is unavailable: 1 of 2 replicas respond"
        machines.wait(lambda: reason in self.command("laptop", "job", "ls").stdout, [])
        self.assertRegex(self.command("laptop", "doctor").stdout, rf"{reason}\s.*start or reconnect {second}")
        machines.restart(self.stack, self.root / second)
        add(3)
        self.assertNotIn("unavailable", self.succeed("laptop", "job", "ls"))

    @unittest.skipUnless(LONG, "MESHNODE_TEST_LONG is not set")
    def test_counter_outlives_all_its_nodes(self) -> None:
        self.start("--allow-exec")
        self.run_program(program('create("c", Counter)'))
        machines.join(
            self.stack, self.root / "desk", ["--join", self.succeed("laptop", "invite", "--roles", "admin,submit,work")]
        )
        self.node_folder = str(self.root / "desk" / ".meshnode")
        source = program("""
            counter, calls = _durable.find("c"), []

            def add():
                call = client(counter)
                while not os.path.exists("{ROOT}/done"):
                    began = time.monotonic()
                    calls.append((call("add"), began, time.monotonic()))
                    open("{ROOT}/answered", "w").close()
                    time.sleep(0.01)

            threads = [threading.Thread(target=add) for _ in range(3)]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
            calls.sort()
            print(len(calls), [count for count, _, _ in calls] == list(range(1, len(calls) + 1)))
            began = itertools.accumulate((began for _, began, _ in calls), max)
            print(all(latest <= ended for latest, (_, _, ended) in zip(began, calls)))
            """).replace("{ROOT}", str(self.root))

        def await_answer():
            (self.root / "answered").unlink(missing_ok=True)
            machines.wait(lambda: (self.root / "answered").exists() or running.done(), [])

        def kill_during_move(old, new, victim):
            """Drains old, and kills victim as soon as new has reserved its place."""
            flags = ["--allow-exec", "--slots", "2"]
            machines.join(self.stack, self.root / new, [*flags, "--join", self.succeed(old, "invite")])
            machines.wait(lambda: new in self.succeed(old, "peer", "ls"), [])
            drain = threads.submit(self.command, old, "drain", "--now")
            while not any((self.root / new / ".meshnode").glob("registers/[A-Z2-7]*")) and not drain.done():
                time.sleep(0.0005)
            self.kill(victim)
            drain.result()
            if victim != old:
                machines.join(self.stack, self.root / victim, flags)

        with ThreadPoolExecutor() as threads, contextlib.ExitStack() as stack:
            stack.callback((self.root / "done").touch)
            running = threads.submit(self.run_program, source)
            await_answer()
            for old, new, victim in [("laptop", "new1", "laptop"), ("box1", "new2", "new2"), ("box2", "new3", "new1")]:
                kill_during_move(old, new, victim)
                if victim != old:
                    self.command(old, "drain", "--now")  # if the kill made the first one fail
                self.succeed("desk", "member", "remove", old)
                machines.wait(functools.partial(_has_value, self.root / new), [self.root / new])
                await_answer()
        output, _ = running.result()
        count, each_once = output[0].split()
        self.assertEqual((each_once, output[1]), ("True", "True"))

        self.node_folder = str(self.root / "new3" / ".meshnode")
        self.kill("new2")
        source = (
            'print(client(counter := _durable.find("c"))("add")); _durable.kill(counter); print(_durable.find("c"))'
        )
        self.assertEqual(self.run_program(program(source))[0], [str(int(count) + 1), "None"])

    def test_counter_survives_its_nodes_and_its_creator(self) -> None:
        self.start("--allow-exec")
        source = program("""
            call = client(counter := create("c", Counter, get_if_exists=True))
            counts, done = [], threading.Event()

            def add():
                call = client(counter)
                while not done.is_set():
                    counts.append(call("add"))

            first = call("add")
            threads = [threading.Thread(target=add) for _ in range(3)]
            for thread in threads:
                thread.start()
            time.sleep(0.3)
            name = call("run", "__import__('os').environ['MESHNODE_NODE']")
            os.kill(int(open(f"{ROOT}/{name}/pid").read()), 9)
            time.sleep(0.1)
            counts.append(call("add"))
            done.set()
            for thread in threads:
                thread.join()
            last = call("get", "count")
            print(name, first, last, sorted(counts) == list(range(first + 1, last + 1)))
            """).replace("{ROOT}", str(self.root))
        count = 0
        for _ in range(KILLS):
            name, first, last, each_once = self.run_program(source)[0][0].split()
            self.assertEqual((int(first), each_once), (count + 1, "True"))
            count = int(last)
            machines.restart(self.stack, self.root / name)
            machines.await_voters(self.root / "laptop")

        os.kill(int((self.root / "laptop" / "pid").read_text()), signal.SIGKILL)
        shutil.rmtree(self.node_folder, ignore_errors=True)
        self.node_folder = str(self.root / "box1" / ".meshnode")
        output, _ = self.run_program(program('print(client(_durable.find("c"))("add"))'))
        self.assertEqual(output, [str(count + 1)])
