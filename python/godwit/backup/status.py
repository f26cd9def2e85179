"""The replication status of a single backup."""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Generator
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from .._native import Job

_SHORTEST_PAUSE, _LONGEST_PAUSE = 0.01, 1.0  # bounds of the polling interval, in seconds


class ReplicationStatus:
    """The live replication status of one backup. Await the object to wait for completion."""

    def __init__(self, job: Job) -> None:
        self._job = job
        self._is_new = True
        asyncio.get_running_loop().call_soon(self._grow_old)

    def __repr__(self) -> str:
        return f"<ReplicationStatus {self.status}>"

    def follow(self, other: ReplicationStatus) -> None:
        """Makes this object track the job of `other`."""
        self._job = other._job

    @property
    def status(self) -> str:
        """The state: "pending" at first, then "in_progress", "completed" or "failed"."""
        return "pending" if self._is_new else str(self._now()["state"])

    @property
    def size_bytes(self) -> int:
        return int(self._now()["size_bytes"])

    @property
    def retry_count(self) -> int:
        return int(self._now()["retry_count"])

    @property
    def error(self) -> str | None:
        """The reason for the failure, or None."""
        errors = (target.get("error") for target in self._now()["targets"])
        return next(filter(None, errors), None)

    async def wait(self, timeout: float = 300) -> ReplicationStatus:
        """Waits until the backup has been replicated. Raises if replication fails.

        Raises `TimedOutError` after `timeout` seconds; replication continues in the background.
        """
        # Poll, because one blocking Job.wait per waiter would exhaust the event loop's thread pool.
        end = time.monotonic() + timeout
        pause = _SHORTEST_PAUSE
        while self.status not in ("completed", "failed") and time.monotonic() < end:
            await asyncio.sleep(pause)
            pause = min(2 * pause, _LONGEST_PAUSE)
        await asyncio.to_thread(self._job.wait, _SHORTEST_PAUSE)
        return self

    def __await__(self) -> Generator[Any, None, ReplicationStatus]:
        return self.wait().__await__()

    def _grow_old(self) -> None:
        self._is_new = False

    def _now(self) -> dict[str, Any]:
        now: dict[str, Any] = json.loads(self._job.status())
        return now
