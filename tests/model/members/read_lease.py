"""The read lease of a target (decision 66). Start reading at `ReadLease.steps`.

The primary `a` writes increasing versions of one key. Target `b` asks for leases, and stops and
starts being required. Target `c` is always required, and stands for any other reader. Times are in
ticks, and messages take any time.
"""
from typing import NamedTuple, Optional

PERIOD = 2
LAST_VERSION = 2


class Grant(NamedTuple):
    left: int  # counted from b's request
    process: int  # the primary's process that b knew at the request
    end: Optional[int] = None  # a's version at the grant; None until a has responded


class State(NamedTuple):
    a: int = 0  # the version that each store holds
    b: int = 0
    c: int = 0
    shown: int = 0  # the newest version that a client has read, or has had acknowledged
    # The primary.
    requires: bool = True  # commits wait for b
    is_recording: bool = False  # the change that drops b is in flight
    promise: int = 0  # the time for which a must go on requiring b
    process: int = 0  # a restart or a failover starts process 1
    wait: int = 0  # the time after which the previous process's leases have expired
    # The holder.
    known_process: int = 0
    request: Optional[Grant] = None
    lease: Optional[Grant] = None


class ReadLease:
    """Mutants override the methods."""

    def __str__(self):
        return "a read lease"

    def initial(self):
        return [State()]

    def steps(self, state):
        def aged(grant):
            return grant and grant._replace(left=max(0, grant.left - 1))

        yield "tick", state._replace(promise=max(0, state.promise - 1), wait=max(0, state.wait - 1),
                                     request=aged(state.request), lease=aged(state.lease))
        yield from self.writes(state)
        yield from self.changes(state)
        yield from self.leasing(state)

    # The primary.

    def writes(self, state):
        if state.a < LAST_VERSION:
            yield "a writes", state._replace(a=state.a + 1)
        yield "b copies", state._replace(b=state.a)
        yield "c copies", state._replace(c=state.a)
        if state.wait == 0 and state.c == state.a and (state.b == state.a or not state.requires):
            yield "a commits", state._replace(shown=state.a)

    def changes(self, state):
        if state.requires and self.may_drop(state):
            yield "a sends the change that drops b", state._replace(is_recording=True)
        if state.is_recording:
            yield "the change takes effect", state._replace(requires=False, is_recording=False)
        yield "a requires b", state._replace(requires=True)
        if state.process == 0:
            # The successor can have another config, or be the result of a forced failover.
            yield "a is replaced", state._replace(process=1, promise=0, requires=False,
                                                  is_recording=False, wait=self.first_wait())
        if state.process == 1:
            yield "b answers a heartbeat", state._replace(known_process=1, wait=0)

    def may_drop(self, state):
        return state.promise == 0

    def first_wait(self):
        return PERIOD

    def may_grant(self, state):
        return state.requires and not state.is_recording

    # The holder.

    def leasing(self, state):
        request = state.request
        yield "b asks", state._replace(request=Grant(PERIOD, state.known_process))
        if request and request.end is None and self.may_grant(state):
            yield "a grants", state._replace(promise=PERIOD, request=request._replace(end=state.a))
        if request and request.end is not None:
            yield "b gets the grant", state._replace(request=None, lease=self.lease_of(request))
        if self.serves(state):
            yield "b serves a read", state._replace(shown=state.b)

    def lease_of(self, grant):
        return grant

    def serves(self, state):
        lease = state.lease
        return (lease is not None and lease.left > 0 and self.is_current(state)
                and self.has_caught_up(state) and self.is_committed(state))

    def is_current(self, state):
        return state.lease.process == state.known_process

    def has_caught_up(self, state):
        return state.b >= state.lease.end

    def is_committed(self, state):
        """The C++ code learns this from the primary, and so only later."""
        return state.b <= state.c

    # Checks.

    def violation(self, state):
        if self.serves(state) and state.b < state.shown:
            return "b serves an old version"
        return "c serves an old version" if state.c < state.shown else None

    def goals(self):
        return {"b serves a version newer than its grant":
                    lambda s: self.serves(s) and s.b > s.lease.end,
                "a commits without b": lambda s: s.lease and s.shown > s.b and s.process == 0,
                "b serves under the successor": lambda s: self.serves(s) and s.known_process == 1}

    def key(self, state):
        return state
