"""The multi-primary database."""

from __future__ import annotations

import json
import os
import weakref
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from numbers import Real
from typing import TYPE_CHECKING, Any, TypedDict, TypeVar

from .._closing import CloseReport, close, stop
from .._engine import Lazy, awaitable, interruptible
from .._review import ReviewKind, review
from .._words import unknown
from ..crdt import State
from ..errors import InvalidArgumentError, NotFoundError
from ..stores._items import check_id
from ..stores._store import settled
from ._group import Group, connector, open_group
from ._nodes import named
from ._values import pack, unpack

if TYPE_CHECKING:
    from typing_extensions import Self

    from .._native import Receipt, ReplicatedStore

S = TypeVar("S", bound=State)
T = TypeVar("T")


@dataclass(frozen=True)
class WriteReceipt:
    """The result of a write."""

    applied: bool  # False if the key already has a value with the same or a later timestamp
    nodes: tuple[str, ...]  # nodes that hold the write
    pending: tuple[str, ...]  # nodes that will receive the write, even after a restart


@dataclass(frozen=True)
class Conflict:
    """A value that lost to a concurrent write. The value is kept until restored or dropped."""

    key: str
    timestamp: float  # when the value was written, in Unix time
    node: str  # where the value was written
    size: int  # in bytes
    id: str
    kept_by: str  # the first node that holds the losing value


class NodeStatus(TypedDict):
    health: str  # "healthy", "degraded", "unhealthy", "unknown"
    has_all: bool  # the node has every write of the other nodes
    pending: int  # number of keys still to be replicated to the node
    lag_seconds: float  # age of the oldest write that the node is missing
    error: str  # the last error, or ""


