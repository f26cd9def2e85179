"""Backups in two regions.

    from godwit.backup import ReplicationManager, S3Client

`S3Client` represents a bucket, `BackupManager` creates and restores backups in a bucket, and
`ReplicationManager` replicates backups to a second bucket. Methods that access a store are
coroutines and never block the event loop.
"""

from .._review import ReviewItem, ReviewKind
from .._versions import ObjectVersion, RestoreStep
from ..errors import GodwitError, NetworkError
from .backups import BackupManager
from .metadata import BackupMetadata, BackupType, RetentionDecision, RetentionPolicy
from .replication import ReplicationManager
from .runbook import Runbook
from .s3_client import S3Client
from .status import ReplicationStatus

__all__ = [
    "BackupManager",
    "BackupMetadata",
    "BackupType",
    "GodwitError",
    "NetworkError",
    "ObjectVersion",
    "ReplicationManager",
    "ReplicationStatus",
    "RestoreStep",
    "RetentionDecision",
    "RetentionPolicy",
    "ReviewItem",
    "ReviewKind",
    "Runbook",
    "S3Client",
]
