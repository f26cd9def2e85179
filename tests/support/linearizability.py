"""Checks a recorded history of an object store against the guarantees of a group with a primary.

- G1: each key is linearizable, including conditional writes and deletes.
- G2: a write reported as failed takes effect before the next acknowledged write of its key, or
  never.

Every key is absent at first, so record existing data as puts. Both checks accept repeated values,
but find more faults if every put has a unique value.

Sources: Wing, Gong: "Testing and Verifying Concurrent Objects", JPDC 1993. Lowe: "Testing for
Linearizability", CCPE 2017.
"""
import collections
import dataclasses
import enum
import math
from typing import Hashable, NamedTuple

ANY = "<any>"  # the `expected` value of an unconditional write
_UNOBSERVED = "<unobserved>"  # stands for every value that no operation reads or expects


class Kind(enum.Enum):
    GET = "get"
    PUT = "put"
    DELETE = "delete"


class Outcome(enum.Enum):
    OK = "ok"
    CONDITION_FAILED = "condition failed"  # not applied, because the key had another value
    NOT_APPLIED = "not applied"  # failed, and guaranteed to have no effect
    UNKNOWN = "unknown"  # failed or received no response, and may take effect later


@dataclasses.dataclass(frozen=True)
class Operation:
    """A client's request and its result. All times come from the same clock."""

    kind: Kind
    key: Hashable
    value: Hashable = None  # the value written or read; None means absent
    expected: Hashable = ANY  # a write applies only if the key has this value
    start: float = 0.0
    end: float = math.inf  # infinite if no response arrived, as after a timeout in the client
    outcome: Outcome = Outcome.UNKNOWN

    @property
    def is_write(self):
        return self.kind is not Kind.GET

    @property
    def is_conditional(self):
        return self.expected != ANY

    def accepts(self, value):
        """Returns True if the write's condition holds for a key that has `value`."""
        return self.expected in (ANY, value)

    def __str__(self):
        condition = f" if {self.expected!r}" if self.is_conditional else ""
        return (f"{self.kind.value} {self.key}={self.value!r}{condition} "
                f"[{self.start:.2f}, {self.end:.2f}] {self.outcome.value}")


class Violation(NamedTuple):
    guarantee: str  # "G1" (each key is linearizable) or "G2" (a failed write never lands late)
    operation: Operation  # the operation whose result is wrong
    reason: str

    def __str__(self):
        return f"{self.guarantee}: {self.operation}: {self.reason}"


class SearchLimitExceeded(Exception):
    """The history has too many concurrent operations on a key to be checked."""


def check_linearizable(history, max_states=1_000_000):
    """Checks G1, and returns a Violation for each key that is not linearizable.

    Raises SearchLimitExceeded if the search of a key visits more than `max_states` states.
    """
    stuck = (_Search(operations).run(max_states) for operations in _by_key(history))
    return [Violation("G1", operation, "no order of the operations explains this result")
            for operation in stuck if operation]


def check_failed_writes(history):
    """Checks G2, and returns a Violation for each operation that saw a failed write too late.

    The "next" acknowledged write is any write that started after the failure was reported. G2 does
    not cover a write that received no response.

    In an `async` group, a failover can hide the acknowledged write and so uncover the failed write
    again. Pass only the writes and the reads made after the replicas converged, and set `expected`
    to ANY.
    """
    violations = (_check_observation(observer, operations)
                  for operations in _by_key(history) for observer in operations
                  if observer.outcome is Outcome.OK
                  and (observer.is_conditional or not observer.is_write))
    return [violation for violation in violations if violation]


def _check_observation(observer, operations):
    """Returns a Violation if only a late failed write explains the value that `observer` saw."""
    value = observer.expected if observer.is_write else observer.value
    writes = [write for write in operations if write.is_write and write is not observer]
    sources = [write for write in writes if write.value == value and write.start <= observer.end
               and write.outcome is not Outcome.CONDITION_FAILED]
    failed = [write for write in sources if write.outcome is not Outcome.OK]
    if not failed:
        return None
    last_end = max(write.end for write in sources)
    for write in writes:
        if write.outcome is Outcome.OK and last_end < write.start and write.end < observer.start:
            return Violation("G2", observer, f"{failed[-1]} took effect after {write}")
    return None


