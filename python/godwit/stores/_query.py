"""Selects and orders items. Performs no I/O."""

from __future__ import annotations

import heapq
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, fields, is_dataclass
from datetime import datetime
from decimal import Decimal, InvalidOperation
from enum import Enum
from typing import Any, NamedTuple

from ..errors import InvalidArgumentError
from ._typed import as_json

_TIME_FIELD = "run_time"
_ISO_TIME = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:")


@dataclass
class StoreQuery:
    """Selects the items that meet all given conditions. By default, the newest item comes first.

    An item's time is its field `run_time`, or otherwise the time at which it was saved. A time
    without a zone is local time.
    """

    data_asset: str | None = None
    """Short for `where={"data_asset": ...}`."""
    start_time: datetime | None = None
    """The earliest time, inclusive."""
    end_time: datetime | None = None
    """The latest time, inclusive."""
    status: str | None = None
    """Short for `where={"status": ...}`."""
    tags: Mapping[str, str] | None = None
    """Entries that the item's field `tags` must contain."""
    limit: int | None = None
    offset: int = 0
    order_by: str = _TIME_FIELD
    """A field. Items without a value count as the smallest."""
    ascending: bool = False
    where: Mapping[str, Any] | None = None
    """Fields with the values that they must have."""
    prefix: str = ""
    """The start of the id. Only this condition reduces the number of items that are read."""


class Candidate(NamedTuple):
    """An item that a query has read."""

    id: str
    data: Mapping[str, Any]
    written: float  # Unix time
    revision: str


class Match(NamedTuple):
    order: tuple[Any, ...]
    id: str
    item: Any


def check_query(query: Any) -> None:
    if not isinstance(query, StoreQuery):
        raise InvalidArgumentError(f"a {type(query).__name__} is not a query: pass a godwit.StoreQuery")
    if query.offset < 0 or (query.limit or 0) < 0:
        raise InvalidArgumentError("a query's limit and offset must not be negative")


def check_fields(query: StoreQuery, item_type: type | None) -> None:
    """Rejects a condition on a field that no item of a dataclass can have."""
    if item_type is None or not is_dataclass(item_type) or hasattr(item_type, "to_dict"):
        return
    for name in (query.where or {}).keys() - {field.name for field in fields(item_type)}:
        raise InvalidArgumentError(f"{item_type.__name__} has no field '{name}'")


def matches(query: StoreQuery, candidate: Candidate) -> bool:
    data = candidate.data
    short = {"data_asset": query.data_asset, "status": query.status}
    wanted = [*(query.where or {}).items(), *((name, value) for name, value in short.items() if value is not None)]
    tags = data.get("tags")
    return (
        all(_is_equal(data.get(name), value) for name, value in wanted)
        and all(isinstance(tags, dict) and tags.get(name) == value for name, value in (query.tags or {}).items())
        and (query.start_time is None or _time_of(candidate) >= query.start_time.timestamp())
        and (query.end_time is None or _time_of(candidate) <= query.end_time.timestamp())
    )


def match_of(query: StoreQuery, candidate: Candidate, item: Any) -> Match:
    """Orders by the attribute of a typed `item`, so that decimals compare as numbers."""
    value = candidate.data.get(query.order_by)
    if query.order_by == _TIME_FIELD:
        value = _time_of(candidate)
    elif not isinstance(item, dict):
        value = getattr(item, query.order_by, value)
    order = (value is not None, _comparable(value), candidate.written, candidate.revision, candidate.id)
    return Match(order, candidate.id, item)


def select(query: StoreQuery, found: Iterable[Match]) -> list[Match]:
    """Returns the query's part of `found`, in order. Keeps only offset + limit items in memory."""
    is_ordered = False

    def order(match: Match) -> _Order:
        nonlocal is_ordered
        is_ordered |= match.order[0]
        return _Order(match.order, query.order_by)

    if query.limit is None:
        chosen = sorted(found, key=order, reverse=not query.ascending)
    else:
        first = heapq.nsmallest if query.ascending else heapq.nlargest
        chosen = first(query.offset + query.limit, found, key=order)
    if chosen and not is_ordered:
        raise InvalidArgumentError(f"no matching item has a field '{query.order_by}' to order by")
    return chosen[query.offset :]


@dataclass
class _Order:
    values: tuple[Any, ...]
    field: str

    def __lt__(self, other: _Order) -> bool:
        try:
            return self.values < other.values
        except TypeError as error:
            raise InvalidArgumentError(f"the items cannot be ordered by '{self.field}': {error}") from error


def _is_equal(saved: Any, wanted: Any) -> bool:
    if isinstance(wanted, Decimal):  # saved as text, in which 9.9 and 9.90 differ
        with suppress(InvalidOperation):
            return Decimal(str(saved)) == wanted
    with suppress(TypeError):  # JSON has the type already
        wanted = as_json(wanted)
    return bool(_comparable(saved) == _comparable(wanted))


def _comparable(value: Any) -> Any:
    """Turns times into Unix time, so that their zones do not matter, and enums into their values."""
    if isinstance(value, str) and _ISO_TIME.match(value):
        with suppress(ValueError):
            value = datetime.fromisoformat(value.replace("Z", "+00:00"))
    if isinstance(value, datetime):
        return value.timestamp()
    return value.value if isinstance(value, Enum) else value


def _time_of(candidate: Candidate) -> float:
    value = _comparable(candidate.data.get(_TIME_FIELD))
    return value if isinstance(value, (int, float)) else candidate.written
