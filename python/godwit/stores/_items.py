"""The item API shared by all stores, and the conversion between items and object bodies."""

from __future__ import annotations

import dataclasses
import json
import os
import random
import time
import weakref
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import TYPE_CHECKING, Any, Generic, NoReturn, Protocol, TypeVar

from .._engine import Lazy, awaitable, in_background, interruptible
from .._native import Cancellation
from ..errors import ConflictError, InvalidArgumentError, NotFoundError
from . import _query, _typed
from ._query import StoreQuery
from ._streams import Reader, Writer, replaced

if TYPE_CHECKING:
    from typing_extensions import Self

    from .._native import ObjectInfo

OWN_IDS = ".godwit/"  # key prefix reserved for godwit's own objects
_PAGE = 1000
_NAMES = ("id", "run_id")  # id fields, in order of precedence
_BYTES = {"godwit-type": "bytes"}  # marks raw bytes that could be mistaken for an item
_READS_AT_ONCE = 16  # of a query
_LARGE = 1 << 20  # A query reads a larger object only if its start looks like an item.
_MOST_UPDATES = 100  # attempts of one `update`
_LONGEST_BACKOFF = 0.5  # seconds between those attempts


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
        return id, body, _marks_of(body)
    data = _members(item)
    named = _id_in(data) or str(getattr(item, "id", "") or getattr(item, "run_id", "") or id)
    if not named:
        raise InvalidArgumentError('the item has neither `run_id` nor `id`: save(item, id="...")')
    if id and id != named:
        raise InvalidArgumentError(f"the item's own id is '{named}', not '{id}': omit id=")
    if not _id_in(data):
        data["id"] = named
    convert = _typed.as_json if is_dataclass_instance(item) else None
    try:
        text = json.dumps(data, ensure_ascii=False, sort_keys=True, separators=(",", ":"), default=convert)
        return named, text.encode(), {}
    except (TypeError, ValueError) as error:
        raise InvalidArgumentError(f"the item '{named}' cannot be written as JSON: {error}") from error


def _marks_of(start: bytes) -> Mapping[str, str]:
    """Returns the metadata for raw bytes that begin with `start`."""
    return _BYTES if start.startswith(b"{") else {}


def _may_be_item(start: bytes, metadata: Mapping[str, str]) -> bool:
    return start.startswith(b"{") and not _BYTES.items() <= metadata.items()


def check_id(id: Any) -> None:
    if not isinstance(id, str):
        raise InvalidArgumentError(f"an id must be a str, not {type(id).__name__}")


def is_dataclass_instance(value: Any) -> bool:
    return dataclasses.is_dataclass(value) and not isinstance(value, type)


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
    if not _may_be_item(body, metadata):
        return body
    try:
        item = Item(json.loads(body))
    except ValueError:
        return body
    return item if id in names_in(item) else body


class Keeper(Protocol):
    """The interface shared by the native Store and ReplicatedStore."""

    def put(self, key: str, body: bytes, metadata: Mapping[str, str] = ..., *, expected: str | None = None) -> object: ...
    def put_from(self, key: str, read: Callable[[int], bytes], metadata: Mapping[str, str]) -> None: ...
    def get(self, key: str, *, span: tuple[int, int] | None = None) -> tuple[bytes, ObjectInfo]: ...
    def head(self, key: str) -> ObjectInfo: ...
    def remove(self, key: str) -> object: ...
    def upload(
        self, path: str, key: str, metadata: Mapping[str, str] = ..., progress: Callable[[int], object] | None = None
    ) -> object: ...
    def download(self, key: str, path: str, progress: Callable[[int], object] | None = None) -> None: ...
    def list(self, prefix: str = "", start_after: str = "", most: int = 1000) -> list[ObjectInfo]: ...


K = TypeVar("K", bound=Keeper)
R = TypeVar("R")
T = TypeVar("T")  # the item type


