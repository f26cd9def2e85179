"""Each mutant breaks one rule of protocol.py, and has a history that exposes it."""
from typing import NamedTuple

from .protocol import Protocol


class Mutant(NamedTuple):
    rule: int
    protocol: type
    setup: tuple
    history: str


class CommitsBeforeTheMarkers(Protocol):
    def is_recorded(self, stores):
        return True


class RecordsOnlyAtThePrimary(Protocol):
    def is_recorded(self, stores):
        return super().is_recorded({self.state.primary})


class TakesTheFirstNote(Protocol):
    def newest(self, reached):
        return self.notes[min(reached)].state


class CountsEpochs(Protocol):
    def claim(self, known, absent):
        return known.epoch + 1


class TrustsAnyInSyncStore(Protocol):
    def could_commit_alone(self, absent, known):
        return False


class TrustsThePrimary(Protocol):
    def successors(self, absent, known):
        return frozenset()


class IgnoresStoresThatAreBehind(Protocol):
    def successors(self, absent, known):
        return super().successors(absent, known) & known.in_sync


class RejoinsWhileExcluded(Protocol):
    def may_rejoin(self, stores):
        return True


TWO, THREE = ("degrade", "ab"), ("semi_sync", "abc")
AT_B = "failover:b publish:b write:bc"
MUTANTS = [
    Mutant(1, CommitsBeforeTheMarkers, TWO, "failover:b write:b start:ab"),
    Mutant(1, RecordsOnlyAtThePrimary, THREE, f"{AT_B} start:ac"),
    Mutant(2, TakesTheFirstNote, TWO, f"{AT_B} start:ab"),
    Mutant(3, CountsEpochs, THREE, f"{AT_B} start:ac"),
    Mutant(4, TrustsAnyInSyncStore, TWO, "drop:b publish:a write:a start:b"),
    Mutant(5, TrustsThePrimary, TWO, f"{AT_B} start:a"),
    Mutant(5, IgnoresStoresThatAreBehind, TWO, f"drop:b publish:a rejoin:b {AT_B} start:a"),
    Mutant(6, RejoinsWhileExcluded, TWO, f"drop:b exclude:b rejoin:b {AT_B} start:a"),
]