def _by_key(history):
    """Returns a list of operations for each key, sorted by start."""
    keys = collections.defaultdict(list)
    for operation in sorted(history, key=lambda operation: operation.start):
        keys[operation.key].append(operation)
    return keys.values()


class _State(NamedTuple):
    """A prefix of a linearization. Prefixes with equal states have the same continuations."""

    required: int = 0  # bit mask of the linearized required operations
    optional: int = 0  # bit mask of the linearized optional operations
    value: Hashable = None
    needs_observer: bool = False  # the last operation was optional


class _Search:
    """A depth-first search for a linearization of one key, which visits each state once.

    An operation with a definite result is required. A write of unknown outcome is optional: it can
    take effect at any time after its start, or never. Three reductions keep the search small:

    1. An operation that changes nothing is linearized as soon as its result matches.
    2. An optional write is never followed by an unconditional write, which would hide it.
    3. Of several optional writes with indistinguishable effects, only the earliest is tried.
    """

    def __init__(self, operations):
        self.required = [operation for operation in operations
                         if operation.outcome in (Outcome.OK, Outcome.CONDITION_FAILED)]
        self.optional = [operation for operation in operations
                         if operation.outcome is Outcome.UNKNOWN and operation.is_write]
        self.observed = {operation.expected if operation.is_write else operation.value
                         for operation in operations}

    def run(self, max_states):
        """Returns None if a linearization exists, or else the operation that blocks the search."""
        stack, visited, blocker = [_State()], set(), None
        while stack:
            state = stack.pop()
            if state in visited:
                continue
            visited.add(state)
            if len(visited) > max_states:
                raise SearchLimitExceeded(f"more than {max_states} states, near {blocker}")
            candidates = self._candidates(state)
            if not candidates:
                return None
            first_to_end = min(candidates.values(), key=lambda operation: operation.end)
            if blocker is None or first_to_end.end > blocker.end:
                blocker = first_to_end
            stack += reversed(self._successors(state, candidates, first_to_end.end))
        return blocker

    def _candidates(self, state):
        """Returns the required operations that real time allows next, by their bit."""
        candidates, horizon = {}, math.inf
        first_missing = (~state.required & (state.required + 1)).bit_length() - 1
        for index in range(first_missing, len(self.required)):
            operation = self.required[index]
            if operation.start > horizon:
                break
            if not state.required >> index & 1:
                candidates[1 << index] = operation
                horizon = min(horizon, operation.end)
        return candidates

    def _successors(self, state, candidates, horizon):
        """Returns the states after one more operation, the most promising first."""
        successors = []
        for bit, operation in candidates.items():
            if self._is_matching_read(operation, state.value):
                return [_State(state.required | bit, state.optional, state.value)]
            if operation.outcome is Outcome.OK and self._can_write(operation, state):
                successors.append(
                    _State(state.required | bit, state.optional, self._effect(operation)))
        tried = set()
        for index, write in enumerate(self.optional):
            if write.start > horizon:
                break
            signature = write.expected, self._effect(write)
            is_available = not state.optional >> index & 1 and signature not in tried
            if is_available and self._can_write(write, state):
                tried.add(signature)
                successors.append(_State(state.required, state.optional | 1 << index,
                                         self._effect(write), needs_observer=True))
        return successors

    def _effect(self, write):
        return write.value if write.value in self.observed else _UNOBSERVED

    @staticmethod
    def _is_matching_read(operation, value):
        """Returns True for a get or a failed condition whose result agrees with `value`."""
        if operation.outcome is Outcome.CONDITION_FAILED:
            return not operation.accepts(value)
        return not operation.is_write and operation.value == value

    @staticmethod
    def _can_write(operation, state):
        if operation.is_conditional:
            return operation.accepts(state.value)
        return operation.is_write and not state.needs_observer
