"""Checks G3 over all keys together, and that nothing acknowledged is lost."""
from .rows import EXTERNAL, VERSIONED, in_order, object_of


class CheckFailed(Exception):
    pass


def expect(condition, message):
    if not condition:
        raise CheckFailed(message)


def state_of(timeline):
    """Returns the last write of each key."""
    return {write.key: write for write in in_order(timeline)}


class Checker:
    def __init__(self, group):
        self.group = group
        self.bodies, self.locked = set(), set()  # Some store must hold each of these.
        self.acknowledged = set()  # A forced failover keeps only the successor's pushes.
        self.pushed = {store: set() for store in group.stores.values()}
        self.is_revoked = False  # since the last forced failover
        self.refused = set()  # the rows that may be holes
        self.whole = {}  # by store, the objects of its last state without holes

    def written(self, write):
        state = state_of(write.past)
        old = state.get(write.key)
        was_moved = old and any(row.body is old.body for row in state.values() if row is not old)
        if old and not was_moved:
            self.bodies.discard(old.body)
        if write.body is write:
            self.bodies.add(write)
        if put := write.source:
            expect(put not in write.past, "a replay repeats a write that was never lost")
            expect(not old or old in put.past or old.source in put.past,
                   "a replay replaces a write that its author never saw")

    def restored(self, store, before):
        """Checks a restore that began at the timeline `before`."""
        for put in {found.body for found in store.aside} - before:
            row = self.group.primary.rows.get(put.key)
            if put.key == VERSIONED and row and row not in before:
                expect(row.source not in put.past, "a restore omits the newest version")

    def check(self):
        held = set()
        for store in self.group.stores.values():
            objects = store.held()
            held.update(found.body for found in objects)
            self.check_holes(store, objects)
        expect(self.bodies <= held, "a body is gone that no client has replaced")
        expect(self.locked <= held, "a locked version is gone")
        if not self.group.unmerged:
            self.check_primary(self.group.primary)

    def check_holes(self, store, held):
        holes = {row for key, row in store.holes().items() if key != EXTERNAL}
        expect(store.is_inconsistent or holes <= self.refused,
               "a store lacks an object that no store has refused")
        if store.open_epoch or store.is_inconsistent:
            self.whole[store] = set()
        elif holes:
            expect(self.whole[store] <= held, "the last state without holes is gone")
        else:
            self.whole[store] = {row for key, row in store.rows.items()
                                 if row.body and key != EXTERNAL}

    def check_primary(self, primary):
        timeline, holes = primary.timeline, primary.holes()
        expect(self.acknowledged <= timeline, "an acknowledged write is lost")
        expect(primary.is_revoked or not self.is_revoked, "a revoked key works")
        expect(all(write.needs <= timeline for write in timeline),
               "the primary has a write without an earlier one that it relies on")
        state, served = state_of(timeline), primary.objects | holes
        expect(all(served.get(key) is object_of(state.get(key))
                   for key in state | served if key != EXTERNAL),
               "the primary serves a state that never existed")

    def check_converged(self):
        primary = self.group.primary
        for store in self.group.targets():
            expect((store.objects, store.timeline, store.is_revoked)
                   == (primary.objects, primary.timeline, primary.is_revoked), "the stores differ")
