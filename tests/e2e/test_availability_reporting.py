"""Faults that a probe of the primary does not reveal, such as failing background work."""
import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.commands import unwrapped
from support.daemon import GROUP
from support.fake_s3 import CREDENTIALS, FakeS3, hold_until, refuse
from support.regions import Regions
from support.relay import Relay
from support.wait import eventually

LARGE = bytes(100_000)  # Is too large to travel inside the log.


def attention_kinds(status):
    return {problem["kind"] for problem in status["attention"]}


def test_a_version_that_cannot_expire_appears_in_status_log_and_metrics(daemon):
    with FakeS3() as s3:
        s3.rules.append(lambda request: "delete" in request.query and b"/bodies/" in request.body
                        and refuse(403, "AccessDenied"))
        daemon.configure(stores={"a": s3.url(), "b": f"file://{daemon.home}/b"},
                         group='keep_versions = "10s"\nhealth_check_interval = "1s"\n')
        daemon.start(env=CREDENTIALS).wait_settled()
        daemon.put("k", b"1")
        daemon.put("k", b"2")
        eventually(lambda: "background" in attention_kinds(daemon.status()))
        assert "cannot delete replaced data at a" in unwrapped(daemon.cli("status", expect=1).stdout)
        assert "cannot delete replaced data" in daemon.log()
        assert b'godwit_problem{kind="background"' in daemon.request("GET", "/metrics")[1]
        s3.rules.clear()
        eventually(lambda: not daemon.status()["attention"])


@pytest.mark.slow
def test_a_lost_etcd_member_is_reported_while_etcd_still_works(make_daemon, etcd):
    with Relay(etcd.url) as member:
        regions = Regions(make_daemon).start(etcd, more_etcd_endpoints=[member.endpoint])
        member.cut()
        eventually(lambda: "etcd_member" in attention_kinds(regions.status("nyc3")))
        for command in ("status", "doctor"):
            assert f"etcd member {member.endpoint} is unhealthy" in regions.cli("nyc3", command)
        metrics = regions["nyc3"].request("GET", "/metrics")[1]
        assert b'godwit_problem{kind="etcd_member"' in metrics
        assert "cannot use an etcd member" in regions["nyc3"].log()
        member.heal()
        regions.wait_healthy()


@contextlib.contextmanager
def with_buckets(daemon):
    """Starts a daemon with the primary a and the target b. Yields their S3 services."""
    with FakeS3() as a, FakeS3() as b:
        daemon.configure(stores={"a": a.url(), "b": b.url()}, failover=True)
        daemon.start(env=CREDENTIALS).put("k")
        eventually(lambda: "k" in a.memory.buckets["bucket"].objects)
        daemon.wait_settled()
        yield a, b


@pytest.mark.slow
@pytest.mark.parametrize("method, calls", [("PUT", "writes"), ("GET", "reads")])
def test_hanging_requests_are_reported_although_the_probes_pass(daemon, method, calls):
    released = threading.Event()
    with with_buckets(daemon) as (a, _), ThreadPoolExecutor() as pool:
        a.rules.append(lambda request: request.method == method and (request.key == "k" or request.body == LARGE)
                       and hold_until(released))
        pool.submit(daemon.request, method, f"{GROUP}/objects/k", LARGE if method == "PUT" else None)
        try:
            eventually(lambda: f"{calls} get no response" in repr(daemon.status()["attention"]),
                       timeout=50)  # The request itself times out after a minute.
        finally:
            released.set()
        eventually(lambda: not daemon.status()["attention"])


@pytest.mark.quick
def test_a_full_target_replaces_a_lost_primary(daemon):
    with with_buckets(daemon) as (a, b):
        b.rules.append(lambda request: request.method == "PUT" and request.body == LARGE
                       and refuse(403, "QuotaExceeded"))
        daemon.put("new", LARGE)
        eventually(lambda: "full" in attention_kinds(daemon.status()))
        assert "a failover to b could lose 1 write" in daemon.cli("status", expect=1).stdout
        a.rules.append(lambda _request: refuse(500, "InternalError"))
        eventually(lambda: daemon.status()["primary"] == "b")


@pytest.mark.quick
def test_a_primary_that_fails_every_get_is_bypassed_and_reported(daemon):
    with with_buckets(daemon) as (a, _):
        a.rules.append(lambda request: request.method == "GET" and refuse(500, "InternalError"))
        eventually(lambda: daemon.request("GET", f"{GROUP}/objects/k")[0] == 200)

        def is_reported_after_a_read():
            assert daemon.request("GET", f"{GROUP}/objects/k") == (200, b"x")
            return "cannot read objects at a" in repr(daemon.status()["attention"])

        eventually(is_reported_after_a_read, interval=0.5)
        a.rules.clear()
        eventually(lambda: not is_reported_after_a_read())
