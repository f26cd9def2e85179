"""What a person should look at: conflicts, dead letters, and removals that are held back."""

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

ReviewAction = Literal["retry", "restore", "drop"]


class ReviewKind(Word):
    """Why a person should look at an object."""

    CONFLICT = "conflict"  # a version has lost against another one: "restore" or "drop" it
    DEAD_LETTER = "dead_letter"  # a store does not take a write: "retry" it
    REMOVAL = "removal"  # others have removed too much from a store: "restore" it, or "drop" it everywhere


@dataclass(frozen=True)
class ReviewItem:
    """An object that a person should look at."""

    id: str
    kind: ReviewKind
    key: str
    store: str  # where it is so; of a conflict the first one that keeps the version that has lost
    reason: str
    size: int  # in bytes, of the version that it is about
    region: str  # where that was written
    written: datetime
    since: datetime  # it is on the list
    tries: int  # of a dead letter
    next_try: datetime | None  # of one that is tried again by itself


def review(engine: _native.ReplicatedStore, kind: str | None, store: str) -> list[ReviewItem]:
    """All pages. Stores that do not answer are named in a warning."""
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
        _log.warning("conflicts may be missing: there is no answer from %s", ", ".join(sorted(skipped)))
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
        next_try=None if item["next_try"] is None else moment_of(item["next_try"]),
    )
