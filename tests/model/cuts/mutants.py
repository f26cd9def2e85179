"""Planted mistakes. Each mutant breaks one rule of ../README.md, and its history must catch it."""
from typing import NamedTuple

from .history import ASYNC_2, ASYNC_3, SEMI_SYNC_2, SEMI_SYNC_3, Setup
from .protocol import Group
from .rows import UNKNOWN, object_of


class Mutant(NamedTuple):
    rule: str
    protocol: type
    setup: Setup
    history: str


MUTANTS = []


def breaks(rule, setup, history):
    """Registers a subclass of Group as a mutant."""
    def register(protocol):
        MUTANTS.append(Mutant(rule, protocol, setup, history))
        return protocol
    return register


@breaks("2", ASYNC_2, "put x, open b, fetch b x")
class OverwritesAtOnce(Group):
    def is_new_key(self, store, row):
        return True


@breaks("2", ASYNC_2, "delete x, force b, open a, fetch a x, recover a")
class RestoresInPlace(Group):
    def is_new_key(self, store, row):
        return not object_of(store.rows.get(row.key))


@breaks("3", ASYNC_2, "put y, open b, seal b")
class SealsEarly(Group):
    def has_arrived(self, cut):
        return True


@breaks("3", ASYNC_2, "delete x, cut b, recover b")
class DestroysBeforeRecord(Group):
    def must_record(self, store):
        return False


@breaks("3", ASYNC_2, "put v, lock, cut b, recover b")
class ConfirmsFromCatalog(Group):
    def confirmed_by(self, store):
        return store.timeline


@breaks("3", SEMI_SYNC_2, "put x, push b, drop b, delete x, put y, open b, fetch b y, recover b")
class LeavesRecordOpen(Group):
    def close_record(self, store):
        pass


@breaks("3", SEMI_SYNC_2, "put x, push b, recover b")
class TakesPushesWithClosedRecord(Group):
    def open_record(self, store):
        if store is self.primary:
            super().open_record(store)


@breaks("4", ASYNC_2, "put y, open b, put y")
class KeepsNothing(Group):
    def keep_for_cuts(self, key):
        pass


@breaks("5", ASYNC_2, "put y, open b, fetch b y, fail_over b")
class KeepsStrays(Group):
    def set_strays_aside(self, store, timeline):
        pass


@breaks("5", ASYNC_2, "put x, open b, fetch b x, seal b, fail_over b")
class PromotesUnfinishedCut(Group):
    def land(self, store):
        self.open_record(store)


@breaks("5", SEMI_SYNC_3, "put y, push c, fail_over b")
class SkipsTakeover(Group):
    def promote(self, store, sources):
        super().promote(store, [])


@breaks("6", SEMI_SYNC_3, "put y, push c, fail_over b, cut c")
class RewindsDuringTakeover(Group):
    def is_taken_over(self):
        return True


@breaks("6", ASYNC_2, "put y, fail_over b")
class RewindsOnlyPrimarysKeys(Group):
    def differs(self, store, key):
        return key in self.primary.rows and super().differs(store, key)


@breaks("6", ASYNC_2, "put y, fail_over b")
class RewindsWithoutReview(Group):
    def set_diverged_aside(self, store):
        pass


@breaks("6", ASYNC_2, "put y, fail_over b, cut a, force a")
class JoinsTimelines(Group):
    def advance(self, store, cut):
        super().advance(store, cut._replace(timeline=cut.timeline.union(store.timeline)))


@breaks("7", ASYNC_2, "put x, fail_over b, delete x, cut a, restore a")
class ReplaysIfAbsent(Group):
    def may_replay(self, put, key):
        return key not in self.primary.objects or super().may_replay(put, key)


@breaks("7", ASYNC_2, "put x, fail_over b, delete x, cut a, collect b, restore a")
class ForgetsCollection(Group):
    def raise_horizon(self, store, tombstone):
        pass


@breaks("7", ASYNC_2, "revoke a, force b")
class DropsRevocation(Group):
    def replay_revocation(self, store):
        pass


@breaks("8", ASYNC_2, "put v, lock, fail_over b")
class CommitsProtectionAlone(Group):
    def confirmed_by(self, store):
        return self.primary.timeline


