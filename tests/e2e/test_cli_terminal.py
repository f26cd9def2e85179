"""Help, shell completion and the progress line."""
import os
import re
import shlex

import pytest

from support.buckets import MIB, only_on_ceph
from support.commands import run_tool, write_file


@pytest.mark.parametrize("command", ["sync", "cp", "verify", "prune uploads", "ls", "cat", "rm",
                                     "doctor", "bucket link", "config certificate"])
@pytest.mark.quick
def test_help_has_examples(godwit, command):
    assert "Examples:" in godwit(*command.split(), "--help").stdout


def test_shell_completion(godwit):
    for shell in ("bash", "zsh", "fish"):
        assert "godwit complete" in godwit("--completions", shell).stdout
    assert "--max-delete" in godwit("complete", "--", "sync", "--max").stdout


@only_on_ceph
def test_progress_line_appears_only_on_a_terminal(godwit, target, tmp_path):
    write_file(tmp_path / "t/big", os.urandom(2 * MIB))
    sync = ["sync", "--bandwidth", "1MiB", "t"]  # The limit leaves time to draw the line.
    command = shlex.join([str(godwit.binary), *sync, target.url()])
    terminal = run_tool(godwit, "script", "-qec", command, "/dev/null", input=b"").stdout.decode()
    assert re.search(r"\d [KM]iB/s", terminal.split("replicated")[0])
    assert "\x1b[K" in terminal
    piped = godwit(*sync, "t2")
    assert "\x1b" not in piped.stdout + piped.stderr
