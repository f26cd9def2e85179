"""A replicated store that daemons serve."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import ExitStack
from functools import partial
from typing import Any, overload

from ... import _native
from .._items import Items, T
from ._config import ReplicationConfig, TargetsInUse
from ._group import CALL_SECONDS, announce
from ._metrics import ReplicationMetrics
from ._monitor import Handler, ReplicationMonitor
from ._store import ReplicatedStore


@overload
def connect(
    daemons: str | Sequence[str],
    group: str,
    *,
    token: str = "",
    ca_file: str | os.PathLike[str] = "",
    region: str = "",
    item_type: type[T],
) -> ReplicatedStore[T]: ...
@overload
def connect(
    daemons: str | Sequence[str],
    group: str,
    *,
    token: str = "",
    ca_file: str | os.PathLike[str] = "",
    region: str = "",
) -> ReplicatedStore[Any]: ...


def connect(
    daemons: str | Sequence[str],
    group: str,
    *,
    token: str = "",
    ca_file: str | os.PathLike[str] = "",
    region: str = "",
    item_type: Any = None,
) -> ReplicatedStore[Any]:
    """Returns a store whose calls go to the first of `daemons` that responds, and move on if it fails.

    `daemons` are the URLs of the HTTP APIs of the daemons that serve `group`, and `token` is their
    operate token. `ca_file` has additional CAs for HTTPS, and `region` is the caller's region for
    nearest reads. The daemons' config sets the targets, the mode and the read preference.

    The store connects on first use, which raises `NetworkError` if no daemon responds. A save whose
    daemon is lost raises `NetworkError` too, and may have taken effect. Thread-safe.
    """
    urls = [daemons] if isinstance(daemons, str) else list(daemons)
    return _ConnectedStore(
        {"daemons": urls, "group": group, "token": token, "ca_file": os.fspath(ca_file), "region": region}, item_type
    )


class _ConnectedStore(ReplicatedStore[Any]):
    def __init__(self, where: dict[str, Any], item_type: Any) -> None:
        handlers: list[Handler] = []
        Items.__init__(self, partial(_connect, where, handlers), item_type)
        self.primary = None
        self.config = ReplicationConfig(targets=TargetsInUse())
        self.metrics = ReplicationMetrics(self._keeper)
        self.monitor = ReplicationMonitor(self.config, self._keeper, handlers)
        self._name = f"{where['group']} at {', '.join(where['daemons'])}"

    def __repr__(self) -> str:
        return f"<godwit store {self._name}>"

    def get_stats(self) -> dict[str, Any]:
        return {**super().get_stats(), "mode": None, "read_preference": None}  # set by the daemons


def _connect(where: dict[str, Any], handlers: list[Handler], closing: ExitStack) -> _native.ReplicatedStore:
    engine = _native.ReplicatedStore.connect(**where, call_timeout=CALL_SECONDS)
    announce(engine, handlers, closing)
    return engine
