"""Planted mistakes. Each mutant breaks one ownership rule of decision 69."""
from typing import NamedTuple

from .protocol import Node
from .region import ANY, LEASE


class Mutant(NamedTuple):
    rule: int
    protocol: type


MUTANTS = []


def breaks(rule):
    """Registers a subclass of Node as a mutant."""
    def register(protocol):
        MUTANTS.append(Mutant(rule, protocol))
        return protocol
    return register


@breaks(1)
class ClaimsUnconditionally(Node):
    def claim(self, revision):
        return super().claim(ANY)


@breaks(1)
class ReleasesUnconditionally(Node):
    def release(self, revision):
        return super().release(ANY)


@breaks(2)
class IgnoresClockDrift(Node):
    TENURE = LEASE


@breaks(2)
class CountsFromResponse(Node):
    def extend(self, sent):
        super().extend(self.clock())


@breaks(2)
class ResumesEndedTenure(Node):
    def extend(self, sent):
        super().extend(sent)
        if self.token:
            self.tenure_until = self.lease_until


@breaks(2)
class ReleasesDuringTenure(Node):
    def end_tenure(self):
        pass


@breaks(3)
class RespondsAfterTenure(Node):
    def may_respond(self):
        return True


@breaks(3)
class ReadsCacheAfterTenure(Node):
    def read(self):
        self.region.observe("reads", self.cached_row, self.region.observed)
        yield 0.0


@breaks(3)
class ChecksOnlyBeforeHead(Node):
    def put(self, etag, value):
        return self.call(self.region.put, etag, value)


@breaks(4)
class ReplacesAnyToken(Node):
    def replace_token(self, previous):
        return super().replace_token(ANY)


@breaks(4)
class TakesOverAfterTenure(Node):
    def replace_token(self, previous):
        return self.call(self.region.replace_token, previous, self.token)


@breaks(4)
class CommitsWithoutToken(Node):
    def commit(self, row):
        return self.call(self.region.commit, ANY, row)


@breaks(5)
class PutsUnconditionally(Node):
    def put(self, etag, value):
        return super().put(ANY, value)
