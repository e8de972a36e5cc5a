"""Durable jobs on real nodes that cannot see each other's files. MESHNODE_BIN names the binary."""

from __future__ import annotations

import json
import os
import signal
import socket
import struct
import sys
import tempfile
import unittest
from pathlib import Path

import machines
from fake_packages import install
from isolated import MeshTest

from meshnode._client.connection import Connection
from meshnode._jobs.redaction import Secrets

FOREIGN = "cp{0}{1}-cp{0}{1}-manylinux_2_17_nosucharch".format(*sys.version_info)


class TestRedaction(unittest.TestCase):
    def test_only_the_colors_inside_a_secret_are_removed(self):
        secrets = Secrets(["admin", "admin:hunter2"])
        self.assertEqual(secrets.text("\x1b[1madmin:\x1b[31mhunter2\x1b[m!"), "\x1b[1m***\x1b[m!")

    def test_wrapped_secrets(self) -> None:
        secrets = Secrets(["hunter2", "correct horse", "1234", "SESAME"])
        for text, want in {
            "<hunt\ner2>": "<***>",
            "<h\r\n  unte\r\n  r2>": "<***>",
            "│ hunt \x1b[31m│\x1b[m\n│ er2 │": "│ *** │",
            repr("hunt\r\ner2"): "'***'",
            "correct\nhorse": "***",
            "hunt\n\n  \ner2": "***",
            repr("hunt\n\ner2"): "'***'",
            "E   hunt\nE   \nE     er2": "E   ***",
            "S\nESAME, S\nE   ESAME, SESAM\nE    |": "***, ***, ***    |",
            "hunt er2, hunt\ned, 12\n34": "hunt er2, hunt\ned, 12\n34",
        }.items():
            self.assertEqual(secrets.copy([text, text.encode()]), [want, want.encode()])

    def test_bytes_need_not_be_text(self):
        secrets = Secrets([os.fsdecode(b"hunter2\xc3")])
        self.assertEqual(secrets.copy([b"hunter2\xc3\xa9", bytearray(b"\xffhunter2\xc3")]), [b"***\xa9", b"\xff***"])


