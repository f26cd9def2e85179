"""One process at a time serves all stores, and only the markers outlast it (decision 0077).

Each public method without a rule is a step of a history. A step that is not allowed does nothing.
"""
from typing import NamedTuple


class Violation(Exception):
    pass


class State(NamedTuple):
    epoch: int
    changes: int
    primary: str
    in_sync: frozenset  # includes the primary


class Note(NamedTuple):
    state: State
    excluded: frozenset = frozenset()


class Protocol:
    def __init__(self, mode, stores):
        self.mode = mode  # "degrade" is `sync` with on_insufficient_acks = "degrade"
        self.stores = frozenset(stores)
        self.state = State(1, 0, "a", self.stores)  # None while the process holds its writes
        self.notes = dict.fromkeys(self.stores, Note(self.state))
        self.clock = 0
        # Only the checks know these facts.
        self.holders = self.stores  # of the last commit
        self.used_epoch = 1  # the last epoch in which a store has received a write

    def publish(self, stores):
        for store in stores:
            self.notes[store] = Note(self.state)

    def exclude(self, stores):
        self.notes[self.state.primary] = Note(self.state, stores - self.state.in_sync)

    def write(self, targets):
        """Writes to the primary, and commits if the acknowledgements of `targets` suffice."""
        primary = {self.state.primary}
        if not self.is_recorded(primary):
            return
        self.used_epoch = self.state.epoch
        holders = (targets | primary) & self.state.in_sync
        is_enough = len(holders) > 1 if self.mode == "semi_sync" else holders == self.state.in_sync
        if is_enough and (self.mode == "degrade" or self.is_recorded(holders)):
            self.holders = holders

    def drop(self, stores):
        rest = self.state.in_sync - stores | {self.state.primary}
        if self.mode == "degrade" or (self.mode == "semi_sync" and len(rest & self.holders) > 1):
            self._change(in_sync=rest)

    def rejoin(self, stores):
        if self.may_rejoin(stores):
            self.holders |= stores
            self._change(in_sync=self.state.in_sync | stores)

    def failover(self, candidates):
        rest = self.state.in_sync - {self.state.primary}
        if candidates & rest:
            self.holders |= rest  # the takeover
            self._change(epoch=self.state.epoch + 1, primary=min(candidates & rest), in_sync=rest)

    def start(self, reached):
        """Kills the process, and starts another with an empty disk."""
        self.clock += 1000
        known, self.state = self.newest(reached), None
        absent = self.stores - reached
        if not known.in_sync & reached or self.could_commit_alone(absent, known):
            return
        sources = {known.primary} if known.primary in reached else known.in_sync & reached
        if not sources & self.holders:
            raise Violation("G1: the new primary lacks a commit")
        self.state = known
        if known.primary in absent:
            self.failover(reached)
        self._change(epoch=self.claim(known, absent))
        if self.state.epoch <= self.used_epoch:
            raise Violation("G2: the epoch does not outrank an earlier write")

    def _change(self, **fields):
        self.state = self.state._replace(changes=self.state.changes + 1, **fields)

    def is_recorded(self, stores):
        """Rule 1."""
        return all(self.notes[store].state == self.state for store in stores)

    def newest(self, reached):
        """Rule 2."""
        return max((self.notes[store].state for store in sorted(reached)), key=lambda s: s[:2])

    def claim(self, known, absent):
        """Rule 3."""
        return max(known.epoch + 1, self.clock if absent else 0)

    def could_commit_alone(self, absent, known):
        """Rule 4."""
        successors = self.successors(absent, known)
        if known.primary not in absent and not successors:
            return False
        if self.mode == "semi_sync":
            return len(absent) > 1
        return self.mode == "degrade" or bool(successors)

    def successors(self, absent, known):
        """Rule 5: returns the absent stores that a failover may have promoted."""
        if known.primary in absent:
            return absent - {known.primary}
        note = self.notes[known.primary]
        return absent - note.excluded if note.state.epoch == known.epoch else absent

    def may_rejoin(self, stores):
        """Rule 6."""
        note = self.notes[self.state.primary]
        return note.state == self.state and not stores & note.excluded