class MultiMasterDB:
    """A key-value database in which every node accepts writes and the latest write wins.

    `nodes` are paths, URLs, results of `get_store` or custom objects; pass a dict to name them. An
    unreachable node is skipped and catches up when it returns. `region` is the name or region of
    the preferred node, by default the first node. With `merges`, concurrent values of a key are
    merged (see `godwit.crdt`) instead of one value losing.

    The database opens on first use or in a `with` statement. Pending replication is stored in
    `data_dir` and resumes at the next open. Processes on one machine can share the `data_dir`.
    Other machines use `connect`. `read_only` needs the log, which is not the default core yet.
    Thread-safe.
    """

    def __init__(
        self,
        nodes: Iterable[Any] | Mapping[str, Any],
        *,
        region: str = "",
        merges: bool = False,
        name: str = "",
        data_dir: str | os.PathLike[str] = "",
        read_only: bool = False,
    ) -> None:
        self._nodes = named(nodes)
        home = self._node_in(region) or next(iter(self._nodes))
        place = settled(data_dir) if data_dir else ""
        self._group = Lazy(partial(open_group, self._nodes, home, name, place, merges, read_only))
        weakref.finalize(self, self._group.close)

    @classmethod
    def connect(
        cls, daemons: str | Sequence[str], group: str, *, token: str = "", ca_file: str | os.PathLike[str] = ""
    ) -> Self:
        """Returns a database whose calls go to the daemons of a multi-primary group.

        See `godwit.connect` for the arguments. The daemon chooses the node of each call.
        """
        db = cls.__new__(cls)
        connect = connector(daemons, group, token, ca_file, "multi_primary")
        db._nodes = {}
        db._group = Lazy(lambda closing: Group(engine := connect(closing), engine.multi_master()))
        weakref.finalize(db, db._group.close)
        return db

    def __repr__(self) -> str:
        if not self._nodes:
            return "<godwit database of daemons>"
        return f"<godwit database of {len(self._nodes)} nodes: {', '.join(self._nodes)}>"

    def write(
        self, key: str, value: Any, timestamp: float | None = None, *, region: str = ""
    ) -> WriteReceipt:
        """Stores a value and returns once one node holds the value durably.

        A value is bytes, or any combination of dict, list, str, numbers, bool and None. `timestamp`
        is the Unix time of the write and defaults to now. If the key already has a value with the
        same or a later timestamp, that value is kept and the receipt's `applied` is False.

        `region` overrides the preferred node. A write with a timestamp ignores `region` and goes to
        the node that accepted the key's last write.
        """
        check_id(key)
        if timestamp is not None and not isinstance(timestamp, Real):
            raise InvalidArgumentError(
                f"a timestamp must be in seconds since 1970, as returned by time.time(), not {timestamp!r}"
            )
        to = self._node_in(region)
        body, metadata = pack(value)
        return _receipt_of(self._ask(lambda group: group.db.write(key, body, metadata, to, timestamp)))

    def read(self, key: str) -> Any:
        """Returns the latest value, or None if the key does not exist.

        A read sees earlier writes through this object while the node that accepted them is
        reachable.
        """
        check_id(key)
        found = self._ask(lambda group: group.db.read(key))
        return unpack(found[0], found[1]["metadata"]) if found else None

    def merge(self, key: str, state: S, *, region: str = "") -> S:
        """Merges `state` into the key's value and returns the result.

        Concurrent merges are never lost. Requires `merges=True`.
        """
        check_id(key)
        type(state)(self.read(key))  # raises if the stored value has a different type
        self._ask(lambda group: group.db.merge(key, pack(state)[0], self._node_in(region)))
        return type(state)(self.read(key))

    def delete(self, key: str, *, region: str = "") -> WriteReceipt:
        """Deletes a key on all nodes. Succeeds if the key does not exist.

        A later write recreates the key regardless of its timestamp. A value held only by an
        unreachable node reappears when that node returns.
        """
        check_id(key)
        return _receipt_of(self._ask(lambda group: group.db.remove(key, self._node_in(region))))

    def keys(self, prefix: str = "") -> list[str]:
        """Returns the sorted keys that start with `prefix`, as listed by a single node."""
        return self._ask(lambda group: group.db.keys(prefix))

    def conflicts(self) -> list[Conflict]:
        """Returns the losing values, sorted by key. Unreachable nodes are skipped; see `status`."""
        return self._ask(_conflicts)

    def restore(self, conflict: Conflict) -> None:
        """Rewrites a losing value as the key's latest value. The replaced value is kept in turn."""
        self._ask(lambda group: group.db.restore(conflict.id, conflict.key, conflict.kept_by))

    def drop(self, conflict: Conflict) -> None:
        """Permanently deletes a losing value. Succeeds if the value is already gone."""
        with suppress(NotFoundError):
            self._ask(lambda group: group.engine.resolve(conflict.id, "drop"))

    def status(self) -> dict[str, NodeStatus]:
        """Returns the status of each node."""
        return self._ask(lambda group: status_of(group.engine))

    def pause(self, node: str) -> None:
        """Pauses replication to and from `node` until `resume`. The node still accepts writes."""
        self._ask(lambda group: group.engine.pause(node))

    def resume(self, node: str) -> None:
        self._ask(lambda group: group.engine.resume(node))

    def close(self, drain_for: float | None = None) -> CloseReport:
        """Finishes the pending copies and closes the database. A later call reopens the database.

        Waits, reports and fails like `godwit.ReplicatedStore.close`.
        """
        group = self._group.current
        return close(self._group, group.engine if group else None, drain_for)

    write_async = awaitable(write)
    read_async = awaitable(read)
    merge_async = awaitable(merge)
    delete_async = awaitable(delete)
    keys_async = awaitable(keys)
    conflicts_async = awaitable(conflicts)
    restore_async = awaitable(restore)
    drop_async = awaitable(drop)
    status_async = awaitable(status)
    pause_async = awaitable(pause)
    resume_async = awaitable(resume)

    async def stop(self, drain_for: float | None = None) -> CloseReport:
        """Like `close`, but does not block the event loop. Cancellation ends the wait."""
        group = self._group.current
        return await stop(self._group, group.engine if group else None, drain_for)

    def __enter__(self) -> Self:
        self._group()
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def _ask(self, call: Callable[[Group], T]) -> T:
        group = self._group()
        return interruptible(lambda: call(group))

    def _node_in(self, region: str) -> str:
        """Returns the node named `region`, or else the first node in that region. "" maps to ""."""
        if not region or region in self._nodes:
            return region
        regions = {getattr(node, "region", ""): name for name, node in reversed(self._nodes.items())}
        if region in regions:
            return regions[region]
        raise unknown(f"there is no node '{region}'", region, [*self._nodes, *filter(None, regions)])


def status_of(engine: ReplicatedStore) -> dict[str, NodeStatus]:
    return {
        seen["name"]: {
            "health": seen["health"],
            "has_all": seen["caught_up"],
            "pending": seen["tasks"],
            "lag_seconds": seen["lag_ms"] / 1000,
            "error": seen.get("last_error", ""),
        }
        for seen in json.loads(engine.status())["targets"]
    }


def _receipt_of(receipt: Receipt) -> WriteReceipt:
    if receipt["superseded"]:
        return WriteReceipt(False, (), ())
    nodes = [node for node, ack in receipt["targets"].items() if ack == "acknowledged"]
    pending = [node for node in receipt["targets"] if node not in nodes]
    return WriteReceipt(True, tuple(nodes), tuple(pending))


def _conflicts(group: Group) -> list[Conflict]:
    found = [
        Conflict(item.key, item.written.timestamp(), item.region, item.size, item.id, item.store)
        for item in review(group.engine, ReviewKind.CONFLICT, "")
    ]
    return sorted(found, key=lambda conflict: (conflict.key, conflict.timestamp))
