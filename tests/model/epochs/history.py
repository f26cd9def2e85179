"""Runs, generates and shortens histories.

A history is a list of steps, written as "ACTION STORES [LIMIT], ...". STORES are the stores that
the primary can reach during the step ("-" for none); a commit uses the first. The step fails when
it has changed LIMIT rows. See Run for the actions.
"""
import contextlib
import math
import random
from typing import NamedTuple

from .checker import Checker, CheckFailed, expect
from .protocol import Group, Refused
from .replication import Unavailable
from .rows import Incarnation, Version

MAX_EPOCH = 3


class Setup(NamedTuple):
    stores: str  # the first is the primary

    def __str__(self):
        return f"{len(self.stores)} stores"


THREE_STORES = Setup("abc")
SETUPS = (THREE_STORES, Setup("ab"))


class Run:
    """A group whose bucket exists at first, its client, and the checker."""

    def __init__(self, setup, protocol):
        self.group = protocol(setup.stores)
        self.checker = Checker()
        self.versions = []  # all that the client has tried to create
        self.incarnation = None  # the front end's cached view of the bucket
        self.create_bucket()
        self.converge()

    def step(self, action, stores, limit=math.inf):
        self.group.begin_step(stores, float(limit))
        self.named = [self.group.stores[name] for name in stores if name in self.group.stores]
        with contextlib.suppress(Unavailable):
            getattr(self, action)()

    def request(self, name, *arguments):
        """Sends a write, and reports the result to the checker. Returns True on success."""
        try:
            getattr(self.group, name)(*arguments)
            is_acknowledged = True
        except Refused:
            return False
        except Unavailable:
            is_acknowledged = False
        getattr(self.checker, name)(*arguments, is_acknowledged)
        return is_acknowledged

    def converge(self):
        self.group.begin_step(self.group.stores, math.inf)
        for store in self.group.targets() * 2:
            self.group.rejoin(store)

    def finish(self):
        self.converge()
        self.read()
        self.converge()
        expect(all(self.group.primary.has_state_of(store) for store in self.group.targets()),
               "the stores differ")

    # The actions of clients.

    def read(self):
        self.checker.access_key.read(self.group.read_access_key())
        listing = self.group.list_versions()
        self.checker.list_versions(listing)
        self.incarnation = listing.bucket or self.incarnation

    def put(self, is_marker=False):
        version = Version(next(self.group.clock), is_marker)
        self.request("add_version", self.incarnation, version)
        self.versions += [version] * (version in self.checker.versions)

    def delete(self):
        self.put(is_marker=True)

    def on_version(self, name, age):
        if age <= len(self.versions):
            self.request(name, self.incarnation, self.versions[-age])

    def delete_last(self):
        self.on_version("delete_version", 1)

    def delete_previous(self):
        self.on_version("delete_version", 2)

    def lock_last(self):
        self.on_version("lock_version", 1)

    def lock_previous(self):
        self.on_version("lock_version", 2)

    def create_bucket(self):
        incarnation = Incarnation(next(self.group.clock))
        if self.request("create_bucket", incarnation):
            self.incarnation = incarnation

    def delete_bucket(self):
        self.request("delete_bucket", self.incarnation)

    def change_key(self):
        value = next(self.group.clock)
        self.checker.access_key.write(value, is_acknowledged=False)
        self.group.write_access_key(value)
        self.checker.access_key.write(value, is_acknowledged=True)

    # Background work. The first store of the step is its subject.

    def copy(self):
        """Copies to a target from the second store of the step, or else from the primary."""
        if self.named and self.named[0] is not self.group.primary:
            self.group.follow([*self.named, self.group.primary][1], self.named[0])

    def catch_up(self):
        if self.group.reachable:
            self.group.catch_up(self.group.reachable[0])

    def rejoin(self):
        if self.group.reachable:
            self.group.rejoin(self.group.reachable[0])

    def fail_over(self):
        if self.can_fail_over() and self.group.may_promote(self.group.reachable[0]):
            self.group.fail_over(self.group.reachable[0])

    def can_fail_over(self):
        return self.group.reachable and self.group.epoch < MAX_EPOCH


def failure_of(history, setup, protocol=Group):
    """Runs a history. Returns a description of the violation, or None."""
    try:
        run = Run(setup, protocol)
        for step in history.split(","):
            run.step(*step.split())
        run.finish()
    except CheckFailed as failure:
        return str(failure)
    return None


ACTIONS = ("put", "put", "delete", "delete_last", "delete_previous", "lock_last", "lock_previous",
           "create_bucket", "delete_bucket", "change_key", "read", "read", "copy", "catch_up",
           "rejoin", "fail_over", "fail_over")
LIMITS = (1, 1, 2, 2, 3, 4, 5, -1, -2, -3, -4)


def random_history(seed, examples):
    """Returns one of `examples` with random changes. Purely random steps rarely reach a hazard."""
    rng = random.Random(seed)
    steps = rng.choice(examples).split(", ")
    for _ in range(rng.randint(1, 10)):
        index = rng.randrange(len(steps) + 1)
        stores = "".join(rng.sample("abc", rng.choice([0, 1, 1, 1, 2]))) or "-"
        faults = stores + f" {rng.choice(LIMITS)}" * (rng.random() < 0.35)
        if index < len(steps) and rng.random() < 0.25:
            steps[index] = f"{steps[index].split()[0]} {faults}"
        else:
            steps.insert(index, f"{rng.choice([*ACTIONS, *steps]).split()[0]} {faults}")
    return ", ".join(steps)


def shorten(history, setup, protocol=Group):
    """Returns a failing history from which no step and no limit can be removed."""
    steps = history.split(", ")
    for index, step in enumerate(steps):
        for replacement in [[], [" ".join(step.split()[:2])]]:
            shorter = ", ".join(steps[:index] + replacement + steps[index + 1:])
            if shorter and shorter != history and failure_of(shorter, setup, protocol):
                return shorten(shorter, setup, protocol)
    return history
