"""Runs the snippets of the guide "Cross-Region Replication Architecture".

The snippets run on Ceph and on MinIO, and the tests check their effects directly in the buckets.
"""

import ast
import asyncio
import contextlib
import gzip
import inspect
import io
import logging
import os
import re
import types
from pathlib import Path
from unittest import mock

import pytest

from godwit import NetworkError
from godwit.backup import BackupManager, BackupMetadata, ReplicationManager, Runbook
from helpers import logged

# The text of the guide. Only the package name and the bucket names are replaced when it runs.
GUIDE = """
### Configuration

from genesis.backup import ReplicationManager, S3Client

# Initialize S3 clients for both regions
primary_client = S3Client(
    endpoint_url="https://sgp1.digitaloceanspaces.com",
    access_key=os.environ["DO_SPACES_KEY"],
    secret_key=os.environ["DO_SPACES_SECRET"],
    bucket_name="genesis-backups-sgp1",
    region="sgp1"
)

secondary_client = S3Client(
    endpoint_url="https://nyc3.digitaloceanspaces.com",
    access_key=os.environ["DO_SPACES_KEY"],
    secret_key=os.environ["DO_SPACES_SECRET"],
    bucket_name="genesis-backups-nyc3",
    region="nyc3"
)

# Create replication manager
replication_manager = ReplicationManager(
    primary_client=primary_client,
    secondary_client=secondary_client,
    max_concurrent_replications=5,
    replication_lag_threshold_seconds=300  # 5 minutes
)

# Start replication
await replication_manager.start()

### Automatic Replication

# Queue backup for replication
status = await replication_manager.replicate_backup(backup_metadata)

print(f"Replication status: {status.status}")
print(f"Size: {status.size_bytes / 1024 / 1024:.2f} MB")

### Manual Sync

# Full synchronization
results = await replication_manager.sync_all_backups()

print(f"Total backups: {results['total']}")
print(f"Replicated: {results['replicated']}")
print(f"Skipped (already exists): {results['skipped']}")
print(f"Failed: {results['failed']}")

### Verification

# Check replication status
verification = await replication_manager.verify_replication()

if verification["is_consistent"]:
    print("Regions are synchronized")
else:
    print(f"Missing in secondary: {verification['missing_count']}")
    for key in verification["missing_backups"][:5]:
        print(f"  - {key}")

### Replication Lag

# Get current status
status = replication_manager.get_replication_status()

print(f"Replication lag: {status['replication_lag_seconds']} seconds")
print(f"Queue size: {status['queue_size']}")
print(f"Active replications: {status['active_replications']}")
print(f"Total replicated: {status['total_replicated']}")
print(f"Failed replications: {status['total_failed']}")

### Performance Metrics

# Get replication metrics
if status["average_duration_seconds"] > 0:
    throughput_mbps = (status["total_replicated"] * avg_size_mb) / status["average_duration_seconds"]
    print(f"Average duration: {status['average_duration_seconds']:.1f}s")
    print(f"Throughput: {throughput_mbps:.2f} MB/s")

### Exponential Backoff

# Retry configuration
MAX_RETRIES = 3
BACKOFF_BASE = 2  # seconds

# Automatic retry logic
for attempt in range(MAX_RETRIES):
    try:
        await replicate_backup(backup)
        break
    except Exception as e:
        wait_time = BACKOFF_BASE ** attempt
        logger.warning(f"Retry {attempt + 1}/{MAX_RETRIES} in {wait_time}s")
        await asyncio.sleep(wait_time)

### Replication Queue

# Check queue status
queue_size = replication_manager.replication_queue.qsize()
print(f"Items in queue: {queue_size}")

# Priority replication
high_priority_backup = BackupMetadata(...)
await replication_manager.replication_queue.put((high_priority_backup, status))

### Worker Configuration

# Adjust worker count based on load
if queue_size > 100:
    replication_manager.max_concurrent_replications = 10
elif queue_size < 10:
    replication_manager.max_concurrent_replications = 3

### Compression

# Compress before replication
import gzip

async def compress_and_replicate(file_path: Path):
    compressed_path = file_path.with_suffix('.gz')
    
    with open(file_path, 'rb') as f_in:
        with gzip.open(compressed_path, 'wb') as f_out:
            f_out.writelines(f_in)
    
    # Replicate compressed file
    await replicate_file(compressed_path)

### Incremental Replication

# Check if file needs replication
async def needs_replication(backup: BackupMetadata) -> bool:
    # Check if exists in secondary
    secondary_files = await secondary_client.list_backups()
    secondary_checksums = {f["metadata"]["checksum"] for f in secondary_files}
    
    return backup.checksum not in secondary_checksums

### Primary Region Failure

# Failover to secondary
async def failover_to_secondary():
    # Update configuration
    config.backup_endpoint = "https://nyc3.digitaloceanspaces.com"
    config.backup_bucket = "genesis-backups-nyc3"
    
    # Verify secondary is up to date
    verification = await replication_manager.verify_replication()
    if not verification["is_consistent"]:
        logger.warning(f"Secondary missing {verification['missing_count']} backups")
    
    # Switch backup manager to secondary
    backup_manager.s3_client = secondary_client
    
    logger.info("Failover to secondary region complete")

### Failback to Primary

# Failback procedure
async def failback_to_primary():
    # Sync any new backups from secondary to primary
    await reverse_sync_backups()
    
    # Switch back to primary
    backup_manager.s3_client = primary_client
    
    # Resume normal replication
    await replication_manager.start()
    
    logger.info("Failback to primary region complete")

### 1. Monitor Continuously

# Alerting on high lag
if status["replication_lag_seconds"] > 300:
    await send_alert("High replication lag detected")

### 2. Test Regularly

# Monthly replication test
async def test_replication():
    # Create test backup
    test_backup = await create_test_backup()
    
    # Replicate
    await replication_manager.replicate_backup(test_backup)
    
    # Verify in secondary
    exists = await verify_in_secondary(test_backup)
    
    # Clean up
    await cleanup_test_backup(test_backup)
    
    return exists

### 3. Handle Network Issues

# Network resilience
async def replicate_with_retry(backup: BackupMetadata):
    for attempt in range(5):
        try:
            return await replication_manager.replicate_backup(backup)
        except NetworkError as e:
            if attempt == 4:
                raise
            await asyncio.sleep(2 ** attempt)
"""
SNIPPETS = dict(re.findall(r"^### (.*?)\n\n(.*?)(?=\n### |\Z)", GUIDE, re.MULTILINE | re.DOTALL))

