"""Runs, generates and shortens histories.

A history is a list of steps, written as "ACTION [ARGUMENT...], ...". The stores are a, b and c. The
keys are x, y, the versioned key v, and e, which other tools write. See Run for the actions.
"""
import random
from typing import NamedTuple

from .checker import Checker, CheckFailed, expect
from .protocol import Group
from .rows import EXTERNAL, Key, Write


class Setup(NamedTuple):
    mode: str
    stores: str  # the first is the primary

    def __str__(self):
        return f"{self.mode}, {len(self.stores)} stores"


SETUPS = tuple(Setup(mode, stores) for mode in ("async", "semi_sync") for stores in ("ab", "abc"))
ASYNC_2, ASYNC_3, SEMI_SYNC_2, SEMI_SYNC_3 = SETUPS

AT_PRIMARY = ("put", "delete", "lock", "delete_version", "scan", "take_over")
AT_ANY_STORE = ("external", "revoke", "restore", "collect", "fill_holes")
AT_TARGET = ("open", "fetch", "refuse", "copy_ahead", "free_space", "void", "seal", "apply", "cut",
             "record", "push", "drop", "join", "fail_over", "force", "recover")
REQUESTS = ("put", "delete", "lock", "delete_version", "scan", "revoke", "restore")


class Run:
    """A group in which x exists at first. Actions that Run lacks are steps of the group."""

    def __init__(self, setup, protocol):
        self.group = protocol(setup.stores, setup.mode == "async")
        self.checker = Checker(self.group)
        self.step("put", "x")
        for store in self.group.targets():
            self.cut(store)
            self.step("record", store.name)

    def step(self, action, *arguments):
        group, written = self.group, len(self.group.log)
        if action not in AT_PRIMARY:
            store = group.stores.get(arguments[0])
            if not store or (store is group.primary and action in AT_TARGET):
                return
            arguments = (store, *arguments[1:])
        if action in REQUESTS:
            group.take_over()
        getattr(self if hasattr(self, action) else group, action)(*arguments)
        for write in group.log[written:]:
            self.checker.written(write)
        self.checker.acknowledged |= group.commit()
        self.checker.check()

    def converge(self):
        self.step("scan")
        for store in self.group.targets() * 2:
            self.step("cut", store.name)
        for store in self.group.stores.values():
            self.group.fill_holes(store)
        self.checker.check_converged()

    # The actions of clients.

    def put(self, name):
        self.group.put(Key(name))

    def delete(self, name):
        self.group.write(Key(name))

    def unlocked_versions(self):
        primary = self.group.primary
        return [row for row in primary.versions()
                if row.key in primary.objects and not primary.lock_of(row)]

    def lock(self):
        for version in self.unlocked_versions()[:1]:
            self.group.lock(version)
            self.checker.locked.add(version.body)

    def delete_version(self):
        for version in self.unlocked_versions()[:1]:
            self.group.delete_version(version)

    def revoke(self, store):
        self.group.revoke(store)
        self.checker.is_revoked |= store in self.group.in_sync or not self.group.in_sync

    def external(self, store):
        if old := store.objects.get(EXTERNAL):
            self.checker.bodies.discard(old.body)
        new = Write(EXTERNAL, next(self.group.clock), past=store.timeline)
        store.objects[EXTERNAL] = new.body = new
        self.checker.bodies.add(new)

    def restore(self, store):
        before = self.group.primary.timeline
        self.group.restore(store)
        self.checker.restored(store, before)

    # Replication.

    def missing(self, store, names):
        return sorted(key for key in store.cut.missing if key.name in names) if store.cut else []

    def fetch(self, store, name):
        for key in self.missing(store, name)[:1]:
            self.group.fetch(store, key)
            expect(store.cut, "a writer can keep a target from ever completing a cut")

    def refuse(self, store, name):
        for key in self.missing(store, name)[:1]:
            if key.kind != "lock":
                store.cut.missing.remove(key)
                self.checker.refused.add(store.cut.rows[key])

    def cut(self, store):
        """Completes the open cut, or else a new one."""
        self.group.finish(store)
        self.group.open(store)
        for key in self.missing(store, "evxy"):
            self.fetch(store, key.name)
        self.group.seal(store)
        self.group.finish(store)

    def push(self, store, age="1"):
        """Delivers the last write, or with a greater `age` an earlier one."""
        group = self.group
        write = group.log[-int(age):][0]
        if store in group.in_sync and not group.is_async and write.epoch == group.epoch:
            group.push(store, write)
            self.checker.pushed[store] |= {write} & store.recorded

    # Failovers.

    def fail_over(self, store):
        """Promotes the store, by force only if necessary."""
        in_sync = self.group.in_sync
        if store in in_sync and not any(each.is_inconsistent for each in in_sync):
            self.group.promote(store, [other for other in in_sync if other is not store])
        else:
            self.force(store)

    def force(self, store):
        """Promotes the store while no other store is reachable."""
        if not store.is_inconsistent:
            self.checker.acknowledged &= self.checker.pushed[store]
            self.checker.is_revoked = False
            self.group.promote(store, [])

    def recover(self, store):
        if not store.is_inconsistent:
            self.group.lose_catalog(store)
            self.fail_over(store)


def failure_of(history, setup, protocol=Group):
    """Runs a history. Returns a description of the violation, or None."""
    try:
        run = Run(setup, protocol)
        for step in history.split(","):
            run.step(*step.split())
        run.converge()
    except CheckFailed as failure:
        return str(failure)
    return None


ACTIONS = AT_PRIMARY + AT_ANY_STORE + AT_TARGET + ("put", "delete", "open", "cut", "push") * 2
ARGUMENTS = {"put": ["xyvve"], "delete": ["xy"], "fetch": ["abc", "xyve"], "refuse": ["abc", "xyv"],
             "push": ["abc", "1123"]}


def random_history(seed, examples):
    """Joins some `examples`, and inserts random steps, which alone rarely reach a hazard."""
    rng = random.Random(seed)
    steps = ", ".join(rng.sample(examples, rng.randint(1, 3))).split(", ")
    for action in rng.choices(ACTIONS, k=rng.randint(1, 25)):
        choices = ARGUMENTS.get(action, [] if action in AT_PRIMARY else ["abc"])
        steps.insert(rng.randrange(len(steps) + 1), " ".join([action, *map(rng.choice, choices)]))
    return ", ".join(steps)


def shorten(history, setup, protocol=Group):
    """Returns a failing history from which no step can be removed."""
    steps = history.split(", ")
    for index in range(len(steps)):
        shorter = ", ".join(steps[:index] + steps[index + 1:])
        if shorter and failure_of(shorter, setup, protocol):
            return shorten(shorter, setup, protocol)
    return history
