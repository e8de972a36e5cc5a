"""The flag --python-env gives commands their packages on nodes that have only an interpreter."""

from __future__ import annotations

import contextlib
import functools
import importlib
import itertools
import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import machines
import uv
from fake_packages import build_wheel, compile_as, create_environment, install
from packaging.specifiers import Specifier

from meshnode import MeshError
from meshnode._jobs import requirements

SHOW = "python -c 'import app, base; print(app.version, base.version)'"
SCRIPT = """# /// script
# requires-python = "{python}"
#
# dependencies = ["app<2"]
# ///
import app, base
print(app.version, base.version)
"""


def write(path: Path, text: str) -> None:
    """Writes an executable file."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


class TestLayout(unittest.TestCase):
    def test_packages_are_where_each_build_looks(self) -> None:
        program = """if True:
            import site, sys, sysconfig
            sysconfig.get_config_vars()  # the file that has them is named for the real flags
            sys.abiflags, prefix = sys.argv[1:]
            from meshnode._jobs import command_tree
            from meshnode._packages.environments import Environment
            print(site.getsitepackages([prefix])[-1])
            print(f"{prefix}/{command_tree.SITE}")
            print(Environment(prefix, sys.executable, []).site)
        """
        if sys.version_info < (3, 13):
            self.skipTest("free-threaded builds are new in Python 3.13")
        for flags in ("", "t"):
            with self.subTest(flags), tempfile.TemporaryDirectory() as prefix:
                output = subprocess.check_output([sys.executable, "-c", program, flags, prefix], text=True)
                searched, *written = output.splitlines()
                self.assertTrue(searched.endswith(f"{sys.version_info.minor}{flags}/site-packages"), searched)
                self.assertEqual(written, [searched] * 2)


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class TestCommands(unittest.TestCase):
    laptop: Path

    @classmethod
    def setUpClass(cls) -> None:
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.laptop = stack.enter_context(machines.mesh(Path(stack.enter_context(tempfile.TemporaryDirectory()))))

    def setUp(self) -> None:
        self.home = Path(tempfile.mkdtemp(dir=self.laptop))
        self.site = create_environment(self.home / "venv")
        (self.home / "input").write_text("a\n")

    def run_command(self, *args: str, status: int = 0, cwd: str = "", **variables: str) -> tuple[str, str]:
        environment = {"HOME": str(self.home), "MESHNODE_DIR": str(self.laptop / ".meshnode"), "PATH": os.defpath}
        environment.update({"VIRTUAL_ENV": str(self.home / "venv"), **variables})
        command = [machines.BINARY, *args]
        done = subprocess.run(
            command, cwd=self.home / cwd, env=environment, capture_output=True, text=True, timeout=machines.LIMIT
        )
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout, done.stderr

    def test_editable_installs_and_sibling_modules(self) -> None:
        (self.home / "source" / "edited").mkdir(parents=True)
        (self.home / "source" / "edited" / "__init__.py").write_text("version = 5")
        editable = {"direct_url.json": '{"dir_info": {"editable": true}}'}
        install(self.site, "edited", files={"edited.pth": f"{self.home}/source\n"}, metadata=editable)
        (self.home / "helper.py").write_text("from edited import version")
        (self.home / "train.py").write_text("import helper; print(helper.version)")
        self.assertEqual(self.run_command("submit", "--wait", "--python-env", "active", "train.py")[0], "5\n")

    def test_python_starts_quietly(self) -> None:
        output, _ = self.run_command("each", "--python-env", "active", "python -c 'print({})' 2>&1", ":::", "1")
        self.assertEqual(output, "1\n")

    def test_active_environment(self) -> None:
        files = {"app/__init__.py": "version = '1.0'\ndef main(): print('tool', *__import__('sys').argv[1:])"}
        install(self.site, "app", files=files, metadata={"entry_points.txt": "[console_scripts]\ntool = app:main\n"})
        install(self.site, "base", files={"base.py": "version = 'from the source'"})
        compile_as(self.site / "base.py", "version = '3.0'")
        command = f"{SHOW}; python3 -c 'import app'; yes | head -n 1; tool"
        output, _ = self.run_command("each", "--python-env", "active", "-k", command, ":::", "a b", "c")
        self.assertEqual(output, "1.0 3.0\ny\ntool a b\n1.0 3.0\ny\ntool c\n")
        output, errors = self.run_command(
            "run", "--python-env", "venv", "--map", "exec:tool", "--in", "input", VIRTUAL_ENV=""
        )
        self.assertEqual(output, "tool\n")
        self.assertNotIn("sending app", errors)
        self.run_command(
            "streaming",
            "--python-env",
            "active",
            "-input",
            "input",
            "-output",
            "out",
            "-mapper",
            "tool",
            "-reducer",
            "NONE",
        )
        self.assertEqual((self.home / "out" / "part-00000").read_text().strip(), "tool")
        output, _ = self.run_command("submit", "--wait", "--python-env", "active", "--", "tool", "x")
        self.assertEqual(output, "tool x\n")

    def test_requirements_and_scripts(self) -> None:
        for version in ("1.0", "2.0"):
            build_wheel(self.home, "app", version, requires=["base"])
        build_wheel(
            self.home, "base", "4.0", files={"base.py": "version = '4.0'", "base-4.0.data/data/lib/x.so": "x\n"}
        )
        (self.home / "uv.toml").write_text("offline = true\nno-index = true\nfind-links = ['.']\n")
        (self.home / "requirements.txt").write_text("app\n")
        (self.home / "script.py").write_text(SCRIPT.format(python=">=3.9"), "utf-8-sig")
        (self.home / "tools").mkdir()
        (self.home / "tools" / "uv").symlink_to(uv.find_uv_bin())
        path = f"{self.home}/tools:{os.defpath}"
        if sys.version_info < (3, 11):  # it has no tomllib, so pip's parser is used
            (self.site / "pip").symlink_to(Path(str(importlib.import_module("pip").__file__)).parent)
        command = f'cat "$VIRTUAL_ENV/lib/x.so"; {SHOW}'
        output, _ = self.run_command("each", "--python-env", "requirements.txt", command, ":::", "a", PATH=path)
        self.assertEqual(output, "x\n2.0 4.0\n")
        output, _ = self.run_command("each", "--python-env", "script.py", "python", ":::", "script.py", PATH=path)
        self.assertEqual(output, "1.0 4.0\n")
        uv_settings = {"UV_CONFIG_FILE": str(self.home / "uv.toml"), "UV_PYTHON": sys.executable}
        write(self.home / "p" / "script.py", SCRIPT.format(python=">=3.9"))
        output, _ = self.run_command("submit", "--wait", "--project", "script.py", cwd="p", PATH=path, **uv_settings)
        self.assertEqual(output, "1.0 4.0\n")
        (self.home / "requirements.txt").write_text("nothing-of-this-name\n")
        _, errors = self.run_command(
            "each", "--python-env", "requirements.txt", "true", ":::", "a", status=255, PATH=path
        )
        self.assertRegex(errors, "(?s)nothing-of-this-name.*uv could not install it")

    def test_a_project_is_installed_by_its_own_tool_and_left_as_it_is(self) -> None:
        for name in ("app", "base"):
            build_wheel(self.home, name)
        (self.home / "uv.toml").write_text("offline = true\nno-index = true\nfind-links = ['.']\n")
        (self.home / "uv").symlink_to(uv.find_uv_bin())
        description = "[project]\nname = 'p'\nversion = '1'\n[project.optional-dependencies]\nmore = ['app']\n"
        write(self.home / "p" / "pyproject.toml", description + "[dependency-groups]\ndev = ['base']\n")
        settings = {"UV_CONFIG_FILE": str(self.home / "uv.toml"), "UV_PYTHON": sys.executable, "VIRTUAL_ENV": ""}
        words = ["submit", "--wait", "--project", "--", f"uv run --extra more {SHOW}"]
        submit = functools.partial(self.run_command, *words, cwd="p", PATH=f"{self.home}:/nonexistent", **settings)
        self.assertEqual((submit()[0], os.listdir(self.home / "p")), ("1.0 1.0\n", ["pyproject.toml"]))
        for lock in ("pixi.lock", "pdm.lock", "poetry.lock"):
            write(self.home / "p" / lock, "")
            self.assertIn(f"can install the versions in {lock}", submit(status=1)[1])

    def test_files_beside_the_packages(self) -> None:
        venv = self.home / "venv"
        outside = {"../../../share/app/kernel.json": f"{venv}/bin/python\n", "../../../etc/app.conf": "setting\n"}
        install(self.site, "app", files=outside)
        write(venv / "bin" / "plain", f"#!{venv}/bin/python\nimport by_hand; print(by_hand.value)\n")
        write(self.site / "by_hand.py", "value = 7")
        (venv / "bin" / "alias").symlink_to("plain")
        (venv / "share" / "data").symlink_to(self.laptop / "tmp")
        (self.site / "elsewhere.pth").write_text(f"{self.laptop}/tmp\n")
        command = 'cd "$VIRTUAL_ENV" && cat etc/app.conf && bin/alias && "$(cat share/app/kernel.json)" bin/plain'
        output, errors = self.run_command("submit", "--wait", "--python-env", "active", "--", command)
        self.assertEqual(output, "setting\n7\n7\n")
        self.assertIn("not sent: share/data (a link to the directory", errors)
        self.assertIn(f"lie outside the environment ({self.laptop}/tmp)", errors)

    def create_conda(self) -> Path:
        """Creates a conda environment of tools, one of which the nodes have too."""
        prefix = self.home / "envs" / "tools"
        write(prefix / "conda-meta" / "state", json.dumps({"env_vars": {"DATA": f"{prefix}/lib/R/by hand"}}))
        write(prefix / "bin" / "gzip", f"#!/bin/sh\ncat '{prefix}/lib/R/by hand' \"$DATA\"; echo $ACTIVATED\n")
        write(prefix / "lib" / "R" / "by hand", "mine\n")
        write(
            prefix / "etc" / "conda" / "activate.d" / "a.sh", "[[ -d $CONDA_PREFIX ]] && export ACTIVATED=yes; echo x"
        )
        return prefix

    def test_conda_without_python(self) -> None:
        prefix = str(self.create_conda())
        nothing = {"VIRTUAL_ENV": "", "PATH": f"{prefix}/bin"}
        for source, active in (("active", prefix), ("envs/tools", "")):
            output, _ = self.run_command(
                "submit", "--wait", "--python-env", source, "--", "gzip", CONDA_PREFIX=active, **nothing
            )
            self.assertEqual(output, "mine\nmine\nyes\n")
        install(self.site, "app")
        command = "gzip; python -c 'import app' && echo"
        output, _ = self.run_command("each", "--python-env", "active", command, ":::", "a", CONDA_PREFIX=prefix)
        self.assertEqual(output, "mine\nmine\nyes\na\n")

    def test_scripts_get_what_they_activate(self) -> None:
        tools = self.create_conda()
        write(self.home / ".conda" / "environments.txt", f"{tools}\n")
        install(self.site, "app")
        lines = ["#!/bin/bash -l", "#SBATCH -J job", "source ~/venv/bin/activate", "python -c 'import app'"]
        write(self.home / "p" / "job.sh", "\n".join([*lines, "conda activate tools", "gzip"]))
        submit = functools.partial(self.run_command, "submit", "--wait", cwd="p", VIRTUAL_ENV="")
        _, errors = submit("--strict", "job.sh", status=1)
        self.assertRegex(errors, f"(?s)add --python-env {self.home}/venv.*add --extra-env {tools}")
        self.assertIn("venv is not in this task", "".join(submit("job.sh", status=1)))
        self.assertEqual(submit("--strict", "--project", "job.sh")[0], "x\nmine\nmine\nyes\n")
        each = ["each", "--shell", "bash", "--extra-env", str(tools), "conda activate {} && gzip", ":::", "tools"]
        self.assertEqual(self.run_command(*each, VIRTUAL_ENV="")[0], "x\nmine\nmine\nyes\n")

    def test_project_runs_its_own_source(self) -> None:
        project = self.home / "p"
        site = create_environment(project / ".venv")
        metadata = {
            "direct_url.json": '{"dir_info": {"editable": true}}',
            "entry_points.txt": "[console_scripts]\ntool = edited:main\n",
        }
        install(site, "edited", files={"edited.pth": f"{project}/src\n"}, metadata=metadata)
        command = "uv run tool; .venv/bin/tool" if machines.unshare() else "uv run tool; tool"
        for version in ("1", "2"):
            source = f"import os\ndef main(): print({version}, os.path.relpath(os.path.realpath(__file__)))"
            write(project / "src" / "edited.py", source)
            output, errors = self.run_command("submit", "--wait", "--project", "--", command, cwd="p", VIRTUAL_ENV="")
            self.assertEqual(output, f"{version} src/edited.py\n" * 2)
        self.assertIn("sending the environment .venv,", errors)
        self.assertNotIn("sending edited", errors)
        output, _ = self.run_command("each", "--project", "tool", ":::", "a", cwd="p", VIRTUAL_ENV="")
        self.assertEqual(output, "2 src/edited.py\n")

    def test_environment_of_another_platform(self) -> None:
        foreign, native = "py3-none-macosx_11_0_nosucharch", f"py3-none-manylinux_2_17_{os.uname().machine}"
        install(self.site, "app", tag=foreign, files={"app.py": "", "../../../bin/tool": "foreign\n"})
        install(self.site, "meshnode", tag=foreign, files={"../../../bin/meshnode": "foreign\n"})
        files = {"app.py": "version = 'native'", "app-1.0.data/scripts/tool": "native tool\n"}
        files.update({"app-1.0.data/data/lib/x.so": "library\n", "app-1.0.data/scripts/own": "#!python\nprint('own')"})
        build_wheel(self.home, "app", requires=["base"], tag=native, files=files)
        build_wheel(self.home, "base", "4.0")
        (self.home / "uv.toml").write_text("offline = true\nno-index = true\nfind-links = ['.']\n")
        (self.home / "uv").symlink_to(uv.find_uv_bin())
        command = f'{SHOW}; cd "$VIRTUAL_ENV/bin" && cat tool ../lib/x.so && ./own && test ! -e meshnode'
        output, errors = self.run_command(
            "submit", "--wait", "--python-env", "active", "--", command, PATH=f"{self.home}:{os.defpath}"
        )
        self.assertEqual(output, "native 4.0\nnative tool\nlibrary\nown\n")
        self.assertNotIn("incomplete", errors)

    def test_errors(self) -> None:
        _, errors = self.run_command("each", "--python-env", "missing.txt", "true", ":::", "a", status=255)
        self.assertRegex(errors, "(?s)missing.txt.*pass active")
        install(self.site, "core", tag="cp39-abi3-manylinux_2_17_nosucharch")
        _, errors = self.run_command("each", "--python-env", "active", "true", ":::", "a", status=255)
        self.assertRegex(errors, "core 1.0 cannot be copied.*nosucharch.*install that version there")
        self.assertRegex(errors, "^meshnode: warning: the environment is incomplete for box1, box2.*\n  core 1.0: uv")


class TestScriptBlocks(unittest.TestCase):
    def test_python_versions(self) -> None:
        major, minor = sys.version_info[:2]
        for python in ("", ">=3.9, <4", f"=={major}.{minor}.*", "~=3.9", "!=3.8.*"):
            self.assertEqual(requirements.dependencies(SCRIPT.format(python=python)), ["app<2"])
        for python in (f">={major}.{minor + 1}", f"<{major}.{minor}", "~=3.8.1", "latest", '"'):
            with self.subTest(python), self.assertRaisesRegex(MeshError, "^the script"):
                requirements.dependencies(SCRIPT.format(python=python))
        self.assertRaisesRegex(MeshError, "no PEP 723 block", requirements.dependencies, "print()")

    def test_clauses_agree_with_packaging(self) -> None:
        bounds = ("3", "3.11", "3.11.0", "3.11.4", "3.9", "4")
        clauses = [sign + bound for sign in ("==", "!=", "<", "<=", ">", ">=") for bound in bounds]
        clauses += [f"{sign}{bound}.*" for sign in ("==", "!=") for bound in bounds] + ["~=3.11", "~=3.11.4", "~=3.9.0"]
        for clause, version in itertools.product(clauses, itertools.product((3, 4), (0, 9, 11, 12), (0, 4, 5))):
            with self.subTest(clause, version=version):
                want = Specifier(clause).contains(".".join(map(str, version)))
                self.assertEqual(requirements._allows(clause, version), want)


if __name__ == "__main__":
    unittest.main()
