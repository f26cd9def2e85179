"""Holes, for one key in a `semi_sync` group of the primary a and the target b.

b may refuse any object. Put number n writes the value n, so reads must never decrease.
"""
from typing import NamedTuple, Optional

MAX_PUTS = 3


class Row(NamedTuple):
    write: int = 0  # the position in the primary's feed
    value: int = 0


class State(NamedTuple):
    a: Row = Row()
    b: Row = Row()
    a_object: Optional[int] = 0  # the value that the store holds
    b_object: int = 0  # b has a hole if this differs from its row
    b_record: Optional[Row] = None  # the hole's record in the store
    puts: int = 0
    is_waiting: bool = False  # a client waits for the last put
    previous: Optional[int] = None  # while the key is undecided, the value for an undo
    has_restarted: bool = False
    seen: Optional[Row] = None  # by a read that waits for its commit
    saw_undo: bool = False
    acknowledged: int = 0
    observed: int = 0  # the newest value that a client was told of
    phase: str = "a leads"  # then "a is lost", then "a is back"


class Holes:
    def __init__(self, degrades):
        self.degrades = degrades

    def __str__(self):
        return "holes, " + ("degrade" if self.degrades else "fail")

    # The rules.

    def may_record_hole(self, state):
        return self.degrades or state.previous is None

    def satisfies_put(self, state):
        return state.b == state.a and (state.b_object == state.a.value or self.degrades)

    def may_undo(self, state):
        return not state.is_waiting and state.b != state.a

    def repeats_read(self, state):
        return state.saw_undo

    def rebuilt_row(self, state):
        return state.b_record or state.b._replace(value=state.b_object)

    def object_after_hole(self, state):
        """Returns what the returning a holds after it has applied b's hole."""
        return state.a_object

    def read_at_b(self, state):
        """Returns the value, or None for a 503."""
        reachable = [state.b_object] + [state.a_object] * (state.phase == "a is back")
        return state.b.value if state.b.value in reachable else None

    # The search.

    def initial(self):
        return [State()]

    def key(self, state):
        return state

    def steps(self, state):
        if state.phase != "a is lost" and state.b_record and state.a_object == state.b.value:
            yield "b fills its hole", state._replace(b_object=state.b.value, b_record=None)
        if state.phase == "a leads":
            yield from self.client_steps(state)
            yield from self.replication_steps(state)
            yield "b takes over", state._replace(phase="a is lost", seen=None, is_waiting=False)
            return
        yield "b loses its catalog", state._replace(b=self.rebuilt_row(state))
        if state.phase == "a is lost":
            held = self.object_after_hole(state) if state.b_record else state.b_object
            yield "a returns", state._replace(phase="a is back", a_object=held)

    def client_steps(self, state):
        a = state.a
        if not state.is_waiting and state.puts < MAX_PUTS:
            value = state.puts + 1
            previous = a.value if state.previous is None or state.b == a else state.previous
            yield f"put {value}", state._replace(
                a=Row(a.write + 1, value), a_object=value, puts=value, is_waiting=True,
                previous=None if self.degrades else previous)
        if state.is_waiting:
            yield "the put fails", state._replace(is_waiting=False)
            if self.satisfies_put(state):
                yield "the put succeeds", state._replace(
                    is_waiting=False, previous=None, acknowledged=a.value, observed=a.value)
        if not state.seen:
            yield "a read begins", state._replace(seen=a, saw_undo=False)
        elif state.b.write >= state.seen.write:
            value = 0 if self.repeats_read(state) else state.seen.value
            yield "the read ends", state._replace(seen=None, observed=max(state.observed, value))

    def replication_steps(self, state):
        a = state.a
        if state.b != a:
            yield "b has the data", state._replace(b=a, b_object=a.value, b_record=None)
            if state.b_object != a.value and self.may_record_hole(state):
                yield "b records a hole", state._replace(b=a, b_record=a)
        if state.previous is not None:
            yield "a restarts", state._replace(
                previous=None, is_waiting=False, seen=None, has_restarted=True)
            # With versioning, a itself still has the previous data.
            if self.may_undo(state):
                yield "a undoes the put", state._replace(
                    a=Row(a.write + 1, state.previous), a_object=state.previous, previous=None,
                    saw_undo=True)

    def violation(self, state):
        value = state.a.value if state.phase == "a leads" else self.read_at_b(state)
        if value is not None and value < state.observed:
            return "the key has gone back in time"
        if not self.degrades and state.b_object < state.acknowledged:
            return "an acknowledged put has one copy"
        if not self.degrades and not state.has_restarted and value is None:
            return "a failed put has made its key unreadable"
        if state.phase == "a is back" and state.a == state.b and value is None:
            return "a hole has replaced the only copy"
        return None

    def goals(self):
        return {
            "a hole is read from the former primary":
                lambda state: state.phase == "a is back" and state.b_record and self.read_at_b(state),
            "a refused put leaves its key readable":
                lambda state: state.a == state.b and state.b_object < state.puts
                and not state.has_restarted,
        }
