"""Planted mistakes, which the checker must catch."""
from collections import namedtuple

from dumps.protocol import Catalog, Process

Mutant = namedtuple("Mutant", "rule protocol")


class RestoresOnlyTheNewestDump(Process):
    def restore(self, name):
        return self.newest.catalogs[name] if self.newest else Catalog()


class OneSealSuffices(Process):
    def is_current(self):
        return any(store.seal == self.newest.id for store in self.stores.values())


class NeverResumes(Process):
    def is_current(self):
        return False


class StaysSealed(Process):
    def unseal(self):
        yield


class KeepsReplicaIds(Process):
    def renew(self):
        if not self.dumps:
            super().renew()


class DiscardsOutdatedCatalogs(Process):
    def renew(self):
        self.catalogs = {name: Catalog() for name in self.catalogs}
        super().renew()


class IgnoresOtherCopies(Process):
    def reachable_objects(self):
        return self.stores[self.primary].objects


MUTANTS = [Mutant(1, RestoresOnlyTheNewestDump), Mutant(2, OneSealSuffices), Mutant(2, NeverResumes),
           Mutant(3, StaysSealed), Mutant(4, KeepsReplicaIds), Mutant(4, DiscardsOutdatedCatalogs),
           Mutant(5, IgnoresOtherCopies)]
