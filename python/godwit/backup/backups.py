"""Creates and restores backups."""

from __future__ import annotations

import hashlib
import logging
import os
import socket
from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime, timezone
from pathlib import Path
from urllib.parse import quote

from ..errors import GodwitError, InvalidArgumentError
from .metadata import BackupMetadata, BackupType
from .replication import ReplicationManager
from .s3_client import S3Client

_log = logging.getLogger(__name__)
_LONGEST_SERIES = 512  # of a default; S3 allows 2 KB of metadata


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
        self,
        path: str | os.PathLike[str],
        metadata: Mapping[str, str] | None = None,
        *,
        backup_type: BackupType | str = BackupType.FULL,
        base: BackupMetadata | None = None,
        series: str = "",
    ) -> BackupMetadata:
        """Uploads a file under a new key that starts with the current time.

        Retention treats each `series` separately. The default is the series of `base`, or for a full
        backup the host's name and the file's absolute path. Pass `series` if those change between
        backups, or if several sources use one path. An incremental backup without a `base` depends
        on all earlier backups of its series, back to a full backup.
        """
        kind, now = BackupType(backup_type), datetime.now(timezone.utc)
        if base and kind is BackupType.FULL:
            raise InvalidArgumentError('a full backup has no base: pass backup_type="incremental"')
        series = series or (base.series if base else _series_of(path) if kind is BackupType.FULL else "")
        if not series:
            raise InvalidArgumentError(f"a backup of type {kind.value} needs series=, or a base= that has a series")
        noted = {"backup-type": kind.value, "backup-series": series, "timestamp": now.isoformat()}
        if base:
            noted["backup-base"] = base.key
        if reserved := sorted({*noted, "backup-base"} & {name.lower() for name in metadata or ()}):
            raise InvalidArgumentError(f"create_backup sets the metadata '{reserved[0]}' itself: use S3Client.upload")
        key = f"{now:%Y%m%dT%H%M%S.%fZ}-{Path(path).name}"
        backup = replace(
            await self.s3_client.upload(path, key, {**(metadata or {}), **noted}),
            created=now.replace(microsecond=now.microsecond // 1000 * 1000),  # as in listings
            backup_type=kind,
            base=base.key if base else "",
            series=series,
        )
        if self.replication_manager:
            try:
                await self.replication_manager.replicate_backup(backup)
            except GodwitError as error:  # the backup itself succeeded
                _log.warning("cannot start replicating %s to the other region: %s", key, error)
        return backup

    async def restore(self, backup: BackupMetadata, path: str | os.PathLike[str]) -> None:
        """Downloads the backup and atomically replaces `path`."""
        await self.s3_client.download_to(backup.key, path)


def _series_of(path: str | os.PathLike[str]) -> str:
    """Returns a name for the file that other files do not share, in ASCII, as metadata requires."""
    name = quote(os.fsencode(f"{socket.gethostname()}:{os.path.realpath(path)}"), safe="/:")
    return name if len(name) <= _LONGEST_SERIES else hashlib.sha256(name.encode()).hexdigest()
