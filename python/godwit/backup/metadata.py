"""Backup metadata."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timezone


@dataclass(frozen=True)
class BackupMetadata:
    """Describes a backup, identified by its key in the bucket.

    The key is sufficient to replicate, restore or delete the backup. `BackupMetadata(...)` with a
    literal ellipsis is a placeholder that refers to no backup.
    """

    key: str
    size_bytes: int = 0
    checksum: str = ""  # SHA-256 of the content, in hex
    created: datetime = field(default_factory=lambda: datetime.now(timezone.utc))
    metadata: Mapping[str, str] = field(default_factory=dict)  # replicated with the backup

    @property
    def is_placeholder(self) -> bool:
        return not isinstance(self.key, str)