@breaks("8", ASYNC_2, "put v, lock, fail_over b")
class LetsLockOvertake(Group):
    def lock(self, version):
        super().lock(version)
        for store in self.in_sync:
            self.store_write(store, self.log[-1], {self.log[-1]})


@breaks("9", ASYNC_2, "put y, delete x, open b, refuse b y")
class DestroysNextToHole(Group):
    def must_retain(self, store):
        return False


@breaks("9", ASYNC_2, "put y, open b, refuse b y, cut b, recover b")
class OmitsHolesFromRecord(Group):
    def record(self, store):
        store.recorded = store.timeline


@breaks("9", ASYNC_2, "delete x, open b, free_space b, fail_over b")
class PromotesFullStore(Group):
    def record_inconsistency(self, store, key):
        store.rows[key] = UNKNOWN


@breaks("9", ASYNC_3, "delete x, open b, free_space b, force c")
class KeepsRowOfEarlyDelete(Group):
    def record_inconsistency(self, store, key):
        store.is_inconsistent = True


@breaks("A", ASYNC_3, "put y, cut c, force b, cut a, force a, put x")
class CountsPerStore(Group):
    def covers(self, timeline, write):
        return write in timeline or any(
            each.author == write.author and each.epoch > write.epoch for each in timeline)


@breaks("B", SEMI_SYNC_2, "put x, put y, push b, drop b")
class CoversGaps(Group):
    def covers(self, timeline, write):
        return any(each.epoch == write.epoch and each.number >= write.number for each in timeline)


@breaks("B", SEMI_SYNC_2, "put x, put y, push b, drop b, open b, recover b")
class ClosesBelowGap(Group):
    def close_record(self, store):
        super().close_record(store)
        store.recorded = frozenset(each for each in store.timeline if each.past <= store.timeline)


@breaks("C", SEMI_SYNC_3, "put y, push c, delete x, push b, force b")
class AppliesAnyPush(Group):
    def may_apply(self, write, timeline):
        return True


@breaks("D", SEMI_SYNC_2, "open b, put y, copy_ahead b, seal b, put x, push b, recover b")
class OpensRecordOverStrays(Group):
    def open_record(self, store):
        if store is self.primary:
            super().open_record(store)
        self.record(store)
        store.open_epoch = self.epoch


@breaks("E", ASYNC_2, "open b, revoke b, seal b, fail_over b")
class RewindsAccessKey(Group):
    def advance(self, store, cut):
        super().advance(store, cut)
        store.is_revoked = cut.is_revoked


@breaks("F", ASYNC_3, "delete x, cut b, recover b")
class TrustsRecoveredPrimary(Group):
    def must_compare_all(self, store):
        return not store.horizon <= self.primary.timeline


@breaks("F", ASYNC_3, "delete x, cut b, recover b, force c")
class TrustsRecoveredTarget(Group):
    def must_compare_all(self, store):
        return not self.primary.horizon <= store.timeline


@breaks("F", ASYNC_3,
        "put x, force b, cut a, delete x, cut c, recover c, cut a, force a, restore a")
class LeavesHorizonBehind(Group):
    def advance(self, store, cut):
        super().advance(store, cut._replace(horizon=frozenset()))


@breaks("G", ASYNC_2, "put v, cut b, lock, force b, delete_version")
class DestroysLockedVersion(Group):
    def has_diverged_lock(self, store, row):
        return False


@breaks("H", ASYNC_2, "put v, cut b, put v, force b, cut a, restore a")
class ReplaysHistoryRow(Group):
    def put_of(self, found):
        return found


@breaks("H", ASYNC_2, "put v, put v, force b, cut a, restore a")
class BlocksOwnReplay(Group):
    def is_earlier_replay(self, put, row):
        return False


@breaks("I", ASYNC_2, "put e, open b, external a")
class VoidsOnExternalChange(Group):
    def miss_body(self, store, key):
        self.void(store)


@breaks("J", ASYNC_2, "put e, open b, external b")
class OverwritesExternalChange(Group):
    def keep_external(self, store, found):
        pass
