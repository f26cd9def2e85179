"""The daemon on a machine that is suspended, out of disk or descriptors, or has a jumping clock.

No acknowledged write may be lost, and the daemon must recover without an operator.
"""
import contextlib
import glob
import json
import os
import pathlib
import subprocess
import tempfile
import time
import uuid

import pytest

from support.commands import unwrapped
from support.daemon import GROUP
from support.plain_files import installed
from support.small_disk import fill_disk
from support.wait import eventually
from support.write_load import WriteLoad


def read(daemon, store, key):
    return (daemon.home / store / key).read_bytes()


def try_put(daemon, key):
    return daemon.request("PUT", f"{GROUP}/objects/{key}", b"x")


def assert_nothing_lost(daemon, load):
    """Asserts that all stores hold each key's last acknowledged body or a later body in doubt."""
    daemon.wait_settled()
    assert load.acknowledged
    for key, body in load.acknowledged.items():
        stored = read(daemon, "b", key)
        assert stored in [body, *load.in_doubt[key]], key
        assert read(daemon, "c", key) == stored, key
        installed(daemon.home / "a" / key, stored)


def assert_unaffected(daemon, load):
    """Asserts that no write was lost, no request failed, and the primary did not move."""
    assert_nothing_lost(daemon, load)
    assert not load.errors
    assert not any(load.in_doubt.values())
    status = daemon.status()
    assert (status["primary"], status["epoch"]) == ("a", 1), "the group failed over"


@pytest.mark.slow
def test_suspension_for_a_minute_causes_no_error_and_no_failover(daemon):
    # Raise the request timeout, or requests in flight would time out during the suspension.
    daemon.configure(failover=True).start()
    with WriteLoad(daemon, timeout=300, query="?timeout=5m") as load:
        load.wait_for_writes()
        with daemon.frozen():
            time.sleep(60)  # The duration of the fault.
        load.wait_for_writes(100)
    assert_unaffected(daemon, load)
    assert daemon.stop() == 0


@pytest.mark.tools
def test_clock_jumps_neither_lose_nor_reorder_writes(daemon, tmp_path):
    libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    if not libraries:
        pytest.skip("needs libfaketime")

    def set_clock_offset(seconds):
        (tmp_path / "clock.new").write_text(f"{seconds:+d}\n")
        (tmp_path / "clock.new").rename(tmp_path / "clock")

    set_clock_offset(0)
    daemon.configure(failover=True).start(env={
        "LD_PRELOAD": libraries[0], "FAKETIME_TIMESTAMP_FILE": tmp_path / "clock",
        "FAKETIME_NO_CACHE": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        "NO_FAKE_STAT": "1"})  # A real clock jump does not change the times of existing files.
    with WriteLoad(daemon, threads=2) as load:
        for offset in (0, 3600, -3600, 0):
            set_clock_offset(offset)
            load.wait_for_writes(100)  # Enough to overwrite keys from before the jump.
    assert_unaffected(daemon, load)
    assert [target["lag_ms"] for target in daemon.status()["targets"]] == [0, 0]


@pytest.mark.slow
def test_full_data_dir_refuses_writes_until_space_is_freed(mount_small_disk, daemon):
    def refuses_a_write():
        fill_disk(disk)  # Takes the space of any ballast that the catalogs have released.
        key = f"full/{uuid.uuid4().int:0200}"
        status, body = try_put(daemon, key)
        if status == 200:
            return False  # The database still has preallocated space.
        error = json.loads(body)["error"]
        is_refused = error["outcome"] == "not_applied"  # The outcome of the first failure is unknown.
        if (status, error["code"]) != (507, "no_space") or (is_refused and (daemon.home / "a" / key).exists()):
            pytest.fail(f"wrong error, or the refused write took effect: {status} {error}")
        return is_refused

    disk = mount_small_disk("data", "128m")
    daemon.configure().start()
    with WriteLoad(daemon, threads=1) as load:
        load.wait_for_writes()
    daemon.wait_settled()
    # RocksDB preallocates space at the end of each catalog's log. Release that space, because the
    # test would take long to use it up.
    for log in disk.glob("g/catalog-*/*.log"):
        subprocess.run(["fallocate", "--punch-hole", "--offset", str(log.stat().st_size + 16384),
                        "--length", "1G", log], check=True)

    filler = fill_disk(disk)
    eventually(refuses_a_write)

    filler.unlink()
    eventually(lambda: try_put(daemon, "after")[0] == 200)
    assert_nothing_lost(daemon, load)
    assert daemon.stop() == 0
    daemon.start().wait_settled()
    assert read(daemon, "c", "after") == b"x"


