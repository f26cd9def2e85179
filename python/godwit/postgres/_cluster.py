"""A cluster of PostgreSQL servers."""

from __future__ import annotations

import contextvars
import json
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, TypeVar

from .. import _postgres
from ..errors import GodwitError, InvalidArgumentError
from ._errors import as_psycopg2_errors
from ._sql import Parameters, read_rows, render

T = TypeVar("T")

# The token of this thread's or task's last write, by cluster.
_own_writes: contextvars.ContextVar[dict[str, str]] = contextvars.ContextVar("godwit_own_writes")


class LostWriteError(GodwitError):
    """A failover may have undone an acknowledged write. Check whether the write is still present.
    """

    code = "precondition_failed"


def _cluster_of(token: str) -> str:
    return token.partition("-")[0]


@dataclass(frozen=True)
class Written:
    """The result of a write."""

    token: str  # pass to `read` in another thread or process to see this write
    count: int  # number of affected rows
    rows: list[tuple[Any, ...]] = field(default_factory=list)  # from a RETURNING clause


class Transaction:
    """Runs statements within one transaction."""

    def __init__(self, native: _postgres.Transaction) -> None:
        self._native = native

    @as_psycopg2_errors()
    def run(self, query: str, params: Parameters = None) -> list[tuple[Any, ...]]:
        """Runs a statement and returns its rows."""
        rows, columns, _ = self._native.run(render(query, params))
        return read_rows(rows, columns)


class Cluster:
    """A PostgreSQL primary and its standbys. Roles are discovered automatically.

    `servers` are connection strings, URLs, or psycopg connections whose parameters are reused. The
    cluster connects on first use and reconnects after a fork. Thread-safe.

    If the program imports psycopg2, its adapters work as parameters, and errors derive from its classes.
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
            raise InvalidArgumentError("no server specified")
        self._options = (max_lag, timeout, max_connections, check_interval)
        self._opened: _postgres.Cluster | None = None

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes all connections. The next call reconnects."""
        self._opened = None

    def _native(self) -> _postgres.Cluster:
        opened = self._opened
        if opened is None:
            opened = self._opened = _postgres.Cluster(self._servers, *self._options)
        return opened

    @as_psycopg2_errors()
    def write(self, query: str, params: Parameters = None, *, timeout: float = 0.0) -> Written:
        """Runs one statement on the primary and commits.

        On failure, `error.outcome` reports whether the write took effect. If the outcome is
        "unknown", check with a read before retrying.
        """
        rows, columns, count, token = self._native().write(render(query, params), timeout)
        _remember(token)
        return Written(token, count, read_rows(rows, columns))

    def transaction(self, work: Callable[[Transaction], T], *, timeout: float = 0.0) -> T:
        """Calls `work` in a transaction on the primary, commits, and returns the result of `work`.

        An exception from `work` rolls the transaction back.
        """
        results: list[T] = []
        raised: list[BaseException] = []

        def run(native: _postgres.Transaction) -> None:
            try:
                results.append(work(Transaction(native)))
            except GodwitError as error:
                raised.append(error)
                raise

        with as_psycopg2_errors(unchanged=raised):
            token = self._native().transaction(run, timeout)
        _remember(token)
        return results[0]

    @as_psycopg2_errors()
    def read(
        self,
        query: str,
        params: Parameters = None,
        *,
        token: str | None = None,
        max_lag: float | None = None,
        timeout: float = 0.0,
    ) -> list[tuple[Any, ...]]:
        """Runs one read-only statement on a standby, chosen round-robin, and returns the rows.

        By default the read sees all earlier writes of this thread or asyncio task. Pass another
        writer's `token` to see that write instead, or "" for no such guarantee. `max_lag` is the
        maximum lag of the standby, in seconds.
        """
        native = self._native()
        own = _own_writes.get({})
        if token is None:
            token = own.get(native.identifier(), "") if own else ""
        try:
            rows, columns, _ = native.read(render(query, params), token, max_lag, timeout)
        except GodwitError as error:
            if error.code != "precondition_failed" or not token:
                raise
            # Report the lost write only once. Later reads no longer require the token.
            _own_writes.set({each: known for each, known in own.items() if known != token})
            raise _lost(error) from None
        return read_rows(rows, columns)

    def health(self) -> dict[str, Any]:
        """Returns the last observed status: `primary`, `alarms` and `servers`.

        Each server has `name`, `role`, `health`, `why`, `lag_ms` and `lag_bytes`.
        """
        status: dict[str, Any] = json.loads(self._native().health())
        return status

    def lag(self) -> float | None:
        """Returns the greatest standby lag in seconds, or None if unknown or without standbys.

        Lag is the time since the primary was at the standby's current WAL position.
        """
        return self._native().lag()

    def is_synchronized(self, max_lag: float = 1.0) -> bool:
        """Returns True if standbys exist and all are reachable and within `max_lag` seconds."""
        return self._native().is_synchronized(max_lag)


def _remember(token: str) -> None:
    _own_writes.set({**_own_writes.get({}), _cluster_of(token): token})


def _lost(error: GodwitError) -> LostWriteError:
    lost = LostWriteError(*error.args)
    lost.code, lost.hint, lost.retry, lost.outcome = error.code, error.hint, error.retry, error.outcome
    lost.reason, lost.service_code = error.reason, error.service_code
    return lost


def connection_string(server: Any) -> str:
    """Returns the connection string, including the password, of a string or psycopg connection."""
    if isinstance(server, str):
        return server
    info = getattr(server, "info", None)
    if info is None:
        raise InvalidArgumentError(f"a server must be a connection string or a connection, not {server!r}")
    known = info.dsn_parameters if hasattr(info, "dsn_parameters") else info.get_parameters()
    settings = {**known, "password": info.password or ""}
    return join_settings((name, str(value)) for name, value in settings.items() if value not in ("", None))


def join_settings(settings: Iterable[tuple[str, str]]) -> str:
    """Formats `settings` as a libpq keyword/value connection string."""
    return " ".join(
        f"{name}='" + value.replace("\\", "\\\\").replace("'", "\\'") + "'" for name, value in settings
    )
