"""Detection of files that other programs write or remove in a directory store."""
import os
import pathlib
import shutil
import threading
import time
import uuid

import pytest

from support.daemon import SLOW_PRIMARY_TOLERANCE, remove_store
from support.wait import eventually

QUIET_SECONDS = 1  # godwit replicates a file once it has not changed for this long.
INOTIFY = 'detect_changes = "inotify"\n'
INOTIFY_WITH_REMOVALS = INOTIFY + "max_deletes_per_hour = 1000\n"


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def wait_for_file(path, text):
    eventually(lambda: path.read_text() == text, ignoring=(FileNotFoundError,))


def wait_for_removal(path):
    eventually(lambda: not path.exists())


@pytest.mark.quick
def test_copies_renames_and_removals_are_replicated(daemon, tmp_path):
    daemon.configure(group=INOTIFY_WITH_REMOVALS).start().wait_settled()
    a, b, c = (tmp_path / store for store in "abc")
    write(tmp_path / "source", "a backup")
    shutil.copy(tmp_path / "source", a / "backup.tar")
    for number in range(5):
        write(a / f"day/deep/{number}", str(number))
    wait_for_file(b / "backup.tar", "a backup")
    wait_for_file(b / "day/deep/3", "3")
    wait_for_file(c / "day/deep/4", "4")
    (a / "day").rename(a / "night")
    wait_for_file(b / "night/deep/3", "3")
    wait_for_removal(b / "day/deep/3")
    (a / "backup.tar").unlink()
    wait_for_removal(b / "backup.tar")
    assert daemon.stop() == 0


def test_multi_primary_replicates_changes_at_every_store(daemon, tmp_path):
    daemon.configure(topology="multi_primary", group=INOTIFY + "max_deletes_per_hour = 2\n")
    daemon.start()
    for number, origin in enumerate("abcabc"):
        write(tmp_path / origin / f"file{number}", origin)
    for number, origin in enumerate("abcabc"):
        for store in "abc":
            wait_for_file(tmp_path / store / f"file{number}", origin)
    daemon.wait_settled()
    # Remove objects directly from the stores, as bucket lifecycle rules in two regions would.
    for origin, name in (("b", "file0"), ("c", "file1"), ("c", "file2")):
        (tmp_path / origin / name).unlink()
        for store in "abc":
            wait_for_removal(tmp_path / store / name)
    (tmp_path / "c/file3").unlink()
    eventually(lambda: daemon.status()["removals_held"])
    assert "removal/c/file3" in daemon.cli("review", expect=1).stdout
    assert (tmp_path / "a/file3").read_text() == "a"
    daemon.cli("review", "restore", "file3")
    assert (tmp_path / "c/file3").read_text() == "a"
    assert daemon.stop() == 0


def test_a_file_is_not_replicated_while_it_is_being_written(daemon, tmp_path):
    def write_until_a_later_file_is_replicated():
        """Returns False if this process paused so long that the file may have looked finished."""
        name = str(uuid.uuid4())
        source, copy = tmp_path / "a" / name, tmp_path / "b" / name
        times = [time.monotonic()]
        with source.open("wb", buffering=0) as file:
            def append_and_check(barrier):
                file.write(b"more")
                times.append(time.monotonic())
                return (tmp_path / "b" / barrier).exists()

            for barrier in (f"{name}.1", f"{name}.2"):
                write(tmp_path / "a" / barrier, "x")
                eventually(lambda: append_and_check(barrier))
            was_copied = copy.exists()
        times.append(time.monotonic())
        if max(later - earlier for earlier, later in zip(times, times[2:])) > 0.9 * QUIET_SECONDS:
            return False
        return source, copy, was_copied

    daemon.configure(group=INOTIFY).start().wait_settled()
    source, copy, was_copied_early = eventually(write_until_a_later_file_is_replicated)
    assert not was_copied_early
    wait_for_file(copy, source.read_text())


@pytest.mark.slow
def test_a_file_that_keeps_changing_counts_as_lag_and_is_replicated(daemon, tmp_path):
    def lag_ms():
        return daemon.status()["targets"][0]["lag_ms"]

    def keep_writing():
        number = 0
        while not done.wait(pause):
            number += 1
            write(tmp_path / "a/log", f"line {number}")

    daemon.configure(group='detect_changes = "scan"\nscan_interval = "5s"\n').start().wait_settled()
    pause = 0.001  # makes the first copy fail
    done, writer = threading.Event(), threading.Thread(target=keep_writing)
    writer.start()
    try:
        eventually(lambda: lag_ms() > 1000)
        eventually(lambda: "external tools are writing 1 object;"
                   in daemon.cli("status", expect=(0, 1)).stdout)
        pause = 0.1
        eventually((tmp_path / "b/log").exists)
    finally:
        done.set()
        writer.join()
    wait_for_file(tmp_path / "b/log", (tmp_path / "a/log").read_text())
    eventually(lambda: lag_ms() == 0)


