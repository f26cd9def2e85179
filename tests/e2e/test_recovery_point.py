"""A failover and `godwit recover` land on a state that the primary had.

A backup tool writes pack-2, overwrites its index, and deletes pack-1. The primary is lost while
pack-2 is still on its way to the target, which has already received a later key.
"""
import threading

import pytest

from support.commands import summary, unwrapped
from support.daemon import GROUP, remove_store
from support.fake_s3 import CREDENTIALS, FakeS3, hold_until, refuse
from support.serving import listen_options
from support.wait import eventually

FIRST_BACKUP = {"repo/pack-1": b"monday", "repo/index": b"pack-1"}
SECOND_PACK = b"tuesday" * 20_000  # Is too large to travel inside the log.


@pytest.fixture
def target():
    """An S3 service that holds back pack-2, and refuses it once `target.link_lost` is set."""
    with FakeS3() as s3:
        s3.link_lost = threading.Event()
        s3.rules.append(lambda request: request.body == SECOND_PACK
                        and hold_until(s3.link_lost, refuse(503, "SlowDown")))
        yield s3
        s3.link_lost.set()


def start_with_first_backup(daemon, target, group=""):
    daemon.configure(stores={"a": f"file://{daemon.home}/a", "b": target.url()}, group=group)
    daemon.start(env=CREDENTIALS).wait_settled()
    for key, body in FIRST_BACKUP.items():
        daemon.put(f"{key}?mode=sync", body)
    daemon.wait_settled()


def write_second_backup(daemon):
    daemon.put("repo/pack-2", SECOND_PACK)
    daemon.put("repo/index", b"pack-2")
    assert daemon.request("DELETE", f"{GROUP}/objects/repo/pack-1")[0] == 200
    daemon.put("repo/snapshot-2", b"index")


def wait_for_the_later_key(target):
    objects = target.memory.buckets["bucket"].objects
    eventually(lambda: any(b"repo/snapshot-2" in each.body for each in list(objects.values())))


def objects_of(daemon):
    listed = eventually(lambda: daemon.get_json(f"{GROUP}/objects"))["objects"]
    return {each["key"]: daemon.request("GET", f"{GROUP}/objects/{each['key']}")[1] for each in listed}


def keys_to_review(daemon):
    return {item["key"] for item in daemon.get_json(f"{GROUP}/review")["items"]}


def fail_over(daemon, target):
    """Loses the primary, promotes the target, and returns the report."""
    remove_store(daemon.home / "a")
    report = summary(daemon.cli, "failover", "b", "--yes")
    target.link_lost.set()
    return report


@pytest.mark.quick
def test_an_async_failover_keeps_the_last_complete_backup(daemon, target):
    start_with_first_backup(daemon, target)
    recovery_point = daemon.status()["targets"][0]["recovery_point"]
    write_second_backup(daemon)
    wait_for_the_later_key(target)
    assert f"recovery point of b: {recovery_point}" in unwrapped(daemon.cli("status", expect=None).stdout)
    assert b'godwit_recovery_point_timestamp_seconds{group="g",target="b"' in daemon.request("GET", "/metrics")[1]
    assert f"Recovery point: {recovery_point}" in daemon.cli("failover", "b").stdout

    report = fail_over(daemon, target)
    assert objects_of(daemon) == FIRST_BACKUP
    assert {write["key"] for write in report["at_risk"]} == {*FIRST_BACKUP, "repo/pack-2", "repo/snapshot-2"}
    assert "repo/snapshot-2" in keys_to_review(daemon)
    event = f"to b; recovery point: {recovery_point}"
    eventually(lambda: event in daemon.log())
    assert f"after the recovery point {recovery_point}" in unwrapped(daemon.cli("failover", "--history").stdout)


def test_a_forced_failover_during_a_catch_up_keeps_the_last_complete_backup(daemon, target):
    start_with_first_backup(daemon, target, 'mode = "semi_sync"\non_insufficient_acks = "degrade"\n')
    daemon.cli("targets", "pause", "b")
    write_second_backup(daemon)
    daemon.cli("targets", "resume", "b")
    wait_for_the_later_key(target)

    report = fail_over(daemon, target)
    assert objects_of(daemon) == FIRST_BACKUP
    assert "recovery_point" in report


def test_recover_in_the_middle_of_a_backup_keeps_the_last_complete_backup(daemon, target):
    start_with_first_backup(daemon, target)
    recovery_point = daemon.status()["targets"][0].get("recovery_point")
    write_second_backup(daemon)
    wait_for_the_later_key(target)
    daemon.kill()
    daemon.config_path.unlink()

    recover = ("recover", target.url(), "--new-secret", "--data-dir", "new", *listen_options()[:2],
               "--api-listen", f"127.0.0.1:{daemon.port}")
    plan = daemon.godwit(*recover, "--dry-run", env=CREDENTIALS).stdout
    report = summary(daemon.godwit, *recover, env=CREDENTIALS)
    daemon.start(env=CREDENTIALS)
    daemon.token = (daemon.home / "new/api_token").read_text().strip()
    assert objects_of(daemon) == FIRST_BACKUP
    # The target has received all writes of the second backup, and lacks only the body of pack-2.
    assert keys_to_review(daemon) == {*FIRST_BACKUP, "repo/pack-2", "repo/snapshot-2"}
    assert "Recovery point: " in plan and report["recovery_point"] == recovery_point
