"""A database whose nodes all take writes."""

from __future__ import annotations

import json
import os
import weakref
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from numbers import Real
from typing import TYPE_CHECKING, Any, TypedDict, TypeVar

from .._engine import Lazy, interruptible
from .._review import ReviewKind, review
from .._words import unknown
from ..crdt import State
from ..errors import InvalidArgumentError, NotFoundError
from ..stores._items import OWN_IDS, check_id
from ..stores._store import settled
from ..stores.replication._group import DRAIN_SECONDS
from ._group import Group, open_group
from ._nodes import named
from ._values import pack, unpack

if TYPE_CHECKING:
    from typing_extensions import Self

    from .._native import Receipt, ReplicatedStore

S = TypeVar("S", bound=State)
T = TypeVar("T")


@dataclass(frozen=True)
class WriteReceipt:
    """What became of a write."""

    applied: bool  # False: the key has a value of the same time or later, which stays
    nodes: tuple[str, ...]  # that have it
    pending: tuple[str, ...]  # that get it as soon as they answer, also after a restart


@dataclass(frozen=True)
class Conflict:
    """A value that has lost against another one, of which its writer had not seen the other. It is kept
    until somebody restores or drops it."""

    key: str
    timestamp: float  # when it was written
    node: str  # where it was written
    size: int  # of its body in bytes
    id: str
    kept_by: str  # the first node that keeps it


class NodeStatus(TypedDict):
    health: str  # "healthy", "degraded", "unhealthy", "unknown"
    has_all: bool  # all that the others have
    pending: int  # keys that it lacks
    lag_seconds: float  # the age of the oldest write that it lacks
    error: str  # why it is not well; "" for none


class MultiMasterDB:
    """Keeps values by their keys on several nodes. All of them take writes, and of two writes of a key the
    later one wins on every node.

    `nodes`: paths, URLs, what `get_store` returns, or objects of your own; a dict gives them names. A node
    that does not answer is passed over, and gets what it has missed when it is back. `region`: the name of
    the node that is asked first, or its region; absent: the first one's. `merges`: two values of a key, of
    which neither writer had seen the other, become one (see `godwit.crdt`), instead of one losing.

    It opens at its first call, or with `with`. What is not delivered when it is closed waits in `data_dir`,
    and goes on when it is opened again. One process at a time serves the nodes; any thread may call.
    """

    def __init__(
        self,
        nodes: Iterable[Any] | Mapping[str, Any],
        *,
        region: str = "",
        merges: bool = False,
        name: str = "",
        data_dir: str | os.PathLike[str] = "",
    ) -> None:
        self._nodes = named(nodes)
        home = self._node_in(region) or next(iter(self._nodes))
        place = settled(data_dir) if data_dir else ""
        self._group = Lazy(partial(open_group, self._nodes, home, name, place, merges))
        weakref.finalize(self, self._group.close)

    def __repr__(self) -> str:
        return f"<godwit database of {len(self._nodes)} nodes: {', '.join(self._nodes)}>"

    def write(
        self, key: str, value: Any, timestamp: float | None = None, *, region: str = ""
    ) -> WriteReceipt:
        """Stores a value, and returns when one node has it for good.

        A value is bytes, or made of dicts, lists, texts, numbers, True, False and None. `timestamp`: when it
        was written, in seconds since 1970; absent: now. Where the key has a value of that time or later,
        that one stays, and the receipt says so. `region`: as of the class, for this write; one with a
        timestamp goes to the node that has taken the key's last write.
        """
        check_id(key)
        if timestamp is not None and not isinstance(timestamp, Real):
            raise InvalidArgumentError(
                f"a timestamp is a number of seconds since 1970, as time.time() gives it, not {timestamp!r}"
            )
        to = self._node_in(region)
        body, metadata = pack(value)
        return _receipt_of(self._group().put(key, body, metadata, to if timestamp is None else "", timestamp))

    def read(self, key: str) -> Any:
        """The latest value, or None where there is none. It is not older than what was written through this
        object, as long as the node that has taken that answers."""
        check_id(key)
        found = self._group().get(key)
        return unpack(found[0], found[1]["metadata"]) if found else None

    def merge(self, key: str, state: S, *, region: str = "") -> S:
        """Makes the value of a key all that it was and `state`, and returns that. Nothing is lost that others
        merge at the same time. For a database with `merges=True`."""
        check_id(key)
        type(state)(self.read(key))  # refuses to merge with what is something else
        body, metadata = pack(state)
        self._group().put(key, body, metadata, self._node_in(region), merge=True)
        return type(state)(self.read(key))

    def delete(self, key: str, *, region: str = "") -> WriteReceipt:
        """Removes a key, on all nodes; it is fine if it is not there. A later write makes it anew, whatever
        its timestamp. A value that only a node has seen that does not answer now comes back with it."""
        check_id(key)
        return _receipt_of(self._group().remove(key, self._node_in(region)))

    def keys(self, prefix: str = "") -> list[str]:
        """The keys that begin with `prefix`, in order, as one node has them."""
        keys = self._ask(lambda group: group.keys(prefix))
        return [key for key in keys if not key.startswith(OWN_IDS)]

    def conflicts(self) -> list[Conflict]:
        """What has lost, by keys. A node that does not answer is left out: see `status`."""
        return self._ask(_conflicts)

    def restore(self, conflict: Conflict) -> None:
        """Writes it anew, as the latest value of its key. The value that it replaces is kept in its turn."""
        self._ask(lambda group: group.restore(conflict.key, conflict.id, conflict.kept_by))

    def drop(self, conflict: Conflict) -> None:
        """Forgets it for good; it is fine if it is gone already."""
        with suppress(NotFoundError):
            self._ask(lambda group: group.engine.resolve(conflict.id, "drop"))

    def status(self) -> dict[str, NodeStatus]:
        """How each node stands."""
        return self._ask(lambda group: status_of(group.engine))

    def pause(self, node: str) -> None:
        """It takes writes, and exchanges nothing with the others, until `resume`."""
        self._ask(lambda group: group.engine.pause(node))

    def resume(self, node: str) -> None:
        self._ask(lambda group: group.engine.resume(node))

    def close(self, drain_for: float = DRAIN_SECONDS) -> None:
        """Waits up to `drain_for` seconds until each node that answers has everything. A later call opens
        it again."""
        group = self._group.opened
        try:
            if group:
                interruptible(partial(group.engine.close, drain_for))
        finally:
            self._group.close()

    def __enter__(self) -> Self:
        self._group()
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def _ask(self, call: Callable[[Group], T]) -> T:
        group = self._group()
        return interruptible(lambda: call(group))

    def _node_in(self, region: str) -> str:
        """The node of that name, or else the first in that region; "" for none."""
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
