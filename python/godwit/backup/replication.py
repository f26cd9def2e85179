"""Replicates the backups in one bucket to a second region."""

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
from .._closing import CloseReport, stop
from .._engine import Lazy, cancellable, state_dir
from .._native import ReplicatedStore
from .._review import ReviewAction, ReviewItem, ReviewKind
from .._versions import ObjectVersion, RestoreStep
from ..errors import GodwitError, InvalidArgumentError, NetworkError
from . import _environment
from .metadata import BackupMetadata, BackupType, RetentionDecision, RetentionPolicy, backup_of
from .s3_client import S3Client
from .status import ReplicationStatus

if TYPE_CHECKING:
    from .._native import GroupSpec

_T = TypeVar("_T")
_log = logging.getLogger(__name__)
_PAUSE = 0.1  # seconds between polls of a running comparison


class ReplicationManager:
    """Replicates the backups that external tools write to the primary bucket, and reports status.

    Pending work is stored in `data_dir` and resumes after a restart. Processes on one machine can
    share a `data_dir`. The default is a directory under `$XDG_STATE_HOME/godwit`, named after the two
    buckets and their endpoints.

    Awaiting a method before `start` starts the manager. Lag above the threshold is logged as a
    warning. Deleted or replaced backups can be restored for the `keep_versions` period; see
    `restore`. `before_failover_command` is a shell command that must succeed before a failover or
    failback, and `after_failover_command` runs afterwards, until it succeeds.

    Omitted arguments come from the environment: the clients from `PRIMARY_BUCKET`, `PRIMARY_REGION`,
    `PRIMARY_ENDPOINT`, their `SECONDARY_` counterparts, `DO_SPACES_KEY` and `DO_SPACES_SECRET`; the
    others from `REPLICATION_MAX_WORKERS` (5) and `REPLICATION_LAG_THRESHOLD` (300 seconds).
    `REPLICATION_RETRY_MAX` (8) limits the attempts of a copy. A missing or invalid variable raises
    `InvalidArgumentError`.
    """

    def __init__(
        self,
        primary_client: S3Client | None = None,
        secondary_client: S3Client | None = None,
        max_concurrent_replications: int | None = None,
        replication_lag_threshold_seconds: float | None = None,
        *,
        name: str = "",
        data_dir: str | os.PathLike[str] = "",
        keep_versions: timedelta | None = None,
        before_failover_command: str = "",
        after_failover_command: str = "",
        failover_command_timeout_seconds: float = 30.0,
    ) -> None:
        self.primary_client = primary_client = primary_client or _environment.client("PRIMARY")
        self.secondary_client = secondary_client = secondary_client or _environment.client("SECONDARY")
        if max_concurrent_replications is None:
            max_concurrent_replications = _environment.number("REPLICATION_MAX_WORKERS", 5)
        if replication_lag_threshold_seconds is None:
            replication_lag_threshold_seconds = _environment.number("REPLICATION_LAG_THRESHOLD", 300.0)
        self.replication_queue = ReplicationQueue(self)
        name = name or _name_of(primary_client, secondary_client)
        self._primary = _store_name(primary_client, secondary_client)
        self._secondary = _store_name(secondary_client, primary_client)
        secondary = secondary_client.spec(self._secondary)
        secondary["workers"] = max_concurrent_replications
        self._config: GroupSpec = {
            "name": name,
            "data_dir": os.fspath(data_dir) or _data_dir_of(name, primary_client, secondary_client),
            "primary": primary_client.spec(self._primary),
            "targets": [secondary],
            "max_replication_lag": replication_lag_threshold_seconds,
            "keep_versions": _versions.seconds_to_keep(keep_versions),
            "others_write": True,
            "conflict_resolution": "primary_wins",  # so a corrupt copy never replaces the original
            "automatic_failover": False,  # backup tools would not follow a failover
            "before_failover_command": before_failover_command,
            "after_failover_command": after_failover_command,
            "failover_command_timeout": failover_command_timeout_seconds,
        }
        for store in (self._config["primary"], secondary):
            store["max_retry_attempts"] = _environment.number("REPLICATION_RETRY_MAX", 8)
        self._store = Lazy(partial(_open, self._config))
        weakref.finalize(self, self._store.close)

    async def start(self) -> None:
        """Starts or resumes replication. A new secondary receives all existing backups."""
        await self._ask(lambda store: None)

    async def stop(self, drain_seconds: float | None = None) -> CloseReport:
        """Finishes the pending copies and stops replication. Remaining work resumes at `start`.

        Waits like `godwit.ReplicatedStore.close`, and so does a program that exits without `stop`.
        Raises `NetworkError` if the other region could not catch up, so that a backup job fails.
        With `drain_seconds`, waits at most that long and returns the remaining work instead.
        Cancellation ends the wait. The manager stops in every case.
        """
        left = await stop(self._store, self._store.current, drain_seconds)
        if left.backlogs and drain_seconds is None:
            raise NetworkError(left.message)
        return left

    async def replicate_backup(
        self, backup: BackupMetadata, *, urgent: bool = False
    ) -> ReplicationStatus:
        """Schedules a backup for replication. Await the returned status to wait for completion.

        Raises `NetworkError` if the primary is unreachable, and `NotFoundError` if the primary does
        not hold the backup.
        """
        if not hasattr(backup, "key"):
            raise InvalidArgumentError(
                f"a {type(backup).__name__} is not a backup: use BackupMetadata(key) to refer to a backup by key"
            )
        return ReplicationStatus(await self._ask(lambda store: store.replicate(backup.key, urgent)))

    async def list_backups(
        self,
        prefix: str = "",
        *,
        backup_type: BackupType | str | None = None,
        since: datetime | None = None,
        until: datetime | None = None,
    ) -> list[BackupMetadata]:
        """Returns the current primary's backups, newest first. `until` is exclusive.

        Also finds other tools' backups, and starts to replicate them. Costs one listing per region,
        and a HEAD for each object below `prefix`.
        """
        query = {
            "prefix": prefix,
            "backup_type": backup_type,
            "since": since and since.timestamp(),
            "until": until and until.timestamp(),
        }
        return [backup_of(found) for found in await self._ask(lambda store: store.list_backups(query))]

    async def delete_backup(self, backup: BackupMetadata) -> None:
        """Deletes the backup in both regions, even if other backups depend on it."""
        await self._ask(lambda store: store.delete_backup(backup.key))

    async def apply_retention(
        self,
        policy: RetentionPolicy,
        prefix: str = "",
        *,
        dry_run: bool = False,
        default_type: BackupType | str = BackupType.UNKNOWN,
    ) -> list[RetentionDecision]:
        """Deletes expired backups in both regions, and returns all decisions, newest backup first.

        Always keeps the newest backup and the newest full backup of each series, everything that a
        kept backup depends on, and objects of unknown type. `default_type` is the type of objects
        whose metadata names none. `dry_run` deletes nothing.

        First copies the missing backups to the other region, and raises if that fails. Refuses to
        delete while only the other region has an object below `prefix`; see `reverse_sync_backups`.
        Raises `ConflictError` if an expired backup is replaced during the call. After any error,
        each remaining backup has its base, and the call can be repeated.
        """
        options: dict[str, Any] = {"prefix": prefix, "dry_run": dry_run, "default_type": default_type}
        retention = {**vars(policy), "within": policy.within.total_seconds(), **options}
        decided = await self._ask(lambda store: store.apply_retention(retention))
        return [RetentionDecision(backup_of(found), tuple(reasons)) for found, reasons in decided]

    async def versions(self, key: str) -> list[ObjectVersion]:
        """Returns the current and retained versions of a backup, newest first."""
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
        """Restores an earlier version of one backup, or of all backups under `prefix`, in the
        buckets.

        See `godwit.ReplicatedStore.restore` for the arguments. To restore a backup to a file, use
        `BackupManager.restore`.
        """
        selected = _versions.selection(key, prefix, at, version)
        run = partial(_versions.restore, selected=selected, remove_newer=remove_newer, dry_run=dry_run)
        return await self._ask(run)

    async def review(self, kind: ReviewKind | str | None = None) -> list[ReviewItem]:
        """Returns the items that need review, such as undeliverable backups and replaced copies."""
        return await self._ask(lambda store: _review.review(store, kind, ""))

    async def resolve(self, item: ReviewItem | str, action: ReviewAction) -> None:
        """Resolves a review item, given as an object or ID. `ReviewKind` lists the valid actions.
        """
        id = item.id if isinstance(item, ReviewItem) else item
        await self._ask(lambda store: store.resolve(id, action))

    async def sync_all_backups(self) -> dict[str, int]:
        """Copies every backup that is missing from the other region, and waits for completion.

        Returns the counts `total`, `replicated`, `skipped` (already present) and `failed`.
        """
        first = await self._ask(_replicated)
        await self._first_comparison()
        return await self._sync(await self._ask(_replicated) - first)

    async def _sync(self, copied: int) -> dict[str, int]:
        """Syncs the target. Counts the backups that an earlier step has `copied` as replicated."""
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
        """Compares the two regions by checksum, for at most `timeout` seconds.

        Detecting an unreachable region takes up to 10 seconds. If the comparison is incomplete,
        `error` gives the reason and unknown values are None: the per-region counts, and
        `is_consistent` unless the regions are known to differ. `missing_count` then counts only the
        backups that are known to be missing, and a warning is logged.
        """
        found, findings = await self._ask(partial(_compare, timeout=timeout))
        if "error" in found:
            _log.warning("cannot compare the regions, so more backups may be missing than reported: %s", found["error"])
        keys: dict[str, list[str]] = {"missing": [], "extra": [], "different": []}
        for kind, key in sorted(findings):
            keys.get(kind, keys["different"]).append(key)
        return {
            "is_consistent": found["is_consistent"],
            "primary_count": found.get("primary_count"),
            "secondary_count": found.get("target_count"),
            "in_flight_count": found.get("in_flight"),
            "missing_count": len(keys["missing"]),
            "missing_backups": keys["missing"],
            "extra_backups": keys["extra"],
            "different_backups": keys["different"],
            "replication_lag_seconds": found["lag_ms"] / 1000,
            "error": found.get("error"),
        }

    def get_replication_status(self) -> dict[str, Any]:
        """Returns the current status without contacting a region. Counters reset at `start`.

        `primary_health` is "healthy", "degraded", "unhealthy" or "unknown". `last_error` explains
        why a region is unreachable or why replication is failing.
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

    async def get_kpis(
        self,
        *,
        lag_seconds: float = 300,
        success_rate_percent: float = 99.9,
        queue: int = 10,
        bytes_per_second: float = 10e6,
    ) -> dict[str, Any]:
        """Checks the key performance indicators against these limits, without contacting a region.

        Returns `all_met`, and for each argument its `value`, `limit`, `has_data` and `met`. Low
        throughput counts as missed only under load, or with backups of a megabyte or more.
        """
        limits = lag_seconds, success_rate_percent, queue, bytes_per_second
        report: dict[str, Any] = json.loads(await self._ask(lambda store: store.kpis(*limits)))
        return report

    def prometheus_metrics(self) -> str:
        """Returns the metrics in the Prometheus text format, named as in the daemon's `/metrics`.

        Includes the four series `genesis_replication_*`. Starts the manager if it has not been used
        yet, which blocks and can raise. Returns "" while the manager is stopped. Thread-safe.
        """
        store = self._store.unless_closed()
        return store.prometheus("genesis_replication_") if store else ""

    @property
    def max_concurrent_replications(self) -> int:
        """The maximum number of concurrent copies. Changes take effect immediately."""
        return self._config["targets"][0]["workers"]

    @max_concurrent_replications.setter
    def max_concurrent_replications(self, workers: int) -> None:
        self._config["targets"][0]["workers"] = workers
        if self._store.opened:
            _set_workers(self._store.opened, self._config)

    async def active_client(self) -> S3Client:
        """Returns the client for new backups: the primary, or the secondary after a failover."""
        status = json.loads(await self._ask(lambda store: store.status()))
        failed_over = status["primary"] == self._secondary
        return self.secondary_client if failed_over else self.primary_client

    async def failover(self, *, dry_run: bool = False) -> dict[str, Any]:
        """Promotes the secondary, even if the primary is unreachable. `dry_run` changes nothing.

        `at_risk` in the result lists the backups known to exist only on the old primary.

        `exact` is always False, because the old primary may also hold backups that were written
        after `last_sync_time` and never passed to `replicate_backup`. `last_sync_time` is the end
        of the last comparison, or None if that comparison left differences.
        """
        synced = (await self._ask(_target)).get("last_sync_time")
        report = await self._move("failover", self._secondary, dry_run)
        return {**report, "exact": False, "last_sync_time": synced}

    async def failback(self) -> dict[str, Any]:
        """Copies the missing backups to the original primary, and then switches back to it.

        Raises `NetworkError` if a region is unreachable. After an error, the roles are unchanged.
        """
        if await self.active_client() is self.secondary_client:
            await self.sync_all_backups()
        return await self._move("switchover", self._primary)

    async def reverse_sync_backups(self) -> dict[str, int]:
        """Copies the backups written to the secondary during an outage to the original primary.

        After a `failover`, also fails back. Returns the same counts as `sync_all_backups`. Raises
        `NetworkError` if a region is unreachable. After an error, the roles are unchanged, and the
        call can be repeated.
        """
        if await self.active_client() is self.secondary_client:
            counts = await self.sync_all_backups()
            await self._move("switchover", self._primary)
            return counts
        await self._first_comparison()
        return await self._sync(await self._ask(lambda store: store.copy_back(_target(store)["name"])))

    async def _first_comparison(self) -> None:
        """Waits for the initial full comparison of a new or demoted region.

        Does not wait for an unhealthy region, which the engine's next command contacts afresh.
        """
        while await self._ask(_is_comparing):
            await asyncio.sleep(_PAUSE)

    async def _move(self, kind: Any, to: str, dry_run: bool = False) -> dict[str, Any]:
        def run(store: ReplicatedStore) -> dict[str, Any]:
            try:
                return store.move_primary(kind, to, dry_run)
            finally:  # The primary has moved even if the second command has failed.
                _set_workers(store, self._config)

        return await self._ask(run)

    async def _ask(self, call: Callable[[ReplicatedStore], _T]) -> _T:
        return await cancellable(partial(call, await self._store.awaited()))


class ReplicationQueue:
    """A queue-like view of pending replication."""

    def __init__(self, manager: ReplicationManager) -> None:
        self._manager = manager

    def qsize(self) -> int:
        return int(self._manager.get_replication_status()["queue_size"])

    async def put(self, item: tuple[BackupMetadata, Any]) -> None:
        """Replicates a backup ahead of all others.

        If the second element of `item` is a `ReplicationStatus`, that status tracks the new job.
        """
        backup, status = item
        if backup.is_placeholder:
            _log.warning("a queued placeholder does not name a backup")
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
    """Formats a `primary_unhealthy` event as a message."""
    why = event.get("message", "")
    return f"the primary {event['target']} is unhealthy: {why} (failover() replaces it)"


def _set_workers(store: ReplicatedStore, config: GroupSpec) -> None:
    """Applies the configured worker count to the current target."""
    store.set_workers(_target(store)["name"], config["targets"][0]["workers"])


def _target(store: ReplicatedStore) -> dict[str, Any]:
    """Returns the status of the current target."""
    target: dict[str, Any] = json.loads(store.status())["targets"][0]
    return target


def _health(store: ReplicatedStore) -> tuple[str, str | None]:
    """Returns the primary's health, and the primary's error or otherwise the target's error."""
    try:
        group = json.loads(store.status())
        events = map(json.loads, reversed(store.events()))
    except GodwitError:
        return "unknown", None  # the store was closed concurrently
    health, (target,) = group["primary_health"], group["targets"]
    error = target.get("why_failed") or target.get("last_error")
    if health == "unhealthy":
        lost = (_lost(event) for event in events if event["event"] == "primary_unhealthy")
        error = next(lost, error)
    return health, error


