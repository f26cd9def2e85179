"""Creates a backup in Singapore, replicates it to New York, and verifies the copy.

Directories stand in for the buckets. For a real one, pass `access_key`, `secret_key` and an
`endpoint_url` such as "https://sgp1.digitaloceanspaces.com".
"""

import asyncio
from pathlib import Path
from tempfile import TemporaryDirectory

from godwit.backup import BackupManager, ReplicationManager, S3Client


async def main(lab: str) -> None:
    endpoint = f"file://{lab}"
    primary_client = S3Client(endpoint_url=endpoint, bucket_name="backups-sgp1", region="sgp1")
    secondary_client = S3Client(endpoint_url=endpoint, bucket_name="backups-nyc3", region="nyc3")
    replication_manager = ReplicationManager(
        primary_client=primary_client,
        secondary_client=secondary_client,
        max_concurrent_replications=5,
        replication_lag_threshold_seconds=300,
        data_dir=f"{lab}/data",
    )
    await replication_manager.start()

    dump = Path(lab, "orders.db")
    dump.write_bytes(bytes(1 << 20))
    backup_metadata = await BackupManager(primary_client, replication_manager).create_backup(dump)

    status = await replication_manager.replicate_backup(backup_metadata)
    await status.wait()
    print(f"Replication status: {status.status}")
    print(f"Size: {status.size_bytes / 1024 / 1024:.2f} MB")

    results = await replication_manager.sync_all_backups()
    print(f"Total backups: {results['total']}, failed: {results['failed']}")

    verification = await replication_manager.verify_replication()
    if verification["is_consistent"]:
        print("Regions are synchronized")
    else:
        print(f"Missing in secondary: {verification['missing_count']}")

    await replication_manager.stop()  # finishes any pending copies, or raises


with TemporaryDirectory(prefix="godwit-example-") as directory:
    asyncio.run(main(directory))
