"""Opens the engine and routes each call to the best node."""

from __future__ import annotations

import json
import math
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from .. import _native, errors
from .._names import group_name, note_urls, own_data_dir, url_of
from ..errors import GodwitError, NotFoundError
from ..stores._items import all_keys
from ..stores.replication._group import CALL_SECONDS
from ._nodes import node_spec

if TYPE_CHECKING:
    from .._native import GroupSpec, ObjectInfo, Receipt, StoreSpec

T = TypeVar("T")

_PROBE_SECONDS = 5.0  # interval and timeout of health checks, in seconds
_PATIENCE = 15.0  # seconds before an unresponsive node is skipped
_SLOWEST = 1 << 20  # minimum expected transfer rate, in bytes per second
_LONGEST_MEETING = 2.0  # maximum seconds that `meet` waits for the nodes
_MOST_LAST = 100_000
# Errors that every node would return. Any other error is specific to one node.
_FINAL = ("invalid_argument", "precondition_failed", "cancelled", "limit_exceeded")


class Group:
    """Routes calls among nodes that all accept writes.

    Each call goes to one node, and to the next node on failure. The first choice is the node that
    accepted the key's last write, or else `home`. Programs therefore read their own writes, and
    successive writes replace each other instead of conflicting.
    """

    def __init__(self, engine: _native.ReplicatedStore, names: list[str], home: str) -> None:
        self.engine = engine
        self._names = names
        self._home = home
        self._lock = threading.Lock()
        # Maps a key to the node that accepted its last write. The entry is omitted if that node is
        # `home` and no node lags.
        self._last: dict[str, str] = {}
        self._failed: dict[str, float] = {}  # by node: the time of the last failed call
        self._behind = set(names)  # nodes that may be missing writes

    # In the write methods below, `to` is the node to try first. "" selects the node that accepted
    # the key's last write, because that node can detect an outdated timestamp.

    def put(
        self,
        key: str,
        body: bytes,
        metadata: Mapping[str, str],
        to: str = "",
        time: float | None = None,
        merge: bool = False,
    ) -> Receipt:
        def call(node: str, timeout: float) -> Receipt:
            return self.engine.put(
                key, body, metadata, timeout=timeout, region=node, time=time, merge=merge
            )

        return self._write(key, to, len(body), call)

    def remove(self, key: str, to: str = "") -> Receipt:
        def call(node: str, timeout: float) -> Receipt:
            return self.engine.remove(key, timeout=timeout, region=node)

        return self._write(key, to, 0, call)

    def restore(self, key: str, id: str, node: str) -> None:
        """Restores the losing version of a conflict, which is held by `node`.

        Other nodes may also hold the version by now, and the first holder accepts the write.
        """
        self.engine.resolve(id, "restore")
        self.meet()
        self._note(key, node)

    def get(self, key: str) -> tuple[bytes, ObjectInfo] | None:
        """Returns the body and object info, or None if the key does not exist."""

        def call(node: str, timeout: float) -> tuple[bytes, ObjectInfo] | None:
            try:
                return self.engine.get(key, timeout=timeout, store=node)
            except NotFoundError:
                return None

        return self._ask(self._order(self._last.get(key, "")), 0, call)[0]

    def keys(self, prefix: str) -> list[str]:
        def call(node: str, timeout: float) -> list[str]:
            return all_keys(partial(self.engine.list, timeout=timeout, store=node), prefix)

        return self._ask(self._order(""), 0, call)[0]

    def meet(self) -> None:
        """Waits until every node has been checked and the healthy nodes have caught up.

        Gives up after `_LONGEST_MEETING`, so a hung or lagging node does not block the caller.
        """
        end = time.monotonic() + _LONGEST_MEETING
        while time.monotonic() < end:
            nodes = self.status().values()
            comes = [node for node in nodes if node["health"] == "healthy" and not node["caught_up"]]
            if not comes and all(node["health"] != "unknown" for node in nodes):
                return
            time.sleep(0.01)

    def status(self) -> dict[str, Any]:
        """Returns the engine's status of each node."""
        return {target["name"]: target for target in json.loads(self.engine.status())["targets"]}

    def _write(self, key: str, to: str, size: int, call: Callable[[str, float], Receipt]) -> Receipt:
        receipt, node = self._ask(self._order(to or self._last.get(key, "")), size, call)
        self._note(key, node)
        return receipt

    def _note(self, key: str, node: str) -> None:
        """Records that `node` accepted a write of `key`."""
        with self._lock:
            self._last.pop(key, None)
            if node != self._home or self._behind:
                self._last[key] = node
            if len(self._last) > _MOST_LAST:
                del self._last[next(iter(self._last))]

    def _order(self, first: str) -> dict[str, float]:
        """Returns all nodes in order of preference, each with its timeout in seconds.

        `first` is the node most likely to hold the key's latest value, or "" for no preference.
        """
        away = self._away() if self._behind else set()

        def rank(node: str) -> tuple[bool, ...]:
            return node in away, node != first, node in self._behind, node != self._home

        names = sorted(self._names, key=rank)
        patience = {node: _PROBE_SECONDS if node in away else _PATIENCE for node in names}
        for last_hope in [node for node in names if node not in away][-1:]:
            patience[last_hope] = CALL_SECONDS
        return patience

    def _away(self) -> set[str]:
        """Returns the nodes that are degraded or unhealthy, or that recently failed a call."""
        nodes = self.status()
        now = time.monotonic()
        away = {node for node in nodes if now - self._failed.get(node, -math.inf) < 2 * _PROBE_SECONDS}
        away |= {node for node, seen in nodes.items() if seen["health"] in ("degraded", "unhealthy")}
        for node, seen in nodes.items():
            if node not in away and seen["health"] == "healthy" and seen["caught_up"]:
                self._behind.discard(node)
        return away

    def _ask(self, order: dict[str, float], size: int, call: Callable[[str, float], T]) -> tuple[T, str]:
        """Returns the first successful result of `call(node, timeout)`, and the node's name."""
        failed: dict[str, GodwitError] = {}
        for node, patience in order.items():
            try:
                result = call(node, patience + size / _SLOWEST)
                self._failed.pop(node, None)
                return result, node
            except GodwitError as error:
                if error.code in _FINAL:
                    raise
                failed[node] = error
                self._failed[node] = time.monotonic()
                self._behind.add(node)
        raise self._none_of(failed)

    def _none_of(self, failed: dict[str, GodwitError]) -> GodwitError:
        """Returns the combined error for a call that failed on every node."""
        seen = self.status()
        reasons = [f"{node}: {seen[node].get('last_error') or error}" for node, error in failed.items()]
        first = next(iter(failed.values()))
        is_unsure = any(error.outcome != "not_applied" for error in failed.values())
        return errors.make(
            first.code,
            "no node is reachable: " + "; ".join(reasons),
            first.hint,
            any(error.retry for error in failed.values()),
            "unknown" if is_unsure else "not_applied",
            first.reason,
            first.service_code,
        )


