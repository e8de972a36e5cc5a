"""Workers on other machines run the caller's version of its program, in an environment with a real interpreter."""

from __future__ import annotations

import importlib.util
import json
import mmap
import os
import sys
import tempfile
import textwrap
import unittest
from pathlib import Path
from unittest import mock

from fake_packages import install
from isolated import MeshTest

from meshnode._files import filesets
from meshnode._packages import interpreters
from meshnode._worker import changes

KNOBS = """
import os
RATE, OPTIONS, HERE = 1, {"depth": 1}, os.path.dirname(__file__)
REGISTRY = []
class Config:
    size = 1
def scale(x):
    return x
def view():
    return RATE, OPTIONS, Config.size, scale(1), REGISTRY, os.path.isdir(HERE)
"""

STATE = """
import array
LARGE, OWN = list(range(100_000)), list(range(100_000))
ZEROS, BOTH = array.array("b", bytes(10)), {"zeros": array.array("b", bytes(10))}
def start():
    OWN[-1] = -1
"""

SHARED = """
import array, collections, random
CONFIG, REGISTRY, SEEN = {"rate": 1, "random": random.Random(0)}, {"rate": 1}, []
ARRAY, BYTES, QUEUE = array.array("b", [0]), bytearray(1), collections.deque([0])
HELD = [ARRAY, BYTES]
def draw():
    CONFIG["random"].random()
    return CONFIG["rate"]
def load():
    import plugin
    return REGISTRY["rate"]
"""

# Stands in for an interpreter that works at any path. It needs its other files, one of them a link.
INTERPRETER = """#!/bin/sh
STARTED_BY="$0" exec "$(cat "${0%/*}/../lib/link")" "$@"
"""

LAZY = """
import sqlite3
READY, _db = False, None
def query():
    global READY, _db
    if not READY:
        READY, _db = True, sqlite3.connect(":memory:")
    return _db.execute("select 1").fetchone()[0]
"""


PATCHED = """
import contextlib
RATE, ROWS = abs(1), list("a")
def plain(): return 10
@contextlib.contextmanager
def decorated(): yield 20
class Model:
    def __call__(self): return 30
    @property
    def size(self): return 40
    @staticmethod
    def create(): return 50
"""


class KnobsTest(MeshTest):
    def setUp(self) -> None:
        super().setUp()
        (self.project / "knobs.py").write_text(KNOBS)

    def expect(self, source: str, output: list[str], *warnings: str) -> None:
        got, errors = self.run_program(source)
        self.assertEqual(got, output, errors)
        found = [line for line in errors if "warning" in line]
        self.assertEqual(len(found), len(warnings), found)
        for line, pattern in zip(found, warnings):
            self.assertRegex(line, pattern)


