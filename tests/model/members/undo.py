"""The undo of one failed put, with the targets b and c.

A refusal may end, and a push may arrive, at any time. A target may show whatever it holds, in a
local read or as the next primary. A client can therefore go back in time if any target ever holds
a put that is undone.
"""
from typing import NamedTuple

TARGETS = frozenset("bc")


class State(NamedTuple):
    undo: str = "unsent"  # then "sent", "in doubt" or "applied"
    is_marked: bool = False  # as withdrawn
    promises: frozenset = frozenset()  # that the primary has received since it set the mark
    noted: frozenset = frozenset()  # the targets that have renounced the put
    copying: frozenset = frozenset()  # a copy is in flight or in doubt
    holders: frozenset = frozenset()


class Undo:
    def __str__(self):
        return "undo"

    # The rules.

    def may_undo(self, state):
        return state.promises == TARGETS

    def may_promise(self, state, target):
        return target in state.noted - state.copying - state.holders

    def is_withdrawn(self, state):
        return state.is_marked or state.undo == "in doubt"

    def may_copy(self, state, target):
        return target not in state.noted or not (self.is_withdrawn(state) or state.undo == "applied")

    def noted_after_restart(self, state, target):
        return state.noted

    # The search.

    def initial(self):
        return [State()]

    def key(self, state):
        return state

    def steps(self, state):
        if state.undo == "unsent":
            yield "a marks the key", state._replace(is_marked=True)
            if self.may_undo(state):
                yield "a sends the undo", state._replace(undo="sent")
        elif state.undo != "applied":
            yield "the undo takes effect", state._replace(undo="applied")
            yield "the undo is abandoned", state._replace(undo="unsent")
        yield "a stops waiting, or restarts", state._replace(
            is_marked=False, promises=frozenset(),
            undo="in doubt" if state.undo == "sent" else state.undo)
        for target in sorted(TARGETS):
            yield from self.target_steps(state, target)

    def target_steps(self, state, target):
        yield f"{target} notes the put", state._replace(noted=state.noted | {target})
        yield f"{target} restarts", state._replace(noted=self.noted_after_restart(state, target))
        if state.is_marked and self.may_promise(state, target):
            yield f"{target} promises", state._replace(promises=state.promises | {target})
        if state.holders or self.may_copy(state, target):
            yield f"{target} begins a copy", state._replace(copying=state.copying | {target})
        if target in state.copying:
            ended = state._replace(copying=state.copying - {target})
            yield f"{target} refuses", ended
            yield f"{target} accepts", ended._replace(holders=state.holders | {target})

    def violation(self, state):
        if state.holders and state.undo == "applied":
            return "a client can read the failed put, and then the previous version"
        return None

    def goals(self):
        return {"the put is undone": lambda state: state.undo == "applied",
                "the put stands": lambda state: state.holders == TARGETS}
