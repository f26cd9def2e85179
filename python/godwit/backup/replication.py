"""Brings the backups of one bucket to a second region."""

from __future__ import annotations

import asyncio
import hashlib
import json
import logging
import os
import weakref
from collections.abc import Callable
from contextlib import ExitStack, suppress
from datetime import datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from .. import _review, _versions
from .._engine import Lazy, state_dir
from .._native import ReplicatedStore
from .._review import ReviewAction, ReviewItem, ReviewKind
from .._versions import ObjectVersion, RestoreStep
from ..errors import GodwitError, InvalidArgumentError, NetworkError
from .metadata import BackupMetadata
from .s3_client import S3Client
from .status import ReplicationStatus

if TYPE_CHECKING:
    from .._native import GroupSpec

_T = TypeVar("_T")
_log = logging.getLogger(__name__)
_PAUSE = 0.1  # seconds between looks at a comparison


class ReplicationManager:
    """Replicates what backup tools put into the primary's bucket, and tells how that stands.

    What is to be replicated is kept in `data_dir`, and goes on after a restart. One process at a
    time can have a `data_dir`; by default it is below `$XDG_STATE_HOME/godwit`, by the two buckets.
    What is awaited before `start` starts it. A lag over the threshold is logged as a warning.
    For `keep_versions` a backup that was deleted or replaced can be brought back: see `restore`.
    """

    def __init__(
        self,
        primary_client: S3Client,
        secondary_client: S3Client,
        max_concurrent_replications: int = 5,
        replication_lag_threshold_seconds: float = 300,
        *,
        name: str = "",
        data_dir: str | os.PathLike[str] = "",
        keep_versions: timedelta | None = None,
    ) -> None:
        self.primary_client = primary_client
        self.secondary_client = secondary_client
        self.replication_queue = ReplicationQueue(self)
        name = name or _name_of(primary_client, secondary_client)
        same_region = primary_client.region == secondary_client.region
        self._primary = primary_client.region
        self._secondary = secondary_client.region + ("-2" if same_region else "")
        secondary = secondary_client.spec(self._secondary)
        secondary["workers"] = max_concurrent_replications
        self._config: GroupSpec = {
            "name": name,
            "data_dir": os.fspath(data_dir) or state_dir(name),
            "primary": primary_client.spec(self._primary),
            "targets": [secondary],
            "max_replication_lag": replication_lag_threshold_seconds,
            "keep_versions": _versions.seconds_to_keep(keep_versions),
            "others_write": True,
            "conflict_resolution": "primary_wins",  # a spoilt copy must not come back
            "automatic_failover": False,  # backup tools would go on writing to the old primary
        }
        self._store = Lazy(partial(_open, self._config))
        weakref.finalize(self, self._store.close)

    async def start(self) -> None:
        """Goes on with what is to be replicated; to a new secondary it copies all there is."""
        await self._ask(lambda store: None)

    async def stop(self, drain_seconds: float = 0) -> None:
        """Waits so long for the secondary to have everything. The rest goes on after `start`."""

        def run() -> None:
            if self._store.opened:
                self._store.opened.close(drain_seconds)
            self._store.close()

        await asyncio.to_thread(run)

    async def replicate_backup(
        self, backup: BackupMetadata, *, urgent: bool = False
    ) -> ReplicationStatus:
        """Has a backup replicated. It does not wait for that: await the status to do so.

        Raises `NetworkError` when the primary does not answer, `NotFoundError` when it has none.
        """
        if not hasattr(backup, "key"):
            raise InvalidArgumentError(
                f"a {type(backup).__name__} is no backup: BackupMetadata(key) stands for one by its key"
            )
        return ReplicationStatus(await self._ask(lambda store: store.replicate(backup.key, urgent)))

    async def delete_backup(self, backup: BackupMetadata) -> None:
        """Deletes it in both regions."""
        await self._ask(lambda store: store.remove(backup.key, "sync"))

    async def versions(self, key: str) -> list[ObjectVersion]:
        """The current version of a backup, and those that `keep_versions` keeps; the newest first."""
        return await self._ask(lambda store: _versions.versions(store, key))

    async def restore(
        self,
        key: str | None = None,
        *,
        prefix: str | None = None,
        at: datetime | timedelta | None = None,
        version: ObjectVersion | str | None = None,
        remove_newer: bool = False,
        dry_run: bool = False,
    ) -> list[RestoreStep]:
        """Puts one backup, or all whose keys begin with `prefix`, back into the buckets as they were.

        The arguments are those of `godwit.ReplicatedStore.restore`. To a file a backup is restored by
        `BackupManager.restore`.
        """
        selected = _versions.selection(key, prefix, at, version)
        run = partial(_versions.restore, selected=selected, remove_newer=remove_newer, dry_run=dry_run)
        return await self._ask(run)

    async def review(self, kind: ReviewKind | str | None = None) -> list[ReviewItem]:
        """What a person should look at: backups that do not arrive, and copies that were replaced."""
        return await self._ask(lambda store: _review.review(store, kind, ""))

    async def resolve(self, item: ReviewItem | str, action: ReviewAction) -> None:
        """Takes an item, or the one of that id, off that list. `ReviewKind` says which actions it has."""
        id = item.id if isinstance(item, ReviewItem) else item
        await self._ask(lambda store: store.resolve(id, action))

    async def sync_all_backups(self) -> dict[str, int]:
        """Copies all that the other region lacks, and returns when that is done.

        Of `total` backups some were `replicated`, some `skipped`, for they were there, and some
        `failed`.
        """
        first = await self._ask(_replicated)
        await self._first_comparison()
        copied = await self._ask(_replicated) - first  # meanwhile, to a region that is new
        report = json.loads(await self._ask(lambda store: store.sync_all()))["targets"][0]
        _check_whole(report)
        copied = min(copied, report["skipped"])
        return {
            "total": report["total"],
            "replicated": report["replicated"] + copied,
            "skipped": report["skipped"] - copied,
            "failed": report["failed"],
        }

    async def verify_replication(self, timeout: float = 3600) -> dict[str, Any]:
        """Compares both regions by checksums, for `timeout` seconds at most.

        It takes up to 10 seconds to see that a region does not answer.
        Where not all could be compared `error` says why, and what nobody can know is None: the counts
        of what is in the regions; `is_consistent`, unless they are known to differ; `missing_count`,
        unless some are known to be missing.
        """
        found, findings = await self._ask(partial(_compare, timeout=timeout))
        keys: dict[str, list[str]] = {"missing": [], "extra": [], "different": []}
        for kind, key in sorted(findings):
            keys.get(kind, keys["different"]).append(key)
        return {
            "is_consistent": found["is_consistent"],
            "primary_count": found.get("primary_count"),
            "secondary_count": found.get("target_count"),
            "in_flight_count": found.get("in_flight"),
            "missing_count": len(keys["missing"]) or (None if "error" in found else 0),
            "missing_backups": keys["missing"],
            "extra_backups": keys["extra"],
            "different_backups": keys["different"],
            "replication_lag_seconds": found["lag_ms"] / 1000,
            "error": found.get("error"),
        }

    def get_replication_status(self) -> dict[str, Any]:
        """How it stands now. Asks no region, and does not wait. Counts begin with `start`.

        `primary_health` is "healthy", "degraded", "unhealthy" or "unknown". `last_error` tells why
        a region does not answer, or why backups do not arrive.
        """
        store = self._store.opened
        now = json.loads(store.replication_status()) if store else {}
        primary_health, last_error = _health(store) if store else ("unknown", None)
        return {
            "running": now.get("running", False),
            "queue_size": now.get("queue_size", 0),
            "active_replications": now.get("active_replications", 0),
            "total_replicated": now.get("total_replicated", 0),
            "total_failed": now.get("total_failed", 0),
            "average_duration_seconds": now.get("average_duration_ms", 0) / 1000,
            "replication_lag_seconds": now.get("replication_lag_ms", 0) / 1000,
            "primary_region": now.get("primary_region", self.primary_client.region),
            "primary_health": primary_health,
            "secondary_region": now.get("secondary_regions", [self.secondary_client.region])[0],
            "last_error": last_error,
        }

    @property
    def max_concurrent_replications(self) -> int:
        """Backups that are copied at once. What is set counts at once."""
        return self._config["targets"][0]["workers"]

    @max_concurrent_replications.setter
    def max_concurrent_replications(self, workers: int) -> None:
        self._config["targets"][0]["workers"] = workers
        if self._store.opened:
            _set_workers(self._store.opened, self._config)

    async def active_client(self) -> S3Client:
        """The bucket to put backups into: the secondary's after a failover."""
        status = json.loads(await self._ask(lambda store: store.status()))
        failed_over = status["primary"] == self._secondary
        return self.secondary_client if failed_over else self.primary_client

    async def failover(self, *, dry_run: bool = False) -> dict[str, Any]:
        """Makes the secondary the primary, though that does not answer.

        `at_risk` in the answer names the backups that only the old primary is known to have. With
        `dry_run` nothing changes.

        `exact` is False: the old primary may have more that nobody else has. Those are backups that
        nobody gave to `replicate_backup`, and that were put there since `last_sync_time`, when a
        comparison ended that left no difference. That is None where the last one left some.
        """
        synced = (await self._ask(_target)).get("last_sync_time")
        report = await self._move("failover", self._secondary, dry_run)
        return {**report, "exact": False, "last_sync_time": synced}

    async def failback(self) -> dict[str, Any]:
        """Makes the first primary the primary again, once it has everything."""
        await self._first_comparison()
        return await self._move("switchover", self._primary)

    async def reverse_sync_backups(self) -> dict[str, int]:
        """Copies what only the secondary has to the primary, which then is the primary (again).

        It is for what was backed up to the secondary during an outage. The answer is that of
        `sync_all_backups`.
        """
        if await self.active_client() is self.primary_client:
            await self._move("switchover", self._secondary)
        counts = await self.sync_all_backups()
        await self.failback()
        return counts

    async def _first_comparison(self) -> None:
        """A region that is new, or was primary, is compared as a whole first."""
        while not await self._ask(_was_compared):
            await asyncio.sleep(_PAUSE)

    async def _move(self, kind: Any, to: str, dry_run: bool = False) -> dict[str, Any]:
        def run(store: ReplicatedStore) -> dict[str, Any]:
            report = store.move_primary(kind, to, dry_run)
            _set_workers(store, self._config)
            return report

        return await self._ask(run)

    async def _ask(self, call: Callable[[ReplicatedStore], _T]) -> _T:
        return await asyncio.to_thread(lambda: call(self._store()))


