"""Single, unreplicated item stores.

    store = get_store("s3", bucket="results", region="us-east-1")
    store.save({"run_id": "r1", "passed": True})
    store.get("r1")["passed"]

`godwit.stores.replication` replicates between such stores.
"""

from __future__ import annotations

import inspect
import itertools
import os
from collections.abc import Callable
from typing import Any

from .._s3 import s3_url
from .._words import unknown
from ..errors import GodwitError, InvalidArgumentError, NetworkError, NotFoundError
from ._items import Item
from ._store import MemoryStore, Store

# Aliases for the exception names that other libraries use.
StoreError = StoreReadError = StoreWriteError = GodwitError
StoreNotFoundError = NotFoundError
StoreConnectionError = NetworkError

__all__ = [
    "Item",
    "Store",
    "StoreConnectionError",
    "StoreError",
    "StoreNotFoundError",
    "StoreReadError",
    "StoreWriteError",
    "get_store",
    "register_store",
]

_memories = itertools.count(1)


def _s3(
    *,
    bucket: str,
    region: str = "",
    prefix: str = "",
    endpoint: str = "",
    access_key: str = "",
    secret_key: str = "",
    session_token: str = "",
) -> Store:
    if not bucket:
        raise InvalidArgumentError('a bucket is missing: bucket="..."')
    keys = {"access_key": access_key, "secret_key": secret_key, "session_token": session_token}
    secrets = {name: key for name, key in keys.items() if key}
    return Store(s3_url(bucket, region, prefix, endpoint), region, secrets)


def _filesystem(*, path: str | os.PathLike[str] = "", base_path: str | os.PathLike[str] = "") -> Store:
    return Store(_absolute(path or base_path))


def _rocksdb(*, path: str | os.PathLike[str]) -> Store:
    return Store("rocksdb://" + _absolute(path))


def _absolute(path: str | os.PathLike[str]) -> str:
    if not path:
        raise InvalidArgumentError('a directory is missing: path="..."')
    return os.path.abspath(os.path.expanduser(path))


def _memory() -> Store:
    return MemoryStore(f"memory:{next(_memories)}")


_factories: dict[str, Callable[..., Any]] = {
    "s3": _s3,
    "filesystem": _filesystem,
    "file": _filesystem,
    "rocksdb": _rocksdb,
    "memory": _memory,
}


def register_store(name: str, factory: Callable[..., Any]) -> None:
    """Makes `get_store(name, **options)` call `factory(**options)`."""
    _factories[name.strip().lower()] = factory


def get_store(backend: str, **options: Any) -> Any:
    """Returns a store of type "s3", "filesystem", "rocksdb", "memory", or a registered type.

    The store performs no I/O and needs no credentials until first use. Without explicit keys, S3
    credentials come from the environment, `~/.aws` or the instance metadata, as in the AWS tools.
    `GODWIT_S3_ENDPOINT_<REGION>` overrides the endpoint of a region.
    """
    if not isinstance(backend, str):
        raise InvalidArgumentError(f"the store type must be a str such as 's3', not {type(backend).__name__}")
    name = backend.strip().lower()
    if name not in _factories:
        raise unknown(f"'{backend}' is not a store type", name, _factories)
    factory = _factories[name]
    signature = inspect.signature(factory)
    known = signature.parameters
    try:
        signature.bind(**options)
    except TypeError as error:
        for option in options:
            if option not in known:
                raise unknown(f"{name} stores have no option '{option}'", option, known) from None
        raise InvalidArgumentError(f"{name} stores: {error}") from None
    return factory(**options)
