"""Planted mistakes. Each mutant breaks one rule of ../README.md, and its history must catch it."""
from typing import NamedTuple

from .history import ASYNC, SEMI_SYNC, Setup
from .protocol import Group, is_of_bucket
from .rows import BUCKET, CURRENT, is_of_key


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


@breaks("1", SEMI_SYNC, "put -, fail_over b, put c, read c")
class MergesTentativeRows(Group):
    def is_tentative(self, store, name):
        return False


@breaks("1", SEMI_SYNC, "put b, delete_last -, fail_over b, lock_last c, copy ca, fail_over c")
class CopiesFromDivergedStore(Group):
    def follow(self, source, target):
        self.copy(source, target)


@breaks("1", SEMI_SYNC, "put b, delete_last -, fail_over b, lock_last c, fail_over a")
class PromotesDivergedStore(Group):
    def may_promote(self, store):
        return store not in self.behind


@breaks("1", SEMI_SYNC, "put -, fail_over b, delete_bucket c, create_bucket a")
class IgnoresVoidRows(Group):
    def defeat(self, name):
        pass


@breaks("1", SEMI_SYNC, "put c, fail_over b, read a")
class VoidsWithoutAsking(Group):
    def is_uncommitted(self, source, name):
        return True


@breaks("1", SEMI_SYNC, "put b, delete -, fail_over b, put c, read c, read a")
class AcceptsOvertakenRows(Group):
    def is_overtaken(self, source, name):
        return False


@breaks("1", SEMI_SYNC, "delete_bucket -, fail_over b, put c, read a")
class AcceptsUndecidedBucketRecord(Group):
    def guess(self, name):
        pass


@breaks("1", SEMI_SYNC, "put b, put -, fail_over b, read ac 1, read a")
class VoidsCopyOfCurrentVersion(Group):
    def is_copy_of_current(self, source, name):
        return False


@breaks("1", SEMI_SYNC, "put b, delete_last -, fail_over b, lock_last c, read a")
class RemovesLockedVersion(Group):
    def removes_locked_version(self, source, name):
        return False


@breaks("1", SEMI_SYNC,
        "put b, copy c, delete_last -, fail_over b, put c 2, fail_over c, read a, read b")
class TrustsContestedRows(Group):
    def is_contested(self, name):
        return False


@breaks("2", ASYNC, "put -, fail_over b")
class VoidsAsyncWrites(Group):
    def is_tentative(self, store, name):
        return store[name].author == store.name


@breaks("2", SEMI_SYNC, "change_key b, change_key -, fail_over b, read ac 1, fail_over c")
class VoidsSuccessorOfMissingWrite(Group):
    def hides_missing_write(self, source, name):
        return False


@breaks("2", ASYNC, "put -, fail_over b, put c")
class DropsLosingVersion(Group):
    def keep_loser(self, source, store):
        pass


@breaks("2", ASYNC, "put -, fail_over b, put c, delete_last c")
class HidesAcceptedVersion(Group):
    def make_newest_current(self):
        pass


@breaks("2", ASYNC, "put -, copy b, delete -, copy b 2, fail_over b, lock_previous c")
class DeletesAcknowledgedMarker(Group):
    def failed_markers(self):
        return self.primary.leftovers()


@breaks("2", ASYNC, "put -, fail_over b, delete_bucket c, create_bucket c")
class AcceptsPutOfDeletedBucket(Group):
    def is_in_old_bucket(self, source, name):
        return False


@breaks("2", ASYNC, "delete_bucket - 1, fail_over b, put c, fail_over c")
class DatesBucketByLastWrite(Group):
    def epoch_of_bucket(self):
        return self.primary[BUCKET].stamp.epoch


@breaks("2", ASYNC, "put -, fail_over b, delete_bucket c, create_bucket c, put c")
class KeepsLoserInNewEpoch(Group):
    def epoch_of_kept(self, loser):
        return self.epoch


@breaks("2", ASYNC, "change_key -, force b")
class VoidsAfterForcedFailover(Group):
    def forced_stores(self, is_forced):
        return set()


@breaks("2", ASYNC, "change_key -, force b, rejoin c, fail_over c")
class ForgetsForcedFailover(Group):
    def forced_stores(self, is_forced):
        return set(self.diverged if is_forced else ())


@breaks("3", ASYNC, "change_key b, fail_over b, read c")
class CommitsProtectionAlone(Group):
    def commit_protection(self, wanted):
        pass


@breaks("3", ASYNC, "change_key -, fail_over b")
class OmitsBehindRecord(Group):
    def record_behind(self):
        pass


@breaks("3", ASYNC, "put -, copy b, delete_last c, fail_over b, put -")
class ServesWithoutQuorum(Group):
    def has_quorum(self):
        return True


@breaks("3", SEMI_SYNC, "put b, put b, delete_last -, fail_over b, delete_previous c, read a")
class RestoresDeletedVersion(Group):
    def restores_deleted_version(self, source, name):
        return False


@breaks("4", SEMI_SYNC, "put b, delete_last c, delete_last -")
class AppliesKeyBeforeHistory(Group):
    def history_first(self, names):
        return names


@breaks("4", SEMI_SYNC, "put b, delete b, delete_last b 2, read b, put b")
class KeepsLeftovers(Group):
    def remove_leftovers(self):
        pass


@breaks("4", SEMI_SYNC, "put -, read b, fail_over c")
class UsesUncommittedRows(Group):
    def await_commit(self, wanted):
        pass


@breaks("4", ASYNC, "put -, delete -, delete_last b, fail_over b")
class ForgetsDeletedMarker(Group):
    def failed_markers(self):
        return []

    def commit_protection(self, wanted):
        last = max(self.primary.rows, key=lambda name: self.primary[name].stamp)
        is_promoted = self.primary[CURRENT].stamp.time + 1 == self.primary[last].stamp.time
        if not (last.kind == "history" and is_promoted):
            self.commit(wanted)


@breaks("4", SEMI_SYNC, "delete_bucket b -3, fail_over b")
class WritesBucketRecordsTogether(Group):
    def write_in_order(self, *records):
        for name, value in records:
            self.write(name, value)
        self.commit(is_of_bucket)


@breaks("5", SEMI_SYNC, "delete_bucket b, put b")
class TrustsCachedBucket(Group):
    def check_incarnation(self, incarnation):
        pass
