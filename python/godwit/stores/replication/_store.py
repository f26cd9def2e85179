"""The replicated item store."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Callable
from datetime import datetime, timedelta
from functools import partial
from typing import Any, Literal, TypedDict, TypeVar, overload

from ... import _native, _review, _versions
from ..._closing import CloseReport, close, stop
from ..._engine import answered, awaitable
from ..._review import ReviewAction, ReviewItem, ReviewKind
from ..._versions import ObjectVersion, RestoreStep
from ...errors import GodwitError, InvalidArgumentError
from .._items import Items, T, check_id
from .._store import settled
from ._config import ReadPreference, ReplicationConfig, ReplicationMode, TargetsInUse
from ._group import group_spec, open_group, open_reader, target_spec
from ._metrics import ReplicationMetrics
from ._monitor import Handler, ReplicationMonitor
from ._target import ReplicaTarget

_T = TypeVar("_T")


_LONGEST_LOOK = 2.0  # maximum seconds to wait for the first health checks


def _see_all(engine: _native.ReplicatedStore) -> None:
    """Waits up to `_LONGEST_LOOK` until every store has been health-checked in its new role."""
    end = time.monotonic() + _LONGEST_LOOK
    while time.monotonic() < end:
        group = json.loads(engine.status())
        if "unknown" not in (group["primary_health"], *(target["health"] for target in group["targets"])):
            return
        time.sleep(0.01)


class SyncResult(TypedDict):
    success: bool
    items_synced: int
    items_failed: int
    duration_ms: float
    error: str  # "" if there was no error


class ReplicatedStore(Items[_native.ReplicatedStore, T]):
    """A primary that accepts writes and replicates them to the targets in `config`.

    `primary` is a store, which gets the name "primary", or a ReplicaTarget, whose settings apply
    while another store is the primary.

    The store opens on first use, or by `start`, `with` or `async with`. Pending replication is
    stored in `data_dir` and resumes at the next open. Processes on one machine can share a
    `data_dir`. The default is a directory under `$XDG_STATE_HOME/godwit`, derived from the
    primary's URL, or a temporary directory if any store is in memory.

    With `read_only`, any number of machines can read beside the writer. Such a store needs no
    `data_dir`, writes nothing, and reads the stores directly by `config.read_preference`, so a read
    can return an older item. Calls that would change the group raise `GodwitError`.

    With `item_type`, the store accepts and returns only instances of that class: a dataclass, a
    class with to_dict() and from_dict(), or bytes. The default is the primary's.
    """

    @overload
    def __init__(
        self: ReplicatedStore[Any],
        primary: Any,
        config: ReplicationConfig | None = None,
        *,
        name: str = "",
        data_dir: str | os.PathLike[str] = "",
        read_only: bool = False,
    ) -> None: ...
    @overload
    def __init__(
        self,
        primary: Any,
        config: ReplicationConfig | None = None,
        *,
        name: str = "",
        data_dir: str | os.PathLike[str] = "",
        read_only: bool = False,
        item_type: type[T],
    ) -> None: ...

    def __init__(
        self,
        primary: Any,
        config: ReplicationConfig | None = None,
        *,
        name: str = "",
        data_dir: str | os.PathLike[str] = "",
        read_only: bool = False,
        item_type: type[T] | None = None,
    ) -> None:
        primary = settled(primary)
        self.primary = primary.store if isinstance(primary, ReplicaTarget) else primary
        self.config = config = ReplicationConfig() if config is None else config
        if not isinstance(config, ReplicationConfig):
            raise InvalidArgumentError(
                f"config is a {type(config).__name__}, but must be a ReplicationConfig: "
                "godwit.open(store, {name: target}) takes the targets as a dict"
            )
        config.validate()
        group_spec(primary, config)  # report config errors now rather than on first use
        config.targets = TargetsInUse(config.targets)
        handlers: list[Handler] = []
        place = settled(data_dir) if data_dir else ""
        open_writer = partial(open_group, primary, config, name, place, handlers)
        if item_type is None and isinstance(self.primary, Items):
            item_type = self.primary.item_type
        super().__init__(partial(open_reader, primary, config) if read_only else open_writer, item_type)
        self.metrics = ReplicationMetrics(self._keeper if config.enable_metrics else None)
        self.monitor = ReplicationMonitor(config, self._keeper, handlers)
        for store in (primary, *config.targets):
            if isinstance(store, ReplicaTarget):
                store.attach(self._keeper, config.max_replication_lag_ms)

    # The two most frequent calls use the engine's callbacks, and so need no thread.

    async def _save_by_callback(
        self, item: T, id: str = "", *, if_absent: bool = False, if_revision: str | None = None
    ) -> str:
        """Like `save`, without blocking the event loop."""
        if if_absent or if_revision is not None:
            return await super().save_async(item, id, if_absent=if_absent, if_revision=if_revision)
        id, body, metadata = self._pack(item, id)
        engine = await self._keeper.awaited()
        await answered(lambda done: engine.put_async(id, body, done, metadata))
        return id

    async def _get_by_callback(self, id: str) -> T:
        """Like `get`, without blocking the event loop."""
        check_id(id)
        engine = await self._keeper.awaited()
        body, info = await answered(lambda done: engine.get_async(id, done))
        return self._unpack(id, body, info)

    save_async = _save_by_callback
    get_async = _get_by_callback

    def _call(self, call: Callable[[_native.ReplicatedStore], _T]) -> _T:
        return call(self._keeper())  # the native call handles Ctrl-C itself

    def __repr__(self) -> str:
        return f"<godwit store of {1 + len(self.config.targets)} places: {self.primary}>"

    def add_target(self, target: ReplicaTarget) -> None:
        """Adds a target, which receives all existing items. Include it in the config from now on.
        """
        self._ask(lambda engine: engine.add_target(target_spec(target)))
        if target.is_marked_unhealthy:
            self._ask(lambda engine: engine.suspend_reads(target.name))
        list.append(self.config.targets, target)  # `config.targets.append` would raise
        target.attach(self._keeper, self.config.max_replication_lag_ms)

    def remove_target(self, name: str) -> None:
        """Stops replicating to a target. The target keeps its data.

        After a failover, the original primary is a target too, by default named "primary".
        Raises if the target works, and its replacements do not catch up within 10 seconds.
        """
        self._ask(lambda engine: engine.remove_target(name))
        left = [target for target in self.config.targets if target.name != name]
        list.__setitem__(self.config.targets, slice(None), left)

    def full_sync(self, target_name: str | None = None) -> dict[str, SyncResult]:
        """Compares one target, or all targets, with the primary and copies the missing items."""
        names = [target["name"] for target in json.loads(self._ask(lambda engine: engine.status()))["targets"]]
        return {name: self._sync(name) for name in ([target_name] if target_name else names)}

    def _sync(self, name: str) -> SyncResult:
        result = SyncResult(success=False, items_synced=0, items_failed=0, duration_ms=0.0, error="")
        try:
            done = self._ask(lambda engine: engine.full_sync(name))
            result.update(done)  # type: ignore[typeddict-item]
            result["success"] = result["items_failed"] == 0
        except GodwitError as error:
            result["error"] = str(error)
        return result

    def move_primary(
        self, kind: Literal["switchover", "failover"] = "switchover", to: str = "", dry_run: bool = False
    ) -> dict[str, Any]:
        """Promotes the target `to`, or by default the best target, and returns a report.

        A switchover waits until the target has caught up. A failover replaces a lost primary and
        reports the writes that only the old primary holds. If `config.after_failover_command` fails,
        raises a `GodwitError` whose `outcome` is "applied".
        """

        def run(engine: _native.ReplicatedStore) -> dict[str, Any]:
            report = engine.move_primary(kind, to, dry_run)
            if not dry_run:
                _see_all(engine)
            return report

        return self._ask(run)

    def review(self, kind: ReviewKind | str | None = None, store: str = "") -> list[ReviewItem]:
        """Returns the items that need review, optionally filtered by kind or store."""
        return self._ask(lambda engine: _review.review(engine, kind, store))

    def resolve(self, item: ReviewItem | str, action: ReviewAction) -> None:
        """Resolves a review item, given as an object or ID. `ReviewKind` lists the valid actions.

        The version that "restore" replaces is kept as a conflict in turn.
        """
        id = item.id if isinstance(item, ReviewItem) else item
        self._ask(lambda engine: engine.resolve(id, action))

    def versions(self, id: str) -> list[ObjectVersion]:
        """Returns the current and retained versions of an item, newest first."""
        check_id(id)
        return self._ask(lambda engine: _versions.versions(engine, id))

    def restore(
        self,
        id: str | None = None,
        *,
        prefix: str | None = None,
        at: datetime | timedelta | None = None,
        version: ObjectVersion | str | None = None,
        remove_newer: bool = False,
        dry_run: bool = False,
    ) -> list[RestoreStep]:
        """Restores one item, or all items under `prefix`, to an earlier state. Returns the steps.

        `at` is a point in time or an age. For a single item, `version` can be given instead. Each
        step is a new write, so the replaced version is retained in turn. `remove_newer` also
        deletes items that did not exist at that time. `dry_run` changes nothing. Failures are
        raised after all steps have been attempted.
        """
        selected = _versions.selection(id, prefix, at, version)
        return self._ask(partial(_versions.restore, selected=selected, remove_newer=remove_newer, dry_run=dry_run))

    add_target_async = awaitable(add_target)
    remove_target_async = awaitable(remove_target)
    full_sync_async = awaitable(full_sync)
    move_primary_async = awaitable(move_primary)
    review_async = awaitable(review)
    resolve_async = awaitable(resolve)
    versions_async = awaitable(versions)
    restore_async = awaitable(restore)

    def get_stats(self) -> dict[str, Any]:
        engine = self._keeper.opened
        return {
            "mode": ReplicationMode(self.config.mode).value,
            "read_preference": ReadPreference(self.config.read_preference).value,
            "metrics": self.metrics.to_dict(),
            "health": self.monitor.get_health_summary(),
            "queue_size": json.loads(engine.replication_status())["queue_size"] if engine else 0,
        }

    def prometheus_metrics(self) -> str:
        """Returns the metrics in the Prometheus text format, named as in the daemon's `/metrics`.

        Opens the store if it has not been used yet, and raises the errors of opening. Returns ""
        while the store is closed, or without `enable_metrics`. Thread-safe.
        """
        engine = self._keeper.unless_closed() if self.config.enable_metrics else None
        return engine.prometheus() if engine else ""

    async def stop(self, drain_for: float | None = None) -> CloseReport:
        """Like `close`, but does not block the event loop. Cancellation ends the wait."""
        return await stop(self._keeper, self._keeper.current, drain_for)

    def close(self, drain_for: float | None = None) -> CloseReport:  # type: ignore[override]
        """Finishes the pending copies and closes the store. A later call reopens the store.

        Waits as long as copies make progress, but at most `drain_for` seconds if given. Gives up on
        a target that is paused, failing or full, or has made no progress for its
        `sync_timeout_seconds`. Ctrl-C ends the wait. Remaining work is returned, logged as a
        warning, and resumed at the next open. The end of a `with` block, garbage collection and a
        normal exit close the store in the same way.

        Raises `GodwitError` if the local state cannot be saved. Thread-safe: concurrent calls
        share one close, which ends at the earliest of their limits.
        """
        return close(self._keeper, self._keeper.current, drain_for)
