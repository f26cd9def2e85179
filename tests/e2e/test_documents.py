"""Checks the generated reference pages, the manual pages and the shell completions."""

import os
import subprocess
from pathlib import Path

import pytest

from support.programs import require, run

ROOT = Path(__file__).resolve().parents[2]


def contents(path):
    """Returns the text of a file, or of all files below a directory, by relative path."""
    files = [file for file in (path, *path.rglob("*")) if file.is_file()]
    assert files, f"{path} is missing"
    return {str(file.relative_to(path.parent)): file.read_text(encoding="utf-8") for file in files}


@pytest.mark.parametrize(
    "form, name",
    [
        ("markdown", "cli.md"),
        ("markdown", "cli"),
        ("stores", "stores.md"),
        ("config", "config.md"),
        ("openapi", "openapi.json"),
    ],
)
@pytest.mark.quick
def test_reference_is_current(godwit, tmp_path, form, name):
    godwit("reference", form, "--into", "reference")
    remedy = f"run: godwit reference {form} --into docs/reference"
    assert contents(ROOT / "docs/reference" / name) == contents(tmp_path / "reference" / name), (
        remedy
    )


@pytest.mark.tools
def test_manual_pages_pass_lint(godwit, tmp_path):
    godwit("reference", "man", "--into", "man")
    pages = sorted(tmp_path.glob("man/*.1"))
    assert pages
    assert run(require("mandoc"), "-T", "lint", "-W", "warning", *pages) == ""


def test_bash_completion_escapes_file_names(godwit, tmp_path):
    script = tmp_path / "completions.bash"
    script.write_text(godwit("--completions", "bash").stdout)
    run("bash", "-n", script)
    (tmp_path / "a b").touch()
    env = {**os.environ, "PS1": "", "HISTFILE": "", "INPUTRC": os.devnull, "TERM": "dumb"}
    # A new session keeps the interactive shell away from the terminal that runs the tests.
    shell = subprocess.run(
        ["bash", "--noprofile", "--rcfile", script, "-i"],
        input="godwit ls a\t\n",
        cwd=tmp_path,
        env=env,
        capture_output=True,
        text=True,
        start_new_session=True,
    )
    assert r"godwit ls a\ b" in shell.stdout + shell.stderr


def test_packaged_config_is_valid(godwit):
    godwit("config", "check", ROOT / "packaging/godwit.toml")
