"""The standing of the only target of an `async` group (decision 0075). Start at `Lag.steps`.

Node `a` is the primary, and `b` the target. Times are in ticks. The model assumes that `a` needs at
most one tick to record a standing.
"""
from typing import NamedTuple, Optional

LIMIT = 2  # max_failover_lag


def older(age):
    return None if age is None else min(age + 1, LIMIT + 1)


class State(NamedTuple):
    missing: Optional[int] = None  # the age of the oldest acknowledged write that b lacks
    lag: int = 0  # the time from that write to the newest acknowledged write
    upload: Optional[int] = None  # the age of a write that is not acknowledged yet
    estimate: int = 0  # the lag that b has derived from the change feed, which includes the upload
    is_in_sync: bool = True  # in the coordinator
    is_lost: bool = False  # a is gone for good
    # For the checks.
    has_exceeded: bool = False  # the lag has been above the limit since b last entered the set
    is_stale: bool = False  # the lag has been above the limit for a whole tick


class Lag:
    """Mutants override the methods."""

    def __str__(self):
        return "an async target"

    def initial(self):
        return [State()]

    def steps(self, state):
        if state.is_lost:
            yield "b restarts", state._replace(estimate=0)
            return
        yield "a is lost", state._replace(is_lost=True)
        yield from self.writes(state)
        if state.is_in_sync and self.must_drop(state):
            yield "a records b as behind", state._replace(is_in_sync=False)
        else:
            yield "tick", state._replace(missing=older(state.missing), upload=older(state.upload),
                                         is_stale=state.lag > LIMIT)
        if not state.is_in_sync and self.may_enter(state):
            yield "b enters", state._replace(is_in_sync=True, has_exceeded=False)

    def writes(self, state):
        lag = state.missing or 0
        written = state._replace(missing=lag, lag=lag, has_exceeded=state.has_exceeded or lag > LIMIT)
        yield "a acknowledges a write", written
        if state.upload is None:
            yield "an upload begins", state._replace(upload=0)
        else:
            yield "a acknowledges the upload", written._replace(upload=None)
        yield "b reads the feed", state._replace(estimate=max(state.lag, state.upload or 0))
        yield "b catches up", state._replace(missing=None, lag=0, is_stale=False)

    def must_drop(self, state):
        return state.lag > LIMIT

    def may_enter(self, state):
        return state.lag <= LIMIT

    def may_promote(self, state):
        return state.is_in_sync

    # Checks.

    def violation(self, state):
        if not state.is_lost:
            return None
        if self.may_promote(state):
            return "a stale store takes over" if state.is_stale else None
        return None if state.has_exceeded else "a store within the limit cannot take over"

    def goals(self):
        return {"b is behind": lambda s: not s.is_in_sync,
                "b takes over during a long upload":
                    lambda s: s.is_lost and self.may_promote(s) and (s.upload or 0) > LIMIT}

    def key(self, state):
        return state
