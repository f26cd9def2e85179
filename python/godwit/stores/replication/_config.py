"""Configuration of a replicated store."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import timedelta
from numbers import Real
from typing import Any, NoReturn

from ..._versions import seconds_to_keep
from ..._words import Word
from ...errors import InvalidArgumentError
from ._target import ReplicaTarget


class ReplicationMode(Word):
    """Determines when a write is acknowledged."""

    SYNC = "sync"
    """Acknowledge once every target holds the write."""
    ASYNC = "async"
    """Acknowledge once the primary holds the write; replication survives a crash."""
    SEMI_SYNC = "semi_sync"
    """Acknowledge once `min_sync_replicas` targets hold the write."""


class OnInsufficientAcks(Word):
    """The behavior when too few targets acknowledge a save in time.

    In both cases the item is saved and will be replicated.
    """

    FAIL = "fail"
    """The save raises TimedOutError."""
    DEGRADE = "degrade"
    """The save succeeds, and skips targets known to be unreachable."""


class ReadPreference(Word):
    """Selects the store that serves a read. Targets without the item's latest write are skipped."""

    PRIMARY = "primary"
    SECONDARY = "secondary"
    """Targets round-robin, falling back to the primary."""
    NEAREST = "nearest"
    ANY = "any"
    """The first store to respond."""


class ConflictResolution(Word):
    """Determines how concurrent writes of one item are resolved."""

    LAST_WRITE_WINS = "last_write_wins"
    FIRST_WRITE_WINS = "first_write_wins"
    PRIMARY_WINS = "primary_wins"
    MERGE = "merge"
    """Uses `ReplicationConfig.merge`."""
    MANUAL = "manual"
    """Reads return the newer write; the other goes to `ReplicatedStore.review`."""


class TargetsInUse(list[ReplicaTarget]):
    """A read-only target list for an open store, which would ignore changes to the list."""

    def _refuse(self, *arguments: Any) -> NoReturn:
        raise InvalidArgumentError(
            "these targets belong to an open store: change them with its add_target and remove_target"
        )

    append = extend = insert = remove = pop = clear = _refuse
    __setitem__ = __delitem__ = __iadd__ = _refuse  # type: ignore[assignment]


@dataclass
class ReplicationConfig:
    """The targets of a replicated store, and its write and read policies."""

    mode: ReplicationMode = ReplicationMode.ASYNC
    targets: list[ReplicaTarget] = field(default_factory=list)
    read_preference: ReadPreference = ReadPreference.PRIMARY
    conflict_resolution: ConflictResolution = None  # type: ignore[assignment]
    """The default is ConflictResolution.LAST_WRITE_WINS."""
    min_sync_replicas: int = 1
    enable_health_checks: bool = True
    health_check_interval_seconds: float = 30.0
    max_replication_lag_ms: float = 5000.0
    """A target with more lag serves no reads."""
    enable_failover: bool = True
    enable_metrics: bool = True
    merge: str | Callable[[bytes, bytes], bytes] = "json"
    """For ConflictResolution.MERGE: "json", "counter", "set", "max", "min", or a function that
    merges two bodies. Regions merge in different orders, so the result must not depend on the
    order."""
    on_insufficient_acks: OnInsufficientAcks = OnInsufficientAcks.FAIL
    keep_versions: timedelta | None = None
    """Retention of overwritten and deleted items."""
    diverged_writes: str = "replay"
    """Saves that a failover has set aside are written again ("replay"), or wait for `resolve` ("review")."""
    region: str = ""
    """This program's region. ReadPreference.NEAREST prefers the stores in that region."""
    before_failover_command: str = ""
    """A shell command that must succeed before any failover or switchover."""
    after_failover_command: str = ""
    """A shell command that runs after any failover or switchover, until it succeeds."""
    failover_command_timeout_seconds: float = 30.0
    read_cache_size: int = 0
    """Bytes of memory for recently read items, which are never stale. 0 turns the cache off."""

    def __post_init__(self) -> None:
        # The engine distinguishes a chosen policy from the default.
        self._default_policy = None if self.conflict_resolution else ConflictResolution.LAST_WRITE_WINS
        self.conflict_resolution = self.conflict_resolution or ConflictResolution.LAST_WRITE_WINS

    def validate(self) -> None:
        """Raises InvalidArgumentError, naming the field, if the config is invalid.

        Performs no I/O. A literal `...` in `targets` counts as a placeholder for one target.
        """
        if not isinstance(self.targets, (list, tuple)):
            raise InvalidArgumentError(f"targets must be a list, not {type(self.targets).__name__}")
        known = [target for target in self.targets if isinstance(target, ReplicaTarget)]
        names = [target.name for target in known]
        for name in names:
            if names.count(name) > 1:
                raise InvalidArgumentError(f"two targets are called '{name}': target names must be unique")
        can_acknowledge = len(self.targets) - sum(target.is_read_replica for target in known)
        _check_numbers(self, "min_sync_replicas", "max_replication_lag_ms")
        is_semi_sync = ReplicationMode(self.mode) is ReplicationMode.SEMI_SYNC
        if is_semi_sync and not 1 <= self.min_sync_replicas <= can_acknowledge:
            raise InvalidArgumentError(
                f"min_sync_replicas is {self.min_sync_replicas}, but must be 1 to {can_acknowledge}: "
                "the number of targets that can acknowledge a write (read replicas do not count)"
            )
        _check_positive(self, "health_check_interval_seconds", "failover_command_timeout_seconds")
        if not self.max_replication_lag_ms >= 0:
            raise InvalidArgumentError("max_replication_lag_ms is negative")
        seconds_to_keep(self.keep_versions)
        if not isinstance(self.read_cache_size, int) or self.read_cache_size < 0:
            raise InvalidArgumentError(f"read_cache_size is {self.read_cache_size!r}: pass a number of bytes")
        for target in known:
            _check_positive(target, "sync_timeout_seconds", "max_retry_attempts")


def _check_numbers(holder: object, *names: str) -> None:
    for name in names:
        value = getattr(holder, name)
        if not isinstance(value, Real):
            raise InvalidArgumentError(f"{name} must be a number, not {type(value).__name__}")


def _check_positive(holder: object, *names: str) -> None:
    _check_numbers(holder, *names)
    for name in names:
        value = getattr(holder, name)
        if not value > 0:
            raise InvalidArgumentError(f"{name} is {value}, but must be more than 0")
