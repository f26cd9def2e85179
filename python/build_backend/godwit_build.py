"""PEP 517 backend that builds the Python package for `pip install .` without network access.

Set `GODWIT_PYTHON_MODULE` to a built `_native*.so` to skip compilation. The wheel then contains that
module and the `_postgres*.so` from the same folder.
"""

from __future__ import annotations

import base64
import hashlib
import io
import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# The contents of a source distribution: everything that a build needs.
SOURCES = (
    "CMakeLists.txt", "CMakePresets.json", "LICENSE", "README.md", "cmake", "include", "packaging",
    "pg", "pyproject.toml", "python", "scripts", "src", "web",
)  # fmt: skip


def build_wheel(
    wheel_directory: str, config_settings: object = None, metadata_directory: str | None = None
) -> str:
    version = _version()
    python = f"cp{sys.version_info.major}{sys.version_info.minor}"
    platform = re.sub(r"[-.]", "_", sysconfig.get_platform())
    tag = f"{python}-{python}-{platform}"
    info = f"godwit-{version}.dist-info"
    package = ROOT / "python" / "godwit"
    files = {
        file.relative_to(package.parent).as_posix(): file.read_bytes()
        for file in sorted(package.rglob("*"))
        if file.suffix in (".py", ".pyi", ".typed")
    }
    suffix = sysconfig.get_config_var("EXT_SUFFIX")
    for module in _modules():
        files[f"godwit/{module.name.partition('.')[0]}{suffix}"] = module.read_bytes()
    files[f"{info}/METADATA"] = _metadata(version)
    files[f"{info}/WHEEL"] = (
        "Wheel-Version: 1.0\nGenerator: godwit_build\n"
        f"Root-Is-Purelib: false\nTag: {tag}\n"
    ).encode()
    files[f"{info}/LICENSE"] = (ROOT / "LICENSE").read_bytes()
    record = f"{info}/RECORD"
    rows = [_row(name, body) for name, body in files.items()]
    files[record] = "".join([*rows, f"{record},,\n"]).encode()
    name = f"godwit-{version}-{tag}.whl"
    with zipfile.ZipFile(Path(wheel_directory, name), "w", zipfile.ZIP_DEFLATED) as wheel:
        for path, body in files.items():
            wheel.writestr(path, body)
    return name


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    version = _version()
    top = f"godwit-{version}"
    with tarfile.open(Path(sdist_directory, f"{top}.tar.gz"), "w:gz") as sdist:
        for source in SOURCES:
            sdist.add(ROOT / source, f"{top}/{source}", filter=_without_caches)
        metadata = _metadata(version)
        about = tarfile.TarInfo(f"{top}/PKG-INFO")
        about.size = len(metadata)
        sdist.addfile(about, io.BytesIO(metadata))
    return f"{top}.tar.gz"


def _version() -> str:
    found = re.search(r"project\(godwit VERSION ([\d.]+)", _read("CMakeLists.txt"))
    assert found, "CMakeLists.txt names no version"
    return found[1]


def _read(name: str) -> str:
    return (ROOT / name).read_text(encoding="utf-8")


def _metadata(version: str) -> bytes:
    # tomllib needs Python 3.11, and the package supports 3.9.
    project = dict(re.findall(r'^([\w-]+) = (?:\{ text = )?"(.*?)"', _read("pyproject.toml"), re.MULTILINE))
    return (
        f"Metadata-Version: 2.1\nName: {project['name']}\nVersion: {version}\n"
        f"Summary: {project['description']}\nLicense: {project['license']}\n"
        f"Requires-Python: {project['requires-python']}\n"
        f"Description-Content-Type: text/markdown\n\n{_read(project['readme'])}"
    ).encode()


def _row(name: str, body: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(body).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(body)}\n"


def _without_caches(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
    return None if "__pycache__" in entry.name or ".mypy_cache" in entry.name else entry


def _modules() -> list[Path]:
    """Returns the paths of the extension modules, compiling them if necessary."""
    if given := os.environ.get("GODWIT_PYTHON_MODULE"):
        return sorted(Path(given).parent.glob("_*.so"))
    missing = [tool for tool in ("cmake", "ninja") if not shutil.which(tool)]
    if not (os.environ.get("CXX") or shutil.which("g++")):  # CMake checks the version.
        missing.append("g++")
    if missing:
        sys.exit(f"cannot compile godwit: {', '.join(missing)} not found; run scripts/setup --python")
    build = ROOT / "build" / "wheel"
    options = {
        "GODWIT_TESTS": "OFF",
        "GODWIT_PYTHON": "ON",
        "Python_EXECUTABLE": sys.executable,
        "CMAKE_MODULE_LINKER_FLAGS": "-s",  # stripping shrinks the module to a seventh of its size
    }
    chosen = [f"-D{name}={value}" for name, value in options.items()]
    for command in (
        ["cmake", "--preset", "release", "-B", str(build), *chosen],
        ["cmake", "--build", str(build), "--target", "godwit_python", "godwit_python_postgres"],
    ):
        if subprocess.run(command, cwd=ROOT).returncode:
            sys.exit("cannot compile godwit: if a dependency is missing, run scripts/setup --python")
    return sorted((build / "python" / "godwit").glob("_*.so"))
