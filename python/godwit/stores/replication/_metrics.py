"""Replication counters."""

from __future__ import annotations

import json
import threading
from collections import Counter
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from ..._engine import Lazy
    from ..._native import ReplicatedStore

_COUNTS = (
    "writes_to_primary",
    "writes_replicated",
    "writes_failed",
    "conflicts_detected",
    "conflicts_resolved",
    "failovers",
)
_FIELDS = (*_COUNTS, "current_lag_ms", "average_replication_time_ms", "replica_success_rates")


def _field(name: str) -> Any:
    return property(lambda metrics: metrics.to_dict()[name])


class ReplicationMetrics:
    """Replication counters. A write counts once per target, regardless of retries.

    The metrics of an open `ReplicatedStore` are read live from the engine. Otherwise the counters
    reflect calls of the `record_*` methods.
    """

    writes_to_primary: int = _field("writes_to_primary")
    writes_replicated: int = _field("writes_replicated")
    writes_failed: int = _field("writes_failed")
    conflicts_detected: int = _field("conflicts_detected")
    conflicts_resolved: int = _field("conflicts_resolved")
    failovers: int = _field("failovers")
    current_lag_ms: dict[str, float] = _field("current_lag_ms")

    def __init__(self, engine: Lazy[ReplicatedStore] | None = None) -> None:
        self._engine = engine
        self._lock = threading.Lock()
        self._counts: Counter[str] = Counter()
        self._arrived: Counter[str] = Counter()  # successful writes by target
        self._failed: Counter[str] = Counter()  # failed writes by target
        self._lag_ms: dict[str, float] = {}
        self._time_ms = 0.0

    @property
    def cache_hits(self) -> int:
        """The reads that the cache of `ReplicationConfig.read_cache_size` has served."""
        return self._cache_count("cache_hits")

    @property
    def cache_misses(self) -> int:
        """The reads that this cache could not serve."""
        return self._cache_count("cache_misses")

    def _cache_count(self, name: str) -> int:
        engine = self._engine.opened if self._engine else None
        return int(json.loads(engine.metrics())[name]) if engine else 0

    def record_primary_write(self) -> None:
        with self._lock:
            self._counts["writes_to_primary"] += 1

    def record_replication_success(self, name: str, time_ms: float = 0.0) -> None:
        with self._lock:
            self._counts["writes_replicated"] += 1
            self._arrived[name] += 1
            self._time_ms += time_ms

    def record_replication_failure(self, name: str) -> None:
        with self._lock:
            self._counts["writes_failed"] += 1
            self._failed[name] += 1

    def record_conflict(self, resolved: bool = True) -> None:
        with self._lock:
            self._counts["conflicts_detected"] += 1
            self._counts["conflicts_resolved"] += resolved

    def record_failover(self) -> None:
        with self._lock:
            self._counts["failovers"] += 1

    def update_lag(self, name: str, lag_ms: float) -> None:
        with self._lock:
            self._lag_ms[name] = lag_ms

    def get_replica_success_rate(self, name: str) -> float:
        """Returns the percentage of writes that reached the target, or 100 if none has finished."""
        return float(self.to_dict()["replica_success_rates"].get(name, 100.0))

    def get_average_replication_time(self) -> float:
        """Returns the mean time from a write to its arrival at a target in milliseconds, or 0."""
        return float(self.to_dict()["average_replication_time_ms"])

    def to_dict(self) -> dict[str, Any]:
        engine = self._engine.opened if self._engine else None
        if engine:
            counts = json.loads(engine.metrics())
            return {name: counts[name] for name in _FIELDS}
        with self._lock:
            arrived, ended = self._arrived, self._arrived + self._failed
            return {
                **{name: self._counts[name] for name in _COUNTS},
                "current_lag_ms": dict(self._lag_ms),
                "average_replication_time_ms": self._time_ms / max(1, sum(arrived.values())),
                "replica_success_rates": {name: 100.0 * arrived[name] / ended[name] for name in ended},
            }
