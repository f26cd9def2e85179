"""Replication targets."""

from __future__ import annotations

import json
from datetime import datetime
from typing import TYPE_CHECKING, Any

from ..._engine import awaitable
from ..._words import Word
from .._store import settled

if TYPE_CHECKING:
    from ..._engine import Lazy
    from ..._native import ReplicatedStore


class ReplicaHealth(Word):
    """The observed health of a target."""

    HEALTHY = "healthy"
    DEGRADED = "degraded"
    """Lags more than `max_replication_lag_ms`, or failed recently."""
    UNHEALTHY = "unhealthy"
    """Unreachable, or marked by `ReplicaTarget.mark_unhealthy`."""
    UNKNOWN = "unknown"


class ReplicaState(Word):
    """The replication state of a target."""

    ACTIVE = "active"
    PAUSED = "paused"
    """Writes are queued until the target is resumed."""
    SYNCING = "syncing"
    """Has no complete copy yet."""
    FAILED = "failed"
    REMOVED = "removed"


def _seen(name: str) -> Any:
    """Returns a property that reads the field `name` from the engine when available."""

    def tell(target: ReplicaTarget) -> Any:
        return target._look()[name]

    def mark(target: ReplicaTarget, value: Any) -> None:
        target._mark(name, value)

    return property(tell, mark)


class ReplicaTarget:
    """A store that receives every write to the primary.

    `store` is a result of `get_store`, a URL, a path, or any object with save, get, delete, exists
    and list_ids. In a failover, the eligible target with the lowest `priority` is preferred. Read
    replicas are never promoted. `bandwidth` limits the bytes per second that are copied to the
    target: "10MiB", "off", or a timetable in UTC such as "08:00,1MiB 19:00,off".

    While a ReplicatedStore with this target is open, the status fields come from the engine. A
    `health` or `state` assigned by the program is reported until the engine observes a change,
    except that UNHEALTHY lasts; see `mark_unhealthy`.
    """

    health: ReplicaHealth = _seen("health")
    state: ReplicaState = _seen("state")
    replication_lag_ms: float | None = _seen("replication_lag_ms")
    """The age of the oldest missing write. None if unknown, as in a store with `read_only`."""
    last_sync_time: datetime | None = _seen("last_sync_time")
    """Time of the last full comparison."""

    def __init__(
        self,
        name: str,
        store: Any,
        region: str,
        priority: int = 1,
        is_read_replica: bool = False,
        sync_timeout_seconds: float = 30.0,
        max_retry_attempts: int = 3,
        retry_delay_seconds: float = 1.0,
        health: ReplicaHealth = ReplicaHealth.UNKNOWN,
        *,
        bandwidth: str = "off",
    ) -> None:
        self.name = name
        self.store = settled(store)
        self.region = region
        self.priority = priority
        self.is_read_replica = is_read_replica
        self.sync_timeout_seconds = sync_timeout_seconds
        self.max_retry_attempts = max_retry_attempts
        self.retry_delay_seconds = retry_delay_seconds
        self.bandwidth = bandwidth
        self.is_marked_unhealthy = health == ReplicaHealth.UNHEALTHY
        self._set: dict[str, Any] = {
            "health": health,
            "state": ReplicaState.ACTIVE,
            "replication_lag_ms": 0.0,
            "last_sync_time": None,
        }
        # The engine's status of this target when the program last assigned `health` or `state`.
        self._seen_then: dict[str, Any] | None = None
        self._engine: Lazy[ReplicatedStore] | None = None
        self._most_lag_ms = 0.0

    def __repr__(self) -> str:
        return f"<target {self.name}: {self.health.value}, {self.state.value}>"

    def mark_healthy(self) -> None:
        """Undoes `mark_unhealthy`."""
        self.health = ReplicaHealth.HEALTHY

    def mark_degraded(self, lag_ms: float = 0.0) -> None:
        self.health = ReplicaHealth.DEGRADED
        self.replication_lag_ms = lag_ms

    def mark_unhealthy(self) -> None:
        """Takes the target out of the reads until `mark_healthy`. The target still receives writes."""
        self.health = ReplicaHealth.UNHEALTHY

    def mark_syncing(self) -> None:
        self.state = ReplicaState.SYNCING

    def pause(self) -> None:
        """Stops replicating to this target. Pending writes are kept, even across restarts."""
        self.state = ReplicaState.PAUSED
        if self._engine and self._engine.opened:
            self._engine.opened.pause(self.name)

    def resume(self) -> None:
        """Resumes replication and catches up. Does nothing unless the target is paused."""
        if self.state is not ReplicaState.PAUSED:
            return
        if self._engine and self._engine.opened:
            self._engine.opened.resume(self.name)
        self._set["state"] = ReplicaState.ACTIVE

    pause_async = awaitable(pause)
    resume_async = awaitable(resume)

    def attach(self, engine: Lazy[ReplicatedStore], most_lag_ms: float) -> None:
        """Makes the status fields read from `engine` whenever the engine is open."""
        self._engine, self._most_lag_ms = engine, most_lag_ms

    def _mark(self, name: str, value: Any) -> None:
        if name == "health":
            is_unhealthy = value == ReplicaHealth.UNHEALTHY
            engine = self._engine.opened if self._engine else None
            if engine and (is_unhealthy or self.is_marked_unhealthy or self.health == ReplicaHealth.UNHEALTHY):
                (engine.suspend_reads if is_unhealthy else engine.resume_reads)(self.name)
            self.is_marked_unhealthy = is_unhealthy
        self._set, self._seen_then = {**self._look(), name: value}, self._ask()

    def _look(self) -> dict[str, Any]:
        seen, then = self._ask(), self._seen_then
        if seen is None:
            return self._set
        if then and (seen["health"], seen["state"]) == (then["health"], then["state"]):
            return {**seen, "health": self._set["health"], "state": self._set["state"]}
        self._seen_then = None  # the engine has observed a change
        return seen

    def _ask(self) -> dict[str, Any] | None:
        """Returns the engine's status of this target, or None if the engine is not open."""
        engine = self._engine.opened if self._engine else None
        if engine is None:
            return None
        group = json.loads(engine.status())
        seen: dict[str, Any] = {"health": "unknown", "state": "removed", "lag_ms": 0.0}
        if group["primary"] == self.name:  # this target was promoted
            seen = {"health": group["primary_health"], "state": "active", "lag_ms": 0.0}
        for target in group["targets"]:
            if target["name"] == self.name:
                seen = target
        is_late = seen["health"] == "healthy" and (seen["lag_ms"] or 0) > self._most_lag_ms
        health = "unhealthy" if seen.get("reads_suspended") else "degraded" if is_late else seen["health"]
        last_sync = seen.get("last_sync_time")
        return {
            "health": ReplicaHealth(health),
            "state": ReplicaState(seen["state"]),
            "replication_lag_ms": seen["lag_ms"],
            "last_sync_time": datetime.fromisoformat(last_sync.replace("Z", "+00:00")) if last_sync else None,
        }
