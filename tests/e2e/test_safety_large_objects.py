"""A large object reaches its target over a slow link, and while it is being replaced."""
import re
import threading

import pytest

from support.daemon import GROUP
from support.fake_s3 import FakeS3, hold_until
from support.regions import REGIONS, Regions
from support.wait import eventually

SIZE = 17 << 20  # More than one part.
CREDENTIALS = {"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret",
               "AWS_REGION": "us-east-1"}


@pytest.fixture
def target(monkeypatch):
    for name, value in CREDENTIALS.items():
        monkeypatch.setenv(name, value)
    with FakeS3() as server:
        yield server


def with_sync_timeout(config, target, seconds):
    assert target in config
    return config.replace(target, f'{target}, sync_timeout = "{seconds}s"')


def assert_a_replaced_version_arrives(target, put):
    """Replaces the object with `put(body)` whenever the target's upload begins."""
    versions, stored = [], target.memory.buckets["bucket"].objects

    def rewrite():
        versions.append(len(versions) + 1)
        put(bytes([versions[-1]]) * SIZE)

    def rewrite_during_copy(request):
        if request.key == "snapshot" and "uploads" in request.query and "snapshot" not in stored:
            rewrite()

    target.rules.append(rewrite_during_copy)
    rewrite()
    eventually(lambda: "snapshot" in stored or len(versions) > 5)
    assert "snapshot" in stored, "five copies in a row were abandoned"
    body = stored["snapshot"].body
    assert body.count(body[0]) == len(body) == SIZE, "the object is a mix of versions"
    eventually(lambda: stored["snapshot"].body[0] == versions[-1])


@pytest.mark.parametrize("kind", ["directory", "bucket"])
def test_copy_from_a_local_store_finishes_its_version(daemon, target, kind):
    with FakeS3() as bucket:
        source = bucket.url() if kind == "bucket" else f"file://{daemon.home}/a"
        daemon.configure(stores={"a": source, "b": target.url()}).start().wait_settled()
        assert_a_replaced_version_arrives(target, lambda body: daemon.put("snapshot", body))


def test_copy_from_another_node_finishes_its_version(make_daemon, target):
    regions = Regions(make_daemon)
    primary, remote, other = REGIONS
    regions.launch(remote, lambda config: re.sub('file://[^"]*', target.url(), config))
    regions.launch(other)
    regions.launch(primary)
    regions.wait_healthy()

    def put(body):
        assert regions.put(primary, "snapshot?mode=async", body) == 200

    assert_a_replaced_version_arrives(target, put)


def test_a_sync_write_fails_when_its_target_receives_no_data(daemon, target):
    released = threading.Event()
    daemon.configure(stores={"a": f"file://{daemon.home}/a", "b": target.url()})
    daemon.write_config(with_sync_timeout(daemon.config_path.read_text(), 'store = "b"', 1))
    daemon.start().wait_settled()
    target.rules.append(lambda request: request.key == "k" and hold_until(released))
    try:
        status, body = daemon.request("PUT", f"{GROUP}/objects/k?mode=sync", bytes(1 << 20))
    finally:
        released.set()
    assert status == 503 and b"has not taken the data" in body, body


@pytest.mark.slow
def test_a_sync_write_waits_while_another_node_receives_data(make_daemon, target):
    regions = Regions(make_daemon)
    primary, remote, other = REGIONS
    regions.launch(remote, lambda config: re.sub('file://[^"]*', target.url(), config))
    regions.launch(other)
    regions.launch(primary, lambda config: with_sync_timeout(config, f'store = "{remote}"', 8))
    regions.wait_healthy()
    target.bytes_per_second = 4 << 20
    assert regions.put(primary, "k?mode=sync", bytes(48 << 20)) == 200
