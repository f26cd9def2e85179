"""Replicates objects across regions and keeps serving them when a region is lost.

    import godwit

    with godwit.open("/srv/results", {"copy": "s3://results?region=us-west-2"}, mode="sync") as store:
        store.save({"run_id": "r1", "passed": True})
        store.save(b"...", id="reports/r1.pdf")
        store.get("r1")["passed"]

`godwit.stores` provides single stores, `godwit.stores.replication` the full replication API, and
`godwit.backup` cross-region backups.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from datetime import timedelta
from typing import Any, Literal, TypeVar, overload

from . import tracing
from ._closing import CloseReport
from .errors import ConflictError, GodwitError, InvalidArgumentError, NetworkError, NotFoundError, TimedOutError
from .stores import Item, Store, StoreQuery, get_store, register_store
from .stores.replication import (
    ReadPreference,
    ReplicaTarget,
    ReplicatedStore,
    ReplicationConfig,
    ReplicationMode,
)
from .stores.replication._connected import connect

__version__ = "0.1.0"

# `open` is omitted so that `from godwit import *` does not shadow the built-in.
__all__ = [
    "CloseReport",
    "ConflictError",
    "GodwitError",
    "InvalidArgumentError",
    "Item",
    "NetworkError",
    "NotFoundError",
    "ReplicaTarget",
    "ReplicatedStore",
    "ReplicationConfig",
    "Store",
    "StoreQuery",
    "TimedOutError",
    "connect",
    "get_store",
    "register_store",
    "tracing",
]

_T = TypeVar("_T")


@overload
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
    read_only: bool = False,
    item_type: type[_T],
) -> ReplicatedStore[_T]: ...
@overload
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
    read_only: bool = False,
) -> ReplicatedStore[Any]: ...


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
    read_only: bool = False,
    item_type: Any = None,
) -> ReplicatedStore[Any]:
    """Returns a replicated store in which `primary` accepts writes and `targets` receive copies.

    Each store is a URL, a path, or a result of `get_store`. Target names are permanent, and the
    first store is named "primary". Overwritten and deleted items can be restored for the
    `keep_versions` period. See `ReplicatedStore` for `read_only` and `item_type`, and
    `ReplicationConfig` for more options.
    """
    if not isinstance(targets or {}, Mapping):
        raise InvalidArgumentError('targets must be a dict of names and stores: {"west": store}')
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
    return ReplicatedStore(primary, config, name=name, data_dir=data_dir, read_only=read_only, item_type=item_type)