def test_changes_are_found_after_the_inotify_queue_overflows(daemon, tmp_path):
    daemon.configure(group=INOTIFY).start().wait_settled()
    queue_size = int(pathlib.Path("/proc/sys/fs/inotify/max_queued_events").read_text())
    with daemon.frozen():
        for number in range(queue_size):
            # Alternate between two files, because the kernel merges identical adjacent events.
            with (tmp_path / f"a/filler{number % 2}").open("a") as file:
                file.write("x")
        write(tmp_path / "a/new/file", "after the overflow")
    wait_for_file(tmp_path / "b/new/file", "after the overflow")


def test_sigkill_while_files_are_written_loses_no_file(daemon, tmp_path):
    daemon.configure(group=INOTIFY).start()
    names = [f"dir{number % 7}/file{number}" for number in range(300)]
    for number, name in enumerate(names):
        write(tmp_path / "a" / name, name)
        if number == 150:
            daemon.kill()
        if number == 220:
            daemon.start()
    for name in names:
        for target in "bc":
            wait_for_file(tmp_path / target / name, name)
    assert daemon.stop() == 0


def test_an_emptied_primary_does_not_empty_the_targets(daemon, tmp_path):
    def remaining():
        return sum(name.startswith("file") for name in os.listdir(tmp_path / "b"))

    daemon.configure(failover=True, group=SLOW_PRIMARY_TOLERANCE + (
        'detect_changes = "inotify, scan"\nscan_interval = "1s"\n'
        "max_deletes_per_hour = 5\n")).start()
    names = [f"file{number}" for number in range(20)]
    for name in names:
        write(tmp_path / "a" / name, "x")
    for name in names:
        wait_for_file(tmp_path / "b" / name, "x")
    for name in names:
        (tmp_path / "a" / name).unlink()
    eventually(lambda: "removals_held" in daemon.log())
    eventually(lambda: remaining() == daemon.status()["removals_held"])
    # A scan that finds too many deletes replicates none of them, so all 20 may await review.
    held = remaining()
    assert held >= 15

    # A failover outlasts one scan interval, so waiting for a failover lets another scan run.
    remove_store(tmp_path / "a")
    eventually(lambda: daemon.status()["primary"] != "a")
    daemon.put("barrier")
    wait_for_file(tmp_path / "b/barrier", "x")
    assert remaining() == held


def test_held_removals_are_counted_and_an_operator_applies_them(daemon, tmp_path):
    cli = daemon.configure(group=INOTIFY + "max_deletes_per_hour = 5\n").start().cli
    for number in range(20):
        daemon.put(f"k{number}")
    daemon.wait_settled()
    for number in range(20):
        (tmp_path / f"a/k{number}").unlink()
    eventually(lambda: daemon.status()["removals_held"] == 15)
    status = cli("status", expect=1).stdout
    assert "g: 15 removals are on hold: external clients removed more than 5 objects" in status
    assert "do: godwit review --kind removal --group g" in status
    assert b'godwit_removals_held{group="g"} 15\n' in daemon.request("GET", "/metrics")[1]
    cli("jobs", "sync", expect=(0, 3))
    assert daemon.status()["removals_held"] == 15, "a sync job does not apply held removals"
    assert cli("review", "drop", "--all", "--yes").stdout.count("dropped  removal/a/") == 15
    daemon.wait_settled()
    assert cli("status").stdout.startswith("All is well.\n")
    assert os.listdir(tmp_path / "b") == [".godwit"]


def test_held_removals_outlast_a_restart(daemon, tmp_path):
    daemon.configure(group=INOTIFY + "max_deletes_per_hour = 1\n").start()
    for number in range(4):
        daemon.put(f"k{number}")
    daemon.wait_settled()
    for number in range(4):
        (tmp_path / f"a/k{number}").unlink()
    eventually(lambda: daemon.status()["removals_held"] == 3)
    for end in daemon.stop, daemon.kill:
        end()
        daemon.start().cli("jobs", "sync", expect=None)
        eventually(lambda: daemon.status()["removals_held"] == 3)
        assert [len(list((tmp_path / store).glob("k*"))) for store in "abc"] == [0, 3, 3]
