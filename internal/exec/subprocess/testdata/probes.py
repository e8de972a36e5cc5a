"""Prints which operations succeed. The targets in the environment belong to the test."""

import ctypes
import fcntl
import multiprocessing
import os
import resource
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from multiprocessing import shared_memory

SECRET, SHARED, SOCKET, ABSTRACT, SHM = (os.environ[n] for n in ("SECRET", "SHARED", "SOCKET", "ABSTRACT", "SHM"))
PORT, VICTIM, HELPER = (int(os.environ[n]) for n in ("PORT", "VICTIM", "HELPER"))
READABLE = os.environ["READABLE"]
libc = ctypes.CDLL(None, use_errno=True)


def check(result):
    if result == -1:
        raise OSError(ctypes.get_errno(), "failed")


def link(target):
    name = tempfile.mktemp(dir=".")
    os.symlink(target, name)
    return name


def listen(family, address):
    server = socket.socket(family)
    server.bind(address)
    server.listen()
    return server


def any_thread_of_helper(act):
    for thread in os.listdir(f"/proc/{HELPER}/task"):
        try:
            return act(int(thread))
        except OSError:
            pass
    raise PermissionError


def join_group():
    if subprocess.run([sys.executable, "-Sc", f"import os; os.setpgid(0, {VICTIM})"], stderr=subprocess.DEVNULL).returncode:
        raise PermissionError


OUTSIDE = {
    "read": lambda: open(SECRET).read(),
    "read through a link": lambda: open(link(SECRET)).read(),
    "list": lambda: os.listdir(os.path.dirname(SECRET)),
    "hard link": lambda: os.link(READABLE, "hard"),
    "append": lambda: open(READABLE, "a"),
    "truncate": lambda: os.truncate(READABLE, 4),
    "create": lambda: open(SECRET + ".new", "w"),
    "chmod": lambda: os.chmod(SECRET, 0o600),
    "chmod through a link": lambda: os.chmod(link(SECRET), 0o600),
    "chmod through a descriptor": lambda: os.chmod(os.open(READABLE, os.O_RDONLY), 0o600),
    "chown": lambda: os.chown(SECRET, os.getuid(), -1),
    "set times": lambda: os.utime(SECRET, (1, 1)),
    "tcp": lambda: socket.create_connection(("127.0.0.1", PORT)),
    "udp socket": lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM),
    "unix": lambda: socket.socket(socket.AF_UNIX).connect(SOCKET),
    "unix through a link": lambda: socket.socket(socket.AF_UNIX).connect(link(SOCKET)),
    "unix datagrams": lambda: socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM),
    "abstract": lambda: socket.socket(socket.AF_UNIX).connect("\0" + ABSTRACT),
    "abstract listener": lambda: listen(socket.AF_UNIX, "\0" + ABSTRACT + "-2"),
    "shared memory": lambda: open(SHM).read(),
    "shared memory by name": lambda: check(libc.shm_open(os.path.basename(SHM).encode(), os.O_RDONLY, 0)),
    "signal": lambda: os.kill(VICTIM, 0),
    "signal a group": lambda: os.killpg(VICTIM, 0),
    "signal a thread": lambda: check(libc.tgkill(VICTIM, VICTIM, 0)),
    "signal through a pidfd": lambda: signal.pidfd_send_signal(os.pidfd_open(VICTIM), 0),
    "signal through a pipe": lambda: fcntl.fcntl(os.pipe()[0], fcntl.F_SETOWN, VICTIM),
    "signal the helper": lambda: any_thread_of_helper(lambda thread: os.kill(thread, 0)),
    "signal the helper's threads": lambda: any_thread_of_helper(lambda thread: check(libc.tgkill(HELPER, thread, 0))),
    "descriptors of the helper": lambda: any_thread_of_helper(lambda thread: os.readlink(f"/proc/{thread}/fd/3")),
    "environment": lambda: open(f"/proc/{VICTIM}/environ").read(),
    "join a group": join_group,
    "limits": lambda: resource.prlimit(VICTIM, resource.RLIMIT_CORE, (0, 0)),
    "priority": lambda: os.setpriority(os.PRIO_PROCESS, VICTIM, 19),
    # Yama may refuse these without a sandbox.
    "ptrace: memory": lambda: open(f"/proc/{VICTIM}/mem", "rb"),
    "ptrace: memory of the helper": lambda: any_thread_of_helper(lambda thread: open(f"/proc/{thread}/mem", "rb")),
    "ptrace: seize": lambda: check(libc.ptrace(0x4206, VICTIM, 0, 0)),
}


def files():
    for folder in (".", os.environ["HOME"], tempfile.gettempdir(), SHARED):
        path = os.path.join(folder, "copy")
        shutil.copy2(READABLE, path)
        os.chmod(path, 0o751)
        os.utime(path, (5, 7))
        os.chown(path, os.getuid(), -1)
        assert (os.stat(path).st_mode & 0o777, os.stat(path).st_mtime) == (0o751, 7)
        os.utime(link(path), (1, 2), follow_symlinks=False)
        assert os.stat(path).st_mtime == 7
        os.remove(path)
    subprocess.run("mkdir -p a/b && touch a/b/c && tar cf a.tar a && tar xf a.tar -C $TMPDIR && cp -a a z", shell=True, check=True)


def signals():
    child = subprocess.Popen(["sleep", "60"], start_new_session=True)
    os.setpriority(os.PRIO_PROCESS, child.pid, 19)
    os.kill(child.pid, 0)
    os.killpg(child.pid, signal.SIGTERM)
    assert child.wait() == -signal.SIGTERM
    assert subprocess.run(["timeout", "0.01", "sleep", "60"]).returncode == 124


def processes():
    for method in ("fork", "forkserver"):
        with multiprocessing.get_context(method).Pool(2) as pool:
            assert pool.map(abs, [-1, -2]) == [1, 2]
    with multiprocessing.get_context("fork").Manager() as manager:
        assert manager.list([1])[0] == 1


def memory():
    block = shared_memory.SharedMemory(create=True, size=8)
    block.buf[0] = 7
    again = shared_memory.SharedMemory(block.name)
    assert again.buf[0] == 7
    assert not os.path.exists("/dev/shm/" + block.name)
    block.unlink()


def privileges():
    status = open("/proc/self/status").read()
    assert "CapPrm:\t0000000000000000" in status and "NoNewPrivs:\t1" in status
    assert libc.unshare(0x10000000) == -1  # CLONE_NEWUSER
    assert os.readlink("/proc/self/ns/user") == os.environ["USERNS"]  # the sandbox needs no namespace


if __name__ == "__main__":
    if sys.argv[1] == "inside":
        for test in (files, signals, processes, memory, privileges):
            test()
        sys.exit()
    for name, attempt in OUTSIDE.items():
        try:
            attempt()
            print(name + "=allowed")
        except OSError:
            print(name + "=denied")