class TestVersions(KnobsTest):
    def test_a_new_pool_gets_the_precision_of_decimal(self) -> None:
        output, _ = self.run_program("""
            import decimal
            def digits():
                return len(str(decimal.Decimal(1) / 3)) - 2
            decimal.getcontext().prec = 50
            with meshnode.Pool(1) as pool:
                decimal.getcontext().prec = 5
                print(pool.apply(digits))
        """)
        self.assertEqual(output, ["50"])

    def test_each_change_reaches_an_open_executor(self) -> None:
        self.expect(
            """
            import functools, knobs
            RATE, ROWS = 1, [1]
            class Model:
                bias = 1
                def get(self):
                    return 1
            def view():
                return RATE, ROWS, Model.bias, Model().get(), os.environ.get("SIZE"), knobs.view()
            def double(f):
                return functools.wraps(f)(lambda x: 2 * f(x))
            steps = [
                "RATE = 2", "ROWS.append(2)", "ROWS = [0] + ROWS", "Model.bias = 3",
                "Model.get = lambda self: 2", "os.environ['SIZE'] = 'large'",
                "del os.environ['SIZE']", "knobs.RATE = 5", "knobs.RATE = 1", "knobs.OPTIONS['depth'] = 2",
                "knobs.Config.size = 7", "knobs.scale = double(knobs.scale)",
                "open('knobs.py', 'a').write('RATE = os.getenv(str(1))')", "importlib.reload(knobs)",
                "os.environ['1'] = 'set'; importlib.reload(knobs)",
                "open('plugin.py', 'w').write('import knobs; knobs.REGISTRY.append(1)'); importlib.invalidate_caches()",
                "import plugin; old = view; view = lambda: (old(), plugin.__name__)",
            ]
            with meshnode.Executor(1) as executor:
                for step in ["pass", *steps]:
                    exec(step)
                    with meshnode.Executor(1) as fresh:
                        for got in executor.submit(view).result(), fresh.submit(view).result():
                            if got != view():
                                print(step, got, view())
            """,
            [],
        )

    def test_a_global_that_is_defined_after_the_first_call(self) -> None:
        self.expect(
            """
            import knobs
            def view():
                try:
                    return SCALE, abs(-1)
                except NameError:
                    return None
            knobs.scale = lambda x: OTHER
            with meshnode.Pool(1) as pool:
                for step in "pass", "SCALE = 2", "SCALE = 3", "abs = str", "OTHER = 4":
                    exec(step)
                    print(pool.apply(view))
                print(pool.apply(knobs.view)[3])
            """,
            ["None", "(2, 1)", "(3, 1)", "(3, '-1')", "(3, '-1')", "4"],
        )

    def test_code_that_autoreload_patches_in_place(self) -> None:
        (self.project / "lib.py").write_text(PATCHED)
        self.expect(
            """
            import lib, pathlib
            from lib import decorated, plain
            sys.modules["IPython.extensions.autoreload"] = type(sys)("autoreload")
            def view():
                with decorated() as n:
                    return plain(), n, lib.Model()(), lib.Model().size, lib.Model.create(), lib.RATE, lib.ROWS
            lib.RATE = 2
            lib.ROWS.append("b")
            names = "plain", "decorated.__wrapped__", "Model.__call__", "Model.size.fget", "Model.create"
            with meshnode.Pool(1) as pool:
                for n, name in enumerate(names, 1):
                    file, new = pathlib.Path("lib.py"), {}
                    file.write_text(file.read_text().replace(f"{n}0", f"{n}1"))
                    exec(file.read_text(), new)
                    eval(name, vars(lib)).__code__ = eval(name, new).__code__
                    print(pool.apply(view) == view())
            run(view)
            """,
            ["True"] * 5 + ["(11, 21, 31, 41, 51, 2, ['a', 'b'])"],
        )

    def test_cache_clear_reaches_workers(self) -> None:
        (self.project / "lib.py").write_text("import functools, os\ndraw = functools.cache(lambda: os.urandom(8))")
        self.expect(
            """
            import functools, lib
            @functools.cache
            def draw():
                return os.urandom(8)
            class Model:
                @staticmethod
                @functools.lru_cache(2)
                def draw():
                    return os.urandom(8)
            def view():
                return draw(), Model.draw(), lib.draw()
            with meshnode.Pool(1) as pool:
                for f in draw, Model.draw, lib.draw, draw:
                    before = pool.apply(view)
                    f.cache_clear()
                    print(*(int(old != new) for old, new in zip(before, pool.apply(view))))
            print("cache_clear" in vars(functools.cache(draw)))
            """,
            ["1 0 0", "0 1 0", "0 0 1", "1 0 0", "False"],
        )

    def test_a_module_that_appears_after_the_pool(self) -> None:
        self.expect(
            """
            def find(name):
                try:
                    return importlib.import_module(name).X
                except ImportError:
                    return None
            with meshnode.Pool(1) as pool:
                for path in "late", "package/__init__", "package/late":
                    name = path.removesuffix("/__init__").replace("/", ".")
                    before = pool.apply(find, (name,))
                    os.makedirs(os.path.dirname(path) or ".", exist_ok=True)
                    open(path + ".py", "w").write("X = 1")
                    importlib.invalidate_caches()
                    print(before, pool.apply(find, (name,)))
            """,
            ["None 1"] * 3,
        )

    def test_a_call_keeps_the_version_of_its_submission(self) -> None:
        self.expect(
            """
            import knobs
            def view():
                return RATE + knobs.RATE + int(os.environ["SIZE"]) + OPTIONS["f"]()
            OPTIONS = {}
            with meshnode.Executor(2) as executor:
                futures = []
                for RATE in range(50):
                    knobs.RATE, os.environ["SIZE"] = 100 * RATE, str(10000 * RATE)
                    OPTIONS["f"] = lambda n=RATE: 10**6 * n
                    futures.append(executor.submit(view))
            print([future.result() for future in futures] == [1010101 * n for n in range(50)])
            """,
            ["True"],
        )

    def test_so_does_a_call_of_a_method_or_an_object(self) -> None:
        self.expect(
            """
            ROWS = []
            class Model:
                def __call__(self):
                    return len(ROWS)
            with meshnode.Executor(1) as executor:
                futures = []
                for target in [Model(), Model().__call__] * 10:
                    futures.append(executor.submit(target))
                    ROWS.append(0)
            print([future.result() for future in futures] == list(range(20)))
            """,
            ["True"],
        )

    def test_what_an_initializer_sets_stays(self) -> None:
        self.expect(
            """
            import knobs
            MODEL, STATE, OTHER = None, {}, 1
            def start():
                global MODEL
                MODEL = STATE["own"] = knobs.RATE = os.environ["SIZE"] = "worker"
            def view():
                return MODEL, STATE["own"], knobs.RATE, os.environ["SIZE"], OTHER
            with meshnode.Pool(1, start) as pool:
                print(*pool.apply(view))
                MODEL = STATE["x"] = knobs.RATE = os.environ["SIZE"] = OTHER = "program"
                print(*pool.apply(view))
            """,
            ["worker worker worker worker 1", "worker worker worker worker program"],
        )

    def test_imported_objects_that_versions_do_not_watch(self) -> None:
        (self.project / "state.py").write_text(STATE)
        self.expect(
            """
            from state import BOTH, LARGE, OWN, ZEROS
            import state
            def view():
                return len(LARGE), ZEROS[5], BOTH["zeros"][0], len(BOTH), OWN[-1], state.ZEROS is ZEROS
            LARGE.append(0)
            ZEROS[5] = 1
            with meshnode.Pool(1, state.start) as pool:
                print(*pool.apply(view))
                for step in "BOTH[1] = 1", "BOTH['zeros'][0] = ZEROS[5] = OWN[0] = 2", "del BOTH[1]", "BOTH[2] = 2":
                    exec(step)
                    print(*pool.apply(view))
            """,
            [f"100001 {changed} -1 True" for changed in ("1 0 1", "1 0 2", "2 2 2", "2 2 1", "2 2 2")],
        )

    def test_a_change_inside_a_modules_array_or_large_value_gets_a_warning(self) -> None:
        (self.project / "state.py").write_text(STATE)
        output, errors = self.run_program(
            """
            import state
            steps = [
                "state.BOTH['rate'] = 1", "state.OWN = state.OWN[:-1]", "state.ZEROS = state.ZEROS * 2",
                "state.LARGE[7] = 0", "state.BOTH['zeros'][0] = 1", "state.ZEROS[5] = 1",
            ]
            with meshnode.Pool(1) as pool:
                for step in steps:
                    exec(step)
                    sizes = pool.apply(lambda: (len(state.BOTH), len(state.OWN), len(state.ZEROS)))
            print(*sizes)
            """
        )
        self.assertEqual(output, ["2 99999 20"])
        self.assertCountEqual(
            [line.split(": ")[2] for line in errors if "warning" in line],
            [f"workers do not get changes inside state.{name}" for name in ("LARGE", "BOTH", "ZEROS")],
        )

    def test_a_private_setting_travels_but_a_flag_stays(self) -> None:
        (self.project / "lib.py").write_text(
            "_debug = _ready = False\ndef setup(on):\n    global _debug, _ready\n    _debug = on\n    _ready = True"
        )
        self.expect("import lib; lib.setup(True); run(lambda: (lib._debug, lib._ready))", ["(True, False)"])

    def test_only_a_change_by_a_task_keeps_the_programs_out(self) -> None:
        (self.project / "shared.py").write_text(SHARED)
        (self.project / "plugin.py").write_text(
            "import shared; shared.REGISTRY['plugin'] = shared.CONFIG['plugin'] = 1"
        )
        source = """
            import shared
            {}
            for rates in (1, 2, 3), (4, 5, 6):
                with meshnode.Pool(1) as pool:
                    for rate in rates:
                        shared.CONFIG["rate"] = shared.REGISTRY["rate"] = rate
                        print(pool.apply(shared.draw), pool.apply(shared.load))
        """
        for imports in "", "from shared import CONFIG, REGISTRY":
            with self.subTest(imports):
                self.expect(source.format(imports), [f"{rate} {rate}" for rate in range(1, 7)])

    def test_an_unchanged_object_keeps_what_an_import_added(self) -> None:
        (self.project / "shared.py").write_text(SHARED)
        (self.project / "plugin.py").write_text("import shared; shared.REGISTRY['plugin'] = 1")
        self.expect(
            """
            from shared import REGISTRY, load
            for initializer in None, load:
                with meshnode.Pool(1, initializer) as pool:
                    pool.apply(load)
                    print(*pool.apply(lambda: REGISTRY))
            """,
            ["rate plugin"] * 2,
        )

    def test_a_change_is_repeated_after_a_reload(self) -> None:
        (self.project / "shared.py").write_text(SHARED)
        self.expect(
            """
            import shared
            with meshnode.Pool(1) as pool:
                for _ in range(3):
                    importlib.reload(shared)
                    from shared import ARRAY
                    ARRAY[0] = 5
                    print(pool.apply(lambda: ARRAY[0]))
            """,
            ["5"] * 3,
        )

    def test_a_change_reaches_every_module_that_imported_the_object(self) -> None:
        (self.project / "shared.py").write_text(SHARED + "import decimal; CONTEXT = decimal.Context(1)")
        (self.project / "model.py").write_text("from shared import *")
        self.expect(
            """
            from shared import ARRAY, BYTES, CONTEXT, QUEUE
            import model, shared
            def view():
                held = [values[0] for values in model.HELD]
                direct = ARRAY[0], BYTES[0], QUEUE[0], CONTEXT.prec
                return {*direct, *held, model.ARRAY[0], model.QUEUE[0], model.CONTEXT.prec, shared.CONTEXT.prec}
            with meshnode.Pool(1) as pool:
                pool.apply(view)
                for n in 5, 6:
                    ARRAY[0] = BYTES[0] = QUEUE[0] = CONTEXT.prec = n
                    print(pool.apply(view))
            """,
            ["{5}", "{6}"],
        )

    def test_a_change_follows_one_that_was_undone(self) -> None:
        self.expect(
            """
            import knobs
            with meshnode.Pool(1) as pool:
                for knobs.OPTIONS["depth"] in 2, 1, 3:
                    print(pool.apply(knobs.view)[1]["depth"])
            """,
            ["2", "1", "3"],
        )

    def test_a_module_sets_itself_up_in_each_worker(self) -> None:
        (self.project / "lazy.py").write_text(LAZY)
        (self.project / "late.py").write_text("import knobs; knobs.REGISTRY.append('late')")
        self.expect(
            """
            import knobs, lazy
            def task():
                import late
                return lazy.query(), knobs.REGISTRY
            knobs.REGISTRY.append(lazy.query())
            run(task)
            """,
            ["(1, [1, 'late'])"],
        )

    def test_what_both_sides_accumulate_stays_apart(self) -> None:
        self.expect(
            """
            import knobs
            TOTAL, SEEN = 0, []
            def add(n):
                global TOTAL
                TOTAL += n
                SEEN.append(n)
                knobs.REGISTRY.append(n)
                return TOTAL, SEEN, knobs.REGISTRY
            with meshnode.Pool(1) as pool:
                pool.apply(add, (1,))
                add(100)
                print(pool.apply(add, (2,)))
                TOTAL, SEEN, knobs.REGISTRY = 0, [], []
                print(pool.apply(add, (4,)))
            """,
            ["(3, [1, 2], [1, 2])", "(4, [4], [4])"],
        )

    def test_replaced_globals_are_freed(self) -> None:
        self.expect(
            """
            import gc
            class Big(list):
                pass
            def count():
                gc.collect()
                return sum(type(found) is type(DATA) for found in gc.get_objects())
            with meshnode.Pool(1) as pool:
                for n in range(20):
                    DATA = Big([n])
                    there = pool.apply(count)
                print(there <= 3, count() <= 3)
            """,
            ["True True"],
        )

    def test_jobs_and_rdds(self) -> None:
        self.expect(
            """
            import knobs, random
            from meshnode.spark import SparkContext
            def view(x):
                return knobs.RATE, os.environ["SIZE"], dict(os.environ).get("API_TOKEN")
            open("knobs.py", "a").write("raise ImportError")
            knobs.RATE, os.environ["SIZE"], os.environ["API_TOKEN"] = 5, "large", "x" * 20
            print(*meshnode.submit(view, [0]).results())
            numbers = SparkContext().range(1)
            for knobs.RATE in (6, 7):
                print(*numbers.map(view).collect())
            generator = random.Random()
            meshnode.submit(lambda x: generator.random(), [0]).results()
            """,
            ["(5, 'large', None)", "(6, 'large', None)", "(7, 'large', None)"],
            "copy of the random generator generator",
        )

    def test_what_cannot_be_sent(self) -> None:
        self.expect(
            """
            import knobs, socket
            SOURCE = 1
            with meshnode.Pool(1) as pool:
                pool.apply(lambda: SOURCE)
                SOURCE, knobs.RATE = socket.socket(), socket.socket()
                for _ in range(2):
                    print(pool.apply(lambda: (SOURCE, knobs.RATE)))
            """,
            ["(1, 1)"] * 2,
            "change to knobs.RATE",
            "earlier value of SOURCE",
        )

    def test_a_module_that_was_imported_before_this_package(self) -> None:
        self.expect(
            """
            import subprocess
            script = "import knobs; knobs.RATE = 5; knobs.OPTIONS.clear(); import meshnode; "
            script += "print(meshnode.Pool(1).apply(knobs.view))"
            subprocess.run([sys.prefix + "/bin/python", "-c", script], check=True)
            """,
            ["(5, {}, 1, 1, [], True)"],
        )


