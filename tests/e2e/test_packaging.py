"""Checks what `cmake --install` and CPack produce from the build folder."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from support.programs import require, run

ROOT = Path(__file__).resolve().parents[2]

# One worker runs all of these tests, because each installation writes to the build folder.
pytestmark = [pytest.mark.tools, pytest.mark.xdist_group("packaging")]


@pytest.fixture(scope="module")
def prefix(build, tmp_path_factory):
    """The directory into which the build is installed."""
    prefix = tmp_path_factory.mktemp("installed")
    run("cmake", "--install", build, "--prefix", prefix)
    yield prefix
    shutil.rmtree(prefix)


def test_program_and_system_files_are_installed(prefix):
    assert re.match(r"godwit \d", run(prefix / "bin/godwit", "--version"))
    assert re.search(
        "^u godwit ", (prefix / "lib/sysusers.d/godwit.conf").read_text(), re.MULTILINE
    )
    for page in ("godwit.1", "godwit-sync.1"):
        assert (prefix / "share/man/man1" / page).read_text()
    unit = (prefix / "lib/systemd/system/godwit.service").read_text()
    assert f"ExecStart={prefix}/bin/godwit run" in unit.splitlines()


def test_systemd_accepts_the_unit(prefix):
    command = [require("systemd-analyze"), "verify", "--man=no", "--generators=no"]
    done = subprocess.run(
        [*command, prefix / "lib/systemd/system/godwit.service"], capture_output=True, text=True
    )
    assert "godwit.service" not in done.stdout + done.stderr  # Ignores warnings about other units.


def test_building_the_program_also_builds_the_installed_library(build):
    # scripts/demo builds only the target `godwit`, and an installation must work afterwards.
    inputs = run("ninja", "-C", build, "-t", "inputs", "godwit").splitlines()
    assert "libgodwit.a" in inputs
    assert not [path for path in inputs if path.startswith("pg/")]


def test_debian_package_contents(build, tmp_path):
    run("cpack", "--config", build / "CPackConfig.cmake", "-G", "DEB", "-B", tmp_path)
    (package,) = tmp_path.glob("*.deb")
    paths = run("dpkg", "-c", package).split()
    assert "./usr/bin/godwit" in paths
    assert "./usr/bin/godwit-pg" in paths
    assert "./usr/lib/systemd/system/godwit-pg.service" in paths
    assert "./usr/lib/systemd/system/godwit.service" in paths
    assert "./usr/share/doc/godwit/docs/guides/runbook.md" in paths


def test_external_project_builds_against_the_installed_library(prefix, tmp_path):
    source, build = tmp_path / "source", tmp_path / "build"
    shutil.copytree(Path(__file__).with_name("library") / "outside", source)
    shutil.copy(ROOT / "examples/quick_start.cc", source)
    options = [
        f"-DCMAKE_PREFIX_PATH={prefix}",
        f"-DCMAKE_CXX_COMPILER={require('clang++-19')}",
        "-DEXAMPLE=quick_start.cc",
    ]
    run("cmake", "-S", source, "-B", build, "-G", "Ninja", *options)
    run("cmake", "--build", build)
    run(build / "outside", tmp_path / "data")


def test_public_headers_include_no_private_header(prefix):
    headers = [path for path in (prefix / "include").rglob("*") if path.is_file()]
    assert headers
    for header in headers:
        assert not re.search(r'#include [<"](boost|base|world|store)/', header.read_text()), header
