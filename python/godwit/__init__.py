"""Keeps objects in every region, and keeps serving them when a region is lost.

    import godwit

    with godwit.open("/srv/results", {"copy": "s3://results?region=us-west-2"}, mode="sync") as store:
        store.save({"run_id": "r1", "passed": True})
        store.save(b"...", id="reports/r1.pdf")
        store.get("r1")["passed"]

`godwit.stores` has single stores, `godwit.stores.replication` all that can be said of replication,
`godwit.backup` backups in two regions.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from datetime import timedelta
from typing import Any, Literal

from .errors import GodwitError, InvalidArgumentError, NetworkError, NotFoundError, TimedOutError
from .stores import Item, Store, get_store, register_store
from .stores.replication import (
    ReadPreference,
    ReplicaTarget,
    ReplicatedStore,
    ReplicationConfig,
    ReplicationMode,
)

__version__ = "0.1.0"

# Not `open`, which would take the place of Python's own in `from godwit import *`.
__all__ = [
    "GodwitError",
    "InvalidArgumentError",
    "Item",
    "NetworkError",
    "NotFoundError",
    "ReplicaTarget",
    "ReplicatedStore",
    "ReplicationConfig",
    "Store",
    "TimedOutError",
    "get_store",
    "register_store",
]


def open(
    primary: Any,
    targets: Mapping[str, Any] | None = None,
    *,
    name: str = "",
    data_dir: str | os.PathLike[str] = "",
    mode: ReplicationMode | Literal["async", "semi_sync", "sync"] = "async",
    min_sync_replicas: int = 1,
    read_preference: ReadPreference | Literal["primary", "secondary", "nearest", "any"] = "primary",
    keep_versions: timedelta | None = None,
) -> ReplicatedStore:
    """A replicated store: `primary` takes the writes, `targets` get all of them.

    A store is a URL, a path, or what `get_store` returns. Targets have names, which they keep for good;
    the first store is called "primary". For `keep_versions` what is overwritten or deleted can be restored.
    What else can be chosen is in `ReplicationConfig`.
    """
    if not isinstance(targets or {}, Mapping):
        raise InvalidArgumentError('targets have names: {"west": store}')
    config = ReplicationConfig(
        mode=ReplicationMode(mode),
        min_sync_replicas=min_sync_replicas,
        read_preference=ReadPreference(read_preference),
        keep_versions=keep_versions,
        targets=[
            ReplicaTarget(target, store, getattr(store, "region", ""))
            for target, store in (targets or {}).items()
        ],
    )
    return ReplicatedStore(primary, config, name=name, data_dir=data_dir)