class ReplicationQueue:
    """What is on its way, as a queue."""

    def __init__(self, manager: ReplicationManager) -> None:
        self._manager = manager

    def qsize(self) -> int:
        return int(self._manager.get_replication_status()["queue_size"])

    async def put(self, item: tuple[BackupMetadata, Any]) -> None:
        """Has a backup replicated before all others; a `ReplicationStatus` beside it follows it."""
        backup, status = item
        if backup.is_placeholder:
            _log.warning("a placeholder was put into the queue: it names no backup")
            return
        urgent = await self._manager.replicate_backup(backup, urgent=True)
        if isinstance(status, ReplicationStatus):
            status.follow(urgent)


def _open(config: GroupSpec, closing: ExitStack) -> ReplicatedStore:
    store = ReplicatedStore(config)
    closing.callback(store.close)
    store.on_event(_warn)
    _set_workers(store, config)
    return store


def _warn(line: str) -> None:
    event = json.loads(line)
    if event["event"] == "lag_exceeded":
        _log.warning("replication to %s lags: %s", event["target"], event.get("message", ""))
    if event["event"] == "primary_unhealthy":
        _log.warning("%s", _lost(event))


def _lost(event: dict[str, Any]) -> str:
    """What the event of a lost primary means to people."""
    why = event.get("message", "")
    return f"the primary {event['target']} does not answer: {why} (failover() replaces it)"


