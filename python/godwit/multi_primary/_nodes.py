"""Nodes: what they are called, and how the engine uses those that are the program's own."""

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
    from .._native import OwnStore, PrimarySpec

_IDS = ".godwit/ids"


def named(nodes: Iterable[Any] | Mapping[str, Any]) -> dict[str, Any]:
    """The nodes by their names: those that a dict gives, or else what `_name_of` finds. A node keeps its
    name, wherever it stands in the list."""
    if isinstance(nodes, (str, bytes, os.PathLike)) or not isinstance(nodes, Iterable):
        raise InvalidArgumentError(f"nodes are a list, or a dict with their names, not {nodes!r}")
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
        raise InvalidArgumentError("there are no nodes: give one at least")
    return found


def _name_of(node: Any) -> str:
    """Its `name`, or the end of its path or URL. What has neither is asked what it was called when it was
    opened last; "": nothing."""
    spec = node_spec(node)
    text = getattr(node, "name", "") or url_of(spec)
    if text.startswith("memory:"):
        return _last_name(spec["store"])
    last = text.split("?")[0].rstrip("/").split("/")[-1]
    return re.sub(r"[^a-z0-9._-]+", "-", last.lower()).strip("-")[:64]


def _last_name(store: OwnStore) -> str:
    try:
        return str(json.loads(store.get(".godwit/group") or b"{}").get("target", ""))
    except Exception:  # whatever it raises while it does not answer
        return ""


def node_spec(node: Any) -> PrimarySpec:
    """How the engine opens a node."""
    is_plain = hasattr(node, "put") and hasattr(node, "get") and not hasattr(node, "save")
    return {"store": PlainNode(node)} if is_plain else spec_of(node)


def _takes_times(node: Any) -> bool:
    try:
        inspect.signature(node.put).bind("key", "value", 0.0)
    except TypeError:
        return False
    except ValueError:  # it is not written in Python
        return True
    return True


def _content_of(found: Any) -> tuple[Any, float]:
    """What was put, from what the node has made of it."""
    while not isinstance(found, Stored):
        if not hasattr(found, "value"):
            raise TypeError(f"get() of a node returns what put() was given, and not {found!r}")
        found = found.value
    return found.value, found.timestamp


@dataclass(frozen=True)
class Stored:
    """What a node is given that knows only `put(key, value)`."""

    value: Any
    timestamp: float


class PlainNode:
    """Lets the engine use a node that knows only `put(key, value, timestamp)` and
    `get(key) -> (value, timestamp)`; or `put(key, value)`, which is false where it has failed, and
    `get(key)`, which returns the value, or an object that has it as `value`.

    Such a node cannot remove or list. So None stands for what was removed, and ".godwit/ids" lists what is
    there, as a whole: that is for thousands of keys, not for millions. What is newer is decided by the
    engine, and not by the node: each put has a later timestamp than the one before.
    """

    def __init__(self, node: Any) -> None:
        self._node = node
        self._takes_times = _takes_times(node)
        self.url = str(getattr(node, "url", "") or f"memory:{type(node).__name__}-{id(node):x}")
        self._lock = threading.RLock()
        self._latest = 0.0  # of all timestamps that the node was given or has shown
        self._ids: set[str] | None = None  # None: the node was not asked yet

    def put(self, key: str, body: bytes) -> None:
        self._list(key, is_there=True)
        value = unpack(body, {})
        # JSON that others have formatted is kept as it is.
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
            raise ConnectionError(f"the node has not taken {key!r}")

    def _list(self, key: str, is_there: bool) -> None:
        """Notes whether a key is there. Before it is put, and after it was removed: then a crash between
        the two leaves one too many in the list, which does no harm."""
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
