"""Test doubles and small helpers for the tests of the Python package."""

import logging
import re
import subprocess
import sys
import textwrap
from datetime import datetime, timedelta, timezone
from pathlib import Path

from support.wait import DEFAULT_TIMEOUT, eventually

ROOT = Path(__file__).resolve().parents[2]

# A timeout, in seconds, that outlasts any test. Code that wrongly waits for it hangs the test.
FOREVER = 3600

# A busy machine can make any request slow, so the helpers leave out that warning.
SLOW_REQUEST = re.compile(r"^slow request .*\n?", re.MULTILINE)


class Result:
    """An item class in the style of other libraries."""

    def __init__(self, run_id, passed):
        self.run_id = run_id
        self.passed = passed

    def to_dict(self):
        return {"run_id": self.run_id, "passed": self.passed}


class CustomStore:
    """A user-written store. `get` raises `missing` for an unknown id."""

    def __init__(self, missing=KeyError):
        self.items = {}
        self.missing = missing

    def save(self, item):
        self.items[item.run_id] = item.to_dict()
        return item.run_id

    def get(self, id):
        if id not in self.items:
            raise self.missing(id)
        return self.items[id]

    def exists(self, id):
        return id in self.items

    def delete(self, id):
        return self.items.pop(id, None) is not None

    def list_ids(self):
        return list(self.items)


def logged(caplog, logger="godwit", level=logging.WARNING):
    """Returns the messages of `logger` and its children that have at least `level`."""
    return [
        record.getMessage()
        for record in list(caplog.records)
        if record.name.startswith(logger) and record.levelno >= level
        and not SLOW_REQUEST.match(record.getMessage())
    ]


def run_python(*parts, cwd):
    """Runs the dedented source `parts` in a new interpreter, and returns the CompletedProcess."""
    # A background job inherits an ignored SIGINT, so the handler is installed explicitly.
    prelude = "import signal; signal.signal(signal.SIGINT, signal.default_int_handler)"
    source = "\n".join([prelude, *map(textwrap.dedent, parts)])
    result = subprocess.run(
        [sys.executable, "-c", source],
        cwd=cwd,
        capture_output=True,
        text=True,
        timeout=DEFAULT_TIMEOUT,
    )
    result.stderr = SLOW_REQUEST.sub("", result.stderr)
    return result


def distinct_time():
    """Returns a time that no earlier or later write shares. Versions count milliseconds."""

    def advance_clock():
        end = datetime.now(timezone.utc) + timedelta(milliseconds=5)
        eventually(lambda: datetime.now(timezone.utc) > end, interval=0.005)
        return datetime.now(timezone.utc)

    middle = advance_clock()
    advance_clock()
    return middle