class TestJobs(MeshTest):
    def test_secrets(self) -> None:
        (self.home / "token").write_text("correct-horse")
        self.assertEqual(self.command("secret", "set", "TOKEN", "--file", str(self.home / "token")).stderr, "")
        output, _ = self.run_program("""
            def length(_):
                return len(os.environ["TOKEN"])

            class Refused(Exception):
                pass

            def leak(kind):
                import subprocess, threading
                token = os.environ["TOKEN"]
                if kind == 0: raise Refused("x" * 990 + token, {"key": token.encode()})
                if kind == 1: subprocess.run(["false", token], check=True)
                if kind == 2: raise ValueError(token, threading.Lock())
                if kind == 3: sys.exit(token)
                colored = token.replace("-", chr(27) + "[31m-")
                if kind == 4: raise Refused(colored, colored.encode())
                return token, threading.Lock()

            os.environ["TOKEN"] = "not the secret of the node"
            with meshnode.Pool(secrets=["TOKEN"]) as pool:
                print(set(pool.map(length, range(8))))
            job = meshnode.submit(leak, range(6), name="secrets", secrets=["TOKEN"])
            errors = job.results(return_exceptions=True)
            print(type(errors[0]) is Refused, errors[0].args[1], errors[1].cmd)
            print([error for error in errors if "correct" in f"{error} {error.__cause__}"])
            print(list(job.retry(length).results()))
        """)
        self.assertEqual(output, ["{13}", "True {'key': b'***'} ['false', '***']", "[]", "[13, 13, 13, 13, 13, 13]"])
        self.assertNotIn("correct", self.command("job", "result", "secrets").stdout)

    def test_a_thread_that_outlives_the_items_is_stopped_with_a_warning(self) -> None:
        output, _ = self.run_program("""
            import threading, time
            def work(x):
                threading.Thread(target=time.sleep, args=(1000,)).start()
                return x
            print(meshnode.submit(work, [1], name="lingers").results())
        """)
        self.assertEqual(output, ["[1]"])
        self.assertIn("its threads and exit handlers were stopped", self.command("job", "logs", "lingers").stdout)

    def test_a_failing_item_spares_the_others_of_its_task(self) -> None:
        output, _ = self.run_program("""
            import signal, threading, time

            def work(x):
                if x == "raise": raise KeyError(x)
                if x == "crash": os.kill(os.getpid(), signal.SIGSEGV)
                if x == "exit": sys.exit(3)
                if x == "_exit": os._exit(0)
                if x == "memory": kept = b"x" * (200 << 20); time.sleep(100)
                if x == "lock": return threading.Lock()
                if x == "damage": work.damaged = True
                elif hasattr(work, "damaged"): os.abort()
                print("saw", x)
                return x

            items = [0, "raise", "crash", (3,), "exit", "_exit", "memory", "lock", "damage", 9]
            job = meshnode.submit(work, items, name="faults", chunksize=10, memory="100MiB")
            for value in job.results(return_exceptions=True):
                print(repr(value))
            print(job.status(), sorted(job.errors()), job.items() == items)
            print("raise KeyError(x)" in str(job.errors()[1].__cause__))
            seen = []
            try:
                seen.extend(index for index, _ in job.as_completed())
            except meshnode.JobError as e:
                print(seen, str(e).splitlines()[0], repr(e.__cause__))
        """)
        wanted = [
            "0",
            r"KeyError\('raise'\)",
            "WorkerDiedError.*signal 11",
            r"\(3,\)",
            r"WorkerDiedError.*SystemExit\(3\)",
            "WorkerDiedError.*exited with status 0",
            "WorkerDiedError.*more than 100 MiB of memory: pass a larger",
            "MeshError.*_thread.lock.* cannot be pickled .*: return plain data",
            "'damage'",
            "9",
            r".*state='finished', total=10, succeeded=4, failed=6, unfinished=0.* \[1, 2, 4, 5, 6, 7\] True",
            "True",
            r"\[0, 3, 8, 9\] 6 of the 10 items of job 'faults' failed; item 1: KeyError: 'raise' KeyError",
        ]
        self.assertEqual(len(output), len(wanted), output)
        for line, pattern in zip(output, wanted):
            self.assertRegex(line, "^" + pattern)

        self.assertEqual(self.command("job", "wait", "faults").returncode, 1)
        self.assertRegex(self.command("job", "ls").stdout, r"faults +failed \(6 of 10 items\) +10/10")
        self.assertRegex(self.command("job", "logs", "faults").stdout, "saw 0\nitem 1 failed: Traceback")
        for flags in ((), ("--follow",), ("--json",)):
            self.assertNotIn("reporter:", self.command("job", "logs", "faults", *flags).stdout)
        result = self.command("job", "result", "faults")
        lines = [json.loads(line) for line in result.stdout.splitlines()]
        self.assertEqual((lines[0], lines[3]["repr"], result.returncode), ({"item": 0, "value": 0}, "(3,)", 1))
        self.assertIn("6 of 10 items failed", result.stderr)

    def test_packages_modules_and_files_travel(self) -> None:
        install(self.caller, "lazy", "2", requires=["base"])
        install(self.caller, "base", "3")
        install(self.caller, "dynamic", "4")
        (self.project / "own.py").write_text("def load():\n    import lazy\n    return lazy.version\n")
        (self.project / "in.txt").write_text("text")
        source = """
            def work(name):
                import own
                os.makedirs("out", exist_ok=True)
                with open("in.txt") as source, open(f"out/{{name}}", "w") as target:
                    target.write(source.read())
                return own.load(), versions(name), importlib.metadata.version(name)

            job = meshnode.submit(work, ["base", "dynamic"], files=["in.txt"], packages={})
            print(*job.results(return_exceptions=True), sep="\\n")
        """
        output, errors = self.run_program(source.format([]))
        self.assertEqual(output[0], "('2', '3', '3')")
        self.assertRegex(output[1], r"No module named 'dynamic' on box\d: .*pass packages=\['dynamic'\]")
        self.assertIn("sending lazy 2 and 1 more to the mesh", errors[0])
        self.assertEqual((self.project / "out" / "base").read_text(), "text")

        output, errors = self.run_program(source.format(["dynamic"]))
        self.assertEqual(output[1], "('2', '4', '4')")
        self.assertIn("sending dynamic 4 ", errors[0])  # the first transfer of this run

    def test_optional_dependencies_are_explained(self) -> None:
        install(self.caller, "optional")
        output, _ = self.run_program("""
            def work(name):
                try:
                    importlib.import_module(name)
                except ImportError:
                    raise ImportError("install the extra")

            print(meshnode.submit(work, ["optional"]).errors()[0])
        """)
        self.assertRegex(output[0], r"^install the extra .*pass packages=\['optional'\]")

    def test_unsuitable_nodes_are_left_out(self) -> None:
        install(self.caller, "native", tag=FOREIGN)
        output, _ = self.run_program("""
            def work(x):
                if x == "nowhere" or os.environ["MESHNODE_NODE"] == "box1":
                    import native
                return os.environ["MESHNODE_NODE"]

            print(set(meshnode.submit(work, range(6)).results()))
            job = meshnode.submit(work, ["nowhere"])
            print(" ".join(str(job.errors()[0]).split()))
            print(job.status().state)
        """)
        self.assertEqual(output[0], "{'box2'}")
        self.assertRegex(
            output[1], r"no node can run the job.* on node box\d: native 1.0 cannot be copied, because it is built for"
        )
        self.assertEqual(output[2], "failed")

    def test_results_arrive_early_and_survive_a_cancellation(self) -> None:
        output, _ = self.run_program("""
            import time

            job = meshnode.submit(lambda x: time.sleep(x) or 1 // x, [0.001, 0, 1000, 1000], name="slow")
            completed = job.as_completed(return_exceptions=True)
            print(sorted(next(completed)[0] for _ in range(2)), list(job.errors(wait=False)))
            try:
                job.results(timeout=0.1)
            except meshnode.TimeoutError as e:
                print(e)
            job.cancel()
            job = meshnode.attach(job.id)
            print(job.errors()[2], job.status().state)
            print(job.retry(lambda x: -x).results())
            job.cancel()

            empty = meshnode.submit(abs, [], name="slow")
            print(meshnode.attach("slow").id == empty.id, empty.results())
        """)
        self.assertEqual(
            output,
            [
                "[0, 1] [1]",
                "job 'slow' has not finished after 0.1 seconds; it continues",
                "the item has no result, because the job was cancelled cancelled",
                "[999.0, 0, -1000, -1000]",
                "True []",
            ],
        )

    def test_asking_for_results_does_not_hide_them_from_as_completed(self) -> None:
        output, _ = self.run_program(f"""
            import time

            def work(x):
                while x and not os.path.exists({str(self.root / "asked")!r}):
                    time.sleep(0.01)

            job = meshnode.submit(work, range(3))
            for index, _ in job.as_completed():
                open({str(self.root / "asked")!r}, "w").close()
                print(index, job.errors())
        """)
        self.assertEqual(sorted(output), ["0 {}", "1 {}", "2 {}"])

    def test_items_that_fill_the_mesh_can_use_pools(self) -> None:
        install(self.caller, "factor", "2")
        (self.project / "scale.py").write_text("import factor\nby = int(factor.version)")
        output, _ = self.run_program(f"""
            import time

            def double(x):
                import scale
                return scale.by * x

            def work(x):
                open(f"{self.root}/started-{{x}}", "w").close()
                while not all(os.path.exists(f"{self.root}/started-{{n}}") for n in range(2)):
                    time.sleep(0.01)
                with meshnode.Pool(2, maxtasksperchild=1) as pool:
                    return pool.map(double, [x, 5])

            print(meshnode.submit(work, range(2), cpus={machines.SLOTS}).results())
        """)
        self.assertEqual(output, ["[[0, 10], [2, 10]]"])

    def test_files_that_cannot_come_back_are_named(self) -> None:
        (self.project / "own.py").write_text("")
        _, errors = self.run_program("""
            def work(_):
                import own
                for path in ("kept", "../above", own.__file__ + ".out"):
                    open(path, "w").close()
                os.symlink("/etc/hosts", "link")

            meshnode.submit(work, [0]).results()
            assert os.path.exists("kept")
        """)
        self.assertRegex(errors[-1], r"are lost: \.\./above, /\S*/project/own.py.out, link\. ")

    def test_bad_input(self) -> None:
        output, _ = self.run_program("""
            import functools, threading

            def check(function, *args, **options):
                try:
                    function(*args, **options)
                except Exception as e:
                    print(f"{type(e).__name__}: {e}")

            check(meshnode.attach, "no such job")
            check(meshnode.submit, abs, [1, threading.Lock()])
            check(meshnode.submit, functools.partial(print, meshnode.Queue()), [1])
            check(meshnode.submit, [1], [1])
            check(meshnode.submit, lambda x: (yield), [1])
            os.mkdir("node")
            with open("node/identity.key", "wb") as file:
                file.write(b"\\x08\\x01\\x12\\x40" + bytes(64))
            check(meshnode.submit, abs, [1], files=["node"])
            check(meshnode.submit, abs, [1], name="a (retry 1)")
            check(meshnode.submit, abs, [1], packages=["absent"])
            check(meshnode.submit, abs, [1], cores=2)
            check(meshnode.submit, abs, [1], require="absent")
            os.environ["MESHNODE_DIR"] = os.getcwd()
            check(meshnode.submit, abs, [1])
        """)
        wanted = [
            "UnknownJobError: no job has the name or ID 'no such job': .*meshnode job ls",
            "TypeError: item 1 cannot be pickled",
            "TypeError: a job outlives this program",
            "TypeError: the function must be callable",
            "TypeError: the function must not be a generator: return a list",
            "ValueError: files must not include node/identity.key",
            "ValueError: name must not end like",
            "ValueError: packages names 'absent'",
            "TypeError: unexpected keyword argument 'cores'",
            "MeshError: .*node box1: it lacks the label",
            "NotRunningError: .*outlives this program: start it with meshnode start",
        ]
        self.assertEqual(len(output), len(wanted), output)
        for line, pattern in zip(output, wanted):
            self.assertRegex(line, "^" + pattern)


