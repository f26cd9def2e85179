"""Runs the demo scripts with the binary under test."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from support.commands import assert_error, read_tree, write_file
from support.programs import run

ROOT = Path(__file__).resolve().parents[2]

# Root reads every file unless it gives up these capabilities.
UNPRIVILEGED = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.getuid() == 0 else []

pytestmark = pytest.mark.xdist_group("demos")  # Concurrent demos could choose the same port.


@pytest.fixture
def env(build):
    return {**os.environ, "GODWIT": str(build / "godwit")}


@pytest.mark.slow
def test_the_multi_primary_demo_succeeds(env):
    run(ROOT / "scripts/demo-primaries", env=env)


@pytest.mark.slow
def test_the_demo_replicates_its_own_files_without_git_and_is_brief(env, tmp_path):
    for name in ("scripts", "docs"):
        shutil.copytree(ROOT / name, tmp_path / name)
    count = len(read_tree(tmp_path / "docs"))
    output = run(tmp_path / "scripts/demo", env=env)
    assert f" {count} of {count} files are identical" in output
    assert len(output.splitlines()) <= 60, output


def test_a_failed_demo_prints_the_output_that_it_had_hidden(env, tmp_path):
    wrapper = write_file(tmp_path / "godwit", f"""#!/bin/sh
        [ "$1" != cp ] || {{ echo "planted error" >&2; exit 3; }}
        exec "{env['GODWIT']}" "$@"
        """.encode())
    wrapper.chmod(0o755)
    done = subprocess.run([ROOT / "scripts/demo"], env=env | {"GODWIT": str(wrapper)},
                          capture_output=True, text=True, check=False)
    assert done.returncode == 1
    for hidden in ("bucket create files", "planted error"):
        assert hidden in done.stderr and hidden not in done.stdout
    assert "exited with 3 instead of 0" in done.stderr.splitlines()[-1]


@pytest.mark.slow
def test_the_demo_only_reads_a_folder_with_odd_entries(env, tmp_path):
    def change_times():
        return {path: path.lstat().st_ctime_ns for path in tmp_path.rglob("*")}

    folder = tmp_path / "my: files"
    names = ["-n", " a b ", "new\nline", "鳥/100%?#+&*", "back\\slash'\"", ".hidden", "x" * 255]
    for name in [*names, ".git/HEAD", "latin-\udce9", "/".join(["long" * 60] * 5)]:
        write_file(folder / name, os.fsencode(name))
    write_file(folder / "private").chmod(0)
    (folder / "loop").symlink_to(".")
    os.mkfifo(folder / "pipe")
    before = change_times()
    output = run(*UNPRIVILEGED, ROOT / "scripts/demo", folder.name, env=env, cwd=tmp_path)
    assert f" {len(names)} of {len(names)} files are identical" in output
    for reason in ("symbolic link", "special file", "unreadable", "name is not UTF8", "path is too long"):
        assert output.count(f"({reason})") == 1
    assert change_times() == before


def test_the_demo_rejects_an_unusable_folder(env, tmp_path):
    (tmp_path / "empty").mkdir()
    (tmp_path / "closed").mkdir(mode=0)
    os.truncate(write_file(tmp_path / "large/sparse"), 201 << 20)
    for arguments, phrase in [
            ("absent", "does not exist"), ("large/sparse", "not a folder"), ("closed", "not readable"),
            ("empty", "no readable regular files"), ("large", "smaller folder"), ("a b", "one folder")]:
        done = subprocess.run([*UNPRIVILEGED, ROOT / "scripts/demo", *arguments.split()], env=env,
                              cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 2
        assert_error(done, phrase)
