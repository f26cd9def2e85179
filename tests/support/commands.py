"""Helpers for tests that run godwit commands with the `godwit` fixture."""
import json
import re
import shutil
import subprocess

import pytest

from support.daemon import paths_below, write_private


def summary(godwit, *arguments, **options):
    """Runs a command with --json and returns the last line of its output, parsed."""
    __tracebackhide__ = True
    return json.loads(godwit("--json", *arguments, **options).stdout.splitlines()[-1])


def unwrapped(output):
    """Joins the lines of each problem and its remedy in the output of `godwit status`."""
    return re.sub(r"( \\)?\n {11,}", " ", output)


def assert_error(done, *phrases):
    """Asserts that a command printed one line to stderr, and that the line has all phrases."""
    __tracebackhide__ = True
    assert len(done.stderr.strip().splitlines()) == 1, done.stderr
    for phrase in phrases:
        assert phrase in done.stderr, f"{phrase!r} is missing from {done.stderr!r}"


def run_tool(godwit, program, *arguments, **options):
    """Runs a program in godwit's directory and environment, or skips the test if it is missing."""
    __tracebackhide__ = True
    if not shutil.which(program):
        pytest.skip(f"needs {program}")
    done = subprocess.run([program, *map(str, arguments)], capture_output=True, cwd=godwit.home,
                          env=godwit.environment(), check=False, **options)
    assert done.returncode == 0, f"{program} {arguments}\n{done.stderr.decode()}"
    return done


def write_file(path, data=b"x"):
    """Writes a file, creating its parent directories, and returns `path`."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)
    return path


def read_tree(root):
    """Returns the contents of all files under `root` and outside .godwit, by relative path."""
    files = [path.relative_to(root) for path in paths_below(root) if path.is_file()]
    return {str(path): (root / path).read_bytes() for path in files if ".godwit" not in path.parts}


def write_key_file(godwit, key_name):
    """Writes an encryption key file with one new key, and returns its path."""
    return write_private(godwit.home / "keys", godwit("key", "create", "--encryption", key_name).stdout)
