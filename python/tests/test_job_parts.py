"""The parts of durable jobs that need no node."""

from __future__ import annotations

import base64
import contextlib
import io
import os
import socket
import sys
import tempfile
import types
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

import machines

from meshnode import jobs
from meshnode._client import api, release
from meshnode._files import file_return
from meshnode._files.file_receiver import Receiver
from meshnode._jobs import cipher, progress, records, submission, written
from meshnode.errors import MeshError, NotRunningError


class TestRecords(unittest.TestCase):
    def test_values_survive(self) -> None:
        shared: list[int] = []
        plain: list[Any] = [None, True, -0.0, 2**53, "é\n\u2028", {"a": [1, 2.5]}]
        pickled: list[Any] = [(1,), b"x", 2**53 + 1, float("inf"), {1: 2}, "\ud83d\ude00", [shared, shared], [0] * 5000]
        for value in plain + pickled:
            with self.subTest(ascii(value)[:40]):
                line = records.line({"item": 7, **records.Encoder().fields(value)})
                self.assertEqual((records.peek(line), line.count(b"\n")), ((7, False), 1))
                record = records.parse(line)
                self.assertEqual("value" in record, any(value is other for other in plain))
                self.assertEqual(ascii(records.Decoder().value(record)), ascii(value))

    def test_only_pickles_with_code_are_encrypted(self) -> None:
        key, word = cipher.new_key(), "made-up word"
        for value in (word, type(None), len), {Path(word)}:
            self.assertEqual(records.Decoder().value(records.Encoder(key).fields(value)), value)

        record = {"item": 7, **records.Encoder(key).fields([lambda: word])}
        self.assertNotIn(word.encode(), base64.b64decode(record["pickle"]))
        with self.assertRaisesRegex(records.SealedError, "item 7 has code"):
            records.Decoder().value(record)
        other = cipher.new_key()
        adopted = records.Encoder(other).adopt(records.line(record)[:-1], records.Decoder(lambda: key))
        self.assertEqual(records.Decoder(lambda: other).value(records.parse(adopted))[0](), word)

    def test_lines_span_pieces(self) -> None:
        self.assertEqual(list(api.lines([b"a", b"b\n\nc", b"", b"\nd"])), [b"ab", b"", b"c", b"d"])


class TestCipher(unittest.TestCase):
    def test_a_program_is_read_at_any_offset(self) -> None:
        content = bytes(200_000)
        with tempfile.TemporaryFile() as file:
            file.write(content)
            key = cipher.encrypt(file)
            file.flush()
            stream = cipher.read(file.fileno(), None, 0, len(content))
            for start, end in (0, 0), (1, 5), (65_535, 65_537), (70_000, 200_000):
                self.assertEqual(cipher.read(file.fileno(), key, start, end), content[start:end])
        pieces = [stream[at : at + 16] for at in range(0, len(stream), 16)]
        self.assertEqual(len(set(pieces)), len(pieces), "the key stream repeats")

    def test_pickles_share_no_key_stream(self) -> None:
        key = cipher.new_key()
        short, long = cipher.seal(key, bytes(100)), cipher.seal(key, bytes(101))
        self.assertEqual(short, cipher.seal(key, bytes(100)))
        self.assertNotIn(short[-100:-84], long)

    def test_another_key_or_any_change_is_refused(self) -> None:
        key = cipher.new_key()
        sealed = cipher.seal(key, b"pickle")
        self.assertEqual(cipher.unseal(key, sealed), b"pickle")
        self.assertRaises(ValueError, cipher.unseal, cipher.new_key(), sealed)
        for at in range(len(sealed)):
            self.assertRaises(ValueError, cipher.unseal, key, sealed[:at])
            self.assertRaises(ValueError, cipher.unseal, key, sealed[:at] + bytes([sealed[at] ^ 1]) + sealed[at + 1 :])


