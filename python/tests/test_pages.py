"""Types the code blocks of README.md and docs/python*.md into the prompt of `python3 -m asyncio`.

A block's output must match the text block that follows it, in which `...` matches anything.
"""

import doctest
import re
import subprocess
import sys

import pytest

from helpers import ROOT

BLOCK = re.compile(r"^```python\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?", re.MULTILINE | re.DOTALL)
END = "-- the end of a block --"
# Turns off prompts and the echo of values, because the pages show only printed output.
QUIET = "import sys; sys.ps1 = sys.ps2 = ''; sys.displayhook = lambda value: None"
# Starts `python3 -m asyncio`. On a pipe, Python 3.13's prompt would end each statement after one line.
PROMPT = """
import code, runpy, sys
if sys.version_info >= (3, 13):
    from _pyrepl.console import InteractiveColoredConsole
    InteractiveColoredConsole.runsource = code.InteractiveConsole.runsource
runpy.run_module("asyncio", run_name="__main__")
"""
# Matches the prompt's report of a syntax error or an exception.
TRACEBACK = re.compile(r'File "<(?:console|stdin)[-\d]*>"')


def type_in(blocks, home):
    """Returns the stdout and stderr of each block."""
    end = f"\nprint({END!r}); print({END!r}, file=sys.stderr)\n"  # The empty line ends the block.
    console = subprocess.run(
        [sys.executable, "-u", "-c", PROMPT],
        input=end.join([QUIET, *blocks, ""]),
        capture_output=True,
        text=True,
        cwd=home,
    )
    stdout, stderr = (text.split(END + "\n")[1:-1] for text in (console.stdout, console.stderr))
    return list(zip(stdout, stderr, strict=True))


def check_page(text, home):
    blocks = BLOCK.findall(text)
    results = type_in([code for code, _ in blocks], home)
    assert len(results) == len(blocks) > 0
    for (code, expected), (stdout, stderr) in zip(blocks, results):
        matches = doctest.OutputChecker().check_output(expected, stdout, doctest.ELLIPSIS)
        assert matches and not TRACEBACK.search(stderr), (
            f"{code}\nprints\n{stdout}{stderr}\ninstead of\n{expected}"
        )


@pytest.mark.parametrize("page", [
    "docs/getting-started/python.md", "docs/guides/python-databases.md", "docs/guides/python-items.md",
    "docs/guides/tracing.md"])
def test_page_on_directories(home, page):
    check_page((ROOT / page).read_text(encoding="utf-8"), home)


# The bucket that each page uses in each region.
BUCKETS = {
    "README.md": {
        "us-east-1": "results-east",
        "us-west-2": "results-west",
        "eu-central-1": "results-eu",
    },
    "docs/guides/python-stores.md": {"us-east-1": "results-east", "us-west-2": "results-west"},
    "docs/guides/python-backups.md": {"sgp1": "backups-sgp1", "nyc3": "backups-nyc3"},
}


@pytest.mark.parametrize("page", BUCKETS)
def test_page_on_s3(home, ceph, redirect_region, page):
    text = (ROOT / page).read_text(encoding="utf-8")
    for (region, bucket), cluster in zip(BUCKETS[page].items(), (ceph.a, ceph.b, ceph.a)):
        text = text.replace(bucket, cluster.new_bucket(bucket))
        redirect_region(region, cluster.endpoint)
    check_page(text, home)
