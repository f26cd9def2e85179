"""Says whether the history of one key fits stores that all take writes.

A write replaces what its own store knows of when it begins, and nothing else: what another store has
taken meanwhile stays beside it. Times alone tell enough of that:

  replaces      the write was acknowledged, and began when its store had had the value for sure
  may_replace   it ended when its store could have heard of the value: not while either of the two
                stores was paused, for then they exchange nothing

So a value that was replaced must not be seen any more at that store, nor at any store that has
everything. And each acknowledged value is there in the end, or kept as the loser of a conflict, or
something may have replaced it that is there, is kept, or was a removal.
"""
import math
from dataclasses import dataclass

from checker import Violation, judge_origin


@dataclass(frozen=True)
class Excuses:
    """What faults did."""
    pauses: tuple = ()             # (store, begin, end) each
    emptied: float = -math.inf     # a store was, and with it the losers that it kept
    # The data_dir was: a removal that a store lacked may be undone, and what that store has returns.
    restored: float = -math.inf


def check(history, kept=(), excuses=Excuses()):
    """The violations in the operations of one key. `kept`: values that are losers of conflicts."""
    return [each for each in _Judge(history, kept, excuses).judge() if each]


class _Judge:
    def __init__(self, history, kept, excuses):
        self.excuses = excuses
        self.reads = [each for each in history if each.kind == "read"]
        self.changes = [each for each in history if each.kind != "read" and each.outcome != "refused"]
        self.removals = [each for each in self.changes if each.kind == "remove"]
        self.puts = {each.value: each for each in history if each.kind == "put"}
        self.kept = {*kept}
        self.seen = {}  # when it was sure that a store has a value, because it has shown it
        for read in self.reads:
            if read.value and read.store:
                place = read.value, read.store
                self.seen[place] = min(read.end, self.seen.get(place, math.inf))

    def judge(self):
        for read in self.reads:
            if read.value is None:
                yield self.judge_nothing(read)
            else:
                yield self.judge_value(read) or (self.judge_losses(read) if read.final else None)

    def judge_value(self, read):
        put = self.puts.get(read.value)
        impossible = judge_origin(read, put)
        if impossible:
            return impossible
        for change in self.changes:
            is_known = (change.store == read.store or read.final) and change.end < read.begin
            is_asked_for = read.at_least is not None and change.value == read.at_least
            if (is_known or is_asked_for) and self.replaces(change, put):
                return Violation(f"stale: a {change.kind} has replaced it", read, change)
        return None

    def judge_nothing(self, read):
        """What the store had, a removal must have taken away."""
        for put in self.puts.values():
            had = self.is_due(put, read) if read.final else self.had(put, read.store) < read.begin
            if had and not self.is_explained(put, read, self.removals):
                return Violation("lost: nothing is there, and nobody has removed it", read, put)
        return None

    def judge_losses(self, read):
        """What all stores together had, is there, or is kept, or was replaced."""
        last = [each for each in self.changes if each.kind == "remove" or each.outcome == "unknown"
                or each.value == read.value or each.value in self.kept]
        for put in self.puts.values():
            is_there = put.value == read.value or put.value in self.kept
            if self.is_due(put, read) and not is_there and not self.is_explained(put, read, last):
                return Violation("lost: neither there nor kept, and nothing has replaced it", read, put)
        return None

    def is_due(self, put, read):
        return put.outcome == "done" and self.excuses.emptied < put.begin and put.end < read.begin

    def is_explained(self, put, read, changes):
        return any(each.begin < read.end and self.may_replace(each, put) for each in changes)

    def replaces(self, change, put):
        is_undone = any(change.begin <= each.begin < self.excuses.restored for each in self.removals)
        known = min(self.seen.get((put.value, change.store), math.inf),
                    # Also where nobody knows whether it took effect: the next write waits for that.
                    put.end if put.store in (None, change.store) else math.inf)
        return change is not put and change.outcome == "done" and not is_undone and known < change.begin

    def may_replace(self, change, put):
        return change is not put and change.end > self.heard(put, change.store)

    def had(self, put, store):
        """Since when the store had it for sure."""
        is_own = put.outcome == "done" and put.store in (None, store)
        return min(put.end if is_own else math.inf, self.seen.get((put.value, store), math.inf))

    def heard(self, put, store):
        """Before this the store could not have it."""
        time = put.begin
        if put.store not in (None, store):
            for each in (put.store, store):
                time = max([time, *(end for paused, begin, end in self.excuses.pauses
                                    if paused == each and begin < time < end)])
        return time
