"""Planted mistakes. Each mutant breaks a rule of decision 63 or of ../README.md."""
from typing import NamedTuple

from .holes import Holes
from .lag import LIMIT, Lag
from .lease import PERIOD, Lease
from .read_lease import PERIOD as READ_PERIOD
from .read_lease import ReadLease
from .siblings import Siblings
from .standings import NONE, SYNC, Standings
from .undo import Undo


class Mutant(NamedTuple):
    rule: str
    protocol: type
    setup: tuple  # the arguments of the model


MUTANTS = []


def breaks(rule, *setup):
    """Registers a subclass of a model as a mutant."""
    def register(protocol):
        MUTANTS.append(Mutant(rule, protocol, setup))
        return protocol
    return register


@breaks("failover", "abc", [1])
class PromotesStoreThatIsBehind(Standings):
    def may_promote(self, record, store, reachable):
        return record.in_sync <= reachable and record.is_settled


@breaks("failover", "abcd", [2])
class ToleratesKUnreachableStores(Standings):
    def may_promote(self, record, store, reachable):
        return super().may_promote(record._replace(k=record.k + 1), store, reachable)


@breaks("failover", "abc", [1])
class ReadsNoOtherStore(Standings):
    def failovers(self, state):
        return [(step, moved._replace(unread=NONE)) for step, moved in super().failovers(state)]


@breaks("enter", "ab", [1])
class RecordsBeforeRequiring(Standings):
    def require(self, state, stores):
        return state


@breaks("enter", "abc", [SYNC])
class EntersBeforeCatchingUp(Standings):
    def enter(self, state, store):
        for step, sender, record in super().enter(state._replace(holders=NONE), store):
            yield step, sender._replace(holders=state.holders), record


@breaks("enter", "abcd", [1])
class CountsSpareBeforeRecording(Standings):
    def may_commit(self, state, acks):
        entering = state.in_flight and state.in_flight.in_sync > state.view.in_sync
        if entering and len(state.view.in_sync) > state.view.k:
            state = state._replace(view=state.in_flight)
        return super().may_commit(state, acks)


@breaks("leave", "abc", [1])
class CountsLeavingSpare(Standings):
    def stop_counting(self, state, stores):
        return state


@breaks("leave", "abc", [1])
class DropsSpareWithoutWaiting(Standings):
    def may_drop_spares(self, state, rest):
        return True


@breaks("1", "abcd", [2])
class KeepsTheRestInSync(Standings):
    def after_many_failures(self, rest):
        return rest


@breaks("2", "ab", [1])
class StopsRequiringAfterTimeout(Standings):
    def timeouts(self, state):
        yield "timeout", state._replace(required=NONE)


@breaks("D", "abc", [1])
class CountsAgainAfterTimeout(Standings):
    def timeouts(self, state):
        yield "timeout", state._replace(uncounted=NONE)


@breaks("2", "ab", [1])
class TrustsStateAfterRestart(Standings):
    def restart(self, state):
        return state._replace(required=NONE, uncounted=NONE)


@breaks("3", "abc", [1])
class SecondFailoverIgnoresStoresBehind(Standings):
    def may_promote(self, record, store, reachable):
        return super().may_promote(record._replace(is_settled=True), store, reachable)


@breaks("3", "abc", [1])
class SettlesBeforeCopying(Standings):
    def may_settle(self, state):
        return not state.unread


@breaks("C", "abcd", [1])
class SettlesBeforeReading(Standings):
    def may_settle(self, state):
        return super().may_settle(state._replace(unread=NONE))


@breaks("C", "abc", [1])
class ReadsOnlyStoresStillInSync(Standings):
    def restart(self, state):
        return super().restart(state)._replace(unread=state.unread & state.record.in_sync)


@breaks("3", "abcd", [2])
class SwitchoverSettles(Standings):
    def switched(self, record, store):
        return super().switched(record, store)._replace(is_settled=True)


@breaks("4", "ab", [1])
class DegradesBeforeRecording(Standings):
    def may_commit(self, state, acks):
        return super().may_commit(state._replace(view=state.in_flight or state.view), acks)


@breaks("B", "abc", [1])
class RemovesStoreBeforeSettling(Standings):
    def may_remove(self, view):
        return True


@breaks("A", "abc", [1, 2])
class RaisesKWithoutWaiting(Standings):
    def may_raise_k(self, state, record):
        return record.is_settled


@breaks("A", "abcd", [1, SYNC])
class RaisesKBeforeSettling(Standings):
    def may_raise_k(self, state, record):
        return record.is_held(self.caught_up(state))


@breaks("N1", "ac b")
class SiblingAcknowledges(Siblings):
    def uncounted(self, primary):
        return NONE

    def may_promote(self, record, store, reachable):
        return super().may_promote(record, store, reachable | self.node_of[record.primary])


@breaks("N1", "ac b")
class PromotesSibling(Siblings):
    def may_promote(self, record, store, reachable):
        is_sibling = store in self.node_of[record.primary] and record.targets <= reachable
        return is_sibling or super().may_promote(record, store, reachable)


@breaks("N2", "ac b")
class FailoverWaitsForSibling(Siblings):
    def may_promote(self, record, store, reachable):
        siblings = self.node_of[record.primary] & record.targets
        return siblings <= reachable and super().may_promote(record, store, reachable)


