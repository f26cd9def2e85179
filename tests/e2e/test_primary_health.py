"""A primary that is slow, stalled or cut off, and what status and /readyz report (decision 0039)."""
import contextlib
import json
import signal
import threading
import time

import pytest

from support.daemon import GROUP, SLOW_PRIMARY_TOLERANCE
from support.fake_s3 import CREDENTIALS, FakeS3, hold_until, refuse
from support.regions import REGIONS, Regions, reroute
from support.relay import Relay
from support.wait import eventually

pytestmark = pytest.mark.slow

# A lease that does not expire when a daemon is starved of CPU.
LONG_LEASE = 'failover_detection_window = "20s"\n'


@pytest.fixture
def bucket(daemon):
    """The primary of a running daemon with automatic failover and the default timeouts."""
    with FakeS3() as s3:
        daemon.configure(stores={"a": s3.url(), "b": f"file://{daemon.home}/b"}, failover=True)
        daemon.start(env=CREDENTIALS)
        daemon.put("before")
        daemon.wait_settled()
        yield s3


@pytest.fixture
def regions(make_daemon):
    return Regions(make_daemon)


def test_a_slow_primary_is_not_replaced(daemon, bucket):
    def respond_slowly(execute):
        time.sleep(1.2)  # Longer than failover_check_timeout.
        return execute()

    bucket.rules.append(lambda request: respond_slowly)
    for number in range(5):
        daemon.put(f"key-{number}")
    assert daemon.status()["epoch"] == 1


def test_a_slow_client_does_not_get_a_directory_replaced(daemon):
    def body():
        yield bytes(20 << 20)  # More than the daemon buffers before it starts the write.
        time.sleep(8)  # The duration of the fault.
        yield b"end"

    daemon.configure(failover=True, group=SLOW_PRIMARY_TOLERANCE).start().wait_settled()
    assert daemon.request("PUT", f"{GROUP}/objects/k", body())[0] == 200
    assert daemon.status()["epoch"] == 1


def test_a_primary_whose_writes_hang_is_replaced(daemon, bucket):
    released = threading.Event()
    bucket.rules.append(lambda request: request.method == "PUT" and hold_until(released))
    try:
        # The hung store may still append the entry, so the outcome is unknown.
        assert b'"outcome":"unknown"' in daemon.request("PUT", f"{GROUP}/objects/k", b"x")[1]
        daemon.put("k")
        assert daemon.status()["primary"] == "b"
    finally:
        released.set()


def test_a_primary_whose_writes_all_fail_is_replaced(daemon, bucket):
    bucket.rules.append(lambda request: request.method == "PUT" and refuse(500, "InternalError"))
    daemon.request("PUT", f"{GROUP}/objects/first", b"x")
    eventually(lambda: daemon.status()["primary"] == "b")
    daemon.put("k")


@contextlib.contextmanager
def primary_behind_relays(regions, etcd, group=""):
    """Starts the regions, and yields the relays of all links to and from sgp1."""
    relays = {}

    def through_relays(region):
        def url_for(port):
            if "sgp1" not in (region, regions.region_at(port)):
                return f"http://127.0.0.1:{port}"
            relays[region, port] = stack.enter_context(Relay(port))
            return relays[region, port].endpoint
        return lambda config: reroute(config, url_for)

    with contextlib.ExitStack() as stack:
        regions.start(etcd, group=group, edit=through_relays)
        eventually(lambda: regions.put("nyc3", "k", b"old") == 200)
        yield relays


def test_a_crash_behind_a_proxy_is_detected_without_waiting_for_the_lease(regions, etcd):
    with primary_behind_relays(regions, etcd, group='failover_detection_window = "1h"\n'):
        regions.wait_healthy()
        regions["sgp1"].kill()
        eventually(lambda: regions.status("nyc3")["primary"] != "sgp1")
        eventually(lambda: regions.put("nyc3", "k", b"new") == 200)


