"""How a target follows the primary: from cut to cut, or by pushes.

Each step is atomic, and does nothing unless its precondition holds.
"""
from .rows import UNKNOWN, Cut, Store, assign, object_of


class Replication:
    def __init__(self, names):
        self.stores = {name: Store(name) for name in names}
        self.epoch, self.primary = 1, self.stores[names[0]]
        self.primary.open_epoch = self.epoch
        self.unmerged = []  # the stores that the takeover has yet to read

    def targets(self):
        return [store for store in self.stores.values() if store is not self.primary]

    def covers(self, timeline, write):
        return write in timeline

    def record(self, store):
        store.recorded, store.recorded_holes = store.timeline, store.holes()

    def replace(self, store, key, new):
        """Changes the object under the key's own name."""
        old = store.objects.get(key)
        if old and not old.epoch:
            self.keep_external(store, old)
        assign(store.objects, key, new)

    def keep_external(self, store, found):
        store.aside.add(found)

    # Opening a cut.

    def open(self, store):
        if store.cut or store.unapplied or not self.is_taken_over():
            return
        primary = self.primary
        if store.open_epoch:
            self.close_record(store)
        self.replay_revocation(store)
        self.set_strays_aside(store, primary.timeline)
        rows = {key: primary.rows.get(key) for key in primary.rows | store.rows | store.objects
                if self.differs(store, key)}
        missing = {key for key, row in rows.items() if object_of(row)}
        store.cut = Cut(primary.timeline, primary.horizon, primary.is_revoked, rows, missing, set())

    def is_taken_over(self):
        return not self.unmerged

    def close_record(self, store):
        store.open_epoch = None

    def replay_revocation(self, store):
        self.primary.is_revoked |= store.is_revoked

    def set_strays_aside(self, store, timeline):
        """Sets aside the objects that belong to no complete cut, unless `timeline` covers them."""
        for objects in (store.objects, store.staged):
            for key, found in list(objects.items()):
                if found is not store.rows.get(key) and not self.covers(timeline, found):
                    store.aside.add(objects.pop(key))

    def differs(self, store, key):
        own, new = store.rows.get(key), self.primary.rows.get(key)
        if self.must_compare_all(store):
            return own is not new or not new
        return new and not self.covers(store.timeline, new) or own and self.is_diverged(own)

    def is_diverged(self, row):
        return not self.covers(self.primary.timeline, row)

    def must_compare_all(self, store):
        primary = self.primary
        return not (primary.horizon <= store.timeline and store.horizon <= primary.timeline)

    # Copying.

    def keep_for_cuts(self, key):
        """Is called before the primary replaces an object."""
        old = self.primary.objects.get(key)
        for store in self.targets():
            if old and store.cut and store.cut.rows.get(key) is old:
                store.cut.kept.add(old)

    def void(self, store):
        """The primary restarts, or has no room for a replaced object."""
        store.cut = None

    def fetch(self, store, key):
        row = store.cut.rows[key]
        store.cut.missing.remove(key)
        if row is store.objects.get(key) or row is store.staged.get(key):
            return
        if row is not self.primary.objects.get(key) and row not in store.cut.kept:
            self.miss_body(store, key)
        elif self.is_new_key(store, row):
            self.replace(store, key, row)
        else:
            store.staged[key] = row

    def miss_body(self, store, key):
        """Leaves a hole, because the primary has one, or another tool has replaced the object."""

    def is_new_key(self, store, row):
        is_restored = self.covers(store.recorded, row) or self.covers(store.timeline, row)
        return not object_of(store.rows.get(row.key)) and not is_restored

    def copy_ahead(self, store):
        for key, row in self.primary.objects.items():
            if (store.cut and row.epoch and not self.covers(store.cut.timeline, row)
                    and key not in store.objects and self.is_new_key(store, row)):
                store.objects[key] = row

    def free_space(self, store):
        """Applies the deletes of the open cut early."""
        for key, row in store.cut.rows.items() if store.cut else ():
            if not object_of(row) and key in store.objects:
                self.set_diverged_aside(store)
                self.record_inconsistency(store, key)
                self.replace(store, key, None)

    def record_inconsistency(self, store, key):
        store.is_inconsistent, store.rows[key] = True, UNKNOWN

    def fill_holes(self, store):
        for key, row in store.holes().items():
            if not store.unapplied and any(row in peer.held() for peer in self.stores.values()):
                self.replace(store, key, row)

    # The commit point.

    def seal(self, store):
        cut = store.cut
        if not cut or not self.has_arrived(cut):
            return
        self.set_diverged_aside(store)
        for key, row in cut.rows.items():
            assign(store.rows, key, row)
            if object_of(row) is not store.objects.get(key):
                store.unapplied[key] = row if row is store.staged.get(key) else None
        self.advance(store, cut)
        if self.must_record(store):
            self.record(store)
        store.cut, store.is_inconsistent = None, False

    def has_arrived(self, cut):
        return not cut.missing

    def set_diverged_aside(self, store):
        for key, found in store.objects.items():
            if found is store.rows.get(key) and (self.is_diverged(found)
                                                 or self.has_diverged_lock(store, found)):
                store.aside.add(found)

    def has_diverged_lock(self, store, row):
        lock = store.lock_of(row)
        return lock and self.is_diverged(lock)

    def advance(self, store, cut):
        store.timeline = cut.timeline
        store.horizon = cut.horizon | (store.horizon & cut.timeline)
        store.is_revoked |= cut.is_revoked

    def must_record(self, store):
        return store.unapplied or store.is_inconsistent or store.holes() != store.recorded_holes

    def apply(self, store):
        """Applies one delete or overwrite of the cut record."""
        if store.unapplied:
            key = min(store.unapplied)
            if key in store.objects and self.must_retain(store):
                store.retained.add(store.objects[key])
            self.replace(store, key, store.unapplied.pop(key))
            store.staged.pop(key, None)

    def must_retain(self, store):
        return bool(store.holes())

    def finish(self, store):
        while store.unapplied:
            self.apply(store)

    # Pushes.

    def open_record(self, store):
        self.set_strays_aside(store, frozenset())
        self.record(store)
        store.open_epoch = self.epoch

    def push(self, store, write):
        """Delivers a write of this epoch, which stands for the older writes of its key too."""
        if store.cut or store.unapplied or store.is_inconsistent or write in store.timeline:
            return
        writes = {write, *(older for older in write.past if older.key == write.key)}
        if self.may_apply(write, store.timeline | writes):
            if not store.open_epoch:
                self.open_record(store)
            self.store_write(store, write, writes)

    def may_apply(self, write, timeline):
        return write.needs <= timeline

    def store_write(self, store, write, covered):
        self.replace(store, write.key, object_of(write))
        store.rows[write.key] = write
        store.timeline |= covered
        if store.open_epoch:
            self.record(store)  # An open-ended record covers the write without being rewritten.

    # Tombstones.

    def collect(self, store):
        for key, row in list(store.rows.items()):
            if not row.body and all(row in peer.timeline for peer in self.stores.values()):
                del store.rows[key]
                self.raise_horizon(store, row)

    def raise_horizon(self, store, tombstone):
        store.horizon |= {tombstone}