class TestSlowNode(unittest.TestCase):
    def setUp(self) -> None:
        patched = mock.patch.object(release, "check")  # these nodes answer only one request
        patched.start()
        self.addCleanup(patched.stop)

    @mock.patch.multiple(api, WARN_SECONDS=0, _IDLE_SECONDS=0.001, _FROZEN_SECONDS=0.05)
    def test_a_request_ends(self) -> None:
        ours, theirs = socket.socketpair()
        with ours, theirs, mock.patch.object(api, "answers", return_value=False):
            with contextlib.redirect_stderr(io.StringIO()), self.assertRaisesRegex(NotRunningError, "restart it"):
                list(api.request(ours, "/v1/status"))

    @mock.patch.object(api, "_IDLE_SECONDS", 0.001)
    def test_a_slow_node_gets_all_of_a_large_request(self) -> None:
        ours, theirs = socket.socketpair()
        received = bytearray()

        def read_a_little() -> None:  # only after a send has timed out
            with contextlib.suppress(BlockingIOError):
                received.extend(theirs.recv(1 << 20, socket.MSG_DONTWAIT))
            if received.endswith(b'x"}'):
                theirs.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")

        with theirs:
            self.assertEqual(list(api.request(ours, "/v1/jobs", {"name": "x" * (4 << 20)}, read_a_little)), [b"{}"])
        self.assertGreater(len(received), 4 << 20)

    @mock.patch.object(api, "_IDLE_SECONDS", 0.001)
    def test_a_timeout_ends_a_request(self) -> None:
        ours, theirs = socket.socketpair()
        with ours, theirs, self.assertRaisesRegex(TimeoutError, "/v1/cache/key"):
            list(api.Exchange(ours, timeout=0.01).request("GET", "/v1/cache/key?function=f", ()))

    def test_a_refusal_arrives_although_the_body_is_not_read(self) -> None:
        ours, theirs = socket.socketpair()
        with theirs:
            theirs.sendall(b'HTTP/1.1 403 Forbidden\r\nContent-Length: 14\r\n\r\n{"error":"no"}')
        with ours, self.assertRaisesRegex(api.NodeError, "^no$"):
            list(api.Exchange(ours).request("PUT", "/v1/cache/key", [bytes(4 << 20)]))


