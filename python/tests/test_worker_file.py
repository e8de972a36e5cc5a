"""worker.pyz is built from the bytecode that exists, and is the same as if there were none."""

from __future__ import annotations

import base64
import hashlib
import importlib.util
import marshal
import os
import py_compile
import subprocess
import sys
import tempfile
import unittest
import zipfile
from io import BytesIO
from pathlib import Path
from unittest import mock

from meshnode._caller import worker_file

NAME = "package/module.py"

SOURCE = '''"""A docstring."""
def answer(word):
    assert word in {"one", "two", "three", "four"}
    return [lambda: 1.5, "é", 41]
'''

# Prints the digest of an archive of one module.
BUILD = f"""
import hashlib, sys
from meshnode._caller.worker_file import _archive, _Source
print(hashlib.sha256(_archive([_Source({NAME!r}, sys.argv[1], open(sys.argv[1], "rb").read())])).hexdigest())
"""


def build(path: Path) -> tuple[bytes, bool]:
    """Returns the archive of one module, and whether that had to be compiled."""
    with mock.patch.object(worker_file, "_compile", wraps=worker_file._compile) as compiling:
        return worker_file._archive([worker_file._Source(NAME, str(path), path.read_bytes())]), compiling.called


def compile_later(path: Path, **options: object) -> Path:
    """Compiles a file as pip does. The clock of a file system is coarse, so this also dates the result."""
    options = {"optimize": 0, "invalidation_mode": py_compile.PycInvalidationMode.TIMESTAMP, **options}
    compiled = Path(py_compile.compile(str(path), doraise=True, **options))
    os.utime(compiled, ns=(path.stat().st_ctime_ns + 1000,) * 2)
    return compiled


def change_status(path: Path, compiled: Path) -> None:
    """Makes a file's status newer than its bytecode, but keeps its time of modification."""
    while path.stat().st_ctime <= compiled.stat().st_mtime:
        os.utime(path, ns=(path.stat().st_mtime_ns,) * 2)


class TestArchive(unittest.TestCase):
    def setUp(self) -> None:
        self.want, _ = build(self.install())

    def install(self, source: str = SOURCE) -> Path:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        path = Path(directory.name, NAME)
        path.parent.mkdir()
        path.write_bytes(source.encode())
        os.utime(path, (path.stat().st_mtime - 60,) * 2)
        return path

    def record(self, path: Path) -> None:
        digest = base64.urlsafe_b64encode(hashlib.sha256(path.read_bytes()).digest()).decode().rstrip("=")
        (info := path.parents[1] / "package-1.dist-info").mkdir()
        (info / "RECORD").write_text(f"{NAME},sha256={digest},\n")

    def test_the_archive_has_the_code_under_its_own_name(self) -> None:
        compile_later(path := self.install())
        code = marshal.loads(zipfile.ZipFile(BytesIO(build(path)[0])).read(NAME + "c")[16:])
        exec(code, module := {})
        self.assertEqual(module["answer"]("two")[1:], ["é", 41])
        self.assertEqual(module["answer"]("two")[0].__code__.co_filename, NAME)
        self.assertRaises(AssertionError, module["answer"], "five")

    def test_current_bytecode_is_used(self) -> None:
        for mode in py_compile.PycInvalidationMode:
            compile_later(path := self.install(), invalidation_mode=mode)
            self.assertEqual(build(path), (self.want, False), mode)

    def test_bytecode_of_a_copied_installation_is_used(self) -> None:
        self.record(path := self.install())
        change_status(path, compile_later(path))
        self.assertEqual(build(path), (self.want, False))

    def test_stale_bytecode_is_not_used(self) -> None:
        for mode in py_compile.PycInvalidationMode:
            self.record(path := self.install(SOURCE.replace("41", "42")))
            compiled, modified = compile_later(path, invalidation_mode=mode), path.stat().st_mtime_ns
            path.write_bytes(SOURCE.encode())  # Python's own check misses this edit
            os.utime(path, ns=(modified, modified))
            change_status(path, compiled)
            self.assertEqual(build(path), (self.want, True), mode)

    def test_optimized_bytecode_is_not_used(self) -> None:
        for level in (1, 2):
            compile_later(path := self.install(), optimize=level)
            self.assertEqual(build(path), (self.want, True), level)

    def test_damaged_bytecode_is_not_used(self) -> None:
        compiled = compile_later(path := self.install())
        whole = compiled.read_bytes()
        truncated = [whole[:size] for size in range(0, len(whole), 7)]
        for data in [*truncated, b"\0" + whole[1:], whole[:16] + bytes(len(whole)), whole[:16] + marshal.dumps("text")]:
            compiled.write_bytes(data)
            self.assertEqual(build(path), (self.want, True), data)

    def test_the_process_makes_no_difference(self) -> None:
        def run(*arguments: str, seed: int = 0) -> str:
            variables = {**os.environ, "PYTHONHASHSEED": str(seed), "PYTHONDONTWRITEBYTECODE": "1"}
            return subprocess.check_output([sys.executable, *arguments], env=variables, text=True).strip()

        plain, compiled, without_columns = self.install(), self.install(), self.install()
        run("-m", "py_compile", str(compiled), seed=1)
        run("-X", "no_debug_ranges", "-m", "py_compile", str(without_columns))
        self.assertTrue(os.path.exists(importlib.util.cache_from_source(str(compiled))))
        digests = {
            run("-OO", "-c", BUILD, str(plain), seed=2),
            run("-c", BUILD, str(compiled), seed=3),
            run("-c", BUILD, str(without_columns), seed=4),
        }
        self.assertEqual(digests, {hashlib.sha256(self.want).hexdigest()})

    def test_a_truncated_archive_is_built_again(self) -> None:
        path = self.install()
        sources = [worker_file._Source(NAME, str(path), path.read_bytes())]
        with mock.patch.multiple(worker_file, _sources=lambda: sources, writable_cache=lambda: str(path.parent)):
            archive = Path(worker_file.worker_file.__wrapped__())
            for data in (b"", self.want[:-1], bytes(len(self.want))):
                archive.write_bytes(data)
                worker_file.worker_file.__wrapped__()
                self.assertEqual(archive.read_bytes(), self.want)


if __name__ == "__main__":
    unittest.main()
