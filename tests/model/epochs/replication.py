"""How rows travel between stores, and how a primary judges the rows of a former primary."""
import itertools
import math

from .rows import BUCKET, CURRENT, Row, Stamp, Store, history_row, is_of_key, lock_row


class Unavailable(Exception):
    """The step has failed. The rows that it has written remain."""


def every_row(_name):
    return True


class Replication:
    """The stores of a group, and the group's state in the coordinator."""

    def __init__(self, names):
        self.stores = {name: Store(name) for name in names}
        self.epoch, self.primary = 1, self.stores[names[0]]
        self.diverged = set()  # former primaries
        self.caught_up = set(self.targets())  # stores whose whole feed the primary has applied
        self.clock = itertools.count(1)
        self.begin_step(names, math.inf)

    def begin_step(self, reachable, limit):
        """Lets the step change `limit` rows. With a negative limit, newer rows travel first."""
        self.reachable = [self.stores[name] for name in reachable
                          if self.stores.get(name) in self.targets()]
        self.budget, self.is_reversed = abs(limit), limit < 0

    def spend(self):
        if self.budget == 0:
            raise Unavailable
        self.budget -= 1

    def targets(self):
        return [store for store in self.stores.values() if store is not self.primary]

    # Failover.

    def may_promote(self, store):
        return store not in self.diverged

    def fail_over(self, successor):
        self.diverged.add(self.primary)
        self.epoch, self.primary, self.caught_up = self.epoch + 1, successor, set()

    def rejoin(self, store):
        """Makes a reachable store equal to the primary, and eligible for promotion."""
        self.catch_up(store)
        self.copy(self.primary, store)
        self.diverged.discard(store)

    # Writes and copies.

    def write(self, name, value):
        """Writes a row at the primary."""
        self.spend()
        old, stamp = self.primary[name], Stamp(self.epoch, next(self.clock))
        self.primary.rows[name] = Row(value, stamp, old.context | {stamp}, self.primary.name,
                                      old.stamp)

    def changes(self, source, store, wanted):
        """Returns the names of the rows of `source` that would change `store`, in any order."""
        names = [name for name, row in source.rows.items()
                 if wanted(name) and row.stamp > store[name].stamp]
        names.sort(key=lambda name: source[name].stamp, reverse=self.is_reversed)
        return self.history_first(names)

    def history_first(self, names):
        return sorted(names, key=lambda name: name == CURRENT)

    def copy(self, source, store, wanted=every_row):
        for name in self.changes(source, store, wanted):
            self.apply(source, store, name)

    def apply(self, source, store, name):
        self.spend()
        store.merge(name, source[name])

    def follow(self, source, target):
        """Copies in the background to a target."""
        if source not in self.diverged:
            self.copy(source, target)

    def commit(self, wanted):
        """Returns when a second store holds the wanted rows."""
        if not self.reachable:
            raise Unavailable
        self.copy(self.primary, self.reachable[0], wanted)

    # Takeover.

    def catch_up(self, store):
        self.inherit(every_row, also=[store])
        self.caught_up.add(store)

    def has_quorum(self):
        """Returns True if the primary hears from one of any two stores that made a commit."""
        return len(self.caught_up.union(self.reachable)) >= len(self.stores) - 2

    def inherit(self, wanted, also=()):
        """Takes the wanted rows from all reachable stores, and only then defeats the void rows."""
        if not self.has_quorum():
            raise Unavailable
        sources = [store for store in self.reachable
                   if store not in self.caught_up or store in also]
        sources.sort(key=lambda store: store in self.diverged)
        self.take(sources, lambda name: wanted(name) and not is_of_key(name))
        self.take(sources, lambda name: wanted(name) and is_of_key(name))

    def take(self, sources, wanted):
        void = []
        for source in sources:
            names = self.changes(source, self.primary, wanted)
            verdicts = [source in self.diverged and self.is_void(source, name) for name in names]
            for name, is_void in zip(names, verdicts):
                if is_void:
                    void.append(name)
                else:
                    self.apply(source, self.primary, name)
        for name in self.history_first(void):
            self.defeat(name)

    def defeat(self, name):
        self.write(name, self.primary[name].value)

    def is_void(self, source, name):
        """Judges a row of a diverged store that would change the primary's state."""
        if (self.is_in_old_bucket(source, name) or self.removes_locked_version(source, name)
                or self.restores_deleted_version(source, name)):
            return True
        if not self.is_tentative(source, name):
            return False
        if self.hides_missing_write(source, name) or self.is_copy_of_current(source, name):
            return False
        return self.is_overtaken(source, name) or self.is_uncommitted(source, name)

    def is_tentative(self, store, name):
        return store[name].author == store.name

    def hides_missing_write(self, source, name):
        """Returns True if a rollback of the row's key would also undo a missing write."""
        names = filter(is_of_key, source.rows) if is_of_key(name) else [name]
        return any(self.is_tentative(source, each) and source[each].stamp > self.primary[each].stamp
                   and not self.primary.holds(each, source[each].replaced) for each in names)

    def is_copy_of_current(self, source, name):
        """Such a copy is harmless, but its tombstone would lose the version to a later put."""
        current = self.primary[CURRENT].value
        return name.kind == "history" and bool(current) and source[name].value == current

    def is_overtaken(self, source, name):
        """Returns True if a later primary has evidently used the key without the row."""
        return is_of_key(name) and self.primary[CURRENT].stamp.epoch > source[name].stamp.epoch

    def is_uncommitted(self, source, name):
        """Returns True if no other store can have acknowledged the row."""
        others = set(self.targets()) - self.caught_up - {source}
        if others.issubset(self.reachable):
            return not any(store.holds(name, source[name].stamp) for store in others)
        self.guess(name)
        return False

    def guess(self, name):
        """Is called before a row is accepted only because a store does not respond."""
        if name == BUCKET:
            raise Unavailable

    def is_in_old_bucket(self, source, name):
        row, bucket = source[name], self.primary[BUCKET]
        return is_of_key(name) and bool(row.value) and bucket.stamp.epoch > row.stamp.epoch

    def restores_deleted_version(self, source, name):
        if name != CURRENT or not source[name].value:
            return False
        copy = self.primary[history_row(source[name].value.id)]
        return not copy.value and copy.stamp.epoch > source[name].stamp.epoch

    def removes_locked_version(self, source, name):
        version = self.primary[name].value if name.kind in ("current", "history") else None
        if not version or version in source.versions():
            return False
        lock = self.primary[lock_row(version.id)]
        return bool(lock.value) and lock.stamp.epoch > source[name].stamp.epoch
