"""Installed packages reach workers. The program and the workers have separate virtual environments."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import textwrap
import unittest
from pathlib import Path

import joblib
import machines
from fake_packages import compile_as, create_environment, install
from isolated import ProgramTest
from standin import StandIn
from standin_cache import FakeCache

import meshnode

FOREIGN = "cp{0}{1}-cp{0}{1}-manylinux_2_17_nosucharch".format(*sys.version_info)


class TestPackages(ProgramTest):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.create_caller(Path(directory.name))
        self.node = create_environment(self.home / "node")
        standin = self.standin = StandIn(slots=2)
        standin.cache = FakeCache(standin.folder)
        self.addCleanup(standin.close)
        standin.environment = {"PATH": f"{self.home}/node/bin:{os.environ['PATH']}", "PYTHONPATH": ""}
        self.node_folder = standin.folder

    def cached(self) -> list[str]:
        return sorted(self.standin.cache.labels.values())

    def test_workers_of_an_earlier_release_unpack_for_themselves(self) -> None:
        self.standin.cache = None
        install(self.caller, "app", requires=["base"])
        install(self.caller, "base", "2")
        self.assertEqual(self.run_program("run(versions, 'app', 'base')")[0], ["1.0 2"])

    def test_used_distributions_and_their_dependencies_travel_once(self) -> None:
        install(self.caller, "app", requires=["Base.Lib>=1", "unused; extra == 'all'", "absent; os_name == 'nt'"])
        install(self.caller, "base_lib")
        install(self.caller, "unused")
        output, errors = self.run_program("run(versions, 'app')")
        self.assertEqual((output, self.cached()), (["1.0"], ["app 1.0", "base-lib 1.0"]))
        self.assertRegex("\n".join(errors), r"\Ameshnode: sending app 1.0 to standin[^\n]*\Z")
        self.assertEqual(self.run_program("run(versions, 'app')"), (["1.0"], []))

        install(self.caller, "more", "3")
        output, errors = self.run_program("run(versions, 'app', 'more')")
        self.assertEqual(output, ["1.0 3"])
        self.assertIn("sending more 3 ", errors[0])

    def test_bytecode_travels(self) -> None:
        install(self.caller, "app")
        compile_as(self.caller / "app" / "__init__.py", "version = 'compiled'")
        self.assertEqual(self.run_program("run(versions, 'app')")[0], ["compiled"])

    def test_changes_are_noticed(self) -> None:
        install(self.caller, "app")
        install(self.node, "app")
        output, _ = self.run_program(f"""
            run(versions, "app")
            path = "{self.caller}/app/__init__.py"
            before = os.stat(path)
            with open(path, "w") as file:
                file.write("version = 'new'\\n")
            os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
            run(versions, "app")
        """)
        self.assertEqual((output, self.cached()), (["1.0", "new"], ["app 1.0"]))
        install(self.caller, "app", "2.0")
        self.assertEqual(self.run_program("run(versions, 'app')")[0], ["2.0"])

    def test_node_supplies_identical_and_other_packages(self) -> None:
        install(self.caller, "same")
        install(self.node, "same", metadata={"INSTALLER": "uv\n"})
        install(self.node, "other", "7")
        self.assertEqual(self.run_program("run(versions, 'same', 'other')"), (["1.0 7"], []))
        self.assertEqual(self.cached(), [])

    def test_every_interface(self) -> None:
        install(self.caller, "app", "2.0")
        install(self.node, "app", "1.0")
        for site in (self.caller, self.node):
            (site / "joblib").symlink_to(Path(joblib.__file__).parent)
        output, _ = self.run_program("""
            import joblib, meshnode.joblib

            def nested():
                sys.executable = "/nonexistent/python"
                with meshnode.Pool(1) as pool:
                    return pool.apply(versions, ("app",))

            for options in ({}, {"env": "node"}):
                run(versions, "app", **options)
                run(nested, **options)
                with meshnode.Executor(1, **options) as executor:
                    print(executor.submit(versions, "app").result())
                process = meshnode.Process(target=lambda: print(versions("app")), **options)
                process.start()
                process.join()
                with joblib.parallel_config("meshnode", **options):
                    print(*joblib.Parallel(2)([joblib.delayed(versions)("app")]))
        """)
        self.assertEqual(output, ["2.0"] * 5 + ["1.0"] * 5)

    def test_invalid_env(self) -> None:
        for create in (meshnode.Pool, meshnode.Executor, meshnode.Process):
            with self.subTest(create), self.assertRaisesRegex(ValueError, '"caller" or "node", not .venv.'):
                create(env="venv")

    def test_versions_are_never_mixed(self) -> None:
        install(self.caller, "app", "2.0")
        old = "version = '1.0'\n"
        install(self.node, "app", "1.0", {"app/__init__.py": old, "app/old.py": old, "app_old.py": old})
        output, errors = self.run_program("""
            run(versions, "app", "app.old")
            run(versions, "app", "app_old")
            run(versions, "app_old", "app")
        """)
        self.assertIn("No module named 'app.old'", output[0])
        self.assertIn("No module named 'app_old' in app 2.0", output[1])
        self.assertEqual(output[2], "1.0 1.0")
        self.assertIn("had already imported the node's copy", errors[-1])

    def test_wheel_for_another_platform(self) -> None:
        install(self.caller, "core", "2.0", tag=FOREIGN)
        install(self.caller, "app", "2.0", requires=["core==2.0"])
        output, _ = self.run_program("run(versions, 'core'); run(lambda: importlib.util.find_spec('core'))")
        self.assertRegex(output[0], f"^ModuleNotFoundError: .* on standin .*built for {FOREIGN}.*install it there")
        self.assertEqual(output[1], "None")

        install(self.node, "core", "1.0")
        install(self.node, "app", "1.0", requires=["core==1.0"])
        output, errors = self.run_program("run(versions, 'app', 'core'); run(versions, 'app', 'core')")
        self.assertEqual((output, self.cached()), (["1.0 1.0"] * 2, []))
        self.assertEqual(len(errors), 2, errors)
        self.assertIn("standin uses its own app 1.0 instead of this program's 2.0, because it must match", errors[0])
        self.assertIn(FOREIGN, errors[1])

    def test_conda_system_and_local_builds_come_from_the_node(self) -> None:
        install(self.caller, "by_conda", "2", metadata={"INSTALLER": "conda\n"})
        (install(self.caller, "by_system", "2") / "RECORD").unlink()
        install(self.caller, "by_gpu", "1+cu121")
        for name, version in (("by_conda", "1"), ("by_system", "1"), ("by_gpu", "1+cpu")):
            install(self.node, name, version)
        output, errors = self.run_program("for _ in 1, 2: run(versions, 'by_conda', 'by_system', 'by_gpu')")
        self.assertEqual((output, self.cached(), len(errors)), (["1 1 1+cpu"] * 2, [], 3))
        for line, reason in zip(errors, ("conda installed it", "system package", "its own build")):
            self.assertIn(reason, line)

    def test_distributions_that_share_a_package(self) -> None:
        for name in "abc":
            files = {f"space/{name}.py": f"version = '{name}'", f"plain/{name}.py": f"version = '{name}'"}
            for site in (self.caller, self.node) if name == "c" else (self.caller,):
                install(site, name, files={**files, "plain/__init__.py": ""})
        output, _ = self.run_program("run(versions, *(f'{p}.{m}' for p in ('space', 'plain') for m in 'abc'))")
        self.assertEqual((output, self.cached()), (["a b c a b c"], ["a 1.0", "b 1.0"]))

    def test_metadata_and_data_files(self) -> None:
        files = {"app/__init__.py": "version = '2.0'", "app/a, b.txt": "x" * (5 << 20), "../../../bin/app": ""}
        install(self.caller, "app", "2.0", files, metadata={"entry_points.txt": "[demo]\nplugin = app:version\n"})
        install(self.caller, "asked", "4")
        install(self.node, "app", "1.0")
        output, _ = self.run_program("""
            def inspect():
                import importlib.metadata, importlib.resources
                before = importlib.metadata.version("asked")
                assert importlib.metadata.files("asked")
                points = [p for d in importlib.metadata.distributions() for p in d.entry_points if p.group == "demo"]
                plugin = points[0].load()
                size = len((importlib.resources.files("app") / "a, b.txt").read_text())
                return before, plugin, importlib.metadata.version("app"), size, len(importlib.metadata.files("app"))
            run(inspect)
        """)
        self.assertEqual((output, self.cached()), ([str(("4", "2.0", "2.0", 5 << 20, 5))], ["app 2.0"]))

    def test_editable_install(self) -> None:
        source = self.home / "checkout" / "edited.py"
        source.parent.mkdir()
        source.write_text("import base, importlib.metadata as m\nversion = m.version('edited') + ' ' + base.version")
        hook = f"""
            import importlib.util, sys
            class Finder:
                def find_spec(name, path, target=None):
                    return importlib.util.spec_from_file_location(name, "{source}") if name == "edited" else None
            sys.meta_path.append(Finder)
        """
        files = {"edited_hook.py": textwrap.dedent(hook), "edited.pth": "import edited_hook\n"}
        install(self.caller, "edited", "5", files, metadata={"direct_url.json": '{"dir_info": {"editable": true}}'})
        install(self.caller, "base")
        install(self.node, "edited", "4")
        self.assertEqual(self.run_program("run(versions, 'edited')")[0], ["5 1.0"])

    def test_failed_copy_is_an_error_even_for_an_optional_import(self) -> None:
        install(self.caller, "app")
        self.standin.cache.failures.append("disk_full")
        output, _ = self.run_program("""
            def optional():
                try:
                    import app
                except ImportError:
                    return "skipped"
            run(optional)
            run(versions, "app")
        """)
        self.assertRegex(output[0], "^MeshError: cannot copy app 1.0 to standin: .*too full.*meshnode df")
        self.assertEqual(output[1], "1.0")


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class TestOnMesh(ProgramTest):
    def test_each_node_receives_a_package_once(self) -> None:
        with tempfile.TemporaryDirectory() as root, machines.mesh(Path(root)) as home:
            self.create_caller(home)
            self.node_folder = str(home / ".meshnode")
            install(self.caller, "travels")
            count = len(machines.WORKERS) * machines.SLOTS
            program = f"""
                def work(barrier):
                    barrier.wait()
                    return os.environ["MESHNODE_NODE"], versions("travels")

                from meshnode._files import transfer
                store, sent = transfer.Sender._store, []
                transfer.Sender._store = lambda *args: sent.append(args[-1]) or store(*args)
                with meshnode.Pool() as pool:
                    print(sorted(set(pool.map(work, [meshnode.Barrier({count})] * {count}, 1))))
                print(*sorted(set(sent)))
            """
            results = str([(name, "1.0") for name in machines.WORKERS])
            self.assertEqual(self.run_program(program)[0], [results, "box1 box2"])
            self.assertEqual(self.run_program(program), ([results, ""], []))

            env = [machines.BINARY, "--dir", f"{root}/box2/.meshnode", "env"]
            listed = json.loads(subprocess.check_output([*env, "ls", "--json"]))
            self.assertEqual([(entry["name"], entry["version"]) for entry in listed], [("travels", "1.0")])
            machines.wait(lambda: subprocess.run([*env, "rm", "travels"], capture_output=True).returncode == 0, [])
            self.assertEqual(self.run_program(program)[0], [results, "box2"])


if __name__ == "__main__":
    unittest.main()