def test_a_primary_that_reaches_only_etcd_steps_down(regions, etcd):
    with primary_behind_relays(regions, etcd) as relays:
        for relay in relays.values():
            relay.hang()
        eventually(lambda: regions.status("nyc3")["primary"] != "sgp1")
        eventually(lambda: regions.put("nyc3", "k", b"new") == 200)
        assert regions.get("sgp1", "k") != b"old"
        for relay in relays.values():
            relay.heal()
        eventually(lambda: regions.get("sgp1", "k") == b"new")


@pytest.mark.parametrize("fault", ["killed", "cut off"])
def test_a_failover_needs_the_first_command_and_repeats_the_second(regions, etcd, tmp_path, fault):
    dns = tmp_path / "dns"
    before = f"echo >> {tmp_path}/asked; test -e {tmp_path}/allowed"
    after = f"test -e {dns} || {{ echo no zone; exit 7; }}; echo $GODWIT_FAILOVER_FROM $GODWIT_FAILOVER_TO >> {dns}"
    group = f"before_failover_command = {json.dumps(before)}\nafter_failover_command = {json.dumps(after)}\n"
    with primary_behind_relays(regions, etcd, group) as relays:
        regions.wait_healthy()
        if fault == "killed":
            regions["sgp1"].kill()
        else:  # The primary still holds its lease, and steps down once a target offers a successor.
            for relay in relays.values():
                relay.hang()
        eventually(lambda: "before_failover_command failed" in regions.cli("nyc3", "status"))
        eventually(lambda: len((tmp_path / "asked").read_text()) >= 3)
        assert regions.status("nyc3")["primary"] == "sgp1"

        (tmp_path / "allowed").touch()
        eventually(lambda: regions.status("nyc3")["primary"] != "sgp1")
        primary = regions.status("nyc3")["primary"]
        eventually(lambda: regions.put(primary, "k") == 200)
        eventually(lambda: "exit code 7: no zone" in regions.cli(primary, "status"))
        dns.touch()
        eventually(lambda: dns.read_text() == f"sgp1 {primary}\n")
        eventually(lambda: "after_failover_command" not in regions.cli(primary, "status"))


def test_a_switchover_during_an_etcd_outage_leaves_the_primary_serving(regions, etcd):
    regions.start(etcd, group=LONG_LEASE)
    etcd.process.send_signal(signal.SIGSTOP)
    status, _ = regions.request("sgp1", "POST", "/switchover", b'{"dry_run": false}',
                                {"Content-Type": "application/json"})
    assert status == 503
    eventually(lambda: regions.put("nyc3", "k") == 200)


def test_pausing_a_dead_target_at_another_node_restores_sync_writes(regions, etcd):
    regions.start(etcd, group='mode = "sync"\n' + LONG_LEASE)
    regions["fra1"].kill()
    eventually(lambda: "godwit targets pause fra1" in regions.cli("sgp1", "status"))
    assert regions.put("nyc3", "k") == 503
    assert regions.request("nyc3", "POST", "/targets/fra1/pause")[0] == 204
    eventually(lambda: regions.put("nyc3", "k") == 200)

    regions.launch("fra1")
    eventually(lambda: "paused by an operator" in regions.cli("fra1", "status"))
    assert regions.request("fra1", "POST", "/targets/fra1/resume")[0] == 204
    regions.wait_healthy()
    assert regions.get("fra1", "k?from=fra1") == b"1"


def test_a_node_without_a_primary_is_not_ready(regions):
    def readiness():
        status, body = regions["fra1"].request("GET", "/readyz")
        return status, json.loads(body)["groups"]["documents"]

    regions.start(group=LONG_LEASE)
    eventually(lambda: readiness() == (200, "open"))
    for region in REGIONS[:2]:
        regions[region].kill()
    eventually(lambda: readiness() == (503, "no_primary"))
