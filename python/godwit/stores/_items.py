"""The item API shared by all stores, and the conversion between items and object bodies."""

from __future__ import annotations

import dataclasses
import json
import os
import weakref
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from datetime import date, time
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from typing import TYPE_CHECKING, Any, Generic, NoReturn, Protocol, TypeVar
from uuid import UUID

from .._engine import Lazy, interruptible
from ..errors import InvalidArgumentError, NotFoundError

if TYPE_CHECKING:
    from typing_extensions import Self

    from .._native import ObjectInfo

OWN_IDS = ".godwit/"  # key prefix reserved for godwit's own objects
_PAGE = 1000
_NAMES = ("id", "run_id")  # id fields, in order of precedence
_BYTES = {"godwit-type": "bytes"}  # marks raw bytes that could be mistaken for an item


class Item(dict[str, Any]):
    """A saved item: a dict whose entries are also accessible as attributes."""

    def __getattr__(self, name: str) -> Any:
        if name in self:
            return self[name]
        if name in ("run_id", "id") and (id := _id_in(self)):
            return id
        raise AttributeError(f"the item has no '{name}'")

    def to_dict(self) -> dict[str, Any]:
        return dict(self)


def _id_in(data: Mapping[str, Any]) -> str:
    """Returns the item's id. `id` takes precedence, because one run may have many items."""
    return next((str(data[name]) for name in _NAMES if data.get(name) not in (None, "")), "")


def names_in(data: Mapping[str, Any]) -> set[str]:
    """Returns every value that another store might use as the item's id."""
    return {str(data[name]) for name in _NAMES if data.get(name) not in (None, "")}


def pack(item: Any, id: str = "") -> tuple[str, bytes, Mapping[str, str]]:
    """Returns the item's id, body and metadata. Equal items have equal bodies."""
    check_id(id or "none")
    if isinstance(item, (bytes, bytearray, memoryview)):
        if not id:
            raise InvalidArgumentError('bytes need an explicit id: save(body, id="...")')
        body = bytes(item)
        return id, body, _BYTES if body.startswith(b"{") else {}
    data = _members(item)
    named = _id_in(data) or str(getattr(item, "id", "") or getattr(item, "run_id", "") or id)
    if not named:
        raise InvalidArgumentError('the item has neither `run_id` nor `id`: save(item, id="...")')
    if id and id != named:
        raise InvalidArgumentError(f"the item's own id is '{named}', not '{id}': omit id=")
    if not _id_in(data):
        data["id"] = named
    convert = _field_as_json if is_dataclass_instance(item) else None
    try:
        text = json.dumps(data, ensure_ascii=False, sort_keys=True, separators=(",", ":"), default=convert)
        return named, text.encode(), {}
    except (TypeError, ValueError) as error:
        raise InvalidArgumentError(f"the item '{named}' cannot be written as JSON: {error}") from error


def check_id(id: Any) -> None:
    if not isinstance(id, str):
        raise InvalidArgumentError(f"an id must be a str, not {type(id).__name__}")


def is_dataclass_instance(value: Any) -> bool:
    return dataclasses.is_dataclass(value) and not isinstance(value, type)


def _field_as_json(value: Any) -> Any:
    """Converts the common types of a dataclass's fields that JSON lacks."""
    if isinstance(value, (date, time)):
        return value.isoformat()
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, (Decimal, PurePath, UUID)):
        return str(value)
    raise TypeError(f"a field contains a {type(value).__name__}")


def _members(item: Any) -> dict[str, Any]:
    if isinstance(item, Mapping):
        return dict(item)
    if hasattr(item, "to_dict"):
        return dict(item.to_dict())
    if is_dataclass_instance(item):
        return dataclasses.asdict(item)
    raise InvalidArgumentError(
        f"{type(item).__name__} is not a valid item: pass a dict, a dataclass or an object with to_dict() "
        "that has `run_id` or `id`, or bytes with id="
    )


def unpack(id: str, body: bytes, metadata: Mapping[str, str]) -> Item | bytes:
    """Reverses `pack`. Another writer's JSON object is an item if the object has a matching id."""
    if not body.startswith(b"{") or _BYTES.items() <= metadata.items():
        return body
    try:
        item = Item(json.loads(body))
    except ValueError:
        return body
    return item if id in names_in(item) else body


