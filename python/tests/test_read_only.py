"""Tests stores that are opened with `read_only`, as on a second machine."""

import shutil
import threading

import pytest

import godwit
from godwit.crdt import GCounter
from godwit.multi_primary import MultiMasterDB
from godwit.quorum import LeaderlessDB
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


def test_a_reader_follows_a_writer_that_replaces_its_checkpoints(servers, reader):
    with read_scaling(servers) as writer:
        for batch in range(4):
            for number in range(70):
                writer.save({"run_id": f"n{number}", "batch": batch})
            writer.delete(f"n{batch}")
            writer.full_sync()
            assert reader.list_ids("n") == writer.list_ids("n")
            assert reader.get("n69").batch == batch and not reader.exists(f"n{batch}")


@pytest.mark.parametrize("size", [10, 100_000])
def test_a_reader_finds_an_object_whose_name_the_stores_refuse(servers, reader, size):
    for s3 in servers:
        s3.rules.append(lambda request: request.method == "PUT" and request.key == "r1" and refuse(403, "AccessDenied"))
    writer = read_scaling(servers)
    writer.save(b"x" * size, id="r1")
    writer.close()
    with read_scaling(servers, read_only=True) as later:  # `reader` may return the plain object.
        assert [later.get("r1") for _ in range(2)] == [b"x" * size] * 2


def test_a_reader_sees_an_object_that_no_writer_has_imported(home):
    with godwit.open(f"{home}/a", {"copy": f"{home}/b"}) as writer:
        writer.save(b"1", id="own")
    (home / "a/foreign").write_bytes(b"2")
    with godwit.open(f"{home}/a", {"copy": f"{home}/b"}, read_only=True) as reader:
        reader.get_file("foreign", home / "got")
    assert (home / "got").read_bytes() == b"2"


def test_a_reader_of_a_multi_primary_database_merges_concurrent_values(home):
    nodes = {name: f"{home}/{name}" for name in "abc"}
    with MultiMasterDB(nodes, merges=True) as writer:
        for node in nodes:
            writer.pause(node)
        for node, amount in zip(nodes, (100, 20, 3)):
            visits = GCounter()
            visits.increment(node, amount)
            writer.merge("visits", visits, region=node)
        for node in nodes:
            writer.resume(node)
    with MultiMasterDB(nodes, merges=True, read_only=True) as reader:
        assert GCounter(reader.read("visits")).value() == 123
        assert reader.keys() == ["visits"] and reader.read("absent") is None
        with pytest.raises(godwit.GodwitError, match="read_only"):
            reader.write("k", 1)


def test_a_reader_of_a_leaderless_database_asks_a_quorum(home):
    nodes = {name: f"{home}/{name}" for name in "abc"}
    with LeaderlessDB(nodes) as writer:
        assert writer.write("plan", 1) and writer.write("token", "valid")
    shutil.copytree(home / "a", home / "backup")
    with LeaderlessDB(nodes) as writer:
        assert writer.write("plan", 2) and writer.delete("token")
    shutil.rmtree(home / "a")
    (home / "backup").rename(home / "a")
    with LeaderlessDB(nodes, read_only=True) as reader:
        assert (reader.read("plan"), reader.read("token")) == (2, None)
        shutil.rmtree(home / "b")
        shutil.rmtree(home / "c")
        with pytest.raises(godwit.NetworkError, match="no quorum"):
            reader.read("plan")
