"""A node that follows rules 1 to 5 of decision 69. The node can freeze or crash at each yield."""
from contextlib import suppress

from .region import IN_DOUBT, LEASE, Failed, require

ENDED = -1.0


class Node:
    TENURE = 0.9 * LEASE

    def __init__(self, region):
        self.region, self.call = region, region.call
        self.rate, self.frozen_until = region.random.choice((0.9, 1.0, 1.1)), 0.0
        self.lease = self.token = self.cached_row = None
        self.lease_until = self.tenure_until = ENDED
        region.spawn(self.keep_lease(), self)
        region.spawn(self.follow(), self)

    def clock(self):
        return self.region.now * self.rate

    def has_tenure(self):
        return self.clock() < self.tenure_until

    def keep_lease(self):
        while True:
            sent = self.clock()
            with suppress(Failed):
                if not self.lease:
                    self.lease = yield from self.call(self.region.grant)
                    self.lease_until = sent + self.TENURE
                elif (yield from self.call(self.region.renew, self.lease)):
                    self.extend(sent)
                else:
                    self.lease, self.tenure_until = None, ENDED
            yield 0.6

    def extend(self, sent):  # rule 2
        self.lease_until = sent + self.TENURE
        if self.has_tenure():
            self.tenure_until = self.lease_until

    def follow(self):
        """Claims a free shard, and releases a claim that this node does not use."""
        while True:
            yield 0.4
            with suppress(Failed):
                owner, revision = yield from self.call(self.region.read_owner)
                require(self.lease and self.clock() < self.lease_until)
                if owner == self.lease:
                    yield from self.release(revision)
                elif not owner:
                    yield from self.claim(revision)
                    yield from self.hold()

    def claim(self, revision):  # rule 1
        lease = self.lease
        require((yield from self.call(self.region.replace_owner, revision, lease)))
        require(lease == self.lease and self.clock() < self.lease_until)

    def release(self, revision):
        return self.call(self.region.replace_owner, revision, None)

    def hold(self):
        """Opens the shard, and serves until a request fails or the node leaves gracefully."""
        region = self.region
        self.tenure_until, self.token = self.lease_until, next(region.numbers)
        with suppress(Failed):
            yield from self.take_over()
            yield from self.load_row()
            while region.random.random() > 0.1:
                yield region.random.random() / 2
                yield from region.random.choice((self.read, self.write))()
        self.end_tenure()

    def end_tenure(self):  # rule 2
        self.tenure_until = ENDED

    def call_in_tenure(self, operation, *arguments):  # rule 3
        require(self.has_tenure())
        return self.call(operation, *arguments)

    def may_respond(self):  # rule 3
        return self.has_tenure()

    def take_over(self):  # rule 4
        previous = yield from self.call(lambda: self.region.token)
        require((yield from self.replace_token(previous)))

    def replace_token(self, previous):
        return self.call_in_tenure(self.region.replace_token, previous, self.token)

    def commit(self, row):  # rule 4
        require((yield from self.call(self.region.commit, self.token, row)))

    def load_row(self):
        self.cached_row = yield from self.call(lambda: self.region.row)
        if self.cached_row == IN_DOUBT:
            self.cached_row = yield from self.head()
            yield from self.commit(self.cached_row)

    def head(self):
        return self.call_in_tenure(lambda: self.region.object)

    def put(self, etag, value):  # rule 5
        return self.call_in_tenure(self.region.put, etag, value)

    def read(self):
        return self.respond("reads", self.region.observed)

    def write(self):
        """Writes the object. As in IntentLog, the response precedes the commit of the result."""
        value, observed_at_start = next(self.region.numbers), self.region.observed
        yield from self.commit(IN_DOUBT)
        etag = yield from self.head()
        require((yield from self.put(etag, value)))
        self.cached_row = value
        yield from self.respond("writes", observed_at_start)
        yield from self.commit(value)

    def respond(self, kind, observed_at_start):
        require(self.may_respond())
        yield self.region.delay()
        self.region.observe(kind, self.cached_row, observed_at_start)