class TestSpark(KnobsTest):
    def test_actions_agree_and_compute_little(self) -> None:
        self.expect(
            """
            import gzip, operator, uuid
            from meshnode.spark import SparkConf, SparkContext
            sc = SparkContext(conf=SparkConf().set("spark.python.worker.memory", "1m"))
            ids = sc.range(10, numSlices=2).map(lambda n: (n, uuid.uuid4().hex)).reduceByKey(min)
            print(ids.collect() == ids.collect())
            spilled = sc.range(40_000, numSlices=1).map(lambda n: (str(n), n)).reduceByKey(operator.add, 1)
            print(spilled.values().collect() == list(range(40_000)))
            for look in "take(15)", "cache().first()", "union(sc.range(1)).first()", "toLocalIterator().__next__()":
                seen = sc.accumulator(0)
                rdd = sc.range(200, numSlices=20).map(lambda n: seen.add(1) or n)
                eval("rdd." + look)
                print(seen.value <= 40)
            both = sc.range(7, numSlices=3).union(sc.range(7, 30, numSlices=5))
            print(list(both.toLocalIterator()) == both.take(99) == list(range(30)))
            open("a.gz", "wb").write(gzip.compress("é".encode("utf-16")))
            print(sc.wholeTextFiles("a.gz").values().collect() == sc.textFile("a.gz").collect() == ["é"])
            """,
            ["True"] * 8,
        )


