"""Opens the engine of a database."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from typing import TYPE_CHECKING, Any, NamedTuple

from .. import _native
from .._names import group_name, note_urls, own_data_dir, url_of
from ..errors import InvalidArgumentError
from ..stores.replication._group import CALL_SECONDS
from ._nodes import node_spec

if TYPE_CHECKING:
    from .._native import GroupSpec, StoreSpec

_PROBE_SECONDS = 5.0  # interval and timeout of health checks, as in the C++ DatabaseConfig


class Group(NamedTuple):
    engine: _native.ReplicatedStore
    db: _native.MultiMasterDB  # chooses the node of each call


# Settings that merge concurrent values of a key.
MERGING: GroupSpec = {"conflict_resolution": "merge", "merger": "join"}


def open_group(
    nodes: dict[str, Any], home: str, name: str, data_dir: str, merges: bool, read_only: bool, closing: ExitStack
) -> Group:
    how: GroupSpec = {"topology": "multi_primary", "read_only": read_only}
    if merges:
        how.update(MERGING)
    engine = open_engine(nodes, home, name, data_dir, closing, how)
    return Group(engine, engine.multi_master())


def connector(
    daemons: str | Sequence[str], group: str, token: str, ca_file: str | os.PathLike[str], topology: str
) -> Callable[[ExitStack], _native.ReplicatedStore]:
    """Returns a function that connects to the daemons of a group, which must have `topology`."""
    urls = [daemons] if isinstance(daemons, str) else list(daemons)
    where: dict[str, Any] = {"daemons": urls, "group": group, "token": token, "ca_file": os.fspath(ca_file)}

    def connect(closing: ExitStack) -> _native.ReplicatedStore:
        engine = _native.ReplicatedStore.connect(**where, region="", call_timeout=CALL_SECONDS)
        closing.callback(engine.close)
        if (found := json.loads(engine.status())["topology"]) != topology:
            raise InvalidArgumentError(f"the database needs the topology {topology}, not {found}")
        return engine

    return connect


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
    spec: GroupSpec = {
        "region": home,
        "replicas": replicas,
        "health_check_interval": _PROBE_SECONDS,
        "health_check_timeout": _PROBE_SECONDS,
        "call_timeout": CALL_SECONDS,
    }
    spec.update(how)
    if not spec["read_only"]:
        spec["name"] = name or group_name("nodes", urls, urls, data_dir)
        spec["data_dir"] = data_dir or own_data_dir(spec["name"], urls, closing)
    engine = _native.ReplicatedStore(spec)
    closing.callback(engine.close)
    if not spec["read_only"]:
        note_urls(spec["data_dir"], urls)
    return engine