@pytest.mark.slow
def test_full_target_catches_up_when_space_is_freed(mount_small_disk, daemon):
    disk = mount_small_disk("b", "8m")
    daemon.configure().start()
    daemon.put("before")
    daemon.wait_settled()

    filler = fill_disk(disk)
    keys = [f"full/{number}" for number in range(20)]
    for key in keys:
        daemon.put(key, os.urandom(65536))
    eventually(lambda: [each["kind"] for each in daemon.status()["attention"]] == ["full"])
    eventually(lambda: "is out of space; 20 writes pending" in daemon.cli("status", expect=1).stdout)
    eventually((daemon.home / "c" / keys[-1]).exists)

    filler.unlink()
    daemon.wait_settled()
    for key in keys:
        installed(daemon.home / "a" / key, read(daemon, "b", key))


@pytest.mark.slow
def test_running_out_of_descriptors_loses_nothing(daemon):
    daemon.configure().start(under=["prlimit", "--nofile=64:"])
    with contextlib.ExitStack() as idle_connections:
        for _ in range(100):
            connection = idle_connections.enter_context(contextlib.closing(daemon.connect()))
            with contextlib.suppress(OSError):
                connection.connect()
        eventually(lambda: len(os.listdir(f"/proc/{daemon.process.pid}/fd")) >= 64)
        with WriteLoad(daemon, threads=8) as load:
            time.sleep(2)  # The duration of the fault.
            idle_connections.close()
            load.wait_for_writes(1)
    eventually(lambda: try_put(daemon, "after")[0] == 200)
    assert_nothing_lost(daemon, load)
    assert read(daemon, "c", "after") == b"x"
    assert daemon.stop() == 0


@pytest.fixture
def public_directory():
    """A directory that other users can reach, unlike tmp_path."""
    with tempfile.TemporaryDirectory(prefix="godwit-test.") as path:
        yield pathlib.Path(path)


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to switch to another user")
def test_daemon_needs_no_privileges(public_directory, make_daemon):
    nobody = 65534
    as_nobody = ["setpriv", f"--reuid={nobody}", f"--regid={nobody}", "--clear-groups",
                 "--no-new-privs"]
    daemon = make_daemon(home=public_directory).configure()
    for path in (daemon.home, daemon.config_path):
        os.chown(path, nobody, nobody)
    for run in range(2):
        daemon.start(under=as_nobody)
        for size in (0, 5, 5_000_000):
            key, body = f"{run}/{size}", os.urandom(size)
            daemon.put(key, body)
            daemon.wait_settled()
            for store in "abc":
                assert daemon.request("GET", f"{GROUP}/objects/{key}?from={store}") == (200, body)
        assert daemon.stop() == 0

    umask = os.umask(0)
    os.umask(umask)
    replica = daemon.home / "b/0/5"
    assert replica.stat().st_mode & 0o777 == 0o644 & ~umask
    subprocess.run([*as_nobody, "cat", replica], check=True, capture_output=True)


def test_a_new_disk_at_the_same_path_is_filled_but_its_bare_mount_point_is_not(
        daemon, mount_small_disk):
    disk, spare = mount_small_disk("c", "8m"), mount_small_disk("spare", "8m")
    daemon.configure().start()
    try_put(daemon, "before")
    daemon.wait_settled()
    subprocess.run(["umount", "-l", disk], check=True)
    try:
        try_put(daemon, "after")
        eventually(lambda: "was replaced" in unwrapped(daemon.godwit("status", expect=None).stdout))
        assert not any(disk.iterdir())
    finally:
        subprocess.run(["mount", "--bind", spare, disk], check=True)
    daemon.godwit("targets", "remove", "c", "--yes")
    daemon.godwit("targets", "add", "c")
    eventually(lambda: read(daemon, "c", "before") == read(daemon, "c", "after"), ignoring=(OSError,))
