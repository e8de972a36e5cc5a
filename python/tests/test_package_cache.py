"""A worker's own copies of packages, digests and wheel tags, without workers."""

from __future__ import annotations

import errno
import hashlib
import io
import itertools
import os
import py_compile
import random
import sys
import tarfile
import tempfile
import threading
import time
import unittest
from collections.abc import Iterator
from pathlib import Path
from unittest import mock

import packaging.tags
from fake_packages import compile_as, install

from meshnode._files import contents, filesets, tar
from meshnode._files.contents import File, FileSet, MismatchError
from meshnode._files.package_cache import Cache
from meshnode._packages import bytecode, distributions, package_source, wheel_tags
from meshnode._packages.wheel_tags import Platform
from meshnode._system.threads import concurrently


class Package:
    """A distribution with one file of 100 bytes, which arrives in two pieces."""

    def __init__(self, path: str) -> None:
        self.file = File(path, 100, False)
        self.digest = hashlib.sha256(self.file.header() + b"x" * 100).hexdigest()

    def second_piece(self) -> bytes:
        return b"x" * 50 + bytes(412 + 1024)

    def provide(self, cache: Cache) -> Path:
        site = cache.unpack(self.digest, filesets.decode(self._pieces()))
        return Path(site, self.file.path)

    def _pieces(self) -> Iterator[bytes]:
        info = tarfile.TarInfo(self.file.path)
        info.size = self.file.size
        yield info.tobuf() + b"x" * 50
        yield self.second_piece()


