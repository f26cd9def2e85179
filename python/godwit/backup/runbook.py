"""Common disaster recovery steps, each as a single call."""

from __future__ import annotations

import logging
import os
import secrets

from .backups import BackupManager
from .metadata import BackupMetadata
from .replication import ReplicationManager

_log = logging.getLogger(__name__)


class Runbook:
    """Runbook steps that operate on the regions of a `ReplicationManager`.

    runbook = Runbook(manager)
    await runbook.replicate_backup(backup)
    """

    def __init__(self, manager: ReplicationManager) -> None:
        self._manager = manager
        self.reverse_sync_backups = manager.reverse_sync_backups
        self.cleanup_test_backup = manager.delete_backup

    async def replicate_backup(self, backup: BackupMetadata) -> None:
        """Waits until the backup has reached the other region. Raises if replication fails."""
        await (await self._manager.replicate_backup(backup))

    async def replicate_file(self, path: str | os.PathLike[str]) -> BackupMetadata:
        """Backs up a file to both regions."""
        backup = await BackupManager(await self._manager.active_client()).create_backup(path)
        await self.replicate_backup(backup)
        return backup

    async def create_test_backup(self) -> BackupMetadata:
        client = await self._manager.active_client()
        key = f"godwit-test/{secrets.token_hex(8)}"
        return await client.upload(secrets.token_bytes(1 << 16), key)

    async def verify_in_secondary(self, backup: BackupMetadata) -> bool:
        """Waits for replication, then downloads the secondary's copy and checks its size."""
        await self.replicate_backup(backup)
        copy = await self._manager.secondary_client.download(backup.key)
        return len(copy) == backup.size_bytes

    async def send_alert(self, text: str) -> None:
        """Logs `text` as an error. Configure logging to forward the error to an operator."""
        _log.error("%s", text)
