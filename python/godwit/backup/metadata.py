"""Backup metadata."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone
from typing import TYPE_CHECKING

from .._words import Word

if TYPE_CHECKING:
    from .._native import Backup


class BackupType(Word):
    """How a backup depends on other backups."""

    FULL = "full"
    INCREMENTAL = "incremental"
    """Can be restored only together with its base."""
    WAL = "wal"
    """A part of a database's write-ahead log."""
    UNKNOWN = "unknown"
    """The metadata is missing or invalid. Retention never deletes such an object."""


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
    backup_type: BackupType = BackupType.UNKNOWN
    base: str = ""  # the key of the backup on which an incremental backup builds
    series: str = ""  # the source, such as a database; retention treats each series separately

    @property
    def is_placeholder(self) -> bool:
        return not isinstance(self.key, str)


def backup_of(found: Backup) -> BackupMetadata:
    return BackupMetadata(
        found["key"],
        found["size"],
        found["metadata"].get("checksum", ""),
        datetime.fromtimestamp(found["created"], timezone.utc),
        found["metadata"],
        BackupType(found["type"]),
        found["base"],
        found["series"],
    )


@dataclass(frozen=True)
class RetentionPolicy:
    """Keeps a backup if any rule selects it. Periods are in UTC, and count only if they have a backup."""

    last: int = 0
    """Keeps this many of the newest backups."""
    hourly: int = 0
    """Keeps the newest backup of each of this many hours. The next four fields work likewise."""
    daily: int = 0
    weekly: int = 0
    monthly: int = 0
    yearly: int = 0
    within: timedelta = timedelta()
    """Keeps all backups that are at most this much older than the newest."""


@dataclass(frozen=True)
class RetentionDecision:
    """The fate of one backup."""

    backup: BackupMetadata
    reasons: tuple[str, ...]
    """Why the backup is kept: the names of rules, "newest", "needed" by a kept backup, or "unknown"."""

    @property
    def is_kept(self) -> bool:
        return bool(self.reasons)
