"""The lease in a witness (rule 6 of decision 63). Start reading at `Lease.steps`.

Node `a` is the primary, and `b` tries to succeed it. Times are in ticks. Heartbeats take no time,
because a delay only shortens the primary's trust. Puts and their responses take any time.
"""
from typing import NamedTuple, Optional

PERIOD = 2
LONG_PERIOD = 3  # of a renewal at a slow witness


class State(NamedTuple):
    # The primary.
    trust: tuple  # for each other node, the time for which its last acknowledgement remains valid
    lease: int = 0  # the time for which the last renewal remains valid
    renewal: Optional[int] = None  # the same for the renewal in flight
    requested: int = PERIOD  # the period of the renewal in flight
    is_granted: bool = False  # the renewal in flight has taken effect
    # The witness.
    period: int = PERIOD  # of the last renewal
    is_revoked: bool = False
    is_moved: bool = False  # b is the primary, and serves immediately
    is_renewed: bool = False  # since b last read the object
    # The successor.
    silence: int = 0  # the time since the primary's last heartbeat
    watched: int = 0  # the time since b first read the renewal that it remembers
    follows: bool = True  # b acknowledges heartbeats
    put: Optional[str] = None  # "revoke" or "move": in flight, and its condition still holds


class Lease:
    """Mutants override the methods."""

    def __init__(self, nodes):
        self.nodes = nodes

    def __str__(self):
        return f"a witness and {len(self.nodes)} nodes"

    def initial(self):
        return [State(trust=(0,) * len(self.nodes[1:]))]

    def steps(self, state):
        yield "tick", state._replace(
            trust=tuple(max(0, each - 1) for each in state.trust), lease=max(0, state.lease - 1),
            renewal=state.renewal and state.renewal - 1,
            silence=min(PERIOD, state.silence + 1), watched=min(LONG_PERIOD, state.watched + 1))
        yield from self.heartbeats(state)
        yield from self.renewals(state)
        if not state.is_moved:
            yield from self.succession(state)

    # The primary.

    def serves(self, state):
        return state.lease > 0 or all(state.trust)

    def heartbeats(self, state):
        for index, node in enumerate(self.nodes[1:]):
            heard = state._replace(silence=0) if node == "b" else state
            yield f"{node} gets a heartbeat", heard
            if node != "b" or state.follows:
                trust = (*state.trust[:index], PERIOD, *state.trust[index + 1:])
                yield f"{node} acknowledges a heartbeat", heard._replace(trust=trust)

    def renewals(self, state):
        """Renewing a revoked lease stands for the compare-and-swap that acquires a new lease."""
        if min(state.trust) < PERIOD:
            for period in (PERIOD, LONG_PERIOD):
                yield f"a sends a renewal for {period} ticks", self.send_renewal(state, period)
        if state.is_granted:
            yield "a gets the response", state._replace(lease=self.lease_after(state), renewal=None,
                                                        is_granted=False)
        elif state.renewal is not None and self.may_renew(state):
            yield "the renewal takes effect", self.renew(state)

    def send_renewal(self, state, period):
        """Rule F: a shorter period can take effect although its response is lost."""
        return state._replace(renewal=period, requested=period, is_granted=False,
                              lease=min(state.lease, period))

    def may_renew(self, state):
        return not state.is_moved

    def renew(self, state):
        """Changes the object, so that the condition of the successor's put fails."""
        return state._replace(is_granted=True, is_revoked=False, is_renewed=True, put=None,
                              period=state.requested)

    def lease_after(self, state):
        """Counts the lease from the request."""
        return max(state.lease, state.renewal)

    # The successor.

    def succession(self, state):
        yield "b restarts", self.restart(state)
        if state.is_renewed:
            yield "b reads a new renewal", self.read_renewal(state)
        elif not state.is_revoked and self.may_revoke(state):
            yield "b sends a revocation", state._replace(put="revoke")
        elif self.may_move(state):
            yield "b sends the move", self.send_move(state)
        if state.put == "revoke":
            yield "the revocation takes effect", state._replace(put=None, is_revoked=True)
        if state.put == "move":
            yield "the move takes effect", state._replace(put=None, is_moved=True)

    def read_renewal(self, state):
        return state._replace(is_renewed=False, watched=0, follows=True)

    def may_revoke(self, state):
        return state.silence == PERIOD and state.watched >= state.period

    def may_move(self, state):
        return state.is_revoked and state.silence == PERIOD

    def send_move(self, state):
        return state._replace(put="move", follows=False)

    def restart(self, state):
        """Rule E: keeps `follows`, because the move may still be in flight."""
        return state._replace(silence=0, watched=0)

    # Checks.

    def violation(self, state):
        return "two primaries serve" if state.is_moved and self.serves(state) else None

    def goals(self):
        return {"a serves without a lease": lambda s: self.serves(s) and s.is_revoked,
                "a serves without heartbeats": lambda s: self.serves(s) and not any(s.trust),
                "a renewal defeats a move": lambda s: s.lease and not s.follows,
                "a relies on a long lease": lambda s: s.lease > PERIOD,
                "b takes over": lambda s: s.is_moved}

    def key(self, state):
        return state
