"""Runs third-party programs from tests."""

import shutil
import subprocess

import pytest


def require(program):
    """Returns the path of `program`, or skips the test if the program is not installed."""
    return shutil.which(program) or pytest.skip(f"{program} is not installed: run scripts/setup")


def run(*command, **options):
    """Runs a command that must succeed, and returns its stdout and stderr as one string."""
    __tracebackhide__ = True
    done = subprocess.run(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, **options
    )
    assert done.returncode == 0, f"{command} exited with {done.returncode}:\n{done.stdout}"
    return done.stdout
