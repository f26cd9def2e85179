"""Type stubs for the internal C++ module `_native`.

All calls are thread-safe and release the GIL while waiting. Failures raise
`godwit.errors.GodwitError` or a subclass. Times are in seconds. Methods that return a report as
`str` return one JSON object with the fields of the C++ struct (include/godwit); durations in the
JSON are in milliseconds.
"""

import builtins
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Literal, Protocol, TypedDict

from .errors import GodwitError

class Cancellation:
    """Ends the native calls of the thread that has called `bind`, which then raise."""

    def bind(self) -> None: ...
    def cancel(self) -> None: ...
    @staticmethod
    def check() -> None: ...  # raises if this thread's call has been cancelled

class OwnStore(Protocol):
    """A key-value store implemented in Python (see `godwit.stores`)."""

    url: str  # used in messages; equal URLs denote the same store
    def put(self, key: str, body: bytes) -> None: ...
    def get(self, key: str) -> bytes | None: ...  # None if the key does not exist
    def remove(self, key: str) -> None: ...  # succeeds if the key does not exist
    def keys(self) -> Sequence[str]: ...

class ObjectInfo(TypedDict):
    key: str
    size: int
    etag: str
    modified: float  # Unix time
    metadata: dict[str, str]  # empty in listings
    revision: str  # for `expected`: the version in a group, otherwise the ETag; not for listings
    written: float  # like `modified`, but equal at all stores of a group

class Backup(TypedDict):
    key: str
    size: int
    created: float
    type: str
    base: str
    series: str
    metadata: dict[str, str]

class Receipt(TypedDict):
    version: str
    etag: str
    superseded: bool
    targets: dict[str, str]  # by target name: "acknowledged", "pending" or "excluded"

# These types mirror godwit/review.h and godwit/versions.h. Timestamps are Unix time.

class ReviewItem(TypedDict):
    id: str
    kind: str
    key: str
    store: str
    reason: str
    size: int
    region: str
    written: float
    since: float
    tries: int
    operation: str
    is_superseded: bool

class ReviewPage(TypedDict):
    items: list[ReviewItem]
    skipped: list[str]

class ObjectVersion(TypedDict):
    key: str
    id: str
    size: int
    written: float
    replaced: float | None

class RestoreOptions(TypedDict, total=False):
    key: str
    is_prefix: bool
    at: float | None
    version: str
    remove_newer: bool
    dry_run: bool
    start_after: str
    most: int

class RestoreStep(TypedDict):
    key: str
    version: ObjectVersion | None
    error: GodwitError | None

class RestoreReport(TypedDict):
    steps: list[RestoreStep]
    next: str

class StoreSpec(TypedDict, total=False):
    name: str
    url: str  # the store's URL, or "" if `store` is given
    store: OwnStore
    region: str
    secrets: dict[str, str]  # keys: access_key, secret_key, session_token
    # The remaining fields apply while the store is a target.
    priority: int
    is_read_replica: bool
    sync_timeout: float
    max_retry_attempts: int
    retry_delay: float
    workers: int
    bandwidth: str

class GroupSpec(TypedDict, total=False):
    """A group's configuration. Absent fields take the defaults of the C++ ReplicationConfig."""

    name: str
    data_dir: str
    region: str
    read_only: bool
    topology: str
    primary: StoreSpec
    targets: list[StoreSpec]
    replicas: list[StoreSpec]  # replaces `primary` and `targets` in the other topologies
    mode: str
    min_sync_replicas: int
    write_quorum: int
    read_quorum: int
    allow_weak_quorum: bool
    on_insufficient_acks: str
    diverged_writes: str
    read_preference: str
    conflict_resolution: str
    merger: str
    mergers: dict[str, Callable[[bytes, bytes], bytes]]  # (primary's body, target's body) -> merged
    keep_versions: float
    read_cache_size: int
    max_replication_lag: float
    health_check_interval: float
    health_check_timeout: float
    automatic_failover: bool
    before_failover_command: str
    after_failover_command: str
    failover_command_timeout: float
    others_write: bool  # replicate what other tools write to the primary
    call_timeout: float
    late_write_window: float

