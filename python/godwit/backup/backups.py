"""Creates and restores backups."""

from __future__ import annotations

import logging
import os
from collections.abc import Mapping
from datetime import datetime, timezone
from pathlib import Path

from ..errors import GodwitError
from .metadata import BackupMetadata
from .replication import ReplicationManager
from .s3_client import S3Client

_log = logging.getLogger(__name__)


class BackupManager:
    """Stores files as backups in the bucket of `s3_client`, which may be reassigned at any time.

    If `replication_manager` is given, each new backup is replicated automatically.
    """

    def __init__(
        self, s3_client: S3Client, replication_manager: ReplicationManager | None = None
    ) -> None:
        self.s3_client = s3_client
        self.replication_manager = replication_manager

    async def create_backup(
        self, path: str | os.PathLike[str], metadata: Mapping[str, str] | None = None
    ) -> BackupMetadata:
        """Uploads a file under a new key that starts with the current time."""
        key = f"{datetime.now(timezone.utc):%Y%m%dT%H%M%S.%fZ}-{Path(path).name}"
        backup = await self.s3_client.upload(path, key, metadata)
        if self.replication_manager:
            try:
                await self.replication_manager.replicate_backup(backup)
            except GodwitError as error:  # the backup itself succeeded
                _log.warning("cannot start replicating %s to the other region: %s", key, error)
        return backup

    async def restore(self, backup: BackupMetadata, path: str | os.PathLike[str]) -> None:
        """Downloads the backup and atomically replaces `path`."""
        await self.s3_client.download_to(backup.key, path)
