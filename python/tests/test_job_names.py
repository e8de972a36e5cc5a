"""Names that several members use, on real nodes. The member guest has only the role submit."""

from __future__ import annotations

import contextlib
import os
import tempfile
import textwrap
from pathlib import Path

import machines
from isolated import MeshTest

HELPERS = """
import meshnode.spark

def show(call):
    try:
        print(call())
    except meshnode.MeshError as e:
        print(type(e).__name__)

def results(*names):
    for name in names:
        show(lambda: meshnode.attach(name).results())
"""


class TestJobNames(MeshTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        guest = cls.root / "guest"
        token = machines._ask(cls.root / "laptop", "invite", "--roles", "submit")
        machines.join(stack, guest, ["--join", token])
        machines.wait(lambda: machines._ask(guest, "peer", "ls").count("alive") == 4, [guest])

    def run_on(self, member: str, source: str) -> list[str]:
        """Returns a program's output. Later commands use the same member."""
        self.node_folder = os.path.join(self.root, member, ".meshnode")
        self.create_caller(Path(tempfile.mkdtemp(dir=self.root / member)))
        output, errors = self.run_program(HELPERS + textwrap.dedent(source))
        self.notes = "\n".join(errors)
        return output

    def test_shared_name(self) -> None:
        for member in ("laptop", "box1", "guest"):
            self.run_on(member, f"meshnode.submit(str, [{member!r}], name='a & b').results()")

        output = self.run_on("laptop", "results('a & b', 'box1/a & b', 'guest/a & b')")
        self.assertEqual(output, ["['laptop']", "['box1']", "['guest']"])
        self.assertIn('"guest/a & b" is newer', self.notes)

        output = self.run_on("box2", "results('a & b', 'box1/a & b')")
        self.assertEqual(output, ["UnknownJobError", "['box1']"])
        for verb in ("cancel", "rm"):
            refused = self.command("job", verb, "a & b")
            self.assertEqual(refused.returncode, 1)
            self.assertIn("'box1/a & b'", refused.stderr)
        self.assertEqual(self.command("job", "rm", "box1/a & b").returncode, 0)
        output = self.run_on("box2", "results('a & b'); show(meshnode.attach('a & b').cancel)")
        self.assertEqual(output, ["['laptop']", "MeshError"])

        [error] = self.run_on("box1", "try: meshnode.attach('a & b')\nexcept meshnode.UnknownJobError as e: print(e)")
        self.assertIn("was removed", error)
        self.assertIn("'laptop/a & b'", error)

    def test_untrusted_job(self) -> None:
        [job] = self.run_on(
            "guest",
            """
            print(meshnode.submit(int, ["x"], name="gift").retry(len).id)
            meshnode.spark.SparkContext().parallelize([7], 1).map(abs).submit("rdd").result()
            """,
        )
        output = self.run_on(
            "laptop",
            f"""
            show(lambda: meshnode.spark.attach("rdd"))
            show(meshnode.spark.attach("guest/rdd").result)
            results("gift", "guest/gift", "gift (retry 1)", {job!r})
            """,
        )
        self.assertEqual(output, ["UnknownJobError", "[7]"] + ["UnknownJobError", "[1]"] * 2)

    def test_untrusted_retry(self) -> None:
        self.run_on("laptop", "meshnode.submit(int, ['x'], name='mine').errors()")
        self.run_on("guest", "meshnode.attach('mine').retry(len).results()")
        output = self.run_on("laptop", "results('mine', 'guest/mine (retry 1)')")
        self.assertEqual(output, ["JobError", "[1]"])
        self.assertIn("ignoring job", self.notes)

        self.run_on("box1", "meshnode.attach('mine').retry(str).results()")
        self.assertEqual(self.run_on("box2", "results('mine')"), ["['x']"])

    def test_trusted_retry_of_untrusted_job(self) -> None:
        self.run_on("guest", "meshnode.submit(int, ['5', 'x'], name='theirs').errors()")
        self.run_on("box1", "meshnode.attach('guest/theirs').retry(len).results()")
        output = self.run_on("laptop", "results('theirs (retry 1)', 'guest/theirs')")
        self.assertEqual(output, ["UnknownJobError", "[5, 1]"])
