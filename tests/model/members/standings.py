"""The standings of a group's stores (decision 63). Start reading at `Standings.steps`.

The model follows one write, which may commit at any time. Other writes could only delay a step.
"""
from functools import cache
from itertools import combinations
from typing import NamedTuple, Optional

NONE = frozenset()
SYNC = 9  # a value of k that exceeds the number of stores


@cache
def subsets(stores):
    return [frozenset(each) for size in range(len(stores) + 1)
            for each in combinations(sorted(stores), size)]


def names(stores):
    return "".join(sorted(stores)) or "none"


class Record(NamedTuple):
    """The group's state in the coordinator."""
    primary: str
    in_sync: frozenset  # S
    behind: frozenset  # includes joining and paused stores, and former primaries
    k: int
    is_settled: bool = True  # false: S may lack writes of earlier epochs

    @property
    def quorum(self):
        return min(self.k, len(self.in_sync))

    @property
    def targets(self):
        return self.in_sync | self.behind

    def with_in_sync(self, stores):
        return self._replace(in_sync=stores, behind=self.targets - stores)

    def is_held(self, holders):
        return len(holders & self.in_sync) >= self.quorum


class State(NamedTuple):
    record: Record
    view: Record  # the record as the primary knows it
    holders: frozenset = NONE  # of the write; empty until the write commits
    unread: frozenset = NONE  # the stores whose writes a new primary has yet to read
    # The compare-and-swaps of one revision exclude each other, so the model keeps only the request
    # that may take effect.
    in_flight: Optional[Record] = None
    is_outdated: bool = False  # the revision has changed since the primary read `view`
    required: frozenset = NONE  # a commit needs these stores
    uncounted: frozenset = NONE  # a commit does not count these stores


