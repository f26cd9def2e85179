"""Runs the Python programs in examples/."""

import subprocess
import sys

import pytest

from helpers import ROOT
from support.wait import DEFAULT_TIMEOUT

LAST_LINES = {
    "replicated_store.py": "us-west-2 holds ['run-1']\neu-west-1 holds ['run-1']\n",
    "backups.py": "Total backups: 1, failed: 0\nRegions are synchronized\n",
    "service.py": "3 bought, 2 sold out\nbought in the west: 7 rice, 0 tea\n",
    "database.py": "wins: coffee\nQuorum write: True\nQuorum read: 41\nMerged counter: 3\n",
}


@pytest.mark.parametrize("example", sorted(ROOT.glob("examples/*.py")), ids=lambda path: path.name)
def test_example_runs_and_deletes_exactly_what_it_created(home, monkeypatch, example):
    (home / "thesis.txt").write_text("the only copy")
    monkeypatch.setenv("TMPDIR", str(home))
    result = subprocess.run(
        [sys.executable, example], cwd=home, capture_output=True, text=True, timeout=DEFAULT_TIMEOUT
    )
    assert result.returncode == 0, result.stderr
    assert result.stdout.endswith(LAST_LINES[example.name])
    assert [path.name for path in home.iterdir()] == ["thesis.txt"]
