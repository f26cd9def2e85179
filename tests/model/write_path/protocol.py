"""The write path of a group with a primary, on three nodes. Start reading at `Node.serve`.

The comments cite rules 1 to 7 and A to F of ../README.md. Several methods are small so that a
mutant can override a single decision.
"""
import collections
import enum
import math
from typing import NamedTuple, Optional

import catalog
from support.linearizability import Outcome

LEASE = 3.0
HEARTBEAT_INTERVAL = 0.5
UNREACHABLE_AFTER = 1.5  # the silence after which a node counts as unreachable
REQUEST_TIMEOUT = 10.0
FORWARD_TIMEOUT = 3.0
QUERY_TIMEOUT = 1.0
RETRY_INTERVAL = 0.25
CATCH_UP_INTERVAL = 1.0
DRIFT_MARGIN = 0.9  # minimum rate of any monotonic clock, relative to any other

LARGE_KEY = "large"  # the only key whose objects are too large to push
LARGE_COPY_TIME = 20.0


class Mode(enum.Enum):
    ASYNC = "async"
    SEMI_SYNC = "semi_sync"
    SYNC = "sync"


class View(NamedTuple):
    """The group's state at the coordinator. Nodes also pass the view on in their messages."""

    epoch: int
    primary: str
    former_primary: Optional[str] = None


class Version(NamedTuple):
    epoch: int
    time: float  # the writer's wall clock
    value: Optional[str]  # None for a tombstone


class ClockReading(NamedTuple):
    """A point in time on a node's monotonic clock."""

    boot_id: int
    time: float


class Response(NamedTuple):
    outcome: Outcome
    value: Optional[str] = None


FIRST_VIEW = View(epoch=1, primary="a")
NEVER_WRITTEN = Version(epoch=0, time=-math.inf, value=None)
REFUSED = Response(Outcome.NOT_APPLIED)
IN_DOUBT = Response(Outcome.UNKNOWN)


class Coordinator:
    """Models etcd, which holds the epoch, the primary's name and the primary's lease."""

    def __init__(self, host):
        self.host = host
        self.view = FIRST_VIEW
        self.lease_end = LEASE

    async def renew(self, view):
        """Renews the lease if `view` (epoch and primary) is current. Returns the current view."""
        if view == self.view:
            self.lease_end = self.host.now() + LEASE
        return self.view

    async def promote(self, view, candidate):
        """Starts the next epoch if `view` is current and has no lease. Returns the current view."""
        if view == self.view and self.has_lease_expired():
            self.view = View(view.epoch + 1, candidate, former_primary=view.primary)
            self.lease_end = self.host.now() + LEASE
        return self.view

    def has_lease_expired(self):
        return self.host.now() >= self.lease_end  # rule F


class Replica(catalog.Node):
    """A node's durable state: the catalog of ../catalog.py, with the bytes inside the versions."""

    def __init__(self, name):
        super().__init__(name)
        self.view = FIRST_VIEW  # rule C: the epoch survives a restart
        self.refuses_copies = False

    def sync(self):
        """Does nothing, because every change is atomic and durable here. See ../replica.py."""

    def current(self, key):
        """Returns the version that readers get."""
        values = self.records[key].versions.values() if key in self.records else ()
        return max((version for _, version, _ in values), key=self.rank, default=NEVER_WRITTEN)

    def rank(self, version):
        return version.epoch, version.time  # rule 6

    def write(self, key, version):
        """Replaces every known version of the key. A delete leaves a tombstone (rule B)."""
        # The catalog gets no epoch, so that `rank` alone applies rule 6 and a mutant can change it.
        self.begin(key, None if version is None else (version.time, version))
        self.finish(key)