class Items(Generic[K, T]):
    """Stores items by id. All calls are thread-safe.

    Each blocking call has a coroutine whose name ends in `_async`. Cancelling the coroutine's task
    aborts transfers, queries and syncs. A save or delete that has been sent may still take effect.
    """

    def __init__(self, open: Callable[[ExitStack], K], item_type: type[T] | None = None) -> None:
        _typed.check_item_type(item_type)
        self.item_type = item_type
        self._keeper = Lazy(open)
        weakref.finalize(self, self._keeper.close)

    def save(self, item: T, id: str = "", *, if_absent: bool = False, if_revision: str | None = None) -> str:
        """Stores an item, replacing any item with the same id, and returns the id.

        An item is a dict, a dataclass or an object with to_dict(), and has a
        `run_id` or `id` field. Bytes require the `id` argument. A dataclass's dates, times,
        decimals, paths and UUIDs are stored as strings, and its enums as their values.

        With `if_absent`, raises `ConflictError` if the id exists. With `if_revision`, raises
        `ConflictError` unless the item is unchanged since `get_with_revision`.
        """
        if if_revision is not None and (if_absent or not if_revision):
            raise InvalidArgumentError("pass either if_absent, or a revision from get_with_revision")
        id, body, metadata = self._pack(item, id)
        self._call(lambda keeper: keeper.put(id, body, metadata, expected="" if if_absent else if_revision))
        return id

    def get(self, id: str) -> T:
        """Returns the item as an `item_type`, or without one as an `Item` or bytes.

        Raises `NotFoundError` if the id does not exist, and `InvalidArgumentError` if the saved data
        does not fit `item_type`.
        """
        return self.get_with_revision(id)[0]

    def get_with_revision(self, id: str) -> tuple[T, str]:
        """Like `get`, but also returns an opaque token for the `if_revision` of `save`."""
        check_id(id)
        body, info = self._call(lambda keeper: keeper.get(id))
        return self._unpack(id, body, info), info["revision"]

    def update(self, id: str, change: Callable[[T], T]) -> T:
        """Replaces an item with `change(item)` atomically, and returns the new item.

        Calls `change` again whenever another writer was faster, and raises `ConflictError` after
        100 attempts. Raises `NotFoundError` if the id does not exist.
        """
        for attempt in range(_MOST_UPDATES):
            item, revision = self.get_with_revision(id)
            item = change(item)
            try:
                self.save(item, id, if_revision=revision)
                return item
            except ConflictError:
                time.sleep(random.uniform(0, min(0.005 * 2**attempt, _LONGEST_BACKOFF)))
        raise ConflictError(f"other writers have changed '{id}' during each of {_MOST_UPDATES} attempts")

    def reader(self, id: str) -> Reader:
        """Opens an object of any size as a seekable binary file. Raises `NotFoundError`."""
        check_id(id)
        opened = self._call(lambda keeper: keeper.head(id))

        def fetch(offset: int, size: int) -> bytes:
            try:
                body, info = self._call(lambda keeper: keeper.get(id, span=(offset, size)))
            except InvalidArgumentError as error:  # The object has become shorter.
                raise replaced(id) from error
            if info["revision"] != opened["revision"]:
                raise replaced(id)
            return body

        return Reader(id, opened["size"], fetch)

    def writer(self, id: str) -> Writer:
        """Returns a binary file that streams an object of any size to the store. Performs no I/O.

        Use the file in a `with` block, whose normal end stores the object.
        """
        check_id(id)
        return Writer(id, lambda first, read: self._keeper().put_from(id, read, _marks_of(first)))

    def save_file(
        self, path: str | os.PathLike[str], id: str, progress: Callable[[int], object] | None = None
    ) -> str:
        """Stores the contents of a file of any size, and returns the id.

        `progress` is called periodically with the number of bytes transferred. An exception from
        `progress` aborts the upload, and nothing is stored.
        """
        check_id(id)
        with open(path, "rb") as file:
            metadata = _marks_of(file.read(1))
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

    def list_ids(self, prefix: str | StoreQuery | None = "") -> list[str]:
        """Returns the sorted ids that start with `prefix`, or the ids of a query's items in its order."""
        if prefix is not None and not isinstance(prefix, str):
            return [match.id for match in self._select(prefix)]
        start = prefix or ""
        keys = self._call(lambda keeper: all_keys(keeper.list, start))
        return [key for key in keys if not key.startswith(OWN_IDS)]

    def query(self, query: StoreQuery) -> list[T]:
        """Returns the matching items. Raw bytes never match.

        There is no index: a query reads every item below `query.prefix`, 16 at a time.
        """
        return [match.item for match in self._select(query)]

    def count(self, query: str | StoreQuery | None = None) -> int:
        """Counts the items of a query. A prefix, or no argument, counts ids and reads no item."""
        return len(self.list_ids(query))

    def get_latest(self, query: str | StoreQuery | None = None) -> T | None:
        """Returns the first item of a query, which by default is the newest, or None.

        A string selects the items with that `data_asset`.
        """
        if query is None or isinstance(query, str):
            query = StoreQuery(data_asset=query)
        _query.check_query(query)
        return next(iter(self.query(dataclasses.replace(query, limit=1))), None)

    def get_history(self, data_asset: str, limit: int = 10) -> list[T]:
        """Returns the newest items with this `data_asset`."""
        return self.query(StoreQuery(data_asset=data_asset, limit=limit))

    def get_failures(self, data_asset: str | None = None, limit: int = 100) -> list[T]:
        """Returns the newest items whose `status` is "failure"."""
        return self.query(StoreQuery(data_asset=data_asset, status="failure", limit=limit))

    def initialize(self) -> None:
        """Opens the store now, instead of on first use."""
        self._keeper()

    def close(self) -> None:
        """Releases connections and files. A later call reopens the store."""
        self._keeper.close()

    save_async = awaitable(save)
    get_async = awaitable(get)
    get_with_revision_async = awaitable(get_with_revision)
    update_async = awaitable(update)
    reader_async = awaitable(reader)
    save_file_async = awaitable(save_file)
    get_file_async = awaitable(get_file)
    exists_async = awaitable(exists)
    delete_async = awaitable(delete)
    list_ids_async = awaitable(list_ids)
    query_async = awaitable(query)
    count_async = awaitable(count)
    get_latest_async = awaitable(get_latest)
    get_history_async = awaitable(get_history)
    get_failures_async = awaitable(get_failures)

    async def start(self) -> None:
        """Like `initialize`, but does not block the event loop."""
        await self._keeper.awaited()

    async def stop(self) -> object:
        """Like `close`, but does not block the event loop."""
        await in_background(self.close)
        return None

    def __reduce__(self) -> NoReturn:
        raise TypeError("a store cannot be pickled: open it separately in each process")

    def __enter__(self) -> Self:
        self.initialize()
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.stop()

    def _pack(self, item: T, id: str) -> tuple[str, bytes, Mapping[str, str]]:
        if self.item_type and not isinstance(item, self.item_type):
            raise InvalidArgumentError(f"this store holds {self.item_type.__name__}, not {type(item).__name__}")
        return pack(item, id)

    def _unpack(self, id: str, body: bytes, info: ObjectInfo) -> T:
        return self._restore(id, body if self.item_type is bytes else unpack(id, body, info["metadata"]))

    def _restore(self, id: str, saved: Any) -> T:
        item: T = _typed.restore(self.item_type, id, saved) if self.item_type else saved
        return item

    def _select(self, query: StoreQuery) -> list[_query.Match]:
        _query.check_query(query)
        _query.check_fields(query, self.item_type)
        found = (each for each in self._candidates(query.prefix) if _query.matches(query, each))
        return _query.select(query, (_query.match_of(query, each, self._restore(each.id, each.data)) for each in found))

    def _candidates(self, prefix: str) -> Iterator[_query.Candidate]:
        """Yields the items below `prefix`. Holds one page of the listing, and 16 bodies."""
        keeper = self._keeper()

        def read(listed: ObjectInfo) -> _query.Candidate | None:
            id = listed["key"]
            try:
                if listed["size"] > _LARGE:
                    start, info = keeper.get(id, span=(0, 1))
                    if not _may_be_item(start, info["metadata"]):
                        return None
                body, info = keeper.get(id)
            except NotFoundError:
                return None  # deleted since the listing
            data = unpack(id, body, info["metadata"])
            return None if isinstance(data, bytes) else _query.Candidate(id, data, info["written"], info["revision"])

        with ThreadPoolExecutor(_READS_AT_ONCE, "godwit-query") as pool:
            for page in _pages(keeper.list, prefix):
                page = [listed for listed in page if not listed["key"].startswith(OWN_IDS)]
                for first in range(0, len(page), _READS_AT_ONCE):
                    Cancellation.check()
                    yield from filter(None, pool.map(read, page[first : first + _READS_AT_ONCE]))

    def _call(self, call: Callable[[K], R]) -> R:
        """Runs an item operation. Subclasses override this method to change Ctrl-C handling."""
        return self._ask(call)

    def _ask(self, call: Callable[[K], R]) -> R:
        keeper = self._keeper()
        return interruptible(lambda: call(keeper))


def _pages(list_some: Callable[[str, str, int], list[ObjectInfo]], prefix: str) -> Iterator[list[ObjectInfo]]:
    page = list_some(prefix, "", _PAGE)
    yield page
    while len(page) == _PAGE:
        page = list_some(prefix, page[-1]["key"], _PAGE)
        yield page


def all_keys(list_some: Callable[[str, str, int], list[ObjectInfo]], prefix: str = "") -> list[str]:
    return [info["key"] for page in _pages(list_some, prefix) for info in page]
