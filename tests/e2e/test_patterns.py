"""Checks each filter example in docs/reference/patterns.md."""

import re
import shlex
from pathlib import Path

import pytest

PAGE = (Path(__file__).resolve().parents[2] / "docs/reference/patterns.md").read_text(encoding="utf-8")
TREE = PAGE.split("```text\n")[1].split("```")[0].split()
EXAMPLES = re.findall(r"^\| `(--[^|]*)` \| (.*)\|$", PAGE, re.MULTILINE)


def write_tree(root):
    for name in TREE:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(root.name)


def files(root):
    names = (str(path.relative_to(root)) for path in root.rglob("*") if path.is_file())
    return {name for name in names if not name.startswith(".godwit/")}


def test_page_has_the_expected_format():
    assert len(TREE) > 5 and len(EXAMPLES) > 10


@pytest.mark.parametrize("options, excluded", EXAMPLES, ids=[options for options, _ in EXAMPLES])
@pytest.mark.quick
def test_excluded_files_are_neither_copied_nor_deleted(
    godwit, tmp_path, monkeypatch, options, excluded
):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    expected = set(re.findall(r"`([^`]+)`", excluded))
    write_tree(tmp_path / "source")
    godwit("sync", *shlex.split(options), "source", "copy")
    assert set(TREE) - files(tmp_path / "copy") == expected

    write_tree(tmp_path / "old")
    (tmp_path / "empty").mkdir()
    godwit("sync", "--delete", "--allow-empty-source", *shlex.split(options), "empty", "old")
    assert files(tmp_path / "old") == expected
