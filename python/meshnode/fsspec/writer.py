"""A file that is open for writing. It appears whole when it is closed, or not at all."""

from __future__ import annotations

import contextlib
import errno
import io
import opcode
import os
import sys
import tempfile
import warnings
from collections.abc import Iterator
from types import FrameType
from typing import Any, NoReturn

from .._system.streams import read_pieces
from . import tree

# The most bytes that a writer keeps in memory.
_BUFFER = 1 << 20

# How often an append starts over because another writer changed the file first.
_APPEND_ATTEMPTS = 100

# The instruction that calls __exit__ when an exception leaves a with statement.
_WITH_EXCEPT_START = opcode.opmap.get("WITH_EXCEPT_START")


class Writer(io.BufferedIOBase):
    """Streams its data to the node.

    In a transaction, the data waits in a temporary file instead, so that any number of files can wait
    without a connection each. So does the data of an append, which may have to be sent again.
    """

    def __init__(self, fs: Any, path: str, mode: str, autocommit: bool, copies: int | None) -> None:
        self.fs, self.path, self.mode, self.autocommit = fs, path, mode, autocommit
        self._buffer = bytearray()
        self._upload: tree.Upload | None = None
        self._spool: str | None = None
        self._pending = False  # the data is neither published nor discarded
        self._failure: str | None = None
        self._process = os.getpid()
        self._handled = sys.exc_info()[1]  # an exception that is older than the file does not concern it
        old = self._current()
        self._position: int = old.get("size", 0) if mode == "ab" else 0
        self._info = {"path": path, "mode": old.get("mode", 0o644), "copies": copies or old.get("copies", 0)}
        self._pending = True

    def writable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._position

    def write(self, data: Any) -> int:
        if self.closed:
            raise ValueError("I/O operation on closed file.")
        if self._process != os.getpid():
            raise tree.error(errno.EBADF, self.path, "only the process that opened the file can write to it")
        self._check()
        view = memoryview(data)
        view = view.cast("B") if view.c_contiguous and view.nbytes else memoryview(view.tobytes())
        with self._discarding_on_error():
            if len(self._buffer) + len(view) <= _BUFFER:
                self._buffer += view
            else:
                self._drain(view)
        self._position += len(view)
        return len(view)

    def close(self) -> None:
        """Publishes the file, unless a transaction defers that or an exception is leaving a with statement."""
        if self.closed:
            return
        super().close()
        if sys.exc_info()[1] is not self._handled and _leaving_with():
            self.discard()
        elif self.autocommit:
            self.commit()
        elif self._pending:
            with self._discarding_on_error():
                self._drain()
        else:
            self._check()

    def commit(self) -> None:
        """Publishes the file, and returns once it is replicated."""
        super().close()
        self._check()
        if not self._pending or self._process != os.getpid():
            return
        with self._discarding_on_error():
            if self.mode == "ab":
                self._append()
            else:
                self._publish(self._upload or self._begin(), self._unsent())
        self._release()

    def discard(self) -> None:
        """Closes the file without publishing it."""
        super().close()
        self._failure = None
        self._release()

    def __exit__(self, kind: type[BaseException] | None, *details: Any) -> None:
        if kind is None:
            self.close()
        else:
            self.discard()

    def __del__(self) -> None:
        lost = self._pending and self._process == os.getpid()
        self.discard()
        if lost:  # nothing says that the data is complete
            text = f"{tree.url(self.path)} was not written, because it was never closed or committed"
            warnings.warn(text, RuntimeWarning, stacklevel=1)

    def __reduce__(self) -> NoReturn:
        raise TypeError(f"cannot pickle {self!r}: pass its path, or the result of fsspec.open, instead")

    def __repr__(self) -> str:
        return f"<{tree.url(self.path)}, open for writing>"

    def _current(self) -> tree.Entry:
        """Returns the file that the path has now, or {}. It fails if this writer cannot replace that."""
        entry = tree.lookup(self.path)
        if entry is None:
            return {}
        if self.mode == "xb":
            raise tree.error(errno.EEXIST, self.path)
        if entry["kind"] == "folder":
            raise tree.error(errno.EISDIR, self.path)
        if entry["kind"] != "file" and self.mode == "ab":
            raise tree.error(errno.EINVAL, self.path, "cannot append to a symbolic link: name its target")
        return entry if entry["kind"] == "file" else {}

    def _begin(self) -> tree.Upload:
        # The field "new" would let two writers of the same content both succeed.
        condition = {"base": {"strict": True}} if self.mode == "xb" else {}
        return tree.Upload({**self._info, **condition})

    def _drain(self, more: memoryview | bytes = b"") -> None:
        """Moves the buffer, and then more, out of memory."""
        if self.autocommit and self.mode != "ab":
            self._upload = self._upload or self._begin()
            self._upload.send(self._buffer)
            self._upload.send(more)
        else:
            if self._spool is None:
                descriptor, self._spool = tempfile.mkstemp(prefix="meshnode-write-")
                os.close(descriptor)
            with open(os.open(self._spool, os.O_WRONLY | os.O_APPEND), "wb") as spool:
                spool.writelines((self._buffer, more))
        self._buffer = bytearray()

    def _unsent(self) -> Iterator[bytes]:
        if self._spool is not None:
            yield from read_pieces(self._spool, _BUFFER)
        yield bytes(self._buffer)

    def _publish(self, upload: tree.Upload, *sources: Iterator[bytes]) -> None:
        with contextlib.closing(upload):
            for source in sources:
                for piece in source:
                    upload.send(piece)
            try:
                upload.finish()
            except tree.ChangedError:
                if self.mode == "xb":
                    raise tree.error(errno.EEXIST, self.path) from None
                raise

    def _append(self) -> None:
        """Writes the current content followed by the new data, if no other writer comes in between."""
        for _ in range(_APPEND_ATTEMPTS):
            old = self._current()
            base = {"strict": True, "cid": old["cid"]} if old else {"strict": True}
            existing = tree.pieces(old) if old else iter(())
            with contextlib.suppress(tree.ChangedError):
                return self._publish(tree.Upload({**self._info, "base": base}), existing, self._unsent())
        raise tree.ChangedError(f"{tree.url(self.path)} kept changing, so nothing was appended: use a file per writer")

    def _check(self) -> None:
        if self._failure is not None:
            raise tree.error(errno.EIO, self.path, f"the file was discarded after an earlier error ({self._failure})")

    @contextlib.contextmanager
    def _discarding_on_error(self) -> Iterator[None]:
        """Ensures that a file with a gap is never published, even if the caller ignores the error."""
        try:
            yield
        except BaseException as e:
            self._failure = str(e) or type(e).__name__
            self._release()
            raise

    def _release(self) -> None:
        self._pending, self._buffer, self._handled = False, bytearray(), None
        if self._upload is not None:
            self._upload.close()
        if self._spool is not None and self._process == os.getpid():
            with contextlib.suppress(FileNotFoundError):
                os.remove(self._spool)
        self._upload = self._spool = None


def _leaving_with() -> bool:
    """Reports whether an exception is leaving a with statement in this thread.

    Wrappers such as TextIOWrapper, GzipFile and fsspec.open call close without passing the exception
    on. sys.exc_info alone would also match a deliberate close in an except clause.
    """
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        if frame.f_code.co_code[frame.f_lasti] == _WITH_EXCEPT_START:
            return True
        frame = frame.f_back
    return False