class Store:
    """A single store, identified by its URL. Opening the store performs no I/O."""

    def __init__(self, url: str, secrets: Mapping[str, str] = ...) -> None: ...
    @property
    def url(self) -> str: ...  # printable, with secrets removed
    # `expected` is the revision that the key must have, or "" if the key must not exist.
    def put(self, key: str, body: bytes, metadata: Mapping[str, str] = ..., *, expected: str | None = None) -> None: ...
    # `read(n)` returns at most n bytes, and none at the end. An exception aborts the put.
    def put_from(self, key: str, read: Callable[[int], bytes], metadata: Mapping[str, str]) -> None: ...
    # `span` is the offset and the size of a part of the body. Raises NotFoundError.
    def get(self, key: str, *, span: tuple[int, int] | None = None) -> tuple[bytes, ObjectInfo]: ...
    def head(self, key: str) -> ObjectInfo: ...  # raises NotFoundError
    # Transfer files of any size. `progress` is called periodically with the number of bytes
    # transferred. An exception from `progress`, or Ctrl-C, aborts the transfer.
    def upload(
        self, path: str, key: str, metadata: Mapping[str, str] = ..., progress: Callable[[int], object] | None = None
    ) -> None: ...
    def download(self, key: str, path: str, progress: Callable[[int], object] | None = None) -> None: ...
    def remove(self, key: str) -> None: ...
    def list(self, prefix: str = "", start_after: str = "", most: int = 1000) -> builtins.list[ObjectInfo]: ...
    def close(self) -> None: ...

