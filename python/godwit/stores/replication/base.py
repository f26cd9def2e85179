"""The public names of `godwit.stores.replication`."""

from ..._review import ReviewItem, ReviewKind
from ..._versions import ObjectVersion, RestoreStep
from ._config import (
    ConflictResolution,
    OnInsufficientAcks,
    ReadPreference,
    ReplicationConfig,
    ReplicationMode,
)
from ._metrics import ReplicationMetrics
from ._monitor import ReplicationEvent, ReplicationEventType, ReplicationMonitor
from ._store import ReplicatedStore, SyncResult
from ._target import ReplicaHealth, ReplicaState, ReplicaTarget

__all__ = [
    "ConflictResolution",
    "ObjectVersion",
    "OnInsufficientAcks",
    "ReadPreference",
    "ReplicaHealth",
    "ReplicaState",
    "ReplicaTarget",
    "ReplicatedStore",
    "ReplicationConfig",
    "ReplicationEvent",
    "ReplicationEventType",
    "ReplicationMetrics",
    "ReplicationMode",
    "ReplicationMonitor",
    "RestoreStep",
    "ReviewItem",
    "ReviewKind",
    "SyncResult",
]
