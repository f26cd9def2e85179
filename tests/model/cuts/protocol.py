"""What a primary does: writes, commits, the takeover and replay."""
import itertools

from .replication import Replication
from .rows import EXTERNAL, NO_KEY, VERSIONED, Key, Write, in_order


class Group(Replication):
    def __init__(self, names, is_async):
        super().__init__(names)
        self.is_async, self.clock = is_async, itertools.count(1)
        self.in_sync = self.targets()
        self.pending = set()  # the writes that wait for a target
        self.committed = set()  # the writes that the in-sync targets must hold between them
        self.log = []

    # Writes.

    def write(self, key, body=None):
        primary = self.primary
        concurrent = {write for write in self.pending if write.key.name != key.name}
        write = Write(key, next(self.clock), self.epoch, primary.name, primary.timeline,
                      primary.timeline - concurrent, body)
        self.log.append(write)
        if not self.is_async:
            self.pending.add(write)
        self.keep_for_cuts(key)
        self.store_write(primary, write, {write})
        return write

    def put(self, key):
        current = self.primary.objects.get(key)
        if key == VERSIONED and current:
            self.write(Key(key.name, "history", current.body.number), current.body)
        write = self.write(key, body=Write(key))
        write.body = write
        return write

    def lock(self, version):
        self.pending.add(self.put(Key(VERSIONED.name, "lock", version.body.number)))

    def delete_version(self, version):
        self.pending.add(self.write(version.key))

    def revoke(self, store):
        """Revokes the access key. The change overtakes the cuts of `store`."""
        self.primary.is_revoked = store.is_revoked = True

    def scan(self):
        found = self.primary.objects.get(EXTERNAL)
        if found and not found.epoch:
            self.write(EXTERNAL, self.primary.objects.pop(EXTERNAL))

    # Commits and standings. See ../members for the compare-and-swaps.

    def confirmed_by(self, store):
        return store.recorded

    def commit(self):
        """Returns the writes that the primary acknowledges now."""
        done = {write for write in self.pending if not self.in_sync
                or any(write in self.confirmed_by(store) for store in self.in_sync)}
        self.pending -= done
        self.committed |= done
        return done

    def has_commits(self, store):
        return (self.committed <= store.recorded <= store.timeline <= self.primary.timeline
                and store.is_revoked == self.primary.is_revoked)

    def drop(self, store):
        others = [other for other in self.in_sync if other is not store]
        if all(map(self.has_commits, others)):
            self.in_sync = others

    def join(self, store):
        if store.open_epoch in (None, self.epoch) and store not in self.in_sync:
            self.record(store)
            if self.has_commits(store) and not self.unmerged:
                self.in_sync.append(store)

    # Promotion.

    def lose_catalog(self, store):
        """Builds a new catalog from the cut record and the stamps."""
        self.finish(store)
        store.rows = store.recorded_holes | {
            key: found for key, found in store.objects.items()
            if self.covers(store.recorded, found) or found.epoch == store.open_epoch}
        lost_tombstones = Write(NO_KEY, next(self.clock))
        store.timeline = store.recorded | {lost_tombstones}
        store.horizon = frozenset([lost_tombstones])

    def promote(self, store, sources):
        """Begins an epoch. The new primary serves once it has merged `sources`."""
        for each in self.stores.values():
            self.void(each)
        self.epoch, self.primary, self.unmerged = self.epoch + 1, store, sources
        self.land(store)
        self.in_sync, self.pending, self.committed = [], set(), set(store.timeline)

    def land(self, store):
        self.finish(store)
        self.open_record(store)

    def take_over(self):
        """Merges the complete cuts and the pushes of the other in-sync stores."""
        primary = self.primary
        while self.unmerged:
            source = self.unmerged.pop()
            self.finish(source)
            for key, row in source.rows.items():
                if not self.covers(primary.timeline, row):
                    if row.body and row not in source.held() and key in primary.objects:
                        primary.retained.add(primary.objects[key])
                    primary.rows[key] = row
                    self.replace(primary, key, row if row in source.held() else None)
            primary.timeline |= source.timeline
            primary.horizon |= source.horizon
            primary.is_revoked |= source.is_revoked
            self.record(primary)
            self.committed = set(primary.timeline)

    # Replay.

    def restore(self, store):
        """Writes the store's set-aside puts again, oldest first."""
        for put in in_order({self.put_of(found) for found in store.aside}):
            key = Key(put.key.name)
            if put.key.kind != "lock" and self.is_diverged(put) and self.may_replay(put, key):
                self.put(key).source = put.body

    def put_of(self, found):
        return found.body

    def may_replay(self, put, key):
        row = self.primary.rows.get(key)
        if not row:
            return self.primary.horizon <= put.past
        return self.covers(put.past, row) or self.is_earlier_replay(put, row)

    def is_earlier_replay(self, put, row):
        return row.source in put.past
