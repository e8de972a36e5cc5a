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
            lazy import indirect, missing, package.triple, xml.dom.minidom
            lazy from fractions import Fraction
            def f(x):
                tag = xml.dom.minidom.parseString("<a/>").firstChild.tagName
                return indirect.of(x), package.triple.of(x), Fraction(x, 2), tag, x or missing.name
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


if __name__ == "__main__":
    unittest.main()
