"""Checks the history of one key in a group in which every store accepts writes.

A write replaces only the values that its own store knows when the write begins. A concurrent write
to another store is a conflict. The checker derives two relations from the times of the operations:

  replaces      The write was acknowledged, and began when its store certainly had the value.
  may_replace   The write ended when its store could have received the value. Two stores exchange
                nothing while either store is paused.

A replaced value must not be read again from that store, or from a store that has caught up. In the
end, each acknowledged value must be current, be archived as the loser of a conflict, or may have
been replaced by a removal or by a value that is current or archived.
"""
import math
from dataclasses import dataclass

from chaos.checker import Violation, check_origin


@dataclass(frozen=True)
class Excuses:
    """Effects of faults that explain otherwise invalid histories."""
    pauses: tuple = ()             # A (store, begin, end) tuple for each pause.
    emptied: float = -math.inf     # When a store was emptied, and lost its conflict archive.
    # When the data_dir was restored. An earlier removal that some store lacked may be undone.
    restored: float = -math.inf


def check(history, kept=(), excuses=Excuses()):
    """Returns the violations in the history of one key. `kept` holds archived conflict losers."""
    return [each for each in _Checker(history, kept, excuses).run() if each]


class _Checker:
    def __init__(self, history, kept, excuses):
        self.excuses = excuses
        self.reads = [each for each in history if each.kind == "read"]
        self.changes = [each for each in history
                        if each.kind != "read" and each.outcome != "refused"]
        self.removals = [each for each in self.changes if each.kind == "remove"]
        self.puts = {each.value: each for each in history if each.kind == "put"}
        self.kept = {*kept}
        self.seen = {}  # By (value, store): when a read first proved that the store had the value.
        for read in self.reads:
            if read.value and read.store:
                place = read.value, read.store
                self.seen[place] = min(read.end, self.seen.get(place, math.inf))

    def run(self):
        for read in self.reads:
            if read.value is None:
                yield self.check_absence(read)
            else:
                yield self.check_value(read) or (self.check_losses(read) if read.final else None)

    def check_value(self, read):
        put = self.puts.get(read.value)
        impossible = check_origin(read, put)
        if impossible:
            return impossible
        for change in self.changes:
            is_known = (change.store == read.store or read.final) and change.end < read.begin
            is_asked_for = read.at_least is not None and change.value == read.at_least
            if (is_known or is_asked_for) and self.replaces(change, put):
                return Violation(f"stale: a {change.kind} had replaced the value", read, change)
        return None

    def check_absence(self, read):
        """Checks a read that found no object: a removal must explain each value of the store."""
        for put in self.puts.values():
            was_stored = (self.must_survive(put, read) if read.final
                          else self.held_since(put, read.store) < read.begin)
            if was_stored and not self.is_explained(put, read, self.removals):
                return Violation("lost: the object is absent but was not removed", read, put)
        return None

    def check_losses(self, read):
        """Checks that every acknowledged value is current, archived or replaced."""
        last = [each for each in self.changes if each.kind == "remove" or each.outcome == "unknown"
                or each.value == read.value or each.value in self.kept]
        for put in self.puts.values():
            survives = put.value == read.value or put.value in self.kept
            if (self.must_survive(put, read) and not survives
                    and not self.is_explained(put, read, last)):
                return Violation("lost: the value is not current, archived or replaced", read, put)
        return None

    def must_survive(self, put, read):
        return put.outcome == "done" and self.excuses.emptied < put.begin and put.end < read.begin

    def is_explained(self, put, read, changes):
        return any(each.begin < read.end and self.may_replace(each, put) for each in changes)

    def replaces(self, change, put):
        is_undone = any(change.begin <= each.begin < self.excuses.restored
                        for each in self.removals)
        known = min(self.seen.get((put.value, change.store), math.inf),
                    # The store that accepted the put knows the value when the put ends. This holds
                    # even if the outcome is unknown, because the store's next write waits to
                    # resolve it.
                    put.end if put.store in (None, change.store) else math.inf)
        return (change is not put and change.outcome == "done" and not is_undone
                and known < change.begin)

    def may_replace(self, change, put):
        return change is not put and change.end > self.earliest_arrival(put, change.store)

    def held_since(self, put, store):
        """Returns the time from which the store certainly had the value of `put`."""
        is_own = put.outcome == "done" and put.store in (None, store)
        return min(put.end if is_own else math.inf, self.seen.get((put.value, store), math.inf))

    def earliest_arrival(self, put, store):
        """Returns the earliest time at which the store could have had the value of `put`."""
        time = put.begin
        if put.store not in (None, store):
            for each in (put.store, store):
                time = max([time, *(end for paused, begin, end in self.excuses.pauses
                                    if paused == each and begin < time < end)])
        return time
