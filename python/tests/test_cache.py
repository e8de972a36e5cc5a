"""meshnode.cache: its keys, and calls that are shared between programs, workers and machines."""

from __future__ import annotations

import itertools
import os
import subprocess
import sys
import tempfile
import threading
import types
import unittest
from pathlib import Path
from typing import Any

import fsspec
import machines
import numpy
from fake_packages import install
from isolated import MeshTest, ProgramTest

import meshnode
from meshnode import caching
from meshnode._cache.digests import Hasher

# Each expression has a digest of its own, which is the same in every process.
VALUES = """
import collections, dataclasses, datetime, decimal, enum, functools, math, pathlib, re
import numpy as np, pandas as pd
class Color(enum.Enum):
    RED = 1
    BLUE = 2
@dataclasses.dataclass(frozen=True)
class Point:
    x: int
    tags: frozenset = dataclasses.field(default_factory=frozenset)
Pair = collections.namedtuple("Pair", "a b")
def cycle(depth):
    outer = [[]]
    outer[0].append(outer if depth else outer[0])
    return outer
def closure(n):
    return lambda: n
days = pd.date_range("2020", periods=2)
values = [
    None, 0, 1, 1.0, True, 0.0, -0.0, "1", b"1", bytearray(b"1"), 10**30, float("nan"), "\\ud800",
    [], (), {}, set(), frozenset(), [1, 2], [2, 1], [[1], 2], [1, [2]], ["ab", "c"], ["a", "bc"],
    {"a", "b", "c", "d"}, {("a", 1), ("b", 2), Color.RED, Point(1)}, {"a": 1, "b": 2}, {"b": 2, "a": 1},
    Color.RED, Color.BLUE, Point(1), Point(1, frozenset("xyz")), Pair(1, 2), (1, 2), cycle(0), cycle(1),
    range(3), decimal.Decimal("1"), datetime.date(2020, 1, 1), pathlib.Path("1"), re.compile("1"),
    collections.Counter("aab"), collections.deque([1]), math.sin, math.cos, np.sin, np.cos, np.mean, int,
    closure(1), closure(2), lambda x: x in {"a", "b", "c"}, functools.partial(max, 1), functools.partial(max, 2),
    np.zeros(4), np.zeros((2, 2)), np.zeros(4, int), np.zeros(0), np.array(0.0), np.float64(0), np.eye(3)[::2],
    np.zeros((2, 2), order="F"),
    np.array(["a", {"x", "y"}], object), np.ma.array([1], mask=[0]), np.ma.array([1], mask=[1]),
    np.array(["2020"], "M8[D]"), np.random.default_rng(1), np.random.default_rng(2),
    pd.Series([1, 2]), pd.Series([1, 2], name="a"), pd.Series([1, 2], index=[1, 0]), pd.Series(["1", "2"]),
    pd.Series([1, None], dtype="Int64"), pd.Series([1, 0], dtype="Int64"), pd.Series(["1", "2"], dtype="category"),
    pd.Series(days), pd.Series(days.tz_localize("UTC")), pd.Series(days.to_period()), days,
    pd.DataFrame({"a": [1], "b": ["x"]}), pd.DataFrame({"a": [1], "b": ["y"]}), pd.DataFrame({"b": ["x"], "a": [1]}),
    pd.MultiIndex.from_tuples([(1, 2)]), pd.MultiIndex.from_tuples([(2, 1)]),
]
from meshnode._cache.digests import Hasher
for value in values:
    print(Hasher().digest([("", value)]).hex(), ascii(value).split(" at 0x")[0].replace("\\n", " ")[:8])
"""

MODULE = """
import functools
import {helper}
SCALE, UNUSED = 2, 0
class Base:
    offset = 10
    @property
    def shifted(self): return self.offset + 100
class Shape(Base):
    pass
@functools.lru_cache
def memoized(x, power=3): return x ** power
def is_even(n): return n == 0 or is_odd(n - 1)
def is_odd(n): return n != 0 and is_even(n - 1)
def f(x):
    from {helper} import late
    return [SCALE * y for y in x], Shape().shifted, memoized(4), is_even(6), {helper}.used(), late
"""
HELPER = "LIMIT = 50\nlate = 60\nother = 70\ndef used(): return LIMIT\n"


