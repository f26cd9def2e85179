"""Faults that no client request reveals: failing background work, and a lost etcd member."""
import pytest

from support.fake_s3 import CREDENTIALS, FakeS3, refuse
from support.regions import Regions
from support.relay import Relay
from support.wait import eventually


def attention_kinds(status):
    return {problem["kind"] for problem in status["attention"]}


def test_a_version_that_cannot_expire_appears_in_status_log_and_metrics(daemon):
    with FakeS3() as s3:
        s3.rules.append(lambda request: "delete" in request.query and b"/versions/" in request.body
                        and refuse(403, "AccessDenied"))
        daemon.configure(stores={"a": s3.url(), "b": f"file://{daemon.home}/b"},
                         group='keep_versions = "10s"\n').start(env=CREDENTIALS).wait_settled()
        daemon.put("k", b"1")
        daemon.put("k", b"2")
        eventually(lambda: "background" in attention_kinds(daemon.status()))
        assert "cannot expire older versions at a" in daemon.cli("status", expect=1).stdout
        assert "cannot expire older versions" in daemon.log()
        assert b'godwit_background_failing{group="g"} 1' in daemon.request("GET", "/metrics")[1]
        s3.rules.clear()
        eventually(lambda: not daemon.status()["attention"])


@pytest.mark.slow
def test_a_lost_etcd_member_is_reported_while_etcd_still_works(make_daemon, etcd):
    with Relay(etcd.url) as member:
        regions = Regions(make_daemon).start(etcd, more_etcd_endpoints=[member.endpoint])
        member.cut()
        eventually(lambda: "etcd_member" in attention_kinds(regions.status("nyc3")))
        for command in ("status", "doctor"):
            assert f"etcd member {member.endpoint} fails" in regions.cli("nyc3", command)
        metrics = regions["nyc3"].request("GET", "/metrics")[1]
        assert b'godwit_etcd_members_failing{group="documents"} 1' in metrics
        assert "cannot use an etcd member" in regions["nyc3"].log()
        member.heal()
        regions.wait_healthy()
