"""The Python snippets of the guide "Cross-Region Replication Architecture", as they stand there.

They are run on two real regions, and what they promise is looked for in the buckets themselves.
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

from godwit.backup import BackupManager, BackupMetadata, NetworkError, Runbook
from test_backup import TwoRegions

# Only the import line is changed, when they are run.
GUIDE = '''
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
'''
SNIPPETS = dict(re.findall(r"^### (.*?)\n\n(.*?)(?=\n### |\Z)", GUIDE, re.MULTILINE | re.DOTALL))


class GuideTest(TwoRegions):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        os.environ["DO_SPACES_KEY"] = os.environ["AWS_ACCESS_KEY_ID"]
        os.environ["DO_SPACES_SECRET"] = os.environ["AWS_SECRET_ACCESS_KEY"]
        self.printed = io.StringIO()
        # What the snippets use and the guide does not define.
        self.names = {"os": os, "asyncio": asyncio, "Path": Path, "BackupMetadata": BackupMetadata,
                      "NetworkError": NetworkError, "logger": logging.getLogger("guide")}
        await self.run_snippet("Configuration")
        manager = self.names["replication_manager"]
        self.addAsyncCleanup(manager.stop)
        runbook = Runbook(manager)
        for name in ("replicate_backup", "replicate_file", "reverse_sync_backups", "send_alert",
                     "create_test_backup", "verify_in_secondary", "cleanup_test_backup"):
            self.names[name] = getattr(runbook, name)
        self.backups = BackupManager(self.names["primary_client"])
        self.names["backup_manager"] = self.backups
        self.names["config"] = types.SimpleNamespace()

    async def run_snippet(self, heading):
        source = SNIPPETS[heading].replace("from genesis.", "from godwit.")
        code = compile(source, heading, "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
        with contextlib.redirect_stdout(self.printed):
            result = eval(code, self.names)
            if inspect.iscoroutine(result):
                await result

    async def back_up(self, name="orders.db", body=b"all orders"):
        path = Path(self.home, name)
        path.write_bytes(body)
        return await self.backups.create_backup(path)

    def assert_printed(self, *lines):
        for line in lines:
            self.assertIn(line, self.printed.getvalue().splitlines())

    async def test_all_snippets_run_in_the_order_of_the_guide(self):
        self.names["backup_metadata"] = self.names["backup"] = await self.back_up()
        self.names["avg_size_mb"] = 1
        with self.assertLogs("godwit", "WARNING") as logged:
            for heading in list(SNIPPETS)[1:]:  # the first one was run already
                with self.subTest(heading):
                    await self.run_snippet(heading)
        self.assertIn("a placeholder was put into the queue", logged.output[0])

    async def test_a_backup_that_was_queued_is_in_the_other_region(self):
        self.names["backup_metadata"] = backup = await self.back_up(body=b"x" * (3 << 20))
        await self.run_snippet("Automatic Replication")
        self.assert_printed("Size: 3.00 MB")
        await self.names["status"].wait()
        self.assertEqual(self.names["status"].status, "completed")
        self.assertEqual(self.contents("nyc3"), {backup.key: b"x" * (3 << 20)})

    async def test_the_counts_of_a_sync_add_up(self):
        await self.run_snippet("Manual Sync")
        self.assert_printed("Total backups: 0")
        for number in range(3):
            await self.back_up(f"{number}.db")
        await self.run_snippet("Manual Sync")
        self.assert_printed("Total backups: 3", "Replicated: 3", "Skipped (already exists): 0")
        self.assertEqual(self.contents("nyc3"), self.contents("sgp1"))
        await self.run_snippet("Manual Sync")
        self.assert_printed("Total backups: 3", "Replicated: 0", "Skipped (already exists): 3")

    async def test_a_verification_names_what_is_missing(self):
        await self.names["replication_manager"].sync_all_backups()  # or it is on its way already
        backup = await self.back_up()
        await self.run_snippet("Verification")
        self.assert_printed("Missing in secondary: 1", f"  - {backup.key}")
        await self.names["replication_manager"].sync_all_backups()
        await self.run_snippet("Verification")
        self.assert_printed("Regions are synchronized")

    async def test_the_status_counts_and_times_what_arrived(self):
        await self.names["replication_manager"].sync_all_backups()  # a new region lags until it is compared
        await self.names["replicate_backup"](await self.back_up())
        self.names["avg_size_mb"] = 1
        await self.run_snippet("Replication Lag")
        await self.run_snippet("Performance Metrics")
        self.assert_printed("Replication lag: 0.0 seconds", "Queue size: 0", "Total replicated: 1",
                            "Active replications: 0", "Failed replications: 0")
        self.assertIn("Throughput: ", self.printed.getvalue())

    async def test_the_retry_loop_ends_when_the_backup_has_arrived(self):
        self.names["backup"] = backup = await self.back_up()
        await self.run_snippet("Exponential Backoff")
        self.assertEqual(list(self.contents("nyc3")), [backup.key])

    async def test_what_is_put_into_the_queue_is_replicated(self):
        backup = await self.back_up()
        manager = self.names["replication_manager"]
        self.names["status"] = status = await manager.replicate_backup(backup)
        self.names["BackupMetadata"] = lambda placeholder: backup
        await self.run_snippet("Replication Queue")
        await status.wait()
        self.assertEqual(list(self.contents("nyc3")), [backup.key])
        await self.run_snippet("Worker Configuration")
        self.assertEqual(manager.max_concurrent_replications, 3)

    async def test_a_compressed_file_gets_to_both_regions(self):
        await self.run_snippet("Compression")
        path = Path(self.home, "orders.sql")
        path.write_bytes(b"insert " * 1000)
        await self.names["compress_and_replicate"](path)
        (body,) = self.contents("nyc3").values()
        self.assertEqual(gzip.decompress(body), b"insert " * 1000)
        self.assertEqual(self.contents("sgp1"), self.contents("nyc3"))

    async def test_only_what_is_not_there_needs_replication(self):
        await self.run_snippet("Incremental Replication")
        backup = await self.back_up()
        self.assertTrue(await self.names["needs_replication"](backup))
        await self.names["replicate_backup"](backup)
        self.assertFalse(await self.names["needs_replication"](backup))

    async def test_backups_survive_the_loss_of_the_primary_region(self):
        await self.run_snippet("Primary Region Failure")
        await self.run_snippet("Failback to Primary")
        await self.names["replicate_backup"](await self.back_up("before.db"))
        self.links["sgp1"].cut()
        await self.names["failover_to_secondary"]()
        during = await self.back_up("during.db")
        self.assertIn(during.key, self.contents("nyc3"))
        self.links["sgp1"].mend()
        await self.names["failback_to_primary"]()
        after = await self.back_up("after.db")
        self.assertEqual({during.key, after.key} - set(self.contents("sgp1")), set())
        await self.names["replicate_backup"](after)
        self.assertEqual(self.contents("sgp1"), self.contents("nyc3"))

    async def test_the_monthly_test_proves_the_copy_and_leaves_nothing(self):
        await self.run_snippet("2. Test Regularly")
        self.assertTrue(await self.names["test_replication"]())
        self.assertEqual((self.contents("sgp1"), self.contents("nyc3")), ({}, {}))

    async def test_high_lag_rings(self):
        self.names["status"] = {"replication_lag_seconds": 301}
        with self.assertLogs("godwit", "ERROR") as logged:
            await self.run_snippet("1. Monitor Continuously")
        self.assertIn("High replication lag detected", logged.output[0])

    async def test_the_network_may_fail_for_a_while(self):
        await self.run_snippet("3. Handle Network Issues")
        backup = await self.back_up()
        self.links["sgp1"].cut()
        with self.assertRaises(NetworkError):
            await self.names["replication_manager"].replicate_backup(backup)
        trying = asyncio.create_task(self.names["replicate_with_retry"](backup))
        await asyncio.sleep(0.5)
        self.links["sgp1"].mend()
        await (await trying).wait()
        self.assertEqual(list(self.contents("nyc3")), [backup.key])
