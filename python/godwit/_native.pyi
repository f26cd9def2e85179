"""What the C++ module `_native` gives. Internal: the package's own classes stand on it.

All calls may be made from any thread, and release the GIL while they wait. They raise
`godwit.errors.GodwitError` or one of its subclasses. Times are seconds. What returns `str` returns one
JSON object, with the fields of the C++ struct (include/godwit); durations in it are milliseconds.
"""

import builtins
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Literal, Protocol, TypedDict

from .errors import GodwitError

class OwnStore(Protocol):
    """What a store written in Python gives (see `godwit.stores`): items of bytes, by their ids."""

    url: str  # names it in messages; two that are equal are one place
    def put(self, key: str, body: bytes) -> None: ...
    def get(self, key: str) -> bytes | None: ...  # None: there is none
    def remove(self, key: str) -> None: ...  # fine when it is gone
    def keys(self) -> Sequence[str]: ...

class ObjectInfo(TypedDict):
    key: str
    size: int
    etag: str
    modified: float  # seconds since 1970
    metadata: dict[str, str]  # of a listing: empty

class Receipt(TypedDict):
    version: str
    etag: str
    superseded: bool
    targets: dict[str, str]  # name: "acknowledged", "pending" or "excluded"

# As in godwit/review.h and godwit/versions.h. Moments are seconds since 1970.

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
    next_try: float | None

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

class PrimarySpec(TypedDict, total=False):
    name: str
    url: str  # "" where `store` is given
    store: OwnStore
    region: str
    secrets: dict[str, str]  # access_key, secret_key, session_token

class TargetSpec(PrimarySpec, total=False):
    priority: int
    is_read_replica: bool
    sync_timeout: float
    max_retry_attempts: int
    retry_delay: float
    workers: int

class GroupSpec(TypedDict, total=False):
    """Absent fields have the defaults of C++'s ReplicationConfig."""

    name: str
    data_dir: str
    region: str
    topology: str
    primary: PrimarySpec
    targets: list[TargetSpec]
    replicas: list[PrimarySpec]  # of the other topologies, instead of both
    mode: str
    min_sync_replicas: int
    write_quorum: int
    read_quorum: int
    allow_weak_quorum: bool
    on_insufficient_acks: str
    read_preference: str
    conflict_resolution: str
    merger: str
    mergers: dict[str, Callable[[bytes, bytes], bytes]]  # (primary's body, target's body) -> merged
    keep_versions: float
    max_replication_lag: float
    health_check_interval: float
    health_check_timeout: float
    automatic_failover: bool
    others_write: bool  # what others write to the primary counts: see Detection
    call_timeout: float
    late_write_window: float

class Store:
    """One store by its URL. Opening it starts no I/O."""

    def __init__(self, url: str, secrets: Mapping[str, str] = ...) -> None: ...
    @property
    def url(self) -> str: ...  # printable, without secrets
    def put(self, key: str, body: bytes, metadata: Mapping[str, str] = ...) -> None: ...
    def get(self, key: str) -> tuple[bytes, ObjectInfo]: ...  # NotFoundError
    def head(self, key: str) -> ObjectInfo: ...  # NotFoundError
    # Files of any size. `progress` is called now and then with the bytes that have been moved; what it
    # raises ends the copy, and so does Ctrl-C.
    def upload(
        self, path: str, key: str, metadata: Mapping[str, str] = ..., progress: Callable[[int], object] | None = None
    ) -> None: ...
    def download(self, key: str, path: str, progress: Callable[[int], object] | None = None) -> None: ...
    def remove(self, key: str) -> None: ...
    def list(self, prefix: str = "", start_after: str = "", most: int = 1000) -> builtins.list[ObjectInfo]: ...
    def close(self) -> None: ...

class ReplicatedStore:
    """C++'s ReplicatedStore and ReplicationManager in one."""

    def __init__(self, config: GroupSpec) -> None: ...

    # Objects. `mode`, `preference`: "" is the group's. `region`, `time` (seconds since 1970), `merge`: see
    # WriteOptions. `store`: the only one that may answer.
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
    ) -> Receipt: ...
    def get(
        self, key: str, preference: str = "", timeout: float = 0, store: str = ""
    ) -> tuple[bytes, ObjectInfo]: ...
    def head(self, key: str, preference: str = "", timeout: float = 0) -> ObjectInfo: ...
    def remove(self, key: str, mode: str = "", timeout: float = 0, region: str = "") -> Receipt: ...
    def list(
        self, prefix: str = "", start_after: str = "", most: int = 1000, timeout: float = 0, store: str = ""
    ) -> builtins.list[ObjectInfo]: ...
    # Files, as of `Store`.
    def upload(
        self, path: str, key: str, metadata: Mapping[str, str] = ..., progress: Callable[[int], object] | None = None
    ) -> Receipt: ...
    def download(self, key: str, path: str, progress: Callable[[int], object] | None = None) -> None: ...

    # The same without waiting. `done(result, error)` is called once, on the engine's thread: it must
    # only hand over (`loop.call_soon_threadsafe`). One of both is None.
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
    def add_target(self, target: TargetSpec) -> None: ...
    def remove_target(self, target: str) -> None: ...
    def full_sync(self, target: str, timeout: float = 3600) -> dict[str, Any]: ...  # SyncReport
    def set_workers(self, target: str, workers: int) -> None: ...

    # The primary. Gives the fields of MoveReport.
    def move_primary(
        self, kind: Literal["switchover", "failover"], to: str = "", dry_run: bool = False
    ) -> dict[str, Any]: ...

    # What a person should look at. `kind`, `store`: "" is all.
    def review(self, kind: str = "", store: str = "", start_after: str = "", most: int = 1000) -> ReviewPage: ...
    def resolve(self, id: str, action: str) -> None: ...

    # Older versions.
    def versions(self, key: str) -> builtins.list[ObjectVersion]: ...
    def restore(self, options: RestoreOptions) -> RestoreReport: ...

    # What others wrote to the primary.
    def replicate(self, key: str, urgent: bool = False) -> Job: ...
    def sync_all(self, timeout: float = 3600) -> str: ...  # SyncAllReport
    def verify(
        self, target: str, level: Literal["listing", "checksum", "content"] = "checksum", timeout: float = 3600
    ) -> tuple[str, builtins.list[tuple[str, str]]]: ...  # VerifyReport; (kind, key) of each finding

    # What there is to see.
    def status(self) -> str: ...  # GroupStatus
    def probe(self) -> dict[str, GodwitError | None]: ...  # what fails, by store; takes up to 10 seconds
    def metrics(self) -> str: ...  # ReplicationMetrics
    def replication_status(self) -> str: ...  # ReplicationStatus; also of a closed store
    def events(self) -> builtins.list[str]: ...  # Event
    def on_event(self, handler: Callable[[str], None]) -> int: ...  # on a thread of its own
    def remove_handler(self, handler: int) -> None: ...
    def close(self, drain_for: float = 0) -> None: ...  # fine when it is closed already

class Job:
    """An object on its way to all targets."""

    def status(self) -> str: ...  # JobStatus
    def wait(self, timeout: float = 300) -> str: ...  # raises why it failed