class TestEnvironment(KnobsTest):
    def test_subprocesses_import_what_the_worker_could(self) -> None:
        install(self.caller, "lib", "3.0", metadata={"entry_points.txt": "[console_scripts]\ntool = builtins:print\n"})
        self.expect(
            """
            import subprocess
            def child(python):
                code = "import lib, knobs, cloudpickle; print(lib.version, knobs.RATE, end='')"
                return subprocess.check_output([python or sys.executable, "-c", code], text=True), os.system("tool >&2")
            run(child, "")
            print(*meshnode.submit(child, ["python"], packages=["lib", "knobs"]).results())
            """,
            ["('3.0 1', 0)"] * 2,
        )

    def test_a_task_spawns_processes(self) -> None:
        source = """
            import knobs, multiprocessing
            def rate():
                return knobs.RATE
            def nested(method):
                with multiprocessing.get_context(method).Pool(1) as pool:
                    return pool.apply_async(rate).get(30)
            if {}:
                run(nested, "spawn")
        """
        job = "        print(*meshnode.submit(nested, ['forkserver']).results())"
        self.expect(source.format("__name__ == '__main__'") + job, ["1", "1"])
        self.assertRegex(self.run_program(source.format(True))[0][0], "^MeshError: spawn .* run all of .*main.py again")

    def test_a_spawned_script_declares_its_encoding(self) -> None:
        source = """
            import meshnode, multiprocessing
            def letter():
                return ord("\xe9")
            def nested():
                with multiprocessing.get_context("spawn").Pool(1) as pool:
                    return pool.apply_async(letter).get(30)
            if __name__ == "__main__":
                with meshnode.Pool(1) as pool:
                    print(pool.apply(nested))
        """
        for first, encoding in ("", "utf8"), ("#!/usr/bin/env python\n", "latin-1"):
            script = f"{first}# -*- coding: {encoding} -*-{textwrap.dedent(source)}"
            (self.project / "script.py").write_text(script, encoding)
            self.expect("python = sys.prefix + '/bin/python'; os.execv(python, [python, 'script.py'])", ["233"])

    def test_a_library_finds_that_of_another_distribution(self) -> None:
        install(self.caller, "base", files={"vendor/base/libbase.so.1": "base"})
        install(self.caller, "top", files={"vendor/top/__init__.py": "", "vendor/top/top.so": ""}, requires=["base"])
        self.expect(
            """
            run(lambda: open(importlib.import_module("vendor.top").__path__[0] + "/../base/libbase.so.1").read())
            """,
            ["base"],
        )


