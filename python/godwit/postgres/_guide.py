"""Convenience wrappers around `Cluster`, with separate objects for writes and reads."""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Sequence
from importlib import import_module
from typing import Any

from ..errors import GodwitError
from ._cluster import Cluster, Written, connection_string
from ._sql import Parameters


class PrimaryDatabase:
    """Sends writes to the primary.

    `connection_string` names the primary, or all servers so that writes follow the current primary.
    A psycopg2 connection is also accepted.
    """

    def __init__(self, connection_string: Any, **options: Any) -> None:
        self.cluster = Cluster(connection_string, **options)
        self._given = None if isinstance(connection_string, str) else connection_string

    @property
    def conn(self) -> Any:
        """A psycopg2 connection for the caller's own use. godwit never uses this connection."""
        if self._given is None:
            self._given = import_module("psycopg2").connect(self.cluster._servers[0])
        return self._given

    def write(self, query: str, params: Parameters = None) -> Written:
        """Runs a statement and commits. This thread's later `ReplicaPool` reads see the write."""
        return self.cluster.write(query, params)

    def get_replication_lag(self) -> datetime.timedelta | None:
        """Returns the greatest standby lag: zero if all have caught up, None if unknown."""
        lag = self.cluster.lag()
        return None if lag is None else datetime.timedelta(seconds=lag)


class ReplicaPool:
    """Distributes reads round-robin over reachable, up-to-date standbys.

    `replica_hosts` are connection strings. Include the primary so that reads can fall back to the
    primary when no standby has caught up.
    """

    def __init__(self, replica_hosts: Iterable[Any], **options: Any) -> None:
        self.hosts = list(replica_hosts)
        self.cluster = Cluster(*self.hosts, **options)

    def read(self, query: str, params: Parameters = None, **options: Any) -> list[tuple[Any, ...]]:
        """Returns the rows, reflecting this thread's writes. See `Cluster.read` for `options`."""
        return self.cluster.read(query, params, **options)

    def is_replica_synchronized(self, max_lag: float = 1) -> bool:
        """Returns True if all standbys are reachable and within `max_lag` seconds."""
        return self.cluster.is_synchronized(max_lag)


def check_replication_health(conn: Any, replica_conns: Sequence[Any]) -> dict[str, Any]:
    """Returns the health of a primary and its replicas, given as psycopg2 connections or strings.

    `lag_seconds` is None if unknown. A promoted replica is reported as unhealthy, with the reason.
    """
    health: dict[str, Any] = {"primary": {"healthy": False}, "replicas": []}
    strings: list[str | None] = []
    for each in (conn, *replica_conns):
        try:
            strings.append(connection_string(each))
        except Exception as error:  # the connection is closed
            strings.append(None)
            problem = {"healthy": False, "error": str(error)}
            _put(health, len(strings) - 1, problem)
            continue
        _put(health, len(strings) - 1, {"healthy": False, "error": "the server was not queried"})
    known = [(place, text) for place, text in enumerate(strings) if text is not None]
    if not known:
        return health
    try:
        with Cluster(*(text for _, text in known)) as cluster:
            servers = cluster.health()["servers"]
    except GodwitError as error:
        for place, _ in known:
            _put(health, place, {"healthy": False, "error": str(error)})
        return health
    for (place, _), server in zip(known, servers):
        _put(health, place, _health_of(server, "standby" if place else "primary"))
    return health


def _put(health: dict[str, Any], place: int, entry: dict[str, Any]) -> None:
    if place == 0:
        health["primary"] = entry
    elif place > len(health["replicas"]):
        health["replicas"].append(entry)
    else:
        health["replicas"][place - 1] = entry


def _health_of(server: dict[str, Any], role: str) -> dict[str, Any]:
    entry = {"name": server["name"], "healthy": server["health"] == "healthy" and server["role"] == role}
    if role == "standby":
        entry["lag_seconds"] = None if server["lag_ms"] is None else server["lag_ms"] / 1000
    if server["why"]:
        entry["error"] = server["why"]
    elif not entry["healthy"]:
        entry["error"] = f"the server is a {server['role']}, but should be a {role}"
    return entry
