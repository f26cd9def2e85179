"""A cluster of PostgreSQL servers."""

from __future__ import annotations

import contextvars
import json
import os
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, TypeVar

from .. import _postgres
from ..errors import GodwitError, InvalidArgumentError
from ._sql import Parameters, read_rows, render

T = TypeVar("T")

# What this thread, or this task, has written last in each cluster.
_own_writes: contextvars.ContextVar[dict[str, str]] = contextvars.ContextVar("godwit_own_writes")
# What a process has inherited by a fork: its threads are not there, so it can be neither used nor ended.
_inherited: list[_postgres.Cluster] = []


class LostWriteError(GodwitError):
    """A write that was acknowledged may have been undone by a failover: look whether it is there."""

    code = "precondition_failed"


def _cluster_of(token: str) -> str:
    return token.partition("-")[0]


@dataclass(frozen=True)
class Written:
    """What a write came to."""

    token: str  # for reads by others: give it to `read`
    count: int  # rows that were touched
    rows: list[tuple[Any, ...]] = field(default_factory=list)  # of RETURNING


class Transaction:
    """The statements of one transaction."""

    def __init__(self, native: _postgres.Transaction) -> None:
        self._native = native

    def run(self, query: str, params: Parameters = None) -> list[tuple[Any, ...]]:
        """Runs a statement and returns its rows."""
        rows, columns, _ = self._native.run(render(query, params))
        return read_rows(rows, columns)


class Cluster:
    """Servers that follow one another: one primary, and standbys. Who is who it finds out by itself.

    `servers`: connection strings or URLs, or connections of psycopg, whose servers are taken. Any thread may
    call. It connects at its first call, and anew in a process that was forked.
    """

    def __init__(
        self,
        *servers: Any,
        max_lag: float = 5.0,
        timeout: float = 30.0,
        max_connections: int = 16,
        check_interval: float = 0.1,
    ) -> None:
        self._servers = [connection_string(each) for each in servers]
        if not self._servers:
            raise InvalidArgumentError("no server is named")
        self._options = (max_lag, timeout, max_connections, check_interval)
        self._opened: tuple[int, _postgres.Cluster] | None = None
        self._known_as = "0"

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends its connections. The next call opens them again."""
        self._opened = None

    def _native(self) -> _postgres.Cluster:
        opened = self._opened
        if opened is None or opened[0] != os.getpid():
            if opened is not None:
                _inherited.append(opened[1])
            opened = self._opened = (os.getpid(), _postgres.Cluster(self._servers, *self._options))
        return opened[1]

    def _identifier(self, native: _postgres.Cluster) -> str:
        """PostgreSQL's own name for the cluster; "0" before a server has answered."""
        if self._known_as == "0":
            self._known_as = json.loads(native.health())["cluster"]
        return self._known_as

    def write(self, query: str, params: Parameters = None, *, timeout: float = 0.0) -> Written:
        """Runs one statement on the primary and commits it.

        What became of a write that fails says `error.outcome`. Where it is "unknown", read before you write again.
        """
        rows, columns, count, token = self._native().write(render(query, params), timeout)
        _remember(token)
        return Written(token, count, read_rows(rows, columns))

    def transaction(self, work: Callable[[Transaction], T], *, timeout: float = 0.0) -> T:
        """Calls `work` with a transaction on the primary, commits, and returns what `work` has returned. What it
        raises undoes everything."""
        results: list[T] = []
        token = self._native().transaction(
            lambda native: results.append(work(Transaction(native))), timeout
        )
        _remember(token)
        return results[0]

    def read(
        self,
        query: str,
        params: Parameters = None,
        *,
        token: str | None = None,
        max_lag: float | None = None,
        timeout: float = 0.0,
    ) -> list[tuple[Any, ...]]:
        """Runs one statement that changes nothing, on the standbys in turn, and returns its rows.

        The answer has all that this thread, or this asyncio task, has written before. `token`: what another one has
        written; "" for neither. `max_lag`: of the standby that answers, in seconds.
        """
        native = self._native()
        own = _own_writes.get({})
        if token is None:
            token = own.get(self._identifier(native), "") if own else ""
        try:
            rows, columns, _ = native.read(render(query, params), token, max_lag, timeout)
        except GodwitError as error:
            if error.code != "precondition_failed" or not token:
                raise
            # The thread has heard of it once; from here on it reads what is there.
            _own_writes.set({each: known for each, known in own.items() if known != token})
            raise _lost(error) from None
        return read_rows(rows, columns)

    def health(self) -> dict[str, Any]:
        """How the servers are, as it was seen last: `primary`, `alarms`, and of each of `servers` its `name`, `role`,
        `health`, `why`, `lag_ms` and `lag_bytes`."""
        status: dict[str, Any] = json.loads(self._native().health())
        return status

    def lag(self) -> float | None:
        """Of the standby that lags most, in seconds: how long ago the primary stood where it is now. None: nobody
        knows, or there is none."""
        return self._native().lag()

    def is_synchronized(self, max_lag: float = 1.0) -> bool:
        """Whether there are standbys, and all of them answer and lag no more than that."""
        return self._native().is_synchronized(max_lag)


def _remember(token: str) -> None:
    _own_writes.set({**_own_writes.get({}), _cluster_of(token): token})


def _lost(error: GodwitError) -> LostWriteError:
    lost = LostWriteError(*error.args)
    lost.code, lost.hint, lost.retry, lost.outcome = error.code, error.hint, error.retry, error.outcome
    return lost


def connection_string(server: Any) -> str:
    """Of a text, or of an open connection of psycopg2 or psycopg, with its password."""
    if isinstance(server, str):
        return server
    info = getattr(server, "info", None)
    if info is None:
        raise InvalidArgumentError(f"a server is a connection string or a connection, not {server!r}")
    known = info.dsn_parameters if hasattr(info, "dsn_parameters") else info.get_parameters()
    settings = {**known, "password": info.password or ""}
    return join_settings((name, str(value)) for name, value in settings.items() if value not in ("", None))


def join_settings(settings: Iterable[tuple[str, str]]) -> str:
    """As libpq reads them."""
    return " ".join(
        f"{name}='" + value.replace("\\", "\\\\").replace("'", "\\'") + "'" for name, value in settings
    )