class TestGrouping(unittest.TestCase):
    def test_sizes_of_tasks(self) -> None:
        for count, slots, chunksize, tasks in [
            (6, 6, None, 6),
            (200_000, 2, None, 200),
            (5000, 100, None, 800),
            (10, 2, 4, 3),
            (0, 2, None, 1),
        ]:
            with self.subTest(count):
                bounds = submission._bounds(count, slots, chunksize)
                sizes = [end - start for start, end in zip(bounds, bounds[1:])]
                self.assertEqual(sizes, [count // tasks + (i < count % tasks) for i in range(tasks)])
        with self.assertRaisesRegex(ValueError, "use a chunksize of 2"):
            submission._bounds(200_000, 2, 1)


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class TestWrittenFiles(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.base = Path(directory.name)
        self.root = self.base / "collector"
        self.root.mkdir()

    def output(self, path: str, data: bytes, modified: int) -> list[records.Record]:
        """Returns the records of a task that wrote one file."""
        home = Path(tempfile.mkdtemp(dir=self.base))
        (home / "unchanged").touch()
        sender = file_return.Sender(str(home))
        (home / "file").write_bytes(data)
        os.utime(home / "file", (modified, modified))
        return [{**records.parse(line), "file": path} for line in written.lines(sender)]

    def collect(self, *outputs: tuple[int, list[records.Record]]) -> str:
        receiver = Receiver(os.path.realpath(self.root), "job")
        with contextlib.redirect_stderr(io.StringIO()) as warnings:
            for attempt, output in outputs:
                reader = written.Reader(receiver, attempt)
                for record in output:
                    reader.read(record)
            receiver.warn()
        return warnings.getvalue()

    def test_large_file(self) -> None:
        data = os.urandom(2 * file_return._MAX_BYTES)
        self.assertEqual(self.collect((0, self.output("a/b", data, 1))), "")
        self.assertEqual([path.read_bytes() == data for path in (self.root / "a").iterdir()], [True])

    def test_files_stay_below_the_directory(self) -> None:
        for path in ("../escaped", str(self.base / "escaped")):
            self.assertIn(f"are lost: {path} (", self.collect((0, self.output(path, b"x", 1))))
        self.assertFalse((self.base / "escaped").exists())

    def test_older_files_are_backed_up(self) -> None:
        (self.root / "log").write_bytes(b"mine")
        os.utime(self.root / "log", (1, 1))
        self.assertIn("now .meshnode-backup", self.collect((0, self.output("log", b"appended", 2))))
        self.assertEqual(sorted(path.read_bytes() for path in self.root.rglob("log")), [b"appended", b"mine"])

    def test_unusable_names_do_not_withhold_the_rest(self) -> None:
        large = bytes(file_return._MAX_BYTES + 1)
        outputs = [(0, self.output(path, large, 1)) for path in ("a", "a/b", "c/d", "c", "e")]
        self.assertRegex(self.collect(*outputs), r"are lost: a/b \(.*\), c \(Is a directory")
        self.assertEqual(sorted(os.listdir(self.root)), ["a", "c", "e"])

    def test_unreadable_directory_does_not_withhold_the_rest(self) -> None:
        sender, listdir = file_return.Sender(str(self.root)), os.listdir
        (self.root / "closed").mkdir()
        (self.root / "file").touch()

        def denied(path: str) -> list[str]:
            if path.endswith("closed"):
                raise PermissionError(13, "Permission denied")
            return listdir(path)

        with mock.patch("os.listdir", denied):
            output = [records.parse(line) for line in written.lines(sender)]
        self.assertEqual([(line.get("file"), line.get("lost")) for line in output], [("file", None), (None, "closed")])

    def backups(self) -> list[bytes]:
        return sorted(path.read_bytes() for path in self.root.glob(".meshnode-backup/job/*"))

    def test_newest_version_gets_the_path_and_the_others_are_kept_once(self) -> None:
        outputs = [(0, self.output("f", b"%d" % time, time)) for time in (2, 3, 1)]
        self.assertIn("now .meshnode-backup/job/f", self.collect(*outputs))
        self.assertEqual(self.collect(*reversed(outputs)), "")
        self.assertEqual(((self.root / "f").read_bytes(), self.backups()), (b"3", [b"1", b"2"]))
        (self.root / "f").write_bytes(b"edited")
        self.assertIn("f is newer than the version that a task wrote", self.collect(*outputs))
        self.assertEqual(((self.root / "f").read_bytes(), self.backups()), (b"edited", [b"1", b"2", b"3"]))

    def test_retry_gets_the_path_whatever_the_clocks_say(self) -> None:
        outputs = (0, self.output("f", b"first", 2)), (1, self.output("f", b"retry", 1))
        self.assertIn("several tasks returned f", self.collect(*outputs))
        self.collect(*outputs)
        self.assertEqual(((self.root / "f").read_bytes(), self.backups()[0]), (b"retry", b"first"))

    def test_lines_of_the_release(self) -> None:
        stored = [
            b'{"file":"bin/run","offset":0,"data":"dHJ1"}',
            b'{"file":"bin/run","offset":3,"data":"ZQ==","modified_ns":5000000000,"executable":true}',
            b'{"lost":"link"}',
        ]
        self.assertIn("are lost: link.", self.collect((0, [records.parse(line) for line in stored])))
        run = self.root / "bin" / "run"
        self.assertEqual((run.read_bytes(), run.stat().st_mtime, os.access(run, os.X_OK)), (b"true", 5, True))
        written_now = {"file": "f", "offset": 0, "data": "eA==", "modified_ns": 10**9, "executable": False}
        self.assertEqual(self.output("f", b"x", 1), [written_now])


class TestRetry(unittest.TestCase):
    def test_job_of_another_node_cannot_choose_files_outside_the_directory(self) -> None:
        with tempfile.TemporaryDirectory() as root, contextlib.ExitStack() as stack:
            stack.callback(os.chdir, os.getcwd())
            for name in ("private", "project"):
                os.mkdir(f"{root}/{name}")
            os.chdir(f"{root}/project")
            stack.enter_context(mock.patch.object(jobs.lookup, "later", return_value=[]))
            stack.enter_context(mock.patch.object(jobs, "_submitted_here", return_value=False))
            for path in ("../private", "../priv*", os.path.abspath("../private")):
                header = {"name": "job", "options": {"files": [path]}}
                attempt = mock.Mock(id="id", header=header, indexes=[0], outcomes={0: {"error": ""}})
                attempt.collect.return_value = [[0]]
                self.assertRaisesRegex(MeshError, "pass files", jobs.Job([attempt]).retry, abs)


@mock.patch.object(progress, "_DELAY_SECONDS", 0)
class TestProgress(unittest.TestCase):
    def test_terminal(self) -> None:
        with mock.patch.object(progress, "is_terminal", return_value=True):
            with contextlib.redirect_stderr(io.StringIO()) as terminal:
                line = progress.Progress("sweep", 2000)
                line.update(1500, 2, "")
                line.close()
        self.assertEqual(terminal.getvalue(), "\x1b[Ksweep: 1,500 of 2,000 items, 2 failed\r\x1b[K")

    def test_notebook(self) -> None:
        ipython = mock.Mock(get_ipython=lambda: types.SimpleNamespace(kernel=object()))
        with mock.patch.dict(sys.modules, IPython=ipython):
            bar = progress.Progress("<b>", 4)
        bar.update(1, 0, "")
        bar.update(4, 0, "")
        bar.close()
        ipython.display.display.assert_called_once()
        shown = ipython.display.display.return_value.update.call_args[0][0]["text/html"]
        self.assertEqual(shown, '<progress value="4" max="4"></progress> &lt;b&gt;: 4 of 4 items')