class ReplicatedStore:
    """Combines the C++ classes ReplicatedStore and ReplicationManager."""

    def __init__(self, config: GroupSpec) -> None: ...
    @staticmethod
    def connect(
        daemons: Sequence[str], group: str, token: str, ca_file: str, region: str, call_timeout: float
    ) -> ReplicatedStore: ...

    # Object operations. An empty `mode` or `preference` selects the group's setting. For `region`,
    # `time` (Unix time) and `merge`, see WriteOptions. `store` restricts a read to one store.
    def put(
        self,
        key: str,
        body: bytes,
        metadata: Mapping[str, str] = ...,
        mode: str = "",
        timeout: float = 0,
        region: str = "",
        time: float | None = None,
        merge: bool = False,
        *,
        expected: str | None = None,
    ) -> Receipt: ...
    def put_from(self, key: str, read: Callable[[int], bytes], metadata: Mapping[str, str]) -> None: ...
    def get(
        self, key: str, preference: str = "", timeout: float = 0, store: str = "", *, span: tuple[int, int] | None = None
    ) -> tuple[bytes, ObjectInfo]: ...
    def head(self, key: str, preference: str = "", timeout: float = 0) -> ObjectInfo: ...
    def remove(self, key: str, mode: str = "", timeout: float = 0, region: str = "") -> Receipt: ...
    def list(
        self, prefix: str = "", start_after: str = "", most: int = 1000, timeout: float = 0, store: str = ""
    ) -> builtins.list[ObjectInfo]: ...
    # File transfers, as in `Store`.
    def upload(
        self, path: str, key: str, metadata: Mapping[str, str] = ..., progress: Callable[[int], object] | None = None
    ) -> Receipt: ...
    def download(self, key: str, path: str, progress: Callable[[int], object] | None = None) -> None: ...

    # Non-blocking variants. `done(result, error)` is called once on the engine's thread, with one
    # argument None. `done` must only hand the result off (`loop.call_soon_threadsafe`).
    def put_async(
        self, key: str, body: bytes, done: Callable[[Any, Any], None], metadata: Mapping[str, str] = ..., mode: str = "", timeout: float = 0
    ) -> None: ...
    def get_async(
        self, key: str, done: Callable[[Any, Any], None], preference: str = "", timeout: float = 0
    ) -> None: ...
    def remove_async(
        self, key: str, done: Callable[[Any, Any], None], mode: str = "", timeout: float = 0
    ) -> None: ...

    # Targets.
    def pause(self, target: str) -> None: ...
    def resume(self, target: str) -> None: ...
    def add_target(self, target: StoreSpec) -> None: ...
    def remove_target(self, target: str) -> None: ...
    def full_sync(self, target: str, timeout: float = 3600) -> dict[str, Any]: ...  # SyncReport
    def set_workers(self, target: str, workers: int) -> None: ...
    def suspend_reads(self, target: str) -> None: ...
    def resume_reads(self, target: str) -> None: ...

    # Backups. The dicts have the fields of BackupQuery, and of RetentionPolicy and RetentionOptions.
    def list_backups(self, query: dict[str, Any]) -> builtins.list[Backup]: ...
    def delete_backup(self, key: str) -> None: ...
    def apply_retention(self, retention: dict[str, Any]) -> builtins.list[tuple[Backup, builtins.list[str]]]: ...

    # Switchover and failover. Returns the fields of MoveReport.
    def move_primary(
        self, kind: Literal["switchover", "failover"], to: str = "", dry_run: bool = False
    ) -> dict[str, Any]: ...

    # Items that need an operator's decision. An empty `kind` or `store` matches everything.
    def review(self, kind: str = "", store: str = "", start_after: str = "", most: int = 1000) -> ReviewPage: ...
    def resolve(self, id: str, action: str) -> None: ...

    # Older versions.
    def versions(self, key: str) -> builtins.list[ObjectVersion]: ...
    def restore(self, options: RestoreOptions) -> RestoreReport: ...

    # External changes to the primary.
    def replicate(self, key: str, urgent: bool = False) -> Job: ...
    def sync_all(self, timeout: float = 3600) -> str: ...  # the C++ SyncAllReport as JSON
    def copy_back(self, target: str) -> int: ...  # see RepairOptions; counts the repaired objects
    def verify(
        self, target: str, level: Literal["listing", "checksum", "content"] = "checksum", timeout: float = 3600
    ) -> tuple[str, builtins.list[tuple[str, str]]]: ...  # VerifyReport; (kind, key) of each finding

    def multi_master(self) -> MultiMasterDB: ...  # the C++ MultiMasterDB::attach

    # Status and monitoring.
    def status(self) -> str: ...  # the C++ GroupStatus as JSON
    # Checks every store, and returns the error of each store or None. Takes up to 10 s.
    def probe(self) -> dict[str, GodwitError | None]: ...
    def metrics(self) -> str: ...  # the C++ ReplicationMetrics as JSON
    def prometheus(self, alias: str = "") -> str: ...  # the result of the C++ to_prometheus
    def replication_status(self) -> str: ...  # ReplicationStatus as JSON; also works after close()
    def kpis(self, lag: float, success_rate: float, queue: int, bytes_per_second: float, /) -> str: ...
    def events(self) -> builtins.list[str]: ...  # Event
    def on_event(self, handler: Callable[[str], None]) -> int: ...  # runs on a dedicated thread
    def remove_handler(self, handler: int) -> None: ...
    # Returns the fields of godwit.CloseReport. Idempotent; only the first call raises an error.
    def close(self, drain_for: float | None = None) -> dict[str, Any]: ...
    def stop_waiting(self) -> None: ...  # ends the wait of a running or later close()

class Job:
    """Tracks the replication of one object to all targets."""

    def status(self) -> str: ...  # the C++ JobStatus as JSON
    def wait(self, timeout: float = 300) -> str: ...  # raises if the job failed

class MultiMasterDB:
    """The C++ MultiMasterDB. `node` is the node to try first, or ""."""

    def write(self, key: str, body: bytes, metadata: Mapping[str, str], node: str, time: float | None, /) -> Receipt: ...
    def remove(self, key: str, node: str, /) -> Receipt: ...
    def merge(self, key: str, state: bytes, node: str, /) -> None: ...
    def restore(self, id: str, key: str, node: str, /) -> None: ...
    def read(self, key: str, /) -> tuple[bytes, ObjectInfo] | None: ...
    def keys(self, prefix: str, /) -> list[str]: ...

# The classes of godwit/crdt.h, with the same methods. States and values are JSON text.
GCounter: Any
PNCounter: Any
Max: Any
Min: Any
GSet: Any
ORSet: Any
LWWRegister: Any
MVRegister: Any

def defer_sigterm() -> int | None:
    """Returns a pipe that the next SIGTERM makes readable, or None if the signal has a handler."""

def set_observed(is_observed: bool) -> None: ...  # see godwit.tracing
def close_all() -> None:
    """Closes every ReplicatedStore of this process, and refuses all later calls."""
