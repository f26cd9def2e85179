"""Writes, cuts, and a store with its catalog. A timeline is a frozenset of writes."""
import dataclasses
from typing import NamedTuple


class Key(NamedTuple):
    name: str
    kind: str = "current"  # or "history" or "lock"
    version: int = 0


VERSIONED = Key("v")
EXTERNAL = Key("e")  # the key that other tools write
NO_KEY = Key("")


@dataclasses.dataclass(eq=False, repr=False)
class Write:
    """Stands for a write's ID, its row and its stamped object."""

    key: Key
    number: int = 0
    epoch: int = 0  # 0 for an object without a stamp
    author: str = ""
    past: frozenset = frozenset()  # the author's timeline before the write
    needs: frozenset = frozenset()  # the part of `past` on which a client may have relied
    body: "Write" = None  # the put that supplied the data; None in a tombstone
    source: "Write" = None  # the put that this write has replayed


UNKNOWN = Write(NO_KEY)  # No timeline covers this row, so every cut includes its key.


def object_of(row):
    return row if row and row.body else None


def in_order(writes):
    return sorted(writes, key=lambda write: write.number)


def assign(mapping, key, value):
    if value:
        mapping[key] = value
    else:
        mapping.pop(key, None)


class Cut(NamedTuple):
    timeline: frozenset
    horizon: frozenset
    is_revoked: bool
    rows: dict  # None for a key of which the primary has no row
    missing: set  # the keys that the target has not fetched yet
    kept: set  # the replaced objects that the primary keeps


class Store:
    def __init__(self, name):
        self.name = name
        # The catalog, which `recover` lacks.
        self.rows, self.timeline, self.cut = {}, frozenset(), None
        self.horizon = frozenset()  # the deletes whose tombstones may be gone
        # The objects in the store.
        self.objects, self.staged = {}, {}
        self.aside = set()  # the review list
        self.retained = set()  # replaced while the store had a hole
        self.is_revoked = False  # the state of the only access key
        # The cut record in the store.
        self.recorded, self.recorded_holes, self.unapplied = frozenset(), {}, {}
        self.open_epoch = None  # the epoch in which the recorded timeline is open-ended
        self.is_inconsistent = False

    def holes(self):
        objects = self.objects | self.unapplied
        return {key: row for key, row in self.rows.items()
                if row.body and objects.get(key) is not row}

    def held(self):
        return {*self.objects.values(), *self.staged.values(), *self.aside, *self.retained}

    def versions(self):
        """Returns the rows of the versions of VERSIONED, oldest first."""
        return in_order(row for key, row in self.rows.items()
                        if key.name == VERSIONED.name and key.kind != "lock" and row.body)

    def lock_of(self, row):
        return self.rows.get(Key(row.key.name, "lock", row.body.number))
