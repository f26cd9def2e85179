"""Listing and expiring backups, and the commands around a failover."""

import asyncio
import os
import shutil
from datetime import datetime, timedelta, timezone

import pytest

from godwit import ConflictError, GodwitError, InvalidArgumentError
from godwit.backup import BackupManager, ReplicationManager, RetentionPolicy, S3Client
from support.wait import eventually

NOTE = 'echo "$GODWIT_FAILOVER_KIND $GODWIT_FAILOVER_FROM $GODWIT_FAILOVER_TO"'


@pytest.fixture
def make_manager(home, cleanup):
    def make(**options):
        clients = [S3Client(f"file://{home}", bucket_name=name, region=name) for name in ("sgp1", "nyc3")]
        manager = ReplicationManager(*clients, **options)
        cleanup.callback(manager._store.close)
        return manager

    return make


async def upload_week(manager):
    """Uploads a backup per day, as another tool would. Days 1, 3 and 5 have a full backup."""
    for day in range(1, 8):
        kind = "full" if day in (1, 3, 5) else "incremental"
        await manager.primary_client.upload(b"x", f"db/{day}", {"backup-type": kind, "timestamp": f"2026-11-0{day}"})
    await manager.primary_client.upload(b"x", "db/notes")


async def test_backups_are_listed_by_prefix_type_and_date(home, make_manager):
    manager = make_manager()
    await manager.sync_all_backups()  # The uploads must be found after the first scan too.
    await upload_week(manager)
    (home / "dump").write_bytes(b"dump")
    backups = BackupManager(manager.primary_client, manager)
    full = await backups.create_backup(home / "dump")
    delta = await backups.create_backup(home / "dump", backup_type="incremental", base=full)

    async def keys(*prefix, **query):
        return [backup.key for backup in await manager.list_backups(*prefix, **query)]

    day = datetime(2026, 11, 3, tzinfo=timezone.utc)
    assert await keys("db/", backup_type="full") == ["db/5", "db/3", "db/1"]
    assert await keys("db/", backup_type="unknown") == ["db/notes"]
    assert await keys(since=day, until=day + timedelta(days=2)) == ["db/4", "db/3"]
    (listed,) = await manager.list_backups(backup_type="incremental", since=full.created)
    assert (listed.key, listed.base, listed.series, listed.created) == (delta.key, full.key, full.series, delta.created)
    with pytest.raises(InvalidArgumentError, match="incremental"):
        await manager.list_backups(backup_type="incrmental")
    with pytest.raises(InvalidArgumentError, match="needs series="):
        await backups.create_backup(home / "dump", backup_type="wal")


# Elements: C3
async def test_retention_deletes_in_both_regions_and_keeps_the_bases(home, make_manager):
    manager = make_manager()
    await upload_week(manager)
    plan = await manager.apply_retention(RetentionPolicy(daily=4), dry_run=True)
    reasons = {each.backup.key[3:]: each.reasons for each in plan}
    assert (reasons["notes"], reasons["3"], reasons["2"], reasons["1"]) == (("unknown",), ("needed",), (), ())
    assert len(os.listdir(home / "sgp1/db")) == 8

    await manager.sync_all_backups()
    await manager.primary_client.upload(b"x", "db/later")
    assert await manager.apply_retention(RetentionPolicy(daily=4), "db/") != []
    for region in "sgp1", "nyc3":
        assert sorted(os.listdir(home / region / "db")) == [*"34567", "later", "notes"]
    with pytest.raises(InvalidArgumentError, match="no valid rule"):
        await manager.apply_retention(RetentionPolicy())


async def test_retention_deletes_nothing_while_the_other_region_is_behind(home, make_manager):
    manager = make_manager()
    await manager.sync_all_backups()
    manager._store().pause("nyc3")
    await upload_week(manager)
    with pytest.raises(GodwitError, match="no backup was deleted"):
        await manager.apply_retention(RetentionPolicy(last=1))
    assert len(os.listdir(home / "sgp1/db")) == 8


async def test_retention_spares_a_backup_that_is_overwritten_during_the_sync(home, make_manager):
    manager = make_manager()
    await upload_week(manager)
    await manager.sync_all_backups()
    (home / "sgp1/other").mkdir()
    for number in range(60):  # work for the sync
        (home / f"sgp1/other/{number}").touch()
    retention = asyncio.create_task(manager.apply_retention(RetentionPolicy(last=1), "db/"))
    await asyncio.to_thread(eventually, (home / "nyc3/other").exists)
    manager._store().put("db/1", b"new", {"backup-type": "full"}, mode="sync")
    (outcome,) = await asyncio.gather(retention, return_exceptions=True)
    assert isinstance(outcome, (list, ConflictError))  # the latter if the put came after the plan
    for region in "sgp1", "nyc3":
        assert (home / region / "db/1").read_bytes() == b"new"


