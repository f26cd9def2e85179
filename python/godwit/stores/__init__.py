"""Single, unreplicated item stores.

    store = get_store("s3", bucket="results", region="us-east-1")
    store.save({"run_id": "r1", "passed": True})
    store.get("r1")["passed"]

`godwit.stores.replication` replicates between such stores.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable
from typing import Any, overload

from .._words import unknown
from ..errors import ConflictError, GodwitError, InvalidArgumentError, NetworkError, NotFoundError
from . import _backends
from ._items import Item, T
from ._query import StoreQuery
from ._store import Store
from ._streams import Reader, Writer
from ._typed import check_item_type

# Aliases for the exception names that other libraries use.
StoreError = StoreReadError = StoreWriteError = GodwitError
StoreNotFoundError = NotFoundError
StoreConnectionError = NetworkError

__all__ = [
    "ConflictError",
    "Item",
    "Reader",
    "Store",
    "StoreConnectionError",
    "StoreError",
    "StoreNotFoundError",
    "StoreQuery",
    "StoreReadError",
    "StoreWriteError",
    "Writer",
    "get_store",
    "register_store",
]

_factories: dict[str, Callable[..., Any]] = {
    "s3": _backends.s3,
    "gcs": _backends.gcs,
    "azure": _backends.azure,
    "database": _backends.database,
    "filesystem": _backends.filesystem,
    "rocksdb": _backends.rocksdb,
    "memory": _backends.memory,
}
_ALIASES = {"file": "filesystem", "azure_blob": "azure", "azureblob": "azure", "db": "database", "sql": "database"}
# The names that boto3, the Azure SDK and truthound have for options.
_OPTION_ALIASES = {
    "endpoint_url": "endpoint",
    "region_name": "region",
    "bucket_name": "bucket",
    "container_name": "container",
    "aws_access_key_id": "access_key",
    "aws_secret_access_key": "secret_key",
    "aws_session_token": "session_token",
    "base_path": "path",
    "connection_string": "connection_url",
    "url": "connection_url",
}


def register_store(name: str, factory: Callable[..., Any]) -> None:
    """Makes `get_store(name, **options)` call `factory(**options)`."""
    _factories[name.strip().lower()] = factory


@overload
def get_store(backend: str, *, item_type: type[T], **options: Any) -> Store[T]: ...
@overload
def get_store(backend: str, **options: Any) -> Any: ...


def get_store(backend: str, **options: Any) -> Any:
    """Returns a store of a built-in or registered type.

    The built-in types are "s3", "gcs", "azure", "database" (PostgreSQL), "filesystem", "rocksdb" and
    "memory". An unknown type or option raises `InvalidArgumentError`, which lists the valid ones.
    The usual aliases work too, such as `endpoint_url` and `aws_access_key_id`. With `item_type`, the
    store accepts and returns only instances of that class.

    The store performs no I/O and needs no credentials until first use. Without explicit keys, S3
    credentials come from the environment, `~/.aws` or the instance metadata, as in the AWS tools.
    `GODWIT_S3_ENDPOINT_<REGION>` overrides the endpoint of a region.
    """
    if not isinstance(backend, str):
        raise InvalidArgumentError(f"the store type must be a str such as 's3', not {type(backend).__name__}")
    name = backend.strip().lower()
    if name not in _factories:
        name = _ALIASES.get(name, name)
    if name not in _factories:
        raise unknown(f"'{backend}' is not a store type", name, _factories)
    factory = _factories[name]
    signature = inspect.signature(factory)
    known = signature.parameters
    is_built_in = getattr(factory, "__module__", "") == _backends.__name__
    item_type = options.pop("item_type", None) if is_built_in else None
    check_item_type(item_type)
    for alias, option in _OPTION_ALIASES.items():
        if is_built_in and alias in options and alias not in known and option in known:
            if option in options:
                raise InvalidArgumentError(f"'{alias}' is another name for '{option}': pass only one of them")
            options[option] = options.pop(alias)
    try:
        signature.bind(**options)
    except TypeError as error:
        for option in options:
            if option not in known:
                raise unknown(f"{name} stores have no option '{option}'", option, known) from None
        raise InvalidArgumentError(f"{name} stores: {error}") from None
    store = factory(**options)
    if item_type:
        store.item_type = item_type
    return store