class Node:
    """A daemon: routes requests, accepts copies from the primary, and replaces a lost primary."""

    def __init__(self, group, host, replica):
        self.group = group
        self.host = host
        self.replica = replica
        self.peers = [name for name in group.hosts if name != host.name]
        self.heartbeats = {}  # peer -> (the peer's ClockReading, local time of arrival)
        self.enter(replica.view)
        host.spawn(self.send_heartbeats())
        host.spawn(self.keep_or_take_lease())

    # Requests from clients.

    async def serve(self, request):
        """Executes a client's request at the primary. Waits through a failover (rule 7)."""
        deadline = self.host.now() + REQUEST_TIMEOUT
        while True:
            response = await self.attempt(request, deadline)
            if not self.may_retry(request, response) or self.host.now() >= deadline:
                return response
            await self.host.sleep(RETRY_INTERVAL)

    def may_retry(self, request, response):
        """Rule D: a write is sent again only if the last attempt certainly had no effect."""
        return response == REFUSED or (response == IN_DOUBT and not request.is_write)

    async def attempt(self, request, deadline):
        if self.primary:
            return await self.primary.execute(request, deadline)
        if self.is_reachable(self.view.primary):
            return await self.forward(request)
        return REFUSED

    async def forward(self, request):
        """Sends a request to the primary, with the epoch and a deadline (rule 1)."""
        timeout = self.host.now() + FORWARD_TIMEOUT
        reading, arrival = self.heartbeats[self.view.primary]
        # Convert `timeout` to the primary's clock, early enough to allow for clock drift.
        deadline = reading._replace(time=reading.time + DRIFT_MARGIN * (timeout - arrival))
        response = await self.call(self.view.primary, "on_forward", request, self.view.epoch,
                                   deadline, deadline=timeout)
        if response is None and request.is_write:
            await self.wait_out(timeout)
        return response or IN_DOUBT

    async def wait_out(self, timeout):
        """Rule D: reports no failure while the forwarded write can still start."""
        await self.host.sleep(timeout - self.host.now())

    # Requests from other nodes.

    async def on_forward(self, request, epoch, deadline):
        """Executes a forwarded request or refuses it, but never passes it on (rules 1 and D)."""
        if not self.primary or epoch != self.view.epoch or deadline.boot_id != self.host.boot_id:
            return REFUSED
        return await self.primary.execute(request, deadline.time)

    async def on_copy(self, view, key, offer):
        """Applies the primary's state of a key. Returns True as the acknowledgement (rule 2)."""
        if not self.follows(view) or self.replica.refuses_copies:
            return False
        self.replica.take(key, *offer)
        return True

    async def on_fetch(self, view, key):
        """Returns the key's current version, and its full state for the primary to merge."""
        return (self.replica.current(key), self.replica.offer(key)) if self.follows(view) else None

    async def on_list(self, view):
        """Returns the current version of each key. The real code sends only the changed keys."""
        if not self.follows(view):
            return None
        return {key: self.replica.current(key) for key in self.replica.records}

    def on_heartbeat(self, peer, view, reading):
        self.learn(view)
        self.heartbeats[peer] = reading, self.host.now()

    def follows(self, view):
        """Rule C: learns the sender's epoch, and returns False if the epoch has ended."""
        self.learn(view)
        return view == self.view

    # Epochs and leases.

    @property
    def view(self):
        return self.replica.view

    def learn(self, view):
        if view.epoch > self.view.epoch:
            self.enter(view)

    def enter(self, view):
        self.replica.view = view
        self.entered = self.host.now()
        self.primary = None
        if view.primary == self.host.name:
            self.primary = self.group.create(Primary, self)
            self.primary.start()

    def silence_of(self, peer):
        _, arrival = self.heartbeats.get(peer, (None, -math.inf))
        return self.host.now() - arrival

    def is_reachable(self, peer):
        return self.silence_of(peer) < UNREACHABLE_AFTER

    async def send_heartbeats(self):
        while True:
            for peer in self.peers:
                self.send_heartbeat(self.group.hosts[peer])
            await self.host.sleep(HEARTBEAT_INTERVAL)

    def send_heartbeat(self, peer):
        message = self.host.name, self.view, ClockReading(self.host.boot_id, self.host.now())
        self.host.network.send(self.host, peer, lambda: peer.process.on_heartbeat(*message))

    async def keep_or_take_lease(self):
        """Renews the lease, or replaces a silent primary. An isolated node does neither."""
        while True:
            if any(map(self.is_reachable, self.peers)):
                if self.primary:
                    await self.renew_lease(self.primary)
                elif min(self.silence_of(self.view.primary),
                         self.host.now() - self.entered) >= LEASE:
                    await self.call_coordinator("promote", self.view, self.host.name)
            await self.host.sleep(HEARTBEAT_INTERVAL)

    async def renew_lease(self, primary):
        sent = self.host.now()
        if await self.call_coordinator("renew", primary.view) == primary.view:
            primary.lease_end = sent + DRIFT_MARGIN * LEASE

    async def call_coordinator(self, method, *arguments):
        view = await self.host.call(self.group.coordinator, method, *arguments,
                                    deadline=self.host.now() + QUERY_TIMEOUT)
        self.learn(view or self.view)
        return view

    async def call(self, peer, method, *arguments, deadline):
        return await self.host.call(self.group.hosts[peer], method, *arguments, deadline=deadline)


