"""Stores one backup and deletes expired ones: `backup_job.py store|manager KEY [EXPIRED]...`.

Prints each step. A backup's content is its key.
"""
import asyncio
import logging
import os
import sys

import godwit
from godwit.backup import BackupMetadata, ReplicationManager


def with_store(key, expired):
    """Uses a replicated store with the default settings, which fails over by itself."""
    with godwit.open(os.environ["PRIMARY_URL"], {"copy": os.environ["SECONDARY_URL"]}) as store:
        print("opened")
        store.save(key.encode(), id=key)
        print("stored", key)
        for old in filter(store.exists, expired):
            print("deleting", old)
            store.delete(old)
            print("deleted", old)


async def with_manager(key, expired):
    """Writes directly to a region that responds, and catches up if both regions respond."""
    manager = ReplicationManager()
    await manager.start()
    print("opened")
    try:
        await manager.primary_client.upload(key.encode(), key)
    except godwit.NetworkError:
        await manager.secondary_client.upload(key.encode(), key)
    print("stored", key)
    try:
        await manager.reverse_sync_backups()
    except godwit.NetworkError as error:
        logging.warning("a later run must copy the backup: %s", error)
        await manager.stop(drain_seconds=0)
        return
    for old in expired:
        print("deleting", old)
        await manager.delete_backup(BackupMetadata(old))
        print("deleted", old)
    await manager.stop()


if __name__ == "__main__":
    if sys.argv[1] == "store":
        with_store(sys.argv[2], sys.argv[3:])
    else:
        asyncio.run(with_manager(sys.argv[2], sys.argv[3:]))
