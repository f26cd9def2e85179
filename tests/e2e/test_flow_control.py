"""A store that is hung, slow, full or throttling stalls neither other stores nor other keys."""
import concurrent.futures
import functools
import json
import signal
import threading

import pytest

from support.daemon import GROUP
from support.fake_s3 import CREDENTIALS, FakeS3, RateLimit, refuse
from support.sick_disk import SickDisk
from support.wait import eventually


@pytest.fixture
def disk(tmp_path):
    return SickDisk(tmp_path, slow_sync=0.5)


@pytest.fixture
def target(daemon):
    """The S3 service of the only target, b, of a running daemon."""
    with FakeS3() as server:
        daemon.configure(stores={"a": f"file://{daemon.home}/a?fsync=never", "b": server.url()})
        daemon.start(env=CREDENTIALS).wait_settled()
        yield server


def keys_of(server):
    return {key for key in list(server.memory.buckets["bucket"].objects)
            if not key.startswith(".godwit/")}


def request(daemon, method, key, body=None):
    return daemon.request(method, f"{GROUP}/objects/{key}", body)


def test_a_hung_target_stalls_neither_clients_nor_the_other_target(daemon, disk):
    daemon.configure().start(env=disk.environment).wait_settled()
    daemon.put("old")
    with disk.fault("hung", daemon.home / "c"):
        for number in range(100):
            daemon.put(f"key{number}")
        assert request(daemon, "GET", "old") == (200, b"x")
        eventually(lambda: len(list((daemon.home / "b").glob("key*"))) == 100)

    eventually(lambda: len(list((daemon.home / "c").glob("key*"))) == 100)
    assert daemon.stop() == 0


@pytest.mark.parametrize("hung", ["a", "data"])
def test_a_write_to_a_hung_disk_times_out_and_never_replaces_a_later_write(daemon, disk, hung):
    daemon.configure().start(env=disk.environment).wait_settled()
    daemon.put("first")
    with disk.fault("hung", daemon.home / hung):
        expected = (200,) if hung == "data" else (503, 504)  # No write waits for the catalog's sync.
        assert request(daemon, "PUT", "key?timeout=1s", b"abandoned")[0] in expected

    eventually(lambda: request(daemon, "PUT", "key", b"later")[0] == 200)
    eventually(lambda: all((daemon.home / store / "key").exists() for store in "abc"))
    daemon.wait_settled()
    assert daemon.stop() == 0
    assert [(daemon.home / store / "key").read_bytes() for store in "abc"] == [b"later"] * 3


@pytest.mark.parametrize("method", ["PUT", "DELETE"])
def test_a_write_to_a_hung_rocksdb_times_out_and_never_replaces_a_later_write(daemon, disk, method):
    daemon.configure(stores={"a": f"rocksdb://{daemon.home}/a", "b": f"file://{daemon.home}/b"})
    daemon.start(env=disk.environment).wait_settled().put("key")
    with disk.fault("hung", daemon.home / "a"):
        assert request(daemon, method, "key?timeout=1s", b"")[0] in (503, 504)

    eventually(lambda: request(daemon, "PUT", "key?mode=sync", b"later")[0] == 200)
    assert daemon.stop() == 0
    assert request(daemon.start(), "GET", "key") == (200, b"later")


def test_no_kind_of_write_waits_for_a_hung_data_dir(gateway, disk, monkeypatch):
    start = functools.partial(gateway.daemon.start, env=disk.environment)
    monkeypatch.setattr(gateway.daemon, "start", start)
    gateway.start(group='keep_versions = "1h"\n').put("key", b"old")
    with disk.fault("hung", gateway.daemon.data_dir):
        gateway.put("key", b"new")
        gateway.upload("parts", [b"part"])
        assert gateway.send_signed("PUT", "/bucket/absent", b"", {"If-None-Match": "*"})[0] == 200
        gateway.s3.delete_object(Bucket="bucket", Key="key")
    assert list(gateway.list_store("dir")) == ["absent", "parts"]


