"""Checks what `cmake --install` and CPack produce, and runs the installation pages' commands."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from support.pages import all_commands_of, commands_of
from support.programs import require, run

ROOT = Path(__file__).resolve().parents[2]
INSTALL = commands_of("docs/getting-started/install.md")
# Keeps all changes to the system in memory. The commands run as root, and systemd does not run.
SANDBOX = """
mkdir layers && mount -t tmpfs tmpfs layers
for folder in usr etc var; do
  mkdir layers/$folder layers/$folder.work
  mount -t overlay overlay /$folder \\
    -o lowerdir=/$folder,upperdir=$PWD/layers/$folder,workdir=$PWD/layers/$folder.work
done
rm -f /var/lib/man-db/auto-update
export SYSTEMD_OFFLINE=1
sudo() { "$@"; }
systemctl() { command systemctl ${@/--now}; }
sudoedit() { test -w "$1"; }
"""

# One worker runs all of these tests, because each installation writes to the build folder.
pytestmark = [pytest.mark.tools, pytest.mark.xdist_group("packaging")]


@pytest.fixture(scope="module")
def prefix(build, tmp_path_factory):
    """The directory into which the build is installed."""
    prefix = tmp_path_factory.mktemp("installed")
    run("cmake", "--install", build, "--prefix", prefix)
    yield prefix
    shutil.rmtree(prefix)


@pytest.fixture(scope="module")
def package(build, tmp_path_factory):
    """The path of the Debian package."""
    folder = tmp_path_factory.mktemp("package")
    run("cpack", "--config", build / "CPackConfig.cmake", "-G", "DEB", "-B", folder)
    (path,) = folder.glob("*.deb")
    yield path
    shutil.rmtree(folder)


def run_commands(home, commands, shell=("bash",), prelude=""):
    """Runs the commands of a page in one shell, as a user whose home directory is `home`."""
    env = {"HOME": str(home), "PATH": "/usr/local/bin:/usr/bin:/usr/sbin:/bin:/sbin"}
    return run(*shell, "-ec", "\n".join([prelude, *commands]), cwd=home, env=env,
               stdin=subprocess.DEVNULL)


@pytest.fixture
def run_in_sandbox(tmp_path):
    """Runs commands in tmp_path, without a network, and discards their changes to the system."""
    shell = ("unshare", "--mount", "--net", "bash")
    if subprocess.run([*shell, "-ec", SANDBOX], cwd=tmp_path, capture_output=True).returncode:
        pytest.skip("needs root for overlay mounts")
    (tmp_path / "layers").rmdir()
    return lambda *commands: run_commands(tmp_path, commands, shell, SANDBOX)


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
    assert "libgodwit.a" in inputs and "libgodwit.so" in inputs
    assert not [path for path in inputs if path.startswith("pg/")]


def test_debian_package_contents(package):
    paths = run("dpkg", "-c", package).split()
    assert "./usr/bin/godwit" in paths
    assert "./usr/bin/godwit-pg" in paths
    assert "./usr/lib/systemd/system/godwit-pg.service" in paths
    assert "./usr/lib/systemd/system/godwit.service" in paths
    assert "./usr/share/doc/godwit/docs/guides/runbook.md" in paths
    assert "./usr/share/doc/godwit/examples/coroutine_server.cc" in paths


def test_every_section_of_the_installation_page_is_known():
    assert list(INSTALL) == ["Debian and Ubuntu", "Other Linux systems", "Python", "From source"]


def test_the_commands_for_the_debian_package_work(package, run_in_sandbox, tmp_path):
    shutil.copy(package, tmp_path)
    run_in_sandbox(*INSTALL["Debian and Ubuntu"], "systemctl is-enabled godwit", "id godwit")


@pytest.mark.release
def test_the_commands_for_the_source_work(build, run_in_sandbox):
    if build.resolve() != ROOT / "build/release":
        pytest.skip("needs the release build, or would compile godwit again")
    layers = f"lowerdir={ROOT},upperdir=$PWD/layers/source,workdir=$PWD/layers/source.work"
    run_in_sandbox("mkdir layers/source layers/source.work",
                   f"mount -t overlay overlay {ROOT} -o {layers}", f"cd {ROOT}",
                   *INSTALL["From source"], "godwit --version",
                   'test "$(grep -c GODWIT_TEST_ /usr/local/bin/godwit)" = 0')


def test_the_commands_for_the_tarball_work(prefix, run_in_sandbox, tmp_path):
    # This archive has the layout of the release's tarball, but only the program.
    run("tar", "-cf", tmp_path / "godwit-0-linux-x86_64.tar.gz", "--use-compress-program=gzip -1",
        "-C", prefix.parent, f"{prefix.name}/bin/godwit")
    run_in_sandbox(*INSTALL["Other Linux systems"])


@pytest.mark.parametrize("commands", [
    INSTALL["Python"], all_commands_of("docs/getting-started/python.md")], ids=["install", "python"])
def test_the_commands_for_the_wheel_work(build, commands, tmp_path):
    (module,) = (build / "python/godwit").glob("_native.*so")
    run(sys.executable, "-B", "-c", "import godwit_build; godwit_build.build_wheel('.')", cwd=tmp_path,
        env={**os.environ, "GODWIT_PYTHON_MODULE": module, "PYTHONPATH": ROOT / "python/build_backend"})
    run_commands(tmp_path, [*commands, "~/godwit/bin/python3 -c 'from godwit import open'"])


def test_external_project_builds_against_the_installed_library(prefix, tmp_path):
    source, build = tmp_path / "source", tmp_path / "build"
    shutil.copytree(Path(__file__).with_name("library") / "outside", source)
    for name in ("replicated_store.cc", "scratch_directory.h"):
        shutil.copy(ROOT / "examples" / name, source)
    options = [
        f"-DCMAKE_PREFIX_PATH={prefix}",
        f"-DCMAKE_CXX_COMPILER={require('g++')}",
        "-DEXAMPLE=replicated_store.cc",
    ]
    run("cmake", "-S", source, "-B", build, "-G", "Ninja", *options)
    run("cmake", "--build", build)
    run(build / "outside")


def test_gcc_builds_an_example_with_pkg_config_and_without_warnings(prefix):
    require("g++")
    run(ROOT / "packaging/try_library.sh", prefix)


def test_the_shared_library_exports_only_public_names(prefix):
    symbols = run("nm", "--dynamic", "--defined-only", prefix / "lib/libgodwit.so")
    assert " _ZN6godwit15ReplicatedStore4open" in symbols
    assert not re.findall(r" _ZNK?(?:5boost|3fmt|8nlohmann|6godwit4node).*", symbols)


def test_public_headers_include_no_private_header(prefix):
    headers = [path for path in (prefix / "include").rglob("*") if path.is_file()]
    assert headers
    for header in headers:
        assert not re.search(r'#include [<"](boost|base|world|store)/', header.read_text()), header
