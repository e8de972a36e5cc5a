"""The layout of the package: the order of its imports, and the paths of modules that have moved."""

from __future__ import annotations

import ast
import graphlib
import importlib
import pickle
import subprocess
import sys
import unittest
from collections.abc import Iterator
from pathlib import Path

import meshnode
from meshnode import _aliases, jobs
from meshnode._cache import digests
from meshnode._pickling import split_pickles
from meshnode.spark import _program

ROOT = Path(meshnode.__file__).parent

MAX_TOP_LEVEL = 20

# Stands for the public modules at the top level, except errors.
PUBLIC = "public"

# DataFrames need the SQL engine, which needs the rest of spark.
FRAMES = "spark.sql"

# The parts of the package from the lowest layer to the highest. A part may import itself and lower
# layers, but not another part of its own layer.
LAYERS = [
    ["errors", "_aliases", "_system", "_wire"],
    ["_client", "_sync"],
    ["_files"],
    ["_packages"],
    ["_pickling"],
    ["_cache", "_caller", "_worker"],
    ["_graph", "_jobs"],
    [PUBLIC, "fsspec"],
    ["_durable"],
    ["dask", "ray", "spark"],
    ["_sql"],
    [FRAMES],
]
LAYER_OF = {part: number for number, parts in enumerate(LAYERS) for part in parts}

# PySpark's public classes return each other, so the annotations of the modules that define them have to
# form cycles. No other module may be part of one.
MUTUAL_TYPES = [
    {f"spark.{name}" for name in ("context", "rdd", "_lineage", "_transformations", "_pairs")},
    {f"spark.sql.{name}" for name in ("session", "readwriter", "_frame", "_actions", "_groups", "_gaps")},
]

# The source of each module, by its name below meshnode.
SOURCES = {
    ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix("__init__").rstrip("."): path
    for path in ROOT.rglob("*.py")
}


def statements(node: ast.AST, types: bool) -> Iterator[ast.Import | ast.ImportFrom]:
    """Yields the imports that can run, including those in functions. With types, it adds those for annotations."""
    if isinstance(node, (ast.Import, ast.ImportFrom)):
        yield node
    children = [*ast.iter_child_nodes(node)]
    if not types and isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING":
        children = [*node.orelse]
    for child in children:
        yield from statements(child, types)


def imports(source: str, package: list[str], types: bool = False) -> set[str]:
    """Returns the modules of this package that a module in one of its subpackages imports."""
    found = set()
    for statement in statements(ast.parse(source), types):
        start: list[str] = []
        if isinstance(statement, ast.ImportFrom):
            start = ["meshnode", *package][: len(package) + 2 - statement.level] if statement.level else []
            start += [statement.module] if statement.module else []
        for alias in statement.names:
            top, _, name = ".".join([*start, alias.name]).partition(".")
            if top == "meshnode":
                found.add(name if name in SOURCES else name.rpartition(".")[0])
    return found


def graph(types: bool = False) -> dict[str, set[str]]:
    return {
        name: imports(path.read_text(), [*path.parent.relative_to(ROOT).parts], types) for name, path in SOURCES.items()
    }


def part_of(module: str) -> str:
    if f"{module}.".startswith(f"{FRAMES}."):
        return FRAMES
    top = module.partition(".")[0]
    is_public_module = not top.startswith("_") and SOURCES[top].parent == ROOT
    return PUBLIC if is_public_module and top not in LAYER_OF else top


