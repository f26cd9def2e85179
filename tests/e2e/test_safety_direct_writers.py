"""Real tools that write directly to a store, and that neither spare `.godwit/` nor follow a failover."""
import os
import shutil
import subprocess
import time

import pytest

from support.daemon import SLOW_PRIMARY_TOLERANCE
from support.wait import eventually

DAY = 24 * 3600


def files(directory):
    return {path.name: path.read_text() for path in directory.iterdir() if path.is_file()}


def wait_for_files(directory, expected):
    eventually(lambda: files(directory) == expected, ignoring=(FileNotFoundError,))


@pytest.mark.skipif(not shutil.which("rsync"), reason="rsync is not installed")
def test_rsync_with_delete_works_every_night(daemon, tmp_path):
    source = tmp_path / "source"
    source.mkdir()

    def mirror(night, **written):
        for name, text in written.items():
            (source / name).write_text(text)
            os.utime(source / name, (time.time() - (100 - night) * DAY,) * 2)
        subprocess.run(["rsync", "-rt", "--delete", f"{source}/", tmp_path / "a"], check=True)

    mirror(0, ledger="0", day0="x", constant="x")
    daemon.configure(group='detect_changes = "inotify"\nmax_deletes_per_hour = 1000\n'
                           'keep_versions = "1h"\nhealth_check_timeout = "2s"\n').start().wait_settled()
    for night in (1, 2):
        (source / f"day{night - 1}").unlink()
        mirror(night, **{"ledger": str(night), f"day{night}": "x"})
        for store in "bca":
            wait_for_files(tmp_path / store, files(source))
        eventually(lambda: not daemon.status()["attention"])


def test_the_configured_primary_is_still_watched_after_the_primary_has_moved(daemon, tmp_path):
    daemon.configure(failover=True, group=SLOW_PRIMARY_TOLERANCE + 'detect_changes = "inotify"\n')
    daemon.start().put("latest", b"monday")
    daemon.wait_settled().cli("failover", "b", "--yes")
    daemon.wait_settled()
    eventually(lambda: [each["kind"] for each in daemon.status()["attention"]] == ["primary_moved"])
    for day in ("tuesday", "wednesday"):
        for name in ("latest", day):
            (tmp_path / "a" / name).write_text(day)
        written = files(tmp_path / "a")
        for store in "bca":
            wait_for_files(tmp_path / store, written)
    assert daemon.status()["conflicts"] == 0