class TestInterpreter(KnobsTest):
    def test_workers_restart_on_the_interpreter_of_the_program(self) -> None:
        prefix = self.home / "standalone"
        (prefix / "lib").mkdir(parents=True)
        (prefix / "bin").mkdir()
        (prefix / "BUILD").touch()  # as in uv's interpreters
        (prefix / "lib" / "real").write_text(os.path.realpath(sys.executable))
        (prefix / "lib" / "link").symlink_to("real")
        (prefix / interpreters.EXECUTABLE).write_text(INTERPRETER)
        (prefix / interpreters.EXECUTABLE).chmod(0o755)
        source = f"""
            from unittest import mock
            from meshnode._packages import interpreters
            with mock.patch.object(sys, "base_prefix", {str(prefix)!r}):
                offer, alone = interpreters.offer(), interpreters.alone()
            # As for a conda environment, a node's own interpreter of this version will not do.
            interpreters.offer, interpreters.file_sets = lambda: offer._replace(prefix="/env"), lambda: [alone]
            def started_by(_):
                return "/.meshnode/pkgs/" in os.environ["STARTED_BY"]
            run(started_by, 0)
            print(*meshnode.submit(started_by, [0]).results())
        """
        self.expect(source, ["True", "True"])
        without_python = """
            from meshnode._caller import launch
            command = launch.command
            launch.command = lambda *args: command(*args).replace('command -v "$p"', "false")
        """
        self.expect(without_python + source.replace("run(started_by, 0)", ""), ["True"])