def key(function: Any, *args: Any, **kwargs: Any) -> str:
    return caching._key(function._meshnode_cache, args, kwargs)


class TestKeys(unittest.TestCase):
    def test_values_are_distinct_and_stable(self) -> None:
        root = str(Path(meshnode.__file__).parent.parent)
        runs = []
        for seed in "12":
            environment = {**os.environ, "PYTHONHASHSEED": seed, "PYTHONPATH": root}
            done = subprocess.run([sys.executable, "-c", VALUES], env=environment, capture_output=True, text=True)
            self.assertEqual(done.stderr, "")
            runs.append([line.split()[0] for line in done.stdout.splitlines()])
        self.assertEqual(runs[0], runs[1])
        self.assertEqual([i for i, digest in enumerate(runs[0]) if runs[0].count(digest) > 1], [])

    def test_gaps_and_sharing_in_memory_do_not_matter(self) -> None:
        array, row = numpy.arange(8).reshape(2, 4)[:, ::2], [1]
        for first, second in [(array, array.copy()), ([row, row], [[1], [1]])]:
            self.assertEqual(Hasher().digest([("", first)]), Hasher().digest([("", second)]))

    def key_after(self, old: str, new: str) -> str:
        for name, source in (("cached_helper", HELPER), ("cached_main", MODULE.format(helper="cached_helper"))):
            sys.modules[name] = types.ModuleType(name)
            self.addCleanup(sys.modules.pop, name, None)
            exec(source.replace(old, new), vars(sys.modules[name]))
        return key(meshnode.cache(sys.modules["cached_main"].f), [1])

    def test_everything_that_is_used_counts(self) -> None:
        original = self.key_after("", "")
        edits = {
            "2, 0": "3, 0",
            "= 10": "= 11",
            "+ 100": "- 100",
            "=3": "=4",
            "**": "*",
            "!=": ">",
            "50": "5",
            "60": "6",
        }
        for old, new in edits.items():
            with self.subTest(old):
                self.assertNotEqual(self.key_after(old, new), original)
        for old, new in {"2, 0": "2, 1", "70": "7", "def f": "# a comment\n\ndef f"}.items():
            with self.subTest(old):
                self.assertEqual(self.key_after(old, new), original)

    def test_the_image_counts(self) -> None:
        code = "from meshnode import caching as c; print(c._key(c.cache(lambda: 1)._meshnode_cache, (), {}))"

        def key_in(name: str, digest: str) -> bytes:
            env = {**os.environ, "MESHNODE_IMAGE": name, "MESHNODE_IMAGE_DIGEST": digest}
            return subprocess.check_output([sys.executable, "-c", code], env=env)

        first = key_in("tools:latest", "sha256:1")
        self.assertEqual(key_in("tools:v1", "sha256:1"), first)
        self.assertEqual(len({first, key_in("tools:latest", "sha256:2"), key_in("", "")}), 3)

    def test_arguments_and_ignore(self) -> None:
        calls = [0]

        @meshnode.cache(ignore=["log", "calls"])
        def f(x: int, y: int = 2, log: Any = sys.stderr) -> int:
            return x + y + 0 * len(calls)

        first = key(f, 1)
        calls.append(1)
        self.assertEqual({key(f, 1, 2), key(f, y=2, x=1), key(f, 1, log=None)}, {first})
        self.assertNotEqual(key(f, 1, 3), first)

    def test_files_of_inner_functions_count(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            data = Path(directory, "data")
            inner: Any = meshnode.cache(files=[directory])(lambda: 1)
            named: Any = meshnode.cache(files=lambda path: [path])(lambda path: 1)
            outer = meshnode.cache(lambda: inner())
            keys = set()
            for text in "ab":
                data.write_text(text)
                keys |= {key(inner), key(outer), key(named, data)}
            self.assertEqual(len(keys), 6)
            self.assertRaisesRegex(TypeError, "declare them", key, meshnode.cache(lambda: named(data)))
        self.assertRaises(FileNotFoundError, key, inner)

    def test_refusals(self) -> None:
        lock = threading.Lock()
        deep: list[Any] = []
        for _ in range(10_000):
            deep = [deep]
        cases: list[tuple[Any, Any, str]] = [
            (lambda x: x, (i for i in "ab"), "the argument x cannot be hashed"),
            (lambda x: x, meshnode.Value("i", 1), "in another process"),
            (lambda x: x, deep, "nested too deeply"),
            (lambda x: lock.locked(), 1, "lock of .* cannot be hashed"),
            (lambda x: eval(x), "1", "uses eval"),
            (lambda x: getattr(sys.modules[__name__], x), "key", "uses sys.modules"),
            (lambda x: x.__subclasses__(), int, "uses __subclasses__"),
        ]
        for function, argument, text in cases:
            with self.subTest(text), self.assertRaisesRegex(TypeError, f"^cannot cache .*{text}.*ignore="):
                meshnode.cache(function)(argument)
        self.assertRaisesRegex(TypeError, "generator", meshnode.cache, lambda: (yield))
        self.assertRaisesRegex(TypeError, "Python function", meshnode.cache, itertools.count)


PROGRAM = """
    import dataclasses, lib, own
    @dataclasses.dataclass
    class Result:
        data: bytes
        version: str
    WORDS = {"a", "b", "c"}

    @meshnode.cache(files=["input"])
    def compute(size):
        return Result(os.urandom(size + len(WORDS) + own.EXTRA), lib.version)

    def summary(size):
        return compute(size).data[:8].hex()
"""


# The names of the files are computed, so that only watching the call can find them.
ONE_CHANGE_AT_A_TIME = """
import concurrent.futures, contextlib, functools, pathlib, random, sqlite3
from meshnode.fsspec import MeshFileSystem
tree, generator, FACTOR, n = MeshFileSystem(), random.Random(1), 1, 0
os.mkdir("parts")

@functools.cache
def load(number):
    return pathlib.Path(f"{number}.txt").read_text()

@meshnode.cache
def inner(number):
    return open(f"{number}.txt").read()

def step():
    return 0

def inputs(n, one=1):
    with contextlib.closing(sqlite3.connect(f"{one}.db")) as db, concurrent.futures.ThreadPoolExecutor() as threads:
        version = db.execute("pragma user_version").fetchone()
        in_thread = threads.submit(lambda: open(f"{one + 3}.txt").read()).result()
    local = open(f"../{one}.txt").read(), load(one + 1), inner(one + 2), in_thread, os.path.exists(f"flag{one}")
    shared = MeshFileSystem().cat_file(f"/d{one}/a"), MeshFileSystem().ls(f"/d{one}", detail=False)
    return n, FACTOR, step(), version, local, shared, sorted(os.listdir("parts")), os.getenv("SIZE")

@meshnode.cache(explain=True)
def cached(n):
    return inputs(n), os.urandom(8)

changes = [
    "n = v", "FACTOR = v", "step = eval(f'lambda: {v}')", "os.environ['SIZE'] = str(v)", "os.environ.pop('SIZE', 0)",
    *(f"pathlib.Path('{name}.txt').write_text(str(v)); load.cache_clear(); load(2)" for name in (2, 3, 4)),
    "pathlib.Path('../1.txt').write_text(str(v))", "open(f'parts/{v}', 'w').close()",
    "os.remove('flag1') if os.path.exists('flag1') else open('flag1', 'w').close()",
    "db = sqlite3.connect('1.db'); db.execute(f'pragma user_version = {v}'); db.close()",
    "tree.pipe_file('/d1/a', b'%d' % v)", "tree.pipe_file(f'/d1/{v}', b'')",
]
stale = twice = 0
for number, change in enumerate(changes * 2 + generator.choices(changes, k=40)):
    v = generator.randrange(10)
    exec(change)
    if number >= len(changes):
        first, second = cached(n), cached(n)
        stale, twice = stale + (first[0] != inputs(n)), twice + (first != second)
print(f"{stale} stale, {twice} computed twice")
"""


class TestMesh(MeshTest):
    def setUp(self) -> None:
        super().setUp()
        install(self.caller, "lib")
        (self.project / "own.py").write_text("EXTRA = 5")
        (self.project / "input").write_text(self.id())

    def test_programs_workers_and_jobs_share_results(self) -> None:
        output, errors = self.run_program(
            PROGRAM
            + """
    print(summary(1), summary(100_000))
    with meshnode.Pool(files=["input"]) as pool:
        print(*pool.map(summary, [1, 100_000]))
        print(*pool.map(summary, [2, 200_000]))
    print(summary(2), summary(200_000))
    print(*meshnode.submit(summary, [2, 200_000], files=["input"]).results())
    print(meshnode.clear_cache(compute) >= 4, summary(1))
    """
        )
        self.assertEqual([line for line in errors if "warning" in line], [])
        self.assertEqual(output[:5], [output[0]] * 2 + [output[2]] * 3)
        self.assertEqual(output[5].split()[0], "True")
        self.assertNotIn(output[5].split()[1], output[0])

    def test_changes_invalidate(self) -> None:
        def run() -> str:
            return self.run_program(PROGRAM + "    print(summary(1))")[0][0]

        results = [run()]
        install(self.caller, "unrelated")
        self.assertEqual(run(), results[0])
        for path in (self.caller / "lib" / "__init__.py", self.project / "input"):
            path.write_text(path.read_text() + "# edited")
            results.append(run())
        self.assertEqual(len(set(results)), 3)

    def test_an_upgrade_under_a_running_program(self) -> None:
        files = {"upgraded/__init__.py": "__version__ = '1.0'"}
        install(self.caller, "upgraded", "2.0", files=files)  # as if the program had imported it earlier
        source = """
            import upgraded
            upgraded.__version__ = {!r}
            print(meshnode.cache(lambda: upgraded.__version__)())
        """
        self.assertEqual(
            [self.run_program(source.format(version))[0] for version in ("1.0", "2.0")], [["1.0"], ["2.0"]]
        )

    def test_undeclared_files(self) -> None:
        output, errors = self.run_program("""
            import pathlib

            @meshnode.cache
            def load(path):
                return pathlib.Path(path).read_text()

            @meshnode.cache
            def scratch():
                import own
                pathlib.Path("scratch").write_text(os.urandom(8).hex())
                return pathlib.Path("scratch").read_text()

            fixed = meshnode.cache(lambda: pathlib.Path("input").read_text())
            unseen = meshnode.cache(lambda path: os.popen("cat " + path).read())
            for text in "ab":
                for path in ("input", "../outside"):
                    pathlib.Path(path).write_text(text)
                print(load("../outside"), fixed(), unseen("input"))
            print(scratch() == scratch())
        """)
        self.assertEqual((output, len(errors)), (["a a a", "b b b", "True"], 1), errors)
        self.assertRegex(errors[0], "is not cached: the call started a subprocess")

    def test_no_change_of_an_input_leaves_a_stale_result(self) -> None:
        (self.caller / "fsspec").symlink_to(Path(fsspec.__file__).parent)
        output, errors = self.run_program(ONE_CHANGE_AT_A_TIME)
        self.assertEqual(output, ["0 stale, 0 computed twice"], errors)
        self.assertEqual([line for line in errors if "warning" in line], [])
        for reason in (
            "the argument n",
            "FACTOR of ",
            "the file ../1.txt",
            "the listing of parts",
            "the variable SIZE",
        ):
            self.assertTrue(any(reason in line for line in errors), (reason, errors))

    def test_links_entries_times_and_the_time_zone(self) -> None:
        output, errors = self.run_program("""
            import glob, pathlib, time
            os.mkdir("d")
            for name in "ab":
                pathlib.Path("d", name).touch()
            os.symlink("d/a", "link")
            def point(target):
                os.remove("link")
                os.symlink(target, "link")
            def status(entry):
                return entry.stat()
            cases = {
                "os.readlink('link')": "point('d/b')",
                "os.path.realpath('link')": "point('d/a')",
                "pathlib.Path('new').resolve()": "os.symlink('d', 'new')",
                "os.path.lexists('dangling')": "os.symlink('nothing', 'dangling')",
                "sum(e.stat().st_size for e in os.scandir('d'))": "pathlib.Path('d/a').write_text('1')",
                "max(glob.glob('d/*'), key=os.path.getmtime)": "os.utime('d/b', (4e9, 4e9))",
                "status(pathlib.Path('d', 'b')).st_mtime": "os.utime('d/b', (1, 1))",
                "min(status(e).st_mtime for e in os.scandir('d'))": "os.utime('d/b', (2, 2))",
                "sum(e.is_dir() for e in os.scandir('d'))": "os.remove('d/b'); os.mkdir('d/b')",
                "next(os.walk('d'))": "os.rmdir('d/b'); pathlib.Path('d/b').touch()",
                "time.localtime(0).tm_hour": "os.environ['TZ'] = 'XYZ-9'; time.tzset()",
            }
            for read, change in cases.items():
                cached = meshnode.cache(eval(f"lambda: ({read}, os.urandom(8))"))
                first, second = cached(), cached()
                exec(change)
                if not (first == second and first[0] != cached()[0] == eval(read)):
                    print(read)
            sized = meshnode.cache(lambda: (os.path.getsize("d/a"), glob.glob("d/*"), os.urandom(8)))
            first = sized()
            os.utime("d/a", (3, 3))
            pathlib.Path("d/b").write_text("2")
            print(first == sized())
        """)
        self.assertEqual((output, errors), (["True"], []))

    def test_a_result_without_a_record_of_its_inputs_is_replaced(self) -> None:
        output, errors = self.run_program("""
            import hashlib, pickle
            from meshnode import caching
            draw = meshnode.cache(lambda: os.urandom(8), explain=True)
            key, data = caching._key(draw._meshnode_cache, (), {}), pickle.dumps(b"stale")
            caching._request("PUT", key, caching._name(draw), (hashlib.sha256(data).digest(), data))
            print(b"stale" != draw() == draw())
        """)
        self.assertEqual((output, len(errors)), (["True"], 1), errors)
        self.assertIn("is computed: an earlier release stored its result", errors[0])

    def test_an_open_database_keeps_its_locks(self) -> None:
        output, _ = self.run_program("""
            import sqlite3, subprocess
            db = sqlite3.connect("table.db", isolation_level=None)
            db.execute("create table t (x)")
            db.execute("begin immediate")
            meshnode.cache(lambda: sqlite3.connect("table.db").execute("select * from t").fetchall())()
            code = "import sqlite3; sqlite3.connect('table.db', timeout=0).execute('begin immediate')"
            print(b"locked" in subprocess.run([sys.prefix + "/bin/python", "-c", code], capture_output=True).stderr)
        """)
        self.assertEqual(output, ["True"])

    def test_results_that_are_not_stored(self) -> None:
        output, errors = self.run_program("""
            import random
            generator = random.Random(1)
            draw = meshnode.cache(lambda: generator.random())
            print(len({draw() for _ in range(3)}))
            @meshnode.cache
            def local():
                return lambda: 7
            print(local()())
            os.environ["MESHNODE_DIR"] = "nowhere"
            @meshnode.cache
            def alone():
                return 8
            print(alone())
        """)
        self.assertEqual((output, len(errors)), (["3", "7", "8"], 3), errors)
        for line, reason in zip(errors, ("changed its arguments", "local object", "no node is running")):
            self.assertRegex(line, f"is not cached: .*{reason}")


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class TestSandbox(ProgramTest):
    def test_explanations_outlast_a_worker(self) -> None:
        if reason := machines.sandbox_refusal():
            self.skipTest(reason)
        with tempfile.TemporaryDirectory() as root, machines.mesh(Path(root), ["--sandbox"]) as home:
            self.node_folder = str(home / ".meshnode")
            self.create_caller(home)
            output, errors = self.run_program("""
                square = meshnode.cache(lambda x: x * x, explain=True)
                for x in 2, 3:
                    run(square, x, nodes=["box1"])
            """)
        self.assertEqual((output, len(errors)), (["4", "9"], 2), errors)
        self.assertIn("this has changed: the argument x", errors[1])


if __name__ == "__main__":
    unittest.main()
