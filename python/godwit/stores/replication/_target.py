"""The stores that get all that is written to the primary."""

from __future__ import annotations

import json
from datetime import datetime
from typing import TYPE_CHECKING, Any

from ..._words import Word
from .._store import settled

if TYPE_CHECKING:
    from ..._engine import Lazy
    from ..._native import ReplicatedStore


class ReplicaHealth(Word):
    """What was seen of a target."""

    HEALTHY = "healthy"
    DEGRADED = "degraded"  # it lags more than `max_replication_lag_ms`, or has just failed
    UNHEALTHY = "unhealthy"  # it does not answer
    UNKNOWN = "unknown"


class ReplicaState(Word):
    """What is done with a target."""

    ACTIVE = "active"
    PAUSED = "paused"  # what it misses waits
    SYNCING = "syncing"  # it gets what it has missed
    FAILED = "failed"
    REMOVED = "removed"


def _seen(name: str) -> Any:
    """A field of a target that the engine knows better."""

    def tell(target: ReplicaTarget) -> Any:
        return target._look()[name]

    def mark(target: ReplicaTarget, value: Any) -> None:
        target._mark(name, value)

    return property(tell, mark)


class ReplicaTarget:
    """A store that gets all that is written to the primary.

    `store` is what `get_store` returns, a URL, a path, or any object with save, get, delete, exists
    and list_ids. Of targets that may take over from a lost primary the lowest `priority` does; read
    replicas never do.

    How it stands is what the engine sees, while a ReplicatedStore with this target is open. A health
    or state that the program sets is shown until the engine sees a change.
    """

    health: ReplicaHealth = _seen("health")
    state: ReplicaState = _seen("state")
    replication_lag_ms: float = _seen("replication_lag_ms")  # the age of the oldest write that it lacks
    last_sync_time: datetime | None = _seen("last_sync_time")  # when it was last compared as a whole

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
    ) -> None:
        self.name = name
        self.store = settled(store)
        self.region = region
        self.priority = priority
        self.is_read_replica = is_read_replica
        self.sync_timeout_seconds = sync_timeout_seconds
        self.max_retry_attempts = max_retry_attempts
        self.retry_delay_seconds = retry_delay_seconds
        self._set: dict[str, Any] = {
            "health": health,
            "state": ReplicaState.ACTIVE,
            "replication_lag_ms": 0.0,
            "last_sync_time": None,
        }
        self._seen_then: dict[str, Any] | None = None  # by the engine, when something was set
        self._engine: Lazy[ReplicatedStore] | None = None
        self._most_lag_ms = 0.0

    def __repr__(self) -> str:
        return f"<target {self.name}: {self.health.value}, {self.state.value}>"

    def mark_healthy(self) -> None:
        self.health = ReplicaHealth.HEALTHY

    def mark_degraded(self, lag_ms: float = 0.0) -> None:
        self.health = ReplicaHealth.DEGRADED
        self.replication_lag_ms = lag_ms

    def mark_unhealthy(self) -> None:
        self.health = ReplicaHealth.UNHEALTHY

    def mark_syncing(self) -> None:
        self.state = ReplicaState.SYNCING

    def pause(self) -> None:
        """Nothing is sent there any more. What it misses waits, also over restarts."""
        self.state = ReplicaState.PAUSED
        if self._engine and self._engine.opened:
            self._engine.opened.pause(self.name)

    def resume(self) -> None:
        """It gets what it has missed. Does nothing where it is not paused."""
        if self.state is not ReplicaState.PAUSED:
            return
        if self._engine and self._engine.opened:
            self._engine.opened.resume(self.name)
        self._set["state"] = ReplicaState.ACTIVE

    def attach(self, engine: Lazy[ReplicatedStore], most_lag_ms: float) -> None:
        """From now on `engine` knows how this target stands, whenever it is open."""
        self._engine, self._most_lag_ms = engine, most_lag_ms

    def _mark(self, name: str, value: Any) -> None:
        self._set, self._seen_then = {**self._look(), name: value}, self._ask()

    def _look(self) -> dict[str, Any]:
        seen, then = self._ask(), self._seen_then
        if seen is None:
            return self._set
        if then and (seen["health"], seen["state"]) == (then["health"], then["state"]):
            return {**seen, "health": self._set["health"], "state": self._set["state"]}
        self._seen_then = None  # there was news
        return seen

    def _ask(self) -> dict[str, Any] | None:
        """What the engine sees. Nothing where it is not open."""
        engine = self._engine.opened if self._engine else None
        if engine is None:
            return None
        group = json.loads(engine.status())
        seen: dict[str, Any] = {"health": "unknown", "state": "removed", "lag_ms": 0.0}
        if group["primary"] == self.name:  # since a failover
            seen = {"health": group["primary_health"], "state": "active", "lag_ms": 0.0}
        for target in group["targets"]:
            if target["name"] == self.name:
                seen = target
        is_late = seen["health"] == "healthy" and seen["lag_ms"] > self._most_lag_ms
        last_sync = seen.get("last_sync_time")
        return {
            "health": ReplicaHealth.DEGRADED if is_late else ReplicaHealth(seen["health"]),
            "state": ReplicaState(seen["state"]),
            "replication_lag_ms": seen["lag_ms"],
            "last_sync_time": datetime.fromisoformat(last_sync.replace("Z", "+00:00")) if last_sync else None,
        }
