"""Tests `pip install .` in a new virtual environment without a network, and the type hints."""

import os
import subprocess
import sys
import venv

import pytest

import godwit._native
from helpers import ROOT

BACKEND = str(ROOT / "python" / "build_backend")
BUILD_SDIST = "import godwit_build; godwit_build.build_sdist('.')"
BUILD_WHEEL = "import godwit_build; godwit_build.build_wheel('.')"
OFFLINE = {
    "PIP_INDEX_URL": "http://127.0.0.1:9",
    "PIP_RETRIES": "0",
    "PIP_DISABLE_PIP_VERSION_CHECK": "1",
}
CHECK = """
import base64, hashlib, importlib.metadata
import godwit.backup, godwit.stores
assert godwit.__file__.startswith(__import__("sys").prefix), godwit.__file__
for file in importlib.metadata.files("godwit"):
    if file.hash:
        digest = hashlib.sha256(file.read_binary()).digest()
        assert file.hash.value == base64.urlsafe_b64encode(digest).rstrip(b"=").decode(), file
assert "godwit/py.typed" in map(str, importlib.metadata.files("godwit"))
"""


def run(python, *arguments, cwd, **variables):
    """Runs `python` offline, and makes the build backend reuse the compiled module."""
    env = os.environ | OFFLINE | {"GODWIT_PYTHON_MODULE": godwit._native.__file__}
    env.pop("PYTHONPATH", None)
    result = subprocess.run(
        [python, *arguments], cwd=cwd, env=env | variables, capture_output=True, text=True
    )
    assert result.returncode == 0, result.stdout + result.stderr


def install_and_check(source, home):
    venv.create(home / "venv", with_pip=True)
    run(home / "venv/bin/python", "-m", "pip", "install", source, cwd=home)
    run(home / "venv/bin/python", "-c", CHECK, cwd=home)


@pytest.mark.tools
def test_checkout_installs(home):
    install_and_check(ROOT, home)


@pytest.mark.tools
def test_source_distribution_installs(home):
    run(sys.executable, "-B", "-c", BUILD_SDIST, cwd=home, PYTHONPATH=BACKEND)
    (sdist,) = home.glob("godwit-*.tar.gz")
    install_and_check(sdist, home)


@pytest.mark.parametrize(
    "variables, missing",
    [({}, "cmake, ninja, g++"), ({"CXX": "/opt/g++"}, "cmake, ninja")],
    ids=["default compiler", "CXX"],
)
def test_missing_build_tools_are_named(home, variables, missing):
    env = {"PATH": str(home), "PYTHONPATH": BACKEND, **variables}
    result = subprocess.run(
        [sys.executable, "-B", "-c", BUILD_WHEEL], cwd=home, env=env, capture_output=True, text=True
    )
    assert f"cannot compile godwit: {missing} not found; run scripts/setup --python" in result.stderr


@pytest.mark.tools
def test_package_and_sample_pass_mypy_strict():
    oldest_supported = "3.9"
    options = ["--strict", "--cache-dir", os.devnull, "--python-version", oldest_supported]
    env = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    result = subprocess.run(
        ["mypy", *options, "godwit", "tests/sample.py", "../examples/service.py"],
        cwd=ROOT / "python",
        env=env,
        capture_output=True,
        text=True,
    )
    assert result.returncode == 0, result.stdout + result.stderr
