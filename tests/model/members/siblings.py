"""The standings of a group in which a node serves several stores (decision 80).

`Record.in_sync` has only the targets that acknowledge writes. The primary's siblings are in
`Record.behind`, whatever their recorded standing. The model omits `sync`, where siblings acknowledge.
"""
from .standings import Standings, State, names, subsets


class Siblings(Standings):
    """`nodes` lists the stores of each node, as in "ac b". Mutants override the methods."""

    def __init__(self, nodes, degrades=True, k=1):
        super().__init__(nodes.replace(" ", ""), [k], degrades)
        self.nodes = nodes
        self.node_of = {store: frozenset(node) for node in nodes.split() for store in node}

    def __str__(self):
        return f"nodes '{self.nodes}', {super().__str__()}"

    def uncounted(self, primary):
        """Rule N1."""
        return self.node_of[primary]

    def placed(self, record):
        return record.with_in_sync(record.in_sync - self.uncounted(record.primary))

    def moved_to(self, state, record):
        record = self.placed(record)
        return State(record, record, state.holders, state.unread)

    def initial(self):
        return [self.moved_to(state, state.record) for state in super().initial()]

    def restart(self, state):
        state = super().restart(state)
        return state._replace(required=state.required - self.uncounted(state.view.primary))

    def may_commit(self, state, acks):
        return super().may_commit(state, acks - self.uncounted(state.view.primary))

    def enter(self, state, store):
        return [] if store in self.uncounted(state.view.primary) else super().enter(state, store)

    def failovers(self, state):
        for step, moved in super().failovers(state):
            unread = moved.unread - self.skipped(state.record, moved.record.primary)
            yield step, self.moved_to(moved._replace(unread=unread), moved.record)

    def skipped(self, record, successor):
        """Rule N2: returns the stores whose writes `successor` does not take."""
        return self.node_of[record.primary] if record.is_settled else frozenset()

    def switchovers(self, state):
        """The former primary's siblings keep their standing, although they may lack commits."""
        siblings = self.node_of[state.view.primary] & state.view.behind
        for step, moved in super().switchovers(state):
            record = moved.record
            for stores in subsets(siblings - {record.primary}):
                yield (f"{step}, with the spares {names(stores)}",
                       self.moved_to(moved, record.with_in_sync(record.in_sync | stores)))

    def violation(self, state):
        record = state.record
        if record.is_settled and record.in_sync:
            survivors = record.targets - self.node_of[record.primary]
            if state.holders and not state.holders & survivors:
                return "one node has all copies of a committed write"
            if survivors & record.in_sync and not any(
                    self.may_promote(record, store, survivors) for store in survivors):
                return "the loss of the primary's node blocks a failover"
        return super().violation(state)

    def goals(self):
        def holding_siblings(state):
            return state.holders & self.node_of[state.record.primary] - {state.record.primary}

        return {"a sibling copies a write": holding_siblings,
                "a new primary needs its sibling": lambda s: s.record.primary not in s.holders
                and holding_siblings(s) == s.holders & s.unread != frozenset()}

    def key(self, state):
        """Ignores the names of the stores, but not which stores share a node."""
        nodes = [super(Siblings, self).key(state, node) for node in self.nodes.split()]
        return tuple(sorted(nodes))
