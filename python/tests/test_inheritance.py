"""What a forked worker would inherit: variables, settings, log handlers and shared memory."""

from __future__ import annotations

import contextlib
import importlib.util
import os
import subprocess
import sys
import tempfile
import textwrap
import unittest
from pathlib import Path

import machines

import meshnode

PRELUDE = "import os, sys, meshnode\n"
TOKEN = "c2VjcmV0IG9mIHRoZSB0ZXN0"

FILL = """
    import mmap, multiprocessing, numpy
    from multiprocessing.shared_memory import SharedMemory
    block = SharedMemory(create=True, size=64)
    arrays = {
        "file": numpy.memmap("out", "f8", "w+", offset=16, shape=(3, 4), order="F")[1:, ::2],
        "large": numpy.memmap("large", "f8", "w+", shape=1 << 18),
        "Array": numpy.frombuffer(multiprocessing.Array("d", 8).get_obj())[2:],
        "RawArray": numpy.ctypeslib.as_array(multiprocessing.RawArray("d", 8)),
        "block": numpy.ndarray(8, "f8", block.buf)[::-1],
    }
    def keep(given):
        global out
        out = given
    def fill():
        out.flat[1] = 5
    def total():
        return float(out.sum()), out.flags.writeable
    def attempt(pool):
        before = pool.apply(total)
        try:
            pool.apply(fill)
        except meshnode.MeshError as e:
            assert "only a copy of that shared memory" in str(e) and pool.apply(total) == before, e
            return before, "failed"
        return before, float(out.flat[1])
    for out in arrays.values():
        out.flat[:2] = 1, 0
        with meshnode.Pool(1) as pool:
            print(*attempt(pool))
    out.flat[1] = 0
    with meshnode.Pool(1, keep, (out,)) as pool:
        print(*attempt(pool))
    out.flat[1] = 0
    child = meshnode.Process(target=numpy.put, args=(out, 1, 7))
    child.start()
    child.join()
    print(child.exitcode, out[1])
    del out, arrays, child
    block.unlink()
    sys.stdout.flush()
    os._exit(0)
"""

# For each item of views, it prints what a task reads, what its write does, and what the next task reads.
READ_AND_WRITE = """
def read():
    return float(view[1])
def write():
    view[1] = 4
def attempt(pool):
    try:
        return pool.apply(write)
    except meshnode.MeshError as e:
        assert "only a copy of that shared memory" in str(e), e
        return "failed"
with meshnode.Pool(1) as pool:
    for view in views:
        view[1] = 3
        print(pool.apply(read), attempt(pool), pool.apply(read))
"""


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class InheritanceTest(unittest.TestCase):
    root: Path
    laptop: Path

    @classmethod
    def setUpClass(cls) -> None:
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cls.laptop = stack.enter_context(machines.mesh(cls.root, machines.sandboxed()))

    def run_program(self, source: str, module: str = "", **variables: str) -> tuple[list[str], list[str]]:
        """Returns the lines of a program's standard output and error. module is the source of own.py."""
        project = Path(tempfile.mkdtemp(dir=self.laptop))
        (project / "main.py").write_text(PRELUDE + textwrap.dedent(source))
        (project / "own.py").write_text(textwrap.dedent(module))
        environment = {
            "PATH": os.environ["PATH"],
            "PYTHONPATH": str(Path(meshnode.__file__).parents[1]),
            "MESHNODE_BIN": machines.BINARY,
            "MESHNODE_DIR": str(self.laptop / ".meshnode"),
            "XDG_CACHE_HOME": str(self.laptop / "cache"),
            **variables,
        }
        command = [sys.executable, "main.py"]
        done = subprocess.run(
            command, cwd=project, env=environment, capture_output=True, text=True, timeout=machines.LIMIT
        )
        self.assertEqual(done.returncode, 0, done.stderr)
        errors = [line for line in done.stderr.splitlines() if not line.startswith("meshnode: sending ")]
        return done.stdout.splitlines(), errors

    def expect(self, got: tuple[list[str], list[str]], output: list[str], *errors: str) -> None:
        self.assertEqual(got[0], output, got[1])
        self.assertEqual(len(got[1]), len(errors), got[1])
        for line, pattern in zip(got[1], errors):
            self.assertRegex(line, pattern)


