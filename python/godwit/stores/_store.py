"""Single stores, either identified by a URL or implemented in Python."""

from __future__ import annotations

import base64
import os
from collections.abc import Callable, Mapping
from contextlib import ExitStack, closing
from functools import partial
from typing import TYPE_CHECKING, Any, overload

from .. import _native
from .._engine import bind_to_process
from .._s3 import redirected
from ..errors import InvalidArgumentError, NotFoundError
from ._items import Item, Items, T, all_keys, names_in, pack, unpack

if TYPE_CHECKING:
    from .._native import StoreSpec

_METHODS = ("save", "get", "delete", "exists", "list_ids")
_WRAPPED = "godwit_bytes"


def _open_store(url: str, secrets: Mapping[str, str], stack: ExitStack) -> _native.Store:
    if url.startswith("memory:"):
        bind_to_process(stack)
    return stack.enter_context(closing(_native.Store(url, secrets)))


class Store(Items[_native.Store, T]):
    """An item store identified by a URL. The constructor performs no I/O."""

    @overload
    def __init__(self: Store[Any], url: str, region: str = "", secrets: Mapping[str, str] | None = None) -> None: ...
    @overload
    def __init__(
        self, url: str, region: str = "", secrets: Mapping[str, str] | None = None, *, item_type: type[T]
    ) -> None: ...

    def __init__(
        self, url: str, region: str = "", secrets: Mapping[str, str] | None = None, *, item_type: type[T] | None = None
    ) -> None:
        self.url = url
        self.region = region
        self._secrets = keys = dict(secrets or {})
        super().__init__(partial(_open_store, url, keys), item_type)

    def __repr__(self) -> str:
        return f"<godwit store {self.url}>"

    def spec(self) -> StoreSpec:
        """Returns the spec with which the engine opens this store.

        Closes the store first, because an embedded database can be opened only once.
        """
        self.close()
        return {"url": self.url, "secrets": self._secrets}


class MemoryStore(Store[T]):
    """An in-memory store for tests. The contents are lost when the process exits."""

    def spec(self) -> StoreSpec:
        return {"store": _InMemory(self.url, self._keeper())}


class _InMemory:
    """Shares a MemoryStore's contents with the engine. Opening the URL would create a new store."""

    def __init__(self, url: str, store: _native.Store) -> None:
        self.url = url
        self.put = store.put
        self.remove = store.remove
        self._store = store

    def get(self, key: str) -> bytes | None:
        try:
            return self._store.get(key)[0]
        except NotFoundError:
            return None

    def keys(self) -> list[str]:
        return all_keys(self._store.list)


class PythonStore:
    """Adapts any object with save, get, delete, exists and list_ids to the engine.

    The object receives only items. A body that is not an item with an unambiguous id, such as
    godwit's own objects under ".godwit/", is wrapped in an item, in the field "godwit_bytes".
    """

    def __init__(self, store: Any) -> None:
        missing = [name for name in _METHODS if not callable(getattr(store, name, None))]
        if missing:
            raise InvalidArgumentError(
                f"{type(store).__name__} is not a store because it has no {', '.join(missing)}: "
                "pass the result of get_store(), a URL, a path, or an object with these methods"
            )
        self._store = store
        self.url = str(getattr(store, "url", "") or f"memory:{type(store).__name__}-{id(store):x}")

    def put(self, key: str, body: bytes) -> None:
        item = unpack(key, body, {})
        # The store may index by `id` or by `run_id`, so both must equal the key.
        if isinstance(item, bytes) or names_in(item) != {key} or pack(item)[1] != body:
            item = Item(run_id=key, **{_WRAPPED: base64.b64encode(body).decode()})
        self._store.save(item)

    def get(self, key: str) -> bytes | None:
        item = self._unless_absent(self._store.get, key)
        if item is None:
            return None
        # A user's item may have the key as its `run_id` and a different `id`.
        is_named = isinstance(item, Mapping) and key in names_in(item)
        body = pack(item, "" if is_named else key)[1]
        found = unpack(key, body, {})
        if isinstance(found, Item) and _WRAPPED in found:
            return base64.b64decode(found[_WRAPPED])
        return body

    def remove(self, key: str) -> None:
        self._unless_absent(self._store.delete, key)

    def _unless_absent(self, call: Callable[[str], Any], key: str) -> Any:
        """Returns `call(key)`, or None if the call raises and the item does not exist."""
        try:
            return call(key)
        except Exception:
            if self._store.exists(key):
                raise
            return None

    def keys(self) -> list[str]:
        return [str(id) for id in self._store.list_ids()]


def settled(store: Any) -> Any:
    """Makes a path absolute, so that a later chdir has no effect. Other values pass through."""
    if store == "":
        raise InvalidArgumentError("a store's path or URL is empty: check that the variable holding it is set")
    path = os.fspath(store) if isinstance(store, (str, os.PathLike)) else ""
    is_url = ":" in path.split("/")[0]
    return os.path.abspath(os.path.expanduser(path)) if path and not is_url else store


def spec_of(store: Any) -> StoreSpec:
    """Returns the engine's spec for a URL, a path, a `Store` or a custom store object."""
    if isinstance(store, (str, os.PathLike)):
        text = os.fspath(store)
        return {"url": redirected(text) if ":" in text.split("/")[0] else os.path.abspath(text)}
    return store.spec() if isinstance(store, Store) else {"store": PythonStore(store)}
