"""Programs may use what Python 3.14 and 3.15 have added: deferred annotations, lazy imports and sentinels."""

from __future__ import annotations

import sys
import textwrap
import unittest

from isolated import MeshTest

# Prints whether a pool, a job and the cache agree with a local run. That comes last, or it would resolve everything.
COMPARE = """
with meshnode.Pool(1) as pool:
    got = [pool.map(f, [1, 2]), list(meshnode.submit(f, [1, 2]).results())]
got.append(list(map(meshnode.cache(f), [1, 2])))
want = [f(1), f(2)]
print(got == [want] * 3 or (got, want))
"""

OWN = {
    "double.py": "def of(x): return 2 * x",
    "indirect.py": "lazy import double\ndef of(x): return double.of(x)",
    "settings.py": "OPTIONS = {'scale': 1}\ndef scaled(x): return OPTIONS['scale'] * x",
    "broken.py": "raise RuntimeError('there is no GPU')",
    "loud.py": "print('loud has run')",
    "package/loud.py": "print('package.loud has run')",
    "package/__init__.py": "",
    "package/triple.py": "def of(x): return 3 * x",
}


@unittest.skipIf(sys.version_info < (3, 15), "the programs need Python 3.15")
class TestDeferred(MeshTest):
    def setUp(self) -> None:
        super().setUp()
        (self.project / "package").mkdir()
        for name, source in OWN.items():
            (self.project / name).write_text(source)

    def compare(self, source: str) -> None:
        output, errors = self.run_program(textwrap.dedent(source) + COMPARE)
        self.assertEqual(output, ["True"])
        self.assertEqual([line for line in errors if "warning" in line or "not cached" in line], [])

    def test_lazy_imports(self) -> None:
        self.compare("""
            lazy import broken, indirect, missing, package.triple, xml.dom.minidom
            lazy from fractions import Fraction
            def f(x):
                tag = xml.dom.minidom.parseString("<a/>").firstChild.tagName
                return indirect.of(x), package.triple.of(x), Fraction(x, 2), tag, x or missing.name or broken.name
        """)

    def run_everywhere(self, source: str) -> list[str]:
        """Returns all that a program prints while a pool, a job and an RDD each compute f(1)."""
        ending = """
            from meshnode.spark import SparkContext
            with meshnode.Pool(1) as pool:
                print(pool.apply(f, (1,)))
            print(*meshnode.submit(f, [1]).results())
            print(*SparkContext().parallelize([1], 1).map(f).collect())
        """
        output, errors = self.run_program(textwrap.dedent(source) + textwrap.dedent(ending))
        return output + [line for line in errors if "has run" in line or "warning" in line]

    def test_failed_lazy_import_raises_its_own_error(self) -> None:
        output = self.run_everywhere("""
            lazy import broken, missing
            lazy import missing.part as part
            lazy from double import absent
            def f(x):
                raised = []
                for use in (lambda: missing, lambda: part, lambda: absent, lambda: broken):
                    try:
                        use()
                    except Exception as e:
                        raised.append(type(e).__name__)
                return " ".join(raised)
        """)
        self.assertEqual(output, ["ModuleNotFoundError ModuleNotFoundError ImportError RuntimeError"] * 3)

    def test_unused_lazy_import_does_not_run(self) -> None:
        for first in ("pass", "import package"):
            with self.subTest(first):
                output = self.run_everywhere(f"""
                    {first}
                    lazy import loud, package.loud, package.triple
                    lazy import package.triple as aliased
                    lazy from package import triple
                    lazy from double import of
                    def f(x):
                        if x < 0:
                            return loud, package.loud
                        return package.triple.of(x), aliased.of(x), triple.of(x), of(x), "loud" in sys.modules
                """)
                self.assertEqual(output, ["(3, 3, 3, 2, False)"] * 3)

    def test_lazy_import_sees_changes_to_its_module(self) -> None:
        output, _ = self.run_program("""
            lazy from settings import OPTIONS
            def scale():
                return OPTIONS["scale"]
            with meshnode.Pool(1) as pool:
                print(pool.apply(scale))
                import settings
                settings.OPTIONS["scale"] = 2
                print(pool.apply(scale))
                OPTIONS["scale"] = 3
                print(pool.apply(scale))
        """)
        self.assertEqual(output, ["1", "2", "3"])

    def test_template_string(self) -> None:
        self.compare("""
            GREETING = t"{'world'!r:>9}"
            def f(x):
                return GREETING.values, GREETING.interpolations[0].format_spec
        """)

    def test_lazily_imported_object_is_that_of_its_module(self) -> None:
        output, _ = self.run_program("""
            lazy from settings import OPTIONS, scaled
            def start():
                OPTIONS["scale"] = 10
            with meshnode.Pool(1, start) as pool:
                print(pool.map(scaled, [1, 2]))
        """)
        self.assertEqual(output, ["[10, 20]"])

    def test_cache_when_all_imports_are_lazy(self) -> None:
        (self.project / "cached.py").write_text("import meshnode\nprint(meshnode.cache(lambda x: x + 1)(1))")
        source = 'os.execv(sys.prefix + "/bin/python", [sys.prefix + "/bin/python", "-Xlazy_imports=all", "cached.py"])'
        self.assertEqual(self.run_program(source)[0], ["2"])

    def test_rdd(self) -> None:
        output, _ = self.run_program("""
            import dataclasses
            from meshnode.spark import SparkContext
            lazy import package.triple
            @dataclasses.dataclass
            class Link:
                following: Link | None = None
            class Plain[**P]:
                size: int
            def f(x):
                return package.triple.of(x), Link().following, list(Plain.__annotations__)
            print(SparkContext().parallelize([1], 1).map(f).collect())
        """)
        self.assertEqual(output, ["[(3, None, ['size'])]"])

    def test_aliases_and_wrappers(self) -> None:
        self.compare("""
            import functools, typing
            type Tree = int | list[Tree]
            type Unknown = list[Undefined]
            class Pair(typing.NamedTuple):
                left: int
            class Table:
                @functools.cache
                def look_up(self, x: int):
                    return x
            def identity[T](x: T, y: "Name" | None = None):
                return x
            def f(x: Tree, y: Unknown = None):
                is_recursive = Tree.__value__.__args__[1].__args__[0] is Tree
                return is_recursive, Pair(x), Table().look_up(identity(x)), len(identity.__type_params__)
        """)

    def test_type_parameters(self) -> None:
        self.compare("""
            import functools, typing
            from collections.abc import Callable
            Out = typing.TypeVar("Out", bound=int, covariant=True, default=bool)
            Rest = typing.ParamSpec("Rest", default=[int])
            def doubled[**P, R: Undefined](g: Callable[P, R]) -> Callable[P, R]:
                @functools.wraps(g)
                def wrapper(*args: P.args, **kwargs: P.kwargs) -> R:
                    return 2 * g(*args, **kwargs)
                return wrapper
            class Node[T: Node, Text: (str, bytes) = str, **P = [str], *Ts = *tuple[int, ...]]:
                pass
            class Box[T = int, U = Undefined]:
                pass
            type Vector[T] = list[T]
            def f(x):
                own, text, *others = Node.__type_params__
                declared = own.__bound__ is Node, text.__constraints__, [repr(p.__default__) for p in others]
                constructed = Out.__bound__, Out.__covariant__, Out.__default__, Rest.__default__
                box = repr(Box.__type_params__), Box.__parameters__[0].__default__
                return doubled(abs)(x), box, declared, constructed, Vector[int]
        """)

    def test_sentinels(self) -> None:
        self.compare("""
            ABSENT = sentinel("ABSENT", repr="<absent>")
            OPTIONS = frozendict(size=ABSENT)
            def f(x, default=ABSENT):
                return default is ABSENT is OPTIONS["size"], repr(ABSENT), ABSENT
        """)

    def test_annotations(self) -> None:
        self.compare("""
            import dataclasses, typing
            @dataclasses.dataclass
            class Link[T]:
                value: T
                following: Link | None = None
            class Plain:
                size: int
                link: Link
            def f(x: Undefined) -> Link:
                return Link(x, Link(0)), typing.get_type_hints(Plain), typing.get_type_hints(Link)["following"]
        """)

    def test_edits_invalidate_the_cache(self) -> None:
        source = """
            lazy import package.triple
            class Plain:
                size: {}
            print(*meshnode.cache(lambda: (package.triple.of(1), Plain.__annotations__["size"].__name__))())
        """
        self.assertEqual(self.run_program(source.format("int"))[0], ["3 int"])
        self.assertEqual(self.run_program(source.format("str"))[0], ["3 str"])
        (self.project / "package" / "triple.py").write_text("def of(x): return 30 * x")
        self.assertEqual(self.run_program(source.format("str"))[0], ["30 str"])

    def test_edits_of_types_invalidate_the_cache(self) -> None:
        for definition, expression in (
            ("type Alias = {}", "Alias.__value__"),
            ("def g(x: {}): pass", 'typing.get_type_hints(g)["x"]'),
            ("class Box[T = {}]: pass", "Box.__type_params__[0].__default__"),
            ("class Box[**P = [{}]]: pass", "Box.__type_params__[0].__default__[0]"),
            ("def g[T: {}](): pass", "g.__type_params__[0].__bound__"),
            ("def g[T: {}](): pass", 'getattr(g, "__type_params__")[0].__bound__'),
            ('T = typing.TypeVar("T", covariant={} is int)', "(int if T.__covariant__ else str)"),
        ):
            source = f"import typing\n{definition}\nprint(meshnode.cache(lambda: {expression}.__name__)())"
            with self.subTest(definition):
                self.assertEqual([self.run_program(source.format(t))[0] for t in ("int", "str")], [["int"], ["str"]])

    def test_file_that_a_frozendict_names_is_an_input(self) -> None:
        source = """
            import ctypes
            NAMES = frozendict(input="data.bin")
            def access():
                return ctypes.CDLL(None).access(NAMES["input"].encode(), os.X_OK)
            print(meshnode.cache(access)())
        """
        (self.project / "data.bin").write_text("first")
        self.assertEqual(self.run_program(source)[0], ["-1"])
        (self.project / "data.bin").write_text("second")
        (self.project / "data.bin").chmod(0o700)
        self.assertEqual(self.run_program(source)[0], ["0"])


if __name__ == "__main__":
    unittest.main()
