"""Checks that the stores keep older versions for `keep_versions` seconds, and no longer.

An acknowledged put that is no longer current was replaced or has lost a conflict. For
`keep_versions` seconds, its value must be an older version in every store, or be in the conflict
archive of one store. In a group without a primary, one store suffices for a version too.

The time of the replacement is not observable, but lies between two bounds:

  earliest  the start of the first change to the key that could be ordered after the put
  latest    the first snapshot that has the value among the older versions

The version must exist until earliest + keep_versions, and be deleted soon after latest +
keep_versions. A clock error moves both bounds by the size of the error. A clock that was ahead also
affects `latest` afterwards, because version times never decrease: they stand still until the clock
has caught up.
"""
import collections
import math
from dataclasses import dataclass


@dataclass(frozen=True)
class Snapshot:
    """The contents of the stores at some time between `begin` and `end`, with no replication lag.
    """
    begin: float
    end: float
    current: dict  # The value of each key.
    older: dict    # A set of (key, value) for each store.
    losers: set    # (key, value) from all conflict archives.


class OlderVersions:
    """Tracks all rounds of a cluster, because a version outlives the round that replaced it."""

    def __init__(self, keep):
        self.keep = keep                              # The retention period, in seconds.
        self.changes = collections.defaultdict(list)  # The puts and removals of each key.
        self.clock_steps = []                         # A list of (begin, end, seconds).
        self.losers_lost = -math.inf                  # When a conflict archive may have been lost.
        self.found = {}                               # When each (key, value) was first seen kept.
        self.current = {}                             # The values in the last snapshot.
        self.losers = set()                           # The conflict losers in all snapshots.

    def add(self, history):
        """Adds the operations of a round, given by key."""
        for key, operations in history.items():
            known = {each.value for each in self.changes[key]} - {None}
            self.changes[key] += [each for each in operations
                                  if each.kind != "read" and each.value not in known]

    def observe(self, snapshot):
        """Records a snapshot. Call this before passing the snapshot to the methods below."""
        self.losers |= snapshot.losers
        # A failed write may have saved a version of the value that stayed current. The retention
        # period restarts when that value is replaced.
        for each in self.current.items():
            self.found.pop(each, None)
        self.current = snapshot.current
        for each in set().union(*snapshot.older.values()):
            self.found.setdefault(each, snapshot.end)

    def due(self, snapshot):
        """Returns (key, put) for each value that must be among the older versions."""
        return [(key, put) for key, changes in self.changes.items() for put in changes
                if put.kind == "put" and put.outcome == "done"
                and put.value != snapshot.current.get(key) and (key, put.value) not in self.losers
                and snapshot.end < earliest(put, changes) + self.keep - self.clock_error(put.begin)]

    def lost(self, snapshot):
        """Yields (key, message) for each older version that is missing."""
        for key, put in self.due(snapshot):
            missing_from = sorted(name for name, older in snapshot.older.items()
                                  if (key, put.value) not in older)
            may_have_lost = (len(missing_from) == len(snapshot.older)
                             and put.begin < self.losers_lost)
            if missing_from and not may_have_lost:
                yield key, f"lost: version {put.value} is missing from {', '.join(missing_from)}"

    def unexpected(self, snapshot):
        """Yields (key, message) for each older version that was never a value of its key."""
        for key, value in sorted(set().union(*snapshot.older.values())):
            if not any(each.value == value and each.outcome != "refused"
                       for each in self.changes[key]):
                yield key, f"unexpected: the version {value} was never written, or was refused"

    def overdue(self, snapshot, since):
        """Yields (key, message) for each older version that had expired at the time `since`."""
        for store, older in sorted(snapshot.older.items()):
            for key, value in sorted(older):
                if self.expiry_time(key, value) <= since:
                    yield key, f"overdue: {store} still keeps {value}"

    def expiry_time(self, key, value):
        begin = min((each.begin for each in self.changes[key] if each.value == value),
                    default=-math.inf)
        found = self.found[key, value]
        ahead = sum(seconds for since, until, seconds in self.clock_steps
                    if seconds > 0 and since < found and begin < until + seconds)
        return found + self.keep + ahead

    def clock_error(self, since):
        return sum(abs(seconds) for _, until, seconds in self.clock_steps if since < until)


def earliest(put, changes):
    """Returns the earliest time at which `put` could have been replaced.

    A change with an unknown outcome may take effect at any later time.
    """
    later = [each.begin for each in changes if each is not put and each.outcome != "refused"
             and (each.outcome == "unknown" or each.end > put.begin)]
    return max(put.begin, min(later, default=math.inf))
