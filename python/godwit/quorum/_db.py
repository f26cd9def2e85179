"""The leaderless database."""

from __future__ import annotations

import os
import weakref
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from .._closing import CloseReport, close, stop
from .._engine import Lazy, awaitable, interruptible
from ..crdt import State
from ..errors import GodwitError, InvalidArgumentError, NotFoundError
from ..multi_primary._db import NodeStatus, status_of
from ..multi_primary._group import MERGING, connector, open_engine
from ..multi_primary._nodes import named
from ..multi_primary._values import pack, unpack
from ..stores._items import OWN_IDS, all_keys, check_id
from ..stores._store import settled

if TYPE_CHECKING:
    from contextlib import ExitStack

    from typing_extensions import Self

    from .._native import GroupSpec, ReplicatedStore

S = TypeVar("S", bound=State)
T = TypeVar("T")


class LeaderlessDB:
    """A key-value database in which each write needs `w` nodes and each read needs `r` nodes.

    `r + w` must exceed the number of nodes, so that a read sees every earlier write regardless of
    which nodes are unreachable. `allow_weak_quorum` lifts this requirement, and reads may then miss
    writes. See `MultiMasterDB` for `nodes`, `merges` and `read_only`.

    The database opens on first use or in a `with` statement. Pending replication is stored in
    `data_dir` and resumes at the next open. Processes on one machine can share the `data_dir`.
    Thread-safe.
    """

    def __init__(
        self,
        nodes: Iterable[Any] | Mapping[str, Any],
        r: int = 2,
        w: int = 2,
        *,
        allow_weak_quorum: bool = False,
        merges: bool = False,
        name: str = "",
        data_dir: str | os.PathLike[str] = "",
        read_only: bool = False,
    ) -> None:
        self._nodes = named(nodes)
        self.r = _quorum("r", r, len(self._nodes))
        self.w = _quorum("w", w, len(self._nodes))
        if r + w <= len(self._nodes) and not allow_weak_quorum:
            raise InvalidArgumentError(
                f"r={r} and w={w} of {len(self._nodes)} nodes: a read may miss a write. The sum r + w must "
                "exceed the number of nodes, unless allow_weak_quorum=True"
            )
        place = settled(data_dir) if data_dir else ""
        self._engine = Lazy(partial(self._open, name, place, allow_weak_quorum, merges, read_only))
        weakref.finalize(self, self._engine.close)

    @classmethod
    def connect(
        cls, daemons: str | Sequence[str], group: str, *, token: str = "", ca_file: str | os.PathLike[str] = ""
    ) -> Self:
        """Returns a database whose calls go to the daemons of a leaderless group.

        See `godwit.connect` for the arguments. The daemons' config sets the quorums.
        """
        db = cls.__new__(cls)
        db._nodes = {}
        db._engine = Lazy(connector(daemons, group, token, ca_file, "leaderless"))
        weakref.finalize(db, db._engine.close)
        return db

    def __repr__(self) -> str:
        if not self._nodes:
            return "<godwit database of daemons>"
        return f"<godwit database of {len(self._nodes)} nodes, r={self.r}, w={self.w}: {', '.join(self._nodes)}>"

    def write(self, key: str, value: Any) -> bool:
        """Stores a value. Returns True once `w` nodes hold the value durably.

        Returns False if fewer nodes hold the value. The write is not rolled back: reads may return
        the value, and the other nodes receive the value when they become reachable. Raises if no
        node accepted the write or the outcome is unknown.

        A value is bytes, or any combination of dict, list, str, numbers, bool and None. It may also
        be a dataclass or an object with a `timestamp` attribute, whose attributes have those types;
        `read` then returns a `godwit.Item` with the same attributes. The order of the writes
        decides which value is the latest, whatever their timestamps.
        """
        check_id(key)
        body, metadata = pack(value)
        return self._write(lambda engine: engine.put(key, body, metadata))

    def read(self, key: str) -> Any:
        """Returns the latest value, or None if the key does not exist.

        Raises NetworkError if fewer than `r` nodes respond.
        """
        check_id(key)
        try:
            body, info = self._ask(lambda engine: engine.get(key))
        except NotFoundError:
            return None
        return unpack(body, info["metadata"])

    def merge(self, key: str, state: S) -> S:
        """Merges `state` into the key's value, like `MultiMasterDB.merge`.

        Also raises if fewer than `w` nodes hold the result; the other nodes receive the result
        later.
        """
        check_id(key)
        type(state)(self.read(key))  # raises if the stored value has a different type
        body, metadata = pack(state)
        self._ask(lambda engine: engine.put(key, body, metadata, merge=True))
        return type(state)(self.read(key))

    def delete(self, key: str) -> bool:
        """Deletes a key, with the same result as `write`. A missing key is not an error."""
        check_id(key)
        return self._write(lambda engine: engine.remove(key))

    def keys(self, prefix: str = "") -> list[str]:
        """Returns the sorted keys that start with `prefix`, from one node that may be stale."""
        keys = self._ask(lambda engine: all_keys(engine.list, prefix))
        return [key for key in keys if not key.startswith(OWN_IDS)]

    def status(self) -> dict[str, NodeStatus]:
        """Returns the status of each node."""
        return self._ask(status_of)

    def close(self, drain_for: float | None = None) -> CloseReport:
        """Finishes the pending copies and closes the database. A later call reopens the database.

        Waits, reports and fails like `godwit.ReplicatedStore.close`.
        """
        return close(self._engine, self._engine.current, drain_for)

    write_async = awaitable(write)
    read_async = awaitable(read)
    merge_async = awaitable(merge)
    delete_async = awaitable(delete)
    keys_async = awaitable(keys)
    status_async = awaitable(status)

    async def stop(self, drain_for: float | None = None) -> CloseReport:
        """Like `close`, but does not block the event loop. Cancellation ends the wait."""
        return await stop(self._engine, self._engine.current, drain_for)

    def __enter__(self) -> Self:
        self._engine()
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def _open(
        self, name: str, data_dir: str, is_weak: bool, merges: bool, read_only: bool, closing: ExitStack
    ) -> ReplicatedStore:
        how: GroupSpec = {
            "topology": "leaderless",
            "write_quorum": self.w,
            "read_quorum": self.r,
            "allow_weak_quorum": is_weak,
            "read_only": read_only,
        }
        if merges:
            how.update(MERGING)
        return open_engine(self._nodes, next(iter(self._nodes)), name, data_dir, closing, how)

    def _write(self, call: Callable[[ReplicatedStore], object]) -> bool:
        try:
            self._ask(call)
        except GodwitError as error:
            if error.outcome == "applied":
                return False
            raise
        return True

    def _ask(self, call: Callable[[ReplicatedStore], T]) -> T:
        engine = self._engine()
        return interruptible(lambda: call(engine))


def _quorum(name: str, quorum: int, nodes: int) -> int:
    if isinstance(quorum, int) and 1 <= quorum <= nodes:
        return quorum
    raise InvalidArgumentError(f"{name} must be a number of nodes from 1 to {nodes}, not {quorum!r}")
