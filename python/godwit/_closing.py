"""Closes the engine of a group. The C++ `ReplicatedStore::close` decides how long to wait."""

from __future__ import annotations

import atexit
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any
from weakref import WeakKeyDictionary

from ._engine import Lazy, in_background
from ._native import ReplicatedStore


@dataclass(frozen=True)
class CloseReport:
    """The work that was left when a store was closed. The work resumes at the next open."""

    drained: bool = True
    """True if no work was left."""
    backlogs: Mapping[str, int] = field(default_factory=dict)
    """The stores that have not caught up, each with the number of writes that it is known to lack."""
    in_doubt: int = 0
    """The number of writes that a store may or may not have applied, among the keys that this process wrote."""
    message: str = "no copies are pending"
    """A description of the remaining work and its causes."""


_UNKNOWN = CloseReport(drained=False, message="closing did not finish, so some writes may lack copies")
_last_reports: WeakKeyDictionary[Lazy[Any], CloseReport] = WeakKeyDictionary()


def close(owner: Lazy[Any], engine: ReplicatedStore | None, limit: float | None) -> CloseReport:
    """Closes `engine`, which is None unless `owner` is open, and then the rest of `owner`.

    If `owner` is already closed, returns the previous report, because that work is still left.
    """
    report = _UNKNOWN if engine else _last_reports.get(owner, CloseReport())
    try:
        if engine and (left := engine.close(limit)):
            report = CloseReport(**left)
        return report
    finally:
        _last_reports[owner] = report
        owner.close()


async def stop(owner: Lazy[Any], engine: ReplicatedStore | None, limit: float | None) -> CloseReport:
    """Like `close`, but does not block the event loop. Cancellation ends the wait for copies."""
    stop_waiting: Callable[[], None] = engine.stop_waiting if engine else lambda: None
    atexit.register(stop_waiting)  # Ctrl-C can end an event loop without cancelling its tasks.
    try:
        return await in_background(lambda: close(owner, engine, limit))
    finally:
        stop_waiting()
        atexit.unregister(stop_waiting)