@breaks("N2", "a bc")
class SuccessorSkipsItsSibling(Siblings):
    def skipped(self, record, successor):
        return self.node_of[successor]


@breaks("N3", "a bc d", True, 2)
class CountsOneNodeTwice(Siblings):
    pass


@breaks("6", "abc")
class ServesOnSomeHeartbeats(Lease):
    def serves(self, state):
        return state.lease > 0 or any(state.trust)


@breaks("6", "ab")
class CountsLeaseFromResponse(Lease):
    def lease_after(self, state):
        return PERIOD


@breaks("6", "ab")
class RenewsUnconditionally(Lease):
    def may_renew(self, state):
        return True


@breaks("6", "ab")
class RevokesUnconditionally(Lease):
    def renew(self, state):
        return super().renew(state)._replace(put="revoke" if state.put == "revoke" else None)


@breaks("6", "ab")
class RevokesEarly(Lease):
    def may_revoke(self, state):
        return state.silence == PERIOD and state.watched >= PERIOD - 1


@breaks("6", "ab")
class OverlooksRenewal(Lease):
    def read_renewal(self, state):
        return super().read_renewal(state)._replace(watched=state.watched)


@breaks("E", "ab")
class MovesDespiteNewHeartbeat(Lease):
    def may_move(self, state):
        return state.is_revoked


@breaks("E", "ab")
class FollowsDuringMove(Lease):
    def send_move(self, state):
        return state._replace(put="move")


@breaks("E", "ab")
class FollowsAfterRestart(Lease):
    def restart(self, state):
        return super().restart(state)._replace(follows=True)


@breaks("F", "ab")
class SuccessorAssumesShortPeriod(Lease):
    def may_revoke(self, state):
        return super().may_revoke(state._replace(period=PERIOD))


@breaks("F", "ab")
class KeepsLongLeaseWhileShortening(Lease):
    def send_renewal(self, state, period):
        return super().send_renewal(state, period)._replace(lease=state.lease)


@breaks("S1")
class CandidateEstimatesItsLag(Lag):
    def may_promote(self, state):
        return state.is_in_sync and state.estimate <= LIMIT


@breaks("S2")
class KeepsLastTargetInSync(Lag):
    def must_drop(self, state):
        return False


@breaks("S2")
class EntersWhileLagging(Lag):
    def may_enter(self, state):
        return True


@breaks("S3")
class CountsUploadAsLag(Lag):
    def must_drop(self, state):
        return max(state.lag, state.upload or 0) > LIMIT


@breaks("S3")
class CountsIdleTimeAsLag(Lag):
    def must_drop(self, state):
        return (state.missing or 0) > LIMIT


@breaks("L1")
class GrantsWithoutRequiring(ReadLease):
    def may_grant(self, state):
        return not state.is_recording


@breaks("L1")
class GrantsDuringChange(ReadLease):
    def may_grant(self, state):
        return state.requires


@breaks("L2")
class DropsLeaseHolder(ReadLease):
    def may_drop(self, state):
        return state.promise <= 1


@breaks("L3")
class CountsReadLeaseFromResponse(ReadLease):
    def lease_of(self, grant):
        return grant._replace(left=READ_PERIOD)


@breaks("L3")
class ServesBeforeCatchingUp(ReadLease):
    def has_caught_up(self, state):
        return True


@breaks("L4")
class ServesUncommittedVersion(ReadLease):
    def is_committed(self, state):
        return True


@breaks("L5")
class SuccessorIgnoresLeases(ReadLease):
    def first_wait(self):
        return 0


@breaks("L5")
class KeepsLeaseOfPredecessor(ReadLease):
    def is_current(self, state):
        return True


@breaks("H1", True)
class ServesOutdatedObject(Holes):
    def read_at_b(self, state):
        return state.b_object


@breaks("H2", True)
class HoleOnlyInCatalog(Holes):
    def rebuilt_row(self, state):
        return state.b._replace(value=state.b_object)


@breaks("H3", True)
class HoleReplacesObject(Holes):
    def object_after_hole(self, state):
        return None


@breaks("H4", False)
class RowAcknowledges(Holes):
    def may_record_hole(self, state):
        return state.is_waiting

    def satisfies_put(self, state):
        return state.b == state.a


@breaks("H4", False)
class HoleForUndecidedPut(Holes):
    def may_record_hole(self, state):
        return True


@breaks("H5", False)
class UndoesCommittedPut(Holes):
    def may_undo(self, state):
        return not state.is_waiting


@breaks("H5", False)
class ReadReturnsUndonePut(Holes):
    def repeats_read(self, state):
        return False


@breaks("H6")
class UndoesAfterOneRefusal(Undo):
    def may_undo(self, state):
        return bool(state.promises)


@breaks("H6")
class PromisesDuringCopy(Undo):
    def may_promise(self, state, target):
        return target in state.noted - state.holders


@breaks("H6")
class PromiseOnlyInMemory(Undo):
    def noted_after_restart(self, state, target):
        return state.noted - {target}


@breaks("H6")
class OffersPutWhileUndoIsInDoubt(Undo):
    def is_withdrawn(self, state):
        return state.is_marked
