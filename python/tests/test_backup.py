"""Tests `godwit.backup` on two Ceph clusters."""

import asyncio
import json
import time
from datetime import datetime, timedelta, timezone
from pathlib import Path

import pytest

import godwit
from godwit import GodwitError, NetworkError, NotFoundError
from godwit.backup import BackupManager, BackupMetadata, ReplicationManager, S3Client
from godwit.errors import TimedOutError
from helpers import FOREVER, distinct_time, logged
from support.ports import reserve_port
from support.wait import DEFAULT_TIMEOUT, eventually


@pytest.fixture
def primary(sgp1):
    return S3Client(bucket_name=sgp1.bucket, region="sgp1")


@pytest.fixture
def secondary(nyc3):
    return S3Client(bucket_name=nyc3.bucket, region="nyc3")


@pytest.fixture
def make_manager(primary, secondary):
    managers = []

    def make(secondary=secondary, **options):
        managers.append(ReplicationManager(primary, secondary, **options))
        return managers[-1]

    yield make
    for each in managers:
        asyncio.run(each.stop(0))


@pytest.fixture
def manager(make_manager):
    return make_manager()


@pytest.fixture
def dump(home):
    (home / "orders.db").write_bytes(b"all orders")
    return home / "orders.db"


def target_status(manager):
    """Returns the engine's status of the region that currently receives the copies."""
    (target,) = json.loads(manager._store().status())["targets"]
    return target


async def test_deleted_backup_is_restored_to_both_regions(
    make_manager, primary, secondary, sgp1, nyc3, dump
):
    manager = make_manager(keep_versions=timedelta(days=7))
    backup = await BackupManager(primary).create_backup(dump, {"database": "orders"})
    await (await manager.replicate_backup(backup))
    before = distinct_time()
    await manager.delete_backup(backup)
    assert (await primary.list_backups(), await secondary.list_backups()) == ([], [])
    (deleted,) = await manager.versions(backup.key)
    (step,) = await manager.restore(prefix="", at=before)
    assert step.version == deleted
    await manager.sync_all_backups()
    for region in (sgp1, nyc3):
        assert region.backups() == {backup.key: b"all orders"}
        assert region.metadata(backup.key)["database"] == "orders"


async def test_overwritten_object_in_the_secondary_awaits_review(manager, primary, nyc3):
    await manager.sync_all_backups()
    nyc3.put("dump", b"theirs")
    await (await manager.replicate_backup(await primary.upload(b"ours", "dump")))
    (item,) = await manager.review()
    assert (item.kind, item.key, item.store) == ("conflict", "dump", "sgp1"), "the primary keeps all review items"
    await manager.resolve(item, "drop")
    assert (await manager.review(), nyc3.backups()) == ([], {"dump": b"ours"})


# Elements: C1 C3 C4
async def test_backup_round_trip_and_checksum_verification(primary, sgp1, dump, home):
    backups = BackupManager(primary)
    backup = await backups.create_backup(dump, {"database": "orders"})
    assert backup.size_bytes == 10
    assert sgp1.metadata(backup.key)["database"] == "orders"
    copy = Path(home, "restored.db")
    await backups.restore(BackupMetadata(backup.key), copy)
    assert copy.read_bytes() == b"all orders"
    with pytest.raises(NotFoundError):
        await backups.restore(BackupMetadata("none"), copy)
    checksum = {"checksum": backup.checksum}
    sgp1.put(backup.key, b"damaged", Metadata=checksum)
    with pytest.raises(GodwitError, match="damaged"):
        await backups.restore(backup, copy)
    assert copy.read_bytes() == b"all orders"


# Elements: C2
async def test_listing_spans_pages_and_has_checksums(primary, sgp1):
    await asyncio.gather(*(primary.upload(b"%d" % n, f"{n:04}") for n in range(1001)))
    other = sgp1.put("other", b"of another tool")
    listed = await primary.list_backups()
    keys = [entry["key"] for entry in listed]
    assert keys == [f"{n:04}" for n in range(1001)] + ["other"]
    assert len({entry["metadata"]["checksum"] for entry in listed}) == 1002
    assert listed[-1]["metadata"]["checksum"] == other["ETag"].strip('"')
    assert listed == await primary.list_backups()


async def test_new_backup_is_replicated_automatically(manager, primary, nyc3, dump):
    backup = await BackupManager(primary, manager).create_backup(dump)
    await (await manager.replicate_backup(backup))
    assert nyc3.backups() == {backup.key: b"all orders"}


