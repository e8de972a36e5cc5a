"""meshnode.spark on real nodes that cannot see each other's files. MESHNODE_BIN names the binary.

MESHNODE_TEST_LONG=1 runs all examples.
"""

from __future__ import annotations

import contextlib
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

import machines
import spark_inputs
from fake_packages import install
from isolated import ProgramTest

PRELUDE = """
            from operator import add
            from meshnode.spark import SparkConf, SparkContext, attach
            import time
"""


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class SparkTest(ProgramTest):
    def start_mesh(self, *flags: str) -> None:
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.node_folder = str(stack.enter_context(machines.mesh(self.root, flags)) / ".meshnode")
        self.create_caller(self.root / "laptop" / "user")
        (self.home / "project").mkdir()

    def command(self, *args: str) -> str:
        command = [machines.BINARY, "--dir", self.node_folder, *args]
        return subprocess.run(command, capture_output=True, text=True).stdout

    def check_example(self, name: str) -> None:
        source = (spark_inputs.EXAMPLES / f"{name}.py").read_text()
        output, _ = self.run_program(f"sys.argv[1:] = {spark_inputs.ARGUMENTS[name]}\n{source}")
        self.assertEqual(output, (spark_inputs.ANSWERS / f"{name}.txt").read_text().splitlines(), name)


class TestMesh(SparkTest):
    def test_examples_in_the_sandbox(self) -> None:
        self.start_mesh(*machines.sandboxed())
        spark_inputs.write(self.home / "project")
        for name in (
            spark_inputs.ARGUMENTS if os.environ.get("MESHNODE_TEST_LONG") else ("pagerank", "logs", "wordcount")
        ):
            self.check_example(name)
        self.check_shared_tree_and_packages()
        self.check_lost_files()

    def test_deaths(self) -> None:
        self.start_mesh("--allow-exec")  # a task kills its node
        self.check_jobs_outlive_their_driver()
        self.check_death_of_a_worker()

    def check_shared_tree_and_packages(self) -> None:
        install(self.caller, "shouting", "1.0")
        (self.home / "project" / "own.py").write_text("def double(x): return 2 * x")
        output, _ = self.run_program(f"""{PRELUDE}
            import own
            def tag(x):
                import shouting
                return f"{{own.double(x)}} {{shouting.version}}"

            sc = SparkContext()
            sc.range(4, numSlices=2).map(tag).saveAsTextFile("mesh://out/a[1]")
            sc.range(2, numSlices=1).saveAsTextFile("mesh://out/b", "org.apache.hadoop.io.compress.GzipCodec")
            print(sc.textFile("mesh://out/a[1],mesh:///out/b/*.gz").collect())
            print(sc.wholeTextFiles("mesh://out/a*/part-*1").collect())
        """)
        self.assertEqual(output[0], "['0 1.0', '2 1.0', '4 1.0', '6 1.0', '0', '1']")
        self.assertEqual(output[1], r"[('mesh://out/a[1]/part-00001', '4 1.0\n6 1.0\n')]")
        self.assertIn("_SUCCESS", self.command("ls", "/out/b"))

    def check_jobs_outlive_their_driver(self) -> None:
        self.run_program(f"""{PRELUDE}
            import threading
            from meshnode._client import api
            sc = SparkContext(appName="orphan")
            sc.range(9).map(lambda x: (x % 2, x)).cache().reduceByKey(add).sortByKey().submit("detached")
            threading.Thread(target=sc.range(4, numSlices=4).map(lambda x: time.sleep(0.3) or x).sum).start()
            while not any(job["name"] == "orphan" for job in api.call("/v1/jobs")):
                time.sleep(0.01)
            os._exit(0)
        """)
        output, _ = self.run_program(f"""{PRELUDE}
            print(attach("orphan").result(), attach("detached").result())
        """)
        self.assertEqual(output, ["6 [(0, 20), (1, 16)]"])

    def check_death_of_a_worker(self) -> None:
        output, _ = self.run_program(f"""{PRELUDE}
            sc = SparkContext()
            cached, mapped, died = sc.accumulator(0), sc.accumulator(0), sc.accumulator(0)

            def slowly(elements):
                time.sleep(0.05)  # so that both nodes get tasks
                return elements

            def fatal(elements):
                victim = {(self.root / "box2" / "pid").read_text()}
                if os.environ["MESHNODE_NODE"] == "box2":
                    os.kill(victim, 9)
                    time.sleep({machines.LIMIT})
                while os.path.exists(f"/proc/{{victim}}/exe"):  # so that box2 gets a task, however slow it is
                    time.sleep(0.01)
                died.add(1)
                return slowly(elements)

            numbers = sc.range(1000, numSlices=12).mapPartitions(slowly).map(lambda x: cached.add(1) or x).cache()
            pairs = numbers.mapPartitions(slowly).map(lambda x: mapped.add(1) or ((x % 50, None), x))
            print(pairs.reduceByKey(add).mapPartitions(fatal).values().sum(), numbers.sum())
            print(cached.value, mapped.value, died.value)
        """)
        self.assertEqual(output, ["499500 499500", "1000 1000 12"])
        machines.wait(lambda: self.command("peer", "ls").count("alive") == 2, [])

    def check_lost_files(self) -> None:
        _, errors = self.run_program(f"""{PRELUDE}
            import glob
            open("unsent", "w").close()
            def save(name):
                for path in (name, os.path.expanduser("~/" + name)):
                    open(path, "w").close()
            run(save, "pool")
            meshnode.submit(save, ["job"]).results()
            with SparkContext() as sc:
                sc.addFile("main.py")
                sc.parallelize(["a", "b"], 2).foreach(save)
                sc.parallelize(["unsent"]).foreach(os.path.exists)
            run(glob.glob, os.path.abspath("*"))  # Landlock alone shows the directory, but denies the listing
        """)
        lost = [line.partition("are lost: ")[2].partition(". ")[0] for line in errors if "are lost" in line]
        self.assertEqual(lost, ["~/pool", "~/job", "a, b, ~/a, ~/b"], errors)
        self.assertIn("did not find unsent, which was not sent: use addFile", errors[-2])
        self.assertRegex(errors[-1], r"did not find /\S*/project\S*, .* and use (that )?relative path")