def _replicated(store: ReplicatedStore) -> int:
    return int(_target(store)["replicated"])


def _is_comparing(store: ReplicatedStore) -> bool:
    group = json.loads(store.status())
    (target,) = group["targets"]
    if "unhealthy" in (group["primary_health"], target["health"]):
        return False
    if target["state"] == "failed":
        store.list(most=1)  # raises the primary's error, if the primary is at fault
        raise GodwitError(f"'{target['name']}': {target['why_failed']}")
    return "last_comparison" not in target and not target["caught_up"]


def _check_whole(report: dict[str, Any]) -> None:
    if "error" in report:
        raise NetworkError(report["error"])


def _compare(store: ReplicatedStore, timeout: float) -> tuple[dict[str, Any], list[tuple[str, str]]]:
    """Returns the report and findings of `verify`, or partial results if a region is unreachable.
    """
    findings: list[tuple[str, str]] = []
    try:
        for failure in store.probe().values():
            if isinstance(failure, NetworkError):  # a full bucket, say, can still be compared
                raise failure
        text, findings = store.verify(_target(store)["name"], timeout=timeout)
        report = json.loads(text)
        if "error" not in report:
            return report, findings
        error = report["error"]
    except NetworkError as failure:
        error = str(failure)
        with suppress(NetworkError):  # raised if the secondary is the unreachable region
            plan = store.move_primary("failover", dry_run=True)
            findings = [("missing", key) for key in plan["at_risk"]]
    target = _target(store)
    differ = bool(findings or target["tasks"] or target["dead_letters"])
    known = {"is_consistent": False if differ else None, "lag_ms": target["lag_ms"], "error": error}
    return known, findings


def _data_dir_of(name: str, *clients: S3Client) -> str:
    """Returns the default data_dir. Buckets at different endpoints can have the same names."""
    urls = " ".join(sorted(client.url for client in clients))
    return state_dir(f"{name}-{hashlib.sha256(urls.encode()).hexdigest()[:12]}")


def _store_name(client: S3Client, other: S3Client) -> str:
    """Returns a name that does not depend on the store's role, so that the clients can be swapped."""
    return client.region + ("-2" if client.region == other.region and client.url > other.url else "")


def _name_of(*clients: S3Client) -> str:
    buckets = sorted(f"{client.region}/{client.bucket_name}" for client in clients)
    return "backups-" + hashlib.sha256(" ".join(buckets).encode()).hexdigest()[:12]