class Primary:
    """The primary's role, for one epoch or until a crash. None of this state is durable."""

    def __init__(self, node):
        self.node = node
        self.host = node.host
        self.replica = node.replica
        self.view = node.view
        self.mode = node.group.mode
        self.targets = node.peers
        self.lease_end = -math.inf
        self.changes = collections.Counter()  # key -> number of changes that this role has made
        self.acknowledged = collections.Counter()  # (target, key) -> number of changes received
        self.fetched_from = collections.defaultdict(set)  # key -> targets
        self.caught_up_with = set()  # the targets from which every key has been fetched

    def start(self):
        for target in self.targets:
            self.host.spawn(self.catch_up(target))

    def has_ended(self):
        return self.node.primary is not self

    # Reads and writes.

    async def execute(self, request, deadline):
        key = request.key
        await self.inherit(key, deadline)
        if not self.admits(request, deadline):
            return REFUSED
        value = self.replica.current(key).value
        if not request.is_write:
            return await self.respond_to_read(key, Response(Outcome.OK, value), deadline)
        if not request.accepts(value):
            return await self.respond_to_read(key, Response(Outcome.CONDITION_FAILED), deadline)
        self.write(key, request.value)
        self.publish(key)
        return Response(Outcome.OK) if await self.wait_for_commit(key, deadline) else IN_DOUBT

    def admits(self, request, deadline):
        """Returns True if the request may start. No wait may separate this check from the start."""
        if self.has_ended() or not self.is_inherited(request.key):
            return False
        if self.host.now() >= min(deadline, self.lease_end):  # rules 1 and F
            return False
        return not request.is_write or self.can_commit()

    def can_commit(self):
        """Rule 5: returns True if enough targets are reachable."""
        return self.is_quorum(self.node.is_reachable)

    async def respond_to_read(self, key, response, deadline):
        """Rules 5 and E: returns `response` once the version that it reveals is committed."""
        return response if await self.wait_for_commit(key, deadline) else REFUSED

    def write(self, key, value):
        self.replica.write(key, Version(self.view.epoch, self.host.wall_time(), value))

    # Commits.

    async def wait_for_commit(self, key, deadline):
        """Waits for the commit of the version that is current now. Returns False on failure."""
        change = self.changes[key]
        await self.host.until(lambda: self.has_ended() or self.is_committed(key, change), deadline)
        return self.is_committed(key, change)

    def is_committed(self, key, change):
        """Rule 3: the acknowledgement of a newer version also counts for the older versions."""
        return self.is_quorum(lambda target: self.acknowledged[target, key] >= change)

    def is_quorum(self, includes):
        """Returns True if the targets for which `includes` holds satisfy the group's mode."""
        if self.mode is Mode.SYNC:
            return all(includes(target) for target in self.targets if not self.is_fenced(target))
        return self.mode is Mode.ASYNC or any(map(includes, self.targets))

    def is_fenced(self, target):
        """Rule 7: `sync` does not wait for the former primary until that node has rejoined."""
        return target == self.view.former_primary and target not in self.caught_up_with

    def publish(self, key):
        """Marks the key's current version as uncommitted, and pushes a small object (rule 3)."""
        self.changes[key] += 1
        if key != LARGE_KEY:
            for target in self.targets:
                self.host.spawn(self.copy(target, key))

    async def copy(self, target, key):
        """Sends the key's versions and bytes to a target, from a snapshot (rule 4)."""
        change, offer = self.changes[key], self.replica.offer(key)
        if key == LARGE_KEY and not await self.stream(key):
            return
        if await self.call(target, "on_copy", key, offer, timeout=REQUEST_TIMEOUT):
            self.acknowledged[target, key] = max(self.acknowledged[target, key], change)

    async def stream(self, key):
        """Transfers a large object. Returns True if the transfer finished."""
        await self.host.sleep(LARGE_COPY_TIME)
        return True

    # Versions from earlier epochs, or from before a restart.

    def is_inherited(self, key):
        """Returns True if the primary has every committed write of the key.

        A committed write is on two of the three replicas, so asking one target is enough, and
        the former primary is not needed (rule 7).
        """
        return bool(self.caught_up_with or self.fetched_from[key])

    async def inherit(self, key, deadline):
        if not self.is_inherited(key):
            for target in self.targets:
                self.host.spawn(self.fetch(target, key))
            await self.host.until(lambda: self.is_inherited(key),
                                  min(deadline, self.host.now() + QUERY_TIMEOUT))

    async def fetch(self, target, key):
        """Merges a target's versions of the key. Returns False on failure."""
        response = await self.call(target, "on_fetch", key)
        if response is None:
            return False
        theirs, offer = response
        ours = self.replica.current(key)
        self.replica.take(key, *offer)
        # Our version needs no rewrite if it was checked in this epoch, or the target has it too.
        is_ours_safe = self.is_inherited(key) or theirs == ours
        self.fetched_from[key].add(target)
        if self.replica.current(key) != ours or not is_ours_safe:
            self.recommit(key)
        return True

    def recommit(self, key):
        """Rule A: commits an inherited version that may be on only one replica.

        The value is written again in this epoch, so no unseen write of an earlier epoch can replace
        it. In an `async` group the unseen write may have been acknowledged, and must win.
        """
        if self.mode is not Mode.ASYNC:
            self.write(key, self.replica.current(key).value)
        self.publish(key)

    async def catch_up(self, target):
        """Exchanges the keys that differ with a target, until the role ends."""
        while not self.has_ended():
            listing = await self.call(target, "on_list")
            if listing is not None and await self.reconcile(target, listing):
                self.caught_up_with.add(target)
            await self.host.sleep(CATCH_UP_INTERVAL)

    async def reconcile(self, target, listing):
        """Returns True if every key that differs was fetched."""
        for key in sorted({*listing, *self.replica.records}):
            differs = listing.get(key, NEVER_WRITTEN) != self.replica.current(key)
            if differs or self.acknowledged[target, key] < self.changes[key]:
                if not await self.fetch(target, key):
                    return False
                await self.copy(target, key)
        return True

    async def call(self, target, method, *arguments, timeout=QUERY_TIMEOUT):
        """Calls a target in this epoch. Returns None on failure, or if the role has ended."""
        response = await self.node.call(target, method, self.view, *arguments,
                                        deadline=self.host.now() + timeout)
        return None if self.has_ended() else response