class TestLayers(unittest.TestCase):
    def test_imports_lead_down(self) -> None:
        self.assertEqual({part_of(module) for module in SOURCES}, set(LAYER_OF))
        upward = [
            f"{module} imports {other}"
            for module, others in graph().items()
            for other in others
            if part_of(other) != part_of(module) and LAYER_OF[part_of(other)] >= LAYER_OF[part_of(module)]
        ]
        self.assertEqual(upward, [])

    def test_no_cycles(self) -> None:
        graphlib.TopologicalSorter(graph()).prepare()  # its CycleError lists the modules

    def test_launcher_has_all_that_it_can_import(self) -> None:
        for module in "_jobs.command_probe", "_worker.bytecode_cache":  # each is sent without the package
            self.assertEqual(graph()[module], set())

    def test_annotations_add_no_cycles(self) -> None:
        merged = {module: min(group) for group in MUTUAL_TYPES for module in group}
        edges: graphlib.TopologicalSorter[str] = graphlib.TopologicalSorter()
        for module, others in graph(types=True).items():
            start = merged.get(module, module)
            edges.add(start, *{merged.get(other, other) for other in others} - {start})
        edges.prepare()

    def test_every_form_of_import_is_seen(self) -> None:
        for source, want in [
            ("from . import frames", {"_wire.frames"}),
            ("from .link import Link", {"_wire.link"}),
            ("from .. import errors", {"errors"}),
            ("from .._sync.shares import Ref", {"_sync.shares"}),
            ("import meshnode.pool, os", {"pool"}),
            ("from meshnode import Pool", {""}),
            ("def f():\n from ..pool import Pool", {"pool"}),
            ("if TYPE_CHECKING:\n from .. import pool\nelse:\n from .. import errors", {"errors"}),
        ]:
            with self.subTest(source):
                self.assertEqual(imports(source, ["_wire"]), want)

    def test_a_worker_starts_without_multiprocessing(self) -> None:
        program = "import sys, meshnode._worker.loop; print(*sys.modules)"
        root = Path(meshnode.__file__).parents[1]
        modules = subprocess.check_output([sys.executable, "-c", program], cwd=root, text=True).split()
        self.assertNotIn("multiprocessing", modules)

    def test_top_level_is_small(self) -> None:
        self.assertLessEqual(len(list(ROOT.glob("*.py"))), MAX_TOP_LEVEL)


class TestMovedModules(unittest.TestCase):
    def test_earlier_path_is_the_same_module(self) -> None:
        for first, current in _aliases._CURRENT.items():
            with self.subTest(first):
                module = importlib.import_module(first)
                self.assertIs(module, importlib.import_module(current))
                self.assertEqual(module.__spec__ and module.__spec__.name, current)

    def test_pickles_of_the_release_load(self) -> None:
        handle = b"cmeshnode.unpickling\nsame\np0\n(I7\ntp1\nRp2\n."
        status = (
            b"ccopy_reg\n_reconstructor\np0\n(cmeshnode.jobs.job\nStatus\np1\nc__builtin__\ntuple\np2\n"
            b"(Vfinished\np3\nI3\nI2\nI1\nI0\nV\np4\ntp5\ntp6\nRp7\n."
        )
        self.assertEqual(pickle.loads(handle), 7)
        self.assertEqual(repr(pickle.loads(status)), repr(jobs.Status("finished", 3, 2, 1, 0, "")))

    def test_renamed_class_loads(self) -> None:
        for module in ("meshnode.parcels", "meshnode._pickling.parcels"):
            with self.subTest(module):
                self.assertIs(pickle.loads(f"c{module}\nParcel\n.".encode()), split_pickles.SplitPickle)
        self.assertEqual(_aliases.first_path(split_pickles.__name__), "meshnode.parcels")

    def test_handle_is_stored_in_a_form_that_the_release_loads(self) -> None:
        stored = pickle.dumps(meshnode.put(7))
        self.assertNotIn(b"meshnode", stored)
        self.assertEqual(pickle.loads(stored), 7)

    def test_spark_record_names_the_first_path(self) -> None:
        stage = _program.Stage(_program.Call(b"", (_program.Read(0),)), "collect")
        record = _program.Program({"only": stage}, {}, {}, {}, False, None, None)
        self.assertNotIn(b"._program", record.encode())
        self.assertEqual(_program.decode(record.encode()), (record, {}))

    def test_cache_keys_name_the_first_path(self) -> None:
        released = digests._join("installed meshnode.jobs.job.submit")
        self.assertEqual(digests.Hasher()._definition(meshnode.submit), released)
