"""Events and health of a replicated store."""

from __future__ import annotations

import json
import logging
import threading
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime, timezone
from typing import TYPE_CHECKING, Any

from ..._words import Word
from ._target import ReplicaHealth

if TYPE_CHECKING:
    from ..._engine import Lazy
    from ..._native import ReplicatedStore
    from ._config import ReplicationConfig

_log = logging.getLogger(__name__)


class ReplicationEventType(Word):
    REPLICA_HEALTHY = "replica_healthy"
    REPLICA_DEGRADED = "replica_degraded"
    REPLICA_UNHEALTHY = "replica_unhealthy"
    LAG_EXCEEDED = "lag_exceeded"
    QUEUE_EXCEEDED = "queue_exceeded"
    REPLICATION_SUCCESS = "replication_success"
    REPLICATION_FAILURE = "replication_failure"
    INSUFFICIENT_ACKS = "insufficient_acks"
    CONFLICT_DETECTED = "conflict_detected"
    SYNC_STARTED = "sync_started"
    SYNC_COMPLETED = "sync_completed"
    REMOVALS_HELD = "removals_held"
    REMOVALS_UNDONE = "removals_undone"
    PRIMARY_HEALTHY = "primary_healthy"
    PRIMARY_UNHEALTHY = "primary_unhealthy"
    FAILOVER_TRIGGERED = "failover_triggered"
    FAILOVER_FAILED = "failover_failed"
    PRIMARY_MOVED = "primary_moved"
    TAKEN_OVER = "taken_over"
    FAILOVER_COMMAND = "failover_command"


# Maps the engine's event names to the Python names, where the two differ.
_WORDS = {
    "target_healthy": "replica_healthy",
    "target_degraded": "replica_degraded",
    "target_unhealthy": "replica_unhealthy",
    "write_replicated": "replication_success",
    "write_failed": "replication_failure",
}


@dataclass(frozen=True)
class ReplicationEvent:
    """An event. `details` may contain `key`, `message` and, for a sync or a command, `failed`."""

    event_type: ReplicationEventType
    replica_name: str = ""  # the affected target or primary, or ""
    timestamp: datetime = field(default_factory=lambda: datetime.now(timezone.utc))
    details: dict[str, Any] = field(default_factory=dict)

    @classmethod
    def of_engine(cls, text: str) -> ReplicationEvent:
        fields = json.loads(text)
        word = fields["event"]
        return cls(
            ReplicationEventType(_WORDS.get(word, word)),
            fields.get("target", ""),
            datetime.fromtimestamp(fields["at_ms"] / 1000, timezone.utc),
            {name: fields[name] for name in ("key", "message", "failed") if name in fields},
        )

    def to_dict(self) -> dict[str, Any]:
        return {
            "event_type": self.event_type.value,
            "replica_name": self.replica_name,
            "timestamp": self.timestamp.isoformat(),
            "details": self.details,
        }


Handler = Callable[[ReplicationEvent], object]

# Events that are also logged as warnings, for programs that register no handler.
_WARNINGS = (
    ReplicationEventType.PRIMARY_UNHEALTHY,
    ReplicationEventType.FAILOVER_TRIGGERED,
    ReplicationEventType.FAILOVER_FAILED,
)


def tell(handlers: list[Handler], text: str) -> None:
    """Passes an event to every handler. Exceptions from handlers are logged and ignored."""
    event = ReplicationEvent.of_engine(text)
    if event.event_type in _WARNINGS:
        message = event.details.get("message", "")
        _log.warning("%s '%s': %s", event.event_type.value, event.replica_name, message)
    for handler in list(handlers):
        try:
            handler(event)
        except Exception:
            _log.exception("a handler of replication events failed")


class Announcer:
    """Calls event handlers on a daemon thread, so that a hung handler cannot block program exit."""

    _MOST_WAITING = 10_000  # beyond this limit, the oldest events are dropped
    _PATIENCE = 2.0  # seconds that close() waits for a running handler

    def __init__(self, handlers: list[Handler]) -> None:
        self._handlers = handlers
        self._waiting: deque[str] = deque(maxlen=self._MOST_WAITING)
        self._changed = threading.Event()
        self._is_closed = False
        self._thread = threading.Thread(target=self._run, name="godwit-events", daemon=True)
        self._thread.start()

    def add(self, text: str) -> None:
        """Queues an event without waiting for the handlers."""
        self._waiting.append(text)
        self._changed.set()

    def close(self) -> None:
        """Discards queued events and waits a limited time for a running handler."""
        self._is_closed = True
        self._changed.set()
        if self._thread is not threading.current_thread():
            self._thread.join(self._PATIENCE)

    def _run(self) -> None:
        while not self._is_closed:
            self._changed.wait()
            self._changed.clear()
            while self._waiting and not self._is_closed:
                tell(self._handlers, self._waiting.popleft())


class ReplicationMonitor:
    """Reports the events of a `ReplicatedStore` and the health of its targets."""

    def __init__(
        self, config: ReplicationConfig, engine: Lazy[ReplicatedStore], handlers: list[Handler]
    ) -> None:
        self._config = config
        self._engine = engine
        self._handlers = handlers

    @property
    def events(self) -> list[ReplicationEvent]:
        """The last 1000 successful replications and the last 1000 other events since opening."""
        engine = self._engine.opened
        return [ReplicationEvent.of_engine(text) for text in engine.events()] if engine else []

    def on_event(self, handler: Handler) -> Handler:
        """Registers `handler` for future events, called on a dedicated thread. Works as a
        decorator.
        """
        self._handlers.append(handler)
        return handler

    add_handler = on_event

    def get_health_summary(self) -> dict[str, Any]:
        """Returns the current health of all stores.

        After a failover, `primary` names the new primary and the original primary is listed as a
        target. A target without a complete copy has the additional entry `sync`, with its progress.
        """
        engine = self._engine.opened
        group = json.loads(engine.status()) if engine else {"primary": "primary", "primary_health": "unknown"}
        stands = [
            {
                "name": target.name,
                "region": target.region,
                "health": target.health.value,
                "state": target.state.value,
                "lag_ms": target.replication_lag_ms,
                "last_sync": target.last_sync_time and target.last_sync_time.isoformat(),
            }
            for target in self._config.targets
            if target.name != group["primary"]
        ]
        known = [target.name for target in self._config.targets]
        stands += [
            {
                **{name: target[name] for name in ("name", "region", "health", "state", "lag_ms")},
                "last_sync": target.get("last_sync_time"),
            }
            for target in group.get("targets", [])
            if target["name"] not in known
        ]
        syncing = {target["name"]: target["sync"] for target in group.get("targets", []) if "sync" in target}
        for target in stands:
            if target["name"] in syncing:
                target["sync"] = syncing[target["name"]]
        return {
            "primary": group["primary"],
            "primary_health": group["primary_health"],
            "targets": stands,
            "healthy_count": sum(target["health"] == ReplicaHealth.HEALTHY.value for target in stands),
            "total_count": len(stands),
        }