async def test_retention_waits_for_a_backup_that_only_the_other_region_has(home, make_manager):
    manager = make_manager()
    await upload_week(manager)
    await manager.sync_all_backups()
    await manager.secondary_client.upload(b"x", "db/8", {"backup-type": "incremental", "backup-base": "db/1"})
    with pytest.raises(GodwitError, match="no backup was deleted, as only 'nyc3' has 'db/8'"):
        await manager.apply_retention(RetentionPolicy(last=1))
    await manager.reverse_sync_backups()
    await manager.apply_retention(RetentionPolicy(last=1))
    for region in "sgp1", "nyc3":
        assert sorted(os.listdir(home / region / "db")) == [*"158", "notes"]


async def test_files_of_the_same_name_are_separate_series(home, make_manager):
    manager = make_manager()
    backups, created = BackupManager(manager.primary_client), []
    for folder in "shop", "büro", "büro":
        (home / folder).mkdir(exist_ok=True)
        (home / folder / "dump.sql").touch()
        created.append(await backups.create_backup(home / folder / "dump.sql"))
    plan = await manager.apply_retention(RetentionPolicy(last=1), dry_run=True)
    assert [each.backup.series for each in reversed(plan)] == [each.series for each in created]
    assert [each.is_kept for each in reversed(plan)] == [True, False, True]


async def test_plain_dumps_keep_their_age_in_the_other_region(home, make_manager):
    (home / "sgp1").mkdir()
    for day in 1, 2, 3:
        (home / f"sgp1/{day}.sql").touch()
        os.utime(home / f"sgp1/{day}.sql", (day * 86400,) * 2)
    manager = make_manager()
    await manager.sync_all_backups()
    await manager.failover()
    decisions = await manager.apply_retention(RetentionPolicy(daily=2), default_type="full")
    assert [(each.backup.created.day, each.is_kept) for each in decisions] == [(4, True), (3, True), (2, False)]


async def test_commands_run_around_a_failover_and_a_failback(home, make_manager):
    log = home / "log"
    manager = make_manager(
        before_failover_command=f"printf 'before ' >> {log}", after_failover_command=f"{NOTE} >> {log}"
    )
    await manager.sync_all_backups()
    await manager.failover(dry_run=True)
    await manager.failover()
    await manager.failback()
    assert log.read_text() == "before failover sgp1 nyc3\nbefore switchover nyc3 sgp1\n"


@pytest.mark.parametrize(
    "command, timeout, problem",
    [("echo no; echo way >&2; exit 3", 60, "exit code 3: no\nway"), ("sleep 3600", 0.1, "did not finish in time")],
)
async def test_failing_first_command_keeps_the_primary(make_manager, command, timeout, problem):
    manager = make_manager(before_failover_command=command, failover_command_timeout_seconds=timeout)
    await manager.sync_all_backups()
    with pytest.raises(GodwitError, match=f"before_failover_command .*{problem}") as raised:
        await manager.failover()
    assert raised.value.outcome == "not_applied"
    assert await manager.active_client() is manager.primary_client


async def test_failing_second_command_is_reported_and_outlives_a_restart(home, make_manager):
    manager = make_manager(after_failover_command=f"test -e {home}/ready && echo $GODWIT_FAILOVER_TO >> {home}/dns")
    await manager.sync_all_backups()
    with pytest.raises(GodwitError, match="'nyc3' is the primary now, but .* exit code 1") as raised:
        await manager.failover()
    assert raised.value.outcome == "applied"
    await manager.stop(0)
    (home / "ready").touch()
    await manager.start()
    eventually(lambda: (home / "dns").exists() and (home / "dns").read_text() == "nyc3\n")


def test_automatic_failover_waits_for_the_first_command_and_runs_the_second(home, open_store):
    store = open_store(
        f"{home}/copy",
        mode="sync",
        before_failover_command=f"test -e {home}/ready",
        after_failover_command=NOTE,
    )
    events = []
    store.monitor.on_event(events.append)

    def messages(kind):
        return [event.details.get("message") for event in events if event.event_type == kind]

    store.save({"id": "x"})
    store.full_sync()
    shutil.move(home / "primary", home / "lost")
    eventually(lambda: any("before_failover_command failed" in text for text in messages("failover_failed")))
    assert not messages("primary_moved")
    (home / "ready").touch()
    eventually(lambda: len(messages("failover_command")) == 3)
    assert messages("failover_command") == [
        "before_failover_command failed with exit code 1",
        "before_failover_command succeeded",
        "after_failover_command succeeded: failover primary t0",
    ]
