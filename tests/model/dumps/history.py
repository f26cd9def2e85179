"""Random series of backup jobs, and their checker."""
import itertools
import random

from dumps.protocol import Store

JOBS = 10


class Violation(Exception):
    pass


def require(condition, promise):
    if not condition:
        raise Violation(promise)


class History:
    def __init__(self, seed, protocol):
        self.random, self.protocol = random.Random(seed), protocol
        self.stores = {name: Store() for name in "abc"[:self.random.choice((2, 3))]}
        self.issued = set()
        self.kept = set()  # acknowledged, and never deleted
        self.deleted = set()  # by finished jobs
        self.closed_with = None  # the stores of the previous job, if that job finished

    def issue(self, write):
        require(write not in self.issued, "a write ID is reused")
        self.issued.add(write)

    def job(self, number, names):
        process = self.protocol(self.stores, {name: self.stores[name] for name in names}, self.issue)
        require(process.resumes or self.closed_with != set(names), "a job scans after a clean close")
        self.closed_with = None
        yield from process.open()
        old = [key for key in sorted(process.catalogs[process.primary].keys) if self.random.random() < 0.3]
        yield from process.write(number, is_put=True)
        self.kept.add(number)
        for key in old:
            yield from process.write(key, is_put=False)
            self.kept.discard(key)
        yield from process.close(number)
        self.deleted.update(old)
        self.closed_with = set(names)

    def run(self):
        for number in range(1, JOBS):
            count = len(self.stores) if self.random.random() < 0.5 else self.random.randrange(1, len(self.stores))
            steps = self.random.randrange(1, 16) if self.random.random() < 0.4 else None
            list(itertools.islice(self.job(number, self.random.sample(list(self.stores), count)), steps))
            if self.closed_with == self.stores.keys():
                self.check()
                self.damage()
        self.lose_copies()
        list(self.job(JOBS, list(self.stores)))
        self.check()

    def damage(self):
        """Sometimes empties a store whose objects all have copies."""
        if self.random.random() < 0.2:
            self.stores[self.random.choice(list(self.stores))] = Store()
            self.closed_with = None

    def lose_copies(self):
        """Deletes objects that have a copy from an unsealed store, and spares its marker and dump."""
        if self.stores["a"].seal is None:
            self.stores["a"].objects -= self.stores["b"].objects

    def check(self):
        for store in self.stores.values():
            require(self.kept <= store.objects, "a store lacks a backup")
            require(not self.deleted & store.objects, "a backup that a finished job deleted returns")
