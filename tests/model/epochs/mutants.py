"""Planted mistakes. Each mutant breaks one rule of ../README.md, and its history must catch it."""
from typing import NamedTuple

from .history import THREE_STORES, Setup
from .protocol import Group, is_of_bucket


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


@breaks("1", THREE_STORES, "delete -, fail_over b, put c, read c")
class MergesTentativeRows(Group):
    def is_tentative(self, store, name):
        return False


@breaks("1", THREE_STORES, "put b, delete_last -, fail_over b, lock_last c, copy ca, fail_over c")
class CopiesFromDivergedStore(Group):
    def follow(self, source, target):
        self.copy(source, target)


@breaks("1", THREE_STORES, "put b, delete_last -, fail_over b, lock_last c, fail_over a")
class PromotesDivergedStore(Group):
    def may_promote(self, store):
        return True


@breaks("1", THREE_STORES, "put -, fail_over b, delete_bucket c, create_bucket a")
class IgnoresVoidRows(Group):
    def defeat(self, name):
        pass


@breaks("1", THREE_STORES, "put c, fail_over b, read a")
class VoidsWithoutAsking(Group):
    def is_uncommitted(self, source, name):
        return True


@breaks("1", THREE_STORES, "put b, delete -, fail_over b, put c, read c, read a")
class AcceptsOvertakenRows(Group):
    def is_overtaken(self, source, name):
        return False


@breaks("1", THREE_STORES, "delete_bucket -, fail_over b, put c, read a")
class AcceptsUndecidedBucketRecord(Group):
    def guess(self, name):
        pass


@breaks("1", THREE_STORES, "put b, put -, fail_over b, read ac 1, read a")
class VoidsCopyOfCurrentVersion(Group):
    def is_copy_of_current(self, source, name):
        return False


@breaks("1", THREE_STORES, "put b, delete_last -, fail_over b, lock_last c, read a")
class RemovesLockedVersion(Group):
    def removes_locked_version(self, source, name):
        return False


@breaks("1", THREE_STORES,
        "put b, copy c, delete_last -, fail_over b, put c 2, fail_over c, read a, read b")
class TrustsContestedRows(Group):
    def is_contested(self, name):
        return False


@breaks("1", THREE_STORES, "change_key b, change_key -, fail_over b, read ac 1, fail_over c")
class VoidsSuccessorOfMissingWrite(Group):
    def hides_missing_write(self, source, name):
        return False


@breaks("2", THREE_STORES,
        "put b, delete c, put b, delete_last -, fail_over b, delete_previous c, read a")
class HidesAcceptedVersion(Group):
    def make_newest_current(self):
        pass


@breaks("2", THREE_STORES, "put -, fail_over b, delete_bucket c, create_bucket a")
class AcceptsPutOfDeletedBucket(Group):
    def is_in_old_bucket(self, source, name):
        return False


@breaks("3", THREE_STORES, "change_key c, fail_over b, read -")
class ServesWithoutQuorum(Group):
    def has_quorum(self):
        return True


@breaks("3", THREE_STORES, "put b, put b, delete_last -, fail_over b, delete_previous c, read a")
class RestoresDeletedVersion(Group):
    def restores_deleted_version(self, source, name):
        return False


@breaks("4", THREE_STORES, "put c, put c 2, put bc -1, fail_over b")
class AppliesKeyBeforeHistory(Group):
    def history_first(self, names):
        return names


@breaks("4", THREE_STORES, "put b, delete b, delete_last b 2, read b, put b")
class KeepsLeftovers(Group):
    def remove_leftovers(self):
        pass


@breaks("4", THREE_STORES, "put -, read b, fail_over c")
class UsesUncommittedRows(Group):
    def await_commit(self, wanted):
        pass


@breaks("4", THREE_STORES, "delete_bucket b -3, fail_over b")
class WritesBucketRecordsTogether(Group):
    def write_in_order(self, *records):
        for name, value in records:
            self.write(name, value)
        self.commit(is_of_bucket)


@breaks("5", THREE_STORES, "delete_bucket b, put b")
class TrustsCachedBucket(Group):
    def check_incarnation(self, incarnation):
        pass
