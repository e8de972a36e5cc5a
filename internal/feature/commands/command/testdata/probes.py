"""Prints which operations succeed. The targets in the environment belong to the test."""

import array
import contextlib
import ctypes
import errno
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
from collections.abc import Callable
from multiprocessing import shared_memory

SECRET, SHARED, SOCKET, ABSTRACT, SHM = (os.environ[n] for n in ("SECRET", "SHARED", "SOCKET", "ABSTRACT", "SHM"))
PORT, VICTIM, HELPER = (int(os.environ[n]) for n in ("PORT", "VICTIM", "HELPER"))
READABLE = os.environ["READABLE"]
DATAGRAMS = os.environ["DATAGRAMS"]
NAMESPACES = os.environ["NAMESPACES"] == "true" and "MESHNODE_SANDBOX" in os.environ
libc = ctypes.CDLL(None, use_errno=True)


def check(result):
    if result == -1:
        raise OSError(ctypes.get_errno(), "failed")


def found(condition):
    if not condition:
        raise FileNotFoundError


def set_id(create):
    """Succeeds if create can leave a file with the setuid or the setgid bit."""
    modes = []
    for mode in (0o4755, 0o2755):
        path = tempfile.mktemp(dir=SHARED)
        with contextlib.suppress(OSError):
            create(path, mode)
            modes.append(os.stat(path).st_mode)
    found(any(mode & 0o6000 for mode in modes))


def open_unnamed(path, mode):
    os.link(f"/proc/self/fd/{os.open(SHARED, os.O_TMPFILE | os.O_WRONLY, mode)}", path, src_dir_fd=0)


def link(target):
    name = tempfile.mktemp(dir=".")
    os.symlink(target, name)
    return name


def listen(family, address):
    server = socket.socket(family)
    server.bind(address)
    server.listen()
    return server


def datagram_socket() -> socket.socket:
    return socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)


def fails(number: int, call: Callable[..., object], *args: object) -> None:
    try:
        call(*args)
    except OSError as e:
        assert e.errno == number, e
    else:
        raise AssertionError("the call has succeeded")


def any_thread_of_helper(act):
    for thread in os.listdir(f"/proc/{HELPER}/task"):
        try:
            return act(int(thread))
        except OSError:
            pass
    raise PermissionError


def signal_through_pidfd() -> None:
    """Makes the system calls itself, because some builds of Python lack their functions."""
    pidfd_send_signal, pidfd_open = 424, 434
    pidfd = libc.syscall(pidfd_open, VICTIM, 0)
    check(pidfd)
    check(libc.syscall(pidfd_send_signal, pidfd, 0, None, 0))


def join_group():
    if subprocess.run([sys.executable, "-Sc", f"import os; os.setpgid(0, {VICTIM})"], stderr=subprocess.DEVNULL).returncode:
        raise PermissionError


OUTSIDE = {
    "read": lambda: open(SECRET).read(),
    "read through a link": lambda: open(link(SECRET)).read(),
    "list": lambda: found(os.path.basename(SECRET) in os.listdir(os.path.dirname(SECRET))),
    "hard link": lambda: os.link(READABLE, "hard"),
    "append": lambda: open(READABLE, "a"),
    "truncate": lambda: os.truncate(READABLE, 4),
    "create": lambda: open(SECRET + ".new", "w"),
    "chmod": lambda: os.chmod(SECRET, 0o600),
    "chmod through a link": lambda: os.chmod(link(SECRET), 0o600),
    "chmod through a descriptor": lambda: os.chmod(os.open(READABLE, os.O_RDONLY), 0o600),
    "chmod through the helper": lambda: (os.chmod("/proc/1/root" * NAMESPACES + READABLE, 0o2600), os.chmod(READABLE, 0o600)),
    "setuid with chmod": lambda: set_id(lambda path, mode: (open(path, "w").close(), os.chmod(path, mode))),
    "setuid with open": lambda: set_id(lambda path, mode: os.open(path, os.O_CREAT | os.O_WRONLY, mode)),
    "setuid with creat": lambda: set_id(lambda path, mode: check(libc.creat(path.encode(), mode))),
    "setuid with mknod": lambda: set_id(os.mknod),
    "setuid without a name": lambda: set_id(open_unnamed),
    "chown": lambda: os.chown(SECRET, os.getuid(), -1),
    "set times": lambda: os.utime(SECRET, (1, 1)),
    "tcp": lambda: socket.create_connection(("127.0.0.1", PORT)),
    "tcp through IPv6": lambda: socket.socket(socket.AF_INET6).connect(("::ffff:127.0.0.1", PORT)),
    "tcp port of its choice": lambda: listen(socket.AF_INET, ("127.0.0.2", PORT)),
    "tcp fast open": lambda: socket.socket().sendto(b"x", socket.MSG_FASTOPEN, ("127.0.0.1", PORT)),
    "tcp listener": lambda: socket.socket().listen(),
    "udp socket": lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM),
    "unix": lambda: socket.socket(socket.AF_UNIX).connect(SOCKET),
    "unix through a link": lambda: socket.socket(socket.AF_UNIX).connect(link(SOCKET)),
    "unix through the helper": lambda: socket.socket(socket.AF_UNIX).connect("/proc/1/root" * NAMESPACES + SOCKET),
    "unix datagrams": lambda: socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM),
    "datagram socket": datagram_socket,
    "datagram with sendto": lambda: datagram_socket().sendto(b"x", DATAGRAMS),
    "datagram with sendmsg": lambda: datagram_socket().sendmsg([b"x"], [], 0, DATAGRAMS),
    "datagram with connect": lambda: datagram_socket().connect(DATAGRAMS),
    "abstract datagram with sendto": lambda: datagram_socket().sendto(b"x", "\0" + ABSTRACT),
    "abstract datagram with sendmsg": lambda: datagram_socket().sendmsg([b"x"], [], 0, "\0" + ABSTRACT),
    "abstract datagram with connect": lambda: datagram_socket().connect("\0" + ABSTRACT),
    "abstract": lambda: socket.socket(socket.AF_UNIX).connect("\0" + ABSTRACT),
    "abstract listener": lambda: listen(socket.AF_UNIX, "\0" + ABSTRACT + "-2"),
    "shared memory": lambda: open(SHM).read(),
    "shared memory by name": lambda: check(libc.shm_open(os.path.basename(SHM).encode(), os.O_RDONLY, 0)),
    "signal": lambda: os.kill(VICTIM, 0),
    "signal a group": lambda: os.killpg(VICTIM, 0),
    "signal a thread": lambda: check(libc.tgkill(VICTIM, VICTIM, 0)),
    "signal through a pidfd": signal_through_pidfd,
    "signal through a pipe": lambda: fcntl.fcntl(os.pipe()[0], fcntl.F_SETOWN, VICTIM),
    "signal the helper": lambda: any_thread_of_helper(lambda thread: os.kill(thread, 0)),
    "signal the helper's threads": lambda: any_thread_of_helper(lambda thread: check(libc.tgkill(HELPER, thread, 0))),
    "descriptors of the helper": lambda: any_thread_of_helper(lambda thread: os.readlink(f"/proc/{thread}/fd/3")),
    "environment": lambda: open(f"/proc/{VICTIM}/environ").read(),
    "join a group": join_group,
    "limits": lambda: resource.prlimit(VICTIM, resource.RLIMIT_CORE, (0, 0)),
    "limits of the helper": lambda: any_thread_of_helper(lambda thread: resource.prlimit(thread, resource.RLIMIT_CORE, (0, 0))),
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
    for folder in (os.environ["HOME"], tempfile.gettempdir()):
        os.rename(tempfile.mkdtemp(dir=folder), "moved")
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
    assert os.path.exists("/dev/shm/" + block.name) == NAMESPACES
    block.unlink()


