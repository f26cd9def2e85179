"""Names nodes, and adapts user-defined node objects to the engine."""

from __future__ import annotations

import inspect
import itertools
import json
import math
import os
import re
import threading
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from numbers import Real
from typing import TYPE_CHECKING, Any

from .._names import url_of
from ..errors import InvalidArgumentError
from ..stores._store import settled, spec_of
from ._values import pack, unpack

if TYPE_CHECKING:
    from .._native import OwnStore, StoreSpec

_IDS = ".godwit/ids"


def named(nodes: Iterable[Any] | Mapping[str, Any]) -> dict[str, Any]:
    """Returns the nodes by name. Names come from the dict keys, or else from `_name_of`.

    A node's name does not depend on its position in the list.
    """
    if isinstance(nodes, (str, bytes, os.PathLike)) or not isinstance(nodes, Iterable):
        raise InvalidArgumentError(f"nodes must be a list or a dict keyed by name, not {nodes!r}")
    if isinstance(nodes, Mapping):
        found = {str(name): settled(node) for name, node in nodes.items()}
    else:
        settled_nodes = [settled(node) for node in nodes]
        names = [_name_of(node) for node in settled_nodes]
        free = (name for name in (f"node{i}" for i in itertools.count(1)) if name not in names)
        found = {}
        for name, node in zip(names, settled_nodes):
            if name in found:
                raise InvalidArgumentError(
                    f"two nodes would be called '{name}': give them names, {{'one': ..., 'two': ...}}"
                )
            found[name or next(free)] = node
    if not found:
        raise InvalidArgumentError("at least one node is required")
    return found


def _name_of(node: Any) -> str:
    """Returns the node's `name`, or else the last component of its path or URL.

    For a node with neither, returns the name recorded in the node at the last open, or "".
    """
    spec = node_spec(node)
    text = getattr(node, "name", "") or url_of(spec)
    if text.startswith("memory:"):
        return _last_name(spec["store"])
    last = text.split("?")[0].rstrip("/").split("/")[-1]
    return re.sub(r"[^a-z0-9._-]+", "-", last.lower()).strip("-")[:64]


def _last_name(store: OwnStore) -> str:
    try:
        return str(json.loads(store.get(".godwit/group") or b"{}").get("target", ""))
    except Exception:  # a custom node may raise any exception while unreachable
        return ""


def node_spec(node: Any) -> StoreSpec:
    """Returns the spec with which the engine opens `node`."""
    is_plain = hasattr(node, "put") and hasattr(node, "get") and not hasattr(node, "save")
    return {"store": PlainNode(node)} if is_plain else spec_of(node)


def _takes_times(node: Any) -> bool:
    try:
        inspect.signature(node.put).bind("key", "value", 0.0)
    except TypeError:
        return False
    except ValueError:  # built-in callables have no signature to inspect
        return True
    return True


def _content_of(found: Any) -> tuple[Any, float]:
    """Unwraps the result of a node's `get` into the stored value and timestamp."""
    while not isinstance(found, Stored):
        if not hasattr(found, "value"):
            raise TypeError(f"a node's get() must return the value passed to put(), not {found!r}")
        found = found.value
    return found.value, found.timestamp


@dataclass(frozen=True)
class Stored:
    """The value passed to a node whose `put(key, value)` takes no timestamp."""

    value: Any
    timestamp: float


class PlainNode:
    """Adapts a node that has only `put` and `get` to the engine's store interface.

    The node provides either `put(key, value, timestamp)` and `get(key) -> (value, timestamp)`, or
    `put(key, value)`, which returns False on failure, and `get(key)`, which returns the value or an
    object with a `value` attribute.

    Such a node cannot delete or list, so None marks a deleted key and ".godwit/ids" holds the whole
    key list. This scales to thousands of keys, not millions. Each put has a later timestamp than
    the previous put, so the engine rather than the node decides which write wins.
    """

    def __init__(self, node: Any) -> None:
        self._node = node
        self._takes_times = _takes_times(node)
        self.url = str(getattr(node, "url", "") or f"memory:{type(node).__name__}-{id(node):x}")
        self._lock = threading.RLock()
        self._latest = 0.0  # the greatest timestamp written to or read from the node
        self._ids: set[str] | None = None  # None until loaded from the node

    def put(self, key: str, body: bytes) -> None:
        self._list(key, is_there=True)
        value = unpack(body, {})
        # JSON with non-canonical formatting is stored as bytes, to preserve the body exactly.
        is_same = value is not None and pack(value)[0] == body
        self._put(key, value if is_same else body)

    def get(self, key: str) -> bytes | None:
        value = self._get(key)
        return None if value is None else pack(value)[0]

    def remove(self, key: str) -> None:
        if self._get(key) is not None:
            self._put(key, None)
        self._list(key, is_there=False)

    def keys(self) -> list[str]:
        with self._lock:
            return list(self._known())

    def _get(self, key: str) -> Any:
        try:
            found = self._node.get(key)
        except LookupError:
            return None
        if found is None:
            return None
        if self._takes_times:
            value, timestamp = found
        else:
            value, timestamp = _content_of(found)
        if isinstance(timestamp, Real):
            with self._lock:
                self._latest = max(self._latest, float(timestamp))
        return value

    def _put(self, key: str, value: Any) -> None:
        with self._lock:
            self._latest = latest = max(time.time(), math.nextafter(self._latest, math.inf))
        if self._takes_times:
            self._node.put(key, value, latest)
        elif self._node.put(key, Stored(value, latest)) is False:
            raise ConnectionError(f"the node did not store {key!r}")

    def _list(self, key: str, is_there: bool) -> None:
        """Adds `key` to the key list or removes it.

        Call this before a put and after a delete, so that a crash leaves only a harmless extra
        entry.
        """
        with self._lock:
            ids = self._known()
            if (key in ids) is is_there:
                return
            changed = ids | {key} if is_there else ids - {key}
            self._put(_IDS, sorted(changed))
            self._ids = changed

    def _known(self) -> set[str]:
        if self._ids is None:
            self._ids = set(self._get(_IDS) or ())
        return self._ids