class Keeper(Protocol):
    """The interface shared by the native Store and ReplicatedStore."""

    def put(self, key: str, body: bytes, metadata: Mapping[str, str] = ...) -> object: ...
    def get(self, key: str) -> tuple[bytes, ObjectInfo]: ...
    def head(self, key: str) -> ObjectInfo: ...
    def remove(self, key: str) -> object: ...
    def upload(
        self, path: str, key: str, metadata: Mapping[str, str] = ..., progress: Callable[[int], object] | None = None
    ) -> object: ...
    def download(self, key: str, path: str, progress: Callable[[int], object] | None = None) -> None: ...
    def list(self, prefix: str = "", start_after: str = "", most: int = 1000) -> list[ObjectInfo]: ...


K = TypeVar("K", bound=Keeper)
T = TypeVar("T")


class Items(Generic[K]):
    """Stores items by id. All calls are blocking and thread-safe."""

    def __init__(self, open: Callable[[ExitStack], K]) -> None:
        self._keeper = Lazy(open)
        weakref.finalize(self, self._keeper.close)

    def save(self, item: Any, id: str = "") -> str:
        """Stores an item, replacing any item with the same id, and returns the id.

        An item is a dict, a dataclass or an object with to_dict(), and has a `run_id` or `id`
        field. Bytes require the `id` argument. A dataclass's dates, times, decimals, paths and
        UUIDs are stored as strings, and its enums as their values.
        """
        id, body, metadata = pack(item, id)
        self._call(lambda keeper: keeper.put(id, body, metadata))
        return id

    def get(self, id: str) -> Any:
        """Returns the saved `Item` or bytes. Raises NotFoundError if the id does not exist."""
        check_id(id)
        body, info = self._call(lambda keeper: keeper.get(id))
        return unpack(id, body, info["metadata"])

    def save_file(
        self, path: str | os.PathLike[str], id: str, progress: Callable[[int], object] | None = None
    ) -> str:
        """Stores the contents of a file of any size, and returns the id.

        `progress` is called periodically with the number of bytes transferred. An exception from
        `progress` aborts the upload, and nothing is stored.
        """
        check_id(id)
        with open(path, "rb") as file:
            metadata = _BYTES if file.read(1) == b"{" else {}
        self._call(lambda keeper: keeper.upload(os.fspath(path), id, metadata, progress))
        return id

    def get_file(
        self, id: str, path: str | os.PathLike[str], progress: Callable[[int], object] | None = None
    ) -> None:
        """Downloads an item and atomically replaces the file at `path`."""
        check_id(id)
        self._call(lambda keeper: keeper.download(id, os.fspath(path), progress))

    def exists(self, id: str) -> bool:
        check_id(id)
        try:
            self._call(lambda keeper: keeper.head(id))
        except NotFoundError:
            return False
        return True

    def delete(self, id: str) -> bool:
        """Deletes an item. Returns True if the item existed."""
        existed = self.exists(id)
        self._call(lambda keeper: keeper.remove(id))
        return existed

    def list_ids(self, prefix: str = "") -> list[str]:
        """Returns the sorted ids that start with `prefix`."""
        keys = self._call(lambda keeper: all_keys(keeper.list, prefix))
        return [key for key in keys if not key.startswith(OWN_IDS)]

    def close(self) -> None:
        """Releases connections and files. A later call reopens the store."""
        self._keeper.close()

    def __reduce__(self) -> NoReturn:
        raise TypeError("a store cannot be pickled: open it separately in each process")

    def __enter__(self) -> Self:
        self._ask(lambda keeper: None)
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def _call(self, call: Callable[[K], T]) -> T:
        """Runs an item operation. Subclasses override this method to change Ctrl-C handling."""
        return self._ask(call)

    def _ask(self, call: Callable[[K], T]) -> T:
        keeper = self._keeper()
        return interruptible(lambda: call(keeper))


def all_keys(list_some: Callable[[str, str, int], list[ObjectInfo]], prefix: str = "") -> list[str]:
    keys: list[str] = []
    while True:
        page = list_some(prefix, keys[-1] if keys else "", _PAGE)
        keys += [info["key"] for info in page]
        if len(page) < _PAGE:
            return keys
