"""Planted mistakes. Each mutant breaks one rule of ../README.md, and a scenario must catch it."""
from typing import Callable, NamedTuple

from support.linearizability import Outcome

from . import scenarios
from .chaos import random_faults
from .protocol import (FIRST_VIEW, FORWARD_TIMEOUT, IN_DOUBT, REFUSED, Coordinator, Mode, Node,
                       Primary, Replica)


class Mutant(NamedTuple):
    rule: str
    protocol: type
    scenario: Callable
    mode: Mode


MUTANTS = []


def breaks(rule, caught_by, mode=Mode.SEMI_SYNC):
    """Registers a subclass of a protocol class as a mutant."""
    def register(protocol):
        MUTANTS.append(Mutant(rule, protocol, caught_by, mode))
        return protocol
    return register


@breaks("1", caught_by=scenarios.frozen_primary, mode=Mode.ASYNC)
class ForwardsTwice(Node):
    async def on_forward(self, request, epoch, deadline):
        return await self.serve(request)


@breaks("1", caught_by=random_faults)
class IgnoresDeadline(Node):
    async def on_forward(self, request, epoch, deadline):
        extended = deadline._replace(time=self.host.now() + FORWARD_TIMEOUT)
        return await super().on_forward(request, epoch, extended)


@breaks("2", caught_by=scenarios.refused_copy, mode=Mode.SYNC)
class AcknowledgesRefusal(Node):
    async def on_copy(self, view, key, offer):
        await super().on_copy(view, key, offer)
        return self.follows(view)


@breaks("3", caught_by=scenarios.distinct_keys)
class SendsBodySeparately(Primary):
    async def copy(self, target, key):
        await self.call(target, "on_fetch", key)
        await super().copy(target, key)


@breaks("3", caught_by=scenarios.hot_key)
class LocksKeyUntilCommit(Primary):
    async def execute(self, request, deadline):
        key = request.key
        if request.is_write:
            await self.host.until(lambda: self.is_committed(key, self.changes[key]), deadline)
        return await super().execute(request, deadline)


@breaks("4", caught_by=scenarios.large_object, mode=Mode.ASYNC)
class AbandonsReplacedVersion(Primary):
    async def stream(self, key):
        version = self.replica.current(key)
        return await super().stream(key) and self.replica.current(key) == version


@breaks("5", caught_by=random_faults, mode=Mode.SYNC)
class ReadsUncommitted(Primary):
    async def respond_to_read(self, key, response, deadline):
        if response.outcome is Outcome.OK:
            return response
        return await super().respond_to_read(key, response, deadline)


@breaks("5", caught_by=scenarios.lost_targets)
class WritesWithoutTargets(Primary):
    def can_commit(self):
        return True


@breaks("6", caught_by=scenarios.stranded_put)
class OrdersByTime(Replica):
    def rank(self, version):
        return version.time


@breaks("7", caught_by=scenarios.lost_primary)
class InheritsFromEveryTarget(Primary):
    def is_inherited(self, key):
        return len(self.caught_up_with | self.fetched_from[key]) == len(self.targets)


@breaks("7", caught_by=scenarios.lost_primary)
class FailsReadsDuringFailover(Node):
    def may_retry(self, request, response):
        return request.is_write and super().may_retry(request, response)


@breaks("7", caught_by=scenarios.lost_primary, mode=Mode.SYNC)
class WaitsForFormerPrimary(Primary):
    def is_fenced(self, target):
        return False


@breaks("A", caught_by=scenarios.restarted_primary)
class TrustsInheritedVersion(Primary):
    def recommit(self, key):
        pass


@breaks("A", caught_by=scenarios.two_stranded_locks)
class CommitsInOldEpoch(Primary):
    def recommit(self, key):
        self.publish(key)


@breaks("A", caught_by=scenarios.stranded_successor, mode=Mode.ASYNC)
class RewritesInAsyncGroup(Primary):
    def recommit(self, key):
        self.write(key, self.replica.current(key).value)
        self.publish(key)


@breaks("B", caught_by=scenarios.stranded_put)
class DeletesWithoutTombstone(Replica):
    def write(self, key, version):
        super().write(key, None if version.value is None else version)


@breaks("C", caught_by=scenarios.late_copy)
class FollowsEndedEpoch(Node):
    def follows(self, view):
        self.learn(view)
        return True


@breaks("C", caught_by=scenarios.late_copy)
class ForgetsEpochOnRestart(Node):
    def __init__(self, group, host, replica):
        replica.view = FIRST_VIEW
        super().__init__(group, host, replica)


@breaks("D", caught_by=scenarios.lost_response)
class ResendsInDoubtWrite(Node):
    def may_retry(self, request, response):
        return response in (REFUSED, IN_DOUBT)


@breaks("D", caught_by=scenarios.reset_connection)
class FailsBeforeDeadline(Node):
    async def wait_out(self, timeout):
        pass


@breaks("D", caught_by=scenarios.rebooted_primary)
class IgnoresBootId(Node):
    async def on_forward(self, request, epoch, deadline):
        return await super().on_forward(request, epoch,
                                        deadline._replace(boot_id=self.host.boot_id))


@breaks("E", caught_by=scenarios.uncommitted_lock)
class FailsConditionEarly(Primary):
    async def respond_to_read(self, key, response, deadline):
        if response.outcome is Outcome.CONDITION_FAILED:
            return response
        return await super().respond_to_read(key, response, deadline)


@breaks("E", caught_by=scenarios.hot_key)
class ReadsOnlyIdleKey(Primary):
    async def respond_to_read(self, key, response, deadline):
        await self.host.until(lambda: self.is_committed(key, self.changes[key]), deadline)
        return await super().respond_to_read(key, response, deadline)


@breaks("F", caught_by=scenarios.partitioned_primary)
class RevokesLease(Coordinator):
    def has_lease_expired(self):
        return True