# The guide's only shell snippet.
VARIABLES = """
# Primary region
export PRIMARY_REGION="sgp1"
export PRIMARY_ENDPOINT="https://sgp1.digitaloceanspaces.com"
export PRIMARY_BUCKET="genesis-backups-sgp1"

# Secondary region
export SECONDARY_REGION="nyc3"
export SECONDARY_ENDPOINT="https://nyc3.digitaloceanspaces.com"
export SECONDARY_BUCKET="genesis-backups-nyc3"

# Replication settings
export REPLICATION_MAX_WORKERS="5"
export REPLICATION_LAG_THRESHOLD="300"
export REPLICATION_RETRY_MAX="3"
"""


class Guide:
    """Runs snippets in the shared namespace `names`, and collects their output."""

    def __init__(self, home, replacements):
        self.home, self.replacements, self.output = home, replacements, io.StringIO()
        # The snippets use these names, but the guide does not define them.
        self.names = {
            "os": os,
            "asyncio": asyncio,
            "Path": Path,
            "BackupMetadata": BackupMetadata,
            "NetworkError": NetworkError,
            "logger": logging.getLogger("guide"),
            "config": types.SimpleNamespace(),
        }
        asyncio.run(self.run("Configuration"))
        self.manager = self.names["replication_manager"]
        runbook = Runbook(self.manager)
        for name in (
            "replicate_backup",
            "replicate_file",
            "reverse_sync_backups",
            "send_alert",
            "create_test_backup",
            "verify_in_secondary",
            "cleanup_test_backup",
        ):
            self.names[name] = getattr(runbook, name)
        self.names["backup_manager"] = BackupManager(self.names["primary_client"])

    async def run(self, heading):
        source = SNIPPETS[heading]
        for original, replacement in self.replacements.items():
            source = source.replace(original, replacement)
        code = compile(source, heading, "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
        with contextlib.redirect_stdout(self.output):
            result = eval(code, self.names)
            if inspect.iscoroutine(result):
                await result

    async def back_up(self, name="orders.db", body=b"all orders"):
        (self.home / name).write_bytes(body)
        return await self.names["backup_manager"].create_backup(self.home / name)

    def assert_printed(self, *lines):
        assert set(lines) <= set(self.output.getvalue().splitlines())


@pytest.fixture
def s3_pair(ceph_or_minio):
    return ceph_or_minio


@pytest.fixture
def guide(home, sgp1, nyc3, monkeypatch):
    monkeypatch.setenv("DO_SPACES_KEY", sgp1.cluster.access_key)
    monkeypatch.setenv("DO_SPACES_SECRET", sgp1.cluster.secret_key)
    guide = Guide(
        home,
        {
            "from genesis.": "from godwit.",
            "genesis-backups-sgp1": sgp1.bucket,
            "genesis-backups-nyc3": nyc3.bucket,
        },
    )
    yield guide
    asyncio.run(guide.manager.stop(0))


# Elements: C5
async def test_all_snippets_run_in_order(guide, caplog):
    guide.names["backup_metadata"] = guide.names["backup"] = await guide.back_up()
    guide.names["avg_size_mb"] = 1
    for heading in list(SNIPPETS)[1:]:  # The fixture has run the first snippet.
        await guide.run(heading)
    assert "a queued placeholder does not name a backup" in logged(caplog)[0]


async def test_variables_configure_both_regions(sgp1, nyc3, home, monkeypatch):
    buckets = {"genesis-backups-sgp1": sgp1.bucket, "genesis-backups-nyc3": nyc3.bucket}
    for name, value in re.findall(r'^export (\w+)="(.*)"$', VARIABLES, re.MULTILINE):
        monkeypatch.setenv(name, buckets.get(value, value))
    (home / "orders.db").write_bytes(b"all orders")
    manager = ReplicationManager()
    await manager.start()
    try:
        backup = await BackupManager(manager.primary_client).create_backup(home / "orders.db")
        await (await manager.replicate_backup(backup)).wait()
    finally:
        await manager.stop(0)
    assert sgp1.backups() == nyc3.backups() == {backup.key: b"all orders"}


# Elements: C7 C8 C9
async def test_queued_backup_reaches_the_secondary(guide, nyc3):
    guide.names["backup_metadata"] = backup = await guide.back_up(body=b"x" * (3 << 20))
    await guide.run("Automatic Replication")
    guide.assert_printed("Size: 3.00 MB")
    await guide.names["status"].wait()
    assert guide.names["status"].status == "completed"
    assert nyc3.backups() == {backup.key: b"x" * (3 << 20)}


# Elements: C10
async def test_sync_counts_add_up(guide, sgp1, nyc3):
    await guide.run("Manual Sync")
    guide.assert_printed("Total backups: 0")
    for number in range(3):
        await guide.back_up(f"{number}.db")
    await guide.run("Manual Sync")
    guide.assert_printed("Total backups: 3", "Replicated: 3", "Skipped (already exists): 0")
    assert nyc3.backups() == sgp1.backups()
    await guide.run("Manual Sync")
    guide.assert_printed("Total backups: 3", "Replicated: 0", "Skipped (already exists): 3")


# Elements: C11
async def test_verification_names_missing_backups(guide):
    await guide.manager.sync_all_backups()  # Otherwise the initial sync copies the backup.
    backup = await guide.back_up()
    await guide.run("Verification")
    guide.assert_printed("Missing in secondary: 1", f"  - {backup.key}")
    await guide.manager.sync_all_backups()
    await guide.run("Verification")
    guide.assert_printed("Regions are synchronized")


# Elements: C12
async def test_status_counts_and_times_replicated_backups(guide):
    # A new region counts as lagging until it has been compared with the primary once.
    await guide.manager.sync_all_backups()
    await guide.names["replicate_backup"](await guide.back_up())
    guide.names["avg_size_mb"] = 1
    await guide.run("Replication Lag")
    await guide.run("Performance Metrics")
    guide.assert_printed(
        "Replication lag: 0.0 seconds",
        "Queue size: 0",
        "Total replicated: 1",
        "Active replications: 0",
        "Failed replications: 0",
    )
    assert "Throughput: " in guide.output.getvalue()


# Elements: C14
async def test_retry_loop_ends_when_the_backup_has_arrived(guide, nyc3):
    guide.names["backup"] = backup = await guide.back_up()
    await guide.run("Exponential Backoff")
    assert list(nyc3.backups()) == [backup.key]


# Elements: C15
async def test_backup_put_into_the_queue_is_replicated(guide, nyc3):
    backup = await guide.back_up()
    manager = guide.manager
    guide.names["status"] = status = await manager.replicate_backup(backup)
    guide.names["BackupMetadata"] = lambda placeholder: backup
    await guide.run("Replication Queue")
    await status.wait()
    assert list(nyc3.backups()) == [backup.key]
    await guide.run("Worker Configuration")
    assert manager.max_concurrent_replications == 3


# Elements: C17
async def test_compressed_file_reaches_both_regions(guide, sgp1, nyc3, home):
    await guide.run("Compression")
    path = Path(home, "orders.sql")
    path.write_bytes(b"insert " * 1000)
    await guide.names["compress_and_replicate"](path)
    (body,) = nyc3.backups().values()
    assert gzip.decompress(body) == b"insert " * 1000
    assert sgp1.backups() == nyc3.backups()


# Elements: C18
async def test_only_missing_backups_need_replication(guide):
    await guide.run("Incremental Replication")
    backup = await guide.back_up()
    assert await guide.names["needs_replication"](backup)
    await guide.names["replicate_backup"](backup)
    assert not await guide.names["needs_replication"](backup)


async def test_backups_survive_the_loss_of_the_primary_region(guide, sgp1, nyc3, caplog):
    await guide.run("Primary Region Failure")
    await guide.run("Failback to Primary")
    await guide.names["replicate_backup"](await guide.back_up("before.db"))
    sgp1.link.cut()
    await guide.names["failover_to_secondary"]()
    assert "more backups may be missing" in caplog.text and "missing None" not in caplog.text
    during = await guide.back_up("during.db")
    assert during.key in nyc3.backups()
    sgp1.link.heal()
    await guide.names["failback_to_primary"]()
    after = await guide.back_up("after.db")
    assert {during.key, after.key} - set(sgp1.backups()) == set()
    await guide.names["replicate_backup"](after)
    assert sgp1.backups() == nyc3.backups()


# Elements: C20
async def test_monthly_test_verifies_the_copy_and_cleans_up(guide, sgp1, nyc3):
    await guide.run("2. Test Regularly")
    assert await guide.names["test_replication"]()
    assert (sgp1.backups(), nyc3.backups()) == ({}, {})


# Elements: C13
async def test_high_lag_raises_an_alert(guide, caplog):
    guide.names["status"] = {"replication_lag_seconds": 301}
    await guide.run("1. Monitor Continuously")
    assert "High replication lag detected" in logged(caplog, level=logging.ERROR)[0]


# Elements: C20
async def test_retry_outlasts_a_network_outage(guide, sgp1, nyc3):
    await guide.run("3. Handle Network Issues")
    backup = await guide.back_up()
    sgp1.link.cut()
    with pytest.raises(NetworkError):
        await guide.manager.replicate_backup(backup)

    async def heal_during_backoff(seconds):
        sgp1.link.heal()
        await asyncio.sleep(seconds)

    backoff = mock.AsyncMock(side_effect=heal_during_backoff)
    guide.names["asyncio"] = types.SimpleNamespace(sleep=backoff)
    status = await guide.names["replicate_with_retry"](backup)
    await status.wait()
    backoff.assert_awaited()
    assert list(nyc3.backups()) == [backup.key]
