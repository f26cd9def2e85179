"""The scheduler, the faults, the three services and the checker.

A thread is a generator that yields the seconds until its next step. The shard has one object,
whose value and ETag are the number of a write. Later writes have higher numbers.
"""
import heapq
import itertools
import random

LEASE = 3.0
DURATION = 60.0
IN_DOUBT = "in doubt"  # the catalog's row while a write's intent is open
ANY = "any"  # a condition that always holds, for mutants


class Violation(Exception):
    """An invariant is broken."""


class Failed(Exception):
    """A request was refused or has no response."""


def require(condition, error=Failed):
    if not condition:
        raise error


class Region:
    def __init__(self, seed, counts):
        self.random, self.counts = random.Random(seed), counts
        self.fault_rate = self.random.choice((0.01, 0.03, 0.06))
        self.now, self.queue, self.numbers, self.nodes = 0.0, [], itertools.count(1), []
        self.expiry, self.owner, self.revision = {}, None, 0  # etcd
        self.token = self.row = 0  # the catalog
        self.object = 0  # the store
        self.observed = 0  # the newest write that a response has acknowledged or returned

    def run(self, protocol):
        self.nodes = [protocol(self) for _ in range(self.random.choice((2, 3)))]
        while self.now < DURATION:
            self.now, _, thread, node = heapq.heappop(self.queue)
            if node and node not in self.nodes:
                continue
            if node and self.now < node.frozen_until:
                self.spawn(thread, node, node.frozen_until - self.now + self.random.random() / 100)
            elif node and self.has_fault(0.05):  # The node crashes and restarts.
                self.nodes[self.nodes.index(node)] = protocol(self)
            elif (pause := next(thread, None)) is not None:
                if node and self.has_fault(0.5):  # The whole node freezes.
                    node.frozen_until = self.now + self.random.uniform(0, 3 * LEASE)
                self.spawn(thread, node, pause)
            self.check()

    def spawn(self, thread, node=None, pause=0.0):
        heapq.heappush(self.queue, (self.now + pause, next(self.numbers), thread, node))

    def has_fault(self, weight):
        return self.random.random() < self.fault_rate * weight

    def delay(self):
        return self.random.random() * (2 * LEASE if self.has_fault(0.5) else 0.03)

    def call(self, operation, *arguments):
        """Returns a service's response. The request can outlive its timeout and its sender."""
        responses = []

        def deliver():
            responses.append(operation(*arguments))
            yield from ()

        yield self.delay()  # The thread can stall between a check and the send.
        outward = self.delay()
        if not self.has_fault(0.3):
            self.spawn(deliver(), pause=outward)
        round_trip = outward + self.delay()
        yield min(round_trip, LEASE)
        require(responses and round_trip < LEASE and not self.has_fault(0.3))
        return responses[0]

    def check(self):
        if sum(node.has_tenure() for node in self.nodes) > 1:
            raise Violation("two tenures are valid")
        if self.object < self.observed:
            raise Violation("the store has lost an acknowledged write")
        if self.row != IN_DOUBT and self.row < self.observed:
            raise Violation("the catalog has lost an acknowledged write")

    def observe(self, kind, value, observed_at_start):
        require(value >= observed_at_start, Violation("a read is stale"))
        self.observed = max(self.observed, value)
        self.counts[kind] += 1

    def grant(self):
        lease = next(self.numbers)
        self.expiry[lease] = self.now + LEASE
        return lease

    def is_live(self, lease):
        return self.now < self.expiry.get(lease, 0)

    def renew(self, lease):
        if self.is_live(lease):
            self.expiry[lease] = self.now + LEASE
        return self.is_live(lease)

    def read_owner(self):
        """Returns the key's lease and revision. An expired key has revision 0 again, as in etcd."""
        if self.owner and not self.is_live(self.owner):
            self.owner, self.revision = None, 0
        return self.owner, self.revision

    def replace_owner(self, revision, lease):
        if revision not in (ANY, self.read_owner()[1]) or lease and not self.is_live(lease):
            return False
        self.owner, self.revision = lease, next(self.numbers)
        return True

    def replace_token(self, previous, token):
        """Swaps the token. Only the checker uses the fact that later tenures have higher tokens."""
        if previous not in (ANY, self.token):
            return False
        require(token > self.token, Violation("a former owner has fenced its successor"))
        self.token = token
        self.counts["takeovers"] += 1
        return True

    def commit(self, token, row):
        if is_accepted := token in (ANY, self.token):
            self.row = row
        return is_accepted

    def put(self, etag, value):
        if is_accepted := etag in (ANY, self.object):
            self.object = value
        return is_accepted
