"""A breadth-first search of all states of a model, which therefore finds the shortest traces.

A model provides:

    initial()          the first states
    steps(state)       pairs of a description and a next state
    key(state)         a value that equivalent states share
    violation(state)   the invariant that the state breaks, or None
    goals()            named predicates, each of which some state must satisfy
"""
from collections import deque


def first_violation(model, visited):
    """Returns the shortest trace that breaks an invariant, or None. Fills `visited` by key."""
    queue = deque((state, ()) for state in model.initial())
    queued = set()
    while queue:
        state, trace = queue.popleft()
        if visited.setdefault(model.key(state), state) is not state:
            continue
        if violation := model.violation(state):
            return f"{model}: {'; '.join(trace)}: {violation}"
        for step, following in model.steps(state):
            if following not in queued:
                queued.add(following)
                queue.append((following, (*trace, step)))
    return None


def first_failure(model):
    """Returns a violation or an unreachable goal, or None."""
    visited = {}
    if violation := first_violation(model, visited):
        return violation
    for name, is_reached in model.goals().items():
        if not any(map(is_reached, visited.values())):
            return f"{model}: unreachable: {name}"
    return None
