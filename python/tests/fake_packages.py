"""Installs small distributions as pip would, and builds wheels of them."""

from __future__ import annotations

import base64
import hashlib
import marshal
import py_compile
import shutil
import sys
import tempfile
import venv
import zipfile
from collections.abc import Iterable, Mapping
from pathlib import Path


def create_environment(directory: Path) -> Path:
    """Creates an empty virtual environment, and returns its site-packages."""
    venv.create(directory, symlinks=True)
    return directory / "lib" / ("python%d.%d" % sys.version_info[:2]) / "site-packages"


def install(
    site: Path,
    name: str,
    version: str = "1.0",
    files: Mapping[str, str] | None = None,
    requires: Iterable[str] = (),
    tag: str = "py3-none-any",
    metadata: Mapping[str, str] = {},
) -> Path:
    """Installs a distribution in place of any other version, and returns its .dist-info.

    By default, it has one package whose attribute version is the version.
    """
    for old in site.glob(f"{name}-*.dist-info"):
        shutil.rmtree(old)
    info = f"{name}-{version}.dist-info"
    headers = [f"Name: {name}", f"Version: {version}", *(f"Requires-Dist: {r}" for r in requires)]
    metadata = {"METADATA": "\n".join(headers) + "\n", "WHEEL": f"Tag: {tag}\n", "INSTALLER": "pip\n", **metadata}
    written = {f"{name}/__init__.py": f"version = {version!r}\n"} if files is None else dict(files)
    written.update({f"{info}/{file}": text for file, text in metadata.items()})
    written[f"{info}/RECORD"] = "".join(f"{path},{_checksum(text)},\n" for path, text in written.items())
    written[f"{info}/RECORD"] += f"{info}/RECORD,,\n"
    for path, text in written.items():
        (site / path).parent.mkdir(parents=True, exist_ok=True)
        (site / path).write_text(text)
    return site / info


def _checksum(text: str) -> str:
    return "sha256=" + base64.urlsafe_b64encode(hashlib.sha256(text.encode()).digest()).decode().rstrip("=")


def compile_as(source: Path, text: str) -> Path:
    """Gives a module valid bytecode that runs another text, so that a test sees whether it is used."""
    cached = Path(str(py_compile.compile(str(source), invalidation_mode=py_compile.PycInvalidationMode.TIMESTAMP)))
    cached.write_bytes(cached.read_bytes()[:16] + marshal.dumps(compile(text, source, "exec")))
    return cached


def build_wheel(
    directory: Path,
    name: str,
    version: str = "1.0",
    requires: Iterable[str] = (),
    tag: str = "py3-none-any",
    files: Mapping[str, str] | None = None,
    extras: Iterable[str] = (),
) -> None:
    """Writes a wheel of the distribution that install would create."""
    with tempfile.TemporaryDirectory() as site:
        wheel = f"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: {tag}\n"
        info = install(Path(site), name, version, files, requires, metadata={"WHEEL": wheel})
        head = "Metadata-Version: 2.1\n" + "".join(f"Provides-Extra: {extra}\n" for extra in extras)
        (info / "METADATA").write_text(head + (info / "METADATA").read_text())
        with zipfile.ZipFile(directory / f"{name}-{version}-{tag}.whl", "w") as archive:
            for path in filter(Path.is_file, Path(site).rglob("*")):
                archive.write(path, path.relative_to(site))
