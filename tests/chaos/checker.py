"""Checks that the history of one key is a possible history of a single register.

Every put writes a unique value, so each read identifies the put that it saw. Two times are certain
for each change. By `known`, the change had taken effect: its acknowledgement, or a read that saw
it, had ended. At `seen` or later, the change was still current: the last such read began then. A
read is stale if another change was current between the `known` time of the returned value and the
start of the read.
"""
import math
from dataclasses import dataclass, field


TARGETS = 2  # Number of targets in the group.


@dataclass(frozen=True)
class Operation:
    kind: str                    # "put", "remove" or "read".
    value: str | None            # The name of the value, or None for no object.
    begin: float
    end: float
    # For a put or remove: "done", "refused" (must have no effect) or "unknown".
    outcome: str = "done"
    # For a read: True if it must be linearizable, False if it must only reflect acknowledged
    # changes.
    strict: bool = True
    # For a put or remove: the number of targets that held it when it was acknowledged.
    copies: int = TARGETS
    final: bool = False          # For a read: all faults had ended and all targets had caught up.
    # The next two fields apply to groups without a primary.
    store: str | None = None     # The store that served the operation. None means all stores.
    at_least: str | None = None  # For a read: the client asked for this value or a newer value.
    details: dict = field(default_factory=dict, compare=False)

    def __str__(self):
        details = " ".join(f"{name}={value}" for name, value in self.details.items())
        outcome = self.outcome if self.kind != "read" else ""
        return (f"{self.begin:8.3f} - {self.end:8.3f}  {self.kind:6} {self.value or '(absent)':12} "
                f"{outcome} {details}").rstrip()


@dataclass(frozen=True)
class Violation:
    message: str
    read: Operation
    other: Operation | None = None
    # True if the read should have reflected the operation `other`, but did not.
    is_missing: bool = False


def check_origin(read, put):
    """Returns a Violation if `read` cannot have returned the value of `put`, otherwise None."""
    if put is None:
        return Violation("read a value that was never written", read)
    if put.outcome == "refused":
        return Violation("a refused write took effect", read, put)
    if put.begin > read.end:
        return Violation("read a value before it was written", read, put)
    return None


@dataclass
class Lifetime:
    """The period in which a change was certainly the key's current state."""
    change: Operation
    known: float
    seen: float


def check(history, lost=(), set_aside=None):
    """Returns the violations in the history of one key, and the number of reads that `lost`
    excuses.

    `lost` names the data that faults have made unavailable (see docs/reference/limits.md):
      "primary"  Writes that no target had are missing.
      "catalog"  The data_dir was lost. A removal that some target had not received may be undone.

    After a failover, `set_aside` has the archived values. Only then may the final read miss a write.
    """
    return _Checker(history, lost, set_aside).run()


class _Checker:
    def __init__(self, history, lost, set_aside):
        self.lost, self.set_aside = lost, set_aside
        self.reads = [each for each in history if each.kind == "read"]
        changes = [each for each in history if each.kind != "read"]
        self.puts = {each.value: each for each in changes if each.kind == "put"}
        changes = [each for each in changes if each.outcome != "refused"]
        self.acknowledged = {id(each): self.lifetime(each, []) for each in changes}
        witnesses = {}
        for read in self.reads:
            if read.strict and read.value is not None:
                witnesses.setdefault(read.value, []).append(read)
        self.observed = {id(each): self.lifetime(each, witnesses.get(each.value, ()))
                         for each in changes}
        # The key is initially absent. A value from an earlier round is recorded as a put.
        start = Operation("remove", None, -math.inf, -math.inf)
        self.removals = [each for each in changes if each.kind == "remove"] + [start]

    @staticmethod
    def lifetime(change, witnesses):
        ends = [change.end] if change.outcome == "done" else []
        return Lifetime(change, min([*ends, *(read.end for read in witnesses)], default=math.inf),
                        max([change.begin, *(read.begin for read in witnesses)]))

    def run(self):
        violations, excused = [], 0
        for read in self.reads:
            check_read = self.check_absence if read.value is None else self.check_value
            violation = check_read(read)
            if violation and violation.is_missing and self.is_excused(violation.other, read):
                excused += 1
            elif violation and violation.is_missing and self.is_removal_undone(read):
                excused += 1
            elif violation:
                violations.append(violation)
        return violations, excused

    def check_value(self, read):
        put = self.puts.get(read.value)
        impossible = check_origin(read, put)
        if impossible:
            return impossible
        newer = self.newer(read, put, self.lifetimes(read)[id(put)].known)
        if newer:
            return Violation(f"stale: a newer {newer.kind} had taken effect", read, newer,
                             is_missing=True)
        return None

    def check_absence(self, read):
        """Checks a read that found no object.

        Some removal must have begun before the read ended, with no put after that removal.
        """
        missing = []
        for removal in self.removals:
            if removal.begin > read.end:
                continue
            known = removal.end if removal.outcome == "done" else math.inf
            if read.strict:
                known = min(known, read.end)
            put = self.newer(read, removal, known, kind="put")
            if put is None:
                return None
            missing.append(put)
        return Violation("lost: the object is absent but was not removed", read,
                         max(missing, key=lambda put: (self.is_excused(put, read), put.begin)),
                         is_missing=True)

    def lifetimes(self, read):
        return self.observed if read.strict else self.acknowledged

    def newer(self, read, returned, known, kind=None):
        """Returns a change that was current after `returned` and before `read` began, or None.

        Prefers a change whose loss is not excused.
        """
        found = [each.change for each in self.lifetimes(read).values()
                 if each.change is not returned and kind in (None, each.change.kind)
                 and each.known < read.begin and self.since(each, read) > known]
        return min(found, key=lambda each: (self.is_excused(each, read), -each.begin), default=None)

    def since(self, lifetime, read):
        # When temporarily lost writes return, reads may see one value, then another, then the first
        # value again. The start of the change is then the only safe bound.
        return lifetime.seen if read.strict and not self.lost else lifetime.change.begin

    def is_removal_undone(self, read):
        """Returns true if the read came from a store that had legitimately missed the last removal.
        """
        returned = self.puts.get(read.value)
        for removal in self.removals if returned else ():
            end = removal.end if removal.outcome == "done" else math.inf
            is_last = (returned.begin < end and removal.begin < read.end
                       and not self.newer(read, returned, end, kind="put"))
            was_not_replicated = "catalog" in self.lost and removal.copies < TARGETS
            if is_last and was_not_replicated:
                return True
        return False

    def is_excused(self, missing, read):
        if "catalog" in self.lost and missing.kind == "remove" and missing.copies < TARGETS:
            return True
        return ("primary" in self.lost and missing.copies == 0
                and (not read.final or self.is_set_aside(missing)))

    def is_set_aside(self, missing):
        """Returns true if a failover has set `missing` aside, or a change that had replaced it."""
        changes = (each.change for each in self.acknowledged.values())
        return self.set_aside is not None and any(
            each.copies == 0 and each.end > missing.begin
            and (each.kind == "remove" or each.value in self.set_aside) for each in changes)
