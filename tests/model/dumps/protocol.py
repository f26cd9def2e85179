"""A process that starts with an empty disk, and leaves a dump of its catalogs in the stores."""
import copy
import itertools
from dataclasses import dataclass, field

REPLICA_IDS = itertools.count(1)


@dataclass
class Catalog:
    """The index of one store. Each key is put once, so a key also names its only version."""
    replica: int = 0
    counter: int = 0
    keys: set = field(default_factory=set)
    deleted: set = field(default_factory=set)
    sighted: int = 0  # the dump of the last process that reached the store


@dataclass
class Dump:
    id: int
    holders: frozenset
    catalogs: dict


@dataclass
class Store:
    objects: set = field(default_factory=set)
    dump: Dump = None
    seal: int = None  # the dump that the marker names


class Process:
    """Its generators yield before each change of a store, where the process may be killed."""

    def __init__(self, names, reachable, issue):
        """`reachable` has the stores by name, the primary first. `issue` receives each write ID."""
        self.stores, self.issue = reachable, issue
        self.primary = next(iter(reachable))
        self.dumps = [store.dump for store in reachable.values() if store.dump]
        self.newest = max(self.dumps, key=lambda dump: dump.id, default=None)
        self.catalogs = {name: copy.deepcopy(self.restore(name)) for name in names}
        self.resumes = self.newest is not None and self.is_current()

    def restore(self, name):
        """Rule 1: each store gets its newest catalog, from any dump."""
        return max((dump.catalogs[name] for dump in self.dumps), key=lambda each: each.sighted, default=Catalog())

    def is_current(self):
        """Rule 2."""
        return self.newest.holders == self.stores.keys() and all(
            store.seal == self.newest.id for store in self.stores.values())

    def open(self):
        was_continued = self.was_continued(self.stores[self.primary], self.catalogs[self.primary])
        yield from self.unseal()
        if not self.resumes:
            self.renew()
            self.scan(was_continued)
        yield from self.replicate()

    def unseal(self):
        """Rule 3."""
        for store in self.stores.values():
            yield
            store.seal = None

    def renew(self):
        """Rule 4: outdated catalogs get new replica IDs, and keep their deletes."""
        for catalog in self.catalogs.values():
            catalog.replica, catalog.counter = next(REPLICA_IDS), 0

    def was_continued(self, store, catalog):
        """Rule 5: returns true if a killed process, and no accident, explains a missing object."""
        return store.dump is not None and store.seal != catalog.sighted

    def reachable_objects(self):
        """Rule 5: an object that any store can give is restored."""
        return set().union(*(store.objects for store in self.stores.values()))

    def scan(self, was_continued):
        for name, store in self.stores.items():
            catalog = self.catalogs[name]
            if name == self.primary and was_continued:
                catalog.deleted |= catalog.keys - self.reachable_objects()
            catalog.keys = set(store.objects)

    def replicate(self):
        """Merges the reachable stores, as far as their catalogs know them."""
        catalogs = [self.catalogs[name] for name in self.stores]
        deleted = set().union(*(each.deleted for each in catalogs))
        keys = set().union(*(each.keys for each in catalogs)) - deleted
        for catalog, store in zip(catalogs, self.stores.values()):
            yield
            store.objects = (store.objects | (keys - catalog.keys)) - (catalog.keys - keys)
            catalog.keys, catalog.deleted = set(keys), set(deleted)

    def write(self, key, is_put):
        catalog, store = self.catalogs[self.primary], self.stores[self.primary]
        yield
        catalog.counter += 1
        self.issue((catalog.replica, catalog.counter))
        for keys in catalog.keys, store.objects:
            (keys.add if is_put else keys.discard)(key)
        if not is_put:
            catalog.deleted.add(key)

    def close(self, now):
        yield from self.replicate()
        for name in self.stores:
            self.catalogs[name].sighted = now
        dump = Dump(now, frozenset(self.stores), self.catalogs)
        for store in self.stores.values():
            yield
            store.dump = dump
        for store in self.stores.values():
            yield
            store.seal = dump.id