@unittest.skipUnless(hasattr(socket, "SO_PEERCRED"), "the test needs the process ID of a node")
class TestLostSubmitter(MeshTest):
    def test_another_machine_collects_and_retries(self) -> None:
        install(self.caller, "model", "7")
        gate = self.root / "gate"
        self.run_program(f"""
            import dataclasses, time

            @dataclasses.dataclass
            class Setting:
                rate: int

            def train(setting):
                while not os.path.exists({str(gate)!r}):
                    time.sleep(0.01)
                import model
                assert setting.rate % 2
                return Setting(setting.rate * int(model.version))

            meshnode.submit(train, map(Setting, range(6)), name="sweep")
        """)
        with Connection(self.node_folder).socket as node:
            pid = struct.unpack("3i", node.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]
        os.kill(pid, signal.SIGKILL)
        gate.touch()

        def run_on(name: str, source: str) -> tuple[list[str], list[str]]:
            self.node_folder = str(self.root / name / ".meshnode")
            self.create_caller(Path(tempfile.mkdtemp(dir=self.root / name)))
            return self.run_program(source)

        output, errors = run_on(
            "box1",
            """
            job = meshnode.attach("sweep")
            print(job.results(return_exceptions=True)[1::2], list(job.errors()))
            print(list(job.retry(lambda setting: 8 // setting.rate).errors()))
            """,
        )
        self.assertEqual(output, ["[Setting(rate=7), Setting(rate=21), Setting(rate=35)] [0, 2, 4]", "[0]"])
        self.assertRegex("".join(errors), r"the retry lacks packages that the previous attempt had \(model\)")
        output, _ = run_on(
            "box2",
            """
            job = meshnode.attach("sweep")
            print(job.status()[1:5])
            job.retry(lambda setting: "fixed").results()
            print(meshnode.attach("sweep (retry 1)").results())
            """,
        )
        merged = "['fixed', Setting(rate=7), 4, Setting(rate=21), 2, Setting(rate=35)]"
        self.assertEqual(output, ["(6, 5, 1, 0)", merged])