class TestSandboxed(InheritanceTest):
    def test_ordinary_variables_travel(self) -> None:
        source = """
            import own
            from meshnode import ray
            def rate(_=None):
                return own.RATE, os.popen("echo $RATE").read().strip()
            def nested(_=None):
                with meshnode.Pool(1) as inner:
                    return inner.apply(rate)
            for variables in None, False:
                with meshnode.Pool(1, variables=variables) as pool:
                    print(pool.apply(rate), pool.apply(nested))
                print(*meshnode.submit(nested, [0], variables=variables).results())
            with meshnode.Executor(1) as executor:
                print(executor.submit(rate).result(), ray.get(ray.remote(rate).remote()))
        """
        got = self.run_program(source, "import os\nRATE = os.getenv('RATE')", RATE="5", API_TOKEN=TOKEN)
        sent, unset = "('5', '5')", "(None, '')"
        self.expect(got, [f"{sent} {sent}", sent, f"{unset} {unset}", unset, f"{sent} {sent}"])

    def test_credentials_stay_and_nothing_is_stored_in_clear_text(self) -> None:
        source = f"""
            def leaked(_=None):
                return sorted(name for name, value in os.environ.items() if {TOKEN[::-1]!r}[::-1] in value)
            os.environ["SET_HERE"] = os.environ["ORDINARY"]
            with meshnode.Pool(1) as pool:
                print(pool.apply(leaked))
                os.environ["ORDINARY"] = "https://ada:" + os.environ["API_TOKEN"] + "@example.org"
                print(pool.apply(leaked))
            print(*meshnode.submit(leaked, [0]).results())
        """
        names = ("ORDINARY", "API_TOKEN", "LANGCHAIN_API_KEY", "LD_SDK_KEY", "PYTHONANYWHERE_TOKEN")
        got = self.run_program(source, **dict.fromkeys(names, TOKEN))
        self.expect(got, ["['ORDINARY', 'SET_HERE']", "['SET_HERE']", "['SET_HERE']"])
        stored = (path for path in self.root.glob("*/.meshnode/**/*") if path.is_file())
        self.assertEqual([path for path in stored if TOKEN.encode() in path.read_bytes()], [])

    def test_the_globals_of_a_job_are_not_stored_in_clear_text(self) -> None:
        source = """
            KEY = os.environ["API_TOKEN"] * 10000  # several blocks of the cipher
            print(*meshnode.submit(lambda _: KEY[::-1][:24], [0]).results())
        """
        self.expect(self.run_program(source, API_TOKEN=TOKEN), [TOKEN[::-1]])
        stored = (path for path in self.root.glob("*/.meshnode/**/*") if path.is_file())
        self.assertEqual([path for path in stored if TOKEN.encode() in path.read_bytes()], [])

    def test_only_the_owner_and_the_workers_load_the_classes_of_a_job(self) -> None:
        source = """
            KEY = os.environ["API_TOKEN"]
            class Client:
                def length(self):
                    return len(KEY)
            meshnode.submit(lambda item: type(item)(), [Client()], name="clients").results()
        """
        self.expect(self.run_program(source, API_TOKEN=TOKEN), [])
        collect = """
            job = meshnode.attach("laptop/clients")
            for get in job.items, job.results:
                try:
                    print(get()[0].length())
                except meshnode.MeshError as e:
                    print("Client is encrypted for other nodes: define it in this program" in str(e))
        """
        self.expect(self.run_program(collect), [str(len(TOKEN))] * 2)

        with contextlib.ExitStack() as stack:
            home = self.root / "colleague"
            token = subprocess.check_output([machines.BINARY, "--dir", self.laptop / ".meshnode", "invite"], text=True)
            machines.join(stack, home, ["--join", token.strip()])
            node = str(home / ".meshnode")
            self.expect(self.run_program(collect, MESHNODE_DIR=node), ["True"] * 2)
            own = "class Client:\n    length = lambda self: 0\n" + textwrap.dedent(collect)
            self.expect(self.run_program(own, MESHNODE_DIR=node), ["0"] * 2)

    def test_startup_variables_are_sealed(self) -> None:
        source = """
            job = meshnode.submit(lambda _: (__import__("time").timezone, "_MESHNODE_STARTUP" in dict(os.environ)), [0])
            print(*job.results())
        """
        self.expect(self.run_program(source, TZ="<MADEUPZONE>-3"), ["(-10800, False)"])
        stored = (path for path in self.root.glob("*/.meshnode/**/*") if path.is_file())
        self.assertEqual([path for path in stored if b"MADEUPZONE" in path.read_bytes()], [])

    def test_a_credential_in_a_module_is_withheld(self) -> None:
        source = f"""
            import own
            own.SORT_KEY, own.API_KEY = "timestamp", {TOKEN!r}
            with meshnode.Pool(1) as pool:
                print(*pool.apply(lambda: (own.SORT_KEY, hasattr(own, "API_KEY"))))
            with meshnode.Pool(1, lambda key: setattr(own, "API_KEY", key), ["given"]) as pool:
                own.SORT_KEY = "name"
                print(*pool.apply(lambda: (own.SORT_KEY, own.API_KEY)))
        """
        got = self.run_program(source, "SORT_KEY = API_KEY = None")
        self.expect(got, ["timestamp False", "name given"], "own.API_KEY is withheld as a credential")

    def test_a_number_and_a_word_reach_a_pool(self) -> None:
        source = """
            def read(name):
                return os.environ[name]
            with meshnode.Pool(1) as pool:
                print(*pool.map(read, ["RATE", "MODE"]))
        """
        self.expect(self.run_program(source, RATE="5", MODE="fast"), ["5 fast"])

    def test_only_the_variables_that_the_work_asks_for_travel(self) -> None:
        source = """
            def names(_=None):
                return sorted(name[2:] for name in os.popen("env | cut -d= -f1").read().split() if name[:2] == "T_")
            def computed(_=None):
                return os.getenv("T_" + "COMPUTED")
            def nested():
                with meshnode.Pool(1) as inner:
                    return inner.apply(computed)
            t_mode = "the name of a field"
            with meshnode.Pool(1) as pool:
                print(*pool.apply(names), pool.apply(nested), pool.apply(computed), *pool.apply(names))
            print(*meshnode.submit(names, [0]).results()[0])
            print(*meshnode.submit(computed, [0]).errors().values())
            with meshnode.Pool(1, variables=True) as pool:
                print(*pool.apply(names))
        """
        given = {"T_NUMBER": "5", "T_MODE": "fast", "T_COMPUTED": "late", "T_OTHER": "x", "T_TOKEN": "1", "T_PIN": "1"}
        output, errors = self.run_program(source, **given)
        self.assertIn("T_COMPUTED, which the job was not sent", output.pop(2))
        want = ["MODE NUMBER late late COMPUTED MODE NUMBER", "MODE NUMBER", "COMPUTED MODE NUMBER OTHER PIN"]
        self.expect((output, errors), want)

    def test_the_programs_code_does_not_fall_back_to_a_default(self) -> None:
        source = """
            import own, shutil
            def read(name):
                return os.getenv(name, "default")
            def in_package(_):
                assert os.path.expandvars("$API_TOKEN") == "$API_TOKEN", "absent"
                return shutil.get_terminal_size().columns
            def fails(_):
                raise ValueError(in_package(0))
            os.environ["SET_TOKEN"] = "made-up"
            def given(result):
                if isinstance(result, Exception):
                    raise result
                return result
            def outcome(get):
                try:
                    return get()
                except meshnode.MeshError as e:
                    return "failed" if "pass secrets=" in str(e) else e
                except ValueError as e:
                    return e, "(API_TOKEN)" in e.__notes__[0]
            with meshnode.Pool(1) as pool:
                calls = [(read, n) for n in ("API_TOKEN", "SET_TOKEN", "ENV", "UNSET")]
                calls += [(own.read, 0), (os.getenv, "API_TOKEN"), (in_package, 0), (fails, 0)]
                print(*(outcome(lambda: pool.apply(f, (item,))) for f, item in calls))
                job = meshnode.submit(lambda call: call[0](call[1]), calls[:5] + calls[6:])
                results = job.results(return_exceptions=True)
                results.insert(5, meshnode.submit(os.getenv, ["API_TOKEN"]).errors()[0])
                print(*(outcome(lambda: given(result)) for result in results))
        """
        module = "import os\ndef read(_):\n    return 'API_TOKEN' in os.environ"
        got = self.run_program(source, module, API_TOKEN=TOKEN, OTHER_TOKEN=TOKEN, ENV="live", COLUMNS="33")
        self.expect(got, ["failed failed live default failed failed 80 (ValueError(80), True)"] * 2)

    def test_secrets_are_not_passed_on(self) -> None:
        node = [machines.BINARY, "--dir", str(self.laptop / ".meshnode")]
        subprocess.run([*node, "secret", "set", "PLAIN"], input=b"a plain word", check=True, capture_output=True)
        source = """
            def has():
                return "PLAIN" in dict(os.environ), os.getenv("RATE")
            def nested(_=None):
                with meshnode.Pool(1) as inner:
                    return has(), inner.apply(has)
            with meshnode.Pool(1, secrets=["PLAIN"]) as pool:
                print(*pool.apply(nested))
            print(*meshnode.submit(nested, [0], secrets=["PLAIN"]).results()[0])
            os.environ.update(MESHNODE_JOB="a script", MESHNODE_SECRETS="OTHER,PLAIN")
            with meshnode.Pool(1) as pool:
                print(pool.apply(has))
        """
        got = self.run_program(source, RATE="5", PLAIN="the shell's")
        self.expect(got, ["(True, '5') (False, '5')"] * 2 + ["(False, '5')"])

    def test_an_item_whose_result_contains_a_secret_fails(self) -> None:
        node = [machines.BINARY, "--dir", str(self.laptop / ".meshnode")]
        subprocess.run([*node, "secret", "set", "QUOTED"], input=b'a "quoted" word', check=True, capture_output=True)
        source = """
            def work(kind):
                return kind([os.environ["QUOTED"]])
            errors = meshnode.submit(work, [list, len, set], secrets=["QUOTED"]).errors()
            print({item: "contains a secret" in str(error) for item, error in errors.items()})
        """
        self.expect(self.run_program(source), ["{0: True, 2: True}"])

    def test_a_credential_file_travels_only_if_it_is_named(self) -> None:
        source = """
            os.makedirs("data/.aws")
            for name in "rows.csv", ".env", "credentials.json", ".aws/config":
                with open(f"data/{name}", "w") as file:
                    file.write("made up")
            def names(_=None):
                return sorted(os.listdir("data"))
            files = ["data", "data/.env"]
            with meshnode.Pool(1, files=files) as pool:
                print(*pool.apply(names))
            print(*meshnode.submit(names, [0], files=files).results()[0])
        """
        self.expect(self.run_program(source), [".env rows.csv"] * 2, r"not sent \(data/.aws, data/credentials.json\)")

    def test_nothing_travels_without_the_filter(self) -> None:
        source = """
            from unittest import mock
            os.environ["SET_HERE"] = "1"
            with mock.patch("meshnode._client.receiver_process.ask", return_value={}), meshnode.Pool(1) as pool:
                print(pool.apply(lambda: sorted({"RATE", "SET_HERE"} & set(os.environ))))
        """
        self.expect(self.run_program(source, RATE="5"), ["[]"], "do not get this program's variables .* older")

    def test_settings(self) -> None:
        source = """
            import calendar, csv, locale, multiprocessing, numpy, socket, threading, time, warnings
            class Mine(UserWarning):
                pass
            sys.setrecursionlimit(5000)
            os.umask(0o027)
            threading.stack_size(1 << 24)
            warnings.simplefilter("error", Mine)
            warnings.filterwarnings("ignore", "quiet")
            warnings.filterwarnings("ignore", "This process .* is multi-threaded")
            locale.setlocale(locale.LC_TIME, "C.UTF-8")
            csv.field_size_limit(1 << 20)
            csv.register_dialect("pipes", delimiter="|")
            socket.setdefaulttimeout(0.05)
            calendar.setfirstweekday(6)
            numpy.set_printoptions(precision=2)
            def view():
                warnings.warn("quiet")
                try:
                    warnings.warn("loud", Mine)
                except Mine as e:
                    raised = str(e)
                if (child := os.fork()) == 0:
                    time.sleep(0.2)  # longer than the timeout
                    print("forked", flush=True)
                    os._exit(0)
                os.waitpid(child, 0)
                return (sys.getrecursionlimit(), os.umask(0), threading.stack_size(), raised,
                    locale.setlocale(locale.LC_TIME), csv.field_size_limit(), next(csv.reader(["a|b"], "pipes")),
                    socket.getdefaulttimeout(), calendar.firstweekday(), str(numpy.array([1 / 3])))
            with meshnode.Pool(1) as pool:
                print(pool.apply(view) == view())
        """
        self.expect(self.run_program(source), ["forked", "forked", "True"])

    def test_log_records_reach_the_programs_handlers(self) -> None:
        module = """
            import logging, sys
            log = logging.getLogger("own")
            log.propagate = False
            log.addHandler(logging.StreamHandler(sys.stdout))
        """
        source = """
            import logging, threading, own
            form = "%(processName).8s %(levelname)s %(message)s"
            logging.basicConfig(filename="log", level=logging.INFO, format=form)
            logging.getLogger("quiet").setLevel(logging.ERROR)
            log = logging.getLogger("main")
            def work(n):
                logging.basicConfig(level=logging.DEBUG)
                log.info("item %d", n, extra={"lock": threading.Lock()})
                log.debug("hidden")
                logging.getLogger("quiet").warning("hidden")
                own.log.warning("once")
                try:
                    1 / n
                except ZeroDivisionError:
                    logging.exception("failed")
            with meshnode.Pool(1) as pool:
                pool.map(work, range(2))
            print(*(line for line in open("log") if not line.startswith(" ")), sep="", end="")
        """
        failure = ["MeshPool ERROR failed", "Traceback (most recent call last):", "ZeroDivisionError: division by zero"]
        want = ["once", "once", "MeshPool INFO item 0", *failure, "MeshPool INFO item 1"]
        self.expect(self.run_program(source, module), want)

    def test_a_write_to_shared_memory_fails(self) -> None:
        output, errors = self.run_program(FILL)
        self.assertEqual(output, ["(1.0, True) failed"] * 6 + ["1 0.0"], errors)
        self.assertNotIn("warning", "".join(errors))

    def test_every_view_of_shared_memory_may_be_read_and_not_written(self) -> None:
        source = """
            import ctypes, mmap, multiprocessing, numpy
            class Pair(ctypes.Structure):
                _fields_ = [("items", ctypes.c_double * 2)]
            views = (
                numpy.frombuffer(meshnode.Array("d", 2).get_obj()),
                numpy.ctypeslib.as_array(meshnode.RawArray(Pair, 2)[1].items),
                numpy.lib.stride_tricks.as_strided(numpy.memmap("out", "d", "w+", shape=4), (2,), (16,)),
                memoryview(mmap.mmap(-1, 16)).cast("d"),
                multiprocessing.RawArray(Pair, 2)[1].items,
                (ctypes.c_double * 2).from_buffer(mmap.mmap(-1, 16)),
                (ctypes.c_double * 2)(),
            )
        """
        got = self.run_program(textwrap.dedent(source) + READ_AND_WRITE)
        self.expect(got, ["3.0 failed 3.0"] * 6 + ["3.0 None 4.0"])

    def test_a_shared_tensor_may_be_read_and_not_written(self) -> None:
        if importlib.util.find_spec("torch") is None:
            print("NOT RUN: shared tensors, because PyTorch is not installed", file=sys.stderr)
            return
        source = """
            import torch
            views = (
                torch.zeros(4).share_memory_()[2:],
                torch.zeros(1 << 20).share_memory_(),
                torch.nn.Linear(1, 2).share_memory().bias.requires_grad_(False),
                torch.zeros(2).share_memory_().numpy(),
                torch.zeros(2),
            )
            with meshnode.Pool(1) as pool:
                pool.apply_async(torch.Tensor.add_, (views[1], 1), error_callback=print).wait()
        """
        output, errors = self.run_program(textwrap.dedent(source) + READ_AND_WRITE)
        self.assertRegex(output[0], "^a task has changed a shared tensor")
        self.expect((output[1:], errors), ["3.0 failed 3.0"] * 4 + ["3.0 None 4.0"])

    def test_a_write_to_memory_that_a_worker_has_recreated_warns(self) -> None:
        module = """
            import meshnode, multiprocessing, numpy
            count = multiprocessing.Value("i")
            hosted = meshnode.Value("i")
            view = numpy.frombuffer(multiprocessing.RawArray("d", 2))
        """
        source = """
            import mmap, own
            memory = mmap.mmap(-1, 8)
            def fill(n):
                memory[0] = own.count.value = own.hosted.value = own.view[1] = n
            if __name__ == "__main__":
                with meshnode.Pool(1) as pool:
                    pool.apply(fill, (0,))
                    print("unchanged", file=sys.stderr)
                    pool.apply(fill, (1,))
        """
        got, errors = self.run_program(source, module)
        names = ("memory", "own.count", "own.hosted", "own.view")
        warnings = (f"warning: a task has changed {name}, " for name in names)
        self.expect((got, errors[:1] + sorted(errors[1:])), [], "unchanged", *warnings)

    def test_joblib(self) -> None:
        source = """
            import joblib, meshnode.joblib, numpy
            def run(function, *args):
                return joblib.Parallel(2, backend="meshnode")([joblib.delayed(function)(*args)])[0]
            out = numpy.memmap("out", "i8", "w+", shape=4)
            out[0] = 3
            print(run(numpy.sum, out), run(run, abs, -2))
            try:
                run(numpy.put, out, 1, 1)
            except meshnode.MeshError as e:
                print(str(e).split(",")[0])
        """
        self.expect(self.run_program(source), ["3 2", "a task has changed the memmap of out"])

    def test_an_unreachable_manager_is_named(self) -> None:
        source = """
            import multiprocessing.managers
            fork = multiprocessing.get_context("fork")
            with multiprocessing.managers.SyncManager(("127.0.0.1", 0), ctx=fork) as manager, meshnode.Pool(1) as pool:
                pool.apply_async(len, (manager.dict(),), error_callback=print).wait()
        """
        self.assertRegex(self.run_program(source)[0][0], r"^cannot reach a manager .* use meshnode.Manager\(\)")

    def test_the_missing_directory_of_a_database_is_named(self) -> None:
        source = """
            import sqlite3
            os.mkdir("results")
            with meshnode.Pool(1) as pool:
                for path in "results/new.db", os.path.abspath("results/new.db"):
                    pool.apply_async(sqlite3.connect, (path,), error_callback=print).wait()
        """
        warnings = "did not find results, which was not sent", "did not find /.*/results, which was not sent"
        self.expect(self.run_program(source), ["unable to open database file"] * 2, *warnings)

    def test_an_error_names_what_only_this_machine_has(self) -> None:
        source = """
            import multiprocessing.shared_memory
            from meshnode import shared_memory
            blocks = [module.SharedMemory(None, True, 8) for module in (shared_memory, multiprocessing.shared_memory)]
            with multiprocessing.get_context("fork").Manager() as manager, meshnode.Pool(1) as pool:
                for value in manager.dict(), multiprocessing.RawValue("i"), *blocks:
                    pool.apply_async(id, (value,), error_callback=lambda e: print(str(e).splitlines()[-1])).wait()
            for block in blocks:
                block.unlink()
        """
        causes = ("uses a manager of", "uses a RawValue", "uses a block of shared_memory", "cannot open a SharedMemory")
        output, errors = self.run_program(source)
        self.assertEqual((len(output), errors), (len(causes), []), output)
        for line, cause in zip(output, causes):
            self.assertIn(cause, line)


class TestOnThisMachine(InheritanceTest):
    @classmethod
    def setUpClass(cls) -> None:
        directory = tempfile.TemporaryDirectory()
        cls.addClassCleanup(directory.cleanup)
        cls.laptop = Path(directory.name)  # it has no node, so each program starts a private one

    def test_writes_to_shared_memory_reach_the_program(self) -> None:
        output, errors = self.run_program(FILL)
        self.assertEqual(output, ["(1.0, True) 5.0"] * 6 + ["0 7.0"], errors)

    def test_all_variables_arrive(self) -> None:
        source = """
            with meshnode.Pool(1) as pool:
                os.environ["LATE_TOKEN"] = "b"
                print(pool.map(os.getenv, ["API_TOKEN", "LATE_TOKEN"]))
        """
        self.expect(self.run_program(source, API_TOKEN="a"), ["['a', 'b']"])