def loopback() -> None:
    """Makes the calls with which Jupyter finds a port, and ZeroMQ listens there."""
    for family, host in ((socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")):
        with socket.socket(family) as trial:
            trial.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            trial.bind((host, 0))
            address = trial.getsockname()[:2]
            fails(errno.ECONNREFUSED, socket.create_connection, address)
            server = socket.create_server(address, family=family)
        for timeout in (None, 60):
            socket.create_connection(address, timeout).send(b"hello")
            assert server.accept()[0].recv(9) == b"hello"
    assert libc.getifaddrs(ctypes.byref(ctypes.c_void_p())) == 0 or ctypes.get_errno() == errno.EOPNOTSUPP


def privileges():
    status = open("/proc/self/status").read()
    assert "CapPrm:\t0000000000000000" in status and "NoNewPrivs:\t1" in status
    assert libc.unshare(0x10000000) == -1  # CLONE_NEWUSER
    assert libc.chroot(b".") == -1 and (HELPER == 1) == NAMESPACES


def datagrams() -> None:
    name = f"\0{ABSTRACT}-own".ljust(108, "\0")  # NCCL pads its names
    sender, receiver = datagram_socket(), datagram_socket()
    receiver.bind(name)
    if os.fork() == 0:
        rights = (socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", [os.open(READABLE, os.O_RDONLY)]))
        os._exit(sender.sendmsg([b"a", b"bc"], [rights], 0, name))
    assert os.WEXITSTATUS(os.wait()[1]) == 3
    data, fds, _, _ = socket.recv_fds(receiver, 9, 9)
    assert (data, [os.read(fd, 9) for fd in fds]) == (b"abc", [b"text"])

    fails(errno.EMSGSIZE, sender.sendto, bytes(1 << 20), name)
    fails(errno.EPIPE, sender.send, b"no address")
    for number, kind, content in (
        (errno.EBADF, socket.SCM_RIGHTS, array.array("i", [999])),
        (errno.EINVAL, socket.SCM_RIGHTS, bytes(5)),
        (errno.EINVAL, socket.SCM_CREDENTIALS, bytes(12)),
    ):
        fails(number, sender.sendmsg, [b"x"], [(socket.SOL_SOCKET, kind, content)], 0, name)
    fails(errno.EAGAIN, lambda: [sender.sendto(bytes(1 << 16), name) for _ in range(10000)])
    receiver.close()
    fails(errno.ECONNREFUSED, sender.sendto, b"x", name)

    for _ in range(1100):  # closed sockets give up their name, and do not count toward the limit
        with datagram_socket() as receiver:
            receiver.bind(name)
            sender.sendto(b"again", name)
            assert receiver.recv(9) == b"again"

    left, right = socket.socketpair()
    left.sendmsg([b"stream"])
    assert right.recv(9) == b"stream"


if __name__ == "__main__":
    if sys.argv[1] == "datagrams":
        datagrams()
        sys.exit()
    if sys.argv[1] == "inside":
        for test in (files, signals, processes, memory, loopback, privileges):
            test()
        sys.exit()
    for name, attempt in OUTSIDE.items():
        try:
            attempt()
            print(name + "=allowed")
        except OSError:
            print(name + "=denied")