# Elements: C6
async def test_queue_survives_a_restart(manager, primary, nyc3):
    # Cut the link before the manager starts. A PUT interrupted by the cut would block its key for a
    # minute, because its outcome would be unknown.
    nyc3.link.cut()
    await manager.start()
    backup = await primary.upload(b"1", "one")
    status = await manager.replicate_backup(backup)
    with pytest.raises(TimedOutError):
        await status.wait(timeout=0.2)
    assert manager.get_replication_status()["queue_size"] == 1
    with pytest.raises(NetworkError, match="'nyc3' lacks 1 write"):
        await manager.stop()
    assert not manager.get_replication_status()["running"]
    nyc3.link.heal()
    await manager.start()
    await manager.stop()
    assert nyc3.backups() == {"one": b"1"}


async def test_waiting_for_an_unreachable_region_does_not_block_other_calls(manager, primary, nyc3):
    await manager.start()
    await manager.sync_all_backups()
    nyc3.link.cut()
    backups = await asyncio.gather(*(primary.upload(b"1", str(n)) for n in range(40)))
    waiting = [asyncio.ensure_future(await manager.replicate_backup(backup)) for backup in backups]
    await asyncio.sleep(0)  # Lets the last waiter start.
    await asyncio.wait_for(primary.download("1"), DEFAULT_TIMEOUT)
    assert not any(waiter.done() for waiter in waiting)
    nyc3.link.heal()
    await asyncio.gather(*waiting)
    assert len(nyc3.backups()) == 40


async def test_calls_do_not_block_the_event_loop(manager, primary, sgp1, nyc3):
    body = bytes(30 << 20)
    cpu_time = time.thread_time()
    for call in (
        lambda: primary.upload(body, "large"),
        manager.sync_all_backups,
        manager.verify_replication,
    ):
        # This coroutine heals the link, so a call that blocked the event loop would hang forever.
        sgp1.link.hang()
        task = asyncio.create_task(call())
        await asyncio.to_thread(nyc3.keys)  # This round trip gives the call time to start.
        assert not task.done()
        sgp1.link.heal()
        await task
    assert task.result()["is_consistent"]
    assert time.thread_time() - cpu_time < 0.2, "the loop's thread must not do the work itself"


async def test_wait_timeout_names_the_replication_error(make_manager, primary):
    manager = make_manager(S3Client(bucket_name="no-such-bucket", region="nyc3"))
    status = await manager.replicate_backup(await primary.upload(b"1", "one"))
    eventually(lambda: manager.get_replication_status()["last_error"])
    with pytest.raises(TimedOutError, match="nyc3: .*NoSuchBucket"):
        await status.wait(timeout=0.1)
    assert "NoSuchBucket" in manager.get_replication_status()["last_error"]


async def test_emptied_buckets_are_reused(manager, primary, sgp1, nyc3):
    await manager.sync_all_backups()
    await manager.stop()
    sgp1.clear()
    nyc3.clear()
    await (await manager.replicate_backup(await primary.upload(b"1", "one")))
    assert nyc3.backups() == {"one": b"1"}


async def test_damaged_copy_is_found_and_repaired(manager, primary, sgp1, nyc3):
    await primary.upload(b"1", "one")
    await manager.sync_all_backups()
    nyc3.put("one", b"2")
    found = await manager.verify_replication()
    assert (found["is_consistent"], found["different_backups"]) == (False, ["one"])
    await manager.sync_all_backups()
    assert (sgp1.backups(), nyc3.backups()) == ({"one": b"1"},) * 2


async def test_lag_over_the_threshold_is_logged(make_manager, primary, nyc3, caplog):
    manager = make_manager(replication_lag_threshold_seconds=0.5)
    await manager.sync_all_backups()
    nyc3.link.cut()
    await manager.replicate_backup(await primary.upload(b"1", "one"))
    eventually(lambda: any("nyc3 lags" in line for line in logged(caplog, "godwit.backup")))


# Elements: C16
async def test_concurrency_can_be_changed_while_running(manager, primary):
    manager.max_concurrent_replications = 2
    await manager.start()
    manager.max_concurrent_replications = 9
    for backup in await asyncio.gather(*(primary.upload(b"1", str(n)) for n in range(20))):
        await manager.replicate_backup(backup)
    assert target_status(manager)["workers"] == 9


