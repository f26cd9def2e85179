"""The rows of one versioned key, its bucket and one access key, and a store that holds them."""
from typing import NamedTuple


class Name(NamedTuple):
    kind: str
    id: int = 0  # of the version, for a history row or a lock record


ACCESS_KEY = Name("access key")
BUCKET = Name("bucket")  # its value is an Incarnation
VERSIONING = Name("versioning")  # its value is the Incarnation that the record was written for
CURRENT = Name("current")  # the key's own row; its value is a Version


def history_row(version_id):
    return Name("history", version_id)


def lock_row(version_id):
    return Name("lock", version_id)


def is_of_key(name):
    return name.kind in ("current", "history", "lock")


class Stamp(NamedTuple):
    """The ID of a write. Of two writes of a row, the greater stamp wins."""

    epoch: int = 0
    time: int = 0


class Incarnation(NamedTuple):
    id: int


class Version(NamedTuple):
    id: int  # IDs order by time
    is_marker: bool = False


class Row(NamedTuple):
    value: object = None  # None in a tombstone
    stamp: Stamp = Stamp()
    context: frozenset = frozenset([Stamp()])  # this write, and the writes that it has replaced
    author: str = ""
    replaced: Stamp = Stamp()  # the write that this write has overwritten


class Store:
    def __init__(self, name):
        self.name, self.rows = name, {}

    def __getitem__(self, name):
        return self.rows.get(name, NO_ROW)

    def holds(self, name, stamp):
        """Returns True if the store holds the write `stamp`, or a write that replaced it."""
        return stamp in self[name].context

    def has_state_of(self, other):
        return all(self[name].stamp >= row.stamp for name, row in other.rows.items())

    def merge(self, name, offer):
        """Merges a peer's row. For one primary at a time, catalog/rules.cc reduces to this."""
        winner = max(self[name], offer, key=lambda row: row.stamp)
        self.rows[name] = winner._replace(context=self[name].context | offer.context)

    def history(self):
        """Returns the older versions and the markers, newest first, without the current version."""
        entries = {row.value for name, row in self.rows.items() if name.kind == "history"}
        return sorted(entries - {None, self[CURRENT].value}, reverse=True)

    def leftovers(self):
        """Returns the markers above the current version."""
        current = self[CURRENT].value
        return [each for each in self.history() if current and each.is_marker and each > current]

    def versions(self):
        """Returns the versions and markers that readers see, the latest first."""
        current, leftovers = self[CURRENT].value, self.leftovers()
        return [current] * bool(current) + [each for each in self.history()
                                            if each not in leftovers]


NO_ROW = Row()