class Standings:
    """A group whose k may change among `ks`. Mutants override the methods."""

    def __init__(self, stores, ks, degrades=True):
        self.stores, self.ks, self.degrades = stores, ks, degrades

    def __str__(self):
        ks = "/".join("all" if k == SYNC else str(k) for k in self.ks)
        return f"{len(self.stores)} stores, k={ks}, {'degrade' if self.degrades else 'fail'}"

    def initial(self):
        records = [Record(self.stores[0], frozenset(self.stores[1:]), NONE, k) for k in self.ks]
        return [State(record, record) for record in records]

    def steps(self, state):
        yield from self.writes(state)
        yield from self.failovers(state)
        yield from self.switchovers(state)
        yield "the primary restarts", self.restart(state)
        if state.is_outdated:
            yield "the primary learns the state", State(state.record, state.record, state.holders,
                                                        state.unread)
            return
        for step, sender, record in self.changes(state):
            yield f"request: {step}", sender._replace(in_flight=record)
            yield f"lost request: {step}", sender
        if state.in_flight:
            yield "the request takes effect", state._replace(
                record=state.in_flight, in_flight=None, is_outdated=True)
        yield from self.timeouts(state)

    def timeouts(self, state):
        """Rules 2 and D: a request that times out changes nothing at the primary."""
        return []

    def restart(self, state):
        """Rule 2: the saved state may be outdated, and a request in flight. Keeps `unread`."""
        return state._replace(required=state.view.targets, uncounted=NONE)

    # Writes.

    def writes(self, state):
        primary = state.view.primary
        if not state.holders:
            for acks in subsets(state.view.targets):
                if self.may_commit(state, acks):
                    holders = acks | {primary}
                    yield f"commit on {names(holders)}", state._replace(holders=holders)
        if primary in state.holders:
            for store in sorted(state.view.targets - state.holders):
                yield f"copy to {store}", state._replace(holders=state.holders | {store})
        if state.unread:
            holders = state.holders | {primary} if state.unread & state.holders else state.holders
            yield f"{primary} reads {names(state.unread)}", state._replace(holders=holders,
                                                                           unread=NONE)

    def may_commit(self, state, acks):
        view = state.view
        is_enough = self.degrades or view.k == SYNC or len(acks) >= view.k
        return is_enough and state.required <= acks and view.is_held(acks - state.uncounted)

    def caught_up(self, state):
        """Returns the targets that hold all committed writes, as far as the primary knows."""
        return state.holders if state.view.primary in state.holders else state.view.targets

    # The primary's compare-and-swaps. Each yields a description, the primary, and the new record.

    def changes(self, state):
        view = state.view
        yield "no change", state, view
        for store in sorted(view.behind):
            yield from self.enter(state, store)
            if self.may_remove(view):
                yield f"remove {store}", state, view._replace(behind=view.behind - {store})
        for stores in subsets(view.in_sync)[1:]:
            yield from self.leave(state, stores)
        for k in self.ks:
            yield from self.set_k(state, view._replace(k=k))
        if not view.is_settled and self.may_settle(state):
            yield "settle", state, view._replace(is_settled=True)

    def enter(self, state, store):
        view = state.view
        if store in self.caught_up(state):
            sender = state if len(view.in_sync) > view.k else self.require(state, {store})
            yield f"{store} enters", sender, view.with_in_sync(view.in_sync | {store})

    def leave(self, state, stores):
        view = state.view
        step, rest = f"{names(stores)} leaves", view.with_in_sync(view.in_sync - stores)
        if len(view.in_sync) <= view.k:
            yield step, state, rest
        elif len(rest.in_sync) < view.k:
            yield step, state, self.after_many_failures(rest)
        elif self.may_drop_spares(state, rest):
            yield step, self.stop_counting(state, stores), rest

    def set_k(self, state, record):
        """Rule A."""
        if record.k < state.view.k:
            yield f"lower k to {record.k}", state, record
        elif record.k > state.view.k and self.may_raise_k(state, record):
            yield f"raise k to {record.k}", self.require(state, record.in_sync), record

    def require(self, state, stores):
        return state._replace(required=state.required | stores)

    def stop_counting(self, state, stores):
        return state._replace(uncounted=state.uncounted | stores)

    def after_many_failures(self, rest):
        """Rule 1."""
        return rest.with_in_sync(NONE)

    def may_drop_spares(self, state, rest):
        return rest.is_held(self.caught_up(state))

    def may_raise_k(self, state, record):
        return record.is_settled and record.is_held(self.caught_up(state))

    def may_settle(self, state):
        """Rules 3 and C."""
        return not state.unread and state.view.is_held(self.caught_up(state))

    def may_remove(self, view):
        """Rule B: until the state is settled, a failover needs the stores that are behind."""
        return view.is_settled

    # Changes of the primary. The lease has stopped the former primary (lease.py).

    def failovers(self, state):
        record = state.record
        for reachable in subsets(record.targets):
            for store in sorted(reachable):
                if self.may_promote(record, store, reachable):
                    moved = Record(store, record.in_sync - {store},
                                   record.behind - {store} | {record.primary}, record.k, False)
                    yield (f"failover to {store}, which reaches {names(reachable - {store})}",
                           State(moved, moved, state.holders, reachable - {store}))

    def may_promote(self, record, store, reachable):
        return (store in record.in_sync and len(record.in_sync - reachable) < record.quorum
                and (record.is_settled or record.behind <= reachable))

    def switchovers(self, state):
        if not state.is_outdated and not state.unread:
            for store in sorted(state.view.targets & self.caught_up(state)):
                moved = self.switched(state.view, store)
                yield f"switchover to {store}", State(moved, moved, state.holders)

    def switched(self, record, store):
        return record._replace(primary=store, in_sync=record.in_sync - {store} | {record.primary},
                               behind=record.behind - {store})

    # Checks.

    def violation(self, state):
        if not state.holders:
            return None
        if not state.holders & (state.unread | {state.record.primary}):
            return "a committed write is lost"
        if state.record.is_settled and not state.record.is_held(state.holders):
            return "too few in-sync stores hold a committed write"
        return None

    def goals(self):
        goals = {"a failover after a commit": lambda s: s.holders and not s.record.is_settled,
                 "a write on all stores": lambda s: len(s.holders) == len(self.stores),
                 "a former primary enters again":
                     lambda s: not s.record.is_settled and not s.record.behind,
                 "a store is removed": lambda s: len(s.record.targets) < len(self.stores) - 1}
        if self.degrades:
            goals["a commit on the primary alone"] = lambda s: len(s.holders) == 1
        if len(self.stores) > 2:
            goals["a new primary lacks a committed write"] = (
                lambda s: s.holders and s.record.primary not in s.holders)
            goals["a second failover before the first has settled"] = (
                lambda s: s.holders and not s.record.is_settled and any(self.failovers(s)))
        return goals

    def key(self, state, stores=None):
        """Ignores the names of the stores."""
        records = [each for each in (state.record, state.view, state.in_flight) if each]
        sets = [state.holders, state.unread, state.required, state.uncounted,
                {state.record.primary}]
        sets += [group for each in records for group in (each.in_sync, each.behind)]
        roles = sorted(tuple([store in each for each in sets]) for store in stores or self.stores)
        return state.is_outdated, *[(each.k, each.is_settled) for each in records], *roles
