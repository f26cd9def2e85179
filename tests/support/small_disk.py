"""A file system that a test can fill. conftest.py loads this module as a plugin."""
import contextlib
import os
import subprocess

import pytest


@pytest.fixture
def mount_small_disk(tmp_path):
    """Mounts a tmpfs in tmp_path: `mount_small_disk("data", "8m")`. Skips the test without root."""
    with contextlib.ExitStack() as mounts:
        def mount(name, size):
            if os.geteuid() != 0:
                pytest.skip("needs root to mount a tmpfs")
            path = tmp_path / name
            path.mkdir()
            done = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", path],
                                  capture_output=True, text=True, check=False)
            if done.returncode != 0:
                pytest.skip(f"cannot mount a tmpfs: {done.stderr}")
            mounts.callback(subprocess.run, ["umount", "-l", path], check=True)
            return path

        yield mount


def fill_disk(directory):
    """Extends a file until it takes all remaining space, and returns the file's path."""
    filler = directory / "filler"
    with filler.open("ab", buffering=0) as file, contextlib.suppress(OSError):
        while file.write(b"x" * 4096):
            pass
    return filler
