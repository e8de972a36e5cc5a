"""Directories of the shared tree inside commands and workers, on nodes that share no disk.

MESHNODE_TEST_LONG=1 adds more nodes and the slow cases.
"""

from __future__ import annotations

import contextlib
import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import textwrap
import unittest
from pathlib import Path
from typing import Any, ClassVar

import machines

import meshnode
from meshnode._client import api, placement

_NOBODY = 65534
_LONG = bool(os.environ.get("MESHNODE_TEST_LONG"))
_slow = unittest.skipUnless(_LONG, "MESHNODE_TEST_LONG is not set")

# Each machine's user, the mode of its /dev/fuse, and its flags.
_MACHINES = {
    "laptop": (0, "600", []),
    "boxed": (_NOBODY, "666", ["--sandbox", "--task-disk", "64MiB"]),
    "open": (_NOBODY, "666", ["--allow-exec", "--task-disk", "64MiB"]),
    "root": (0, "600", ["--allow-exec", "--task-disk", "64MiB"]),
    "closed": (_NOBODY, "600", ["--allow-exec"]),
    "guest": (0, "600", []),
    "full1": (0, "600", ["--sandbox", "--store-quota", "16MiB"]),
    "full2": (0, "600", ["--sandbox", "--store-quota", "16MiB"]),
    "full3": (0, "600", ["--sandbox", "--store-quota", "16MiB"]),
    "full4": (0, "600", ["--sandbox", "--store-quota", "16MiB"]),
    "worker": (0, "600", ["--sandbox"]),
}
_KINDS = ("boxed", "open", "root") if _LONG else ("boxed", "open")

_PATH = f"{os.path.dirname(os.path.realpath(sys.executable))}:/usr/sbin:/usr/bin:/sbin:/bin"

# Runs in a new mount namespace. It hides the other machines, and replaces /dev/fuse with a node of its own.
_BOOT = """
user=$1 mode=$2; shift 2
for other in "$HOME"/../*/; do [ "$other" -ef "$HOME" ] || mount -t tmpfs none "$other"; done
mount -t tmpfs none /dev/shm
mknod -m "$mode" /dev/shm/fuse c 10 229
mount --bind /dev/shm/fuse /dev/fuse
exec setpriv --reuid "$user" --regid "$user" --clear-groups "$@"
"""

_HELPERS = """
import atexit, ctypes, errno, mmap, os, subprocess, sys, time

def keep_open(path, data):
    os.write(os.open(path, os.O_WRONLY | os.O_CREAT), data)

def keep_mapped(path, data):  # unlike the module mmap, it leaves no descriptor
    c_mmap = ctypes.CDLL(None).mmap
    c_mmap.restype = ctypes.c_void_p
    c_mmap.argtypes = ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int, ctypes.c_int, ctypes.c_int, ctypes.c_long
    with open(path, "w+b") as file:
        file.truncate(len(data))
        address = c_mmap(None, len(data), mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, file.fileno(), 0)
    ctypes.memmove(address, data, len(data))

def overfill_open():
    keep_open("/out/open", os.urandom(20_000_000))

def overfill_mapped():  # each file is first saved with zeros, which must fit
    for number in range(20):
        keep_mapped(f"/out/mapped{number}", os.urandom(1_000_000))

def wait_for(path):
    for _ in range(3000):
        if os.path.exists(path):
            return
        time.sleep(0.02)
    raise TimeoutError(path)
"""


class TestKeyword(unittest.TestCase):
    def test_valid(self) -> None:
        read_only = {"path": "/a:1", "target": "/b", "writable": False}
        self.assertEqual(placement.check(mounts=[]), {})
        self.assertEqual(placement.check(mounts="mesh://a:1/:/b/"), {"mounts": [read_only]})
        self.assertEqual(
            placement.check(mounts=("mesh:/a:1:/b:ro", "mesh:/:/c:rw"), require="ssd"),
            {"mounts": [read_only, {"path": "/", "target": "/c", "writable": True}], "labels": ["ssd"]},
        )

    def test_invalid(self) -> None:
        values: list[Any] = ["/a:/b", ["mesh:/a"], ["mesh:/a:b"], ["mesh:/a:/b:w"], {"mesh:/a": "/b"}, [1], 1]
        for value in values:
            with self.subTest(value), self.assertRaisesRegex((TypeError, ValueError), "^mounts must"):
                meshnode.Pool(mounts=value)