# Settings that merge concurrent values of a key.
MERGING: GroupSpec = {"conflict_resolution": "merge", "merger": "join"}


def open_group(
    nodes: dict[str, Any], home: str, name: str, data_dir: str, merges: bool, closing: ExitStack
) -> Group:
    how: GroupSpec = {"topology": "multi_primary"}
    if merges:
        how.update(MERGING)
    engine = open_engine(nodes, home, name, data_dir, closing, how)
    group = Group(engine, list(nodes), home)
    group.meet()
    return group


def open_engine(
    nodes: dict[str, Any], home: str, name: str, data_dir: str, closing: ExitStack, how: GroupSpec
) -> _native.ReplicatedStore:
    """Opens the engine for `nodes`. `how` holds the topology and other group settings."""
    replicas: list[StoreSpec] = []
    for each, node in nodes.items():
        # Each node is its own region, so that a write can select a node by region.
        replicas.append({"name": each, "region": each})
        replicas[-1].update(node_spec(node))
    urls = [url_of(replica) for replica in replicas]
    name = name or group_name("nodes", urls, urls, data_dir)
    spec: GroupSpec = {
        "name": name,
        "data_dir": data_dir or own_data_dir(name, urls, closing),
        "region": home,
        "replicas": replicas,
        "health_check_interval": _PROBE_SECONDS,
        "health_check_timeout": _PROBE_SECONDS,
        "call_timeout": CALL_SECONDS,
    }
    spec.update(how)
    engine = _native.ReplicatedStore(spec)
    closing.callback(engine.close)
    note_urls(spec["data_dir"], urls)
    return engine
