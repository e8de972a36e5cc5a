"""Whatever is sent through a pipe arrives, or one side gets an exception."""

from __future__ import annotations

import contextlib
import io
import multiprocessing
import os
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from multiprocessing import reduction
from typing import Any

from test_pool import LIMIT
from test_synchronize import SharedObjectTest

import meshnode
from meshnode import Pipe, Process

LARGE = 30_000_000  # bytes, which a worker needs longer to forward than to exit


def send(connection: Any, value: object) -> None:
    connection.send(value)


def send_and_sleep(connection: Any) -> None:
    connection.send("started")
    time.sleep(LIMIT)


def start_child(forked: bool, target: Any, *args: Any) -> None:
    kind: Any = multiprocessing.get_context("fork").Process if forked else Process
    child = kind(target=target, args=args)
    child.start()
    child.join()


def send_later(connection: Any, go: Any) -> None:
    go.wait(LIMIT)
    connection.send("late")


def fork_and_close(connection: Any) -> None:
    """Closes its own end before its fork has used the inherited one."""
    context = multiprocessing.get_context("fork")
    go = context.Event()
    child = context.Process(target=send_later, args=(connection, go))
    child.start()
    connection.close()
    go.set()
    child.join()


def abandon_fork(connection: Any) -> None:
    """Exits while a fork could still send."""
    worker_exited, writer = os.pipe()
    if os.fork() == 0:
        os.close(writer)
        os.read(worker_exited, 1)
        os._exit(0)


def put_large(queue: Any) -> None:
    queue.put(bytes(LARGE))


def lend_pipe(connection: Any) -> None:
    first, second = Pipe()
    with first, second:
        connection.send(second)
        connection.recv()


def send_from_fork(connection: Any) -> int | None:
    child = multiprocessing.get_context("fork").Process(target=send, args=(connection, "lost"))
    child.start()
    child.join(LIMIT)
    return child.exitcode


def flood(connection: Any, count: int, size: int = 10_000) -> None:
    for i in range(count):
        connection.send((i, bytes(size)))


def send_descriptor(connection: Any) -> None:
    try:
        reduction.send_handle(connection, 0, 0)
    except OSError:
        connection.send("refused")


class TestPipes(SharedObjectTest):
    def receive(self, connection: Any) -> Any:
        self.assertTrue(connection.poll(LIMIT))
        return connection.recv()

    def test_slow_reader_gets_every_message(self) -> None:
        reader, writer = Pipe(False)
        process = self.start(flood, writer, 50)  # more than the pipe holds, but the sender can exit
        writer.close()
        process.join(LIMIT)
        self.assertEqual([self.receive(reader)[0] for _ in range(50)], list(range(50)))
        self.assertRaises(EOFError, self.receive, reader)

    def test_end_of_a_multiprocessing_pipe(self) -> None:
        ours, theirs = multiprocessing.Pipe()
        self.start(send, theirs, "hello")
        self.assertEqual(self.receive(ours), "hello")

    def test_method_of_an_end_as_the_target(self) -> None:
        reader, writer = Pipe(False)
        self.start(writer.send, "hello")
        writer.close()
        self.assertEqual(self.receive(reader), "hello")

    def test_descriptors_are_refused(self) -> None:
        ours, theirs = Pipe()
        self.start(send_descriptor, theirs)
        self.assertEqual(self.receive(ours), "refused")
        with self.assertRaisesRegex(RuntimeError, "cannot pass a file descriptor"):
            reduction.send_handle(ours, 0, 0)
        with self.assertRaisesRegex(RuntimeError, "cannot pass a file descriptor"):
            reduction.recv_handle(ours)
        with socket.socket() as unconnected:
            self.assertRaises(TypeError, ours.send, unconnected)

    def test_descriptors_pass_through_a_local_pipe(self) -> None:
        first, second = Pipe()
        with socket.socket() as unconnected, ThreadPoolExecutor(1) as sender:  # it may wait for an acknowledgment
            sender.submit(reduction.send_handle, first, unconnected.fileno(), 0)
            with socket.socket(fileno=reduction.recv_handle(second)) as copy:
                self.assertEqual(copy.family, unconnected.family)

    def test_reader_learns_that_a_writer_died_with_its_parent(self) -> None:
        for forked in (False, True):
            with self.subTest(forked=forked):
                reader, writer = Pipe(False)
                parent = self.start(start_child, forked, send_and_sleep, writer)
                self.assertEqual(self.receive(reader), "started")
                parent.kill()
                with self.assertRaisesRegex(ConnectionResetError, "its parent died"):
                    self.receive(reader)

    def test_grandchild_that_exits_is_no_error(self) -> None:
        for forked in (False, True):
            with self.subTest(forked=forked):
                reader, writer = Pipe(False)
                self.start(start_child, forked, send, writer, "done")
                writer.close()
                self.assertEqual(self.receive(reader), "done")
                self.assertRaises(EOFError, self.receive, reader)

    def test_fork_that_exits_right_after_a_large_message(self) -> None:
        reader, writer = Pipe(False)
        self.start(start_child, True, flood, writer, 1, LARGE)
        writer.close()
        self.assertEqual(len(self.receive(reader)[1]), LARGE)
        self.assertRaises(EOFError, self.receive, reader)

        queue = meshnode.Queue()
        self.start(start_child, True, put_large, queue).join(LIMIT)
        self.assertEqual(len(queue.get_nowait()), LARGE)

    def test_fork_keeps_an_end_that_its_parent_closes(self) -> None:
        for depth in (0, 1):
            with self.subTest(depth=depth):
                reader, writer = Pipe(False)
                self.start(*[start_child, True] * depth, fork_and_close, writer)
                writer.close()
                self.assertEqual(self.receive(reader), "late")
                self.assertRaises(EOFError, self.receive, reader)

    def test_reader_learns_that_a_fork_outlived_its_worker(self) -> None:
        reader, writer = Pipe(False)
        self.start(abandon_fork, writer)
        writer.close()
        with self.assertRaisesRegex(ConnectionResetError, "its parent died"):
            self.receive(reader)

    def test_send_fails_in_a_fork_that_has_no_link(self) -> None:
        ours, theirs = Pipe()
        self.start(lend_pipe, theirs)
        with self.receive(ours) as remote, contextlib.redirect_stderr(io.StringIO()):
            self.assertEqual(send_from_fork(remote), 1)
        ours.send("done")

    def test_maxlength(self) -> None:
        first, second = meshnode.Pipe()
        first.send_bytes(b"abc")
        first.send_bytes(b"abcd")
        self.assertEqual(second.recv_bytes(3), b"abc")
        self.assertRaises(OSError, second.recv_bytes, 3)