def test_excess_writes_to_a_slow_disk_are_refused_while_reads_succeed(daemon, disk):
    def write(writer):
        while not done.is_set():
            status, body = request(daemon, "PUT", f"key{writer}", bytes(100_000))  # Cannot share a sync.
            if status != 200:
                refusals.append((status, json.loads(body)["error"]))

    def is_shed(status, error):
        return (status, error["code"], error["outcome"]) == (503, "throttled", "not_applied")

    daemon.configure(api="max_connections = 512\n").start(env=disk.environment).wait_settled()
    daemon.put("old")
    done, refusals = threading.Event(), []
    with concurrent.futures.ThreadPoolExecutor(250) as writers, disk.fault("slow", daemon.home / "a"):
        try:
            writers.map(write, range(250))
            eventually(lambda: any(is_shed(*refusal) for refusal in list(refusals)))
            assert request(daemon, "GET", "old") == (200, b"x")
            eventually(lambda: "the primary is overloaded" in str(daemon.status()["attention"]))
        finally:
            done.set()


def test_copies_slow_down_for_a_throttling_target(daemon, target):
    daemon.cli("targets", "pause", "b")
    for number in range(400):
        daemon.put(f"key{number}")
    limit = RateLimit(40)
    target.rules.append(limit)
    daemon.cli("targets", "resume", "b")
    eventually(lambda: len(keys_of(target)) == 400)
    assert limit.refused < 800  # Retries at full speed are refused about 8,000 times.


def test_a_delete_reaches_a_full_target_behind_failing_writes(daemon, target):
    def refusals():
        return sum(each.method == "PUT" and each.key.startswith("new/")
                   for each in list(target.requests))

    def fits_reserve(key):
        """The log's segments carry the delete, and get the room of the reserve."""
        return key.startswith(".godwit/log/") and ".godwit/reserve" not in target.memory.buckets["bucket"].objects

    daemon.put("old")
    eventually(lambda: "old" in keys_of(target))
    target.rules.append(lambda each: each.method == "PUT" and "old" in keys_of(target)
                        and not fits_reserve(each.key) and refuse(403, "QuotaExceeded"))
    for number in range(200):
        daemon.put(f"new/{number}")
    eventually(lambda: refusals() >= 400)
    assert "cannot install objects" in daemon.log()
    assert request(daemon, "DELETE", "old")[0] == 200
    eventually(lambda: keys_of(target) == {f"new/{number}" for number in range(200)})


@pytest.mark.parametrize("full", ["a", "b"])
def test_a_delete_keeps_the_older_version_without_room_for_a_copy(mount_small_disk, daemon, full):
    def versions(store):
        return list(directories[store].glob(".godwit/bodies/*/*/*"))

    directories = {name: daemon.home / name for name in "ab"}
    directories[full] = mount_small_disk("disk", "5m") / full  # The log has a reserve.
    daemon.configure(stores={name: f"file://{path}" for name, path in directories.items()},
                     group='keep_versions = "30d"\n').start()
    body = b"x" * 2_000_000
    daemon.put("backup?mode=sync", body)
    assert request(daemon, "DELETE", "backup")[0] == 200
    eventually(lambda: not (directories["b"] / "backup").exists())
    daemon.wait_settled()
    eventually(lambda: not (directories["a"] / "backup").exists())
    for store in "ab":
        assert [version.read_bytes() == body for version in versions(store)] == [True], store


@pytest.mark.databases
def test_writes_share_the_few_connections_that_postgresql_allows(postgres_servers, daemon):
    with postgres_servers("a", segment_mb=16) as servers:
        servers["a"].sql("create role few login connection limit 3")
        servers["a"].sql("create database few owner few")
        daemon.configure(stores={"a": f"postgres://few@127.0.0.1:{servers['a'].port}/few",
                                 "b": f"file://{daemon.home}/b"}).start().wait_settled()
        with concurrent.futures.ThreadPoolExecutor(16) as writers:
            list(writers.map(daemon.put, (f"key{number}" for number in range(200))))


@pytest.mark.quick
def test_a_reload_changes_the_bandwidth_limit_of_one_target(daemon):
    def configure(limit):
        text = daemon.configure().config_path.read_text()
        return daemon.write_config(
            text.replace('{ store = "c" }', f'{{ store = "c", bandwidth = "{limit}" }}'))

    configure("1KiB").start().wait_settled()
    body = b"x" * 4_000_000  # More than an hour at the limit.
    writes = {"empty": b"", "large": body}
    for key in writes:  # No write overtakes another.
        daemon.put(key, writes[key])
        eventually((daemon.home / "b" / key).exists)
    eventually((daemon.home / "c/empty").exists)
    assert not (daemon.home / "c/large").exists()

    configure("1GiB").send_signal(signal.SIGHUP)
    eventually((daemon.home / "c/large").exists)
    assert (daemon.home / "c/large").read_bytes() == body
    assert "not reloaded" not in daemon.log()
