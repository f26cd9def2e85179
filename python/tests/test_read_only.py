"""Tests stores that are opened with `read_only`, as on a second machine."""

import shutil
import threading

import pytest

import godwit
from godwit.stores.replication import ReadPreference, ReplicaTarget, ReplicationConfig, ReplicationMode
from support.fake_s3 import FakeS3, drop_request, hold_until, refuse


@pytest.fixture
def servers(cleanup):
    return [cleanup.enter_context(FakeS3()) for _ in range(3)]


def read_scaling(servers, **options):
    """Returns a store with the specification's configuration for read scaling."""
    primary, *replicas = (
        godwit.get_store("s3", bucket="bucket", region="r", endpoint=s3.endpoint, access_key="k", secret_key="s")
        for s3 in servers
    )
    config = ReplicationConfig(
        mode=ReplicationMode.ASYNC,
        targets=[
            ReplicaTarget(name=f"read-replica-{i}", store=store, region="us-east-1", is_read_replica=True)
            for i, store in enumerate(replicas, 1)
        ],
        read_preference=ReadPreference.SECONDARY,
    )
    return godwit.ReplicatedStore(primary, config, **options)


@pytest.fixture
def reader(home, servers, cleanup):
    with read_scaling(servers) as writer:
        writer.save({"run_id": "r1", "passed": True})
    shutil.rmtree(home / "state")
    for s3 in servers:
        s3.requests.clear()
    return cleanup.enter_context(read_scaling(servers, read_only=True))


async def test_a_reader_uses_both_replicas_and_writes_nothing(home, servers, reader):
    assert reader.get("r1").passed and (await reader.get_async("r1")).passed
    assert all(any(request.key == "r1" for request in s3.requests) for s3 in servers[1:])
    assert reader.list_ids() == ["r1"] and not reader.exists("r2")
    reader.get_file("r1", home / "r1")
    assert [target["lag_ms"] for target in reader.get_stats()["health"]["targets"]] == [None, None]
    with pytest.raises(godwit.GodwitError, match="read_only"):
        reader.delete("r1")
    assert reader.close().drained
    assert {request.method for s3 in servers for request in s3.requests} == {"GET", "HEAD"}
    assert not (home / "state").exists()


def test_a_reader_skips_stores_that_fail_or_hang(servers, reader, cleanup):
    ended = threading.Event()
    cleanup.callback(ended.set)
    servers[1].rules.append(lambda request: hold_until(ended, drop_request))
    servers[2].rules.append(lambda request: refuse(403, "AccessDenied"))
    assert reader.get("r1").passed and reader.list_ids() == ["r1"]