@unittest.skipUnless(machines.BINARY, "set MESHNODE_BIN")
@unittest.skipUnless(sys.platform == "linux" and os.geteuid() == 0, "only root can make a device node")
class TestMounts(unittest.TestCase):
    root: ClassVar[Path]
    nodes: ClassVar[dict[str, subprocess.Popen[bytes]]]

    @classmethod
    def setUpClass(cls) -> None:
        cls.root = Path(tempfile.mkdtemp())
        cls.addClassCleanup(shutil.rmtree, cls.root)
        cls.root.chmod(0o755)
        shutil.copy(machines.BINARY, cls.root / "meshnode")  # where every user can run it
        cls.nodes = {}
        for name, (user, _, _) in _MACHINES.items():
            (cls.root / name).mkdir()
            os.chown(cls.root / name, user, user)
        cls.start("laptop", joins=False)
        for name in _KINDS:
            cls.start(name)
        source = cls.root / "laptop" / "source"
        (source / "data" / "sub").mkdir(parents=True)
        (source / "data" / "a").write_text("inside\n")
        (source / "data" / "relative").symlink_to("../secret")
        (source / "data" / "absolute").symlink_to("/tree/secret")
        shutil.copy("/bin/echo", source / "data" / "echo")
        cls.must("fs", "put", "source", "/tree")
        (source / "secret").write_text("outside\n")
        cls.must("fs", "put", "source/secret", "/tree/secret")  # a folder is put without such a name

    @classmethod
    def start(cls, name: str, *invitation: str, joins: bool = True) -> None:
        user, mode, flags = _MACHINES[name]
        home = cls.root / name
        command = ["unshare", "--mount", "sh", "-ec", _BOOT, "sh", str(user), mode, str(cls.root / "meshnode"), "start"]
        command += ["--name", name, "--slots", "2", "--listen", "/ip4/127.0.0.1/tcp/0", "--stop-timeout", "0", *flags]
        if joins and name not in cls.nodes:
            command += ["--join", cls.must("invite", *invitation).split()[-1]]
        with (home / "log").open("ab") as log:
            node = subprocess.Popen(
                command,
                env={"PATH": _PATH, "HOME": str(home), "MESHNODE_NO_BATTERY": "1"},
                cwd=home,
                stdout=log,
                stderr=log,
            )
        cls.addClassCleanup(node.wait)
        cls.addClassCleanup(node.terminate)
        cls.nodes[name] = node

        def meets() -> bool:
            peers = json.loads(cls.ask("peer", "ls", "--json", on="laptop" if joins else name).stdout or "[]")
            is_alive = any(peer["name"] == name and peer["state"] == "alive" for peer in peers)
            return is_alive and cls.ask("status", on=name).returncode == 0

        machines.wait(meets, [home])

    @classmethod
    def ask(cls, *args: str, on: str = "laptop", cwd: Path | None = None) -> subprocess.CompletedProcess[str]:
        home = cls.root / on
        command = [machines.BINARY, "--dir", str(home / ".meshnode"), *args]
        return subprocess.run(
            command, cwd=cwd or home, input="", capture_output=True, text=True, timeout=machines.LIMIT
        )

    @classmethod
    def must(cls, *args: str, on: str = "laptop", cwd: Path | None = None) -> str:
        done = cls.ask(*args, on=on, cwd=cwd)
        assert done.returncode == 0, f"{args}: {done.stdout}{done.stderr}"
        return done.stdout

    def directory(self, name: str) -> str:
        """Makes a directory in the tree, and returns the option that mounts it writable at /out."""
        self.must("fs", "mkdir", "/" + name)
        return f"--mount=mesh:/{name}:/out:rw"

    def shell(self, node: str, script: str, *flags: str) -> str:
        return self.must("submit", "--wait", f"--require=node={node}", *flags, "--", "sh", "-ec", script)

    def submit(self, node: str, script: str, *flags: str, on: str = "laptop") -> str:
        return self.must("submit", f"--require=node={node}", *flags, "--", "sh", "-c", script, on=on).split()[-1]

    def python(self, program: str, on: str = "laptop") -> subprocess.CompletedProcess[str]:
        home = self.root / on
        (home / "main.py").write_text("import meshnode" + _HELPERS + textwrap.dedent(program))
        package = os.path.dirname(os.path.dirname(meshnode.__file__))
        env = {**os.environ, "MESHNODE_DIR": str(home / ".meshnode"), "PYTHONPATH": package}
        return subprocess.run(
            [sys.executable, "main.py"], cwd=home, env=env, capture_output=True, text=True, timeout=machines.LIMIT
        )

    def wait_for(self, path: str) -> None:
        machines.wait(lambda: self.ask("fs", "cat", path).returncode == 0, [])

    def wait_until_released(self, node: str) -> None:
        """Waits until a node has neither a FUSE device nor spool files."""

        def released() -> bool:
            for descriptor in Path(f"/proc/{self.nodes[node].pid}/fd").iterdir():
                with contextlib.suppress(FileNotFoundError):
                    if descriptor.stat().st_rdev == os.makedev(10, 229):
                        return False
            return not any((self.root / node / ".meshnode").glob("tasks/scratch/*spool*"))

        machines.wait(released, [self.root / node])

    def test_running_tasks_see_each_others_files(self) -> None:
        mount = self.directory("talk")
        # A file appears empty first, because cp creates it exclusively and a shell closes a descriptor of it.
        wait = "for _ in $(seq 3000); do [ -s /out/{} ] && break; sleep 0.02; done"
        job = self.submit("boxed", f"echo ping >/out/ping; {wait.format('pong')}; cp /out/pong /out/heard", mount)
        script = f"{wait.format('ping')}; cat /out/ping; echo pong >/out/pong; {wait.format('heard')}; cat /out/heard"
        self.assertEqual(self.shell("open", script, mount), "ping\npong\n")
        self.assertRegex(self.must("job", "status", job), r"mount +mesh:/talk:/out:rw\n")
        status = json.loads(self.must("job", "status", "--json", job))
        self.assertEqual(status["require"]["mounts"], [{"path": "/talk", "target": "/out", "writable": True}])
        self.assertTrue(status["policy"]["no_backups"])

    def test_read_only_and_confined(self) -> None:
        script = """
            cat /in/a; /in/echo runs; ls /in | xargs
            for change in 'touch /in/new' 'tee -a /in/a' 'rm /in/a' 'mkdir /in/d' 'mv /in/a /in/b' 'chmod 600 /in/a'; do
                $change </dev/null 2>&1 | grep -q -e Read-only -e 'not permitted' || echo "allowed: $change"
            done
            for path in /in/../secret /in/sub/../../secret /in/relative /in/absolute; do
                if cat $path 2>/dev/null; then echo "reached: $path"; fi
            done
        """
        for node in _KINDS:
            with self.subTest(node):
                printed = self.shell(node, script, "--mount=mesh:/tree/data:/in")
                self.assertEqual(printed, "inside\nruns\na absolute echo relative sub\n")
                self.wait_until_released(node)
        self.assertEqual(self.must("fs", "cat", "/tree/data/a"), "inside\n")

    @_slow
    def test_writes(self) -> None:
        script = """
            mkdir /out/d; cp -a /in/echo /out/d/tool; chmod 700 /out/d/tool; mv /out/d /out/e; /out/e/tool runs
            flock /out/lock stat -c %a /out/e/tool
            truncate -s 100M /out/lock 2>&1 | grep -o 'No space'
            python3 -c 'import mmap, os
f = open("/out/mapped", "w+b"); f.truncate(4); m = mmap.mmap(f.fileno(), 4); f.close(); m[:] = b"mmap"; os._exit(0)'
            sh -c 'printf unclosed; touch started; exec sleep 600' >/out/background 2>/dev/null &
            until rm started 2>/dev/null; do sleep 0.01; done
        """
        for node in _KINDS:
            with self.subTest(node):
                mounts = self.directory(node), "--mount=mesh:/tree/data:/in"
                self.assertEqual(self.shell(node, script, *mounts), "runs\n700\nNo space\n")
                self.assertEqual(self.must("fs", "cat", f"/{node}/mapped"), "mmap")
                self.assertEqual(self.must("fs", "cat", f"/{node}/background"), "unclosed")
                self.wait_until_released(node)

    @_slow
    def test_nothing_is_lost_beside_a_missing_target(self) -> None:
        home = self.root / "open"
        (home / "existing").mkdir()
        os.chown(home / "existing", _NOBODY, _NOBODY)
        flags = "--require=node=open", f"--mount=mesh:/tree/data:{home}/in", "--in=source/secret"
        done = self.ask("run", *flags, f"--map=exec:cat >{home}/new")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("Read-only file system", done.stderr)
        self.must("run", *flags, f"--map=exec:cat - {home}/in/a >{home}/existing/new")
        self.assertEqual((home / "existing" / "new").read_text(), "outside\ninside\n")

    @_slow
    def test_each_and_run(self) -> None:
        mount = self.directory("each")
        self.must("each", mount, "echo {} >/out/{}", ":::", *"123456")
        for node in _KINDS:
            self.assertEqual(
                self.must("each", mount, "--nonall", "--on", node, "--tag=false", "cat /out/* | xargs"), "1 2 3 4 5 6\n"
            )
        self.assertEqual(self.must("run", mount, "--in", "source/secret", "--map", "exec:cat - /out/2"), "outside\n2\n")

    @_slow
    def test_mount_inside_a_project(self) -> None:
        project = self.root / "laptop" / "project"
        project.mkdir()
        for node in _KINDS:
            with self.subTest(node):
                flags = f"--require=node={node}", f"--mount=mesh:/tree/data:{project}/data"
                self.must("submit", "--wait", "--project", *flags, "--", "cp", "data/a", node, cwd=project)
                self.assertEqual((project / node).read_text(), "inside\n")
                self.assertFalse((project / "data").exists())

    @_slow
    def test_retry_and_shell(self) -> None:
        job = self.submit("boxed", "cat /out/ready", self.directory("retry"))
        self.assertNotEqual(self.ask("job", "wait", job).returncode, 0)
        self.assertIn("the task has mesh:/retry at /out", self.ask("job", "shell", job, "1", "--", "true").stderr)
        self.must("fs", "put", "source/secret", "/retry/ready")
        retried = self.must("job", "retry", "--wait", job).strip()
        self.assertEqual(self.must("job", "result", retried), "outside\n")

    @_slow
    def test_refusals(self) -> None:
        self.start("closed")
        mount = "--mount=mesh:/tree:/in"
        run = ["run", "--in", "source/secret", "--map", "exec:cat", mount]
        for args, reason in [
            (["submit", "--mount=mesh:/missing:/in", "--", "true"], "mesh:/missing, which does not exist"),
            (["submit", "--mount=mesh:/tree/secret:/in", "--", "true"], "not a directory"),
            (["submit", mount, "--require=node=closed", "--", "true"], "/dev/fuse"),
            (["each", mount + ":rw", "--speculate", "true", ":::", "1"], "cannot be combined with --speculate"),
            ([*run, "--memo", "--mode=strict"], "cannot be combined with --memo"),
            ([*run, "--verify=2"], "cannot be combined with --verify"),
        ]:
            with self.subTest(args):
                done = self.ask(*args)
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(reason, done.stderr)
        self.assertIn("chmod 666 /dev/fuse", self.ask("doctor", on="closed").stdout)
        self.assertIn("can run commands with --mount", self.ask("doctor", on="boxed").stdout)

    @_slow
    def test_node_without_the_role_to_write(self) -> None:
        self.start("worker", "--roles", "work")
        self.assertEqual(self.shell("worker", "cat /in/a", "--mount=mesh:/tree/data:/in"), "inside\n")
        done = self.ask("submit", "--require=node=worker", "--mount=mesh:/tree:/in:rw", "--", "true")
        self.assertIn("lacks the role submit", done.stderr)

    @_slow
    def test_removed_submitter(self) -> None:
        mount = self.directory("removed")
        self.start("guest")
        program = textwrap.dedent("""
            import os, time
            os.write(os.open("/out/lost", os.O_WRONLY | os.O_CREAT), b"text")
            open("/out/started", "w").close()
            try:
                while os.listdir("/out"):
                    time.sleep(0.02)
            except PermissionError:
                pass
        """)
        job = self.submit("boxed", f"exec python3 -c '{program}'", mount, on="guest")
        self.wait_for("/removed/started")
        self.must("member", "remove", "guest")
        done = self.ask("job", "wait", job)
        self.assertNotEqual(done.returncode, 0)
        self.assertRegex(done.stderr, "mesh:/removed/lost could not be saved: .*removed from the mesh")
        self.assertNotIn("lost", self.must("fs", "ls", "/removed"))

    @_slow
    def test_cancellation_and_a_killed_node(self) -> None:
        mount = self.directory("killed")
        script = "exec 9>>/out/lock; flock 9; echo $$ >/out/pid; mv /out/pid /out/{}; exec sleep 600"
        job = self.submit("boxed", script.format("first"), mount)
        self.wait_for("/killed/first")
        self.must("job", "cancel", job)
        self.wait_until_released("boxed")
        self.shell("open", "flock --nonblock /out/lock true", mount)

        job = self.submit("open", script.format("second"), mount)
        self.wait_for("/killed/second")
        process = Path("/proc", self.must("fs", "cat", "/killed/second").strip())
        self.assertTrue(process.exists())
        self.nodes["open"].send_signal(signal.SIGKILL)
        self.nodes["open"].wait()
        machines.wait(lambda: not process.exists(), [])
        self.must("job", "cancel", job)
        self.start("open")
        self.wait_until_released("open")

    @_slow
    def test_script_that_is_slow_to_stop(self) -> None:
        # The handler outlasts the time that a node gives its subprocess to read a message.
        script = "trap 'sleep 6; echo last >best; exit 0' TERM; touch /out/started; sleep 600 & wait"
        job = self.submit("boxed", script, self.directory("slow"), "--return=best", "--grace=20")
        self.wait_for("/slow/started")
        self.must("job", "cancel", job)
        self.ask("job", "result", job, "--files", "slow")
        self.assertEqual((self.root / "laptop" / "slow" / "best").read_text(), "last\n")

    def test_pools_and_jobs(self) -> None:
        self.directory("pool")
        done = self.python("""
            def talk(mine, theirs):
                with open(f"/out/{mine}", "w") as file:
                    file.write(os.environ["MESHNODE_NODE"])
                wait_for(f"/out/{theirs}")
                return read(f"/out/{theirs}")

            def read(path, mode="r"):
                try:
                    with open(path, mode) as file:
                        return file.read().strip()
                except OSError as error:
                    return errno.errorcode[error.errno]

            options = {"env": "node", "mounts": ["mesh:/pool:/out:rw", "mesh:/tree/data:/in"]}
            pool = meshnode.Pool(1, nodes="boxed", **options)
            with pool, meshnode.Executor(1, nodes="open", **options) as executor:
                second = executor.submit(talk, "b", "a")
                print(pool.apply(talk, ("a", "b")), second.result())
                cases = [("/in/a", "r"), ("/in/a", "r+"), ("/in/new", "w")]
                cases += [("/in/../secret", "r"), ("/in/relative", "r")]
                print(*pool.starmap(read, cases))
                print(*executor.map(read, *zip(*cases)))
            print(*meshnode.submit(read, ["/in/a", "/out/a"], **options).results())
        """)
        refusals = "inside EROFS EROFS ENOENT ENOENT\n"
        self.assertEqual((done.stdout, done.returncode), (f"open boxed\n{refusals * 2}inside boxed\n", 0), done.stderr)
        self.assertNotIn("warning", done.stderr)

    def start_full(self, name: str) -> None:
        """Starts a node with a small store. In a mesh, other nodes would take its files."""
        self.start(name, joins=False)
        self.must("fs", "mkdir", "/unsaved", on=name)

    @_slow
    def test_failed_save_fails_a_command(self) -> None:
        self.start_full("full1")
        script = "head -c 20000000 /dev/urandom >/out/large; exit 0"
        done = self.ask("submit", "--wait", "--mount=mesh:/unsaved:/out:rw", "--", "sh", "-c", script, on="full1")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("mesh:/unsaved/large could not be saved", done.stderr)

    @_slow
    def test_failed_save_fails_a_call(self) -> None:
        self.start_full("full2")
        program = """
            def write():
                open("/out/large", "wb").write(os.urandom(20_000_000))  # Python ignores the error of this close

            with meshnode.Pool(1, env="node", mounts="mesh:/unsaved:/out:rw") as pool:
                pool.apply(write)
        """
        done = self.python(program, on="full2")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("mesh:/unsaved/large could not be saved", done.stderr)

    def test_files_that_outlast_a_call_are_saved(self) -> None:
        self.directory("kept")
        done = self.python("""
            def write():
                keep_open("/out/open", b"open")
                keep_mapped("/out/mapped", b"mapped")
                atexit.register(keep_open, "/out/last", b"last")
                code = "import mmap; f = open('/out/child', 'w+b'); f.truncate(5); m = mmap.mmap(f.fileno(), 5)"
                command = [sys.executable, "-uc", code + "; m[:] = b'child'; print(); open(0).read()"]
                sys.child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
                sys.child.stdout.readline()

            def read(*names):
                for name in names:
                    command = [os.environ["MESHNODE_BIN"], "--dir", os.environ["MESHNODE_DIR"], "fs", "cat"]
                    print(subprocess.check_output([*command, "/kept/" + name], text=True))

            with meshnode.Executor(1, nodes="boxed", env="node", mounts="mesh:/kept:/out:rw") as executor:
                executor.submit(write).result()
                read("open", "mapped", "child")
            read("last")
        """)
        self.assertEqual((done.stdout, done.stderr, done.returncode), ("open\nmapped\nchild\nlast\n", "", 0))

    @_slow
    def test_failed_save_of_a_file_that_outlasts_a_call(self) -> None:
        self.start_full("full3")
        program = """
            def overfill_at_exit():
                atexit.register(keep_open, "/out/last", os.urandom(20_000_000))

            def overfill_in_child():
                code = "import os; os.write(os.open('/out/child', os.O_RDWR | os.O_CREAT), os.urandom(20_000_000))"
                command = [sys.executable, "-uc", code + "; print(); input()"]
                sys.child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
                sys.child.stdout.readline()

            with meshnode.Pool(1, env="node", mounts="mesh:/unsaved:/out:rw") as pool:
                pool.apply({})
                {}
        """
        for name, task, then in [
            ("open", "overfill_open", ""),
            ("child", "overfill_in_child", ""),
            ("last", "overfill_at_exit", "pool.close(); pool.join()"),
            ("mapped", "overfill_mapped", ""),
        ]:
            with self.subTest(name):
                done = self.python(program.format(task, then), on="full3")
                self.assertNotEqual(done.returncode, 0)
                self.assertRegex(done.stderr, rf"mesh:/unsaved/{name}\d* could not be saved")

    def resident(self, task: str, mount: str, node: str, on: str = "laptop") -> subprocess.CompletedProcess[str]:
        """Runs a job whose resident command runs a line of Python, reports success, and stays."""
        self.must("fs", "put", "--force", "../laptop/source/secret", "/input", on=on)
        steps = [_HELPERS, "os.read(0, 1)", task, r"os.write(1, b'\0\0\0\1E')", "time.sleep(600)"]
        spec = {
            "map": {"kind": "exec", "command": shlex.join(["python3", "-c", "\n".join(steps)]), "resident": True},
            "inputs": ["mesh:/input"],
            "require": placement.check(mounts=mount, nodes=node),
        }
        with api.at(str(self.root / on / ".meshnode")):
            return self.ask("job", "wait", api.finish("/v1/jobs", spec)["job"], on=on)

    @_slow
    def test_resident_command_is_done_once_its_files_are_saved(self) -> None:
        self.directory("resident")
        done = self.resident("keep_mapped('/out/mapped', b'text')", "mesh:/resident:/out:rw", "boxed")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(self.must("fs", "cat", "/resident/mapped"), "text")

        self.start_full("full4")
        done = self.resident("overfill_open()", "mesh:/unsaved:/out:rw", "full4", on="full4")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("mesh:/unsaved/open could not be saved", done.stderr)

    @_slow
    def test_mapped_file_that_exceeds_the_disk_limit(self) -> None:
        mount = self.directory("overflow")
        with (self.root / "laptop" / "large").open("wb") as file:
            file.truncate(65 << 20)
        self.must("fs", "put", "large", "/overflow/large")
        task = 'import mmap; f = open("/out/large", "r+b"); m = mmap.mmap(f.fileno(), 1); m[0] = 1'
        for done in (
            self.ask("submit", "--wait", "--require=node=boxed", mount, "--", "python3", "-c", task),
            self.resident(task, "mesh:/overflow:/out:rw", "boxed"),
        ):
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("the mapped file /overflow/large", done.stderr)

    @_slow
    def test_directory_is_moved_away(self) -> None:
        mounts = self.directory("moved"), "--mount=mesh:/tree:/in"
        script = "touch /out/started; until [ -e /in/go ]; do sleep 0.02; done; cat /out/started || echo gone"
        job = self.submit("boxed", script, *mounts)
        self.wait_for("/moved/started")
        self.must("fs", "mv", "/moved", "/elsewhere")
        self.must("fs", "mkdir", "/tree/go")
        self.must("job", "wait", job)
        self.assertEqual(self.must("job", "result", job), "gone\n")

    @_slow
    def test_command_does_not_start_without_its_mount(self) -> None:
        for node in "boxed", "open":
            with self.subTest(node):
                flags = f"--require=node={node}", "--mount=mesh:/tree:/etc/tree"
                done = self.ask("submit", "--wait", *flags, "--", "echo", "started")
                self.assertEqual(done.stdout, "")
                self.assertIn("nothing can be mounted at /etc/tree", done.stderr)