def _set_workers(store: ReplicatedStore, config: GroupSpec) -> None:
    """Just so many, whoever is the target now."""
    store.set_workers(_target(store)["name"], config["targets"][0]["workers"])


def _target(store: ReplicatedStore) -> dict[str, Any]:
    """Who gets the backups now, and how that stands."""
    target: dict[str, Any] = json.loads(store.status())["targets"][0]
    return target


def _health(store: ReplicatedStore) -> tuple[str, str | None]:
    """The primary's health, and what is wrong with it, or else with the other region."""
    try:
        group = json.loads(store.status())
        events = map(json.loads, reversed(store.events()))
    except GodwitError:
        return "unknown", None  # the store has been closed meanwhile
    health, (target,) = group["primary_health"], group["targets"]
    error = target.get("why_failed") or target.get("last_error")
    if health == "unhealthy":
        lost = (_lost(event) for event in events if event["event"] == "primary_unhealthy")
        error = next(lost, error)
    return health, error


def _replicated(store: ReplicatedStore) -> int:
    return int(_target(store)["replicated"])


def _was_compared(store: ReplicatedStore) -> bool:
    target = _target(store)
    if target["health"] == "unhealthy":
        raise NetworkError(f"'{target['name']}' does not answer: {target.get('last_error')}")
    if target["state"] == "failed":
        store.list(most=1)  # raises where it is the primary that is not what it was
        raise GodwitError(f"'{target['name']}': {target['why_failed']}")
    return "last_comparison" in target


def _check_whole(report: dict[str, Any]) -> None:
    if "error" in report:
        raise NetworkError(report["error"])


def _compare(store: ReplicatedStore, timeout: float) -> tuple[dict[str, Any], list[tuple[str, str]]]:
    """A report and findings, as of `verify`. Where a region does not answer they are what is known."""
    findings: list[tuple[str, str]] = []
    try:
        for failure in store.probe().values():
            if isinstance(failure, NetworkError):  # a full bucket can be compared
                raise failure
        text, findings = store.verify(_target(store)["name"], timeout=timeout)
        report = json.loads(text)
        if "error" not in report:
            return report, findings
        error = report["error"]
    except NetworkError as failure:
        error = str(failure)
        with suppress(NetworkError):  # it is the secondary that does not answer
            plan = store.move_primary("failover", dry_run=True)
            findings = [("missing", key) for key in plan["at_risk"]]
    target = _target(store)
    differ = bool(findings or target["tasks"] or target["dead_letters"])
    known = {"is_consistent": False if differ else None, "lag_ms": target["lag_ms"], "error": error}
    return known, findings


def _name_of(*clients: S3Client) -> str:
    buckets = sorted(f"{client.region}/{client.bucket_name}" for client in clients)
    return "backups-" + hashlib.sha256(" ".join(buckets).encode()).hexdigest()[:12]