async def test_failover_report_is_inexact_because_other_tools_write(manager, primary, sgp1):
    await primary.upload(b"1", "one")
    await manager.sync_all_backups()
    await primary.upload(b"2", "two")
    sgp1.link.cut()
    for dry_run in (True, False):
        report = await manager.failover(dry_run=dry_run)
        assert not report["exact"]
        assert report["last_sync_time"] < datetime.now(timezone.utc).isoformat()


@pytest.mark.parametrize("name", ["nyc3", "sgp1"])
async def test_verify_names_a_hung_region(manager, primary, sgp1, nyc3, name):
    await primary.upload(b"1", "one")
    await manager.sync_all_backups()
    {"sgp1": sgp1, "nyc3": nyc3}[name].link.hang()
    found = await manager.verify_replication(timeout=FOREVER)
    assert (found["is_consistent"], found["primary_count"]) == (None, None)
    assert found["missing_count"] == 0
    assert name in found["error"]


async def test_call_to_a_hung_primary_does_not_block_failover(manager, primary, sgp1):
    backup = await primary.upload(b"1", "one")
    await manager.sync_all_backups()
    sgp1.link.hang()
    hung_call = asyncio.create_task(manager.replicate_backup(backup))
    await manager.failover(dry_run=True)  # This round trip gives the call time to start.
    await manager.failover()
    assert not hung_call.done()
    with pytest.raises(TimedOutError):
        await hung_call
    await manager.replicate_backup(backup)  # Succeeds only if the new primary has the backup.


async def test_loss_of_the_primary_is_reported(manager, sgp1, caplog):
    await manager.sync_all_backups()
    assert manager.get_replication_status()["primary_health"] == "healthy"
    sgp1.link.hang()
    warnings = eventually(lambda: logged(caplog, "godwit.backup"))
    assert "the primary sgp1 is unhealthy" in warnings[0]
    status = manager.get_replication_status()
    assert status["primary_health"] == "unhealthy"
    assert "the primary sgp1 is unhealthy" in status["last_error"]


# Elements: C19 C24
async def test_failover_and_failback(manager, primary, secondary, sgp1, nyc3):
    manager._config["late_write_window"] = 1  # Seconds that a lost write blocks its key.
    await primary.upload(b"1", "one")
    await manager.sync_all_backups()
    nyc3.link.cut()
    await manager.replicate_backup(await primary.upload(b"2", "two"))
    sgp1.link.cut()
    # A copy that has already read "two" keeps retrying its PUT, and would deliver the object.
    eventually(lambda: target_status(manager)["active"] == 0)
    nyc3.link.heal()
    eventually(lambda: target_status(manager)["health"] == "healthy")
    found = await manager.verify_replication()
    # The target knows of the backup only if the entry has arrived before the primary's loss.
    assert not found["is_consistent"] and found["missing_backups"] in ([], ["two"])
    assert "sgp1" in found["error"]
    plan = await manager.failover(dry_run=True)
    assert await manager.active_client() is primary
    assert plan["at_risk"] == ["two"]
    await manager.failover()
    assert await manager.active_client() is secondary
    assert manager.get_replication_status()["primary_region"] == "nyc3"
    await manager.replicate_backup(await secondary.upload(b"3", "three"))
    sgp1.link.heal()
    eventually(lambda: target_status(manager)["health"] == "healthy")
    await manager.failback()
    assert await manager.active_client() is primary
    await manager.sync_all_backups()
    assert sgp1.backups() == {"one": b"1", "two": b"2", "three": b"3"}
    assert sgp1.backups() == nyc3.backups()


async def test_missing_bucket_is_not_retried_until_a_timeout(home, cleanup, sgp1):
    store = godwit.open("s3://no-such-bucket?region=sgp1", {"copy": f"{home}/copy"})
    cleanup.callback(store.close, 0)
    with pytest.raises(GodwitError, match="NoSuchBucket"):
        await store.save_async({"id": "x"})


@pytest.mark.slow  # This test waits for one of godwit's built-in timeouts.
async def test_unreachable_primary_raises_network_error(home):
    endpoint = f"http://127.0.0.1:{reserve_port()}"
    clients = (S3Client(endpoint, "key", "secret", name, name) for name in ("sgp1", "nyc3"))
    manager = ReplicationManager(*clients, data_dir=home / "data")
    assert not manager.get_replication_status()["running"]
    with pytest.raises(NetworkError):
        await manager.replicate_backup(BackupMetadata("key"))
    await manager.stop(0)
