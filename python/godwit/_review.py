"""The review list: conflicts, failing copies and mass deletes that need an operator's decision."""

from __future__ import annotations

import logging
from dataclasses import dataclass
from datetime import datetime, timezone
from typing import TYPE_CHECKING, Literal

from ._words import Word

if TYPE_CHECKING:
    from . import _native

_log = logging.getLogger("godwit")
_PAGE = 1000

ReviewAction = Literal["retry", "restore", "drop", "overwrite"]


class ReviewKind(Word):
    """The reason an object needs review, which determines the available actions."""

    CONFLICT = "conflict"  # a version lost a conflict: "restore" or "drop"
    DEAD_LETTER = "dead_letter"  # a store keeps rejecting a write: "retry"
    REMOVAL = "removal"  # a mass external deletion is held: "restore", or "drop" everywhere
    SET_ASIDE = "set_aside"  # a failover undid a write: "restore", "overwrite" or "drop"
    NO_COPY = "no_copy"  # an unreadable folder, a symbolic link or the like: no action


@dataclass(frozen=True)
class ReviewItem:
    """An object that needs an operator's decision."""

    id: str
    kind: ReviewKind
    key: str
    store: str  # the affected store; for a conflict, the first store with the losing version
    reason: str
    size: int  # size of the affected version, in bytes
    region: str  # where the version was written
    written: datetime
    since: datetime  # when the item entered the list
    tries: int  # failed copy attempts so far, for DEAD_LETTER
    operation: str = ""  # for SET_ASIDE: "put", "delete" or "other"
    is_superseded: bool = False  # for SET_ASIDE: the key has changed, so "restore" would fail


def review(engine: _native.ReplicatedStore, kind: str | None, store: str) -> list[ReviewItem]:
    """Returns all pages of the review list. Logs a warning that names unreachable stores."""
    word = "" if kind is None else ReviewKind(kind).value
    items: list[ReviewItem] = []
    skipped: set[str] = set()
    while True:
        page = engine.review(word, store, items[-1].id if items else "", _PAGE)
        items += map(_item_of, page["items"])
        skipped.update(page["skipped"])
        if len(page["items"]) < _PAGE:
            break
    if skipped:
        _log.warning("conflicts may be missing: no response from %s", ", ".join(sorted(skipped)))
    return items


def moment_of(seconds: float) -> datetime:
    return datetime.fromtimestamp(seconds, timezone.utc)


def _item_of(item: _native.ReviewItem) -> ReviewItem:
    return ReviewItem(
        id=item["id"],
        kind=ReviewKind(item["kind"]),
        key=item["key"],
        store=item["store"],
        reason=item["reason"],
        size=item["size"],
        region=item["region"],
        written=moment_of(item["written"]),
        since=moment_of(item["since"]),
        tries=item["tries"],
        operation=item["operation"],
        is_superseded=item["is_superseded"],
    )