class TestCache(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.home = Path(directory.name)
        self.root = self.home / "envs"

    def open(self) -> Cache:
        with mock.patch.dict(os.environ, MESHNODE_DIR=str(self.home)):
            cache = Cache(str(self.root))
        self.addCleanup(cache.close)
        return cache

    def test_copy_lasts_until_the_cache_is_closed(self) -> None:
        package, cache = Package("a.py"), self.open()
        self.assertEqual(cache.find(package.digest), "")
        package.provide(cache)
        self.assertEqual(Path(cache.find(package.digest), "a.py").read_bytes(), b"x" * 100)
        cache.close()
        self.assertEqual(os.listdir(self.root), [])

    def test_failed_install_leaves_nothing(self) -> None:
        package = Package("a.py")
        for outcome, error in (
            (OSError(errno.ENOSPC, "No space left on device"), OSError),
            (MismatchError(), MismatchError),
            (b"", ValueError),
        ):
            with self.subTest(outcome), mock.patch.object(package, "second_piece", side_effect=[outcome]):
                self.assertRaises(error, package.provide, self.open())
                self.assertEqual(os.listdir(self.root), [])

    def test_nothing_is_written_outside(self) -> None:
        for path in ("../../../../outside.py", "a/../../../../../outside.py", str(self.home / "outside.py")):
            with self.subTest(path):
                self.assertRaises(ValueError, Package(path).provide, self.open())
        self.assertEqual(list(self.home.rglob("*")), [self.root])

    def test_unchanged_files_are_hashed_once(self) -> None:
        distribution = distributions.read(str(install(self.home / "site", "app")))
        with mock.patch.object(time, "time_ns", return_value=time.time_ns() + 10**9):
            first = distributions.read_contents(distribution, str(self.root))
        with mock.patch.object(contents, "_hash", side_effect=AssertionError):
            self.assertEqual(distributions.read_contents(distribution, str(self.root)), first)
        (self.home / "site" / "app" / "__init__.py").write_text("changed = True")
        self.assertNotEqual(distributions.read_contents(distribution, str(self.root)).digest, first.digest)


class TestFileSets(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = Path(directory.name)
        self.data = {"d/" + "long" * 50: b"1" * (filesets.PIECE + 1), "d/\udcff\n": b"2", "empty": b""}
        (self.root / "d" / "nothing").mkdir(parents=True)
        for name, data in self.data.items():
            (self.root / name).write_bytes(data)
        (self.root / "empty").chmod(0o700)
        found = contents.read(directory.name, ["d/", "d/nothing/", *self.data], directory.name, "")
        self.files = FileSet("d", directory.name, found)

    def test_round_trip(self) -> None:
        got = [(file, b"".join(content)) for file, content in filesets.decode(filesets.encode([self.files]))]
        self.assertEqual(got, [(file, self.data.get(file.path, b"")) for file in self.files.contents.files])

    def test_changed_file_never_completes_a_set(self) -> None:
        for data in (b"3", b""):
            (self.root / "d/\udcff\n").write_bytes(data)
            with self.subTest(data), self.assertRaises(MismatchError):
                list(filesets.decode(filesets.encode([self.files])))

    def test_error_after_the_last_entry_is_noticed(self) -> None:
        def pieces() -> Iterator[bytes]:
            yield from filesets.encode([self.files])
            yield bytes(2 * filesets.PIECE)
            raise ConnectionError

        self.assertRaises(ConnectionError, list, filesets.decode(pieces()))


class TestTar(unittest.TestCase):
    def sample(self, seed: int) -> list[tuple[File, bytes]]:
        """Returns entries whose names and sizes lie around the limits of the format."""
        rng, entries = random.Random(seed), []
        for _ in range(20):
            letters = rng.choice(["a", "ab/", "a =\né\udcff"])
            name = "x" + "".join(rng.choices(letters, k=rng.choice([0, 85, 95, 150, 985]) + rng.randrange(8))) + "x"
            if rng.random() < 0.2:
                entries.append((File(name + "/", 0, False), b""))
            else:
                data = rng.randbytes(rng.choice([0, 1, 511, 512, 513]))
                entries.append((File(name, len(data), rng.random() < 0.5), data))
        return entries

    def write(self, entries: list[tuple[File, bytes]]) -> bytes:
        return b"".join(tar.header(file, 7) + data + tar.padding(len(data)) for file, data in entries) + tar.END

    def read(self, archive: bytes) -> list[tuple[File, bytes]]:
        return [(file, b"".join(content)) for file, content in tar.entries(io.BytesIO(archive))]

    def test_agrees_with_tarfile(self) -> None:
        for seed in range(20):
            entries, theirs = self.sample(seed), io.BytesIO()
            with (
                self.subTest(seed),
                tarfile.open(fileobj=io.BytesIO(self.write(entries))) as ours,
                tarfile.open(fileobj=theirs, mode="w") as copy,
            ):
                for info, (file, data) in zip(ours.getmembers(), entries):
                    got = info.name, info.size, info.isdir(), info.mtime
                    self.assertEqual(got, (file.path.rstrip("/"), file.size, file.is_directory, 7))
                    content = ours.extractfile(info)
                    self.assertEqual(content.read() if content else b"", data)
                    copy.addfile(info, io.BytesIO(data))
            self.assertEqual(self.read(theirs.getvalue()), entries, seed)

    def test_name_with_a_prefix(self) -> None:
        name = "d" * 120 + "/file"
        archive = tarfile.TarInfo(name).tobuf(tarfile.USTAR_FORMAT) + tar.END
        self.assertEqual(self.read(archive), [(File(name, 0, False), b"")])

    def test_huge_file(self) -> None:
        file = File("huge", 9 << 30, False)
        with tarfile.open(fileobj=io.BytesIO(tar.header(file, 0))) as archive:
            self.assertEqual(next(iter(archive)).size, file.size)
        self.assertEqual(next(tar.entries(io.BytesIO(tar.header(file, 0))))[0], file)

    def test_unread_content_is_skipped(self) -> None:
        entries = self.sample(0)
        files = [file for file, _ in tar.entries(io.BytesIO(self.write(entries)))]
        self.assertEqual(files, [file for file, _ in entries])

    def test_extended_header_is_bounded(self) -> None:
        self.assertRaisesRegex(ValueError, "too long", self.read, self.write([(File("a" * 70_000, 0, False), b"")]))

    def test_damage_is_refused(self) -> None:
        archive, link = self.write([(File("é", 600, False), b"x" * 600)]), tarfile.TarInfo("link")
        link.type = tarfile.SYMTYPE
        cut = [archive[:end] for end in range(0, len(archive) - len(tar.END) + 1, 128)]
        changed = [b"q" + archive[1:], archive.replace(b"11 path", b"99 path"), archive.replace(b"11 path", b"00 path")]
        for number, damaged in enumerate([*cut, *changed, link.tobuf() + tar.END]):
            with self.subTest(number):
                self.assertRaises(ValueError, self.read, damaged)


class TestBytecode(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.home = Path(directory.name)

    def test_only_bytecode_of_the_installed_source_travels(self) -> None:
        names = "current", "hashed", "missing", "edited", "newer", "stale", "foreign", "empty", "tests/current"
        info = install(self.home, "app", files={f"{name}.py": "a = 1" for name in names})
        cached = {name: compile_as(self.home / f"{name}.py", "a = 1") for name in names}
        py_compile.compile(f"{self.home}/hashed.py", invalidation_mode=py_compile.PycInvalidationMode.UNCHECKED_HASH)
        cached["missing"].unlink()
        before = (self.home / "edited.py").stat()
        (self.home / "edited.py").write_text("a = 2")
        os.utime(self.home / "edited.py", ns=(before.st_atime_ns, before.st_mtime_ns))
        os.utime(cached["newer"], (0, 0))
        os.utime(self.home / "stale.py", (0, 0))
        cached["foreign"].write_bytes(b"\0" + cached["foreign"].read_bytes()[1:])
        cached["empty"].write_bytes(b"")
        sent = [self.home / path for path, _ in bytecode.compiled(distributions.read(str(info)))]
        self.assertEqual(sent, [cached["current"], cached["hashed"]])

    def test_bytecode_is_no_part_of_a_digest(self) -> None:
        info = install(self.home / "site", "app")
        with mock.patch.object(package_source, "memos", return_value=str(self.home)):
            plain = package_source.file_set(distributions.read(str(info)))
            name = compile_as(self.home / "site" / "app" / "__init__.py", "").relative_to(self.home / "site")
            files = package_source.file_set(distributions.read(str(info)))
        self.assertEqual(files.contents, plain.contents)
        self.assertIn(str(name), [file.path for file, _ in filesets.decode(filesets.encode([files]))])


class TestConcurrently(unittest.TestCase):
    def test_calls_overlap_and_results_keep_their_order(self) -> None:
        both = threading.Barrier(2, timeout=60)

        def meet(item: int) -> int:
            both.wait()
            return -item

        self.assertEqual(list(concurrently(meet, range(10))), [-item for item in range(10)])

    def test_no_call_starts_after_a_failure(self) -> None:
        started = []

        def fail(item: int) -> None:
            started.append(item)
            raise KeyboardInterrupt

        with mock.patch.object(threading.Thread, "start", side_effect=RuntimeError):  # the calls then run in turn
            self.assertRaises(KeyboardInterrupt, list, concurrently(fail, range(10)))
        self.assertEqual(started, [0])

    def test_exit_reaches_the_caller(self) -> None:
        self.assertRaises(SystemExit, list, concurrently(sys.exit, [1, 2]))


class TestTags(unittest.TestCase):
    def test_supports(self) -> None:
        linux = Platform("cp313", "cp313", "glibc", (2, 28), "x86_64")
        old, arm = linux._replace(release=(2, 17)), linux._replace(arch="aarch64")
        musl, threaded = linux._replace(system="musl", release=()), linux._replace(abi="cp313t")
        mac = linux._replace(system="macOS", release=(13, 1), arch="arm64")
        everywhere = [linux, old, arm, musl, threaded, mac]
        for tags, workers in {
            "py2.py3-none-any": everywhere,
            "cp313-cp313-manylinux_2_28_x86_64": [linux],
            "cp313-cp313-manylinux_2_28_x86_64.manylinux2014_x86_64": [linux, old],
            "cp313-cp313t-manylinux1_x86_64": [threaded],
            "cp39-abi3-manylinux_2_5_x86_64 cp39-abi3-manylinux2014_aarch64": [linux, old, arm],
            "cp313-abi3t-manylinux_2_28_x86_64": [threaded],
            "cp313-abi3.abi3t-manylinux_2_28_x86_64": [linux, threaded],
            "py3-none-musllinux_1_2_x86_64": [musl],
            "cp313-cp313-linux_x86_64": [linux],
            "cp313-cp313-macosx_10_9_universal2": [mac],
            "cp313-cp313-macosx_14_0_arm64 cp312-cp312-any cp313-cp313-win_amd64 nonsense": [],
        }.items():
            with self.subTest(tags):
                self.assertEqual([w for w in everywhere if wheel_tags.supports(w, linux, tags.split())], workers)

    @unittest.skipUnless(sys.platform == "linux", "macOS has many more tags for universal builds")
    def test_this_platform_agrees_with_packaging(self) -> None:
        here, accepted = wheel_tags.current(), set(map(str, packaging.tags.sys_tags()))
        systems = [f"manylinux_2_{minor}" for minor in range(17, 60)] + [
            "manylinux2014",
            "musllinux_1_2",
            "macosx_11_0",
        ]
        abis = here.abi, "abi3", "abi3t", "none", "cp27mu"
        others = itertools.product(abis, systems, ("x86_64", "aarch64", "s390x"))
        for tag in accepted | {f"{here.interpreter}-{abi}-{system}_{arch}" for abi, system, arch in others}:
            with self.subTest(tag):
                self.assertEqual(wheel_tags.supports(here, here, [tag]), tag in accepted)

    def test_this_platform_supports_its_own_wheels(self) -> None:
        numpy, here = distributions.read(distributions.find(sys.path)["numpy"]), wheel_tags.current()
        self.assertFalse(wheel_tags.is_pure(numpy.tags))
        self.assertTrue(wheel_tags.supports(here, here, numpy.tags), f"{here}: {numpy.tags}")


if __name__ == "__main__":
    unittest.main()
