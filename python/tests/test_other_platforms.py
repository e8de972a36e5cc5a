"""Nodes that cannot run the program's packages or Python get a build from uv, or are left out."""

from __future__ import annotations

import json
import sys
import unittest
from pathlib import Path

import uv
from fake_packages import build_wheel, install
from isolated import MeshTest

from meshnode._packages import wheel_tags

FOREIGN = "cp{0}{1}-cp{0}{1}-macosx_11_0_nosucharch".format(*sys.version_info)
NATIVE = f"cp39-abi3-manylinux_2_17_{wheel_tags.current().arch}"


@unittest.skipUnless(wheel_tags.current().system == "glibc", "it needs glibc")
class TestOtherPlatforms(MeshTest):
    def setUp(self) -> None:
        super().setUp()
        install(self.caller, "core", "2.0", tag=FOREIGN, requires=["shared"])
        install(self.caller, "shared", "1.0")

    def install_uv(self) -> Path:
        """Gives the program a uv without an index, and returns the directory in which it finds wheels."""
        (self.caller / "uv.py").write_text(f"def find_uv_bin(): return {uv.find_uv_bin()!r}")
        wheels = self.project / "wheels"
        wheels.mkdir(parents=True)
        settings = f"offline = true\nno-index = true\nfind-links = [{json.dumps(str(wheels))}]\n"
        (self.project / "uv.toml").write_text(settings)
        return wheels

    def test_uv_supplies_the_same_version(self) -> None:
        wheels = self.install_uv()
        requires = ["shared", "driver; sys_platform == 'linux'", "absent; sys_platform == 'darwin'"]
        for version in ("2.0", "3.0"):
            build_wheel(wheels, "core", version, tag=NATIVE, requires=requires)
        build_wheel(wheels, "driver", "5.0")
        program = """
            def check(barrier):
                barrier.wait()
                return versions("core", "shared", "driver")
            with meshnode.Pool() as pool:
                print(*set(pool.map(check, [meshnode.Barrier(4)] * 4, 1)))
        """
        output, errors = self.run_program(program)
        self.assertEqual(output, ["2.0 1.0 5.0"])
        self.assertEqual(sum("downloading core 2.0" in line for line in errors), 1, errors)
        self.assertEqual(self.run_program(program), (output, []))

    def test_a_job_gets_the_same_version(self) -> None:
        build_wheel(self.install_uv(), "core", "2.0", tag=NATIVE, requires=["shared"])
        output, _ = self.run_program("print(*meshnode.submit(versions, ['core'], packages=['core']).results())")
        self.assertEqual(output, ["2.0"])

    def test_package_without_a_build_names_the_cause_and_the_remedy(self) -> None:
        for cause in ("uv, which could download a build for it, is not installed", "uv: error"):
            output, errors = self.run_program("os.environ['PATH'] = ''; run(versions, 'core')")
            self.assertRegex(output[0], f"^ModuleNotFoundError: .*built for {FOREIGN}.*{cause}.*install it there")
            self.assertEqual(sum("is left out" in line for line in errors), 1, errors)
            if not (self.caller / "uv.py").exists():
                self.install_uv()

    def test_node_without_a_build_is_left_out(self) -> None:
        output, errors = self.run_program("""
            def task(tried):
                node = os.environ["MESHNODE_NODE"]
                if node == "box2":  # it behaves as if it had the package
                    return tried.wait() and node
                tried.set()
                return versions("core")
            for _ in range(2):
                with meshnode.Pool() as pool:
                    print(*set(pool.map(task, [meshnode.Event()] * 20, 1)))
        """)
        warnings = [line for line in errors if "sending" not in line]
        self.assertEqual((output, len(warnings)), (["box2"] * 2, 1), errors)
        self.assertRegex(warnings[0], "warning: box1 is left out: core 2.0 cannot be copied.*install it there")


if __name__ == "__main__":
    unittest.main()
