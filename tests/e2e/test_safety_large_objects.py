"""A large object reaches its target even if the object is replaced during every copy."""
import re

import pytest

from support.fake_s3 import FakeS3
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
