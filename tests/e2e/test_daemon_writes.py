"""Writes through the daemon, across clean stops, crashes and the loss of the primary."""
import contextlib
import json
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.daemon import GROUP, NO_SPURIOUS_FAILOVER, SLOW_PRIMARY_TOLERANCE, remove_store
from support.fake_s3 import CREDENTIALS, FakeS3, hold_until
from support.wait import eventually
from support.write_load import WriteLoad


def assert_stored(path, bodies):
    """Waits until the file has one of `bodies`. A write is installed after the response."""
    eventually(lambda: path.read_bytes() in bodies, ignoring=(FileNotFoundError,))


@pytest.mark.quick
def test_a_sync_write_reaches_every_store(daemon, tmp_path):
    daemon.configure().start()
    status, receipt = daemon.request("PUT", f"{GROUP}/objects/x/y?mode=sync", b"hello")
    assert (status, [each["ack"] for each in json.loads(receipt)["targets"]]) == (200, ["acknowledged"] * 2)
    for store in "abc":
        assert_stored(tmp_path / store / "x/y", [b"hello"])
    assert daemon.request("GET", f"{GROUP}/objects/x/y?preference=secondary") == (200, b"hello")
    assert daemon.stop() == 0
    assert "all targets are caught up" in daemon.log()


@pytest.mark.quick
def test_sigkill_under_load_loses_no_acknowledged_write(daemon, tmp_path):
    daemon.configure(group='late_write_window = "2s"\n')
    allowed = {}
    for _ in range(3):
        with WriteLoad(daemon.start()) as load:
            load.wait_for_writes()
            daemon.kill()
        load.update_allowed(allowed)
    daemon.start().wait_settled()
    for key, bodies in allowed.items():
        b, c = ((tmp_path / store / key).read_bytes() for store in "bc")
        assert b in bodies, key
        assert b == c, key
        assert_stored(tmp_path / "a" / key, [b])
    for target in "bc":
        status, body = daemon.request("POST", f"{GROUP}/jobs",
                                      {"kind": "verify", "target": target, "level": "content"})
        assert status == 202, body
        job = f"/api/v1/jobs/{json.loads(body)['id']}"
        eventually(lambda: daemon.get_json(job)["state"] != "running")
        assert daemon.get_json(job)["all_well"]


def test_writes_wait_for_a_failover_instead_of_failing(daemon, tmp_path):
    daemon.configure(failover=True, group='mode = "semi_sync"\n' + SLOW_PRIMARY_TOLERANCE).start()
    with WriteLoad(daemon) as load:
        load.wait_for_writes()
        remove_store(tmp_path / "a")
        eventually(lambda: daemon.status()["primary"] != "a")
        load.wait_for_writes()
    # Only writes in flight when the primary was removed may fail, and never as "not applied".
    assert [error for error in load.errors if b'"outcome":"not_applied"' in error] == []
    assert len(load.errors) <= len(load.threads)
    primary = tmp_path / daemon.status()["primary"]
    for key, bodies in load.update_allowed({}).items():
        assert_stored(primary / key, bodies)


def test_a_stop_under_load_replicates_all_acknowledged_writes(daemon, tmp_path):
    daemon.configure(node='drain_timeout = "100s"\n').start()
    with WriteLoad(daemon) as load:
        load.wait_for_writes()
        assert daemon.stop() == 0
    for key, bodies in load.update_allowed({}).items():
        for store in "abc":
            assert (tmp_path / store / key).read_bytes() in bodies, key
    assert "undelivered writes remain" not in daemon.log()


def test_a_paused_target_keeps_its_backlog_across_a_restart(daemon, tmp_path):
    daemon.configure().start()
    assert daemon.request("POST", f"{GROUP}/targets/b/pause")[0] == 204
    for number in range(5):
        daemon.put(number)
    assert daemon.stop(signal.SIGINT) == 0
    assert "undelivered writes remain; replication resumes at the next start group=g target=b tasks=5" in daemon.log()
    daemon.start()
    assert daemon.status()["targets"][0]["state"] == "paused"
    assert daemon.request("POST", f"{GROUP}/targets/b/resume")[0] == 204
    daemon.wait_settled()
    assert (tmp_path / "b/4").read_bytes() == b"x"


@pytest.mark.slow
def test_a_stop_does_not_wait_for_a_write_to_a_hung_store(daemon, tmp_path):
    released = threading.Event()
    with FakeS3() as hung, contextlib.ExitStack() as cleanup:
        pool = cleanup.enter_context(ThreadPoolExecutor(1))
        cleanup.callback(released.set)
        daemon.write_config(daemon.base_config(node='drain_timeout = "3s"\n') + f"""
            [stores.a]
            url = "file://{tmp_path}/a"
            [stores.b]
            url = "{hung.url()}"
            [stores.c]
            url = "file://{tmp_path}/c"
            [groups.g]
            primary = "a"
            targets = [{{ store = "b", sync_timeout = "1h" }}, {{ store = "c" }}]
            health_check_timeout = "1h"
            {NO_SPURIOUS_FAILOVER}""").start(env=CREDENTIALS).wait_settled()
        daemon.put("first?mode=sync")  # The first write can wait for the markers.
        daemon.wait_settled()
        # Store b stops responding, so a write is still waiting when the shutdown drain ends.
        hung.rules.append(lambda _request: hold_until(released))
        write = pool.submit(daemon.request, "PUT", f"{GROUP}/objects/k?mode=sync&timeout=1h", b"x")
        eventually((tmp_path / "c/k").exists)
        assert not write.done()
        assert daemon.stop() == 0
    assert "undelivered writes remain" in daemon.log()
    response = json.loads(write.result()[1])
    assert response["error"]["outcome"] == "applied"
    assert response["error"]["reason"] == "insufficient_acks"
    assert response["receipt"]["targets"][0]["ack"] == "pending"
