"""Opens the engine for a primary and a config."""

from __future__ import annotations

from contextlib import ExitStack
from typing import TYPE_CHECKING, Any

from ... import _native
from ..._names import group_name, note_urls, own_data_dir, url_of
from ..._versions import seconds_to_keep
from ...errors import InvalidArgumentError
from .._store import spec_of
from ._config import (
    ConflictResolution,
    OnInsufficientAcks,
    ReadPreference,
    ReplicationConfig,
    ReplicationMode,
)
from ._monitor import Announcer, Handler
from ._target import ReplicaState, ReplicaTarget

if TYPE_CHECKING:
    from ..._native import GroupSpec, StoreSpec

CALL_SECONDS = 60.0  # default call timeout; must outlast a failover
_SELDOM = 24 * 3600.0  # an interval so long that periodic health checks are effectively off


def open_group(
    primary: Any,
    config: ReplicationConfig,
    name: str,
    data_dir: str,
    handlers: list[Handler],
    closing: ExitStack,
) -> _native.ReplicatedStore:
    spec = group_spec(primary, config)
    urls = [url_of(store) for store in (spec["primary"], *spec["targets"])]
    # The default name derives from the primary alone, because the targets may change.
    spec["name"] = name or group_name("items", urls[:1], urls, data_dir)
    spec["data_dir"] = data_dir or own_data_dir(spec["name"], urls, closing)
    engine = _native.ReplicatedStore(spec)
    note_urls(spec["data_dir"], urls)
    announce(engine, handlers, closing)
    for target in config.targets:
        if target.state is ReplicaState.PAUSED:
            engine.pause(target.name)
    _suspend_reads(engine, config)
    return engine


def announce(engine: _native.ReplicatedStore, handlers: list[Handler], closing: ExitStack) -> None:
    """Passes the events of `engine` to `handlers`, until `closing` closes the engine."""
    announcer = Announcer(handlers)
    closing.callback(announcer.close)
    closing.callback(engine.close)
    engine.on_event(announcer.add)


def open_reader(primary: Any, config: ReplicationConfig, closing: ExitStack) -> _native.ReplicatedStore:
    spec = group_spec(primary, config)
    spec["read_only"] = True
    engine = _native.ReplicatedStore(spec)
    closing.callback(engine.close)
    _suspend_reads(engine, config)
    return engine


def _suspend_reads(engine: _native.ReplicatedStore, config: ReplicationConfig) -> None:
    for target in config.targets:
        if target.is_marked_unhealthy:
            engine.suspend_reads(target.name)


def group_spec(primary: Any, config: ReplicationConfig) -> GroupSpec:
    spec: GroupSpec = {
        "primary": _primary_spec(primary),
        "targets": [target_spec(target) for target in config.targets],
        "mode": ReplicationMode(config.mode).value,
        "min_sync_replicas": config.min_sync_replicas,
        "on_insufficient_acks": OnInsufficientAcks(config.on_insufficient_acks).value,
        "diverged_writes": config.diverged_writes,
        "read_preference": ReadPreference(config.read_preference).value,
        "region": config.region,
        "conflict_resolution": (
            "" if config.conflict_resolution is config._default_policy
            else ConflictResolution(config.conflict_resolution).value
        ),
        "keep_versions": seconds_to_keep(config.keep_versions),
        "read_cache_size": config.read_cache_size,
        "max_replication_lag": config.max_replication_lag_ms / 1000,
        "health_check_interval": (
            config.health_check_interval_seconds if config.enable_health_checks else _SELDOM
        ),
        "automatic_failover": config.enable_failover,
        "before_failover_command": config.before_failover_command,
        "after_failover_command": config.after_failover_command,
        "failover_command_timeout": config.failover_command_timeout_seconds,
        "call_timeout": CALL_SECONDS,
    }
    if isinstance(config.merge, str):
        spec["merger"] = config.merge
    else:
        spec["merger"], spec["mergers"] = "own", {"own": config.merge}
    return spec


def _primary_spec(primary: Any) -> StoreSpec:
    if isinstance(primary, ReplicaTarget):
        return target_spec(primary)
    spec: StoreSpec = {"name": "primary", "region": getattr(primary, "region", "") or "local"}
    spec.update(spec_of(primary))
    return spec


def target_spec(target: ReplicaTarget) -> StoreSpec:
    if not isinstance(target, ReplicaTarget):
        raise InvalidArgumentError(f"config.targets contains {target!r}, which is not a ReplicaTarget")
    spec: StoreSpec = {
        "name": target.name,
        "region": target.region or "local",
        "priority": target.priority,
        "is_read_replica": target.is_read_replica,
        "sync_timeout": target.sync_timeout_seconds,
        "max_retry_attempts": target.max_retry_attempts,
        "retry_delay": target.retry_delay_seconds,
        "bandwidth": target.bandwidth,
    }
    spec.update(spec_of(target.store))
    return spec
