"""Says whether the stores keep what `keep_versions` promises, and no more.

An acknowledged put that is not current any more was replaced by a write that had seen it, or has lost
a conflict. So for `keep_versions` it is an older version in every store, or in the conflict archive of one.

Nobody outside knows when it was replaced, but two times enclose that moment:

  earliest  another change of its key had begun that could come after it
  latest    it was first found among the older versions

It must be there until earliest + keep_versions, and gone soon after latest + keep_versions. A clock that
was wrong meanwhile moves both by as much as it was wrong. One that was ahead does so to `latest` also
afterwards: times of versions never go back, so they stand still until the clock has caught up.
"""
import collections
import math
from dataclasses import dataclass


@dataclass(frozen=True)
class Snapshot:
    """What the stores held, some time after `begin` and before `end`, when all had everything."""
    begin: float
    end: float
    current: dict  # by key: its value
    older: dict    # by store: a set of (key, value)
    losers: set    # (key, value), of all conflict archives


class OlderVersions:
    """Remembers all rounds of a cluster: a version outlasts the round that has replaced it."""

    def __init__(self, keep):
        self.keep = keep                              # seconds
        self.changes = collections.defaultdict(list)  # by key: its puts and removals
        self.clock_steps = []                         # (begin, end, seconds) each
        self.losers_lost = -math.inf                  # when a store that may have kept some was emptied
        self.found = {}                               # by (key, value): `latest`
        self.current = {}                             # of the last snapshot
        self.losers = set()                           # all that were ever seen

    def add(self, history):
        """The operations of a round, by key."""
        for key, operations in history.items():
            known = {each.value for each in self.changes[key]} - {None}
            self.changes[key] += [each for each in operations if each.kind != "read" and each.value not in known]

    def observe(self, snapshot):
        """Before the questions below are asked of it."""
        self.losers |= snapshot.losers
        # A write that failed may have left a copy of what was still current. Its time begins anew.
        for each in self.current.items():
            self.found.pop(each, None)
        self.current = snapshot.current
        for each in set().union(*snapshot.older.values()):
            self.found.setdefault(each, snapshot.end)

    def due(self, snapshot):
        """(key, put) of all that must be among the older versions."""
        return [(key, put) for key, changes in self.changes.items() for put in changes
                if put.kind == "put" and put.outcome == "done" and put.value != snapshot.current.get(key)
                and (key, put.value) not in self.losers
                and snapshot.end < earliest(put, changes) + self.keep - self.clock_error(put.begin)]

    def lost(self, snapshot):
        """(key, what is wrong) each."""
        for key, put in self.due(snapshot):
            lacking = sorted(name for name, older in snapshot.older.items() if (key, put.value) not in older)
            may_have_lost = len(lacking) == len(snapshot.older) and put.begin < self.losers_lost
            if lacking and not may_have_lost:
                yield key, f"lost: {put.value} is no older version in {', '.join(lacking)}"

    def strange(self, snapshot):
        """As `lost`: older versions that were never the object of their key."""
        for key, value in sorted(set().union(*snapshot.older.values())):
            if not any(each.value == value and each.outcome != "refused" for each in self.changes[key]):
                yield key, f"strange: nobody has written the older version {value}, or it was refused"

    def overdue(self, snapshot, since):
        """As `lost`: older versions whose time was over at `since`."""
        for store, older in sorted(snapshot.older.items()):
            for key, value in sorted(older):
                if self.end_of(key, value) <= since:
                    yield key, f"overdue: {store} still keeps {value}"

    def end_of(self, key, value):
        begin = min((each.begin for each in self.changes[key] if each.value == value), default=-math.inf)
        found = self.found[key, value]
        ahead = sum(seconds for since, until, seconds in self.clock_steps
                    if seconds > 0 and since < found and begin < until + seconds)
        return found + self.keep + ahead

    def clock_error(self, since):
        return sum(abs(seconds) for _, until, seconds in self.clock_steps if since < until)


def earliest(put, changes):
    """Before this nothing has replaced it. A change without an answer may land at any later time."""
    later = [each.begin for each in changes if each is not put and each.outcome != "refused"
             and (each.outcome == "unknown" or each.end > put.begin)]
    return max(put.begin, min(later, default=math.inf))