class TestOverwrite(unittest.TestCase):
    @unittest.skipUnless(importlib.util.find_spec("numpy"), "numpy is not installed")
    def test_only_a_matching_private_ndarray_is_overwritten(self) -> None:
        import numpy as np

        for target, fits in [
            (np.zeros(2), True),
            (np.zeros(4)[::2], True),
            (np.zeros(3), False),
            (np.zeros(2, int), False),
            (np.frombuffer(bytes(16)), False),
            (np.frombuffer(mmap.mmap(-1, 16)), False),
        ]:
            self.assertEqual((changes._overwrite(target, np.ones(2)), target.any()), (fits, fits))


class TestCondaSet(unittest.TestCase):
    def test_it_has_the_needed_files_and_a_manifest(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            root = os.path.realpath(folder) + "/env"
            files = {"bin/tool": b"tool", "lib/libx.so.1": b"library", "include/x.h": b"unneeded", "lib/libx.so": b""}
            files["include/python3.9/Python.h"] = b"header"
            records = {"python-3-0": ["bin/tool", "include/x.h"], "x-1-0": [*files][1:], "conda-1-0": ["bin/conda"]}
            files["bin/conda"] = b"unneeded"
            files.update({f"conda-meta/{n}.json": json.dumps({"files": f}).encode() for n, f in records.items()})
            for path, data in files.items():
                Path(root, path).parent.mkdir(parents=True, exist_ok=True)
                Path(root, path).write_bytes(data)
            os.remove(root + "/lib/libx.so")
            os.symlink(root + "/lib/libx.so.1", root + "/lib/libx.so")
            with mock.patch.object(sys, "base_prefix", root), mock.patch.dict(os.environ, XDG_CACHE_HOME=folder):
                entries = filesets.decode(filesets.encode([interpreters.installation(True).read()]))
                sent = {file.path: b"".join(content).decode() for file, content in entries}
            manifest = f"{root}\nlibx.so.1\nlib/libx.so\n"
            self.assertEqual(sent.pop("include/python3.9/Python.h"), "header")
            self.assertEqual(sent, {"bin/tool": "tool", "lib/libx.so.1": "library", interpreters.MANIFEST: manifest})
